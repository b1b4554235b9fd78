// Tests that a recovered share of a higher epoch erases a confirmed share, or makes it look stale, only on the
// word of enough holders. `backup recover --epoch` leaves such shares in old copies of the backup folders.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { restoreManifest } from '#src/signer/party/backups/restore.js';
import { storeRecovered } from '#src/signer/party/backups/stored-backup.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import { inForce } from '#src/signer/party/sharings.js';
import { type Known, manifestOf, shareOf } from '../../../support/backups/folders.js';
import { settled } from '../../../support/daemons/daemons.js';
import { HOLDERS, type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { until } from '../../../support/until.js';

const shared = new HoldersOfKey();
after(() => shared[Symbol.dispose]());

function sharesOf(holders: Holders): Known {
  const { sharing, confirmation } = inForce(holders.key('alice')!);
  const shares = sharing.parties.map((self): [PartyName, bigint] => {
    using share = holders.at(self).keystore.loadShare(sharing.keyId, sharing.shid);
    return [self, share.x.toBigint()];
  });
  return { sharing, confirmation, shares: new Map(shares) };
}

/** Returns holders that use epoch 0, and the shares of an epoch 1 that they know nothing of. */
async function withAbandoned(policy?: object): Promise<[Holders, Known]> {
  const earlier = await shared.start();
  await earlier.runOperation('alice', 'reshare', policy ? { policy } : {});
  return [await shared.start(), sharesOf(earlier)];
}

async function stop(holders: Holders, self: PartyName): Promise<void> {
  holders.daemons.kill(self);
  await holders.daemons.lose(self);
}

function moveKeyAway({ daemons, sharing }: Holders, self: PartyName): void {
  const folder = daemons.homes.folderOf(self);
  for (const name of readdirSync(folder))
    if (name.startsWith(printId(sharing.keyId))) rmSync(join(folder, name));
}

/** Stops the daemon, and recovers `copies` in their order. They replace the party's share, unless it `keeps` it. */
async function recover(
  holders: Holders,
  party: PartyName,
  copies: readonly Known[],
  { keeps = false, trust = [] as PartyName[] } = {},
): Promise<void> {
  const [{ cluster }, attributes] = [holders.at(party).context, holders.key(party)!.terms];
  await stop(holders, party);
  if (!keeps) moveKeyAway(holders, party);
  using store = await holders.daemons.homes.open(party);
  for (const known of copies) {
    using share = shareOf(known, party);
    storeRecovered(store, cluster, { ...known.sharing, party, label: 'backup' }, share.x);
    restoreManifest(new KeyRing(store, NO_LOG), manifestOf(known, { party, attributes }));
  }
  recoveryStateOf(store).trust(trust);
}

const staleAt = (holders: Holders, self: PartyName): PartyName[] =>
  holders
    .at(self)
    .daemon.epochs.stale(9)
    .map(({ party }) => party);
const problemsAt = (holders: Holders, self: PartyName): string =>
  holders.at(self).daemon.recovery.problems().join();
const isBack = (holders: Holders, self: PartyName): boolean =>
  recoveryStateOf(holders.at(self).keystore).keys.length === 0;

test('a peer with an abandoned share makes no other share stale, and gets well as its hint says', async () => {
  const [holders, abandoned] = await withAbandoned();
  await recover(holders, 'bob', [abandoned]);
  await holders.daemons.start('bob');
  await until(() => /in use at alice, charlie/.test(problemsAt(holders, 'bob')), 'the reports');
  assert.deepEqual(
    HOLDERS.map((self) => staleAt(holders, self)),
    [['bob'], [], ['bob']],
  );
  assert.match(holders.at('alice').daemon.epochs.stale(1)[0]!.hint, /move the key's files .*--lost bob/);
  await holders.assertSigns();

  await stop(holders, 'bob');
  moveKeyAway(holders, 'bob');
  await holders.daemons.start('bob');
  await holders.runOperation('alice', 'reshare', { lost: ['bob'] });
  await until(() => isBack(holders, 'bob'), 'the release');
  assert.deepEqual(
    HOLDERS.flatMap((self) => staleAt(holders, self)),
    [],
  );
  await holders.assertSigns(['alice', 'bob']);
});

test('recovered shares make a share stale only when a quorum of their holders has finished recovering', async () => {
  const [holders, newer] = await withAbandoned();
  const { daemon } = holders.at('alice');
  const key = printId(holders.sharing.keyId);
  const claim = (peer: PartyName, recovered: 'held' | 'released'): Promise<void> => {
    const keys = [{ key: newer.sharing.keyId, held: { oldest: 1, newest: 1 }, recovered }];
    return daemon.receive(peer, 'epochs', encodeControl('epochs', { isAnswer: true, keys }));
  };
  await claim('bob', 'released');
  await claim('charlie', 'held');
  assert.deepEqual(staleAt(holders, 'alice'), ['bob', 'charlie']);
  daemon.epochs.checkOwn(key);
  await claim('charlie', 'released');
  assert.deepEqual(staleAt(holders, 'alice'), ['alice']);
  assert.throws(() => daemon.epochs.checkOwn(key), /alice has a share of epoch 0/);
});

for (const policy of [undefined, { and: ['alice', 'bob'] }])
  test(`one peer's confirmation of an abandoned ${policy ? 'resharing' : 'sharing'} erases nothing`, async () => {
    const [holders, abandoned] = await withAbandoned(policy);
    await recover(holders, 'alice', [abandoned], { keeps: true });
    await holders.daemons.start('alice');
    await until(() => isBack(holders, 'alice'), 'the release');
    await holders.assertSigns();

    await recover(holders, 'bob', [abandoned]);
    const bob = await holders.daemons.start('bob');
    await until(() => staleAt(holders, 'charlie').length > 0, 'the epochs of bob');
    await settled();
    assert.equal(isBack(holders, 'bob'), false);
    // A dishonest bob would not admit that it is recovering.
    bob.context.keys.release(abandoned.sharing.keyId, undefined);
    await settled();
    assert.deepEqual([holders.epochs('alice'), holders.erasures('alice')], ['1? 0', []]);
    assert.deepEqual(staleAt(holders, 'charlie'), ['bob']);
    await holders.assertSigns();
  });

for (const word of ['a quorum', 'a trusted holder'])
  test(`a newer copy replaces an older one on the word of ${word}`, async () => {
    const holders = await shared.start();
    const old = sharesOf(holders);
    await holders.runOperation('alice', 'refresh', {});
    const current = sharesOf(holders);
    await recover(holders, 'charlie', [current]);
    await recover(holders, 'alice', [old, current], { trust: word === 'a quorum' ? [] : ['bob'] });
    await holders.daemons.start('alice');
    if (word === 'a quorum') {
      await settled();
      assert.equal(holders.epochs('alice'), '1? 0');
      await holders.daemons.start('charlie');
    }
    await until(() => isBack(holders, 'alice'), 'the release');
    assert.equal(holders.epochs('alice'), '1');
  });
