// Tests which backups the holders store for a new sharing, and when they refuse one (G2).
import '../../../support/shortcuts.js';
import '../../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, mock, type TestContext, test } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import { MpcError } from '#src/core/errors.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { fingerprint, recipientFromPem } from '#src/mpc/backup/recipient.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { makeSharing, type Sharing } from '#src/mpc/protocol/key-share.js';
import { BackupCoverage } from '#src/signer/daemon/keys/backup-coverage.js';
import { BackupKeeper } from '#src/signer/daemon/keys/backup-keeper.js';
import { AutoBackup } from '#src/signer/party/backups/auto-backup.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { PartyBackups } from '#src/signer/party/backups/party-backups.js';
import { destinationOf } from '#src/signer/party/backups/stored-backup.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { BackedUp, DEALINGS, type Ending, newPublicKey } from '../../../support/daemons/backed-up.js';
import { submitBatchOperation } from '../../../support/daemons/batch-operations.js';
import { always, ask, assertAgreement, type DaemonSettings } from '../../../support/daemons/daemons.js';
import { errorAt, valuesOf } from '../../../support/protocol/memory-network.js';

// An initiator refuses early from the holders' reports, which backup-status.test.ts tests. Reports can be
// outdated, so these tests do without them.
const reports = mock.method(BackupCoverage.prototype, 'folderOf', () => undefined);
mock.method(BackupCoverage.prototype, 'recoveryKeyOf', () => undefined);

const TWO = ['alice', 'bob'];
const THREE = [...TWO, 'carol'];
const TWO_OF_THREE = { policy: { threshold: 2, of: THREE } };

const warningsIn = (events: readonly PartyEvent[]): string[] =>
  events.flatMap((event) => (event.event === 'backup-warning' ? event.reason : []));

/** Asserts that the operation is known to have had no effect. Returns its error. */
async function refusal(cluster: BackedUp, ...args: Parameters<BackedUp['run']>): Promise<MpcError> {
  const sharings = (): string[][] => cluster.parties.map((self) => cluster.sharingsAt(self));
  const before = sharings();
  const { state, error } = await cluster.run(...args);
  assert.ok(['failed', 'rejected'].includes(state), `${args[0]} is ${state}: ${error?.message}`);
  assert.deepEqual(sharings(), before);
  return error!;
}

describe('which backups travel', () => {
  test('each holder keeps the backups of those that the others cannot do without', async () => {
    using cluster = await BackedUp.start(THREE);
    const owners = (sharing: Sharing): string[] =>
      THREE.map((self) => cluster.ownersAt(self, sharing).join());
    const policy = { and: ['alice', { threshold: 1, of: ['bob', 'carol'] }] };
    const first = await cluster.done('keygen', undefined, { policy });
    const imported = await cluster.done('import', undefined, { policy });
    for (const sharing of [first, imported, await cluster.done('refresh', first)])
      assert.deepEqual(owners(sharing), ['alice', 'alice,bob', 'alice,carol']);
    const shared = await cluster.done('reshare', first, { policy: { and: THREE } });
    assert.deepEqual(owners(shared), Array(3).fill(THREE.join()));
    await assertAgreement(cluster.daemons);
  });

  test('with 2 of 3, no backup travels', async () => {
    using cluster = await BackedUp.start(THREE);
    const rounds = new Set<string>();
    cluster.rule = (_from, _to, { step, round }) => void (step === 'back up' && rounds.add(round));
    const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
    const imported = await cluster.done('import', undefined, TWO_OF_THREE);
    for (const sharing of [
      key,
      imported,
      await cluster.done('refresh', key),
      await cluster.done('reshare', key),
    ])
      for (const self of THREE) assert.deepEqual(cluster.ownersAt(self, sharing), [self]);
    assert.deepEqual([...rounds], ['announce']);
  });

  test('a holder that wants no backup sends none, and keeps those of its peers', async () => {
    using cluster = await BackedUp.start(TWO);
    await cluster.startWith('bob', null);
    const key = await cluster.done('keygen');
    for (const self of TWO) assert.deepEqual(cluster.ownersAt(self, key), ['alice']);
  });

  test('a party that leaves gets no backup', async () => {
    using cluster = await BackedUp.start(THREE);
    const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
    const sizes: number[] = [];
    cluster.rule = (_from, to, { round, direct }) =>
      void (round === 'backup' && to === 'carol' && sizes.push(direct!.length));
    await cluster.done('reshare', key, { remove: ['carol'] });
    assert.deepEqual(sizes, [1, 1]);
  });

  test('a command sends no backup to a recovery key that may have been replaced', async () => {
    using cluster = await BackedUp.start(TWO);
    const { keyId } = await cluster.done('keygen');
    const newest = recipientFromPem(newPublicKey());
    recoveryStateOf(cluster.at('alice').keystore).noteRecoveryKey(fingerprint(newest));
    for (const self of TWO) cluster.daemons.kill(self);
    const { homes } = cluster.daemons;
    const outcomes = await homes.command(({ self, keys, work }) => {
      const settings = { to: homes.folderOf(`recovery-${self}`), folder: cluster.folderOf(self) };
      const target = { recipient: newest, file: join(settings.folder, 'requested.backup') };
      const backups = new PartyBackups(settings, { path: '' }, self);
      const backupTarget = self === 'alice' ? destinationOf(target) : undefined;
      return keys.refresh({ ...work, backups, backupTarget }, 'refresh', keyId);
    });
    valuesOf(outcomes);
    const copy = cluster.filesOf('bob').find((file) => /alice-\w+-epoch-1/.test(file))!;
    assert.equal(fingerprint(parseBackup(readFileSync(copy, 'utf8')).recipient), fingerprint(newest));
  });
});

