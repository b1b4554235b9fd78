// Tests that `reshare --all --remove dave` either removes dave from every key, or fails and names the
// remaining keys.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import type { BatchOperationParams } from '#src/signer/party/operations/batch-operation.js';
import { possibleHolders } from '#src/signer/party/operations/reshare.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { openBatchOperation, submitBatchOperation } from '../../../support/daemons/batch-operations.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  ask,
  type DaemonSettings,
  failure,
  nobody,
  settled,
  undecided,
} from '../../../support/daemons/daemons.js';
import { HOLDERS, type Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { until } from '../../../support/until.js';

const shared = new HoldersOfKey();
after(() => shared[Symbol.dispose]());

const ALL = [...HOLDERS, 'dave'];
const REMOVE = { remove: ['dave'] };
const FORCE = { remove: ['dave'], lost: ['dave'] };
const WITHOUT_ALICE = { policy: { threshold: 2, of: ['bob', 'charlie', 'dave'] } };

const start = (settings: DaemonSettings = {}): Promise<Holders> => shared.start(settings, ALL);
const remove = (holders: Holders, params: BatchOperationParams = REMOVE) =>
  submitBatchOperation(holders.at('alice'), 'reshare-all', params);
const idOf = ({ sharing }: Holders): string => printId(sharing.keyId);

async function stop({ daemons }: Holders, self: PartyName): Promise<void> {
  daemons.kill(self);
  await daemons.lose(self);
}

async function resume({ daemons }: Holders, self: PartyName, settings?: DaemonSettings): Promise<void> {
  await daemons.start(self, settings);
  await settled();
}

/**
 * Runs a request in which dave withholds his share proof. As a result only dave has the confirmation. He then
 * goes offline.
 */
async function withhold(holders: Holders, from: PartyName, content: OperationRequest): Promise<void> {
  holders.rule = (sender, _to, frame) =>
    sender === 'dave' &&
    (frame.kind === 'round'
      ? frame.step === content.operation && frame.round.startsWith('confirm')
      : frame.kind === 'control' && frame.subject === 'certificate')
      ? []
      : undefined;
  const over = new AbortController();
  const failed = failure(holders.run(from, content, over.signal));
  await until(
    () =>
      holders
        .at('dave')
        .keystore.list()
        .some(({ sharings }) => sharings[0]!.confirmed),
    'the confirmation',
  );
  over.abort(new MpcError('INTERRUPTED', 'given up'));
  await failed;
  await stop(holders, 'dave');
  holders.rule = () => undefined;
}

async function withInterrupted(change: BatchOperationParams = { add: ['dave'] }): Promise<Holders> {
  const holders = await start();
  await withhold(holders, 'alice', holders.request('alice', 'reshare', change));
  return holders;
}

async function assertRemoved(holders: Holders): Promise<void> {
  if (!holders.at('alice').context.isUp('dave')) await resume(holders, 'dave');
  for (const self of HOLDERS) assert.deepEqual(possibleHolders(holders.key(self)!), HOLDERS);
}

/** Returns an approval function that keeps requests for `operation` waiting until `open` is called. */
function gate(operation: string) {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  const approval: Approval = async (request, signal) => {
    if (request.operation === operation) await opened;
    return await always(request, signal);
  };
  return { approval, open };
}

const PARAMS: Record<string, BatchOperationParams> = {
  '--remove': REMOVE,
  '--replace': { replace: [['dave', 'charlie']] },
  '--policy': { policy: { threshold: 2, of: HOLDERS } },
};
for (const [flag, params] of Object.entries(PARAMS))
  test(`${flag} supersedes a sharing whose confirmation dave withholds`, async () => {
    const holders = await withInterrupted();
    assert.equal((await remove(holders, params)).done, 1);
    await assertRemoved(holders);
    assert.equal((await remove(holders, params)).skipped, 1);
  });

test('--remove for one key accepts a party that appears only in an unconfirmed successor sharing', async () => {
  const holders = await withInterrupted(WITHOUT_ALICE);
  await holders.runOperation('alice', 'reshare', REMOVE);
  await assertRemoved(holders);
  assert.throws(() => holders.request('alice', 'reshare', REMOVE), /dave does not hold the key/);
});

test('supersedes a sharing that only peers know, and reports the key as not processed while they are offline', async () => {
  const holders = await start();
  await stop(holders, 'alice');
  await withhold(holders, 'bob', holders.request('bob', 'reshare', WITHOUT_ALICE));
  for (const self of ['bob', 'charlie']) await stop(holders, self);
  await resume(holders, 'alice');
  const { code, message } = await failure(remove(holders));
  assert.deepEqual([code, message], ['UNREACHABLE', `1 of 1 key is left: ${idOf(holders)}`]);
  for (const self of ['bob', 'charlie']) await resume(holders, self);
  await remove(holders);
  await assertRemoved(holders);
});

test('reshares a key if one of its holders does not answer the survey in time', async () => {
  const clock = new TestClock();
  const holders = await start({ clock });
  const { holdings } = holders.at('bob').daemon;
  const { asked } = holdings;
  holdings.asked = () => {
    holdings.asked = asked;
    clock.pass(10_000);
  };
  assert.equal((await remove(holders)).done, 1);
});

test('the removal fails at a party that has missed the handover of the key to dave', async () => {
  const holders = await start();
  await stop(holders, 'alice');
  await holders.runOperation('bob', 'reshare', { policy: { and: ['bob', 'dave'] } });
  const bob = holders.at('bob');
  bob.daemon.holdings.asked = (from, { id }) =>
    bob.context.post(from, 'holdings-answer', { id, prefixes: new Uint8Array() });
  await resume(holders, 'alice');
  assert.match((await failure(remove(holders))).message, /1 of 1 key is left/);
});

test('a confirmation that arrives during the batch makes it fail, and the next run removes dave', async () => {
  const holders = await withInterrupted();
  const { approval, open } = gate('reshare-all');
  await stop(holders, 'bob');
  await resume(holders, 'bob', { approval });
  const failed = failure(remove(holders));
  await settled();
  await resume(holders, 'dave');
  open();
  assert.match((await failed).message, /1 of 1 key is left/);
  await remove(holders, FORCE);
  await assertRemoved(holders);
});

test('an approved resharing that dave stalls cannot add him afterwards', async () => {
  const holders = await shared.start();
  const { approval, open } = gate('reshare');
  await resume(holders, 'dave', { approval });
  const adding = failure(holders.runOperation('bob', 'reshare', { add: ['dave'] }));
  await settled();
  assert.equal((await remove(holders)).done, 1);
  open();
  await adding;
  await assertRemoved(holders);
});

test('takes an approved resharing into account even if it exists only in the audit log', async ({ mock }) => {
  const holders = await shared.start();
  await resume(holders, 'dave', { approval: undecided });
  void failure(holders.at('bob').daemon.ask(holders.request('bob', 'reshare', { add: ['dave'] }), nobody()));
  await settled();
  const { daemon, context } = holders.at('alice');
  const isConcerned = async () =>
    (await daemon.holdings.removalOf(['erin'], context.signal)).concerns(holders.key('alice')!);
  assert.equal(await isConcerned(), false);
  mock.method(daemon.participant, 'find', () => undefined);
  assert.equal(await isConcerned(), true);
});

test('an approved batch that would add dave makes the key part of the removal', async () => {
  const holders = await start({ approval: async () => ({ decision: 'approved', by: 'user' }) });
  const batchOperation = await openBatchOperation(holders.at('bob'), 'reshare-all', [
    holders.request('bob', 'reshare', { add: ['dave'] }),
  ]);
  await settled();
  assert.equal((await remove(holders)).done, 1);
  await batchOperation.end();
});

test('dave is removed from a key that is to be deleted, since the deletion can be cancelled', async () => {
  const holders = await start();
  await holders.runOperation('alice', 'reshare', { add: ['dave'] });
  await holders.runOperation('alice', 'delete', {});
  await remove(holders);
  await assertRemoved(holders);
  assert.equal(holders.key('bob')!.terms.state, 'pending-deletion');
  assert.equal((await remove(holders)).skipped, 1);
});

test('`refresh --all` includes a key that is to be deleted, and leaves it so', async () => {
  const holders = await start();
  await holders.runOperation('alice', 'delete', {});
  assert.equal((await submitBatchOperation(holders.at('alice'), 'refresh-all')).done, 1);
  const { terms, sharings } = holders.key('alice')!;
  assert.deepEqual(
    [terms.state, sharings[0]!.sharing.epoch],
    ['pending-deletion', holders.sharing.epoch + 1],
  );
});

test('`refresh --all` skips a key whose deletion is due, since a holder may have erased its share', async () => {
  const clock = new TestClock();
  const holders = await start({ clock });
  await holders.runOperation('alice', 'delete', {});
  const due = new Date(holders.key('alice')!.terms.deletedAt!);
  clock.now = () => due;
  const { done, skipped } = await submitBatchOperation(holders.at('alice'), 'refresh-all');
  assert.deepEqual([done, skipped], [0, 1]);
});

test('`--lost` reports a key whose deletion is pending, and its hint makes the lost share useless', async () => {
  const holders = await start();
  await holders.runOperation('alice', 'delete', {});
  assert.equal((await remove(holders, { add: ['dave'] })).skipped, 1);
  const hints: unknown[] = [];
  await failure(
    submitBatchOperation(holders.at('alice'), 'reshare-all', { lost: ['bob'] }, (event) => {
      if (event.event === 'lot-key') hints.push(event.hint);
    }),
  );
  assert.match(hints.join(), /--except; .* reshare --key \w+ --lost bob --remove bob$/);
  await holders.runOperation('alice', 'reshare', { lost: ['bob'], remove: ['bob'] });
  assert.deepEqual(possibleHolders(holders.key('alice')!), ['alice', 'charlie']);
});

test('reports a key whose generation dave has interrupted', async () => {
  const holders = await start();
  await withhold(
    holders,
    'alice',
    holders.request('alice', 'keygen', { name: 'half', policy: { threshold: 2, of: ALL } }),
  );
  assert.match((await failure(remove(holders))).message, /is left: half$/);
  await remove(holders, { ...REMOVE, except: ['half'] });
});

test('reports a key that only peers share with dave, by the first half of its id', async () => {
  const holders = await start();
  const { sharing } = await holders.runOperation('bob', 'keygen', WITHOUT_ALICE);
  const prefix = printId(sharing!.keyId).slice(0, 16);
  assert.equal((await failure(remove(holders))).message, `1 of 1 key is left: ${prefix}`);
  await remove(holders, { ...REMOVE, except: [prefix] });
  await submitBatchOperation(holders.at('bob'), 'reshare-all', REMOVE);
  await remove(holders);
});

test('reports a key that dave gets while the batch waits for approval', async () => {
  const { approval, open } = gate('reshare-all');
  const holders = await start({ approval });
  await holders.runOperation('alice', 'reshare', { add: ['dave'] });
  const failed = failure(remove(holders));
  await settled();
  await holders
    .at('dave')
    .daemon.ask(holders.request('dave', 'keygen', { name: 'late', policy: { and: ALL } }), nobody());
  open();
  assert.equal((await failed).message, '1 of 2 keys is left: late');
});

test('dave cannot block his removal with a rejection or an invented key, and a waiting signing with him fails', async () => {
  const { approval, open } = gate('sign');
  const holders = await shared.start({ presignatures: 2 });
  await resume(holders, 'dave', {
    approval: async (request, signal) =>
      request.keys ? { decision: 'rejected', by: 'user' } : await approval(request, signal),
  });
  await holders.runOperation('alice', 'reshare', { add: ['dave'] });
  const signing = failure(ask(holders.daemons, 'alice', holders.sharing, { quorum: ['alice', 'dave'] }));
  const keys = [{ key: new Uint8Array(16), held: { oldest: 1, newest: 1 } }];
  holders.at('dave').context.post('alice', 'epochs', { isAnswer: true, keys });
  assert.match((await failure(remove(holders))).hint!, /--lost dave/);
  await remove(holders, FORCE);
  open();
  assert.match((await signing).message, /not a quorum/);
  await assertRemoved(holders);
});
