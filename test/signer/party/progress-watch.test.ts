/** Tests the default time limit of a command, with two parties that are connected by TLS. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { type Compute, confirmRound, type Run } from '#src/mpc/protocol/session/run.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { TlsTransport } from '#src/signer/network/tls-transport.js';
import { type PartyOptions, withParty } from '#src/signer/party/party.js';
import { AT_WORK_FACTOR } from '#src/signer/party/progress-watch.js';
import { openSession } from '#src/signer/party/session.js';
import { TestClock } from '../../support/daemons/clock.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { settled } from '../../support/settled.js';
import { until } from '../../support/until.js';

const LIMIT = 90_000;
const PARTIES = ['alice', 'bob'];
const ROUNDS = ['1', '2', '3'].map((name) => confirmRound('test', name));
const clusterFolder = clusterFolders();
const logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
let folders = 0;

/** Opens a session of alice and bob. Only alice's time limit can expire, and `chosen` are her options. */
async function twoParties(context: TestContext, chosen: Partial<PartyOptions> = {}) {
  const clock = new TestClock();
  context.mock.method(systemClock, 'after', clock.after.bind(clock));
  context.mock.timers.enable({ apis: ['setInterval'] });
  const { cwd } = await clusterFolder(`watch-${folders++}`, PARTIES);
  const cluster = loadCluster(join(cwd, 'cluster.json'));
  const runs = new Map<PartyName, Run>();
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const common = { cluster, logger, emit: () => {}, signal: context.signal, connectTimeoutMillis: 60_000 };
  const start = (options: Pick<PartyOptions, 'self' | 'timeoutMillis'>): Promise<void> =>
    withParty({ ...common, ...options }, async (party) => {
      await party.connect(PARTIES.filter((name) => name !== options.self));
      const plan = { id: 'test', operation: 'test', parties: PARTIES, rounds: ROUNDS };
      await party.runWithSessions({ curve: curveByName('P-256'), policy: cluster.policy }, (session) =>
        openSession({ ...session, progress: () => {} }, plan, (run) => {
          runs.set(options.self, run);
          return finished;
        }),
      );
    });
  const ended = Promise.allSettled([
    start({ self: 'alice', timeoutMillis: LIMIT, isDefaultTimeout: true, ...chosen }),
    start({ self: 'bob', timeoutMillis: 1_000 * LIMIT }),
  ]);
  const end = async (): Promise<void> => {
    finish();
    await ended;
  };
  context.after(end);
  await until(() => runs.size === 2, 'the session to open');
  const [alice, bob] = [runs.get('alice')!, runs.get('bob')!];
  const round = (run: Run, index: number): Promise<void> => run.confirm(ROUNDS[index]!, run.sid);
  /** Lets `millis` pass, and returns the error with which alice's session has ended, if any. */
  const after = (millis: number): MpcError | undefined => {
    for (let passed = 0; passed < millis; passed += 1_000) clock.pass(1_000);
    return alice.signal.reason;
  };
  await Promise.all([round(alice, 0), round(bob, 0)]);
  const second = round(alice, 1);
  await settled();
  after(1_000);
  return { alice, bob, clock, round, second, after, end };
}

test('each round restarts the default limit, which then names a silent peer', async (context) => {
  const { alice, bob, round, second, after } = await twoParties(context);
  assert.equal(after(LIMIT - 1_000), undefined);
  await Promise.all([second, round(bob, 1)]);
  void round(alice, 2);
  await settled();
  assert.equal(after(LIMIT), undefined);
  const error = after(1_000);
  assert.deepEqual([error?.code, error?.culprits], ['TIMEOUT', ['bob']]);
  assert.equal(error?.message, 'the command made no progress for 1m30s: not heard from bob (test round 3)');
});

test('a chosen limit, and that of a daemon, count the total', async (context) => {
  for (const chosen of [{ isDefaultTimeout: false }, { isDaemon: true }])
    await context.test(Object.keys(chosen)[0]!, async (inner) => {
      const { alice, bob, round, second, after } = await twoParties(inner, chosen);
      assert.equal(after(LIMIT - 2_000), undefined);
      await Promise.all([second, round(bob, 1)]);
      void round(alice, 2);
      assert.match(after(1_000)?.message ?? '', /^the command took longer than 1m30s/);
    });
});

test('a stall of this party does not use up the default limit', async (context) => {
  const { clock, after } = await twoParties(context);
  clock.pass(10 * LIMIT);
  assert.equal(after(LIMIT - 2_000), undefined);
});

test('a peer that says it computes gets more time, but not without bound', async (context) => {
  const { after } = await twoParties(context);
  // Both parties announce whom they wait for. bob waits for nobody.
  context.mock.timers.tick(2_000);
  await settled();
  assert.equal(after(AT_WORK_FACTOR * LIMIT - 1_000), undefined);
  const error = after(1_000);
  assert.deepEqual([error?.code, error?.culprits], ['TIMEOUT', ['bob']]);
  assert.match(error!.message, /no progress for 7m30s: not heard from bob .* says that it is at work/);
});

test('the time in which a job of this party runs is not idle', async (context) => {
  let endJob = (): void => {};
  const compute: Compute = () =>
    new Promise<never>((_, reject) => {
      endJob = () => reject(new MpcError('INTERRUPTED', 'the job has ended'));
    });
  const { alice, after } = await twoParties(context, { compute });
  const job = alice.compute({ module: 'none', name: 'none' } as Parameters<Compute>[0], undefined);
  assert.equal(after(2 * LIMIT), undefined);
  endJob();
  await assert.rejects(job);
  assert.equal(after(LIMIT)?.code, 'TIMEOUT');
});

test('a command waits for stalled peers, and a daemon does not', async (context) => {
  const started = context.mock.method(TlsTransport, 'start');
  const flushed = context.mock.method(TlsTransport.prototype, 'flush');
  await (await twoParties(context, { isDaemon: true })).end();
  const waits = started.mock.calls.map(({ arguments: [{ self, limits }] }) => [
    self,
    limits?.waitsAtOpenPort,
  ]);
  assert.deepEqual(Object.fromEntries(waits), { alice: false, bob: true });
  assert.deepEqual(
    flushed.mock.calls.map((call) => (call.this as TlsTransport).self),
    ['bob'],
  );
});
