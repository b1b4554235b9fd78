/** Tests that a party tells two machines under one name from restarts and broken connections. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refusalByPeer } from '#src/signer/network/refusal.js';
import { RivalWatch } from '#src/signer/network/rival-watch.js';
import { TcpProxy } from '../../support/network/proxy.js';
import { closeAll, freePort, TestCluster, TestNode } from './node.js';

const two = await TestCluster.create(['alice', 'bob']);
const limits = { pingMillis: 20, silentMillis: 60_000, dialBackMillis: 10, redialMaxMillis: 40 };

// A copy of bob takes the connection over, whereas a copy of alice never gets one.
for (const [name, witness] of [
  ['bob', 'alice'],
  ['alice', 'bob'],
] as const)
  test(`${witness} sees a copy of ${name}, and tells the machine that it refuses`, async () => {
    const cluster = await two.moved();
    const node = await TestNode.start(cluster, witness, { limits });
    const original = await TestNode.start(cluster, name, { limits });
    await Promise.all([node.ready(), original.ready()]);
    const copy = await TestNode.start(cluster, name, { limits, via: { [name]: await freePort() } });
    await node.until(() => node.twoMachines.length > 1);
    assert.deepEqual([...new Set(node.twoMachines)], [name]);
    const isTold = ({ transport }: TestNode): boolean =>
      transport.problems[witness] === refusalByPeer('two-machines');
    await node.until(() => isTold(original) || isTold(copy));
    await closeAll(node, original, copy);
  });

test('broken connections and restarts raise no alarm', async () => {
  const cluster = await two.moved();
  const proxy = await TcpProxy.start(cluster.port('alice'));
  const alice = await TestNode.start(cluster, 'alice', { limits: { pingMillis: 20, silentMillis: 60_000 } });
  for (let restarts = 0; restarts < 3; restarts += 1) {
    const bob = await TestNode.start(cluster, 'bob', { via: { alice: proxy.port } });
    for (let cuts = 0; cuts < 3; cuts += 1) {
      await bob.ready();
      await alice.until(() => alice.transport.peerFacts('bob').roundTripMillis !== undefined);
      const { length } = bob.links;
      proxy.cut();
      await bob.until(() => bob.links.length > length);
    }
    await closeAll(bob);
  }
  assert.deepEqual(alice.twoMachines, []);
  await Promise.all([closeAll(alice), proxy.close()]);
});

test('what an ended process has left on the wire raises no alarm', () => {
  const watch = new RivalWatch();
  watch.accepted('old');
  // The successor dials again and again, while the answers to earlier pings still arrive.
  for (const ping of [5, 6, 7]) {
    assert.equal(watch.greeted('new', 7), false);
    assert.equal(watch.answered(ping), false);
  }
  // At each of many restarts, a last hello of the ended process arrives late.
  for (let ping = 10; ping < 20; ping += 2) {
    watch.accepted(`process ${ping}`);
    watch.greeted('ended', ping);
    assert.deepEqual([watch.answered(ping + 1), watch.answered(ping + 2)], [false, false]);
  }
  watch.greeted('ended', 20);
  assert.equal(watch.answered(21), true);
});
