// Tests daemons whose disks hang or fail temporarily.

import { type EndpointContext, openEndpoints } from '#src/apps/endpoints/endpoints.js';
import type { Settings } from '#src/signer/config/settings.js';
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { after, mock, test } from 'node:test';
import { ControlServer } from '#src/apps/endpoints/control/server.js';
import { describeHttpError } from '#src/apps/endpoints/http/answers.js';
import { fromHex } from '#src/core/bytes.js';
import { describeError, MpcError } from '#src/core/errors.js';
import { DiskWatch, RECOVERY_MILLIS, SLOW_SYNCS, STALL_MILLIS } from '#src/signer/daemon/disk-watch.js';
import { validManifest } from '#src/signer/party/backups/manifests.js';
import { describeStatus } from '#src/signer/service/describe/describe.js';
import { exists, isTransient } from '#src/signer/storage/files/files.js';
import { TestClock } from '../../support/daemons/clock.js';
import type { TestDaemon } from '../../support/daemons/daemons.js';
import { DaemonsWithKey, hasRequests, nobody, settled } from '../../support/daemons/daemons.js';
import { APPROVED, DurablePair, paramsOf } from '../../support/daemons/durable.js';
import { assembledAt } from '../../support/daemons/params.js';
import { command } from '../../support/processes/command.js';
import { until } from '../../support/until.js';
import { freePort } from '../network/node.js';

const two = new DaemonsWithKey(['alice', 'bob'], 2);
const three = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => {
  for (const each of [two, three]) each[Symbol.dispose]();
});

const ORDER = paramsOf('pay', { idempotencyKey: 'invoice-17' });

async function whileFailing<T>(
  call: 'openSync' | 'readSync' | 'statSync',
  code: string,
  act: () => T,
): Promise<Awaited<T>> {
  const failing = mock.method(fs, call, () => {
    throw Object.assign(new Error(code), { code });
  });
  syncBuiltinESMExports();
  try {
    return await act();
  } finally {
    failing.mock.restore();
    syncBuiltinESMExports();
  }
}

function breakLog(pair: DurablePair, method: 'append' | 'syncInBackground' = 'syncInBackground'): void {
  const { audit, journal } = pair.alice;
  audit[method] = () => {
    journal.sync();
    journal.syncInBackground = () => undefined;
    throw new MpcError('FILE', 'the disk is full');
  };
}

async function healthOf({ context }: TestDaemon): Promise<number> {
  const port = await freePort();
  const settings = { monitor: { host: '127.0.0.1', port, address: `127.0.0.1:${port}` } };
  const parts: object = {
    service: { context },
    status: () => ({ links: [], certificateExpires: '2999-01-01' }),
    isStopping: () => false,
  };
  const { value: monitor } = await openEndpoints(settings as Settings, parts as EndpointContext).next();
  const { status } = await fetch(`http://${settings.monitor.address}/healthz`);
  await monitor.close();
  return status;
}

async function restart(pair: DurablePair): Promise<void> {
  pair.daemons.kill('alice');
  await pair.start();
}

test('a peer whose disk hangs is replaced, and is chosen again when its disk works', async () => {
  const pair = await DurablePair.of(three);
  const clock = new TestClock();
  await pair.daemons.start('charlie');
  pair.daemons.kill('bob');
  const bob = await pair.daemons.start('bob', { clock });
  const signersOf = async (id: string): Promise<unknown> => (await pair.endOf(id)).parties?.join();
  assert.equal(await signersOf(await pair.detach(paramsOf('before'))), 'alice,bob');
  await hasRequests(bob, 0);
  await bob.context.synced();
  let release: (() => void) | undefined;
  mock.method(
    bob.audit,
    'syncInBackground',
    () =>
      new Promise<void>((resolve) => {
        release = resolve;
      }),
    { times: 1 },
  );
  const first = await pair.detach(paramsOf('first'));
  const pinned = await pair.detach(paramsOf('pinned', { quorum: ['alice', 'bob'] }));
  await until(() => release !== undefined, 'the sync');
  for (const _ of [1, 2]) clock.pass(STALL_MILLIS / 2);
  assert.equal(await signersOf(first), 'alice,charlie');
  assert.equal(await signersOf(await pair.detach(paramsOf('second'))), 'alice,charlie');
  assert.deepEqual([await healthOf(bob), await healthOf(pair.alice)], [503, 200]);
  release!();
  assert.equal(await signersOf(pinned), 'alice,bob');
  await until(() => !pair.alice.context.disks.isStalled('bob'), 'the recovery');
  assert.equal(await signersOf(await pair.detach(paramsOf('after'))), 'alice,bob');
});

