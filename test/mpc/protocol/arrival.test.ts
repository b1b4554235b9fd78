// A party starts expensive checks of a message when it arrives, while it waits for slower peers. This holds
// for every round with expensive checks: in the pairwise setups and in presigning, with both multiplications.
// The early start must not change who is blamed, which error is reported first, and that a failed session
// leaves no secrets.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { OtSetup } from '#src/mpc/protocol/multiplication/ot.js';
import * as otJobs from '#src/mpc/protocol/multiplication/ot-jobs.js';
import * as paillierJobs from '#src/mpc/protocol/multiplication/paillier-jobs.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Compute, Run } from '#src/mpc/protocol/session/run.js';
import { instead, type Substitute, withJobs, withRun } from '../../support/cheats/cheating.js';
import { holdBack } from '../../support/cheats/held-back.js';
import { rehearse, rememberingCompute } from '../../support/cheats/rehearsed.js';
import { flipBit, type Target, tamper } from '../../support/cheats/tamper.js';
import {
  errorAt,
  type Intercept,
  outcomeOf,
  type TestParty,
  valueAt,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import { otSetups } from '../../support/protocol/ot.js';
import {
  type MultiplicationName,
  presignAt,
  quickKey,
  setUpAt,
  testMultiplication,
} from '../../support/protocol/protocols.js';

const parties = ['alice', 'bob', 'charlie'];
const curve = curveByName('P-256');
const policy = parsePolicy({ and: parties }, parties);
const remembering = rememberingCompute();

const keys = {
  paillier: await quickKey(curve, policy, parties),
  ot: await quickKey(curve, policy, parties, { multiplication: 'ot' }),
};
after(() => {
  for (const states of Object.values(keys)) for (const state of states.values()) state[Symbol.dispose]();
});

/** Every round whose messages are expensive to check, and the job that checks them. */
const HEAVY = [
  { name: 'paillier', step: 'paillier', round: 'open', job: paillierJobs.verifyPrm.name },
  { name: 'paillier', step: 'paillier', round: 'prove', job: paillierJobs.verifyModulus.name },
  { name: 'paillier', step: 'presign', round: 'commit', job: paillierJobs.respond.name },
  { name: 'paillier', step: 'presign', round: 'open', job: paillierJobs.finish.name },
  // In the setup of `ot`, alice is S towards bob, and R towards charlie.
  { name: 'ot', step: 'ot', round: 'base transfers', job: otJobs.receive.name, second: otJobs.transfer.name },
  { name: 'ot', step: 'ot', round: 'reversal', job: otJobs.acceptReversal.name, second: null },
  { name: 'ot', step: 'presign', round: 'commit', job: otJobs.respond.name },
  { name: 'ot', step: 'presign', round: 'open', job: otJobs.finish.name },
] as const satisfies readonly {
  readonly name: MultiplicationName;
  readonly step: string;
  readonly round: string;
  readonly job: string;
  /** The job for charlie's message, if it is not `job`, or null if that message needs none. */
  readonly second?: string | null;
}[];

type HeavyStep = (typeof HEAVY)[number];

/** Runs the protocol that has the round, and wipes the result. */
const protocolOf =
  ({ name, step }: Pick<HeavyStep, 'name' | 'step'>, states = keys[name]) =>
  async (party: TestParty): Promise<void> => {
    const multiplication = testMultiplication(curve, parties.indexOf(party.self), name);
    using _result =
      step === 'presign'
        ? await presignAt(party, parties, states.get(party.self)!, multiplication)
        : await setUpAt(party, multiplication);
  };

/** The peers whose messages a job processes, by the contexts in its input. */
const peerIn = (input: unknown): string | undefined =>
  ['context', 'modContext', 'receiverContext']
    .flatMap((key) => Object.values((input as Record<string, object | undefined>)[key] ?? {}))
    .find((value) => value === 'bob' || value === 'charlie');

/** Alice with a `log` of her finished jobs and her progress. */
function watched(party: TestParty, log: (event: string) => void): TestParty {
  if (party.self !== 'alice') return party;
  const compute: Compute = async (job, input, options) => {
    const output = await party.compute(job, input, options);
    log(`${job.name} ${peerIn(input)}`);
    return output;
  };
  const progress = (_stage: string, done: number, total: number) => log(`done ${done} of ${total}`);
  return {
    ...party,
    compute,
    session: (given, body) => party.session({ ...given, compute, progress }, body),
  };
}

interface Meeting {
  readonly act: (party: TestParty) => Promise<void>;
  /** The round whose message charlie sends to alice last. */
  readonly late: Omit<Target, 'from' | 'to'>;
  readonly meanwhile?: () => void;
  readonly forGood?: boolean;
  readonly intercept?: Intercept;
}

/**
 * Runs alice, bob and charlie, who is slow towards alice. She gets no aborts, so she must find every fault
 * herself.
 */
function meet({ act, late, meanwhile = () => {}, forGood = false, intercept }: Meeting) {
  const held = holdBack({ from: 'charlie', to: 'alice', ...late }, meanwhile, { forGood });
  return rehearse({
    parties,
    act,
    seed: 'arrival',
    compute: remembering,
    heldBack: held.heldBack,
    intercept: (from, to, bytes) => {
      if (to === 'alice' && decodeFrame(bytes).kind === 'abort') return [];
      const [changed = bytes] = intercept?.(from, to, bytes) ?? [];
      return held.intercept(from, to, changed) ?? [changed];
    },
  });
}

for (const place of HEAVY) {
  const { name, step, round, job } = place;
  test(`${name}, ${step} ${round}: alice works on bob’s message while charlie’s is missing`, async () => {
    const log: string[] = [];
    let before: readonly string[] = [];
    const meanwhile = () => {
      before = [...log];
    };
    const act = (party: TestParty) => protocolOf(place)(watched(party, (event) => log.push(event)));
    valuesOf(await meet({ act, late: { step, round }, meanwhile }));
    const second = 'second' in place ? place.second : job;
    const ended = (events: readonly string[]) =>
      events.filter((event) => event.startsWith(job) || event.startsWith(second ?? job));
    assert.deepEqual(ended(before), [`${job} bob`]);
    assert.deepEqual(ended(log), [`${job} bob`, ...(second ? [`${second} charlie`] : [])]);
    const ticks = log.filter((event) => event.startsWith('done'));
    const total = step === 'presign' ? 0 : { paillier: 8, ot: 4 }[name];
    assert.deepEqual(
      ticks,
      Array.from({ length: total }, (_, k) => `done ${k + 1} of ${total}`),
    );
  });

  test(`${name}, ${step} ${round}: charlie’s message never comes, and nothing is left`, async () => {
    const live = Secret.live;
    const outcomes = await meet({ act: protocolOf(place), late: { step, round }, forGood: true });
    const { code, culprits } = errorAt(outcomes, 'alice');
    assert.deepEqual([code, culprits], ['TIMEOUT', ['charlie']]);
    assert.equal(Secret.live, live);
  });
}

test('ot: keys that a job returns after the pairwise setup has failed are wiped', async () => {
  const live = Secret.live;
  const ending = new AbortController();
  let late = 0;
  const act = protocolOf(HEAVY[4]);
  const interrupted = (party: TestParty): TestParty => {
    const compute: Compute = async (job, input, options) => {
      const output = await party.compute(job, input, options);
      if (job.name !== otJobs.receive.name) return output;
      ending.abort(new MpcError('INTERRUPTED', 'over'));
      for (let turn = 0; turn < 5; turn += 1) await new Promise(setImmediate);
      late += 1;
      return output;
    };
    const { signal } = ending;
    return { ...party, session: (given, body) => party.session({ ...given, compute, signal }, body) };
  };
  const outcomes = await meet({
    act: (party) => act(party.self === 'alice' ? interrupted(party) : party),
    late: { step: 'ot', round: 'base transfers' },
  });
  assert.equal(errorAt(outcomes, 'alice').code, 'INTERRUPTED');
  assert.ok(late > 0);
  assert.equal(Secret.live, live);
});

// Who is named

/** bob with other jobs, or with another run. */
const bobWith =
  (act: (party: TestParty) => Promise<void>, cheat: (party: TestParty) => TestParty) =>
  (party: TestParty): Promise<void> =>
    act(party.self === 'bob' ? cheat(party) : party);

const plusOne = <T>(values: readonly T[], next: (value: T) => T): readonly T[] =>
  values.map((value, i) => (i === 0 ? next(value) : value));

interface Bad {
  readonly place: Pick<HeavyStep, 'name' | 'step' | 'round'>;
  /** Replaces one of bob's jobs. */
  readonly job: Substitute;
  readonly reason: RegExp;
  /** The message in which charlie reports another view of the round to alice. */
  readonly echo: { readonly round: string; readonly path: string };
}

const BAD: readonly Bad[] = [
  {
    place: HEAVY[0],
    job: instead(paillierJobs.makeKeys, async (_input, honest) => {
      const made = await honest();
      return { ...made, prm: { ...made.prm, z: plusOne(made.prm.z, (z) => z + 1n) } };
    }),
    reason: /the check of ring-Pedersen parameters \(prm\) fails/,
    echo: { round: 'open echo', path: 'direct' },
  },
  {
    place: HEAVY[1],
    job: instead(paillierJobs.proveFac, async (_input, honest) => {
      const made = await honest();
      return { ...made, z1: made.z1 + 1n };
    }),
    reason: /the check of Paillier–Blum modulus \(mod\) without small factors \(fac\) fails/,
    echo: { round: 'prove echo', path: 'direct' },
  },
  {
    place: HEAVY[3],
    job: instead(paillierJobs.respond, async (_input, honest) => {
      const made = await honest();
      return made && { ...made, D: plusOne(made.D, (D) => D + 1n) };
    }),
    reason: /the check of multiplication, second message fails/,
    echo: { round: 'open', path: 'echo' },
  },
];

function assertBobNamed({ code, culprits, message }: MpcError, reason: RegExp): void {
  assert.deepEqual([code, culprits], ['PROTOCOL', ['bob']], message);
  assert.match(message, reason);
}

for (const { place, job, reason, echo } of BAD) {
  const { step, round } = place;
  const act = bobWith(protocolOf(place), (party) => withJobs(party, [job]));

  test(`${step} ${round}: bob is named for what fails, once charlie’s message is there`, async () => {
    const meanwhile = () => assert.ok(!ended);
    let ended = false;
    const acting = (party: TestParty) =>
      act(party).finally(() => {
        if (party.self === 'alice') ended = true;
      });
    const outcomes = await meet({ act: acting, late: { step, round }, meanwhile });
    assertBobNamed(errorAt(outcomes, 'alice'), reason);
  });

  test(`${step} ${round}: nobody is named when charlie’s view of the broadcasts differs as well`, async () => {
    const { intercept } = tamper(
      { from: 'charlie', to: 'alice', step, round: echo.round },
      flipBit(echo.path),
    );
    const outcomes = await meet({ act, late: { step, round: echo.round }, intercept });
    const { code, culprits } = errorAt(outcomes, 'alice');
    assert.deepEqual([code, culprits], ['EQUIVOCATION', []]);
  });
}

/** Alice's jobs on messages of bob while charlie's opening is missing. */
async function workOnBob(
  place: Pick<HeavyStep, 'name' | 'step' | 'round'>,
  change: (run: Run) => Partial<Run>,
  reason: RegExp,
  intercept: Intercept = () => undefined,
) {
  const log: string[] = [];
  const act = bobWith(
    (party) => protocolOf(place)(watched(party, (event) => log.push(event))),
    (party) => withRun(party, change),
  );
  const { step, round } = place;
  const error = errorAt(await meet({ act, late: { step, round }, intercept }), 'alice');
  assert.match(`${error.code} [${error.culprits}] ${error.message}`, reason);
  return log.filter((event) => event.endsWith('bob'));
}

/** Changes the messages to alice in the direct round `open`. */
const opening =
  (changes: object) =>
  (run: Run): Partial<Run> => ({
    exchange: (round, messages, from) => {
      const altered = [...messages].map(([peer, message]) => {
        const cheats = round.name === 'open' && peer === 'alice';
        return [peer, cheats ? { ...message, ...changes } : message] as const;
      });
      return run.exchange(round, new Map(altered) as typeof messages, from);
    },
  });

test('a modulus that was not committed to is not worked on', async () => {
  const change = (run: Run): Partial<Run> => ({
    broadcast: (round, message) =>
      run.broadcast(round, round.name === 'open' ? { ...message, blind: new Uint8Array(32) } : message),
  });
  const reason = /^PROTOCOL \[bob\] .* commitment to the Paillier modulus/;
  assert.deepEqual(await workOnBob(HEAVY[0], change, reason), []);
});

for (const place of [HEAVY[3], HEAVY[7]]) {
  const { name } = place;
  const before = [`${name} open bob`, `${name} respond bob`];
  test(`${name}: nothing of a message is used whose sender opens something else than committed to`, async () => {
    const reason = /^PROTOCOL \[bob\] .* commitment to R/;
    assert.deepEqual(await workOnBob(place, opening({ blind: new Uint8Array(32) }), reason), before);
  });

  test(`${name}: nothing of a message is used whose sender has another view of the first round`, async () => {
    const reason = /^EQUIVOCATION \[\] .* differs from bob's/;
    const { intercept } = tamper({ from: 'bob', to: 'alice', round: 'open' }, flipBit('echo'));
    assert.deepEqual(await workOnBob(place, () => ({}), reason, intercept), before);
  });
}

// Oblivious transfers: a failed check invalidates the pairwise setup

/** Pairwise setups that a test may invalidate, and the protocol that uses them. */
function freshOt() {
  const { setups } = otSetups(curve, parties);
  const states = new Map(
    parties.map((self) => {
      const state = keys.ot.get(self)!;
      return [self, { ...state, setup: { ...state.setup, multiplication: setups.get(self)! } }] as const;
    }),
  );
  return {
    alice: setups.get('alice') as OtSetup,
    act: protocolOf({ name: 'ot', step: 'presign' }, states),
    [Symbol.dispose]: () => {
      for (const setup of setups.values()) setup[Symbol.dispose]();
    },
  };
}

const badFirst = instead(otJobs.open, async (_input, honest) => {
  const made = await honest();
  return {
    ...made,
    extension: { ...made.extension, x: made.extension.x.map((byte, i) => byte ^ Number(i === 0)) },
  };
});

const badSecond = instead(otJobs.respond, async (_input, honest) => {
  const made = await honest();
  return (
    made && {
      ...made,
      corrections: made.corrections.map((each) => ({ ...each, eta: curve.mod(each.eta + 1n) })),
    }
  );
});

test('ot: a first message that fails its check invalidates the setup at once, whichever peer is late', async () => {
  using ot = freshOt();
  const act = bobWith(ot.act, (party) => withJobs(party, [badFirst]));
  const meanwhile = () => assert.ok(ot.alice.voided.aborted);
  const late = { step: 'presign', round: 'commit' };
  await meet({ act, late, meanwhile, forGood: true });
  assert.deepEqual((ot.alice.voided.reason as MpcError).culprits, ['bob']);
});

test('ot: an answer that waits for charlie is not sent once another session has invalidated the setup', async () => {
  using ot = freshOt();
  const live = Secret.live;
  const log: string[] = [];
  const sent: string[] = [];
  const named = (party: TestParty, operation: string): TestParty => ({
    ...party,
    session: (given, body) => {
      const signal = party.self === 'alice' ? { signal: ot.alice.voided } : {};
      return party.session({ ...given, operation, ...signal }, body);
    },
  });
  const act = async (party: TestParty) => {
    const cheating = party.self === 'bob' ? withJobs(party, [badFirst]) : party;
    const sessions = [
      named(
        watched(party, (event) => log.push(event)),
        'one',
      ),
      named(cheating, 'two'),
    ];
    return Promise.all(sessions.map((session) => outcomeOf(ot.act(session))));
  };
  const place = { to: 'alice', step: 'presign', round: 'commit' };
  const bad = holdBack({ ...place, from: 'bob', operation: 'two' }, () => {
    assert.ok(log.includes(`${otJobs.respond.name} bob`));
    assert.ok(!ot.alice.voided.aborted);
  });
  const late = holdBack({ ...place, from: 'charlie', operation: 'one' }, () => {});
  const outcomes = await rehearse({
    parties,
    act,
    seed: 'kept answer',
    compute: remembering,
    heldBack: () => [...bad.heldBack(), ...late.heldBack()],
    intercept: (from, to, bytes) => {
      const frame = decodeFrame(bytes);
      // Alice gets no aborts: she must find the fault herself.
      if (to === 'alice' && frame.kind === 'abort') return [];
      if (from === 'alice' && frame.kind === 'round') sent.push(`${frame.operation} ${frame.round}`);
      return bad.intercept(from, to, bytes) ?? late.intercept(from, to, bytes);
    },
  });
  for (const outcome of valueAt(outcomes, 'alice')) {
    assert.ok('error' in outcome);
    assertBobNamed(outcome.error, /which invalidates the pairwise setup/);
  }
  assert.deepEqual(new Set(sent), new Set(['one commit', 'two commit']));
  // charlie finds the same error. Her setup and his are wiped, and so is everything created with them.
  assert.equal(Secret.live, live - 4);
});

test('ot: a second message that fails its check invalidates the setup once charlie’s has arrived', async () => {
  using ot = freshOt();
  const act = bobWith(ot.act, (party) => withJobs(party, [badSecond]));
  const meanwhile = () => assert.ok(!ot.alice.voided.aborted);
  const outcomes = await meet({ act, late: { step: 'presign', round: 'open' }, meanwhile });
  assertBobNamed(errorAt(outcomes, 'alice'), /which invalidates the pairwise setup/);
  assert.ok(ot.alice.voided.aborted);
});

test('ot: a second message that fails its check is ignored if charlie’s view of the broadcasts differs', async () => {
  using ot = freshOt();
  const act = bobWith(ot.act, (party) => withJobs(party, [badSecond]));
  const late = { step: 'presign', round: 'open' };
  const { intercept } = tamper({ from: 'charlie', to: 'alice', ...late }, flipBit('echo'));
  const outcomes = await meet({ act, late, intercept });
  assert.equal(errorAt(outcomes, 'alice').code, 'EQUIVOCATION');
  assert.ok(!ot.alice.voided.aborted);
});
