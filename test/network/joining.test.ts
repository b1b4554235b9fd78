/** Tests parties whose lists of parties differ, and lists that grow while connections are established. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { before, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { refusalByPeer } from '#src/network/refusal.js';
import { inlineCompute } from '#src/protocol/compute/inline.js';
import { withSession } from '#src/protocol/session/session.js';
import { SessionRouter } from '#src/protocol/session/session-router.js';
import { converse, ROUNDS } from '../protocol/session/protocol.js';
import { closeAll, TestCluster, TestNode } from './node.js';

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
