// Tests the conversion of `losses`, `clients`, `freezes` and the stored changes of the approval policy.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { decode, encode } from '#src/core/codec.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { PolicyFile } from '#src/signer/daemon/approvals/policy-file.js';
import { readChange } from '#src/signer/daemon/approvals/stored-changes.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { convertClients } from '#src/signer/migrations/files/clients.js';
import { convertLosses } from '#src/signer/migrations/files/losses.js';
import { RecoveryState } from '#src/signer/party/backups/losses.js';
import { Freezes } from '#src/signer/party/freezes/freezes.js';
import { Clients, kindsOf } from '#src/signer/service/clients/clients.js';
import { readClients } from '#src/signer/service/clients/clients-file.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { OlderFormatError } from '#src/signer/storage/files/folder-version.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { testKey } from '../../support/storage/stored-keys.js';
import { OldFolder } from './folders.js';

test('an old `losses` that was put back is not taken for a newer one', () => {
  const store = Keystore.inMemory('alice');
  store.writeOwn('losses', Secret.own(new TextEncoder().encode('{"version":2}')));
  assert.throws(() => new RecoveryState(store), OlderFormatError);
});

test('converts `losses` files of versions 1 and 2, refuses later versions, and never writes an unreadable file', () => {
  const store = Keystore.inMemory('alice');
  const open = (file: object): RecoveryState => {
    store.writeOwn('losses', Secret.own(new TextEncoder().encode(JSON.stringify(file))));
    convertLosses(store);
    return new RecoveryState(store);
  };
  assert.throws(() => open({ version: 4 }), { code: 'FILE', message: /newer version/ });
  const spendTotals = { bob: [{ rule: 'pay', amount: '1', until: 5 }], dave: [] };
  const attributes = { a: 'held', b: 'usable', c: 'erased' };
  const losses = open({
    version: 1,
    terms: attributes,
    trusted: ['bob'],
    folder: { at: 7, isHeld: true, sums: spendTotals },
  });
  assert.deepEqual(
    losses.keys.map((key) => losses.stageOf(key)),
    ['unknown', 'unknown', 'unknown'],
  );
  assert.throws(() => losses.noteOldCopy(Number.NaN));
  losses.noteHeard('charlie');
  const again = new RecoveryState(store);
  assert.deepEqual(
    [again.trusted, again.folder],
    [['bob'], { at: 7, isHeld: true, heard: ['dave', 'charlie'] }],
  );
  const second = open({
    version: 2,
    keys: { a: 'unverified' },
    trusted: ['bob'],
    folder: { at: 7, isHeld: true, sums: spendTotals },
  });
  assert.deepEqual(
    [second.stageOf('a'), second.trusted, second.folder, second.recoveryKeys],
    ['unverified', ['bob'], { at: 7, isHeld: true, heard: ['dave'] }, []],
  );
});

test('the message types of a client in file format 1 restrict all its keys', () => {
  using store = Keystore.inMemory('alice');
  using share = testKey().share(0);
  const { keyId } = share.sharing;
  store.addSharing(share, 'keygen');
  const { name, accessKeyId, secret, keys, may } = new Clients(store).add({
    name: 'old',
    keys: [printId(keyId)],
    may: ['sign', 'keygen'],
  });
  using content = Secret.own(
    encode({ version: 1, clients: [{ name, accessKeyId, secret, keys, may, kinds: ['text'] }] }),
  );
  store.writeOwn('clients', content);
  convertClients(store);
  const client = new Clients(store).withId(accessKeyId)!;
  assert.deepEqual(client.keys, keys);
  assert.deepEqual(kindsOf({ ...client, made: [keyId] }, store.key(keyId)!), []);
});

test('a client of file format 4 or 5 keeps its restrictions, and a later format is refused', () => {
  using store = Keystore.inMemory('alice');
  const added = new Clients(store).add({ name: 'shop', keys: [], may: ['keygen'] });
  const clients = [{ ...added, path: ['7/*'], limitsMade: false, made: [new Uint8Array(16)] }];
  const converted = (version: number): unknown => {
    const stored = clients.map(({ identity: _, expiry: __, ...fields }) => fields);
    using content = Secret.own(encode({ version, clients: stored } as never));
    store.writeOwn('clients', content);
    convertClients(store);
    return readClients(store);
  };
  for (const version of [4, 5]) assert.deepEqual(converted(version), clients);
  assert.throws(() => converted(7), { code: 'FILE', message: /newer version/ });
});

test('keeps the freezes of version 1', async () => {
  const old = await OldFolder.copyOf('daemons-0.3.0/alice');
  await old.migrate();
  using store = old.openStore();
  const converted = new Freezes(store).content;
  old.putBack('freezes');
  using content = store.readOwn('freezes')!;
  assert.deepEqual({ ...converted, version: 1 }, decode(content.bytes, 1e6));
  assert.equal(converted.operator.length, 1);
});

const previousIn = (old: OldFolder): string => /-(\w+)\./.exec(old.names(/\.change$/)[0]!)![1]!;

test('the stored changes of earlier releases count as applied, and have no gate records', async () => {
  for (const release of ['0.2.0', '0.2.1', '0.3.0']) {
    const old = await OldFolder.copyOf(`release-${release}/alice`);
    await old.migrate();
    const { id, applied, change } = readChange(folderOnDisk(old.path), previousIn(old))!;
    assert.deepEqual([applied, change.gateRecords], [[id], []]);
    encodeControl('policy-change', change);
  }
});

test('a stored change that is not converted does not count as missing', async () => {
  const old = await OldFolder.copyOf('release-0.3.0/alice');
  const folder = folderOnDisk(old.path);
  folder.remove('approvals.json');
  const file = new PolicyFile({ audit: {} } as never, folder);
  assert.throws(() => file.hasApplied('', JSON.stringify({ previous: previousIn(old) })), OlderFormatError);
});
