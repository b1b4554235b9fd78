/** Tests that the transport refuses locked keys. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mock, test } from 'node:test';
import { connect, TLSSocket } from 'node:tls';
import type { PartyName } from '#src/core/errors.js';
import { APPLICATION_PROTOCOL, keyFingerprint } from '#src/signer/network/certificate.js';
import { encodeFrame } from '#src/signer/network/frame.js';
import { encodeHello } from '#src/signer/network/hello.js';
import type { TlsKeyLock } from '#src/signer/network/locks.js';
import { refusalByPeer } from '#src/signer/network/refusal.js';
import { closeAll, HOST, TestCluster, TestNode } from './node.js';

const two = await TestCluster.create(['alice', 'bob']);
const keyOf = (peer: PartyName): string =>
  keyFingerprint(new X509Certificate(two.credentials(peer).cert).publicKey);
const lockOf = (peer: PartyName): TlsKeyLock[] => [{ peer, publicKey: keyOf(peer) }];
const isRefused = (node: TestNode, by: PartyName): boolean =>
  node.transport.problems[by] === refusalByPeer('locked');

// bob dials, so the two orders cover both sides of a handshake.
for (const [self, peer] of [
  ['alice', 'bob'],
  ['bob', 'alice'],
] as const) {
  test(`a lock at ${self} ends the connection at once, and drops what waits for the peer`, async () => {
    const cluster = await two.moved();
    const [node, other] = [await TestNode.start(cluster, self), await TestNode.start(cluster, peer)];
    await Promise.all([node.ready(), other.ready()]);
    void node.send(peer, 'queued');
    void other.send(self, 'on its way');
    node.transport.enforce(lockOf(peer));
    assert.deepEqual(node.transport.missing, [peer]);
    assert.equal(node.lost[0]?.error.message, `the key of ${peer} is locked`);
    await assert.rejects(node.send(peer, 'later'), /is locked/);
    await other.until(() => isRefused(other, self));
    node.transport.enforce([]);
    await Promise.all([node.ready(), other.ready()]);
    await Promise.all([node.send(peer, 'unlocked'), other.send(self, 'unlocked')]);
    await node.until(() => node.received.length > 0 && other.received.length > 0);
    assert.deepEqual([node.texts(peer), other.texts(self)], [['unlocked'], ['unlocked']]);
    await closeAll(node, other);
  });

  test(`${self} refuses a locked key in a renewed and pinned certificate, and accepts a new key`, async () => {
    const cluster = await two.moved();
    const parties = cluster.parties().map((each) => ({ ...each, publicKey: keyOf(each.name) }));
    const node = await TestNode.start(cluster, self, { locks: lockOf(peer), parties });
    const { key, cert } = two.credentials(peer);
    const renewed = await two.authority.issue([peer], { publicKey: new X509Certificate(cert).publicKey });
    const thief = await TestNode.start(cluster, peer, { credentials: { key, cert: renewed.cert } });
    await thief.until(() => isRefused(thief, self) || node.links.length > 0);
    assert.deepEqual(node.links, []);
    await closeAll(thief);
    await node.transport.change(cluster.parties());
    const next = await TestNode.start(cluster, peer, { credentials: await two.authority.issue([peer]) });
    await node.ready();
    await closeAll(node, next);
  });
}

test('a lock stops a handshake that has already accepted the key', async () => {
  const cluster = await two.moved();
  const alice = await TestNode.start(cluster, 'alice');
  const socket = connect({
    ...{ host: HOST, port: cluster.port('alice'), ...cluster.credentials('bob') },
    ...{ ALPNProtocols: [APPLICATION_PROTOCOL], rejectUnauthorized: false },
  }).on('error', () => {});
  const { mock: seen } = mock.method(TLSSocket.prototype, 'getPeerX509Certificate');
  await alice.until(() => seen.callCount() > 0);
  seen.restore();
  alice.transport.enforce(lockOf('bob'));
  const body = encodeHello({ from: 'bob', incarnation: new Uint8Array(16), resume: null });
  socket.resume().write(Buffer.concat(encodeFrame({ kind: 'hello', body })));
  await alice.until(() => socket.closed || alice.links.length > 0);
  assert.deepEqual(alice.links, []);
  await closeAll(alice);
});
