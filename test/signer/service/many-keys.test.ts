// Tests that a daemon lists many keys in pages, and that a damaged key does not hide the others.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fromHex, randomBytes, Secret } from '#src/core/bytes.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { DEFAULT_ATTRIBUTES } from '#src/policy/key-attributes.js';
import type { KeyDescription } from '#src/signer/api/schemas.js';
import { keyNamed } from '#src/signer/service/clients/clients.js';
import { describeKeys, stateOfKey } from '#src/signer/service/describe/describe.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { openKeystore, PASSPHRASE, testBackup, testKey } from '../../support/storage/stored-keys.js';

const COUNT = 105;
const folder = folderInMemory();
const fileKey = Secret.random(32);
after(() => fileKey.dispose());
{
  using store = Keystore.inMemory('alice', folder, fileKey.clone());
  for (let index = 0; index < COUNT; index += 1) {
    using share = testKey().share(0);
    const { keyId, shid } = share.sharing;
    store.addSharing(share, 'keygen', undefined, { ...DEFAULT_ATTRIBUTES, name: `key-${index}` });
    if (index > 0) store.confirmSharing(keyId, shid);
    if (index > 1) store.recordBackup(keyId, testBackup(share));
  }
}
const open = (): Keystore => Keystore.inMemory('alice', folder, fileKey.clone());

test('a page has a hundred keys, and says how many more there are', () => {
  using store = open();
  const first = describeKeys(store);
  assert.deepEqual([first.keys.length, first.moreKeys, first.damagedKeys], [100, 5, undefined]);
  const rest = describeKeys(store, store.list(), first.keys.at(-1)!.keyId);
  assert.deepEqual([rest.keys.length, rest.moreKeys], [5, undefined]);
  assert.deepEqual(
    [...first.keys, ...rest.keys].map(({ keyId }) => keyId),
    store.list().map(({ keyId }) => printId(keyId)),
  );
});

test('the state of each key is available without loading the key', () => {
  using store = open();
  const states = store.list().map(stateOfKey);
  const of = (...wanted: unknown[]): number =>
    states.filter(({ share, backedUp }) => share === wanted[0] && (backedUp !== undefined) === wanted[1])
      .length;
  assert.deepEqual([of('pending', false), of('complete', false), of('complete', true)], [1, 1, COUNT - 2]);
  assert.deepEqual(store.keys().map(stateOfKey), states);
});

test('a client finds only its own keys, by name or full id, even if a key is damaged', () => {
  const name = folder.list().find((each) => each.endsWith('.key'))!;
  const whole = folder.read(name, 1e6, '')!;
  folder.replace(name, randomBytes(100));
  using store = open();
  folder.replace(name, whole);
  assert.equal(describeKeys(store).damagedKeys?.length, 1);
  assert.match(describeKeys(store).damagedKeys![0]!, new RegExp(`${name} is damaged.*: nothing was changed`));
  const [own, other] = store.list();
  const damaged = fromHex(name.slice(0, 32))!;
  const client = {
    name: 'service',
    accessKeyId: 'A'.repeat(20),
    secret: new Uint8Array(30),
    keys: [own!.keyId, damaged],
    kinds: [],
    may: [],
    made: [],
    begun: [],
    limitsMade: true,
    oldSecrets: [],
    identity: null,
    expiry: null,
    webhook: null,
    path: null,
  };
  const found = (text: string) => keyNamed(client, store, text)?.keyId;
  assert.deepEqual(found(own!.terms.name!), own!.keyId);
  assert.deepEqual(found(printId(own!.keyId)), own!.keyId);
  for (const text of [other!.terms.name!, printId(other!.keyId), printId(own!.keyId).slice(0, 31), '', 'a'])
    assert.equal(found(text), undefined, text);
});

test('`keys` lists all keys, and reports the damaged ones', async () => {
  const { cwd } = await clusterFolders()('many', ['alice', 'bob']);
  const state = join(cwd, 'state', 'alice');
  (await openKeystore(state))[Symbol.dispose]();
  writeFileSync(join(cwd, 'passphrase'), PASSPHRASE, { mode: 0o600 });
  const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: 'passphrase' };
  const list = async (...args: string[]) => await command(['keys', '--self=alice', ...args], { cwd, env });
  const ids: string[] = [];
  {
    using store = await openKeystore(state);
    for (let index = 0; index < 102; index += 1) {
      using share = testKey().share(0);
      store.addSharing(share, 'keygen');
      ids.push(printId(share.sharing.keyId));
    }
  }
  const [damaged = '', ...intact] = ids;
  writeFileSync(join(state, `${damaged}.key`), 'nonsense');
  const { keys, damagedKeys } = JSON.parse((await list('--json')).stdout);
  assert.deepEqual(
    keys.map(({ keyId }: KeyDescription) => keyId),
    intact.toSorted(),
  );
  assert.match(damagedKeys.join(), new RegExp(`^state/alice/${damaged}.key is damaged`));
  const { stdout, status } = await list();
  assert.equal(status, 0);
  assert.match(stdout, new RegExp(`\nDamaged: +state/alice/${damaged}.key is damaged`));
});
