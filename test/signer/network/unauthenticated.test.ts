/**
 * Tests that connections from unauthenticated clients and from the wrong party are refused with a reason, and
 * that other connections are not affected.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, createServer, type Socket } from 'node:net';
import { after, before, test } from 'node:test';
import { type ConnectionOptions, connect } from 'node:tls';
import { encode } from '#src/core/codec.js';
import { APPLICATION_PROTOCOL } from '#src/signer/network/certificate.js';
import { encodeFrame, type Frame, FrameDecoder } from '#src/signer/network/frame.js';
import { encodeHello, type Hello, TRANSPORT_VERSION } from '#src/signer/network/hello.js';
import {
  type ConnectionRefusal,
  decodeRefusal,
  encodeRefusal,
  REFUSALS,
  refusalByPeer,
  refusalOfPeer,
} from '#src/signer/network/refusal.js';
import { type Credentials, daysFromNow, TestAuthority } from '../../support/network/certs.js';
import { acceptedAt, closeAll, HOST, type NodeOptions, TestCluster, TestNode } from './node.js';

const TIMEOUT = { timeout: 120_000 };
const HANDSHAKE_MILLIS = 1_000;

let cluster: TestCluster;
let otherAuthority: TestAuthority;
/** alice and bob stay connected throughout. The unauthenticated clients dial alice. */
let alice: TestNode;
let bob: TestNode;

before(async () => {
  cluster = await TestCluster.create(['alice', 'bob', 'charlie']);
  otherAuthority = await TestAuthority.create('another authority');
  alice = await TestNode.start(cluster, 'alice', {
    limits: { handshakeMillis: HANDSHAKE_MILLIS },
  });
  bob = await TestNode.start(cluster, 'bob');
  await bob.until(() => !bob.transport.missing.includes('alice'));
});

after(async () => {
  assert.deepEqual(alice.lost, []);
  assert.deepEqual(
    alice.links.filter(({ peer }) => peer === 'bob'),
    [{ peer: 'bob', up: true }],
  );
  await closeAll(alice, bob);
});

/** Asserts that the connection between alice and bob still works in both directions. */
async function assertUndisturbed(): Promise<void> {
  const before = [alice.received.length, bob.received.length] as const;
  await bob.send('alice', 'still here');
  await alice.send('bob', 'still here');
  await alice.until(() => alice.received.length > before[0]);
  await bob.until(() => bob.received.length > before[1]);
  assert.ok(alice.received.every(({ from }) => from === 'bob'));
}

interface CallOptions extends ConnectionOptions {
  readonly credentials?: Credentials;
  /** The frames to send after the TLS handshake. Defaults to a hello. */
  readonly frames?: readonly Frame[];
  readonly raw?: Uint8Array;
  /** The port to dial. Defaults to alice's. */
  readonly port?: number;
}

const hello = (fields: Partial<Hello> = {}): Frame => ({
  kind: 'hello',
  body: encodeHello({
    from: 'charlie',
    incarnation: new Uint8Array(16).fill(7),
    resume: null,
    ...fields,
  }),
});

/** Dials alice with the given options, and returns what she answered before she closed the connection. */
async function call(options: CallOptions): Promise<{ frames: Frame[]; error: string | undefined }> {
  const socket = connect({
    host: HOST,
    port: cluster.port('alice'),
    ALPNProtocols: [APPLICATION_PROTOCOL],
    rejectUnauthorized: false,
    ...options.credentials,
    ...options,
  });
  const decoder = new FrameDecoder();
  const frames: Frame[] = [];
  let error: string | undefined;
  socket.on('error', (cause: NodeJS.ErrnoException) => {
    error = cause.code ?? cause.message;
  });
  socket.on('data', (chunk: Buffer) => {
    decoder.push(chunk);
    for (let frame = decoder.next(); frame !== undefined; frame = decoder.next()) frames.push(frame);
  });
  socket.on('secureConnect', () => {
    for (const part of (options.frames ?? [hello()]).flatMap(encodeFrame)) socket.write(part);
    if (options.raw !== undefined) socket.write(options.raw);
  });
  await new Promise((resolve) => socket.once('close', resolve));
  return { frames, error };
}

