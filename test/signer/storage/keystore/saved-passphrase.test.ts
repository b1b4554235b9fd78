/** Tests passphrase files in the encodings and with the line endings that editors produce. */
import assert from 'node:assert/strict';
import { createHash, hkdfSync, scryptSync } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { cleanPassphrase } from '#src/core/saved-passphrase.js';
import {
  HEADER_FILE,
  headerText,
  newHeader,
  parseHeader,
  unlock,
} from '#src/signer/storage/keystore/header.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { readPassphrase } from '#src/signer/storage/keystore/passphrase.js';
import { encodedForms, savedForms, unmarkedForms } from '../../../support/input/saved-forms.js';
import { COST, secretOf, temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);
const live = Secret.live;
afterEach(() => assert.equal(Secret.live, live, 'secrets are left'));

const TYPED = 'correct horse battery';
const FORMS = [...savedForms(`${TYPED}\n`), ...unmarkedForms(`${TYPED}\n`)];
let count = 0;
const newFolder = (): string => join(root, `state-${count++}`);

/** Opens or creates `folder` with a passphrase file that has these contents. */
async function open(folder: string, contents: string | Uint8Array, isNew = false): Promise<void> {
  const file = join(root, 'passphrase');
  writeFileSync(file, contents, { mode: 0o600 });
  using passphrase = await readPassphrase({ file, environment: {}, isNew });
  using _keystore = await Keystore.open({ folder, party: 'alice', passphrase, create: isNew, scrypt: COST });
}

/** Creates a folder whose passphrase is exactly `bytes`, as earlier versions did. */
function folderOf(bytes: Uint8Array): string {
  const salt = createHash('sha256').update(bytes).digest();
  const check = hkdfSync('sha256', scryptSync(bytes, salt, 32, COST), '', 'ecdsa-mpc keystore check', 16);
  const text = headerText({
    ...({ format: 'ecdsa-mpc keystore', version: 1, party: 'alice' } as const),
    kdf: { name: 'scrypt', ...COST, salt: salt.toString('hex') },
    check: Buffer.from(check).toString('hex'),
  });
  const folder = newFolder();
  mkdirSync(folder, { mode: 0o700 });
  writeFileSync(join(folder, HEADER_FILE), text, { mode: 0o600 });
  return folder;
}

test('a folder opens with its passphrase file in any encoding', async () => {
  const folder = folderOf(Buffer.from(TYPED));
  for (const [, saved] of FORMS) await open(folder, saved);
  await open(folderOf(Buffer.from(' spaces count ')), '\ufeff spaces count \r\n\r\n');
  await open(folderOf(Buffer.from('pässwörter')), Buffer.from('pässwörter\r\n', 'latin1'));
});

test('a new folder opens both with the typed passphrase and with the file that created it', async () => {
  for (const [, saved] of FORMS) {
    const folder = newFolder();
    await open(folder, saved, true);
    await open(folder, TYPED);
    await open(folder, saved);
  }
  await assert.rejects(open(newFolder(), Buffer.from('\ufeffshort\r\n', 'utf16le'), true), /fewer than 8/);
});

test('a folder that was created from the raw bytes of a file opens with that file', async () => {
  for (const [, saved] of FORMS) {
    const raw = Buffer.from(saved.toString('latin1').replace(/\r?\n$/, ''), 'latin1');
    await open(folderOf(raw), saved);
  }
});

test('every byte of a binary passphrase counts', async () => {
  using binary = Secret.own(Uint8Array.of(32, 0x80, 13, 1, 2, 3, 4, 5, 6, 7, 32));
  using trimmed = Secret.own(binary.bytes.slice(1));
  const { text, fileKey } = await newHeader('alice', binary, COST);
  fileKey.dispose();
  const header = parseHeader(Buffer.from(text), HEADER_FILE);
  (await unlock(header, binary, root)).dispose();
  await assert.rejects(unlock(header, trimmed, root), /wrong passphrase/);
});

test('a passphrase that is not valid UTF-16 stays as it is', () => {
  for (const hex of ['fffe610000d86200', 'feff0061dc00', 'fffe610062', '61006200630000d8']) {
    using given = Secret.own(Uint8Array.from(Buffer.from(hex, 'hex')));
    using clean = cleanPassphrase(given);
    assert.equal(Buffer.from(clean.bytes).toString('hex'), hex);
  }
});

test('the hint for a wrong passphrase says if the file has several lines', async () => {
  const folder = folderOf(Buffer.from(TYPED));
  await assert.rejects(open(folder, 'correct horse\nbattery\n'), { hint: /^the file has several lines/ });
  await assert.rejects(open(folder, 'correct horse\n\n'), { hint: /^give the passphrase/ });
});

test('the header of a folder is read in other encodings', async () => {
  const text = readFileSync(join(folderOf(Buffer.from(TYPED)), HEADER_FILE), 'utf8');
  using passphrase = secretOf(TYPED);
  for (const [, saved] of encodedForms(text))
    (await unlock(parseHeader(saved, HEADER_FILE), passphrase, root)).dispose();
});
