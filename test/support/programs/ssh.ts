/** What programs of OpenSSH write and sign, made here for keys that they do not hold. */

/** A text or bytes with the length before them (RFC 4251 §5). */
export const string = (value: string | Uint8Array): Buffer => {
  const bytes = Buffer.from(value);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
};

/** A positive integer, with a zero before a high bit. */
const integer = (value: Uint8Array): Buffer => {
  const digits = Buffer.from(value)
    .toString('hex')
    .replace(/^(?:00)+/, '');
  return string(Buffer.from(/^[89a-f]/.test(digits) ? `00${digits}` : digits, 'hex'));
};

/** A public key on P-256, given uncompressed (RFC 5656 §3.1). */
export const keyBlob = (publicKey: Uint8Array): Buffer =>
  Buffer.concat(['ecdsa-sha2-nistp256', 'nistp256', publicKey].map(string));

/** What is signed for a file with this hash (OpenSSH's PROTOCOL.sshsig). */
export const toBeSigned = (namespace: string, hash: string, digest: Uint8Array, reserved = ''): Uint8Array =>
  Buffer.concat([Buffer.from('SSHSIG'), ...[namespace, reserved, hash, digest].map(string)]);

/** The signature r ‖ s on {@link toBeSigned} as the file that `ssh-keygen -Y verify` reads. */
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
