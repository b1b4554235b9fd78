/**
 * The SSH certificates that the ssh-agent offers in addition to its keys. The files are read on each use,
 * because SSH certificates are renewed often.
 */

import { asMpcError, MpcError } from '../../../core/errors.js';
import { CERTIFICATE_LINE } from '../../../policy/content/ssh/certificate.js';
import { issuedCertificate } from '../../../policy/content/ssh/certificate-fields.js';
import { displayPath, readText } from '../../../signer/storage/files/files.js';

export class CertificateFiles {
  /**
   * The broken files that have been reported. Each is reported only once, until it is fixed. Otherwise the
   * reports could use up the log's rate limit, and the reasons for refused signatures would not be logged.
   */
  readonly #reportedFiles = new Set<string>();

  constructor(
    private readonly files: readonly string[],
    private readonly complain: (what: string) => void,
  ) {}

  /** Returns the certificates from the `-cert.pub` files, and skips files without a valid certificate. */
  read(): Uint8Array[] {
    return this.files.flatMap((file) => {
      try {
        const blob = certificateIn(file);
        this.#reportedFiles.delete(file);
        return [blob];
      } catch (error) {
        if (!this.#reportedFiles.has(file)) this.complain(asMpcError(error).message);
        this.#reportedFiles.add(file);
        return [];
      }
    });
  }
}

function certificateIn(file: string): Uint8Array {
  const blob = CERTIFICATE_LINE.decode(readText(file));
  if (blob !== undefined && issuedCertificate(blob)?.type === 'user') return blob;
  throw new MpcError('FILE', `${displayPath(file)} has no SSH certificate of a user`, {
    hint: 'name the file -cert.pub that ssh-keygen -s has written',
  });
}