describe('one recovery key for a quorum', () => {
  const shared = newPublicKey();
  const three = [shared, newPublicKey(), newPublicKey()];
  const trustees = ({ daemons: { homes } }: BackedUp, threshold: number): string => {
    const names = ['ann', 'ben', 'cleo'];
    for (const [at, name] of names.entries()) writeFileSync(homes.folderOf(`${name}.pem`), three[at]!);
    const entries = names.map((name) => [name, `${name}.pem`]);
    return JSON.stringify({ policy: { threshold, of: names }, keys: Object.fromEntries(entries) });
  };

  async function assertRefusesNewKeys(cluster: BackedUp): Promise<void> {
    for (const operation of ['keygen', 'import'] as const) {
      const { message } = await refusal(cluster, operation, undefined, TWO_OF_THREE);
      assert.ok(message.includes(fingerprint(recipientFromPem(shared))), message);
    }
  }

  test('a new key and an import are refused, and a refresh is not', async () => {
    using cluster = await BackedUp.start(THREE);
    const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
    for (const self of ['bob', 'carol']) await cluster.startWith(self, shared);
    await assertRefusesNewKeys(cluster);
    await cluster.done('refresh', key);
    await cluster.done('reshare', key);
    // bob and carol are no quorum of this key.
    await cluster.done('keygen');
  });

  test('a trustee who suffices alone counts', async () => {
    using cluster = await BackedUp.start(THREE);
    await cluster.startWith('alice', shared);
    await cluster.startWith('carol', trustees(cluster, 1));
    await assertRefusesNewKeys(cluster);
  });

  test('all holders may have the same 2 of 3 trustees', async () => {
    using cluster = new BackedUp(TWO);
    for (const self of TWO) await cluster.startWith(self, trustees(cluster, 2));
    assert.deepEqual(cluster.ownersAt('bob', await cluster.done('keygen')), TWO);
  });
});

describe('a holder that has neither a recovery key nor declined backups', () => {
  const REMEDY = /bob has no recovery key.*`ecdsa-mpc backup setup PUBLIC-KEY` at bob/;

  test('refuses new shares, tells the initiator what to do, and still signs', async () => {
    using cluster = await BackedUp.start(TWO);
    const key = await cluster.done('keygen');
    const approved: string[] = [];
    const approval: DaemonSettings['approval'] = (request, ...rest) => {
      approved.push(request.operation);
      return always(request, ...rest);
    };
    await cluster.startWith('bob', undefined, { approval });
    for (const operation of DEALINGS) assert.match((await refusal(cluster, operation, key)).message, REMEDY);
    // Only the session shows whether a resharing removes a holder.
    assert.deepEqual(approved, ['reshare']);
    for (const operation of ['keygen', 'import', 'refresh'] as const)
      await assert.rejects(cluster.run(operation, key, {}, 'bob'), { code: 'CONFIG', message: REMEDY });
    assert.equal((await refusal(cluster, 'reshare', key, {}, 'bob')).code, 'CONFIG');
    assert.equal((await ask(cluster.daemons, 'bob', key)).signatures?.length, 1);
    await assertAgreement(cluster.daemons);
  });

  test('is not added to a key', async () => {
    using cluster = await BackedUp.start(THREE);
    const key = await cluster.done('keygen', undefined, { policy: { and: ['alice', 'carol'] } });
    await cluster.startWith('bob', undefined);
    assert.match((await refusal(cluster, 'reshare', key, { add: ['bob'] })).message, REMEDY);
  });
});

