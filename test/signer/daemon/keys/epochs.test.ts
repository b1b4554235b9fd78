// Tests a party whose state folder was restored from an old copy. All parties report its stale share,
// including the party itself, and initiators avoid it.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import {
  ask,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  refreshContent,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { assembledAt } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const staleAt = ({ daemon }: TestDaemon) => daemon.epochs.stale(99).map(({ party, epoch }) => [party, epoch]);

async function operate<N extends 'sign' | 'reshare'>(started: TestDaemon, name: N, params: object) {
  const { service } = assembledAt(started);
  return await (await service.ask(name, params, { ...nobody(), authorise: (whole) => whole })).outcome;
}

/** Signs a message at this daemon, which chooses the quorum. */
const sign = (started: TestDaemon) => operate(started, 'sign', { items: [{ message: 'aGk=' }] });

test('all parties report a party whose share predates a refresh, and choose it last for a quorum', async () => {
  const [{ daemons, sharing }, old] = [await shared.make(), await shared.make()];
  await daemons.startAll();
  const [alice, charlie] = [daemons.at('alice'), daemons.at('charlie')];
  await alice.daemon.ask(refreshContent(sharing), nobody());
  await until(() => recordsOf(daemons, 'bob', 'done').length > 0, 'the refresh at bob');
  assert.deepEqual([alice, charlie].map(staleAt), [[], []]);

  daemons.kill('bob');
  const folderOf = daemons.homes.folderOf.bind(daemons.homes);
  daemons.homes.folderOf = (self) => (self === 'bob' ? old.daemons.homes.folderOf(self) : folderOf(self));
  const bob = await daemons.start('bob');
  await until(
    () => /alice reports epoch 1, charlie/.test(bob.daemon.epochs.stale(1)[0]?.message ?? ''),
    'both',
  );
  await until(() => [alice, charlie].every((each) => staleAt(each).length > 0), 'the epochs of bob');
  assert.deepEqual([alice, bob, charlie].map(staleAt), Array(3).fill([['bob', 0]]));

  assert.equal((await sign(alice)).signatures?.length, 1);
  assert.deepEqual(recordsOf(daemons, 'bob', 'requested'), []);
  const named = await failure(ask(daemons, 'alice', sharing));
  assert.deepEqual(named.culprits, ['bob']);
  const own = await failure(sign(bob));
  assert.match(own.message, /^bob has a share of epoch 0 of the key \w+, and alice reports epoch 1/);
  assert.match(own.hint ?? '', /^ask at another party, and run `ecdsa-mpc reshare --all --lost bob`/);

  await operate(alice, 'reshare', { lost: ['bob'] });
  await until(() => [alice, bob, charlie].flatMap(staleAt).length === 0, 'the new share of bob');
  assert.equal((await sign(bob)).signatures?.length, 1);
});

test('a single peer that claims newer shares cannot block signing or exhaust memory', async () => {
  const { daemons, sharing } = await shared.make();
  const alice = await daemons.start('alice');
  await daemons.start('charlie');
  const ids = [sharing.keyId, ...Array.from({ length: 1_100 }, () => randomBytes(16))];
  const keys = ids.map((key) => ({ key, held: { oldest: 9, newest: 9 } }));
  for (const part of [keys.slice(0, 600), keys.slice(600)])
    await alice.daemon.receive('bob', 'epochs', encodeControl('epochs', { isAnswer: true, keys: part }));
  assert.equal(alice.daemon.epochs.stale(9_999).length, 1_000);
  assert.match(alice.daemon.epochs.stale(1)[0]!.message, /bob reports epoch 9$/);
  assert.equal(alice.daemon.epochs.stale(1)[0]!.key, printId(sharing.keyId));
  assert.ok(alice.daemon.epochs.differs('bob', printId(sharing.keyId)));
  assert.equal((await sign(alice)).signatures?.length, 1);
});
