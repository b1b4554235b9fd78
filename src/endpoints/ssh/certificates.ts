/** The certificates that the ssh-agent offers beside its keys. Their files are read at each use, because certificates are renewed often. */
import { CERTIFICATE_LINE } from '../../content/ssh/certificate.js';
import { issuedCertificate } from '../../content/ssh/certificate-fields.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { displayPath, readText } from '../../storage/files/files.js';

export class CertificateFiles {
  /** A fault is told once, until its file is mended. The log has room for few lines, and refusals need them. */
  readonly #faulty = new Set<string>();

  constructor(
    private readonly files: readonly string[],
    private readonly complain: (what: string) => void,
  ) {}

  /** The certificate in each `-cert.pub` file that has one. */
  read(): Uint8Array[] {
    return this.files.flatMap((file) => {
      try {
        const blob = certificateIn(file);
        this.#faulty.delete(file);
        return [blob];
      } catch (error) {
        if (!this.#faulty.has(file)) this.complain(asMpcError(error).message);
        this.#faulty.add(file);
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
