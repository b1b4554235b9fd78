/** Tests that a party does not give up on a peer merely because one of the two is slow. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import { Connection } from '#src/signer/network/connection.js';
import { DEFAULT_LIMITS, type TransportLimits } from '#src/signer/network/limits.js';
import { Link } from '#src/signer/network/link.js';
import { TestClock } from '../../support/daemons/clock.js';
import { daysFromNow } from '../../support/network/certs.js';
import { TcpProxy } from '../../support/network/proxy.js';
import { settled } from '../../support/settled.js';
import { until } from '../../support/until.js';
import { acceptedAt, closeAll, HOST, TestCluster, TestNode } from './node.js';
import { StuckSocket } from './stuck-socket.js';

const two = await TestCluster.create(['alice', 'bob']);
const { pingMillis, goneMillis, busyMillis, handshakeMillis } = DEFAULT_LIMITS;
const TIMEOUT = { timeout: 120_000 };

/** Returns a link whose connection to bob has just ended, and the messages of its losses. */
async function brokenLink(limits: Partial<TransportLimits> = {}, beforeEnd = (): void => {}) {
  const losses: string[] = [];
  const quiet = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  const link = new Link('bob', { ...DEFAULT_LIMITS, ...limits }, quiet, {
    message: () => {},
    changed: () => {},
    twoMachines: () => {},
    lost: ({ message }) => void losses.push(message),
  });
  link.acceptHello({ version: 4, from: 'bob', incarnation: new Uint8Array(16), resume: null });
  const connection = new Connection(new StuckSocket());
  link.attach(connection, {
    expires: daysFromNow(1),
    fingerprint: 'ab'.repeat(32),
    publicKey: 'cd'.repeat(32),
  });
  beforeEnd();
  connection.destroy('EPIPE');
  await link.whenDown();
  /** Lets time pass until the peer is lost, and returns how long the link has waited in vain. */
  const patience = (): number => {
    let millis = -pingMillis;
    for (; losses.length === 0 && millis < 10 * busyMillis; millis += pingMillis) link.tick();
    return millis;
  };
  return { link, losses, patience };
}

/** Replaces the timers of the handshakes. */
function handshakeClock({ mock }: TestContext): TestClock {
  const clock = new TestClock();
  mock.method(systemClock, 'after', clock.after.bind(clock));
  return clock;
}

function run(clock: TestClock, millis: number): void {
  for (let passed = 0; passed < millis; passed += 1_000) clock.pass(1_000);
}

test('a stall of this process does not use up the time in which a peer may reconnect', async ({ mock }) => {
  mock.timers.enable({ apis: ['setTimeout'] });
  let now = 0;
  mock.method(performance, 'now', () => now);
  const stall = (): void => {
    now += 10 * goneMillis;
    mock.timers.tick(10 * goneMillis);
  };
  const { losses, patience } = await brokenLink({}, stall);
  stall();
  assert.deepEqual(losses, []);
  assert.equal(patience(), goneMillis);
});

test('a peer whose handshake is in progress gets more time, but not without bound', async () => {
  const { link, losses, patience } = await brokenLink();
  link.awaitingHello = new Connection(new StuckSocket());
  assert.equal(patience(), busyMillis);
  assert.match(losses[0]!, /^bob has not been heard from for 60 s/);
});

test('an open port gives a peer more time only where the limits say so', async () => {
  for (const [waitsAtOpenPort, isPortOpen, expected] of [
    [true, true, busyMillis],
    [true, false, goneMillis],
    [false, true, goneMillis],
  ] as const) {
    const { link, patience } = await brokenLink({ waitsAtOpenPort });
    link.isPortOpen = isPortOpen;
    assert.equal(patience(), expected);
  }
});

test('a peer that has given up is not said to have restarted', async () => {
  const [bob, alice] = [await brokenLink(), await brokenLink()];
  const greet = ({ link }: typeof bob) =>
    alice.link.acceptHello({ version: 4, from: 'bob', ...link.introduction() });
  greet(bob);
  bob.patience();
  greet(bob);
  assert.deepEqual(alice.losses, ['bob was restarted', 'bob lost sight of this party for too long']);
});