/** Dials alice, and asserts that her only answer is `refusal` and that her connection to bob still works. */
async function assertRefused(refusal: ConnectionRefusal, options: CallOptions): Promise<void> {
  const { frames } = await call(options);
  assert.deepEqual(
    frames.map((frame) => (frame.kind === 'refusal' ? decodeRefusal(frame.body) : frame.kind)),
    [refusal],
  );
  await assertUndisturbed();
}

test('refuses a client without a certificate', TIMEOUT, () => assertRefused('no-certificate', {}));

test('refuses a certificate from another CA', TIMEOUT, async () => {
  await assertRefused('other-authority', { credentials: await otherAuthority.issue(['charlie']) });
  assert.match(
    alice.transport.problems.charlie ?? '',
    /in the name of this peer was refused.*not signed by the cluster's CA/,
  );
});

test('refuses a short RSA key', TIMEOUT, async () => {
  await assertRefused('weak-key', {
    credentials: await cluster.authority.issue(['charlie'], { rsaBits: 1024 }),
    // Lower the client's security level, because newer versions of OpenSSL would not use such a key.
    ciphers: 'DEFAULT@SECLEVEL=0',
  });
});

test('refuses a certificate that has expired or is not valid yet', TIMEOUT, async () => {
  const expired = { notBefore: daysFromNow(-3), notAfter: daysFromNow(-1) };
  await assertRefused('expired', { credentials: await cluster.authority.issue(['charlie'], expired) });
  assert.match(alice.transport.problems.charlie ?? '', /has expired/);
  const early = { notBefore: daysFromNow(1), notAfter: daysFromNow(3) };
  await assertRefused('not-yet-valid', { credentials: await cluster.authority.issue(['charlie'], early) });
});

test('refuses a certificate that is valid for servers only', TIMEOUT, async () => {
  const credentials = await cluster.authority.issue(['charlie'], { usages: ['server'] });
  await assertRefused('purpose', { credentials });
});

test(
  'refuses a name that is not in the cluster, or that appears only as the common name',
  TIMEOUT,
  async () => {
    await assertRefused('no-name', { credentials: await cluster.authority.issue(['mallory']) });
    await assertRefused('no-name', {
      credentials: await cluster.authority.issue(['mallory'], { commonName: 'charlie' }),
    });
    await assertRefused('no-name', {
      credentials: await cluster.authority.issue([], { commonName: 'charlie' }),
    });
    await assertRefused('no-name', {
      credentials: await cluster.authority.issue(['*', '*.charlie', 'charlie.*']),
    });
    await assertRefused('no-name', { credentials: await cluster.authority.issue(['x, DNS:charlie, y']) });
  },
);

test('refuses a certificate with the names of two parties', TIMEOUT, async () => {
  await assertRefused('several-names', { credentials: await cluster.authority.issue(['charlie', 'bob']) });
  await assertRefused('several-names', { credentials: await cluster.authority.issue(['charlie', 'alice']) });
});

test("refuses a client that presents the listener's own certificate", TIMEOUT, () =>
  assertRefused('self', { credentials: cluster.credentials('alice') }),
);

test('refuses a hello that names another party than the certificate', TIMEOUT, () =>
  assertRefused('other-name', {
    credentials: cluster.credentials('charlie'),
    frames: [hello({ from: 'bob' })],
  }),
);