describe('a backup folder that is missing', () => {
  for (const [whose, to] of [
    ['a holder with a recovery key', newPublicKey()],
    ["a holder that only keeps its peer's backups", null],
  ] as const)
    test(`at ${whose} makes each operation fail before it can take effect`, async () => {
      using cluster = await BackedUp.start(TWO);
      await cluster.startWith('bob', to);
      const key = await cluster.done('keygen');
      using _away = cluster.unmount('bob');
      for (const operation of DEALINGS) {
        const { message } = await refusal(cluster, operation, key);
        assert.ok(!message.includes(cluster.folderOf('bob')), message);
      }
    });

  test('does not matter if no holder wants a backup', async () => {
    using cluster = new BackedUp(TWO);
    for (const self of TWO) await cluster.startWith(self, null);
    using _away = cluster.unmount('bob');
    await cluster.done('refresh', await cluster.done('keygen'));
  });
});

describe('a pending share without its backup', () => {
  /** Leaves a key pending at both parties. bob has stored its share, and failed to write its backup. */
  async function pendingKey(cluster: BackedUp, t: TestContext): Promise<Sharing> {
    const { auto } = cluster.at('bob').context.backups;
    const failing = t.mock.method(auto as AutoBackup, 'backUp', async () => {
      throw new MpcError('FILE', 'the disk is full');
    });
    assert.equal((await cluster.run('keygen', undefined, { policy: { and: TWO } })).state, 'undecided');
    t.mock.method(AutoBackup.prototype, 'backUpKey', async () => []);
    failing.mock.restore();
    const { sharing } = cluster.at('bob').keystore.keys()[0]!.sharings[0]!;
    assert.deepEqual(cluster.ownersAt('bob', sharing), ['alice']);
    return sharing;
  }

  const assertPending = (cluster: BackedUp, { error }: Pick<Ending, 'error'>): void => {
    assert.ok(error);
    for (const self of TWO) assert.equal(cluster.at(self).keystore.keys()[0]!.sharings[0]!.confirmed, false);
  };

  for (const operation of ['keygen', 'refresh'] as const)
    test(`is backed up before ${operation} proves it`, async (t) => {
      using cluster = await BackedUp.start(TWO);
      const key = await pendingKey(cluster, t);
      {
        using _away = cluster.unmount('bob');
        assertPending(cluster, await cluster.run(operation, key));
      }
      assert.deepEqual((await cluster.done(operation, key)).keyId, key.keyId);
      assert.deepEqual(cluster.ownersAt('bob', key), TWO);
    });

  test('is not proved by a holder that has no recovery key any more', async (t) => {
    using cluster = await BackedUp.start(TWO);
    const key = await pendingKey(cluster, t);
    await cluster.startWith('bob', undefined);
    for (const self of TWO) cluster.daemons.kill(self);
    const outcomes = await cluster.daemons.homes.command(({ self, keys, work }) => {
      const backups = self === 'bob' ? new PartyBackups(undefined, { path: '' }, self) : work.backups;
      const context = { ...work, backups, name: 'agree', clock: systemClock };
      return keys.ring.agree(context, key.keyId, { operation: 'sign', parties: TWO });
    });
    assert.deepEqual(
      [errorAt(outcomes, 'bob').code, errorAt(outcomes, 'alice').code],
      ['CONFIG', 'PEER_ABORTED'],
    );
  });

  test('is not proved in a resharing whose initiator claims that it is confirmed', async (t) => {
    using cluster = await BackedUp.start([...TWO, 'carol']);
    const key = await pendingKey(cluster, t);
    cluster.at('alice').keystore.confirmSharing(key.keyId, key.shid);
    let proofs = 0;
    cluster.rule = (from, _to, { step }) => {
      if (from === 'bob' && step === 'old share') proofs += 1;
      return undefined;
    };
    using _away = cluster.unmount('bob');
    await refusal(cluster, 'reshare', key, { policy: { and: ['alice', 'carol'] } });
    assert.equal(proofs, 0);
  });
});

