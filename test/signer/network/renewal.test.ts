/** Tests TLS certificates that are renewed or expire while the parties are connected. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { before, mock, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Server } from 'node:tls';
import { randomBytes } from '#src/core/bytes.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { withSession } from '#src/mpc/protocol/session/session.js';
import { SessionRouter } from '#src/mpc/protocol/session/session-router.js';
import { keyFingerprint } from '#src/signer/network/certificate.js';
import { converse, ROUNDS } from '../../mpc/protocol/session/protocol.js';
import { type Credentials, daysFromNow, TestAuthority } from '../../support/network/certs.js';
import { TcpProxy } from '../../support/network/proxy.js';
import { acceptedAt, closeAll, HOST, TestCluster, TestNode } from './node.js';

const TIMEOUT = { timeout: 120_000 };

let two: TestCluster;

before(async () => {
  two = await TestCluster.create(['alice', 'bob']);
});

/** Starts alice and bob, and waits until they are connected. bob is the dialling side. */
async function linked(limits = {}) {
  const cluster = await two.moved();
  const alice = await TestNode.start(cluster, 'alice', { limits });
  const bob = await TestNode.start(cluster, 'bob', { limits });
  await Promise.all([alice.ready(), bob.ready()]);
  return { cluster, alice, bob };
}

interface Renewal extends Credentials {
  readonly ca: string;
  readonly expires: Date;
}

/** Issues a new certificate for `name`. The tests recognise it by its expiry time. */
async function issue(name: string, days: number, authority = two.authority): Promise<Renewal> {
  const expires = new Date(Math.floor(daysFromNow(days).getTime() / 1000) * 1000);
  const credentials = await authority.issue([name, 'localhost'], { ips: [HOST], notAfter: expires });
  return { ...credentials, ca: authority.cert, expires };
}

const expiryAt = (node: TestNode, peer: string): number | undefined =>
  node.transport.peerFacts(peer).certificate?.expires.getTime();

/** Resolves when `node` is connected to `peer`, and the peer's certificate expires at `expires`. */
const sees = (node: TestNode, peer: string, expires: Date): Promise<void> =>
  node.until(() => expiryAt(node, peer) === expires.getTime());

test(
  'a renewed certificate is presented on all later connections, whichever side dials',
  TIMEOUT,
  async () => {
    const { alice, bob } = await linked();
    for (const [node, peer, name, days] of [
      [alice, bob, 'alice', 10],
      [bob, alice, 'bob', 11],
      [alice, bob, 'alice', 12],
      [bob, alice, 'bob', 13],
    ] as const) {
      const renewal = await issue(name, days);
      await node.transport.renew(renewal);
      await sees(peer, name, renewal.expires);
    }
    await Promise.all([alice.ready(), bob.ready()]);
    await bob.send('alice', 'still here');
    await alice.until(() => alice.received.length === 1);
    assert.deepEqual([alice.lost, bob.lost], [[], []]);
    await closeAll(alice, bob);
  },
);

test('a renewal with files that TLS refuses changes nothing', TIMEOUT, async () => {
  const { cluster, alice, bob } = await linked();
  const nodes = [
    [alice, 'bob', 'alice'],
    [bob, 'alice', 'bob'],
  ] as const;
  const connections = () =>
    nodes.map(([node, peer]) => node.transport.peerFacts(peer).connectedSince?.getTime());
  const before = connections();
  for (const [node, peer, name] of nodes) {
    const good = await issue(name, 10);
    for (const bad of [
      { ...good, key: cluster.credentials(peer).key },
      { ...good, cert: 'nonsense' },
      { ...good, key: Buffer.from('nonsense') },
    ])
      await assert.rejects(node.transport.renew(bad), { code: 'CERTIFICATE' });
  }
  assert.deepEqual(connections(), before);
  // Force a reconnect, to check that new connections still use the valid files.
  const since = bob.links.length;
  await alice.transport.renew({ ca: cluster.authority.cert, ...cluster.credentials('alice') });
  await bob.until(() => bob.links.length >= since + 2);
  await Promise.all([alice.ready(), bob.ready()]);
  await closeAll(alice, bob);
});

