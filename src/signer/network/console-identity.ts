/** Reads the TLS certificate that the console presents to browsers. */
import { createSecureContext } from 'node:tls';
import { MpcError } from '../../core/errors.js';
import { displayPath, readPem } from '../storage/files/files.js';
import { checkPrivateFile } from '../storage/files/private.js';

type CertificateAndKey = Readonly<Record<'cert' | 'key', string>>;

/**
 * Returns the console's certificate and key, or undefined if none are configured. Throws `FILE` if TLS cannot
 * use them, or if other users can read the key.
 */
export function consoleIdentity({
  tls,
}: {
  readonly tls?: CertificateAndKey | undefined;
}): CertificateAndKey | undefined {
  if (tls === undefined) return undefined;
  checkPrivateFile(tls.key, 'name another key as `console.key`');
  const identity = { cert: readPem(tls.cert), key: readPem(tls.key) };
  try {
    createSecureContext(identity);
  } catch (cause) {
    const what = `${displayPath(tls.cert)} and ${displayPath(tls.key)} are not a certificate and its key`;
    throw new MpcError('FILE', what, {
      hint: 'correct `console.cert` and `console.key` in the settings',
      cause,
    });
  }
  return identity;
}
