// Tests that a daemon reports damaged keys soon after startup, before they are needed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { checkKeys } from '#src/signer/daemon/keys/check-keys.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { testKey } from '../../../support/storage/stored-keys.js';

test('reports damaged manifests at once and damaged shares as they are read, until the daemon stops', async () => {
  const folder = folderInMemory();
  using fileKey = Secret.random(32);
  {
    using store = Keystore.inMemory('alice', folder, fileKey.clone());
    for (let count = 0; count < 4; count += 1) {
      using share = testKey().share(0);
      store.addSharing(share, 'keygen');
    }
  }
  const [first, second, , last] = folder
    .list()
    .filter((name) => name.endsWith('.key'))
    .toSorted();
  const shareOf = (manifest = '') =>
    folder.list().find((name) => name.startsWith(manifest.slice(0, 32)) && name.endsWith('.share'))!;
  const damaged = [first!, shareOf(second), shareOf(last)];
  for (const name of damaged) folder.replace(name, randomBytes(100));
  const clock = new TestClock();
  const end = new AbortController();
  const told: string[] = [];
  using store = Keystore.inMemory('alice', folder, fileKey.clone());
  const checked = checkKeys({ store, clock, signal: end.signal }, ({ message }) => told.push(message));
  const areTold = (...names: readonly string[]): void => {
    assert.equal(told.length, names.length);
    for (const [index, name] of names.entries()) assert.ok(told[index]!.includes(name), told[index]);
  };
  areTold(damaged[0]!);
  for (let key = 0; key < 2; key += 1) {
    clock.pass(1_000);
    await new Promise(setImmediate);
  }
  areTold(...damaged.slice(0, 2));
  end.abort(new Error('the daemon has ended'));
  await checked;
  areTold(...damaged.slice(0, 2));
});

test('finds files that are damaged later, and notices their repair', async () => {
  const folder = folderInMemory();
  using store = Keystore.inMemory('alice', folder);
  for (let count = 0; count < 3; count += 1) {
    using share = testKey().share(0);
    store.addSharing(share, 'keygen');
  }
  const [clock, end] = [new TestClock(), new AbortController()];
  const checked = checkKeys({ store, clock, signal: end.signal }, () => {});
  const passRound = async (): Promise<void> => {
    for (let step = 0; step < 4; step += 1) {
      clock.pass(3_600_000);
      await new Promise(setImmediate);
    }
  };
  await passRound();
  for (const type of ['.key', '.share']) {
    const name = folder.list().findLast((each) => each.endsWith(type))!;
    const intact = folder.read(name, 1e6, '')!;
    folder.replace(name, randomBytes(100));
    store.verifySome(2);
    assert.equal(store.damage.length, 0);
    await passRound();
    assert.match(
      store.damage.map(({ message }) => message).join(),
      new RegExp(`^\\S+${name} is damaged[^/]*$`),
    );
    folder.replace(name, intact);
    store.verifySome(1);
    assert.equal(store.damage.length, 0);
  }
  end.abort(new Error('the daemon has ended'));
  await checked;
});