test(
  'repeated renewals on both sides lose no peer, and deliver every message once and in order',
  TIMEOUT,
  async () => {
    const { alice, bob } = await linked();
    const renewals = await Promise.all(
      Array.from({ length: 5 }, async (_, at) => ({
        alice: await issue('alice', 10 + at),
        bob: await issue('bob', 10 + at),
      })),
    );
    const wanted: string[] = [];
    let renewing = true;
    const talking = (async () => {
      while (renewing || wanted.length < 500) {
        const text = `${wanted.length}: ${'x'.repeat((wanted.length * 7919) % 20_000)}`;
        wanted.push(text);
        await Promise.all([alice.send('bob', text), bob.send('alice', text)]);
        if (wanted.length % 5 === 0) await pause(1);
      }
    })();
    for (const renewal of renewals) {
      // The first round renews both sides at once. Later rounds renew one after the other.
      const renewed = [alice.transport.renew(renewal.alice)];
      if (renewal !== renewals[0]) await pause(10);
      renewed.push(bob.transport.renew(renewal.bob));
      await Promise.all(renewed);
      await sees(alice, 'bob', renewal.bob.expires);
      await sees(bob, 'alice', renewal.alice.expires);
    }
    renewing = false;
    await talking;
    for (const [node, peer] of [
      [alice, 'bob'],
      [bob, 'alice'],
    ] as const) {
      await node.until(() => node.received.length === wanted.length);
      assert.deepEqual(node.texts(peer), wanted);
      assert.deepEqual(node.lost, []);
    }
    await closeAll(alice, bob);
  },
);

test('renewals do not disturb running sessions', TIMEOUT, async () => {
  const { alice, bob } = await linked();
  const signal = new AbortController().signal;
  const random = randomBytes;
  const common = { parties: ['alice', 'bob'], descriptor: {}, rounds: ROUNDS, signal, random };
  let renewals = 0;
  const converseOften = async (node: TestNode): Promise<void> => {
    const router = new SessionRouter(node.transport);
    for (let at = 0; at < 40; at += 1) {
      await node.until(() => renewals >= at / 10);
      const options = { ...common, operation: `talk ${at}`, compute: inlineCompute(random) };
      assert.equal((await withSession(router, options, converse)).sum, 1n);
    }
    router.close();
  };
  let conversing = true;
  const conversed = Promise.all([alice, bob].map(converseOften)).finally(() => {
    conversing = false;
  });
  for (; conversing; renewals += 1) {
    const [node, name] = renewals % 2 === 0 ? ([alice, 'alice'] as const) : ([bob, 'bob'] as const);
    await node.transport.renew(await issue(name, 10 + renewals));
    await pause(50);
  }
  await conversed;
  assert.deepEqual([alice.lost, bob.lost], [[], []]);
  await closeAll(alice, bob);
});

test('a handshake in progress is restarted with the renewed certificate', TIMEOUT, async () => {
  for (const name of ['alice', 'bob'] as const) {
    const cluster = await two.moved();
    const proxy = await TcpProxy.start(cluster.port('alice'));
    proxy.stall();
    const alice = await TestNode.start(cluster, 'alice');
    const accepted = acceptedAt(cluster.port('alice'));
    const bob = await TestNode.start(cluster, 'bob', { via: { alice: proxy.port } });
    // At this point both sides have opened their sockets with the old certificates.
    await accepted;
    const [node, peer] = name === 'alice' ? [alice, bob] : [bob, alice];
    const renewal = await issue(name, 10);
    await node.transport.renew(renewal);
    proxy.unstall();
    await peer.until(() => expiryAt(peer, name) !== undefined);
    assert.equal(expiryAt(peer, name), renewal.expires.getTime());
    await closeAll(alice, bob);
    await proxy.close();
  }
});

