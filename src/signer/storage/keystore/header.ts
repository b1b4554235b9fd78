/**
 * The header of a state folder, `keystore.json`. It holds the folder's format, its party, and the parameters
 * for deriving the file encryption key from the passphrase. Nothing in it is secret.
 *
 * scrypt (RFC 7914) derives a root key from the passphrase and a salt. HKDF (RFC 5869) derives two
 * independent values from the root key: the file encryption key, and a check value that detects a wrong
 * passphrase. A checksum detects a damaged header, so that damage is not mistaken for a wrong passphrase.
 */
import { createHash, hkdfSync, scrypt } from 'node:crypto';
import { z } from 'zod';
import { equalBytes, fromHex, randomBytes, Secret, toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { cleanPassphrase, passphraseForms } from '../../../core/saved-passphrase.js';
import { savedText } from '../../../core/saved-text.js';
import { isPartyName } from '../../../mpc/crypto/access/policy.js';
import { displayPath, jsonIn, newerVersion } from '../files/files.js';

export const HEADER_FILE = 'keystore.json';
const FORMAT = 'ecdsa-mpc keystore';
export const HEADER_VERSION = 1;

/** The maximum size of a header. Real headers are far smaller. */
export const HEADER_MAX_BYTES = 4096;

/** The hint for a file of the state folder that cannot be used. */
export const RESTORE_HINT =
  'nothing was changed: move the state folder away, and replace this party as docs/operate/recovery.md says: with `init` and `reshare --all --lost`, or with `backup recover`. Never restore a copy of the folder, which forgets payments and freezes';

/** The cost parameters of scrypt. It needs 128·N·r bytes of memory, and runs p times. */
export interface ScryptCost {
  readonly N: number;
  readonly r: number;
  readonly p: number;
}

export const DEFAULT_COST: ScryptCost = { N: 2 ** 17, r: 8, p: 1 };
const MAX_MEMORY = 2 ** 30;

export const headerSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(HEADER_VERSION),
  party: z.string().refine(isPartyName),
  kdf: z
    .strictObject({
      name: z.literal('scrypt'),
      N: z
        .int()
        .min(2 ** 14)
        .max(2 ** 20)
        .refine((N) => Number.isInteger(Math.log2(N)), 'not a power of two'),
      r: z.int().min(8).max(32),
      p: z.int().min(1).max(4),
      salt: z.string().regex(/^[0-9a-f]{64}$/),
    })
    .refine(({ N, r }) => 128 * N * r <= MAX_MEMORY, 'not within the memory allowed'),
  /** The check value: 16 bytes, in hex, that only the correct passphrase produces. */
  check: z.string().regex(/^[0-9a-f]{32}$/),
  /** The SHA-256 of the header's text without this field. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
});

export type KeystoreHeader = z.output<typeof headerSchema>;
type HeaderWithoutChecksum = Omit<KeystoreHeader, 'sha256'>;

const print = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;

/**
 * Serializes a header to its only valid text, and computes the checksum. The fields of `header` must be in
 * the order of the schema.
 */
export const headerText = ({
  sha256: _sha256,
  ...header
}: HeaderWithoutChecksum & Partial<KeystoreHeader>): string =>
  print({ ...header, sha256: createHash('sha256').update(print(header)).digest('hex') });

/**
 * Parses `bytes`, the content of the file at `path`. Throws `FILE` if the header is damaged or has a newer
 * version.
 */
export function parseHeader(bytes: Uint8Array, path: string): KeystoreHeader {
  const text = savedText(bytes);
  const json = jsonIn(text, path);
  const { format, version } = (json ?? {}) as { format?: unknown; version?: unknown };
  if (format === FORMAT && typeof version === 'number' && version > HEADER_VERSION) throw newerVersion(path);
  const { data } = headerSchema.safeParse(json);
  if (data !== undefined && headerText(data) === text) return data;
  throw new MpcError('FILE', `${displayPath(path)} is damaged`, { hint: RESTORE_HINT });
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Returns the passphrase in the given Unicode normal form, or an unchanged copy if it is not UTF-8. The
 * caller must dispose of the result.
 */
function normalized(form: 'NFC' | 'NFD', passphrase: Secret): Secret {
  // ASCII is the same in every normal form, so just copy the bytes. Normalizing would put the passphrase into
  // a string, which cannot be wiped from memory.
  if (passphrase.bytes.every((byte) => byte < 0x80)) return passphrase.clone();
  try {
    return Secret.own(new TextEncoder().encode(decoder.decode(passphrase.bytes).normalize(form)));
  } catch {
    return passphrase.clone();
  }
}

interface DerivedSecrets {
  readonly fileKey: Secret;
  readonly check: Uint8Array;
}

/**
 * Derives the file encryption key and the check value from a passphrase. The caller must dispose of the key.
 */
async function derive(
  passphrase: Secret,
  { N, r, p }: ScryptCost,
  salt: Uint8Array,
): Promise<DerivedSecrets> {
  const maxmem = 128 * r * (N + p + 8);
  using root = await new Promise<Secret>((resolve, reject) => {
    scrypt(passphrase.bytes, salt, 32, { N, r, p, maxmem }, (error, key) => {
      if (error === null) resolve(Secret.own(key));
      else reject(error);
    });
  });
  const draw = (purpose: string, length: number): Uint8Array =>
    new Uint8Array(hkdfSync('sha256', root.bytes, new Uint8Array(0), `${FORMAT} ${purpose}`, length));
  return { fileKey: Secret.own(draw('files', 32)), check: draw('check', 16) };
}

/** Creates the header for a new folder, and its file encryption key. The caller must dispose of the key. */
export async function newHeader(
  party: PartyName,
  passphrase: Secret,
  { N, r, p }: ScryptCost,
): Promise<{ readonly text: string; readonly fileKey: Secret }> {
  const salt = randomBytes(32);
  using clean = cleanPassphrase(passphrase);
  using composed = normalized('NFC', clean);
  const { fileKey, check } = await derive(composed, { N, r, p }, salt);
  const text = headerText({
    format: FORMAT,
    version: HEADER_VERSION,
    party,
    kdf: { name: 'scrypt', N, r, p, salt: toHex(salt) },
    check: toHex(check),
  });
  return { text, fileKey };
}

/**
 * Returns the folder's file encryption key, which the caller must dispose of. Throws `FILE` if the passphrase
 * is wrong.
 *
 * Tries several variants of the passphrase. A new folder uses the passphrase without empty lines and
 * surrounding spaces. A folder from an earlier version of ecdsa-mpc may use the exact bytes of the passphrase
 * file.
 */
export async function unlock(header: KeystoreHeader, passphrase: Secret, folder: string): Promise<Secret> {
  for (const form of passphraseForms(passphrase)) {
    const fileKey = await fileKeyOf(header, form);
    if (fileKey !== undefined) return fileKey;
  }
  using clean = cleanPassphrase(passphrase);
  const lines = clean.bytes.includes(0x0a)
    ? 'the file has several lines, and all count: join a wrapped line, remove a comment, or '
    : '';
  throw new MpcError('FILE', `wrong passphrase for ${displayPath(folder)}`, {
    hint: `${lines}give the passphrase that was chosen when the folder was created, or by the last \`passphrase change\`; nothing was changed`,
  });
}

/**
 * Returns the file encryption key, or undefined if the passphrase is wrong. Tries each Unicode normal form of
 * the passphrase. Systems encode a letter such as é as either one or two code points, and version 0.1.0 used
 * the passphrase in whichever form it was given.
 */
async function fileKeyOf(header: KeystoreHeader, passphrase: Secret): Promise<Secret | undefined> {
  using composed = normalized('NFC', passphrase);
  using decomposed = normalized('NFD', passphrase);
  const forms = [composed, passphrase, decomposed];
  for (const [index, form] of forms.entries()) {
    if (forms.slice(0, index).some((before) => equalBytes(before.bytes, form.bytes))) continue;
    const { fileKey, check } = await derive(form, header.kdf, fromHex(header.kdf.salt)!);
    if (equalBytes(check, fromHex(header.check)!)) return fileKey;
    fileKey.dispose();
  }
  return undefined;
}
