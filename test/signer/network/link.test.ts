import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { before, type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { createServer } from 'node:tls';
import { toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { SilenceError } from '#src/mpc/protocol/session/network.js';
import { APPLICATION_PROTOCOL } from '#src/signer/network/certificate.js';
import { Connection } from '#src/signer/network/connection.js';
import type { Frame } from '#src/signer/network/frame.js';
import { decodeHello, encodeHello } from '#src/signer/network/hello.js';
import { DEFAULT_LIMITS, MAX_MESSAGE_BYTES } from '#src/signer/network/limits.js';
import { Link } from '#src/signer/network/link.js';
import { decodeRefusal } from '#src/signer/network/refusal.js';
import { TlsTransport } from '#src/signer/network/tls-transport.js';
import { daysFromNow } from '../../support/network/certs.js';
import { TcpProxy } from '../../support/network/proxy.js';
import { settled } from '../../support/settled.js';
import { closeAll, dialRaw, HOST, TestCluster, TestNode, texts } from './node.js';
import { StuckSocket } from './stuck-socket.js';

let four: TestCluster;
let two: TestCluster;

before(async () => {
  four = await TestCluster.create(['alice', 'bob', 'charlie', 'dave']);
  two = await TestCluster.create(['alice', 'bob']);
});

const TIMEOUT = { timeout: 120_000 };
const signalOf = (code: 'TIMEOUT', afterMillis: number): AbortSignal => {
  const controller = new AbortController();
  setTimeout(() => controller.abort(new MpcError(code, 'late')), afterMillis);
  return controller.signal;
};

const PING_MILLIS = 50;

/**
 * Freezes the clock with which links measure silence, and returns functions that advance it. Call this before
 * the nodes start, and give them {@link PING_MILLIS} as their ping interval.
 */
function stoppedClock({ mock }: TestContext) {
  let now = 0;
  mock.method(performance, 'now', () => now);
  mock.timers.enable({ apis: ['setInterval'] });
  const tickAfter = (millis: number): void => {
    now += millis;
    mock.timers.tick(PING_MILLIS);
  };
  const pass = (millis: number): void => {
    for (let passed = 0; passed < millis; passed += PING_MILLIS) tickAfter(PING_MILLIS);
  };
  return { tickAfter, pass };
}

/** Starts alice and bob, with bob dialling alice through a proxy. */
async function proxied(
  limits = {},
): Promise<{ alice: TestNode; bob: TestNode; proxy: TcpProxy; cluster: TestCluster }> {
  const cluster = await two.moved();
  const proxy = await TcpProxy.start(cluster.port('alice'));
  const alice = await TestNode.start(cluster, 'alice', { limits });
  const bob = await TestNode.start(cluster, 'bob', { limits, via: { alice: proxy.port } });
  await Promise.all([alice.ready(), bob.ready()]);
  return { alice, bob, proxy, cluster };
}

test('four parties that start in any order, with pauses, can all exchange messages', TIMEOUT, async () => {
  const cluster = await four.moved();
  const nodes = new Map<string, TestNode>();
  for (const name of ['charlie', 'alice', 'dave', 'bob']) {
    nodes.set(name, await TestNode.start(cluster, name));
    await pause(randomInt(100));
  }
  await Promise.all([...nodes.values()].map((node) => node.ready()));
  for (const [name, node] of nodes) {
    assert.deepEqual(node.transport.missing, []);
    assert.deepEqual(node.transport.problems, {});
    for (const peer of cluster.names) if (peer !== name) await node.send(peer, `${name} to ${peer}`);
  }
  for (const [name, node] of nodes) {
    await node.until(() => node.received.length === 3);
    for (const peer of cluster.names)
      if (peer !== name) assert.deepEqual(node.texts(peer), [`${peer} to ${name}`]);
  }
  await closeAll(...nodes.values());
});

test('reports which peers are not connected yet, and why', TIMEOUT, async () => {
  const cluster = await four.moved();
  const bob = await TestNode.start(cluster, 'bob');
  await bob.until(() => /nobody listens/.test(bob.transport.problems.alice ?? ''));
  assert.deepEqual(bob.transport.missing, ['alice', 'charlie', 'dave']);
  assert.match(bob.transport.problems.charlie ?? '', /no connection yet/);
  await assert.rejects(bob.transport.ready(signalOf('TIMEOUT', 50)), { code: 'TIMEOUT' });
  await closeAll(bob);
});

test('messages that are sent before the peer connects arrive in order', TIMEOUT, async () => {
  const cluster = await two.moved();
  const alice = await TestNode.start(cluster, 'alice');
  const wanted = texts(50);
  for (const text of wanted) await alice.send('bob', text);
  const bob = await TestNode.start(cluster, 'bob');
  await bob.until(() => bob.received.length === wanted.length);
  assert.deepEqual(bob.texts('alice'), wanted);
  await closeAll(alice, bob);
});

test(
  'delivers many small and maximum-size messages in both directions at once, in order and exactly once',
  TIMEOUT,
  async () => {
    const { alice, bob, proxy } = await proxied();
    const small = texts(5000);
    const large = new Uint8Array(MAX_MESSAGE_BYTES).map((_, index) => index * 31);
    for (const [from, to] of [
      [alice, 'bob'],
      [bob, 'alice'],
    ] as const) {
      for (const text of small) void from.send(to, text);
      void from.transport.send(to, large);
      void from.send(to, 'end');
    }
    for (const [node, peer] of [
      [alice, 'bob'],
      [bob, 'alice'],
    ] as const) {
      await node.until(() => node.received.length === small.length + 2);
      assert.deepEqual(node.texts(peer).slice(0, small.length), small);
      assert.ok(Buffer.from(large).equals(node.received[small.length]?.bytes as Uint8Array));
      assert.equal(node.texts(peer).at(-1), 'end');
    }
    await alice.until(() => alice.transport.peerFacts('bob').roundTripMillis !== undefined);
    await closeAll(alice, bob);
    await proxy.close();
  },
);

test('sending an empty or oversized message is a BUG error', TIMEOUT, async () => {
  const cluster = await two.moved();
  const alice = await TestNode.start(cluster, 'alice');
  for (const bytes of [new Uint8Array(0), new Uint8Array(MAX_MESSAGE_BYTES + 1)]) {
    assert.throws(() => alice.transport.send('bob', bytes), { code: 'BUG' });
  }
  assert.throws(() => alice.transport.send('alice', new Uint8Array(1)), { code: 'BUG' });
  await closeAll(alice);
});

test('a slow, fragmented or stalled connection delays messages but loses none', TIMEOUT, async () => {
  const { alice, bob, proxy } = await proxied();
  proxy.delayMillis = 2;
  proxy.pieceBytes = 100;
  const wanted = texts(200);
  for (const text of wanted) void alice.send('bob', text);
  await bob.until(() => bob.received.length > 10);
  proxy.stall();
  await pause(100);
  proxy.unstall();
  await bob.until(() => bob.received.length === wanted.length);
  assert.deepEqual(bob.texts('alice'), wanted);
  await closeAll(alice, bob);
  await proxy.close();
});

test('a silent connection is replaced, and no message is lost', TIMEOUT, async () => {
  const { alice, bob, proxy } = await proxied({ pingMillis: 50, silentMillis: 300 });
  await alice.send('bob', 'before');
  await bob.until(() => bob.received.length === 1);
  proxy.stall();
  await alice.send('bob', 'during');
  await bob.until(() => bob.links.some(({ up }) => !up));
  await alice.until(() => alice.links.some(({ up }) => !up));
  proxy.unstall();
  await bob.until(() => bob.received.length === 2);
  assert.deepEqual(bob.texts('alice'), ['before', 'during']);
  assert.deepEqual([alice.lost, bob.lost], [[], []]);
  assert.ok(bob.log.some(({ message, reason }) => message === 'link down' && reason === 'silent for 0.3 s'));
  await closeAll(alice, bob);
  await proxy.close();
});

test('a new connection from the same process replaces one that has not closed yet', TIMEOUT, async () => {
  // Only bob sees the connection break, so alice still has the old connection when the new one arrives.
  const { alice, bob, proxy } = await proxied();
  const wanted = texts(300);
  for (const [index, text] of wanted.entries()) {
    void alice.send('bob', text);
    void bob.send('alice', text);
    if (index % 100 === 50) {
      const { length } = bob.links;
      proxy.cutNear();
      await bob.until(() => bob.links.length === length + 2);
    }
    if (index % 10 === 0) await new Promise(setImmediate);
  }
  await bob.until(() => bob.received.length === wanted.length);
  await alice.until(() => alice.received.length === wanted.length);
  assert.deepEqual(bob.texts('alice'), wanted);
  assert.deepEqual(alice.texts('bob'), wanted);
  assert.ok(proxy.accepted >= 4);
  assert.deepEqual([alice.lost, bob.lost], [[], []]);
  await closeAll(alice, bob);
  await proxy.close();
});

test('replaying the bytes of a connection has no effect', TIMEOUT, async () => {
  const cluster = await two.moved();
  const proxy = await TcpProxy.start(cluster.port('alice'));
  proxy.duplicating = true;
  const alice = await TestNode.start(cluster, 'alice');
  const bob = await TestNode.start(cluster, 'bob', { via: { alice: proxy.port } });
  for (const text of texts(20)) await bob.send('alice', text);
  await alice.until(() => alice.received.length === 20);
  await alice.until(() => alice.log.some(({ message }) => message === 'dropped a connection'));
  assert.deepEqual(alice.texts('bob'), texts(20));
  await closeAll(alice, bob);
  await proxy.close();
});

test(
  'a restarted peer is reported as lost, and the link continues with the new process',
  TIMEOUT,
  async () => {
    for (const restarted of ['alice', 'bob'] as const) {
      const other = restarted === 'alice' ? 'bob' : 'alice';
      const cluster = await two.moved();
      const proxy = await TcpProxy.start(cluster.port('alice'));
      const options = (name: string) => (name === 'bob' ? { via: { alice: proxy.port } } : {});
      const first = await TestNode.start(cluster, restarted, options(restarted));
      const node = await TestNode.start(cluster, other, options(other));
      await node.send(restarted, 'to the first');
      await first.until(() => first.received.length === 1);
      proxy.refusing = true;
      proxy.cut();
      await node.until(() => node.transport.missing.length === 1);
      await node.send(restarted, 'never arrives');
      await first.transport.close();
      const second = await TestNode.start(cluster, restarted, options(restarted));
      proxy.refusing = false;
      await node.until(() => node.lost.length === 1);
      assert.equal(node.lost[0]?.peer, restarted);
      assert.equal(node.lost[0]?.error.code, 'PEER_LEFT');
      assert.deepEqual(node.lost[0]?.error.culprits, [restarted]);
      assert.match(node.lost[0]?.error.message ?? '', new RegExp(`${restarted} was restarted`));
      await second.send(other, 'from the second');
      await node.send(restarted, 'to the second');
      await second.until(() => second.received.length === 1);
      await node.until(() => node.received.length === 1);
      assert.deepEqual(second.texts(other), ['to the second']);
      assert.deepEqual(second.lost, []);
      await closeAll(node, second);
      await proxy.close();
    }
  },
);

test(
  'a process cannot reconnect after another process has replaced it under the same name',
  TIMEOUT,
  async () => {
    const cluster = await two.moved();
    const alice = await TestNode.start(cluster, 'alice');
    const first = await TestNode.start(cluster, 'bob');
    await alice.ready();
    // bob's second process listens on another port, as if on another machine, so it does not conflict with
    // the first.
    const elsewhere = await two.moved();
    const second = await TestNode.start(elsewhere, 'bob', { via: { alice: cluster.port('alice') } });
    await alice.until(() => alice.lost.length === 1);
    await first.until(() => /another process/.test(first.transport.problems.alice ?? ''));
    await second.send('alice', 'from the second');
    await alice.until(() => alice.received.length === 1);
    assert.deepEqual(alice.transport.missing, []);
    assert.equal(alice.lost.length, 1);
    await closeAll(alice, first, second);
  },
);

test(
  'a peer that is disconnected for too long is lost, and both sides start afresh when it reconnects',
  TIMEOUT,
  async () => {
    const { alice, bob, proxy } = await proxied({ pingMillis: 50, silentMillis: 200, goneMillis: 600 });
    await alice.send('bob', 'before');
    await bob.until(() => bob.received.length === 1);
    proxy.refusing = true;
    proxy.cut();
    void alice.send('bob', 'void').catch(() => {});
    for (const [node, peer] of [
      [alice, 'bob'],
      [bob, 'alice'],
    ] as const) {
      await node.until(() => node.lost.length === 1);
      assert.deepEqual(
        node.lost.map(({ peer, error }) => [peer, error.code]),
        [[peer, 'PEER_LEFT']],
      );
      assert.ok(node.lost[0]?.error instanceof SilenceError);
      assert.match(node.lost[0].error.message, /not been heard from for 0.6 s/);
      await assert.rejects(node.send(peer, 'while away'), { code: 'PEER_LEFT' });
    }
    proxy.refusing = false;
    await Promise.all([alice.ready(), bob.ready()]);
    await alice.send('bob', 'after');
    await bob.send('alice', 'after');
    await bob.until(() => bob.received.length === 2);
    await alice.until(() => alice.received.length === 1);
    assert.deepEqual(bob.texts('alice'), ['before', 'after']);
    assert.deepEqual(alice.texts('bob'), ['after']);
    assert.deepEqual([alice.lost.length, bob.lost.length], [1, 1]);
    await closeAll(alice, bob);
    await proxy.close();
  },
);

test(
  'if only one side declares the other lost, the other side finds out when they reconnect',
  TIMEOUT,
  async () => {
    const cluster = await two.moved();
    const proxy = await TcpProxy.start(cluster.port('alice'));
    const impatient = { pingMillis: 50, silentMillis: 200, goneMillis: 400 };
    const alice = await TestNode.start(cluster, 'alice');
    const bob = await TestNode.start(cluster, 'bob', { via: { alice: proxy.port }, limits: impatient });
    await alice.send('bob', 'before');
    await bob.until(() => bob.received.length === 1);
    proxy.refusing = true;
    proxy.cut();
    await alice.until(() => alice.transport.missing.length === 1);
    await alice.send('bob', 'void');
    await bob.until(() => bob.lost.length === 1);
    assert.equal(alice.lost.length, 0);
    proxy.refusing = false;
    await alice.until(() => alice.lost.length === 1);
    assert.match(alice.lost[0]?.error.message ?? '', /lost sight of this party/);
    await alice.ready();
    await alice.send('bob', 'after');
    await bob.until(() => bob.received.length === 2);
    assert.deepEqual(bob.texts('alice'), ['before', 'after']);
    await closeAll(alice, bob);
    await proxy.close();
  },
);

test('a peer that is declared lost during a reconnect can still connect afterwards', TIMEOUT, async () => {
  const { alice, bob, proxy } = await proxied({ pingMillis: 50, silentMillis: 200, goneMillis: 500 });
  proxy.cut();
  // Stall the new connection before alice answers bob's hello, until bob has declared alice lost.
  proxy.stall();
  await bob.until(() => bob.lost.length === 1);
  await alice.until(() => alice.lost.length === 1);
  proxy.unstall();
  await Promise.all([alice.ready(), bob.ready()]);
  await alice.send('bob', 'after');
  await bob.until(() => bob.received.length === 1);
  // Both sides know each other's current incarnation, so the next reconnect must not count as a loss.
  proxy.cut();
  await alice.send('bob', 'after a cut');
  await bob.until(() => bob.received.length === 2);
  assert.deepEqual([alice.lost.length, bob.lost.length], [1, 1]);
  await closeAll(alice, bob);
  await proxy.close();
});

test('a peer that reconnects in time is not reported as lost later', TIMEOUT, async ({ mock }) => {
  mock.timers.enable({ apis: ['setInterval'] });
  const goneMillis = 400;
  const { alice, bob, proxy } = await proxied({ pingMillis: PING_MILLIS, goneMillis });
  proxy.cut();
  await alice.until(() => alice.links.length === 3);
  await bob.until(() => bob.links.length === 3);
  mock.timers.tick(2 * goneMillis);
  await new Promise(setImmediate);
  assert.deepEqual([alice.lost, bob.lost], [[], []]);
  await closeAll(alice, bob);
  await proxy.close();
});

test(
  'a handshake is restarted if the peer is declared lost while the hello is in transit',
  TIMEOUT,
  async () => {
    const cluster = await two.moved();
    const incarnation = new Uint8Array(16).fill(1);
    const introductions: string[] = [];
    // A fake alice, who answers bob's first hello immediately, and his second only after he has declared her
    // lost.
    const alice = createServer(
      {
        ca: cluster.authority.cert,
        ...cluster.credentials('alice'),
        minVersion: 'TLSv1.3',
        requestCert: true,
        ALPNProtocols: [APPLICATION_PROTOCOL],
      },
      async (socket) => {
        socket.on('error', () => {});
        const connection = new Connection(socket);
        const frame = await connection.next();
        assert.ok(frame.kind === 'hello');
        introductions.push(toHex(decodeHello(frame.body).incarnation));
        if (introductions.length === 2) await bob.until(() => bob.lost.length === 1);
        const answer = encodeHello({ from: 'alice', incarnation, resume: null });
        connection.write({ kind: 'hello', body: answer });
        if (introductions.length === 1) {
          await bob.until(() => bob.links.length === 1);
          connection.destroy('enough');
        } else connection.use({ frame: () => {}, heard: () => {}, drained: () => {} });
      },
    ).listen(cluster.port('alice'), HOST);
    await once(alice.unref(), 'listening');
    const limits = { pingMillis: PING_MILLIS, goneMillis: 400, busyMillis: 400 };
    const bob = await TestNode.start(cluster, 'bob', { limits });
    await bob.until(() => introductions.length === 3);
    await bob.ready();
    const [first, second, third] = introductions;
    assert.equal(first, second);
    assert.notEqual(second, third);
    assert.deepEqual(
      bob.links.map(({ up }) => up),
      [true, false, true],
    );
    alice.close();
    await closeAll(bob);
  },
);

test('a suspended process does not count its own pause as silence of the peer', TIMEOUT, async (context) => {
  const clock = stoppedClock(context);
  const { alice, bob, proxy } = await proxied({
    pingMillis: PING_MILLIS,
    silentMillis: 200,
    goneMillis: 400,
  });
  clock.tickAfter(600);
  clock.pass(150);
  await alice.send('bob', 'after');
  await bob.until(() => bob.received.length === 1);
  assert.deepEqual([alice.links.length, bob.links.length], [1, 1]);
  await closeAll(alice, bob);
  await proxy.close();
});

test('no message is delivered before the first handler has subscribed', TIMEOUT, async () => {
  const cluster = await two.moved();
  const bob = await TestNode.start(cluster, 'bob');
  const quiet = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  const alice = await TlsTransport.start({
    self: 'alice',
    parties: cluster.parties(),
    ca: cluster.authority.cert,
    ...cluster.credentials('alice'),
    logger: quiet,
  });
  await assert.rejects(alice.ready(new AbortController().signal), { code: 'BUG' });
  await bob.send('alice', 'early');
  await bob.until(() => /closed by the other side/.test(bob.transport.problems.alice ?? ''));
  const heard: string[] = [];
  alice.subscribe({ message: (_, bytes) => heard.push(Buffer.from(bytes).toString()), lost: () => {} });
  await bob.until(() => heard.length > 0);
  assert.deepEqual(heard, ['early']);
  await alice.close();
  await closeAll(bob);
});

test(
  'a peer that reads too slowly is declared lost before its queue uses too much memory',
  TIMEOUT,
  async () => {
    const { alice, bob, proxy } = await proxied({ queuedBytes: 256 * 1024 });
    proxy.stall();
    const size = 16 * 1024;
    for (let count = 0; count < 15; count += 1) await alice.transport.send('bob', new Uint8Array(size));
    await settled();
    assert.equal(alice.lost.length, 0);
    void alice.transport.send('bob', new Uint8Array(size));
    assert.equal(alice.lost.length, 0, 'not while somebody sends');
    await alice.until(() => alice.lost.length === 1);
    assert.match(alice.lost[0]!.error.message, /^bob does not acknowledge what it is sent/);
    await assert.rejects(alice.send('bob', 'more'), { code: 'PEER_LEFT' });
    proxy.unstall();
    await bob.until(() => bob.lost.length === 1);
    await alice.ready();
    await alice.send('bob', 'after');
    await bob.until(() => bob.texts('alice').includes('after'));
    await closeAll(alice, bob);
    await proxy.close();
  },
);

test(
  'a peer that has never connected is also declared lost when its queue is too large',
  TIMEOUT,
  async () => {
    const cluster = await two.moved();
    const alice = await TestNode.start(cluster, 'alice', { limits: { queuedBytes: 1000 } });
    await alice.transport.send('bob', new Uint8Array(2000));
    await alice.until(() => alice.lost.length === 1);
    const bob = await TestNode.start(cluster, 'bob');
    await alice.ready();
    await alice.send('bob', 'after');
    await bob.until(() => bob.texts('alice').includes('after'));
    await closeAll(alice, bob);
  },
);

/** Returns the reason for the refusal if the last of `frames` is one. */
const refusalIn = (frames: readonly Frame[]): string | undefined => {
  const last = frames.at(-1);
  return last?.kind === 'refusal' ? decodeRefusal(last.body) : undefined;
};

test(
  'a peer that acknowledges no queued message is declared lost, and is sent the reason',
  TIMEOUT,
  async (context) => {
    const clock = stoppedClock(context);
    const cluster = await two.moved();
    const limits = { pingMillis: PING_MILLIS, silentMillis: 10_000, unacknowledgedMillis: 300 };
    const alice = await TestNode.start(cluster, 'alice', { limits });
    const bob = await dialRaw(cluster, 'bob', 'alice');
    await alice.until(() => alice.links.length === 1);
    // No message is queued, so the lack of acknowledgements is not a problem yet.
    clock.pass(500);
    await settled();
    assert.equal(alice.lost.length, 0);
    await alice.send('bob', 'one');
    await alice.send('bob', 'two');
    await alice.until(() => bob.received.filter(({ kind }) => kind === 'message').length === 2);
    clock.pass(150);
    bob.send({ kind: 'ack', number: 1 });
    // Once this message has arrived, alice has also processed the acknowledgement before it.
    bob.send({ kind: 'message', number: 1, body: Uint8Array.of(1) });
    await alice.until(() => alice.received.length === 1);
    clock.pass(300);
    await settled();
    assert.equal(alice.lost.length, 0, 'each acknowledgement gives it new time');
    clock.pass(PING_MILLIS);
    await bob.closed;
    assert.equal(refusalIn(bob.received), 'unacknowledged');
    assert.match(alice.lost[0]!.error.message, /^bob does not acknowledge what it is sent/);
    await closeAll(alice);
  },
);

test('a peer that triggers answers but never acknowledges them uses little memory', TIMEOUT, async () => {
  const cluster = await two.moved();
  const alice = await TestNode.start(cluster, 'alice', { limits: { queuedBytes: 1024 * 1024 } });
  let answers = 0;
  alice.transport.subscribe({
    message: (from) => {
      answers += 1;
      alice.transport.send(from, new Uint8Array(1000)).catch(() => {});
    },
    lost: () => {},
  });
  const bob = await dialRaw(cluster, 'bob', 'alice');
  for (let number = 1; number <= 20_000; number += 1)
    bob.send({ kind: 'message', number, body: new Uint8Array(10) });
  await bob.closed;
  assert.equal(refusalIn(bob.received), 'unacknowledged');
  assert.equal(alice.lost.length, 1);
  assert.ok(answers < 5000, `${answers} answers`);
  await closeAll(alice);
});

/** Returns a link to bob that ignores all events and logs nothing. */
function quietLink(): Link {
  const events = { message: () => {}, lost: () => {}, changed: () => {}, twoMachines: () => {} };
  const quiet = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  return new Link('bob', DEFAULT_LIMITS, quiet, events);
}

test('messages that are sent together go into one write, before the sender continues', async (context) => {
  const link = quietLink();
  const connection = new Connection(new StuckSocket());
  link.attach(connection, {
    expires: daysFromNow(1),
    fingerprint: 'ab'.repeat(32),
    publicKey: 'cd'.repeat(32),
  });
  await new Promise(setImmediate);
  const writes = context.mock.method(connection, 'together');
  const frames = context.mock.method(connection, 'write');
  await Promise.all([1, 2, 3].map((byte) => link.send(Uint8Array.of(byte))));
  assert.deepEqual([writes.mock.callCount(), frames.mock.callCount()], [1, 3]);
});

test('stops writing to a socket whose buffer is full', async () => {
  const link = quietLink();
  const socket = new StuckSocket();
  const hello = {
    version: 1,
    from: 'bob',
    parties: ['alice', 'bob'],
    incarnation: new Uint8Array(16),
    resume: null,
  };
  assert.equal(link.acceptHello(hello), undefined);
  link.attach(new Connection(socket), {
    expires: daysFromNow(1),
    fingerprint: 'ab'.repeat(32),
    publicKey: 'cd'.repeat(32),
  });
  for (let count = 0; count < 100; count += 1) await link.send(new Uint8Array(400));
  await settled();
  assert.ok(socket.writableLength < 3 * 400 + 1000, `${socket.writableLength} bytes in the socket`);
  socket.destroy();
});

test('an acknowledgement is sent with the next message, or alone after a short delay', async (context) => {
  context.mock.timers.enable({ apis: ['setTimeout'] });
  const link = quietLink();
  const connection = new Connection(new StuckSocket());
  const used = context.mock.method(connection, 'use');
  const written: string[] = [];
  context.mock.method(connection, 'write', ({ kind }: Frame) => void written.push(kind));
  const writtenBy = async (act: () => unknown): Promise<readonly string[]> => {
    act();
    await new Promise(setImmediate);
    return written.splice(0);
  };
  const receive = (number: number) =>
    used.mock.calls[0]!.arguments[0].frame({ kind: 'message', number, body: Uint8Array.of(1) });
  await writtenBy(() =>
    link.attach(connection, {
      expires: daysFromNow(1),
      fingerprint: 'ab'.repeat(32),
      publicKey: 'cd'.repeat(32),
    }),
  );
  assert.deepEqual(await writtenBy(() => receive(1)), []);
  assert.deepEqual(await writtenBy(() => link.send(Uint8Array.of(2))), ['ack', 'message']);
  for (const number of [2, 3]) {
    assert.deepEqual(await writtenBy(() => receive(number)), []);
    assert.deepEqual(await writtenBy(() => context.mock.timers.tick(200)), ['ack']);
  }
});

test('a handler that throws affects neither the other handlers nor the connection', TIMEOUT, async () => {
  const cluster = await two.moved();
  const alice = await TestNode.start(cluster, 'alice');
  const bob = await TestNode.start(cluster, 'bob');
  const unsubscribe = bob.transport.subscribe({
    message: () => {
      throw new Error('a bug of the handler');
    },
    lost: () => {},
  });
  await alice.send('bob', 'one');
  await bob.until(() =>
    bob.log.some(({ level, message }) => level === 'error' && message === 'a handler failed'),
  );
  unsubscribe();
  await alice.send('bob', 'two');
  await bob.until(() => bob.received.length === 2);
  assert.deepEqual(bob.texts('alice'), ['one', 'two']);
  await closeAll(alice, bob);
});
