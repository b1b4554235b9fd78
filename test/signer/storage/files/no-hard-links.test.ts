/** Files are written with the same guarantees on a file system without hard links. */
import '../../../support/storage/no-hard-links.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { putInPlace, SECRET, setAside, writeNewFile } from '#src/signer/storage/files/files.js';
import {
  contents,
  openKeystore,
  temporaryFolder,
  testKey,
  testSetup,
} from '../../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

const path = (name: string): string => join(folder, name);
const read = (...names: string[]): string[] => names.map((name) => readFileSync(path(name), 'utf8'));

test('a new file is written, and never replaces another', () => {
  writeNewFile(path('new'), 'one', SECRET);
  assert.throws(() => writeNewFile(path('new'), 'two', SECRET), { message: /exists already$/ });
  assert.equal(setAside(path('new'), path('aside')), true);
  writeNewFile(path('new'), 'two', SECRET);
  assert.throws(() => setAside(path('new'), path('aside')), { message: /exists already$/ });
  assert.deepEqual(read('new', 'aside'), ['two', 'one']);
});

test('a replaced file is preserved under another name', () => {
  writeFileSync(path('current'), 'one');
  putInPlace(path('current'), 'two', SECRET, path('first'));
  assert.deepEqual(read('current', 'first'), ['two', 'one']);
  assert.deepEqual(
    readdirSync(folder).filter((name) => name.endsWith('.tmp')),
    [],
  );
});

test('the key store works without hard links', async () => {
  const state = path('alice');
  using share = testKey().share(0);
  using setup = testSetup();
  let before: unknown;
  {
    using keystore = await openKeystore(state);
    keystore.addSharing(share, 'keygen', setup);
    before = contents(keystore);
  }
  using keystore = await openKeystore(state);
  assert.deepEqual(contents(keystore), before);
});
