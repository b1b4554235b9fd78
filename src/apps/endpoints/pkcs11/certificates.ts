/**
 * The certificates that the daemon offers to PKCS#11 applications. They come from the operator's files. A key
 * without a certificate in these files gets a placeholder certificate.
 */
import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { fromHex } from '../../../core/bytes.js';
import { element, sequenceOf } from '../../../core/der.js';
import { asMpcError } from '../../../core/errors.js';
import { savedPem } from '../../../core/saved-pem.js';
import { isSavedText, savedText } from '../../../core/saved-text.js';
import { displayPath, isPlainFile, listFolder, readBytes } from '../../../signer/storage/files/files.js';

/** At most this many files are read, and at most this many certificates in total. */
export const MAX_CERTIFICATES = 256;
const MAX_CERTIFICATE_BYTES = 64 * 1024;

const ENDINGS = /\.(pem|crt|cer|der)$/i;
const BLOCKS = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
const INTEGER = 0x02;
const BIT_STRING = 0x03;
const UTF8_STRING = 0x0c;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const SEQUENCE = 0x30;
const SET = 0x31;
const VERSION = 0xa0;

/** A certificate and its parts, all in DER. */
export interface TokenCertificate {
  readonly der: Uint8Array;
  readonly serialNumber: Uint8Array;
  readonly issuer: Uint8Array;
  readonly subject: Uint8Array;
  readonly publicKeyInfo: Uint8Array;
}

/** Splits a DER certificate into its parts. Throws if `der` is not a certificate. */
function partsOf(der: Uint8Array): TokenCertificate {
  const content = sequenceOf(sequenceOf(der)![0]!.whole)!.filter(({ tag }) => tag !== VERSION);
  const part = (index: number): Uint8Array => content[index]!.whole;
  return { der, serialNumber: part(0), issuer: part(2), subject: part(4), publicKeyInfo: part(5) };
}

/**
 * Reads the certificates from the given files and folders, and returns them newest first. An unusable file is
 * reported to `skip` and left out. It is not an error, because another tool may be in the middle of writing
 * the file. Throws `FILE` if one of the given paths does not exist.
 */
export function readCertificates(paths: readonly string[], skip: (why: string) => void): TokenCertificate[] {
  const found = new Map<string, { readonly from: number; readonly certificate: TokenCertificate }>();
  for (const [index, path] of paths.flatMap(filesAt).entries()) {
    const saved = encodedCertificatesIn(path, skip);
    if (index >= MAX_CERTIFICATES || found.size + saved.length > MAX_CERTIFICATES) {
      skip(
        `${displayPath(path)} and later files are left out: ${MAX_CERTIFICATES} certificates are the most`,
      );
      break;
    }
    for (const each of saved)
      try {
        const { raw, fingerprint256, validFrom } = new X509Certificate(each);
        if (raw.length > MAX_CERTIFICATE_BYTES) throw new RangeError('the certificate is too long');
        found.set(fingerprint256, { from: Date.parse(validFrom), certificate: partsOf(raw) });
      } catch {
        skip(`${displayPath(path)} contains something other than certificates in PEM or DER of up to 64 KiB`);
      }
  }
  return [...found.values()].sort((a, b) => b.from - a.from).map(({ certificate }) => certificate);
}

const filesAt = (fileOrFolder: string): readonly string[] =>
  isPlainFile(fileOrFolder)
    ? [fileOrFolder]
    : listFolder(fileOrFolder)
        .filter((name) => ENDINGS.test(name))
        .sort()
        .map((name) => join(fileOrFolder, name));

/**
 * Returns each certificate in a file, still encoded as PEM or DER. An empty file is not reported as a
 * problem, because a tool may be about to write it.
 */
function encodedCertificatesIn(path: string, skip: (why: string) => void): readonly (string | Uint8Array)[] {
  try {
    const bytes = isPlainFile(path) ? readBytes(path) : new Uint8Array();
    if (bytes.length === 0) return [];
    return (isSavedText(bytes) ? savedPem(savedText(bytes)).match(BLOCKS) : null) ?? [bytes];
  } catch (error) {
    skip(asMpcError(error).message);
    return [];
  }
}

/** The validity of a placeholder certificate: from the year 2000, with no expiry (RFC 5280 §4.1.2.5). */
const NOT_BEFORE = '000101000000Z';
const NOT_AFTER = '99991231235959Z';
const COMMON_NAME = fromHex('0603550403')!;
const ECDSA_WITH_SHA256 = fromHex('300a06082a8648ce3d040302')!;

const nameOf = (text: string): Uint8Array =>
  element(SEQUENCE, element(SET, element(SEQUENCE, COMMON_NAME, element(UTF8_STRING, Buffer.from(text)))));

const integer = (...bytes: readonly number[]): Uint8Array => element(INTEGER, Uint8Array.from(bytes));

/**
 * Builds a placeholder certificate that only carries a public key and its name. Java needs it, because Java
 * does not list a key that has no certificate. The certificate's signature is the dummy value r = 1, s = 1.
 * So the parties need not sign anything, and no verifier trusts the certificate.
 *
 * `keytool -gencert` appends the placeholder to its output, whatever its issuer is called. It omits only a
 * certificate whose self-signature verifies, and such a signature would need the parties' approval.
 */
export function placeholderCertificate(
  name: string,
  keyId: Uint8Array,
  publicKeyInfo: Uint8Array,
): TokenCertificate {
  const content = element(
    SEQUENCE,
    element(VERSION, integer(2)),
    integer(1, ...keyId),
    ECDSA_WITH_SHA256,
    nameOf('unsigned stand-in of ecdsa-mpc'),
    element(
      SEQUENCE,
      element(UTC_TIME, Buffer.from(NOT_BEFORE)),
      element(GENERALIZED_TIME, Buffer.from(NOT_AFTER)),
    ),
    nameOf(name),
    publicKeyInfo,
  );
  const signature = element(BIT_STRING, Uint8Array.of(0), element(SEQUENCE, integer(1), integer(1)));
  return partsOf(element(SEQUENCE, content, ECDSA_WITH_SHA256, signature));
}
