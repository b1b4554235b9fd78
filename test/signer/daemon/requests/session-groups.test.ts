// Tests that requests for the same signers are signed in one session, while each keeps its own approval,
// audit records and result.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes, toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { RequestCaller } from '#src/signer/daemon/requests/own-request.js';
import type { RunContext } from '#src/signer/party/operation.js';
import { type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  hasPresignatures,
  recordsOf,
  type Signed,
  settled,
  signContent,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { itemOf } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

/** A request of alice that waits for its session. */
interface SubmittedRequest {
  id: string;
  readonly user: AbortController;
  readonly signed: Promise<Signed>;
}

/** Returns a list that collects the size of each session group that the daemon begins from now on. */
function sizesOf({ context }: TestDaemon): number[] {
  const sizes: number[] = [];
  const { post } = context;
  Object.assign(context, {
    post: (...message: Parameters<typeof post>) => {
      const [, subject, body] = message;
      if (subject === 'begin') sizes.push((body as { requests: readonly unknown[] }).requests.length);
      post(...message);
    },
  });
  return sizes;
}

/** Waits until `count` requests of this party are approved by all participants. */
const areApproved = ({ daemon }: TestDaemon, count: number): Promise<boolean> =>
  until(
    () => daemon.initiator.list().filter(({ waitingFor }) => waitingFor.length === 0).length === count,
    'all approvals',
  );

/** Submits `count` signing requests at alice, and holds them back until bob has approved all of them. */
async function askTogether(
  alice: TestDaemon,
  sharing: Sharing,
  count: number,
): Promise<readonly SubmittedRequest[]> {
  const { signal } = new AbortController();
  const lock = alice.context.locks.of(printId(sharing.keyId));
  await lock.reserve('the test', 'alice', signal);
  const all = Array.from({ length: count }, (): SubmittedRequest => {
    const message = randomBytes(20);
    const user = new AbortController();
    const content = signContent(sharing, { items: [itemOf(message)] });
    const caller: RequestCaller = {
      signal: user.signal,
      emit: (event) => {
        if (event.event === 'request') asked.id = event.id;
      },
    };
    const signed = alice.daemon.ask(content, caller).then(({ signatures }) => ({ message, signatures }));
    signed.catch(() => {});
    const asked = { id: '', user, signed };
    return asked;
  });
  await areApproved(alice, count);
  lock.release('the test');
  return all;
}

async function start(presignatures = 0): Promise<{
  readonly daemons: Daemons;
  readonly sharing: Sharing;
  readonly alice: TestDaemon;
  readonly bob: TestDaemon;
}> {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ presignatures });
  return { daemons, sharing, alice: daemons.at('alice'), bob: daemons.at('bob') };
}

test('waiting requests are signed in one session, and each has its own audit records', async () => {
  const { daemons, sharing, alice } = await start();
  const sizes = sizesOf(alice);
  const asked = await askTogether(alice, sharing, 10);
  for (const { signed } of asked) assertSigned(sharing, await signed);
  assert.deepEqual(sizes, [10]);
  for (const self of ['alice', 'bob']) {
    await until(() => recordsOf(daemons, self, 'done').length === 10, `the records of ${self}`);
    for (const [i, line] of recordsOf(daemons, self, 'signing').entries()) {
      const { id, digests, presignatures } = JSON.parse(line);
      assert.deepEqual([id, digests.length, presignatures.length], [asked[i]!.id, 1, 1]);
    }
  }
  await assertAgreement(daemons);
});

test('requests use ready presignatures while further presignatures are being created', async () => {
  let isHeld = false;
  const { daemons, sharing } = await shared.make((_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return isHeld && frame.kind === 'round' && frame.step === 'presign' ? [] : undefined;
  });
  await daemons.startAll({ presignatures: 4 });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const kind = { keyId: sharing.keyId, quorum: ['alice', 'bob'] };
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  await hasPresignatures(alice, kind, 4);
  isHeld = true;
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  const isMaking = () => bob.context.running.list().some(({ operation }) => operation === 'presign');
  await until(isMaking, 'the making of others');
  const signal = AbortSignal.timeout(20_000);
  assertSigned(sharing, await ask(daemons, 'alice', sharing, { signal }));
  assert.ok(isMaking());
});

test('while one session signs, the next one creates its presignatures', async (context) => {
  const { daemons, sharing } = await start();
  const { run } = sign;
  let presigned = 0;
  context.mock.method(sign, 'run', (given: RunContext, request: SignRequest) => {
    // Only the initiator has this callback, so bob runs unchanged.
    if (given.presigned === undefined) return run.call(sign, given, request);
    const told: Pick<RunContext, 'presigned' | 'gate'> = {
      presigned: () => {
        presigned += 1;
        given.presigned?.();
      },
      gate: async (facts) => {
        await until(() => presigned === 2, 'the presignatures of the other session');
        await given.gate(facts);
      },
    };
    return run.call(sign, { ...given, ...told }, request);
  });
  const first = ask(daemons, 'alice', sharing);
  await until(() => presigned === 1, 'the first presignature');
  for (const signed of [first, ask(daemons, 'alice', sharing)]) assertSigned(sharing, await signed);
});

