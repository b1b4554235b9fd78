// The multiplication by oblivious transfer as the protocol uses it: its pairwise setup, the encoding of its
// messages, and what happens to the setup after a failed check. Its arithmetic is tested in
// ot-transfers.test.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { bigintToBytes, concatBytes, equalBytes, randomBytes, Secret } from '#src/core/bytes.js';
import { bytesField, decodeAs, encodeAs, UndecodableError } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { type Curve, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { WorkerPool } from '#src/mpc/protocol/compute/pool.js';
import type {
  MultiplicationSetup,
  Opened,
  ScalarPair,
  Use,
} from '#src/mpc/protocol/multiplication/multiplication.js';
import { type OtSetup, otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import type { OtContext } from '#src/mpc/protocol/multiplication/ot-base.js';
import type { Extension } from '#src/mpc/protocol/multiplication/ot-extension.js';
import { presign, presignRounds } from '#src/mpc/protocol/presign.js';
import { sharingState } from '#src/mpc/protocol/refresh.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Compute, Run } from '#src/mpc/protocol/session/run.js';
import type { PairwiseSetup } from '#src/mpc/protocol/setup.js';
import {
  MemoryCluster,
  outcomeOf,
  runParties,
  type TestParty,
  testParty,
  valuesOf,
} from '../../../support/protocol/memory-network.js';
import { bit, naiveOpen, naiveRespond, otSetups } from '../../../support/protocol/ot.js';
import { assertProducts } from '../../../support/protocol/products.js';
import { keygenAt, setUpAt } from '../../../support/protocol/protocols.js';
import { until } from '../../../support/until.js';

const curve = curveByName('P-256');
const compute = inlineCompute(randomBytes);
const scalar = (of: Curve = curve) => of.randomScalar(randomBytes);
const INPUTS: readonly ScalarPair[] = [[scalar(), scalar()]];

interface UseOptions {
  readonly sid?: Uint8Array;
  readonly compute?: Compute;
  readonly signal?: AbortSignal;
}

/** A use by `self` with `peer`, with only the parts of a run that it needs. */
function use(self: string, peer: string, options: UseOptions = {}): Use {
  const { sid = new Uint8Array(32), ...others } = options;
  const run = { self, sid, random: randomBytes, compute, signal: new AbortController().signal, ...others };
  return { run: run as unknown as Run, step: 'presign', sids: [sid], peer };
}

const contextOf = (receiver: string, sender: string, sid: Uint8Array = new Uint8Array(32)): OtContext => ({
  sid,
  step: 'presign',
  curve: 'P-256',
  receiver,
  sender,
});

/** Fresh pairwise setups of alice, bob and charlie; `using` wipes them. */
function fresh() {
  const { keys, setups } = otSetups(curve, ['alice', 'bob', 'charlie']);
  const at = (name: string): OtSetup => setups.get(name)!;
  const dispose = () => {
    for (const setup of setups.values()) setup[Symbol.dispose]();
  };
  return {
    alice: at('alice'),
    bob: at('bob'),
    /** Keys of the pair whose receiver is alice and whose sender is bob. */
    pair: keys.get('alice bob')!,
    [Symbol.dispose]: dispose,
  };
}

/** Three products at once by alice, the receiver, and bob. */
async function multiply(of: Curve, receiver: MultiplicationSetup, sender: MultiplicationSetup) {
  const inputs = [0, 1, 2].map((): ScalarPair => [scalar(of), scalar(of)]);
  const sids = inputs.map(() => randomBytes(32));
  const [atAlice, atBob] = [
    { ...use('alice', 'bob'), sids },
    { ...use('bob', 'alice'), sids },
  ];
  const opened = await receiver.open(atAlice);
  const answer = await sender.respond(atBob, opened.message1, inputs);
  const d = (await receiver.finish(atAlice, opened, answer!.message2))();
  assertProducts(of, inputs, opened.chi, answer!.c(), d);
}

/** A first message of alice to bob that is refused if and only if Δ has bit i. */
const testing = (i: number, pair: ReturnType<typeof fresh>['pair'], sid?: Uint8Array): Extension =>
  naiveOpen(contextOf('alice', 'bob', sid), pair, (column) => (column === i ? 1n : 0n)).message1;

const withBit = (delta: Uint8Array, value: number): number[] =>
  [...new Array(128).keys()].filter((i) => bit(delta, i) === value);

const NAMES = z.array(z.string());
/** The schema of message 2, but with any 32 bytes as a scalar. */
const UNCHECKED = z.array(
  z.strictObject({ a: bytesField(32 * 1368), eta: bytesField(32), mu: bytesField(32) }),
);

const VOID = {
  code: 'PROTOCOL',
  culprits: ['alice'],
  message: /^alice broke the protocol: .* invalidates the pairwise setup$/,
};

for (const name of ['P-256', 'secp256k1'] as const) {
  test(`${name}: setup in threads, then products in both directions, also after save and restore`, async () => {
    const of = curveByName(name);
    const multiplication = otMultiplication(of);
    const before = Secret.live;
    const pool = new WorkerPool(2);
    try {
      const names = name === 'P-256' ? ['alice', 'bob', 'charlie'] : ['alice', 'bob'];
      const setups = valuesOf(
        await runParties(names, (party) => setUpAt(party, multiplication), { compute: pool.compute }),
      );
      const [alice, bob] = setups.map((setup) => setup.multiplication);
      await multiply(of, alice!, bob!);
      const saved = alice!.save();
      const restored = multiplication.restore(saved);
      using again = restored.save();
      assert.ok(equalBytes(saved.bytes, again.bytes));
      saved.dispose();
      await multiply(of, restored, bob!);
      const opened = await bob!.open(use('bob', 'alice'));
      const answer = await restored.respond(use('alice', 'bob'), opened.message1, INPUTS);
      answer!.c();
      assert.ok((await bob!.finish(use('bob', 'alice'), opened, answer!.message2))());
      for (const setup of setups) setup[Symbol.dispose]();
      restored[Symbol.dispose]();
    } finally {
      await pool.close();
    }
    assert.equal(Secret.live, before);
  });
}

test('a damaged pairwise setup is not restored', () => {
  using setups = fresh();
  using saved = setups.alice.save();
  const { bytes } = saved;
  const multiplication = otMultiplication(curve);
  const before = Secret.live;
  const one = bytes.length - 1;
  for (const damaged of [
    bytes.slice(0, one),
    Uint8Array.of(...bytes, 0),
    bytes.slice(1),
    bytes.slice(6224),
    new Uint8Array(0),
    new Uint8Array(6224),
    concatBytes(bytes.subarray(0, 6224), bytes),
    concatBytes(bytes.subarray(0, 12448), encodeAs(NAMES, ['bob', 'bob'])),
  ]) {
    using secret = Secret.own(damaged);
    assert.throws(() => multiplication.restore(secret), { code: 'FILE' });
  }
  assert.equal(Secret.live, before);
});

test('both messages can be encoded within their limit; wrong lengths and scalars ≥ q are refused', async () => {
  using setups = fresh();
  const { message1, message2, maxBytes } = otMultiplication(curve).messages(1);
  const opened = await setups.alice.open(use('alice', 'bob'));
  const answer = await setups.bob.respond(use('bob', 'alice'), opened.message1, INPUTS);
  for (const [schema, message] of [
    [message1, opened.message1],
    [message2, answer!.message2],
  ] as const) {
    const bytes = encodeAs(schema, message);
    assert.ok(bytes.length <= maxBytes);
    assert.deepEqual(decodeAs(schema, bytes, maxBytes), message);
    const [first] = [message].flat();
    for (const [field, value] of Object.entries(first as Record<string, unknown>)) {
      if (!(value instanceof Uint8Array)) continue;
      for (const wrong of [value.subarray(1), Uint8Array.of(...value, 0)]) {
        const changed = { ...(first as object), [field]: wrong };
        assert.throws(() => encodeAs(schema, Array.isArray(message) ? [changed] : changed));
      }
    }
  }
  const correction = answer!.message2[0]!;
  assert.throws(() => encodeAs(message2, [correction, correction]));
  const withScalar = (at: number | 'eta', value: bigint) => {
    const a = Uint8Array.from(correction.a);
    const eta = curve.scalarBytes(correction.eta);
    if (at === 'eta') eta.set(bigintToBytes(value, 32));
    else a.set(bigintToBytes(value, 32), 32 * at);
    return encodeAs(UNCHECKED, [{ ...correction, a, eta }]);
  };
  for (const at of [0, 1, 1367, 'eta'] as const) {
    decodeAs(message2, withScalar(at, curve.q - 1n), maxBytes);
    for (const value of [curve.q, curve.q + 1n, 2n ** 256n - 1n])
      assert.throws(() => decodeAs(message2, withScalar(at, value), maxBytes), UndecodableError);
  }
});

test('a first message that fails its check invalidates the setup: first it is erased, then all its sessions end', async () => {
  using setups = fresh();
  const { alice, bob, pair } = setups;
  const before = Secret.live;
  const waiting = await bob.open(use('bob', 'charlie'));
  const order: string[] = [];
  bob.beforeVoid = () => order.push(`stored ${bob.voided.aborted}`);
  bob.voided.addEventListener('abort', () => order.push('ended'));
  const [i] = withBit(pair.delta, 1);
  const refused = bob.respond(use('bob', 'alice'), testing(i!, pair), INPUTS);
  assert.equal(await refused.finally(() => order.push('told')), undefined);
  assert.deepEqual(order, ['stored false', 'ended', 'told']);
  const { code, culprits, message } = bob.voided.reason as MpcError;
  assert.deepEqual([code, culprits], [VOID.code, VOID.culprits]);
  assert.match(message, VOID.message);

  const opened = await alice.open(use('alice', 'bob'));
  await assert.rejects(bob.respond(use('bob', 'alice'), opened.message1, INPUTS), VOID);
  await assert.rejects(bob.open(use('bob', 'charlie')), VOID);
  await assert.rejects(bob.finish(use('bob', 'charlie'), waiting, {}), VOID);
  assert.throws(() => bob.save(), VOID);
  // Bob's two secrets are gone, and alice has one more.
  assert.equal(Secret.live, before - 2 + 1);
});

test('a second message that fails its check invalidates the setup', async () => {
  using setups = fresh();
  const { alice, bob } = setups;
  let stored = 0;
  bob.beforeVoid = () => {
    stored += 1;
  };
  const opened = await bob.open(use('bob', 'alice'));
  const answer = await alice.respond(use('alice', 'bob'), opened.message1, INPUTS);
  const correction = answer!.message2[0]!;
  const changed = { ...correction, eta: curve.mod(correction.eta + 1n) };
  const verdict = await bob.finish(use('bob', 'alice'), opened, [changed]);
  assert.ok(!bob.voided.aborted, 'the verdict is drawn when it is asked for');
  assert.equal(verdict(), undefined);
  assert.equal(stored, 1);
  await assert.rejects(bob.open(use('bob', 'charlie')), VOID);
});

test('no answer fits another place in its batch', async () => {
  const sids = [randomBytes(32), randomBytes(32)];
  const inputs: ScalarPair[] = [
    [1n, 2n],
    [1n, 2n],
  ];
  for (const places of [
    [1, 0],
    [0, 0],
  ]) {
    using setups = fresh();
    const opened = await setups.alice.open({ ...use('alice', 'bob'), sids });
    const answer = await setups.bob.respond({ ...use('bob', 'alice'), sids }, opened.message1, inputs);
    const message2 = places.map((b) => answer!.message2[b]!);
    const verdict = await setups.alice.finish({ ...use('alice', 'bob'), sids }, opened, message2);
    assert.equal(verdict(), undefined);
    assert.ok(setups.alice.voided.aborted);
  }
});

test('the products of a batch are bound to the sid of their presignature', async () => {
  using setups = fresh();
  const [first, second, other] = [randomBytes(32), randomBytes(32), randomBytes(32)];
  const atAlice = { ...use('alice', 'bob'), sids: [first, second] };
  const opened = await setups.alice.open(atAlice);
  const atBob = { ...use('bob', 'alice'), sids: [first, other] };
  const answer = await setups.bob.respond(atBob, opened.message1, [...INPUTS, ...INPUTS]);
  answer!.c();
  assert.equal((await setups.alice.finish(atAlice, opened, answer!.message2))(), undefined);
});

test('an invalidated setup that cannot be erased is not used either, and the error says so', async () => {
  using setups = fresh();
  const { bob, pair } = setups;
  bob.beforeVoid = () => {
    throw new MpcError('FILE', 'the disk is gone');
  };
  const [i] = withBit(pair.delta, 1);
  assert.equal(await bob.respond(use('bob', 'alice'), testing(i!, pair), INPUTS), undefined);
  await assert.rejects(bob.open(use('bob', 'charlie')), {
    ...VOID,
    hint: /erasing it failed: the disk is gone$/,
  });
});

test('a peer that tests a bit of Δ in each of many uses gets no answer after the first failed check', async () => {
  for (const order of ['as they come', 'the other way round']) {
    using setups = fresh();
    const { bob, pair } = setups;
    const live = Secret.live;
    // Holds back the results of jobs until the test releases them.
    const pending: (() => void)[] = [];
    const held: Compute = async (job, input) => {
      const output = await compute(job, input);
      await new Promise<void>((resolve) => pending.push(resolve));
      return output;
    };
    const [ones, zeros] = [withBit(pair.delta, 1), withBit(pair.delta, 0)];
    const bits = [zeros[0]!, zeros[1]!, ones[0]!, zeros[2]!, ones[1]!, zeros[3]!];
    const answers = bits.map((i) => {
      const sid = randomBytes(32);
      return outcomeOf(
        bob.respond(use('bob', 'alice', { sid, compute: held }), testing(i, pair, sid), INPUTS),
      );
    });
    await until(() => pending.length === bits.length, 'all answers in the making');
    if (order !== 'as they come') pending.reverse();
    for (const letGo of pending) letGo();
    const seen = (await Promise.all(answers)).map((outcome) =>
      'error' in outcome
        ? outcome.error.culprits.join()
        : outcome.value === undefined
          ? 'refused'
          : 'answered',
    );
    const expected =
      order === 'as they come'
        ? ['answered', 'answered', 'refused', 'alice', 'alice', 'alice']
        : ['alice', 'alice', 'alice', 'alice', 'refused', 'answered'];
    assert.deepEqual(seen, expected);
    // Nothing is left of bob's setup. Each answer holds a secret.
    assert.equal(Secret.live, live - 2 + seen.filter((end) => end === 'answered').length);
  }
});

test('opening a setup fails if the setup is invalidated at the same time', async () => {
  using setups = fresh();
  const { bob, pair } = setups;
  const before = Secret.live;
  let letGo = () => {};
  const held: Compute = async (job, input) => {
    const output = await compute(job, input);
    await new Promise<void>((resolve) => {
      letGo = resolve;
    });
    return output;
  };
  const opened = bob.open(use('bob', 'charlie', { compute: held }));
  const [i] = withBit(pair.delta, 1);
  assert.equal(await bob.respond(use('bob', 'alice'), testing(i!, pair), INPUTS), undefined);
  letGo();
  await assert.rejects(opened, VOID);
  assert.equal(Secret.live, before - 2);
});

test('a first message from another session, step or pair is refused, and invalidates the setup', async () => {
  const cases: ((opened: Opened, bob: OtSetup) => Promise<unknown>)[] = [
    ({ message1 }, bob) => bob.respond(use('bob', 'alice', { sid: randomBytes(32) }), message1, INPUTS),
    ({ message1 }, bob) => bob.respond({ ...use('bob', 'alice'), step: 'another' }, message1, INPUTS),
    ({ message1 }, bob) => bob.respond(use('bob', 'charlie'), message1, INPUTS),
  ];
  for (const respond of cases) {
    using setups = fresh();
    const opened = await setups.alice.open(use('alice', 'bob'));
    assert.equal(await respond(opened, setups.bob), undefined);
    assert.ok(setups.bob.voided.aborted);
  }
});

test('the receiver’s state is used once, and is wiped when its session fails or the setup is disposed', async () => {
  using setups = fresh();
  const { alice, bob } = setups;
  const before = Secret.live;
  const opened = await alice.open(use('alice', 'bob'));
  const answer = await bob.respond(use('bob', 'alice'), opened.message1, INPUTS);
  answer!.c();
  assert.ok((await alice.finish(use('alice', 'bob'), opened, answer!.message2))());
  await assert.rejects(alice.finish(use('alice', 'bob'), opened, answer!.message2), { code: 'BUG' });
  assert.equal(Secret.live, before);

  const session = new AbortController();
  await alice.open(use('alice', 'bob', { signal: session.signal }));
  assert.equal(Secret.live, before + 1);
  session.abort(new MpcError('INTERRUPTED', 'over'));
  assert.equal(Secret.live, before);

  await alice.open(use('alice', 'charlie'));
  alice[Symbol.dispose]();
  assert.equal(Secret.live, before - 2);
});

test('the receiver accepts an answer of the naive sender', async () => {
  using setups = fresh();
  const { alice, pair } = setups;
  const opened = await alice.open(use('alice', 'bob'));
  const answer = naiveRespond(contextOf('alice', 'bob'), pair, opened.message1 as Extension, INPUTS[0]!);
  const d = (await alice.finish(use('alice', 'bob'), opened, [answer.message2]))();
  assertProducts(curve, INPUTS, opened.chi, [answer.c], d);
  assert.ok(!alice.voided.aborted);
});

/** Presigning by alice and mallory on one pairwise setup. */
async function presigning() {
  const parties = ['alice', 'mallory'];
  const policy = parsePolicy({ and: parties }, parties);
  const multiplication = otMultiplication(curve);
  const { keys, setups } = otSetups(curve, parties);
  const pair = keys.get('mallory alice')!;
  const { delta } = pair;
  const alice = setups.get('alice')!;
  const seed = randomBytes(32);
  const shares = valuesOf(await runParties(parties, (party) => keygenAt(party, curve, policy)));
  const pairwise = (self: string, state: MultiplicationSetup): PairwiseSetup => ({
    sid: new Uint8Array(32),
    parties,
    seeds: new Map(parties.filter((name) => name !== self).map((peer) => [peer, Secret.own(seed.slice())])),
    multiplication: state,
    [Symbol.dispose]: () => {},
  });
  /** mallory's setup, whose first messages have one column that does not fit. */
  const cheating = (i: number): MultiplicationSetup => {
    const honest = setups.get('mallory')!;
    return Object.assign(Object.create(honest) as MultiplicationSetup, {
      open: async ({ run }: Use) => {
        const { message1, chi } = naiveOpen(contextOf('mallory', 'alice', run.sid), pair, (column) =>
          column === i ? 1n : 0n,
        );
        return { message1, chi: [chi] };
      },
      respond: honest.respond.bind(honest),
    });
  };
  const session = (party: TestParty, k: number, state: MultiplicationSetup, signals: AbortSignal[]) => {
    const share = shares[parties.indexOf(party.self)]!;
    const input = { ...sharingState(share, pairwise(party.self, state)), multiplication };
    const rounds = Object.values(presignRounds(multiplication, 1));
    const signal = AbortSignal.any([...signals, AbortSignal.timeout(60_000)]);
    return party.session({ operation: `presign ${k}`, rounds, signal }, (run) => presign(run, input));
  };
  return { parties, alice, delta, cheating, session };
}

test('all presigning sessions on a setup end when it is invalidated, and none sends an answer afterwards', async () => {
  const { parties, alice, delta, cheating, session } = await presigning();
  // The bit of Δ that mallory tests in each session. The third test fails.
  const bits = [0, 0, 1, 0, 1, 0].map((value, k) => withBit(delta, value)[k]!);
  const opened = new Map<string, number>();
  let released = 0;
  let releasedAfter = 0;
  const cluster = new MemoryCluster(parties, (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from !== 'alice' || frame.kind !== 'round' || frame.round !== 'open') return undefined;
    opened.set(frame.operation, (opened.get(frame.operation) ?? 0) + 1);
    released += 1;
    if (alice.voided.aborted) releasedAfter += 1;
    return undefined;
  });
  const [honest, mallory] = parties.map((name) => testParty(cluster, name));
  const outcomes = await Promise.all(
    bits.flatMap((i, k) => [
      outcomeOf(session(honest!, k, alice, [alice.voided])),
      outcomeOf(session(mallory!, k, cheating(i), [])),
    ]),
  );
  assert.ok(alice.voided.aborted);
  assert.equal(releasedAfter, 0);
  assert.ok(released < bits.length);
  for (const [k, outcome] of outcomes.entries()) {
    if (k % 2 === 1) continue;
    assert.ok('error' in outcome, `session ${k / 2} has ended well`);
    const { code, culprits } = outcome.error;
    assert.deepEqual([code, culprits], ['PROTOCOL', ['mallory']]);
  }
});

test('a first message that fails its check invalidates the setup even if its session has ended', async () => {
  const { parties, alice, delta, cheating, session } = await presigning();
  const ending = new AbortController();
  const pool = new WorkerPool(1);
  const leaving: Compute = (job, input, options) => {
    const output = pool.compute(job, input, options);
    if (job.name === 'ot respond') ending.abort(new MpcError('INTERRUPTED', 'over'));
    return output;
  };
  const cluster = new MemoryCluster(parties);
  const honest = testParty(cluster, 'alice', { compute: leaving });
  const [i] = withBit(delta, 1);
  try {
    const [outcome] = await Promise.all([
      outcomeOf(session(honest, 0, alice, [alice.voided, ending.signal])),
      outcomeOf(session(testParty(cluster, 'mallory'), 0, cheating(i!), [])),
    ]);
    assert.ok('error' in outcome);
    assert.equal(outcome.error.code, 'INTERRUPTED');
    assert.ok(alice.voided.aborted);
  } finally {
    await pool.close();
  }
});