test('a peer is chosen last from its third loss in a minute, until that minute is over', async () => {
  const pair = await DurablePair.of(three);
  pair.decide(APPROVED);
  await pair.daemons.start('charlie');
  async function signersOf(text: string): Promise<unknown> {
    await settled();
    return (await pair.endOf(await pair.detach(paramsOf(text)))).parties?.join();
  }
  for (const _ of [1, 2]) await pair.daemons.separate('alice', 'bob');
  assert.equal(await signersOf('after two losses'), 'alice,bob');
  await pair.daemons.separate('alice', 'bob');
  assert.equal(await signersOf('after three'), 'alice,charlie');
  pair.ahead = 60_000;
  assert.equal(await signersOf('a minute later'), 'alice,bob');
});

test('a suspended process does not report its disk as stalled, and a flapping peer stays stalled', () => {
  const [clock, changes] = [new TestClock(), [] as string[]];
  const disks = new DiskWatch('alice', clock, (...change) => changes.push(change.join()));
  const sync = disks.watch();
  clock.pass(10 * STALL_MILLIS);
  sync[Symbol.dispose]();
  for (const condition of ['stalled', 'ok', 'stalled', 'slow', 'stalled'] as const)
    disks.receiveReport('bob', condition);
  clock.pass(STALL_MILLIS + RECOVERY_MILLIS);
  assert.deepEqual(changes, ['bob,stalled,ok']);
});

test('a disk is slow from its third slow sync until these are two minutes old, and a busy process is not', () => {
  const clock = new TestClock();
  const disks = new DiskWatch('alice', clock, () => {});
  const sync = (turns: number, millisPerTurn: number): string => {
    using _watch = disks.watch();
    for (let turn = 0; turn < turns; turn += 1) clock.pass(millisPerTurn);
    return disks.conditionOf('alice');
  };
  for (const _ of [1, 2, 3]) assert.deepEqual([sync(4, 2_000), sync(9, 100)], ['ok', 'ok']);
  assert.deepEqual(
    [10, 0, 10, 0, 10, 0].map((turns) => sync(turns, 100)),
    ['ok', 'ok', 'ok', 'ok', 'slow', 'slow'],
  );
  assert.match(disks.problems().join(), /^the disk of alice takes more than a second/);
  assert.deepEqual([sync(30, 1_000), disks.conditionOf('alice')], ['stalled', 'slow']);
  clock.pass(SLOW_SYNCS.windowMillis);
  assert.deepEqual(disks.problems(), []);
});

test('a disk that has hung once is healthy at once, and slow from its next slow sync', () => {
  const clock = new TestClock();
  const disks = new DiskWatch('alice', clock, () => {});
  const conditionAfter = (seconds: number, syncs: number): string => {
    const watches = Array.from({ length: syncs }, () => disks.watch());
    for (let turn = 0; turn < 10 * seconds; turn += 1) clock.pass(100);
    for (const watch of watches) watch[Symbol.dispose]();
    return disks.conditionOf('alice');
  };
  // The periodic probe hangs together with the sync of the log.
  assert.deepEqual([conditionAfter(30, 2), conditionAfter(100, 0)], ['ok', 'ok']);
  assert.deepEqual(
    [conditionAfter(2, 1), conditionAfter(120, 0), conditionAfter(2, 1)],
    ['slow', 'ok', 'ok'],
  );
});

test('`status` names a peer with a slow disk', async (t) => {
  const { alice } = await DurablePair.of(two);
  alice.context.disks.receiveReport('bob', 'slow');
  const party = { certificateExpires: new Date(), peerFacts: () => ({ up: true }) } as never;
  const facts = { party, version: '0', since: new Date(), approval: 'auto' };
  const status = async () => ({ ...describeStatus({ ...alice, ...facts }), address: '' });
  const { service } = assembledAt(alice, status);
  const { folder } = alice.keystore;
  const server = await ControlServer.listen({
    path: join(folder, 'control.sock'),
    party: 'alice',
    handle: () => service.run('status', {}, nobody()),
  });
  t.after(() => server.close());
  const { stdout, stderr } = await command(['status', '--self=alice', `--state=${folder}`]);
  assert.match(
    stdout,
    /^Disk: +the disk of bob takes more than a second .* other signers are preferred$/m,
    stderr,
  );
});

