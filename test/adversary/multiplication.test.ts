// A party that multiplies other numbers than the logarithms of its R_i and pk_i, or sends a wrong ψ. The
// consistency checks in the exponent catch the first (docs/security/protocol.md §8.3;
// Doerner–Kondi–Lee–shelat, ePrint 2023/765, Protocol 3.6, step 8). A wrong ψ only shows in the signature,
// which does not verify and is not released.
import { test } from 'node:test';
import type { MultiplicationSetup, ScalarPair } from '#src/mpc/protocol/multiplication/multiplication.js';
import { sharingState } from '#src/mpc/protocol/refresh.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import { assertNamed, assertNobodyNamed, CHEAT, cheatingAs, withRun } from '../support/cheats/cheating.js';
import { Presigners } from '../support/cheats/presigning.js';
import { garbled, runParties, type TestParty } from '../support/protocol/memory-network.js';
import { presignAt, quickSetups, testMultiplication } from '../support/protocol/protocols.js';
import { either } from '../support/torture.js';

const by = either('ot', 'paillier');
const presigners = await Presigners.of(['alice', CHEAT], by);
const three = await Presigners.of(['alice', 'bob', CHEAT], by);
const { curve } = presigners;

const CONSISTENCY = /the check of multiplication inputs against R and pk fails/;

/** Mallory multiplies other inputs, towards one peer or all. Its Γ match the results. */
const answering =
  (other: (inputs: ScalarPair) => ScalarPair, to?: string) =>
  (setup: MultiplicationSetup): Partial<MultiplicationSetup> => ({
    respond: (use, message1, inputs) =>
      setup.respond(use, message1, to === undefined || to === use.peer ? inputs.map(other) : inputs),
  });

test('the sender of a multiplication is named: another r_j than that of R_j, to one party', async () => {
  const setup = answering(([r, sk]) => [r + 1n, sk], 'bob');
  assertNamed(await three.presign({ setup }), CONSISTENCY, { unaware: ['alice'] });
});

test('the sender of a multiplication is named: another sk_j than that of pk_j', async () => {
  const setup = answering(([r, sk]) => [r, sk + 1n]);
  assertNamed(await presigners.presign({ setup }), CONSISTENCY);
});

/** One item of an opening. */
type Opening = { readonly [field in 'R' | 'pk' | 'GammaU' | 'GammaV']: { add(other: unknown): unknown } } & {
  readonly psi: bigint;
};

/** Mallory changes the first item of its opening, towards bob or all. */
const opening =
  (change: (message: Opening) => Partial<Record<keyof Opening, unknown>>, to?: string) =>
  (party: TestParty): TestParty =>
    withRun(party, (run: Run) => ({
      exchange: (round, messages, from) => {
        const altered = [...messages].map(([peer, message]) => {
          const cheats = round.name === 'open' && (to === undefined || peer === to);
          if (!cheats) return [peer, message] as const;
          const { items } = message as { readonly items: readonly [Opening, ...Opening[]] };
          const [first, ...others] = items;
          return [peer, { ...message, items: [{ ...first, ...change(first) }, ...others] }] as const;
        });
        return run.exchange(round, new Map(altered) as typeof messages, from);
      },
    }));

test('the sender of a multiplication is named: another pk_j, with the inputs unchanged', async () => {
  const party = opening(({ pk }) => ({ pk: pk.add(curve.G) }));
  assertNamed(await presigners.presign({ party }), CONSISTENCY);
});

test('the sender of a multiplication is named: Γ moved to make up for another input', async () => {
  // Γ = cG − χ'G would pass if the cheat guessed χ'.
  const setup = answering(([r, sk]) => [r + 1n, sk + 1n]);
  const party = opening(({ GammaU, GammaV }) => ({
    GammaU: GammaU.add(curve.G),
    GammaV: GammaV.add(curve.G),
  }));
  assertNamed(await presigners.presign({ setup, party }), CONSISTENCY);
});

test('the maker of a commitment is named: another R_j than committed to, to one party', async () => {
  const party = opening(({ R }) => ({ R: R.add(curve.G) }), 'bob');
  assertNamed(await three.presign({ party }), /the check of commitment to R fails/, { unaware: ['alice'] });
});

test('a party is named whose first or second message of `ot` fails its check', async () => {
  const { parties, states } = presigners;
  for (const [round, which] of [
    ['commit', 'first'],
    ['open', 'second'],
  ] as const) {
    const setups = quickSetups(curve, parties, 'ot');
    const act = (party: TestParty) => {
      const state = sharingState(states.get(party.self)!.share, setups.get(party.self)!);
      return presignAt(party, parties, state, testMultiplication(curve, 0, 'ot'));
    };
    // The last byte is one of x̂ in the first message, and one of η in the second.
    const outcomes = await runParties(parties, act, {
      intercept: (from, _to, bytes) => {
        const frame = decodeFrame(bytes);
        return from === CHEAT && frame.kind === 'round' && frame.round === round
          ? [garbled(frame)]
          : undefined;
      },
    });
    assertNamed(outcomes, new RegExp(`the check of multiplication, ${which} message fails`));
  }
});

const message = new TextEncoder().encode('what all agreed to sign');

const presignAndSign = async (party: TestParty) => {
  using presignature = await presigners.presignAs(party);
  return await presigners.signAs(party, presignature, message, ['alice']);
};

test('ψ altered: no signature comes out, and nobody is named', async () => {
  const cheat = opening(({ psi }) => ({ psi: curve.mod(psi + 1n) }));
  const outcomes = await runParties(presigners.parties, cheatingAs(presignAndSign, cheat));
  assertNobodyNamed(outcomes, /the assembled signature does not verify/);
});
