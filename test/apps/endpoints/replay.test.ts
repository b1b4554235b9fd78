// Tests that replaying a captured request with an AWS signature never produces a second signature, and that
// honest clients are not blocked.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { request } from 'node:http';
import { after, before, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { KMS } from '@aws-sdk/client-kms';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import type { RequestSignature } from '#src/apps/endpoints/http/authenticate.js';
import type { HttpServer } from '#src/apps/endpoints/http/http-server.js';
import { ReplayGuard } from '#src/apps/endpoints/http/replay.js';
import { serveApplications } from '#src/apps/endpoints/http/server.js';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { toHex } from '#src/core/bytes.js';
import { type Clock, systemClock } from '#src/core/clock.js';
import { MpcError } from '#src/core/errors.js';
import type { Status } from '#src/signer/api/schemas.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import { secretText } from '#src/signer/service/clients/clients.js';
import { ClientRequests } from '#src/signer/service/clients/requests.js';
import { freePort, HOST } from '../../signer/network/node.js';
import { openJournal } from '../../signer/storage/journal/journals.js';
import { TestClock } from '../../support/daemons/clock.js';
import { always, type Daemons, DaemonsWithKey } from '../../support/daemons/daemons.js';
import { heapBytes } from '../../support/secrets/collected.js';
import { FolderInMemory } from '../../support/storage/growing-folder.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
let daemons: Daemons;
let server: HttpServer;
let port: number;
let keyId: string;
let credentials: { accessKeyId: string; secretAccessKey: string };
/** How often bob was asked to sign. */
let asked = 0;
/** The clock that determines when the endpoint forgets the results of recent requests. */
const answersClock = new TestClock();
/** Shortens the one second that the KMS endpoint waits before it rejects a replay. */
const clock: Clock = {
  ...systemClock,
  after: (millis, act) => systemClock.after(millis === 1_000 ? 1 : millis, act),
};

async function serve(): Promise<void> {
  const alice = daemons.at('alice');
  const parts = { ...alice, context: { ...alice.context, clock }, approvals: alice.waiting };
  server = await serveApplications({
    address: { host: HOST, port, address: `${HOST}:${port}`, tls: false },
    context: {
      ...assembleService({ ...parts, status: async () => ({}) as Status }),
      requests: new ClientRequests(answersClock),
    },
    version: '0.0.0',
    log: () => {},
    failed: (error) => assert.fail(error),
  });
}

async function restart(): Promise<void> {
  await server.close();
  await daemons.restart('alice');
  await serve();
}

before(async () => {
  const made = await shared.make();
  daemons = made.daemons;
  keyId = toHex(made.sharing.keyId);
  const approval: Approval = (...request) => {
    asked += 1;
    return always(...request);
  };
  await daemons.start('bob', { approval });
  const { clients } = await daemons.start('alice');
  const client = clients.add({ name: 'shop', keys: [keyId], may: ['sign'] });
  credentials = { accessKeyId: client.accessKeyId, secretAccessKey: secretText(client.secret!) };
  port = await freePort();
  await serve();
});
after(async () => {
  await server.close();
  shared[Symbol.dispose]();
});

const uuidOf = (hex: string): string => hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

interface Answer {
  readonly status: number;
  readonly text: string;
}

/**
 * Builds and signs one HTTP request that asks for a signature of `text`. The returned function sends exactly
 * these bytes each time it is called.
 */
async function capture(endpoint: 'KMS' | 'HTTP', text: string, time: number): Promise<() => Promise<Answer>> {
  const message = Buffer.from(text).toString('base64');
  const [path, target, params] =
    endpoint === 'KMS'
      ? [
          '/',
          { 'x-amz-target': 'TrentService.Sign' },
          { KeyId: uuidOf(keyId), Message: message, SigningAlgorithm: 'ECDSA_SHA_256' },
        ]
      : ['/v1/sign', {}, { key: keyId, items: [{ message }] }];
  const body = JSON.stringify(params);
  const signer = new SignatureV4({ credentials, region: 'local', service: 'kms', sha256: Sha256 });
  const { headers } = await signer.sign(
    { method: 'POST', protocol: 'http:', hostname: HOST, path, headers: { host: HOST, ...target }, body },
    { signingDate: new Date(time) },
  );
  return () =>
    new Promise((resolve, reject) => {
      request({ method: 'POST', host: HOST, port, path, headers, agent: false }, async (response) =>
        resolve({ status: response.statusCode!, text: (await response.toArray()).join('') }),
      )
        .on('error', reject)
        .end(body);
    });
}

const began = Date.now();
let second = 0;
/** Returns a timestamp that is about `minutes` from now, in a second that no other request uses. */
const minutesOff = (minutes: number): number => began + 60_000 * minutes + 1_000 * second++;

for (const [endpoint, refusal] of [
  ['KMS', /ThrottlingException.*may have been carried out before/],
  ['HTTP', /FORBIDDEN.*may have been carried out before/],
] as const) {
  test(`${endpoint}: a captured request is not signed again after a restart, whatever the clock of its client`, async () => {
    const sends = await Promise.all(
      [-3, 3].map((off) => capture(endpoint, `${endpoint} ${off}`, minutesOff(off))),
    );
    const count = asked;
    for (const send of sends) {
      const [first, repeated] = await Promise.all([send(), send()]);
      assert.equal(first.status, 200, first.text);
      assert.deepEqual([repeated, await send()], [first, first]);
    }
    await restart();
    for (const send of sends) assert.match((await send()).text, refusal);
    assert.equal(asked, count + 2);
    // A client whose clock is behind can sign again immediately, although its timestamp is from before the
    // restart.
    assert.equal((await (await capture(endpoint, `${endpoint} anew`, minutesOff(-3)))()).status, 200);
  });

  test(`${endpoint}: a replayed retry is not signed after the first result has been forgotten`, async () => {
    const first = await (await capture(endpoint, `${endpoint} retried`, minutesOff(-2)))();
    const retry = await capture(endpoint, `${endpoint} retried`, minutesOff(-2));
    assert.deepEqual(await retry(), first);
    const count = asked;
    answersClock.pass(600_000);
    assert.match((await retry()).text, refusal);
    assert.equal(asked, count);
  });
}

test("AWS's own client gets its signature when its first attempt has a timestamp that was used before a restart", async () => {
  const now = Date.now();
  await (await capture('KMS', 'just before', now))();
  await restart();
  let attempts = 0;
  const kms = new KMS({ region: 'local', endpoint: `http://${HOST}:${port}`, credentials, maxAttempts: 2 });
  kms.middlewareStack.addRelativeTo(
    <A, R>(next: (args: A) => R) =>
      (args: A): R => {
        kms.config.systemClockOffset = now + (attempts++ === 0 ? 100 - (now % 1_000) : 1_000) - Date.now();
        return next(args);
      },
    { relation: 'after', toMiddleware: 'retryMiddleware' },
  );
  const { Signature } = await kms.sign({
    KeyId: uuidOf(keyId),
    Message: Buffer.from('hello'),
    SigningAlgorithm: 'ECDSA_SHA_256',
  });
  kms.destroy();
  assert.deepEqual([Signature !== undefined, attempts], [true, 2]);
});

/** Creates a guard that remembers at most `most` signatures, with an in-memory journal. */
function newGuard(most: number, synced = async (): Promise<void> => {}) {
  const clock = new TestClock();
  const journal = openJournal(new FolderInMemory().on({ write: (change) => change(), later: turn }), {
    clock,
  });
  after(() => journal[Symbol.dispose]());
  let changes = 0;
  journal.onChange = () => {
    changes += 1;
  };
  const start = clock.now().getTime();
  const signed = (n: number, second: number): RequestSignature => {
    const header = `${'x'.repeat(16_000)} ${String(n).padStart(64, '0')}`;
    return { signature: /\d+$/.exec(header)![0], time: new Date(start + 1_000 * second) };
  };
  return { guard: new ReplayGuard({ clock, journal, synced }, most), signed, changes: () => changes };
}

const REFUSED = { code: 'FORBIDDEN', message: /may have been carried out before/ };

test('a busy client causes one write per second, keeps no headers in memory, and does not evict other clients', async () => {
  const { guard, signed, changes } = newGuard(500);
  guard.use('bank', signed(0, 0));
  const before = await heapBytes();
  for (let n = 0; n < 1_000; n += 1) guard.use('shop', signed(n, Math.floor(n / 100)));
  assert.ok((await heapBytes()) - before < 2 * 2 ** 20);
  assert.equal(changes(), 11);
  for (const n of [0, 999]) assert.throws(() => guard.use('shop', signed(n, Math.floor(n / 100))), REFUSED);
  assert.throws(() => guard.use('shop', signed(1_000, 0)), REFUSED);
  guard.use('shop', signed(1_000, 9));
  guard.use('bank', signed(1, 0));
});

test('a call that created no request is evaluated again, and no response is sent before its timestamp is stored', async () => {
  let store = (): void => {};
  const { guard, signed } = newGuard(10, () => new Promise((resolve) => (store = resolve)));
  const once = (ask: () => Promise<{ id: string }>) => guard.once('shop', signed(1, 0), ask, () => undefined);
  await assert.rejects(
    once(() => Promise.reject(new MpcError('UNREACHABLE', 'no room'))),
    { code: 'UNREACHABLE' },
  );
  const answer = once(async () => ({ id: 'one' }));
  assert.equal(await Promise.race([answer, turn('waits')]), 'waits');
  store();
  assert.deepEqual(await answer, { id: 'one' });
  await assert.rejects(
    once(async () => ({ id: 'two' })),
    REFUSED,
  );
});
