/**
 * Implements the methods that the signing tool cosign calls on its plug-in, such as `publicKey` and
 * `signMessage`.
 */
import { createHash } from 'node:crypto';
import { equalBytes } from '../../../core/bytes.js';
import { CollectedBytes } from '../../../core/collected-bytes.js';
import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { isSignature } from '../../../mpc/crypto/curve/ecdsa.js';
import { publicKeyFromPem } from '../../../mpc/crypto/curve/pem.js';
import { startsLikeDsse } from '../../../policy/content/dsse.js';
import { TOO_LARGE_HINT } from '../../../policy/content/large-files.js';
import { Key, type Message } from '../../sdk/connect.js';
import type { Endpoint } from '../../sdk/endpoint.js';
import type { CosignCall } from './call.js';
import { endpointOf, kindsOf } from './daemon.js';
import type { Environment } from './proxy.js';

const ALGORITHM = 'ecdsa-p256-sha256';
const MAX_MESSAGE_BYTES = 1024 * 1024;
/**
 * If signing takes longer than this, the request is probably waiting for approval, and the plug-in prints a
 * notice.
 */
const QUIET_MILLIS = 3_000;

export interface PluginContext {
  readonly environment: Environment;
  /** The bytes of the message, from standard input. */
  readonly input: AsyncIterable<Uint8Array>;
  readonly signal: AbortSignal;
  /** Prints a line for the user of cosign. */
  readonly tell: (line: string) => void;
}

const usage = (message: string, hint: string): MpcError => new MpcError('USAGE', message, { hint });
const base64 = (data: Uint8Array | string): string => Buffer.from(data).toString('base64');

/** Executes a call and returns its result. Throws the daemon's error, or `USAGE`. */
export async function answer(call: CosignCall, context: PluginContext): Promise<object> {
  const { method } = call;
  if (method === 'defaultAlgorithm') return { defaultAlgorithm: ALGORITHM };
  if (method === 'supportedAlgorithms') return { supportedAlgorithms: [ALGORITHM] };
  if (!['publicKey', 'signMessage', 'verifySignature'].includes(method))
    throw usage(
      `the plug-in has no method ${quoted(method)}`,
      'create a key with `ecdsa-mpc keygen --kinds dsse` or `--kinds text`, and sign with it',
    );
  const endpoint = endpointOf(context.environment);
  const key = new Key(endpoint, await endpoint.publicKey(call.key, call.path));
  if (key.curve !== 'P-256')
    throw usage(`the key ${call.key} is on ${key.curve}, which cosign does not know`, 'use a key on P-256');
  if (method === 'publicKey') return { publicKeyPEM: base64(key.publicKey) };
  const input = await readInput(call, context.input);
  const signature =
    method === 'signMessage' ? await sign(endpoint, key, call, input, context) : call.signature;
  const { curve, point } = publicKeyFromPem(key.publicKey);
  if (signature === undefined || !isValid(() => isSignature(curve, point, input.digest, signature)))
    throw usage(
      `the signature is not one of the key ${call.key} on this message`,
      'check the key and the file',
    );
  return method === 'signMessage' ? { signature: base64(signature) } : {};
}

/**
 * Runs `verify`, and treats an exception as an invalid signature. `verify` throws if the signature is not
 * valid DER.
 */
function isValid(verify: () => boolean): boolean {
  try {
    return verify();
  } catch {
    return false;
  }
}

interface MessageInput {
  readonly digest: Uint8Array;
  /** The message, or the reason why it is not available. */
  readonly message: Uint8Array | 'too large' | 'not given';
}

/**
 * Reads the message and returns its SHA-256 hash. Also returns the message itself, if it is small enough for
 * a daemon to accept. If cosign gives only a digest and no message, returns that digest.
 */
async function readInput(
  { digest: given }: CosignCall,
  chunks: AsyncIterable<Uint8Array>,
): Promise<MessageInput> {
  const hash = createHash('sha256');
  const kept = new CollectedBytes();
  let length = 0;
  for await (const chunk of chunks) {
    hash.update(chunk);
    length += chunk.length;
    if (length <= MAX_MESSAGE_BYTES) kept.add(chunk);
  }
  const digest = hash.digest();
  if (given === undefined || equalBytes(given, digest))
    return { digest, message: length > MAX_MESSAGE_BYTES ? 'too large' : kept.take() };
  if (length === 0) return { digest: given, message: 'not given' };
  throw usage('the digest that cosign gives is not that of its message', 'sign the file again');
}

/**
 * Submits one signing request. If the request is refused, the plug-in does not retry it with another message
 * type.
 */
async function sign(
  endpoint: Endpoint,
  key: Key,
  call: CosignCall,
  input: MessageInput,
  { environment, signal, tell }: PluginContext,
): Promise<Uint8Array> {
  const message = messageFor(call.key, await kindsOf(endpoint, key.id), input);
  const waiting = setTimeout(() => tell(`waiting for the signers of the key ${call.key}`), QUIET_MILLIS);
  try {
    return (await key.sign(message, { note: environment.ECDSA_MPC_NOTE, signal })).der;
  } finally {
    clearTimeout(waiting);
  }
}

/**
 * Returns the input as a message of one of the key's types (`kinds`). The plug-in can use `digest`, `dsse`
 * (an attestation), `text` and `bytes`. No key has more than one of these four types.
 */
function messageFor(name: string, kinds: readonly string[], { digest, message }: MessageInput): Message {
  if (kinds.join() === 'digest') return { kind: 'digest', message: digest };
  if (message === 'too large')
    throw usage(
      'a daemon signs messages of at most 1 MiB, since every approver gets all of them',
      TOO_LARGE_HINT,
    );
  if (message === 'not given')
    throw usage(
      `cosign gives only a digest, and the key ${name} signs only messages that can be decoded`,
      'use `cosign sign-blob`, `attest-blob`, `sign` or `attest`, which give the whole message',
    );
  const readable = startsLikeDsse(message) ? 'dsse' : 'text';
  const kind = [readable, 'bytes'].find((each) => kinds.includes(each));
  if (kind !== undefined) return { kind, message };
  throw usage(
    `cosign gives ${readable === 'dsse' ? 'an attestation' : 'a file'}, and the key ${name} signs ${kinds.join(', ')}`,
    `use a key that signs ${readable}: \`ecdsa-mpc keygen --kinds ${readable}\``,
  );
}