test(
  'the parties can move to a new CA one after the other, trusting both CAs in between',
  TIMEOUT,
  async () => {
    const { cluster, alice, bob } = await linked();
    const other = await TestAuthority.create('the next authority');
    const both = `${cluster.authority.cert}\n${other.cert}`;
    for (const [node, name] of [
      [alice, 'alice'],
      [bob, 'bob'],
    ] as const)
      await node.transport.renew({ ...cluster.credentials(name), ca: both });
    const next = { alice: await issue('alice', 10, other), bob: await issue('bob', 11, other) };
    await alice.transport.renew({ ...next.alice, ca: both });
    await sees(bob, 'alice', next.alice.expires);
    await bob.transport.renew(next.bob);
    await sees(alice, 'bob', next.bob.expires);
    await alice.transport.renew(next.alice);
    await Promise.all([alice.ready(), bob.ready()]);
    assert.deepEqual([alice.lost, bob.lost], [[], []]);
    // A certificate from the old CA is refused from here on.
    await bob.transport.renew({ ...cluster.credentials('bob'), ca: both });
    await alice.until(() => /not signed by the cluster's CA/.test(alice.transport.problems.bob ?? ''));
    await closeAll(alice, bob);
  },
);

test(
  'a party with an expired certificate cannot connect until it renews, and both sides report why',
  TIMEOUT,
  async () => {
    for (const [name, peerName] of [
      ['alice', 'bob'],
      ['bob', 'alice'],
    ] as const) {
      const cluster = await two.moved();
      const dates = { notBefore: daysFromNow(-3), notAfter: daysFromNow(-1) };
      const credentials = await cluster.authority.issue([name], dates);
      const node = await TestNode.start(cluster, name, { credentials });
      const peer = await TestNode.start(cluster, peerName);
      await node.until(() =>
        /this party's certificate has expired/.test(node.transport.problems[peerName] ?? ''),
      );
      await peer.until(() => / certificate has expired/.test(peer.transport.problems[name] ?? ''));
      await node.transport.renew(await issue(name, 10));
      await Promise.all([node.ready(), peer.ready()]);
      assert.deepEqual([node.transport.problems, peer.transport.problems], [{}, {}]);
      await closeAll(node, peer);
    }
  },
);

test(
  "a connection is closed when the peer's certificate expires, and that certificate cannot reconnect",
  TIMEOUT,
  async () => {
    for (const name of ['alice', 'bob'] as const) {
      const { node, peer } = await briefly(name, { pingMillis: 50 });
      const other = name === 'alice' ? 'bob' : 'alice';
      await peer.until(() => peer.links.length === 2);
      await node.until(() =>
        /this party's certificate has expired/.test(node.transport.problems[other] ?? ''),
      );
      // Wait until the peer has also refused the certificate in a new handshake.
      await peer.until(() => !/^connection lost/.test(peer.transport.problems[name] ?? 'connection lost'));
      assert.match(peer.transport.problems[name] ?? '', / certificate has expired/);
      const reasons = peer.log.filter(({ message }) => message === 'link down').map(({ reason }) => reason);
      assert.deepEqual(reasons, ['its certificate has expired']);
      assert.equal(peer.transport.peerFacts(name).certificate, undefined);
      await node.transport.renew(await issue(name, 10));
      await Promise.all([node.ready(), peer.ready()]);
      assert.deepEqual(
        peer.links.map(({ up }) => up),
        [true, false, true],
      );
      await closeAll(node, peer);
    }
  },
);

/**
 * Starts the party `name` with a certificate that is about to expire, and connects it to its peer before it
 * does.
 */
async function briefly(name: 'alice' | 'bob', limits: object) {
  for (let seconds = 2; ; seconds *= 2) {
    const cluster = await two.moved();
    const notAfter = new Date(Date.now() + seconds * 1000);
    const credentials = await cluster.authority.issue([name], { notAfter });
    const node = await TestNode.start(cluster, name, { credentials, limits });
    const peer = await TestNode.start(cluster, name === 'alice' ? 'bob' : 'alice', { limits });
    await peer.until(() => peer.links.length > 0 || Date.now() >= notAfter.getTime());
    if (peer.links.length > 0) return { node, peer };
    // The certificate expired before the parties connected. Try again with a longer lifetime.
    await closeAll(node, peer);
  }
}

test(
  "reports a connection's round-trip time, its start time, and the expiry of the peer's certificate",
  TIMEOUT,
  async () => {
    const cluster = await two.moved();
    const start = Date.now();
    const alice = await TestNode.start(cluster, 'alice');
    const down = {
      up: false,
      roundTripMillis: undefined,
      connectedSince: undefined,
      certificate: undefined,
    };
    assert.deepEqual(alice.transport.peerFacts('bob'), { ...down, problem: 'no connection yet' });
    const renewal = await issue('bob', 10);
    const bob = await TestNode.start(cluster, 'bob', { credentials: renewal });
    await alice.until(() => alice.transport.peerFacts('bob').roundTripMillis !== undefined);
    const { connectedSince, roundTripMillis, ...facts } = alice.transport.peerFacts('bob');
    const fingerprint = new X509Certificate(renewal.cert).fingerprint256.replaceAll(':', '').toLowerCase();
    const publicKey = keyFingerprint(new X509Certificate(renewal.cert).publicKey);
    assert.deepEqual(facts, {
      up: true,
      problem: undefined,
      certificate: { expires: renewal.expires, fingerprint, publicKey },
    });
    assert(roundTripMillis! >= 0);
    assert(connectedSince!.getTime() >= start && connectedSince!.getTime() <= Date.now());
    await alice.until(() => Date.now() > connectedSince!.getTime());
    await bob.transport.renew(renewal);
    const present = () => alice.transport.peerFacts('bob').connectedSince ?? connectedSince!;
    await alice.until(() => present() > connectedSince!);
    await bob.ready();
    await closeAll(bob);
    await alice.until(() => !alice.transport.peerFacts('bob').up);
    assert.deepEqual(alice.transport.peerFacts('bob'), { ...down, problem: 'the peer has ended' });
    assert.throws(() => alice.transport.peerFacts('alice'), { code: 'BUG' });
    await closeAll(alice);
  },
);

test("the server's copy of the private key is wiped, so that only OpenSSL keeps it", TIMEOUT, async () => {
  const secured = mock.method(Server.prototype, 'setSecureContext');
  const { alice, bob } = await linked();
  const renewal = await issue('alice', 10);
  const key = Buffer.from(renewal.key);
  await alice.transport.renew({ ...renewal, key });
  await assert.rejects(alice.transport.renew({ ...renewal, cert: 'nonsense' }), { code: 'CERTIFICATE' });
  secured.mock.restore();
  const keys = secured.mock.calls.map(({ arguments: [options] }) => (options as { key: Buffer }).key);
  assert.equal(keys.length, 3);
  for (const kept of keys) assert(kept.length > 100 && kept.every((byte) => byte === 0));
  assert.equal(key.toString(), renewal.key, 'the caller’s own copy is the caller’s');
  const logged = JSON.stringify([alice.log, bob.log]);
  assert.doesNotMatch(logged, /PRIVATE|BEGIN/);
  await sees(bob, 'alice', renewal.expires);
  await closeAll(alice, bob);
});

test('a closed transport refuses to renew', TIMEOUT, async () => {
  const { alice, bob } = await linked();
  await closeAll(alice, bob);
  await assert.rejects(alice.transport.renew(await issue('alice', 10)), { code: 'INTERRUPTED' });
});
