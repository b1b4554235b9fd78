// The rounds of the pairwise setup of `ot`: who has which role, who is named for a wrong message, and when a
// failed check is reported. Its arithmetic is tested in ot-base.test.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { concatBytes, randomBytes, Secret } from '#src/core/bytes.js';
import { encode, type PlainData } from '#src/core/codec.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { secretsIn } from '#src/mpc/protocol/compute/secrets.js';
import {
  type OtContext,
  RECEIVER_BYTES,
  receiverParts,
  senderParts,
} from '#src/mpc/protocol/multiplication/ot-base.js';
import * as jobs from '#src/mpc/protocol/multiplication/ot-jobs.js';
import { otSetupRounds, runOtSetup } from '#src/mpc/protocol/multiplication/ot-setup.js';
import {
  type AbortFrame,
  decodeFrame,
  encodeFrame,
  type RoundFrame,
} from '#src/mpc/protocol/session/frames.js';
import type { Compute } from '#src/mpc/protocol/session/run.js';
import { CHEAT, instead, type Substitute, withJobs } from '../../../support/cheats/cheating.js';
import { holdBack } from '../../../support/cheats/held-back.js';
import { type Rehearsal, rehearse } from '../../../support/cheats/rehearsed.js';
import { type Action, flipBit, setField, tamper } from '../../../support/cheats/tamper.js';
import { errorAt, type TestParty, valueAt } from '../../../support/protocol/memory-network.js';
import { NaiveBaseTransfers } from '../../../support/protocol/naive-base-transfers.js';
import { bit, naiveExtend, pairKeys, senderKept } from '../../../support/protocol/ot.js';

const curve = curveByName('P-256');
const G = curve.G.toBytes();

/** Of two parties, the first by name is S. So alice is S towards mallory, and zoe is R. */
const S = 'alice';
const R = 'zoe';

interface Options extends Pick<Rehearsal<unknown>, 'intercept' | 'heldBack'> {
  /** The jobs that each party replaces. */
  readonly jobs?: Readonly<Record<PartyName, readonly Substitute[]>>;
  /** Called when an honest party reports a failed check. */
  readonly reported?: (peer: PartyName) => void;
  /** Ends the session of alice. */
  readonly signal?: AbortSignal;
}

/**
 * Runs a setup, and asserts that it leaves no secret behind. The aborts of mallory are dropped, so the honest
 * parties must find each fault themselves. `events` has their reports and aborts, in order.
 */
async function setUp(parties: readonly PartyName[], options: Options = {}) {
  const live = Secret.live;
  const events: string[] = [];
  const aborts: AbortFrame[] = [];
  const secrets: Uint8Array[] = [];
  const compute: Compute = async (job, input, given) => {
    const output = await inlineCompute(randomBytes)(job, input, given);
    secrets.push(...secretsIn(output));
    return output;
  };
  async function act(party: TestParty): Promise<ReadonlyMap<PartyName, Uint8Array>> {
    const { self } = party;
    const onFailedCheck = (peer: PartyName): void => {
      if (self === CHEAT) return;
      events.push(`${self} reports ${peer}`);
      options.reported?.(peer);
    };
    const ending = self === S && options.signal ? { signal: options.signal } : {};
    const states = await withJobs(party, options.jobs?.[self] ?? []).session(
      { rounds: otSetupRounds, ...ending },
      (run) => runOtSetup(run, curve, onFailedCheck),
    );
    const copies = new Map([...states].map(([peer, { bytes }]) => [peer, bytes.slice()]));
    for (const state of states.values()) state.dispose();
    return copies;
  }
  const outcomes = await rehearse({
    parties,
    act,
    seed: 'setup',
    compute,
    heldBack: options.heldBack ?? (() => []),
    intercept(from, to, bytes) {
      const frame = decodeFrame(bytes);
      if (frame.kind !== 'abort') return options.intercept?.(from, to, bytes);
      if (from === CHEAT) return [];
      if (to === CHEAT) events.push(`${from} aborts`);
      if (to === CHEAT) aborts.push(frame);
      return undefined;
    },
  });
  assert.equal(Secret.live, live);
  assert.ok(secrets.length > 0 && secrets.every((bytes) => bytes.every((byte) => byte === 0)));
  return { outcomes, events, aborts };
}

function assertNamed({ code, culprits, message }: MpcError, reason: RegExp): void {
  assert.deepEqual([code, culprits], ['PROTOCOL', [CHEAT]], message);
  assert.match(message, reason);
}

