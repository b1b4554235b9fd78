/**
 * `ssh`: what an ssh-agent is asked to sign with a key on P-256: a login (RFC 4252 §7) in the form that names the server,
 * or an SSH signature (OpenSSH's PROTOCOL.sshsig), as git makes it for commits and tags and `ssh-keygen -Y` for files.
 */
import { createHash, ECDH } from 'node:crypto';
import { concatBytes, equalBytes, toHex } from '../core/bytes.js';
import { printable, visible } from '../core/untrusted.js';
import { armored } from './forms.js';
import {
  type Context,
  excerpt,
  type Kind,
  one,
  publicKeyOf,
  type Reading,
  refusal,
  type Signer,
  sha256,
  utf8,
} from './kind.js';

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);

const SIGNATURE = encode('SSHSIG');
const VERSION = Uint8Array.of(0, 0, 0, 1);
const USERAUTH_REQUEST = 50;
const HOSTBOUND = 'publickey-hostbound-v00@openssh.com';
const ALGORITHM = 'ecdsa-sha2-nistp256';
/** Hash functions of SSH signatures, with the lengths of what they make. */
const HASHES: Readonly<Record<string, number>> = { sha256: 32, sha512: 64 };

export const ssh: Kind = {
  about: 'what an ssh-agent is asked to sign: a login, or a signature of git or ssh-keygen',
  hash: 'SHA-256',
  curves: ['P-256'],
  // Only programs write these messages, and they need the signature of the bytes that they have sent.
  forms: undefined,
  signed: {
    lackedBy: (message) =>
      isForFile(message) ? undefined : 'an SSH message that does not begin with SSHSIG, such as a login,',
    write: signatureFile,
  },
  read: (message, context) => ({
    ...(isForFile(message) ? readSignature(message) : readLogin(message, context)),
    digests: one(sha256(message), context),
  }),
};

const isForFile = (message: Uint8Array): boolean =>
  equalBytes(message.subarray(0, SIGNATURE.length), SIGNATURE);

/** The file that `ssh-keygen -Y verify` and git read. */
function signatureFile(message: Uint8Array, { next, publicKey }: Signer): string {
  const fields = new Fields(message.subarray(SIGNATURE.length));
  const [namespace, reserved, algorithm] = [fields.string(), fields.string(), fields.string()];
  const { compact } = next();
  const numbers = concatBytes(integer(compact.subarray(0, 32)), integer(compact.subarray(32)));
  const signature = concatBytes(string(ALGORITHM), string(numbers));
  const parts = [keyBlob(publicKey), namespace, reserved, algorithm, signature].map(string);
  return armored('SSH SIGNATURE', concatBytes(SIGNATURE, VERSION, ...parts), 70);
}

function readSignature(message: Uint8Array): Omit<Reading, 'digests'> {
  const fields = new Fields(message.subarray(SIGNATURE.length));
  const namespace = fields.text();
  const reserved = fields.string();
  const algorithm = fields.text();
  const hash = fields.string();
  fields.end();
  if (namespace === '' || reserved.length > 0 || hash.length !== HASHES[algorithm])
    throw refusal(
      'the SSH signature has no namespace, or no hash by sha256 or sha512',
      'let ssh-keygen or git ask for the signature',
    );
  return {
    summary: `an SSH signature for ${excerpt(namespace)} on a hash`,
    fields: [
      { name: 'namespace', value: visible(namespace) },
      { name: algorithm, value: toHex(hash) },
      { name: 'content', value: 'not known: programs hand over its hash only' },
    ],
    facts: { namespace },
  };
}

function readLogin(message: Uint8Array, context: Context): Omit<Reading, 'digests'> {
  const fields = new Fields(message);
  const session = fields.string();
  const type = fields.byte();
  const user = fields.text();
  const service = fields.text();
  const method = fields.text();
  if (type !== USERAUTH_REQUEST || service !== 'ssh-connection' || session.length < 20) throw unreadable();
  if (method === 'publickey')
    throw refusal(
      'the login does not say to which server',
      'use OpenSSH 8.9 or newer on both sides, without a forwarded agent',
    );
  const signs = fields.byte();
  const algorithm = fields.text();
  const key = fields.string();
  const host = fields.string();
  fields.end();
  if (method !== HOSTBOUND || signs !== 1 || algorithm !== ALGORITHM) throw unreadable();
  if (!equalBytes(key, keyBlob(publicKeyOf(context))))
    throw refusal(
      'the login is with another key than the one that signs it',
      'sign with the key that the login names',
    );
  const fingerprint = `SHA256:${createHash('sha256').update(host).digest('base64').replace(/=+$/, '')}`;
  const known = context.hosts?.get(fingerprint);
  return {
    summary: `a login as ${excerpt(user)} on ${known === undefined ? `an unknown server, ${fingerprint}` : printable(known)}`,
    fields: [
      { name: 'user', value: visible(user) },
      { name: 'server', value: known === undefined ? 'not among the known hosts' : visible(known) },
      { name: 'server key', value: `${visible(new Fields(host).text())} ${fingerprint}` },
      { name: 'session', value: toHex(session) },
    ],
    facts: { user, host: known ?? fingerprint },
  };
}

const unreadable = () =>
  refusal(
    'the message is neither a login nor an SSH signature',
    'ask for a login, or a signature of git or ssh-keygen -Y; certificates cannot be signed here',
  );

/** A public key as SSH has it (RFC 5656 §3.1). */
export function keyBlob(publicKey: Uint8Array): Uint8Array {
  const point = ECDH.convertKey(publicKey, 'prime256v1', undefined, undefined, 'uncompressed') as Buffer;
  return concatBytes(...[ALGORITHM, 'nistp256', new Uint8Array(point)].map(string));
}

/** A text or bytes with the length before them (RFC 4251 §5). */
export function string(value: string | Uint8Array): Uint8Array {
  const bytes = typeof value === 'string' ? encode(value) : value;
  const length = new Uint8Array(4);
  new DataView(length.buffer).setUint32(0, bytes.length);
  return concatBytes(length, bytes);
}

/** A positive integer of big-endian bytes: as few as possible, and a zero before a high bit (RFC 4251 §5, mpint). */
export function integer(bytes: Uint8Array): Uint8Array {
  const first = bytes.findIndex((byte) => byte !== 0);
  const digits = bytes.subarray(first);
  return string(digits[0]! >= 0x80 ? concatBytes(Uint8Array.of(0), digits) : digits);
}

/** Takes fields (RFC 4251 §5) off the beginning of a message. */
export class Fields {
  constructor(private rest: Uint8Array) {}

  byte(): number {
    return this.#take(1)[0]!;
  }

  string(): Uint8Array {
    const length = this.#take(4);
    return this.#take(new DataView(length.buffer, length.byteOffset).getUint32(0));
  }

  /** UTF-8 without control characters, which programs cut off or skip. */
  text(): string {
    const text = utf8(this.string());
    if (text === undefined || /\p{Cc}/u.test(text)) throw unreadable();
    return text;
  }

  end(): void {
    if (this.rest.length > 0) throw unreadable();
  }

  #take(count: number): Uint8Array {
    if (this.rest.length < count) throw unreadable();
    const taken = this.rest.subarray(0, count);
    this.rest = this.rest.subarray(count);
    return taken;
  }
}
