// Only one file erases shares. Each erasure, like each change of a key's attributes or holders, is recorded
// in the audit log before it happens.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { makeSharing, printId } from '#src/mpc/protocol/key-share.js';
import { recordOf } from '#src/mpc/protocol/stored-sharing.js';
import { CommandLog, type KeyLog, NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { replacedBy } from '#src/signer/storage/keystore/replaced.js';
import { assertAgreement, recordsOf } from '../../support/daemons/daemons.js';
import { HOLDERS, type Holders, HoldersOfKey } from '../../support/daemons/holders.js';
import { REPOSITORY } from '../../support/repository.js';

const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

function markDeleted(holders: Holders): void {
  const { keyId, terms: attributes } = holders.key('alice')!;
  const deletedAt = new Date().toISOString();
  holders
    .at('alice')
    .keystore.changeAttributes(keyId, { ...attributes, state: 'pending-deletion', deletedAt });
}

/** Returns a key ring of alice that kills her daemon as soon as it has synced an audit record. */
function keysKilledAfterSync(holders: Holders): KeyRing {
  const { keystore, context } = holders.at('alice');
  return new KeyRing(keystore, {
    ...NO_LOG,
    record: context.record,
    sync() {
      context.sync();
      holders.daemons.kill('alice');
      throw new Error('killed');
    },
  });
}

test("only erasure.ts calls the key store's methods that erase shares", () => {
  const source = join(REPOSITORY, 'src');
  const erasing = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter(
    (file) =>
      file.endsWith('.ts') && /\.(confirmSharing|eraseKey)\b/.test(readFileSync(join(source, file), 'utf8')),
  );
  assert.deepEqual(erasing, ['signer/party/erasure.ts']);
});

test('a refresh and a resharing record which share is erased, why, and on whose authority', async () => {
  const holders = await key.start();
  const refreshed = (await holders.runOperation('bob', 'refresh', {})).sharing!;
  const reshared = (await holders.runOperation('bob', 'reshare', { policy: { and: ['alice', 'bob'] } }))
    .sharing!;
  const told = { key: printId(refreshed.keyId), by: 'parties' };
  const [first, second, third] = [holders.sharing, refreshed, reshared].map(({ shid }) => printId(shid));
  assert.deepEqual(
    holders
      .erasures('charlie')
      .map(({ n: _n, time: _time, previous: _previous, hash: _hash, ...what }) => what),
    [
      {
        event: 'share-erased',
        ...told,
        epoch: 0,
        sharing: first,
        why: 'replaced',
        successor: second,
        parties: HOLDERS,
      },
      {
        event: 'erased',
        ...told,
        epoch: 1,
        sharing: second,
        why: 'left',
        successor: third,
        parties: ['alice', 'bob'],
      },
    ],
  );
  await assertAgreement(holders.daemons);
});

test('nothing is erased unless the record is on the disk', async () => {
  const holders = await key.start({}, ['alice']);
  const sharing = holders.attempt(1, ['alice']);
  const full: KeyLog = {
    ...NO_LOG,
    sync() {
      throw new MpcError('FILE', 'the disk is full');
    },
  };
  const keys = new KeyRing(holders.at('alice').keystore, full);
  assert.throws(() => keys.confirm(sharing), /the disk is full/);
  markDeleted(holders);
  assert.throws(() => keys.erase(sharing.keyId, 'operator'), /the disk is full/);
  assert.equal(holders.epochs('alice'), '1? 0');
});

test('a crash after the record of an erasure keeps the share, and the next confirmation erases it', async () => {
  const holders = await key.start({}, ['alice']);
  const sharing = holders.attempt(1, ['alice']);
  assert.throws(() => keysKilledAfterSync(holders).confirm(sharing), /killed/);
  await holders.daemons.start('alice');
  assert.deepEqual([holders.epochs('alice'), holders.erasures('alice').length], ['1? 0', 1]);
  holders.at('alice').context.keys.confirm(sharing);
  assert.deepEqual([holders.epochs('alice'), holders.erasures('alice').length], ['1', 2]);
  await assertAgreement(holders.daemons);
});

test('a crash after the record of new attributes keeps the old attributes', async () => {
  const holders = await key.start({}, ['alice']);
  const { keyId, terms: attributes } = holders.key('alice')!;
  const changed = { ...attributes, name: 'renamed' };
  assert.throws(() => keysKilledAfterSync(holders).changeAttributes(keyId, changed), /killed/);
  await holders.daemons.start('alice');
  assert.match(recordsOf(holders.daemons, 'alice', 'terms').join(), /"name":"renamed"/);
  assert.deepEqual(holders.key('alice')!.terms, attributes);
});

test('a crash after the record of new holders leaves their sharing unconfirmed', async () => {
  const holders = await key.start({}, ['alice']);
  const { keystore } = holders.at('alice');
  const sharing = holders.attempt(1, []);
  {
    using share = keystore.loadShare(sharing.keyId, holders.sharing.shid);
    keystore.addSharing({ ...share, sharing }, 'reshare');
  }
  assert.throws(() => keysKilledAfterSync(holders).confirm(sharing), /killed/);
  await holders.daemons.start('alice');
  assert.deepEqual(
    [holders.epochs('alice'), recordsOf(holders.daemons, 'alice', 'holders').length],
    ['1? 0', 1],
  );
  holders.at('alice').context.keys.confirm(sharing);
  assert.equal(holders.epochs('alice'), '1');
});

test("using an unconfirmed recovered sharing erases the confirmed one, on the operator's authority", async () => {
  const holders = await key.start({}, ['alice']);
  const [used] = [1, 2].map((epoch) => holders.attempt(epoch, ['alice']));
  const { keys, store } = holders.at('alice').context;
  keys.useUnconfirmed(used!);
  assert.equal(holders.epochs('alice'), '2? 1');
  assert.equal(store.lastConfirmed(used!.keyId), undefined);
  assert.deepEqual(
    holders
      .erasures('alice')
      .map(({ event, epoch, why, by, successor }) => [event, epoch, why, by, successor]),
    [['share-erased', 0, 'replaced', 'operator', printId(used!.shid)]],
  );
});

test('refuses to erase a key that has not been deleted', async () => {
  const holders = await key.start({}, ['alice']);
  assert.throws(() => holders.at('alice').context.keys.erase(holders.sharing.keyId, 'operator'), {
    code: 'BUG',
  });
  assert.equal(holders.epochs('alice'), '0');
});

test('a command without a daemon records its erasures in the same log', async () => {
  const holders = await key.start({}, ['alice']);
  const sharing = holders.attempt(1, ['alice']);
  holders.at('alice').audit.sync();
  holders.daemons.kill('alice');
  {
    using store = await holders.daemons.homes.open('alice');
    using log = new CommandLog(store, '0.0.0', () => {});
    new KeyRing(store, log).confirm(sharing);
  }
  const events = holders.daemons.linesOf('alice').map((line) => JSON.parse(line).event);
  assert.deepEqual(events, ['opened', 'opened', 'share-erased', 'closed']);
  const { faults } = await verifyLogs([join(holders.daemons.homes.folderOf('alice'), AUDIT_FILE)]);
  assert.deepEqual(faults, []);
});

test('within one epoch, confirming a sharing erases the earlier ones but never a later one', async () => {
  const holders = await key.start({}, ['alice']);
  const [, second, third] = [1, 2, 3].map(() => holders.attempt(1000, ['alice']));
  const { keys } = holders.at('alice').context;
  const stored = holders.key('alice')!.sharings;
  // The order of recovered shares says nothing about their age, because each is stored whenever the user
  // finds its backup.
  const recovered = stored.map((info) => ({ ...info, origin: 'backup' }) as const);
  assert.deepEqual(replacedBy(third!, recovered, []), recovered.slice(3));
  keys.confirm(second!);
  assert.deepEqual(
    holders.key('alice')!.sharings.map(({ sharing }) => sharing),
    [third, second],
  );
  keys.confirm(third!);
  assert.deepEqual(
    holders.key('alice')!.sharings.map(({ sharing }) => sharing),
    [third],
  );
});

test('confirming a sharing drops earlier noted sharings of its epoch, and keeps later ones', async () => {
  const holders = await key.start({}, ['alice']);
  const { keys, store } = holders.at('alice').context;
  store.addSuccessor(holders.attempt(1000, []));
  const sharing = holders.attempt(1000, ['alice']);
  const later = holders.attempt(1000, []);
  store.addSuccessor(later);
  keys.confirm(sharing);
  assert.deepEqual(holders.key('alice')!.successors, [recordOf(later)]);
});

test('a party that leaves erases the earlier shares of the same epoch, and keeps a later one', async () => {
  const holders = await key.start({}, ['charlie']);
  const { keys, store } = holders.at('charlie').context;
  const policy = parsePolicy({ and: ['alice', 'bob'] }, ['alice', 'bob']);
  const without = makeSharing({ ...holders.sharing, policy, epoch: 1000 }, holders.sharing.history!);
  holders.attempt(1000, ['charlie']);
  store.addSuccessor(without);
  const later = holders.attempt(1000, ['charlie']);
  keys.confirm(without);
  assert.deepEqual(
    holders.key('charlie')!.sharings.map(({ sharing }) => sharing),
    [later],
  );
});