for (const count of [2, 3, 4, 5])
  test(`${count} parties get matching keys in both directions, and each is S in half of its pairs`, async () => {
    const parties = ['alice', 'bob', 'charlie', 'dave', 'erin'].slice(0, count);
    const contexts: OtContext[] = [];
    const noting = instead(jobs.choose, ({ context }, honest) => {
      contexts.push(context);
      return honest();
    });
    const { outcomes, events } = await setUp(parties, {
      jobs: Object.fromEntries(parties.map((self) => [self, [noting]])),
    });
    assert.deepEqual(events, []);
    const pairs = contexts.map(({ receiver, sender }) => [receiver, sender].sort().join());
    assert.deepEqual([pairs.length, new Set(pairs).size], new Array(2).fill((count * (count - 1)) / 2));
    for (const { sid, step, curve: name } of contexts)
      assert.deepEqual([sid, step, name], [contexts[0]!.sid, 'ot', 'P-256']);
    for (const self of parties) {
      const asSender = contexts.filter(({ sender }) => sender === self).length;
      assert.ok(Math.abs(2 * asSender - (count - 1)) <= 1, `${self} is S in ${asSender} pairs`);
      for (const [peer, state] of valueAt(outcomes, self)) {
        const { transcript, keys0, keys1 } = receiverParts(state.subarray(0, RECEIVER_BYTES));
        const theirs = valueAt(outcomes, peer).get(self)!.subarray(RECEIVER_BYTES);
        const keys = pairKeys(concatBytes(keys0, keys1), transcript, senderParts(theirs).delta);
        assert.deepEqual(theirs, senderKept(keys));
      }
    }
  });

// Messages that are wrong whatever the secrets are

const POINTS = /the check of base transfer points fails$/;
const REVERSAL = /the check of the reversal of base transfers fails$/;
const UNDECODABLE = /an undecodable message/;

const withPrefix = (at: number) => (points: PlainData) => (points as Uint8Array).with(at, 4);
const shorter = (bytes: PlainData): Uint8Array => (bytes as Uint8Array).subarray(1);
const ALL_G = concatBytes(...new Array<Uint8Array>(256).fill(G));
const ZEROS = { u: new Uint8Array(4096), x: new Uint8Array(16), t: new Uint8Array(2048) };

/** {@link setField} would leave the part out, which is not the same as a part that encodes null. */
const sendNull: Action = (bytes) => [
  encodeFrame({ ...(decodeFrame(bytes) as RoundFrame), direct: encode(null) }),
];

type Cheat = readonly [what: string, victim: PartyName, round: string, action: Action, reason: RegExp];

const MALFORMED: readonly Cheat[] = [
  ['a first p that is not a point', R, 'base transfers', setField('direct.p', withPrefix(0)), POINTS],
  ['a last p that is not a point', R, 'base transfers', setField('direct.p', withPrefix(-33)), POINTS],
  ['too short a p', R, 'base transfers', setField('direct.p', shorter), UNDECODABLE],
  ['an A in the role of S', R, 'base transfers', setField('direct', { A: G }), POINTS],
  ['an A that is not a point', S, 'base transfers', setField('direct.A', withPrefix(0)), POINTS],
  ['an A of zeros', S, 'base transfers', setField('direct.A', new Uint8Array(33)), POINTS],
  ['too short an A', S, 'base transfers', setField('direct.A', shorter), UNDECODABLE],
  ['a p in the role of R', S, 'base transfers', setField('direct', { p: ALL_G }), POINTS],
  ['a further field beside A', S, 'base transfers', setField('direct', { p: G, A: G }), UNDECODABLE],
  ['null where an extension is due', S, 'reversal', sendNull, REVERSAL],
  ['an extension where null is due', R, 'reversal', setField('direct', ZEROS), REVERSAL],
  ['too short a u', S, 'reversal', setField('direct.u', shorter), UNDECODABLE],
];

for (const [what, victim, round, action, reason] of MALFORMED)
  test(`a peer is named for ${what}, which is no guess`, async () => {
    const cheat = tamper({ from: CHEAT, round }, action);
    const { outcomes, events } = await setUp([victim, CHEAT], { intercept: cheat.intercept });
    assertNamed(errorAt(outcomes, victim), reason);
    assert.deepEqual([cheat.hits, events], [1, [`${victim} aborts`]]);
  });

test('a peer is named for points whose sum is the identity', async () => {
  const cancelling = instead(jobs.choose, async ({ context }, honest) => {
    const made = await honest();
    made.points.set(concatBytes(...new NaiveBaseTransfers(context).program(0, 1, 0n, G)));
    return made;
  });
  const { outcomes, events } = await setUp([CHEAT, R], { jobs: { [CHEAT]: [cancelling] } });
  assertNamed(errorAt(outcomes, R), POINTS);
  assert.deepEqual(events, ['zoe aborts']);
});

// Messages whose check depends on Δ

const CAUGHT = ['alice reports mallory', 'alice aborts'];

