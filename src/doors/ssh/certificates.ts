/** The certificates that the ssh-agent offers beside its keys. Their files are read at each use, because certificates are renewed often. */
import { CERTIFICATE_LINE } from '../../content/ssh/certificate.js';
import { issuedCertificate } from '../../content/ssh/certificate-fields.js';
import { asMpcError } from '../../core/errors.js';
import { displayPath, readText } from '../../storage/files/files.js';

/** The certificate in each `-cert.pub` file. `complain` hears of each file that has none. */
export function certificatesIn(files: readonly string[], complain: (what: string) => void): Uint8Array[] {
  return files.flatMap((file) => {
    try {
      const blob = CERTIFICATE_LINE.decode(readText(file));
      if (blob !== undefined && issuedCertificate(blob)?.type === 'user') return [blob];
      complain(`${displayPath(file)} has no SSH certificate of a user`);
    } catch (error) {
      complain(asMpcError(error).message);
    }
    return [];
  });
}
