/**
 * Looks for the private half of a recovery key on the machine that is about to back up to it. Whoever reads
 * that disk could open the backups, and would not need the passphrase of the state folder.
 */
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { opendirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { Secret } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { savedText } from '../../../core/saved-text.js';
import { fingerprint, privateKeyFromPem, recipientFromPem } from '../../../mpc/backup/recipient.js';
import { isTrusteesText, parseTrusteesFile } from '../../../mpc/backup/trustees-file.js';
import { displayPath, isPlainFile, readBytes, readText } from '../../../signer/storage/files/files.js';

/** These limits keep the search short in a folder of any size. The expected names are always tried. */
const MAX_NAMES = 20_000;
const MAX_FILES = 500;
const MAX_KEY_BYTES = 64 * 1024;

/**
 * Throws `FILE` if a private key that belongs to `file`, a public recovery key or a list of trustees, is
 * beside one of the public keys, in the working folder, or in one of `partyFolders`. `text` is what
 * `readRecipientText` has returned for `file`.
 */
export function checkPrivateKeyIsAway(file: string, text: string, partyFolders: readonly string[]): void {
  const isList = isTrusteesText(text);
  const pems = isList ? Object.values(parseTrusteesFile(text).keys) : [text];
  const wanted = new Set(pems.map((pem) => fingerprint(recipientFromPem(pem))));
  const publicFiles = isList ? trusteeFilesOf(file) : [file];
  const beside = [file, ...publicFiles]
    .filter((path) => isPlainFile(path))
    .flatMap((path) => [dirname(path), dirname(realpathSync(path))]);
  const expected = publicFiles.flatMap(expectedNamesFor);
  for (const folder of new Set([...beside, '.', ...partyFolders].map((each) => resolve(each)))) {
    const found = [...expected, ...candidatesIn(folder)].find((name) => {
      using content = smallFile(join(folder, name));
      if (content === undefined) return false;
      // Without its passphrase, only the name says whose key this is.
      if (expected.includes(name) && isEncrypted(content)) return true;
      return wanted.has(fingerprintIn(content) ?? '');
    });
    if (found !== undefined) throw exposedError(join(folder, found));
  }
}

const exposedError = (path: string): MpcError =>
  new MpcError(
    'FILE',
    `the private recovery key is on this machine, where it would open the backups: ${displayPath(path)}`,
    {
      hint: 'move that file to an offline computer, keep only the public key here, and repeat the command; see docs/operate/backups.md',
    },
  );

const trusteeFilesOf = (list: string): string[] =>
  Object.values(parseTrusteesFile(readText(list)).keys).map((name) => resolve(dirname(list), name));

function expectedNamesFor(publicFile: string): string[] {
  const stem = basename(publicFile).replace(/(\.pub)?(\.pem)?$/, '');
  return ['.key.pem', '.key', '.pem', ''].map((ending) => stem + ending);
}

/** Returns names in `folder`, and first those that suggest a key. Returns none if it cannot be listed. */
function candidatesIn(folder: string): string[] {
  const names: string[] = [];
  try {
    const listing = opendirSync(folder);
    try {
      for (let entry = listing.readSync(); entry && names.length < MAX_NAMES; entry = listing.readSync())
        names.push(entry.name);
    } finally {
      listing.closeSync();
    }
  } catch {
    return [];
  }
  const rankOf = (name: string): number => (/key|pem|priv|recover/i.test(name) ? 0 : 1);
  return names.toSorted((one, other) => rankOf(one) - rankOf(other)).slice(0, MAX_FILES);
}

/** Returns undefined for anything but a readable plain file. Reading a pipe would block. */
function smallFile(path: string): Secret | undefined {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= MAX_KEY_BYTES ? Secret.own(readBytes(path)) : undefined;
  } catch {
    return undefined;
  }
}

const isEncrypted = ({ bytes }: Secret): boolean =>
  /BEGIN ENCRYPTED PRIVATE KEY|Proc-Type:\s*4,ENCRYPTED/.test(savedText(bytes));

/** Returns the fingerprint of the recovery key whose private half is in `content`, as PEM or DER. */
function fingerprintIn({ bytes }: Secret): string | undefined {
  const fromDer = (type: 'pkcs8' | 'sec1' | 'pkcs1') => () => {
    const key = createPrivateKey({
      key: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
      format: 'der',
      type,
    });
    return recipientFromPem(createPublicKey(key).export({ format: 'pem', type: 'spki' }).toString());
  };
  for (const read of [
    () => privateKeyFromPem(bytes).recipient,
    fromDer('pkcs8'),
    fromDer('sec1'),
    fromDer('pkcs1'),
  ])
    try {
      return fingerprint(read());
    } catch {
      // Most files are not keys.
    }
  return undefined;
}
