/** Builds the data that OpenSSH's tools write and sign, for keys that those tools do not hold. */
import { createHash, generateKeyPairSync, sign } from 'node:crypto';

/** Encodes text or bytes with a length prefix (RFC 4251 §5). */
export const string = (value: string | Uint8Array): Buffer => {
  const bytes = Buffer.from(value);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
};

/** Encodes a positive integer. A zero byte is prepended if the highest bit is set. */
const integer = (value: Uint8Array): Buffer => {
  const digits = Buffer.from(value)
    .toString('hex')
    .replace(/^(?:00)+/, '');
  return string(Buffer.from(/^[89a-f]/.test(digits) ? `00${digits}` : digits, 'hex'));
};

/** Encodes a P-256 public key, which must be given uncompressed (RFC 5656 §3.1). */
export const keyBlob = (publicKey: Uint8Array): Buffer =>
  Buffer.concat(['ecdsa-sha2-nistp256', 'nistp256', publicKey].map(string));

/** Returns the bytes that are signed for a file with this hash (OpenSSH's PROTOCOL.sshsig). */
export const toBeSigned = (namespace: string, hash: string, digest: Uint8Array, reserved = ''): Uint8Array =>
  Buffer.concat([Buffer.from('SSHSIG'), ...[namespace, reserved, hash, digest].map(string)]);

/** Wraps a signature r ‖ s of {@link toBeSigned} in the file format that `ssh-keygen -Y verify` reads. */
export function signatureFile(
  key: Uint8Array,
  namespace: string,
  hash: string,
  signature: Uint8Array,
): string {
  const numbers = [signature.subarray(0, 32), signature.subarray(32)].map(integer);
  const signed = Buffer.concat(['ecdsa-sha2-nistp256', Buffer.concat(numbers)].map(string));
  const version = Buffer.of(0, 0, 0, 1);
  const fields = [key, namespace, '', hash, signed].map(string);
  const lines = Buffer.concat([Buffer.from('SSHSIG'), version, ...fields])
    .toString('base64')
    .match(/.{1,70}/g)!;
  return ['-----BEGIN SSH SIGNATURE-----', ...lines, '-----END SSH SIGNATURE-----', ''].join('\n');
}

export const strings = (...values: readonly (string | Uint8Array)[]): Buffer =>
  Buffer.concat(values.map(string));

export const uint64 = (value: bigint | number): Buffer =>
  Buffer.from(value.toString(16).padStart(16, '0'), 'hex');

/** The fields of a certificate or login, each with its bytes. */
export type Parts = Readonly<Record<string, Uint8Array>>;

/** Critical options or extensions, each written as `name` or `name=value`. */
export const options = (...texts: readonly string[]): Buffer =>
  string(
    Buffer.concat(
      texts.map((text) => {
        const [name = '', value] = text.split(/=(.*)/s);
        return strings(name, value === undefined ? '' : string(value));
      }),
    ),
  );

export const principals = (...names: readonly string[]): Buffer => string(strings(...names));

/**
 * The start of validity of a certificate from {@link certificateContent}. The certificate expires an hour
 * later.
 */
export const BEGINS = Date.parse('2026-03-02T09:30:00Z') / 1000;

/**
 * Returns the signed part of a certificate for the user `deploy` (OpenSSH's PROTOCOL.certkeys). `changes`
 * replaces some of its fields.
 */
export const certificateContent = (authority: Uint8Array, changes: Parts = {}): Buffer =>
  Buffer.concat(
    Object.values({
      algorithm: string('ssh-ed25519-cert-v01@openssh.com'),
      nonce: string(Buffer.alloc(32, 1)),
      key: string(Buffer.alloc(32, 2)),
      serial: uint64(7),
      type: Buffer.of(0, 0, 0, 1),
      id: string('ann'),
      principals: principals('deploy'),
      begins: uint64(BEGINS),
      ends: uint64(BEGINS + 3600),
      criticalOptions: options(),
      extensions: options('permit-pty'),
      reserved: string(''),
      authority: string(authority),
      end: Buffer.alloc(0),
      ...changes,
    }),
  );

export const FOR_HOST: Parts = { type: Buffer.of(0, 0, 0, 2), extensions: options() };

/**
 * Returns the data that a client signs to log in as `deploy`. `changes` replaces some of its fields. If
 * `host` is undefined, the login is not bound to a server.
 */
export const loginContent = (key: Uint8Array, host: Uint8Array | undefined, changes: Parts = {}): Buffer =>
  Buffer.concat(
    Object.values({
      session: string(Buffer.alloc(32, 9)),
      type: Buffer.of(50),
      user: string('deploy'),
      service: string('ssh-connection'),
      method: string(host === undefined ? 'publickey' : 'publickey-hostbound-v00@openssh.com'),
      signs: Buffer.of(1),
      algorithm: string('ecdsa-sha2-nistp256'),
      key: string(key),
      host: host === undefined ? Buffer.alloc(0) : string(host),
      end: Buffer.alloc(0),
      ...changes,
    }),
  );

/** Creates an Ed25519 key for a server or a CA. */
export function edwardsKey() {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const point = publicKey.export({ type: 'spki', format: 'der' }).subarray(-32);
  const blob = strings('ssh-ed25519', point);
  return {
    point,
    blob,
    line: `ssh-ed25519 ${blob.toString('base64')}`,
    fingerprint: `SHA256:${createHash('sha256').update(blob).digest('base64').slice(0, 43)}`,
    sign: (data: Uint8Array): Buffer => strings('ssh-ed25519', sign(null, data, privateKey)),
  };
}
