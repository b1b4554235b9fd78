/**
 * The message type `ssh`: the data that an ssh-agent is asked to sign with a P-256 or Ed25519 key. It is
 * either a login (see `ssh/login.ts`) or an SSH signature (OpenSSH's PROTOCOL.sshsig). git creates such
 * signatures for commits and tags, and `ssh-keygen -Y` creates them for files.
 */
import { concatBytes, equalBytes, toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { armored } from './forms.js';
import {
  type DecodedMessage,
  type DecoderContext,
  excerpt,
  type MessageType,
  refusal,
  type SignatureSource,
  sha256,
  singleDigest,
} from './message-type.js';
import { decodeSshLogin } from './ssh/login.js';
import { keyBlob, SshCursor, signatureBlob, string } from './ssh/wire.js';

export { keyBlob, string };

const SSHSIG_MAGIC = new TextEncoder().encode('SSHSIG');
const VERSION = Uint8Array.of(0, 0, 0, 1);
/** The hash functions that SSH signatures may use, with their output lengths in bytes. */
const HASHES: Readonly<Record<string, number>> = { sha256: 32, sha512: 64 };

export const ssh: MessageType = {
  hash: 'SHA-256',
  curves: ['P-256', 'Ed25519'],
  // Do not decode the input from hex, base64 or another format. Tools such as ssh need a signature on exactly
  // the bytes that they sent.
  forms: undefined,
  signed: {
    lackedBy: (message) =>
      isSshSig(message) ? undefined : 'an SSH message that does not begin with SSHSIG, such as a login,',
    write: signatureFile,
  },
  read: (message, context) => (isSshSig(message) ? decodeSshSignature : decodeSshLogin)(message, context),
};

const isSshSig = (message: Uint8Array): boolean =>
  equalBytes(message.subarray(0, SSHSIG_MAGIC.length), SSHSIG_MAGIC);

/** Builds the armored signature file that `ssh-keygen -Y verify` and git read. */
function signatureFile(message: Uint8Array, { next, publicKey }: SignatureSource): string {
  const fields = new SshCursor(message.subarray(SSHSIG_MAGIC.length));
  const namespace = fields.string();
  const reserved = fields.string();
  const algorithm = fields.string();
  const signature = signatureBlob(publicKey, next().compact);
  const parts = [keyBlob(publicKey), namespace, reserved, algorithm, signature].map(string);
  return armored('SSH SIGNATURE', concatBytes(SSHSIG_MAGIC, VERSION, ...parts), 70);
}

function decodeSshSignature(message: Uint8Array, context: DecoderContext): DecodedMessage {
  const fields = new SshCursor(message.subarray(SSHSIG_MAGIC.length));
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
    digests: singleDigest(sha256(message), context),
  };
}