test('requests that arrive during a session are signed together in the next one', async (context) => {
  const { daemons, sharing, alice } = await start();
  const sizes = sizesOf(alice);
  const { run } = sign;
  const asked = [ask(daemons, 'alice', sharing)];
  let gathered: Promise<unknown> | undefined;
  context.mock.method(sign, 'run', async (...given: Parameters<typeof run>) => {
    if (gathered === undefined) {
      for (let more = 0; more < 4; more += 1) asked.push(ask(daemons, 'alice', sharing));
      gathered = areApproved(alice, 5);
    }
    await gathered;
    return await run.apply(sign, given);
  });
  await asked[0];
  for (const signed of asked) assertSigned(sharing, await signed);
  assert.deepEqual(sizes, [1, 4]);
});

test('a session signs as many requests as there are ready presignatures', async () => {
  const { daemons, sharing, alice } = await start(4);
  const { keyId } = sharing;
  const kind = { keyId, quorum: ['alice', 'bob'] };
  alice.context.pool.want(kind);
  alice.daemon.linkUp('bob');
  await hasPresignatures(alice, kind, 4);
  const sizes = sizesOf(alice);
  for (const { signed } of await askTogether(alice, sharing, 7)) assertSigned(sharing, await signed);
  assert.equal(sizes[0], 4);
  assert.equal(
    sizes.reduce((sum, size) => sum + size, 0),
    7,
  );
  await assertAgreement(daemons);
});

test('the pool is not refilled while a request is about to be signed', async (context) => {
  const { daemons, sharing, alice } = await start(4);
  // Wait until the daemons are idle, because a new connection also triggers a refill.
  await settled();
  const { pool, locks } = alice.context;
  const lock = locks.of(printId(sharing.keyId));
  await lock.reserve('the test', 'alice', new AbortController().signal);
  const signed = ask(daemons, 'alice', sharing);
  await areApproved(alice, 1);
  await settled();
  const turns = context.mock.method(pool, 'turnOf');
  // This makes the daemon check whether a pool needs a refill.
  alice.daemon.linkUp('bob');
  assert.equal(turns.mock.callCount(), 0);
  lock.release('the test');
  assertSigned(sharing, await signed);
  await hasPresignatures(alice, { keyId: sharing.keyId, quorum: ['alice', 'bob'] }, 4);
});

test('a pool that has run empty is refilled while requests are being signed', async (context) => {
  const { daemons, sharing, alice } = await start(64);
  const { run } = sign;
  const kind = { keyId: sharing.keyId, quorum: ['alice', 'bob'] };
  const { pool } = alice.context;
  context.mock.method(sign, 'run', async (...given: Parameters<typeof run>) => {
    await until(() => pool.level(kind) > 32, 'the second batch');
    return await run.apply(sign, given);
  });
  await settled();
  // Hold back the first batch of presignatures until a request is waiting for it.
  pool.want(kind);
  const turn = await pool.turnOf(kind).enter(new AbortController().signal);
  alice.daemon.linkUp('bob');
  const signed = ask(daemons, 'alice', sharing);
  await until(() => pool.hasRunDry(kind), 'a request that finds no presignature');
  turn[Symbol.dispose]();
  assertSigned(sharing, await signed);
});

test('an unapproved request does not block other requests', async (context) => {
  const { daemons, sharing, alice } = await start();
  const { initiator } = alice.daemon;
  // Freeze the clock, so that the first request always counts as just created, and drop its approval.
  context.mock.method(alice.context.clock, 'millis', () => 0);
  context.mock.method(initiator.answers, 'answer', () => {}, { times: 1 });
  const user = new AbortController();
  const waiting = ask(daemons, 'alice', sharing, { signal: user.signal });
  assertSigned(sharing, await ask(daemons, 'alice', sharing, { signal: AbortSignal.timeout(20_000) }));
  user.abort(new MpcError('INTERRUPTED', 'the user has gone'));
  assert.equal((await failure(waiting)).code, 'INTERRUPTED');
});

test('if a signer refuses one request of a session group, only that request fails', async (context) => {
  const { daemons, sharing, alice, bob } = await start();
  const sizes = sizesOf(alice);
  let refused = '';
  const { participants } = sign;
  context.mock.method(sign, 'participants', (...[content, party]: Parameters<typeof participants>) => {
    const open = bob.daemon.participant.find(refused);
    if (open?.isRunning && open.request.content === content) throw new MpcError('DISAGREEMENT', 'not today');
    return participants(content, party);
  });
  const asking = askTogether(alice, sharing, 8);
  await until(() => bob.daemon.participant.list().length === 8, 'all requests');
  refused = bob.daemon.participant.list()[5]!.request.id;
  const asked = await asking;
  for (const { id, signed } of asked)
    if (id === refused) assert.match((await failure(signed)).message, /not today/);
    else assertSigned(sharing, await signed);
  assert.equal(sizes[0], 8);
  for (const self of ['alice', 'bob']) assert.equal(recordsOf(daemons, self, 'signing').length, 7);
  await assertAgreement(daemons);
});