describe('a resharing that removes or replaces a holder', () => {
  const CHANGES = {
    removes: { remove: ['carol'] },
    replaces: { replace: [['carol', 'dave']] },
    'gives a new machine to': { lost: ['carol'] },
  };
  const FOUR = [...THREE, 'dave'];

  for (const [what, change] of Object.entries(CHANGES))
    test(`${what} a holder although one folder is missing and one holder has no recovery key`, async () => {
      using cluster = await BackedUp.start(FOUR);
      const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
      await cluster.startWith('bob', undefined);
      using _away = cluster.unmount('alice');
      const { state, events } = await cluster.run('reshare', key, change);
      assert.equal(state, 'done');
      assert.equal(warningsIn(events).length, 1);
      assert.match(warningsIn(cluster.at('bob').events).join(), /bob has no recovery key/);
      await assertAgreement(cluster.daemons);
    });

  test('does not touch a folder whose mount has just begun to hang', async () => {
    using cluster = await BackedUp.start(THREE);
    const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
    const { context, daemon } = cluster.at('alice');
    let isHanging = false;
    const reach = (): Promise<unknown> => (isHanging ? new Promise(() => {}) : Promise.resolve());
    const quiet = { filesChanged() {}, folderChecked() {}, warn() {} };
    using keeper = new BackupKeeper({ context, reach, inventory: daemon.inventory, ...quiet });
    keeper.start();
    await keeper.checkFolder();
    isHanging = true;
    const { state, events } = await cluster.run('reshare', key, CHANGES.removes);
    assert.equal(state, 'done');
    assert.match(warningsIn(events).join(), /does not answer/);
  });

  test('warns the caller of a batch operation, too', async () => {
    using cluster = await BackedUp.start(THREE);
    await cluster.done('keygen', undefined, TWO_OF_THREE);
    using _away = cluster.unmount('alice');
    const events: PartyEvent[] = [];
    await submitBatchOperation(cluster.at('alice'), 'reshare-all', { remove: ['carol'] }, (event) =>
      events.push(event),
    );
    // alice could store neither the backup of bob nor its own.
    assert.equal(warningsIn(events).length, 2);
  });

  /** Has `parties` note an interrupted resharing that would have given dave a share. */
  function noteAttempt(cluster: BackedUp, key: Sharing, parties: readonly string[], epoch: number): void {
    const policy = parsePolicy({ threshold: 2, of: FOUR }, FOUR);
    // The shares of 2 of 3 lie on a line, which dave's continues.
    const [bob, carol] = [key.publicShares.get('bob')!, key.publicShares.get('carol')!];
    const publicShares = new Map([...key.publicShares, ['dave', carol.add(carol).add(bob.negate())]]);
    const attempt = makeSharing({ ...key, policy, publicShares, epoch }, key.history!);
    for (const self of parties) cluster.at(self).keystore.addSuccessor(attempt);
  }

  for (const [what, knowing, epoch] of [
    ['that the holder with the missing folder has noted', ['carol'], 1],
    ['that a quorum has noted', ['alice', 'bob'], 1],
    ['of the epoch in force', THREE, 0],
  ] as const)
    test(`removes a party of an interrupted attempt ${what}`, async () => {
      using cluster = await BackedUp.start(FOUR);
      const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
      noteAttempt(cluster, key, knowing, epoch);
      using _away = cluster.unmount('carol');
      await cluster.done('reshare', key);
    });

  test('removes an absent party of a noted attempt, although a holder reports no recovery key', async (t) => {
    using cluster = await BackedUp.start(FOUR);
    const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
    await cluster.startWith('carol', undefined);
    cluster.daemons.kill('dave');
    noteAttempt(cluster, key, THREE, 1);
    reports.mock.mockImplementation(() => 'undecided' as never);
    t.after(() => reports.mock.mockImplementation(() => undefined));
    await cluster.done('reshare', key, { remove: ['dave'] });
  });

  test('a claimed attempt of one peer, or a lost party that holds no share, does not waive the backups', async () => {
    using cluster = await BackedUp.start(FOUR);
    const key = await cluster.done('keygen', undefined, TWO_OF_THREE);
    using _away = cluster.unmount('carol');
    await refusal(cluster, 'reshare', key, { lost: ['dave'] });
    noteAttempt(cluster, key, ['bob'], 1);
    await refusal(cluster, 'reshare', key);
  });
});