/** Connects bob to alice through a proxy, which then stalls as alice's process would. */
async function stalledPeer(context: TestContext) {
  context.mock.timers.enable({ apis: ['setInterval'] });
  handshakeClock(context);
  const cluster = await two.moved();
  const proxy = await TcpProxy.start(cluster.port('alice'));
  const alice = await TestNode.start(cluster, 'alice', { limits: { goneMillis: 10 * busyMillis } });
  const limits = { waitsAtOpenPort: true };
  const bob = await TestNode.start(cluster, 'bob', { limits, via: { alice: proxy.port } });
  await Promise.all([alice.ready(), bob.ready()]);
  context.after(() => closeAll(alice, bob).then(() => proxy.close()));
  proxy.stall();
  await bob.send('alice', 'last words');
  const { accepted } = proxy;
  context.mock.timers.tick(4 * pingMillis);
  await until(() => proxy.accepted > accepted, 'bob to dial again');
  await settled();
  return { alice, bob, proxy };
}

test('a peer that stalls for most of a minute loses no message', TIMEOUT, async (context) => {
  const { alice, bob, proxy } = await stalledPeer(context);
  context.mock.timers.tick(busyMillis - 4 * pingMillis);
  assert.deepEqual(bob.lost, []);
  proxy.unstall();
  await alice.until(() => alice.received.length === 1);
  assert.deepEqual([alice.lost, bob.lost], [[], []]);
});

test('a party that has finished waits for a stalled peer', TIMEOUT, async (context) => {
  const { alice, bob, proxy } = await stalledPeer(context);
  const received = bob.transport.flush(context.signal).then(() => alice.texts('bob'));
  await settled();
  proxy.unstall();
  assert.deepEqual(await received, ['last words']);
});

test('a party that has finished does not wait for a peer whose port is closed', async () => {
  const { link } = await brokenLink();
  await link.send(Uint8Array.of(1));
  assert.ok(link.mayStillSettle);
  link.isPortOpen = false;
  assert.ok(!link.mayStillSettle);
});

test('a peer whose port refuses connections gets no more time', TIMEOUT, async (context) => {
  const { bob, proxy } = await stalledPeer(context);
  await proxy.close();
  await bob.until(() => /nobody listens/.test(bob.transport.problems.alice ?? ''));
  context.mock.timers.tick(goneMillis);
  assert.match(bob.lost[0]?.error.message ?? '', /not been heard from for 15 s/);
});

test('the dialling side leaves out its own stall, and doubles the limit twice', TIMEOUT, async (context) => {
  const clock = handshakeClock(context);
  const cluster = await two.moved();
  const sockets: Socket[] = [];
  const mute = createServer((socket) =>
    socket.on('error', () => {}).once('data', () => sockets.push(socket)),
  );
  await once(mute.listen(cluster.port('alice'), HOST).unref(), 'listening');
  const bob = await TestNode.start(cluster, 'bob');
  for (const [attempt, factor] of [1, 2, 4, 4].entries()) {
    const socket = await until(() => sockets[attempt], 'bob to dial');
    clock.pass(10 * handshakeMillis);
    run(clock, factor * handshakeMillis - 2_000);
    await settled();
    assert.ok(!socket.closed, `attempt ${attempt}`);
    run(clock, 1_000);
    await until(() => socket.closed, 'bob to end the attempt');
  }
  mute.close();
  await closeAll(bob);
});

test(
  'the listening side leaves out its own stall, and still drops a mute client',
  TIMEOUT,
  async (context) => {
    const clock = handshakeClock(context);
    const cluster = await two.moved();
    const alice = await TestNode.start(cluster, 'alice');
    const accepted = acceptedAt(cluster.port('alice'));
    const client = connect(cluster.port('alice'), HOST).on('error', () => {});
    await accepted;
    const isDropped = (): boolean => alice.log.some(({ reason }) => reason === 'not identified in time');
    clock.pass(10 * handshakeMillis);
    run(clock, handshakeMillis - 2_000);
    assert.ok(!isDropped());
    run(clock, 1_000);
    assert.ok(isDropped());
    client.destroy();
    await closeAll(alice);
  },
);