test('a request can be cancelled, and stays readable, when no file descriptor is free', async () => {
  const pair = await DurablePair.of(two);
  const { id } = await pair.ask(ORDER);
  await hasRequests(pair.bob, 1);
  await whileFailing('openSync', 'EMFILE', () => pair.run('cancel', { id }, nobody()));
  assert.equal((await pair.ask(ORDER)).id, id);
  assert.deepEqual(pair.alice.faults, []);
});

test('a read error is never stored as the result, and callers get the id of the request', async () => {
  const pair = await DurablePair.of(two);
  const { id } = await pair.ask(ORDER);
  await hasRequests(pair.bob, 1);
  const unknown = { code: 'UNDECIDED', requestId: id };
  await whileFailing('readSync', 'EIO', async () => {
    await assert.rejects(pair.ask(ORDER), unknown);
    await assert.rejects(pair.stateOf(id), unknown);
    assert.equal(pair.alice.faults.length, 0);
    const cancelled = pair.run('cancel', { id }, nobody());
    await until(() => pair.alice.faults.length > 0, 'the end of the daemon');
    pair.alice.end.abort(pair.alice.faults[0]);
    await assert.rejects(cancelled, unknown);
  });
  pair.daemons.kill('alice');
  await pair.start({ resumes: false });
  await whileFailing('readSync', 'EIO', () => pair.alice.daemon.durable.resume());
  pair.decide(APPROVED);
  assert.equal((await pair.endOf(id)).state, 'done');
  assert.equal((await pair.ask(ORDER)).id, id);
});

test('the daemon exits if it cannot read the decisions that a new peer connection needs', async (t) => {
  const pair = await DurablePair.of(two);
  t.mock.method(pair.alice.context.decisions.ofApprovers, 'rejections', () => {
    throw new MpcError('FILE', 'the journal cannot be read');
  });
  pair.alice.daemon.linkUp('bob');
  assert.match(pair.alice.faults[0]!.message, /the journal cannot be read/);
});

test('the daemon exits if a decoder cannot be loaded', async (t) => {
  const pair = await DurablePair.of(two);
  t.mock.method(pair.alice.daemon.initiator, 'validate', () => import('./missing.js' as string));
  await assert.rejects(pair.ask(ORDER));
  assert.match(pair.alice.faults[0]!.message, /a module cannot be loaded/);
});

test('an I/O error is not mistaken for a missing or invalid file, or for a damaged key', async () => {
  const { daemons, key } = await DurablePair.of(two);
  daemons.kill('alice');
  using store = await daemons.homes.open('alice');
  const file = join(store.folder, 'keystore.json');
  for (const call of ['openSync', 'statSync'] as const)
    for (const read of [() => store.key(fromHex(key)!), () => validManifest(file)])
      await assert.rejects(whileFailing<unknown>(call, 'EIO', read), isTransient);
  await assert.rejects(
    whileFailing('statSync', 'ESTALE', () => exists(file)),
    { code: 'FILE' },
  );
  assert.deepEqual([store.faults, store.list().length], [[], 1]);
});

for (const method of ['append', 'syncInBackground'] as const)
  test(`a durable request that survives a failure of ${method} is reported as UNDECIDED, with its id`, async () => {
    const pair = await DurablePair.of(two);
    breakLog(pair, method);
    const error: MpcError = await pair.detach(paramsOf('pay')).then(assert.fail, (thrown) => thrown);
    const { code, request = '' } = describeError(error);
    assert.equal(code, 'UNDECIDED');
    assert.equal((describeHttpError(error).body as { request?: string }).request, request);
    await restart(pair);
    assert.equal((await pair.stateOf(request)).state, 'waiting');
  });

test('a storage failure gives UNDECIDED for a request that is made durable, and FILE for one that is not', async () => {
  const pair = await DurablePair.of(two);
  const session = pair.sessionOf(pair.addClient('shop'));
  const request = await session.ask('sign', paramsOf('pay'));
  breakLog(pair);
  await assert.rejects(session.answerOrMakeDurable(request, 0), { code: 'UNDECIDED', requestId: request.id });
  await restart(pair);
  await pair.alice.context.synced();
  breakLog(pair);
  await assert.rejects(pair.ask(paramsOf('other')), { code: 'FILE' });
});