const GUESSES: readonly (readonly [what: string, round: string, action: Action])[] = [
  ['another A than the one that it uses', 'base transfers', setField('direct.A', G)],
  ['a changed u', 'reversal', flipBit('direct.u')],
  ['a changed x̂', 'reversal', flipBit('direct.x')],
  ['a changed t̂', 'reversal', flipBit('direct.t')],
  ['an extension of zeros', 'reversal', setField('direct', ZEROS)],
];

for (const [what, round, action] of GUESSES)
  test(`a peer is reported before it hears of the failure, and named, for ${what}`, async () => {
    const { intercept } = tamper({ from: CHEAT, round }, action);
    const { outcomes, events } = await setUp([S, CHEAT], { intercept });
    assertNamed(errorAt(outcomes, S), REVERSAL);
    assert.deepEqual(events, CAUGHT);
  });

/** The jobs with which mallory guesses 0 for the first bit of alice's Δ that has this `value`. */
function guessing(value: number): Record<PartyName, readonly Substitute[]> {
  let column = -1;
  const watching = instead(jobs.choose, async (_input, honest) => {
    const made = await honest();
    column = [...new Array(128).keys()].findIndex((i) => bit(made.secret.delta, i) === value);
    return made;
  });
  const guess = instead(jobs.reverse, async ({ context, secret }, honest) => {
    const keys = { transcript: secret.kept.subarray(0, 32), both: secret.kept.subarray(32) };
    const { message1 } = naiveExtend(context, keys, randomBytes(32), (i) => (i === column ? 1n : 0n));
    return { ...(await honest()), extension: message1 };
  });
  return { [S]: [watching], [CHEAT]: [guess] };
}

test('a wrong guess of a bit of Δ is reported, and only a right one goes unnoticed', async () => {
  const wrong = await setUp([S, CHEAT], { jobs: guessing(1) });
  assertNamed(errorAt(wrong.outcomes, S), REVERSAL);
  assert.deepEqual(wrong.events, CAUGHT);
  const right = await setUp([S, CHEAT], { jobs: guessing(0) });
  assert.ok(valueAt(right.outcomes, S).has(CHEAT));
  assert.deepEqual(right.events, []);
});

const badReversal = () => tamper({ from: CHEAT, to: S, round: 'reversal' }, flipBit('direct.t')).intercept;

for (const forGood of [false, true])
  test(`a failed check is reported at once, while a third party’s message is ${forGood ? 'lost' : 'late'}`, async () => {
    const reported: PartyName[] = [];
    let meanwhile: readonly PartyName[] = [];
    const note = (): void => {
      meanwhile = [...reported];
    };
    const late = holdBack({ from: R, to: S, round: 'reversal' }, note, { forGood });
    const bad = badReversal();
    const { outcomes, events } = await setUp([S, CHEAT, R], {
      intercept: (...sent) => bad(...sent) ?? late.intercept(...sent),
      heldBack: late.heldBack,
      reported: (peer) => void reported.push(peer),
    });
    assert.deepEqual([meanwhile, events], [[CHEAT], CAUGHT]);
    if (forGood) assert.deepEqual(errorAt(outcomes, S).culprits, [R]);
    else assertNamed(errorAt(outcomes, S), REVERSAL);
  });

/** Runs a setup whose session ends at alice just after she has begun to check the reversal. */
function endingInCheck(options: Options) {
  const ending = new AbortController();
  const leaving = instead(jobs.acceptReversal, (_input, honest) => {
    const output = honest();
    ending.abort(new MpcError('INTERRUPTED', 'over'));
    return output;
  });
  return setUp([S, CHEAT], { ...options, jobs: { [S]: [leaving] }, signal: ending.signal });
}

test('a failed check is reported even if its session has ended', async () => {
  const { outcomes, events } = await endingInCheck({ intercept: badReversal() });
  assert.equal(errorAt(outcomes, S).code, 'INTERRUPTED');
  assert.ok(events.includes('alice reports mallory'));
});

test('an honest peer is not reported if the session ends during the check', async () => {
  const { outcomes, events } = await endingInCheck({});
  assert.equal(errorAt(outcomes, S).code, 'INTERRUPTED');
  assert.deepEqual(events, ['alice aborts']);
});

test('a report that fails changes only the hint, and the peer does not learn of it', async () => {
  const reported = (): never => {
    throw new MpcError('FILE', 'no space left');
  };
  const failing = await setUp([S, CHEAT], { intercept: badReversal(), reported });
  const usual = await setUp([S, CHEAT], { intercept: badReversal() });
  assertNamed(errorAt(failing.outcomes, S), REVERSAL);
  assert.match(errorAt(failing.outcomes, S).hint!, /at mallory, .*: no space left$/);
  assert.deepEqual([failing.events, failing.aborts], [CAUGHT, usual.aborts]);
});