test('a request that is cancelled before partial signatures are released is not signed, but the others are', async (context) => {
  const { daemons, sharing, alice } = await start();
  const { run } = sign;
  let begun = () => {};
  const running = new Promise<void>((resolve) => {
    begun = resolve;
  });
  context.mock.method(sign, 'run', async (...given: Parameters<typeof run>) => {
    begun();
    return await run.apply(sign, given);
  });
  const [gone, ...others] = (await askTogether(alice, sharing, 5)) as [
    SubmittedRequest,
    ...SubmittedRequest[],
  ];
  await running;
  gone.user.abort(new MpcError('INTERRUPTED', 'the user has gone'));
  assert.equal((await failure(gone.signed)).message, 'the user has gone');
  for (const { signed } of others) assertSigned(sharing, await signed);
  assert.ok(recordsOf(daemons, 'bob', 'signing').every((line) => !line.includes(gone.id)));
  await assertAgreement(daemons);
});

test('`begin` is sent before the session is prepared, and a caller can cancel in between', async (context) => {
  const { daemons, sharing, alice } = await start();
  const { post, running } = alice.context;
  const begun = new Promise<void>((resolve) => {
    context.mock.method(alice.context, 'post', (...message: Parameters<typeof post>) => {
      post(...message);
      if (message[1] === 'begin') resolve();
    });
  });
  const [gone, other] = (await askTogether(alice, sharing, 2)) as [SubmittedRequest, SubmittedRequest];
  await begun;
  assert.ok(running.isIdle);
  gone.user.abort(new MpcError('INTERRUPTED', 'the user has gone'));
  assert.equal((await failure(gone.signed)).message, 'the user has gone');
  assertSigned(sharing, await other.signed);
  assert.ok(recordsOf(daemons, 'bob', 'signing').every((line) => !line.includes(gone.id)));
  await assertAgreement(daemons);
});

test('a cancellation after partial signatures are released does not stop the session', async (context) => {
  const { daemons, sharing, alice } = await start();
  const { run } = sign;
  const gone: SubmittedRequest[] = [];
  context.mock.method(sign, 'run', (given: RunContext, request: SignRequest) => {
    const gate: RunContext['gate'] = async (facts) => {
      await given.gate(facts);
      for (const { user } of gone) user.abort(new MpcError('INTERRUPTED', 'the user has gone'));
    };
    return run.call(sign, { ...given, gate }, request);
  });
  const asking = askTogether(alice, sharing, 5);
  void asking.then(([first]) => gone.push(first!));
  const asked = await asking;
  for (const { signed } of asked) assertSigned(sharing, await signed);
  await until(() => recordsOf(daemons, 'bob', 'done').length === 5, 'the end at bob');
  await assertAgreement(daemons);
});

test('refuses a session group with different receivers, a duplicate request, or more than 64 signatures', async () => {
  const { daemons, sharing, bob } = await start();
  const alice = daemons.at('alice');
  const contents = [
    signContent(sharing),
    signContent(sharing, { receivers: ['bob'] }),
    signContent(sharing, { items: Array.from({ length: 64 }, () => itemOf(randomBytes(8))) }),
  ];
  for (const content of contents) alice.context.post('bob', 'request', { content });
  const list = () => bob.daemon.participant.list();
  await until(() => list().filter(({ isApproved }) => isApproved).length === 3, 'the approvals');
  const [one, other, many] = list().map(({ request }) => fromHex(request.id)!) as [
    Uint8Array,
    Uint8Array,
    Uint8Array,
  ];
  const refusals: string[] = [];
  const { post } = bob.context;
  Object.assign(bob.context, {
    post: (...message: Parameters<typeof post>) => {
      if (message[1] === 'failed') refusals.push((message[2] as { reason: string }).reason);
    },
  });
  for (const [i, ids] of [
    [one, other],
    [one, one],
    [one, many],
  ].entries()) {
    const requests = ids.map((id) => ({ id, attempt: i + 1 }));
    await bob.daemon.participant.begin('alice', { requests, exclusive: false, presignatures: [] });
    assert.deepEqual(bob.context.running.list(), [], toHex(ids[1]!));
  }
  assert.deepEqual(
    refusals.map((reason) => /no session can serve|later attempt/.exec(reason)?.[0]),
    ['no session can serve', 'later attempt', 'no session can serve'],
  );
});
