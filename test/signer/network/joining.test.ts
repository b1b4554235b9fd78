/** Tests parties whose lists of parties differ, and lists that grow while connections are established. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { before, test } from 'node:test';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { withSession } from '#src/mpc/protocol/session/session.js';
import { SessionRouter } from '#src/mpc/protocol/session/session-router.js';
import { APPLICATION_PROTOCOL, keyFingerprint } from '#src/signer/network/certificate.js';
import { refusalByPeer } from '#src/signer/network/refusal.js';
import { converse, ROUNDS } from '../../mpc/protocol/session/protocol.js';
import { TcpProxy } from '../../support/network/proxy.js';
import { closeAll, dialRaw, HOST, TestCluster, TestNode, texts } from './node.js';

const TIMEOUT = { timeout: 120_000 };

let four: TestCluster;

before(async () => {
  four = await TestCluster.create(['aaron', 'bob', 'charlie', 'zoe']);
});

const listed = (cluster: TestCluster, ...names: readonly PartyName[]) =>
  cluster.parties().filter(({ name }) => names.includes(name));

const isUp = (node: TestNode, peer: PartyName): boolean =>
  node.transport.parties.includes(peer) && node.transport.peerFacts(peer).up;

test(
  'two parties connect as soon as each lists the other, and existing connections stay open',
  TIMEOUT,
  async () => {
    const cluster = await four.moved();
    const parties = listed(cluster, 'bob', 'charlie');
    const bob = await TestNode.start(cluster, 'bob', { parties });
    const charlie = await TestNode.start(cluster, 'charlie', { parties });
    await Promise.all([bob.ready(), charlie.ready()]);
    const since = bob.transport.peerFacts('charlie').connectedSince;
    // The party with the later name dials, so everybody dials aaron, and zoe dials everybody.
    const aaron = await TestNode.start(cluster, 'aaron');
    const zoe = await TestNode.start(cluster, 'zoe');
    await zoe.until(() => zoe.transport.problems.bob === refusalByPeer('no-name'));
    assert.ok(isUp(zoe, 'aaron'));
    await bob.transport.change(cluster.parties());
    await bob.until(() => isUp(bob, 'aaron') && isUp(bob, 'zoe'));
    assert.deepEqual(charlie.transport.parties, ['bob', 'charlie']);
    assert.deepEqual(zoe.transport.missing, ['charlie']);
    await charlie.transport.change(cluster.parties());
    const nodes = [aaron, bob, charlie, zoe];
    await Promise.all(nodes.map((node) => node.ready()));
    assert.deepEqual(bob.transport.peerFacts('charlie').connectedSince, since);
    assert.ok(nodes.every(({ lost }) => lost.length === 0));
    await closeAll(...nodes);
  },
);

test('an existing session router runs sessions with a party that joins later', TIMEOUT, async () => {
  const cluster = await four.moved();
  const names = ['bob', 'charlie', 'zoe'];
  const bob = await TestNode.start(cluster, 'bob', { parties: listed(cluster, 'bob', 'charlie') });
  const charlie = await TestNode.start(cluster, 'charlie', { parties: listed(cluster, 'bob', 'charlie') });
  const routers = [bob, charlie].map((node) => new SessionRouter(node.transport));
  await Promise.all([bob, charlie].map((node) => node.transport.change(listed(cluster, ...names))));
  const zoe = await TestNode.start(cluster, 'zoe', { parties: listed(cluster, ...names) });
  routers.push(new SessionRouter(zoe.transport));
  const { signal } = new AbortController();
  const common = { operation: 'talk', parties: names, descriptor: {}, rounds: ROUNDS, signal };
  const talk = (router: SessionRouter) =>
    withSession(router, { ...common, random: randomBytes, compute: inlineCompute(randomBytes) }, converse);
  // The new party sends first, so its messages have to wait until the others open the session.
  const first = talk(routers[2]!);
  await bob.until(() => bob.texts('zoe').length > 0);
  const results = await Promise.all([first, ...routers.slice(0, 2).map(talk)]);
  assert.deepEqual(
    results.map(({ sum }) => sum),
    [3n, 3n, 3n],
  );
  for (const router of routers) router.close();
  await closeAll(bob, charlie, zoe);
});

test('a joining party must present the pinned certificate', TIMEOUT, async () => {
  const cluster = await four.moved();
  const pinned = (fingerprint: string) =>
    listed(cluster, 'bob', 'zoe').map((party) => (party.name === 'zoe' ? { ...party, fingerprint } : party));
  const bob = await TestNode.start(cluster, 'bob', { parties: listed(cluster, 'bob') });
  const credentials = await cluster.authority.issue(['zoe']);
  const zoe = await TestNode.start(cluster, 'zoe', { credentials });
  const fingerprintOf = ({ cert }: { cert: string }) => new X509Certificate(cert).fingerprint256;
  await bob.transport.change(pinned(fingerprintOf(cluster.credentials('zoe'))));
  await zoe.until(() => zoe.transport.problems.bob === refusalByPeer('fingerprint'));
  assert.deepEqual(bob.links, []);
  await bob.transport.change(pinned(fingerprintOf(credentials)));
  await bob.until(() => isUp(bob, 'zoe'));
  // An established connection is closed when another certificate is pinned.
  await bob.transport.change(pinned(fingerprintOf(cluster.credentials('zoe'))));
  assert.ok(!isUp(bob, 'zoe'));
  await zoe.until(() => zoe.transport.problems.bob === refusalByPeer('fingerprint'));
  await closeAll(bob, zoe);
});

test(
  'a peer is dialled at its new address once the connection to the old address ends',
  TIMEOUT,
  async () => {
    const cluster = await four.moved();
    const elsewhere = await four.moved();
    const names = ['aaron', 'bob'];
    const parties = listed(cluster, ...names);
    const first = await TestNode.start(cluster, 'aaron', { parties });
    const bob = await TestNode.start(cluster, 'bob', { parties });
    await bob.ready();
    await bob.transport.change(listed(elsewhere, ...names));
    assert.ok(isUp(bob, 'aaron'));
    const second = await TestNode.start(elsewhere, 'aaron', { parties: listed(elsewhere, ...names) });
    await closeAll(first);
    await second.until(() => isUp(second, 'bob'));
    await closeAll(second, bob);
  },
);

test('a pinned key admits a renewed certificate, and no other key', TIMEOUT, async () => {
  const cluster = await four.moved();
  const { cert, key } = cluster.credentials('zoe');
  const { publicKey } = new X509Certificate(cert);
  const parties = listed(cluster, 'bob', 'zoe');
  const pinned = (pin: string) =>
    parties.map((each) => (each.name === 'zoe' ? { ...each, publicKey: pin } : each));
  const bob = await TestNode.start(cluster, 'bob', { parties: pinned(keyFingerprint(publicKey)) });
  const zoe = await TestNode.start(cluster, 'zoe', { parties });
  await bob.ready();
  const renewed = await cluster.authority.issue(['zoe'], { publicKey });
  await zoe.transport.renew({ ca: cluster.authority.cert, cert: renewed.cert, key });
  await zoe.send('bob', 'renewed');
  await bob.until(() => bob.received.length === 1);
  await bob.transport.change(pinned('ab'.repeat(32)));
  assert.ok(!isUp(bob, 'zoe'));
  await zoe.until(() => zoe.transport.problems.bob === refusalByPeer('fingerprint'));
  await closeAll(bob, zoe);
});

const EAGER = { dialBackMillis: 0 };

test('a party dials without its backoff when it has got a new pin', TIMEOUT, async () => {
  const cluster = await four.moved();
  const parties = listed(cluster, 'bob', 'zoe');
  const bob = await TestNode.start(cluster, 'bob', { parties });
  const zoe = await TestNode.start(cluster, 'zoe', {
    parties: parties.map((each) => (each.name === 'bob' ? { ...each, publicKey: 'ab'.repeat(32) } : each)),
    limits: { redialMillis: 3_600_000, redialMaxMillis: 3_600_000 },
  });
  await zoe.until(() => /does not match the public_key/.test(zoe.transport.problems.bob!));
  await zoe.transport.change(parties);
  await zoe.ready();
  await closeAll(bob, zoe);
});

test('a party that cannot be dialled connects and reconnects, whatever its name', TIMEOUT, async () => {
  for (const [hidden, open] of [
    ['aaron', 'bob'],
    ['bob', 'aaron'],
  ] as const) {
    const cluster = await four.moved();
    const parties = listed(cluster, hidden, open);
    const [inward, outward] = await Promise.all([
      TcpProxy.start(cluster.port(hidden)),
      TcpProxy.start(cluster.port(open)),
    ]);
    inward.refusing = true;
    const limits = { dialBackMillis: 50 };
    const inside = await TestNode.start(cluster, hidden, { parties, limits, via: { [open]: outward.port } });
    const outside = await TestNode.start(cluster, open, { parties, limits, via: { [hidden]: inward.port } });
    for (const [index, text] of texts(3).entries()) {
      await outside.send(hidden, text);
      await inside.until(() => inside.received.length > index);
      outward.cut();
    }
    assert.deepEqual([inside.texts(open), inside.lost, outside.lost], [texts(3), [], []]);
    await closeAll(inside, outside);
    await Promise.all([inward.close(), outward.close()]);
  }
});

test('parties that dial each other at once lose and repeat no message', TIMEOUT, async () => {
  const cluster = await four.moved();
  const parties = listed(cluster, 'aaron', 'bob');
  const proxies = await Promise.all(parties.map(({ port }) => TcpProxy.start(port)));
  // The delay makes the two handshakes overlap.
  for (const proxy of proxies) proxy.delayMillis = 10;
  const aaron = await TestNode.start(cluster, 'aaron', {
    parties,
    limits: EAGER,
    via: { bob: proxies[1]!.port },
  });
  const bob = await TestNode.start(cluster, 'bob', { parties, via: { aaron: proxies[0]!.port } });
  for (const [index, text] of texts(12).entries()) {
    await Promise.all([aaron.send('bob', text), bob.send('aaron', text)]);
    await bob.until(() => aaron.received.length > index && bob.received.length > index);
    for (const proxy of proxies) proxy.cut();
  }
  assert.deepEqual([aaron.texts('bob'), bob.texts('aaron')], [texts(12), texts(12)]);
  assert.deepEqual([aaron.lost, bob.lost], [[], []]);
  await closeAll(aaron, bob);
  await Promise.all(proxies.map((proxy) => proxy.close()));
});

/** Starts `self`, and resolves when it has sent its hello to a stand-in for `peer` that never answers. */
async function awaitingAnswer(self: PartyName, peer: PartyName) {
  const cluster = await four.moved();
  const server = createServer({ ...cluster.credentials(peer), ALPNProtocols: [APPLICATION_PROTOCOL] });
  await once(server.listen(cluster.port(peer), HOST).unref(), 'listening');
  const dialled = once(server, 'secureConnection');
  const limits = { ...EAGER, handshakeMillis: TIMEOUT.timeout };
  const node = await TestNode.start(cluster, self, { parties: listed(cluster, self, peer), limits });
  const [socket] = (await dialled) as [TLSSocket];
  socket.on('error', () => {});
  await once(socket, 'data');
  server.close();
  return { cluster, node, socket };
}

