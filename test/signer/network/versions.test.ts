/**
 * Tests that a party of version 0.1.0 and one of this version cannot connect, and that both find out why,
 * whichever side dials.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createServer } from 'node:tls';
import { APPLICATION_PROTOCOL } from '#src/signer/network/certificate.js';
import { type Frame, FrameDecoder } from '#src/signer/network/frame.js';
import { helloVersion, TRANSPORT_VERSION } from '#src/signer/network/hello.js';
import { closeAll, dialRaw, HOST, TestCluster, TestNode } from './node.js';

const TIMEOUT = { timeout: 120_000 };

/** Recordings of the first frames that daemons of version 0.1.0 sent. */
const RECORDED = {
  bob:
    '0000007b01a56466726f6d63626f6266726573756d65a2687265636569766564006b696e6361726e6174696f6e50fd77' +
    '08f09bb64924f5277ca43762f68f67706172746965738365616c69636563626f6267636861726c69656776657273696f' +
    '6e016b696e6361726e6174696f6e50cfdd0f4221441c389029bf0f9bb887bd',
  charlie:
    '0000005801a56466726f6d67636861726c696566726573756d65f667706172746965738365616c69636563626f626763' +
    '6861726c69656776657273696f6e016b696e6361726e6174696f6e50fd7708f09bb64924f5277ca43762f68f',
};

function helloOf(party: keyof typeof RECORDED): Frame {
  const decoder = new FrameDecoder();
  decoder.push(Buffer.from(RECORDED[party], 'hex'));
  return decoder.next()!;
}

const disagreementWith = (party: string) => ({
  code: 'DISAGREEMENT',
  message: `${party} (version 0.1) speaks version 1 of the transport, this party version ${TRANSPORT_VERSION}`,
  hint: `upgrade ecdsa-mpc at ${party}`,
});

for (const [self, peer, why] of [
  ['charlie', 'alice', 'as now'],
  ['bob', 'charlie', 'where cluster.json lists charlie first'],
] as const)
  test(
    `reports the version mismatch when ${self} of version 0.1.0 dials ${peer}, ${why}`,
    TIMEOUT,
    async () => {
      const cluster = await TestCluster.create(['alice', 'bob', 'charlie']);
      const node = await TestNode.start(cluster, peer);
      const old = await dialRaw(cluster, self, peer, helloOf(self));
      const { message, hint, ...rest } = disagreementWith(self);
      await assert.rejects(node.ready(), { ...rest, message, hint });
      assert.equal(node.transport.problems[self], `${message}: ${hint}`);
      assert.equal(node.transport.otherVersionOf(self), '0.1');
      // Close this side immediately, as an exiting process would. The other side must still have received
      // this side's version.
      await closeAll(node);
      await old.closed;
      const [answer] = old.received;
      assert.ok(answer?.kind === 'hello');
      assert.equal(helloVersion(answer.body), TRANSPORT_VERSION);
    },
  );

test('reports the version mismatch when charlie dials bob of version 0.1.0', TIMEOUT, async () => {
  const cluster = await TestCluster.create(['bob', 'charlie']);
  const tls = { ...cluster.credentials('bob'), ca: cluster.authority.cert, requestCert: true };
  const server = createServer({ ...tls, ALPNProtocols: [APPLICATION_PROTOCOL] }, (socket) => {
    socket.on('error', () => {});
    socket.write(Buffer.from(RECORDED.bob, 'hex'));
  }).listen(cluster.port('bob'), HOST);
  const node = await TestNode.start(cluster, 'charlie');
  await assert.rejects(node.ready(), disagreementWith('bob'));
  await closeAll(node);
  server.close();
});

test('the version of a peer that is not awaited does not end the wait', TIMEOUT, async () => {
  const cluster = await TestCluster.create(['alice', 'bob', 'charlie']);
  const alice = await TestNode.start(cluster, 'alice');
  await dialRaw(cluster, 'charlie', 'alice', helloOf('charlie'));
  await assert.rejects(alice.ready(), disagreementWith('charlie'));
  const ready = alice.transport.ready(new AbortController().signal, ['bob']);
  const starting = TestNode.start(cluster, 'bob');
  await ready.finally(async () => closeAll(alice, await starting));
});