test('refuses a connection without the ALPN protocol of ecdsa-mpc', TIMEOUT, async () => {
  const credentials = cluster.credentials('charlie');
  // First, offer no ALPN protocol at all.
  await assertRefused('tls', { credentials, ALPNProtocols: [] });
  const { frames, error } = await call({ credentials, ALPNProtocols: ['h2'] });
  assert.deepEqual([frames, error], [[], 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL']);
  await assertUndisturbed();
});

test('refuses TLS 1.2', TIMEOUT, async () => {
  const { frames, error } = await call({
    credentials: cluster.credentials('charlie'),
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.2',
  });
  assert.deepEqual([frames, error], [[], 'ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION']);
  await assertUndisturbed();
});

test('a TLS session is never resumed', TIMEOUT, async () => {
  const credentials = cluster.credentials('charlie');
  const sessions: Buffer[] = [];
  const dial = async (session?: Buffer): Promise<boolean> => {
    const socket = connect({
      host: HOST,
      port: cluster.port('alice'),
      ALPNProtocols: [APPLICATION_PROTOCOL],
      rejectUnauthorized: false,
      ...credentials,
      ...(session === undefined ? {} : { session }),
    });
    socket.on('session', (ticket) => sessions.push(ticket));
    socket.on('error', () => {});
    await once(socket, 'secureConnect');
    const reused = socket.isSessionReused();
    for (const part of encodeFrame({ kind: 'refusal', body: Uint8Array.of(65) })) socket.write(part);
    socket.resume();
    await new Promise((resolve) => socket.once('close', resolve));
    return reused;
  };
  assert.equal(await dial(), false);
  assert.ok(sessions.length > 0, 'a session was offered');
  assert.equal(await dial(sessions[0]), false);
});

test('refuses invalid frames from a client with a valid certificate', TIMEOUT, async () => {
  const credentials = cluster.credentials('charlie');
  await assertRefused('malformed', { credentials, frames: [{ kind: 'hello', body: Uint8Array.of(0xff) }] });
  await assertRefused('malformed', {
    credentials,
    frames: [{ kind: 'hello', body: encode({ version: TRANSPORT_VERSION, from: 'charlie' }) }],
  });
  const header = Buffer.alloc(5);
  const headers = [
    [0xffffffff, 1],
    [4 * 1024 * 1024, 3],
    [100_000, 1],
    [7, 4],
    [0, 0],
  ] as const;
  for (const [announced, code] of headers) {
    header.writeUInt32BE(announced, 0);
    header.writeUInt8(code, 4);
    const { frames } = await call({ credentials, frames: [], raw: header });
    assert.deepEqual(frames, []);
  }
  await assertUndisturbed();
});

test(
  'refuses a party that skips or repeats a message, or acknowledges one that was never sent',
  TIMEOUT,
  async () => {
    const moved = await cluster.moved();
    const node = await TestNode.start(moved, 'alice');
    const lies: Frame[] = [
      { kind: 'message', number: 2, body: Uint8Array.of(1) },
      { kind: 'message', number: 0, body: Uint8Array.of(1) },
      { kind: 'ack', number: 1 },
    ];
    for (const lie of lies) {
      const { frames } = await call({
        port: moved.port('alice'),
        credentials: moved.credentials('charlie'),
        frames: [hello(), lie],
      });
      const refusal = frames.find((frame) => frame.kind === 'refusal');
      assert.equal(refusal && decodeRefusal(refusal.body), 'inconsistent');
      await node.until(() => node.transport.missing.includes('charlie'));
      assert.match(node.transport.problems.charlie ?? '', /left out or repeated/);
    }
    assert.deepEqual(node.received, []);
    await closeAll(node);
  },
);

test(
  "reports a refusal that follows the peer's hello, even if its reason is unknown to this version",
  TIMEOUT,
  async () => {
    const moved = await cluster.moved();
    const node = await TestNode.start(moved, 'alice');
    const cases = [
      [encodeRefusal('superseded'), `the peer refuses this party: ${REFUSALS.superseded}`],
      [
        new Uint8Array(Buffer.from('reason of the future')),
        'the peer refuses this party: for an unknown reason',
      ],
    ] as const;
    for (const [body, problem] of cases) {
      await call({
        port: moved.port('alice'),
        credentials: moved.credentials('charlie'),
        frames: [hello(), { kind: 'refusal', body }],
      });
      await node.until(() => node.transport.problems.charlie === `connection lost: ${problem}`);
    }
    assert.deepEqual(node.lost, []);
    await closeAll(node);
  },
);

test('closing drops unauthenticated connections that are still in their handshake', TIMEOUT, async () => {
  const moved = await cluster.moved();
  const node = await TestNode.start(moved, 'alice');
  const socket = connectTcp(moved.port('alice'), HOST);
  socket.on('error', () => {});
  socket.resume();
  await acceptedAt(moved.port('alice'));
  await closeAll(node);
  if (!socket.closed) await once(socket, 'close');
});

test('plain text, HTTP, garbage and a port scan do not affect other connections', TIMEOUT, async () => {
  for (const bytes of ['GET / HTTP/1.1\r\n\r\n', 'hello\n', '\x16\x03\x01\xff\xff garbage', '']) {
    const socket = connectTcp(cluster.port('alice'), HOST);
    socket.on('error', () => {});
    await once(socket, 'connect');
    socket.end(bytes);
    socket.resume();
    await new Promise((resolve) => socket.once('close', resolve));
  }
  await assertUndisturbed();
});

test('drops a stalled handshake after the time limit, both before and after TLS', TIMEOUT, async () => {
  const silent = connectTcp(cluster.port('alice'), HOST);
  silent.on('error', () => {});
  silent.resume();
  const half = connect({
    host: HOST,
    port: cluster.port('alice'),
    ALPNProtocols: [APPLICATION_PROTOCOL],
    rejectUnauthorized: false,
    ...cluster.credentials('charlie'),
  });
  half.on('error', () => {});
  half.resume();
  await Promise.all(
    [silent, half].map((socket: Socket) => new Promise((resolve) => socket.once('close', resolve))),
  );
  await assertUndisturbed();
});

test('a flood of a thousand connections keeps no party from connecting', TIMEOUT, async () => {
  const moved = await cluster.moved();
  const unauthenticated = 32;
  const limits = { handshakeMillis: 60_000, unauthenticated, pingMillis: 200 };
  const target = await TestNode.start(moved, 'alice', { limits });
  const early = await TestNode.start(moved, 'bob');
  await early.until(() => early.transport.missing.length === 1);
  const flood = Array.from({ length: 1000 }, () => {
    const socket = connectTcp(moved.port('alice'), HOST);
    socket.on('error', () => {});
    socket.resume();
    return socket;
  });
  const late = await TestNode.start(moved, 'charlie');
  await late.ready();
  for (const node of [early, late]) await node.send('alice', 'through the flood');
  await target.until(() => target.received.length === 2);
  await target.until(() => flood.filter((socket) => !socket.closed).length <= unauthenticated);
  assert.deepEqual(target.lost, []);
  await closeAll(target, early, late);
});

/** Starts alice and bob on new ports, with the given changes to their options. bob dials alice. */
async function pair(change: {
  alice?: NodeOptions;
  bob?: NodeOptions;
  parties?: TestCluster;
}): Promise<{ alice: TestNode; bob: TestNode }> {
  const moved = await (change.parties ?? cluster).moved();
  const nodes = {
    alice: await TestNode.start(moved, 'alice', change.alice),
    bob: await TestNode.start(moved, 'bob', change.bob),
  };
  return nodes;
}

test('an invalid certificate is reported on both sides, whichever side presents it', TIMEOUT, async () => {
  const expired = await cluster.authority.issue(['bob'], {
    notBefore: daysFromNow(-3),
    notAfter: daysFromNow(-1),
  });
  const aliceExpired = await cluster.authority.issue(['alice'], {
    notBefore: daysFromNow(-3),
    notAfter: daysFromNow(-1),
  });
  const cases = [
    {
      change: { bob: { credentials: expired } },
      atAlice: `a connection in the name of this peer was refused: ${REFUSALS.expired}`,
      atBob: refusalByPeer('expired'),
    },
    {
      change: { alice: { credentials: aliceExpired } },
      atAlice: refusalByPeer('expired'),
      atBob: refusalOfPeer('expired'),
    },
    {
      change: { alice: { credentials: cluster.credentials('charlie') } },
      atAlice: refusalByPeer('other-party'),
      atBob: refusalOfPeer('other-party'),
    },
    {
      change: { bob: { credentials: await otherAuthority.issue(['bob']), ca: otherAuthority.cert } },
      atAlice: `a connection in the name of this peer was refused: ${REFUSALS['other-authority']}`,
      atBob: refusalOfPeer('other-authority'),
    },
  ];
  for (const { change, atAlice, atBob } of cases) {
    const nodes = await pair(change);
    await nodes.alice.until(() => nodes.alice.transport.problems.bob === atAlice);
    await nodes.bob.until(() => nodes.bob.transport.problems.alice === atBob);
    await closeAll(nodes.alice, nodes.bob);
  }
});

test(
  'both sides refuse a certificate from an intermediate CA, even if its chain is presented',
  TIMEOUT,
  async () => {
    const company = await TestAuthority.create('company', 1);
    const department = await company.subAuthority('department');
    const ours = await TestCluster.create(['alice', 'bob'], company);
    for (const [liar, honest] of [
      ['alice', 'bob'],
      ['bob', 'alice'],
    ] as const) {
      const { cert, key } = await department.issue([liar]);
      const credentials = { cert: `${cert}\n${department.cert}`, key };
      const nodes = await pair({ parties: ours, [liar]: { credentials } });
      const problem = refusalByPeer('other-authority');
      await nodes[liar].until(() => nodes[liar].transport.problems[honest] === problem);
      assert.deepEqual(nodes[honest].links, []);
      await closeAll(nodes.alice, nodes.bob);
    }
  },
);

test('with a pinned fingerprint, accepts only that certificate', TIMEOUT, async () => {
  const moved = await cluster.moved();
  const pin = new X509Certificate(moved.credentials('bob').cert).fingerprint256;
  const withPin = (fingerprint: string) =>
    moved.parties().map((party) => (party.name === 'bob' ? { ...party, fingerprint } : party));
  const good = await TestNode.start(moved, 'alice', {
    parties: withPin(pin.replaceAll(':', '').toLowerCase()),
  });
  const first = await TestNode.start(moved, 'bob');
  await first.until(() => !first.transport.missing.includes('alice'));
  await closeAll(good, first);
  const strict = await TestNode.start(moved, 'alice', { parties: withPin(pin) });
  const another = await TestNode.start(moved, 'bob', { credentials: await moved.authority.issue(['bob']) });
  await another.until(() => another.transport.problems.alice === refusalByPeer('fingerprint'));
  await closeAll(strict, another);
});

test('the dialling side reports a server that is not a party', TIMEOUT, async () => {
  const moved = await cluster.moved();
  const echo = createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(
    moved.port('alice'),
    HOST,
  );
  await once(echo.unref(), 'listening');
  const node = await TestNode.start(moved, 'bob');
  await node.until(() =>
    /the server at this address is not a party: ERR_SSL/.test(node.transport.problems.alice ?? ''),
  );
  echo.close();
  await closeAll(node);
});

test('the dialling side times out if the server does not answer', TIMEOUT, async () => {
  const moved = await cluster.moved();
  const mute = createServer((socket) => socket.on('error', () => {})).listen(moved.port('alice'), HOST);
  await once(mute.unref(), 'listening');
  const node = await TestNode.start(moved, 'bob', { limits: { handshakeMillis: 200 } });
  await node.until(() => /no answer in 0.2 s/.test(node.transport.problems.alice ?? ''));
  mute.close();
  await closeAll(node);
});