test('if both sides have sent a hello, both keep the connection from the later name', TIMEOUT, async () => {
  const later = await awaitingAnswer('bob', 'aaron');
  const refused = await dialRaw(later.cluster, 'aaron', 'bob');
  await later.node.until(() => /both parties have dialled/.test(later.node.transport.problems.aaron ?? ''));
  await refused.closed;
  assert.deepEqual([refused.received, later.node.links], [[], []]);

  const earlier = await awaitingAnswer('aaron', 'bob');
  await dialRaw(earlier.cluster, 'bob', 'aaron');
  await earlier.node.until(() => isUp(earlier.node, 'bob') && earlier.socket.closed);
  await closeAll(later.node, earlier.node);
});

test('a late hello from the earlier name does not replace a connection', TIMEOUT, async () => {
  const cluster = await four.moved();
  const parties = listed(cluster, 'aaron', 'bob');
  const aaron = await TestNode.start(cluster, 'aaron', { parties });
  const bob = await TestNode.start(cluster, 'bob', { parties });
  await bob.ready();
  const late = await dialRaw(cluster, 'aaron', 'bob');
  await late.closed;
  assert.deepEqual([late.received, bob.lost, bob.links], [[], [], [{ peer: 'aaron', up: true }]]);
  await closeAll(aaron, bob);
  assert.ok(!bob.log.some(({ message }) => message === 'dropped a connection'));
});

/** Dials aaron as bob, and hangs up before the hello, as bob does once it has taken aaron's connection. */
async function dialInVain(cluster: TestCluster): Promise<void> {
  const tls = {
    ...cluster.credentials('bob'),
    ALPNProtocols: [APPLICATION_PROTOCOL],
    rejectUnauthorized: false,
  };
  const socket = connect({ ...tls, host: HOST, port: cluster.port('aaron') });
  await once(socket, 'secureConnect');
  await once(socket.resume().end(), 'close');
}

test(
  'the earlier name does not warn of a connection that the later one has no use for',
  TIMEOUT,
  async () => {
    const { cluster, node } = await awaitingAnswer('aaron', 'bob');
    await dialInVain(cluster);
    await dialRaw(cluster, 'bob', 'aaron');
    await node.until(() => isUp(node, 'bob'));
    await dialInVain(cluster);
    const warnings = node.log.filter(({ level }) => level === 'warn');
    await closeAll(node);
    assert.deepEqual(warnings, []);
  },
);
