// Equivocation: a party broadcasts different values to different peers, in every round with a broadcast. Both
// values are valid, so only the echoes between the honest parties show it (docs/security/protocol.md §1;
// Goldwasser–Lindell, "Secure multi-party computation without agreement", J. Cryptology 2005).
// Aumasson–Shlomovits (ePrint 2020/1052) and Kudelski Security's audit of ING's library (2021) describe
// attacks that use it. Equivocation about a hello is in test/mpc/protocol/session/disagreement.test.ts, wrong
// echoes in test/mpc/protocol/session/blame.test.ts.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bigintToBytes, concatBytes, randomBytes } from '#src/core/bytes.js';
import { decode, encode, encodeAs, type PlainData } from '#src/core/codec.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { share } from '#src/mpc/crypto/access/sharing.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import * as dlog from '#src/mpc/crypto/zk/dlog.js';
import { dealingRounds } from '#src/mpc/protocol/dealing.js';
import { dkgRounds } from '#src/mpc/protocol/dkg.js';
import { makeKeys, verifyModulus, verifyPrm } from '#src/mpc/protocol/multiplication/paillier-jobs.js';
import { presignRounds } from '#src/mpc/protocol/presign.js';
import { refresh, refreshRounds } from '#src/mpc/protocol/refresh.js';
import type { RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { setupRounds } from '#src/mpc/protocol/setup.js';
import { signRounds } from '#src/mpc/protocol/sign.js';
import {
  assertNamed,
  assertNobodyNamed,
  CHEAT,
  cheatingAs,
  instead,
  withJobs,
  withRun,
} from '../support/cheats/cheating.js';
import { commitmentTo, type Dealing, dealingAs } from '../support/cheats/dealing.js';
import { forgePrm } from '../support/cheats/forgeries.js';
import { Presigners } from '../support/cheats/presigning.js';
import { twoFaced } from '../support/cheats/two-faced.js';
import { runParties, type TestParty } from '../support/protocol/memory-network.js';
import { testPrivateKey } from '../support/protocol/primes.js';
import { keygenAt, setUpAt, testMultiplication, UNRECORDED } from '../support/protocol/protocols.js';
import { either } from '../support/torture.js';

const curve = curveByName('P-256');
const parties = ['alice', 'bob', CHEAT];
const presigners = await Presigners.of(parties, either('ot', 'paillier'));
const policy = parsePolicy({ and: parties }, parties);
const multiplicationOf = ({ self }: TestParty) => testMultiplication(curve, parties.indexOf(self));

/** The field of each broadcast that is different for bob. */
const LIES: Readonly<Record<string, string>> = {
  'keygen/commit': 'V',
  'keygen/open': 'rid',
  'paillier/commit': 'V',
  'paillier/open': 'coin',
  'paillier/prove': 'mod',
  'refresh/commit': 'V',
  'refresh/open': 'rid',
  'presign/commit': 'V',
};

const acts: Readonly<Record<string, (party: TestParty) => Promise<unknown>>> = {
  keygen: (party) => keygenAt(party, curve, policy),
  paillier: (party) => {
    const jobs = [quickKeys(parties.indexOf(party.self)), ...(party.self === CHEAT ? unverified : [])];
    return setUpAt(withJobs(party, jobs), multiplicationOf(party));
  },
  refresh: (party) => {
    const { share } = presigners.states.get(party.self)!;
    const multiplication = multiplicationOf(party);
    const rounds = refreshRounds(share.sharing, multiplication);
    return party.session({ operation: 'refresh', rounds }, (run) =>
      refresh(run, share, multiplication, UNRECORDED),
    );
  },
  presign: (party) => presigners.presignAs(party),
};

/** The keys of the party at `index`, with short exponents: their proof is quick to make and to verify. */
const quickKeys = (index: number) =>
  instead(makeKeys, ({ context }) => {
    const key = testPrivateKey(index);
    const { s, proof } = forgePrm(context, { key, t: 4n, kappa: 3n });
    const primes = [key.p1, key.p2].map((prime) => bigintToBytes(prime, 128));
    const ownKey = concatBytes(...primes, ...[s, 4n, 3n].map((value) => bigintToBytes(value, 256)));
    return { parameters: { N: key.N, s, t: 4n }, prm: proof, secret: { ownKey } };
  });

/** Mallory verifies no proofs. */
const unverified = [instead(verifyPrm, () => true), instead(verifyModulus, () => true)];

/** Flips the last bit of the byte string at `field`, or of the first one below it. */
function flipped(body: PlainData, field: string): PlainData {
  const record = body as { readonly [key: string]: PlainData };
  const value = record[field]!;
  if (value instanceof Uint8Array)
    return { ...record, [field]: value.map((byte, i) => (i === value.length - 1 ? byte ^ 1 : byte)) };
  return { ...record, [field]: flipped(value, 'w') };
}

const multiplication = testMultiplication(curve, 0);
const sharing = presigners.states.get('alice')!.share.sharing;
const BROADCASTS = [
  ...dkgRounds({ curve, policy }),
  ...setupRounds(multiplication),
  ...refreshRounds(sharing, multiplication),
  ...Object.values(presignRounds(multiplication, 1)),
  ...signRounds(curve, 1),
]
  .filter(({ broadcast }) => broadcast !== undefined)
  .map(({ step, name }) => `${step}/${name}`);

test('there is a lie for every round that has a broadcast', () => {
  assert.deepEqual([...new Set(BROADCASTS)].sort(), Object.keys(LIES).sort());
});

for (const [place, field] of Object.entries(LIES)) {
  // The opening of a dealing meets its commitment before the echo, and that names the dealer.
  const isNamed = /^(keygen|refresh)\/open$/.test(place);
  test(`equivocation in ${place}: ${isNamed ? 'the dealer' : 'nobody'} is named, and nobody goes on`, async () => {
    const [step = '', round = ''] = place.split('/');
    const lie = (frame: RoundFrame) =>
      frame.step === step && frame.round === round
        ? { direct: frame.direct, broadcast: encode(flipped(decode(frame.broadcast!, 1 << 20), field)) }
        : undefined;
    const intercept = twoFaced(parties, { cheat: CHEAT, victim: 'bob', lie });
    const outcomes = await runParties(parties, acts[step]!, { intercept });
    const reason = new RegExp(
      `view of ${step} round ${round} differs from (alice|bob)'s: someone equivocated`,
    );
    if (isNamed) assertNamed(outcomes, /dealing commitment/);
    else assertNobodyNamed(outcomes, reason);
  });
}

// Alice and bob get different dealings of one polynomial. All shares fit; only rid differs.
test('a commitment and its opening, both different for two peers and each pair good', async () => {
  const { commit, open } = dealingRounds({ step: 'keygen', curve, policy });
  const a = curve.randomScalar(randomBytes);
  const { shares, commitments } = share(curve, policy, a, randomBytes);
  const dealings = new Map<string, Dealing>();
  const dealingFor = (victim: string, sid: Uint8Array): Dealing => {
    const ctx = { sid, step: 'keygen', curve: curve.name, prover: CHEAT, verifier: '*' } as const;
    const made = dealings.get(victim) ?? {
      F: commitments,
      proof: [dlog.prove(ctx, { X: commitments[0]! }, { x: a }, randomBytes)],
      rid: randomBytes(32),
      blind: randomBytes(32),
      shareOf: (peer) => shares.get(peer)!,
    };
    dealings.set(victim, made);
    return made;
  };
  const lie = (frame: RoundFrame) => {
    const { sid, step, round, direct } = frame;
    const { shareOf: _, ...opening } = dealingFor('bob', sid);
    const V = commitmentTo(opening, { sid, step, dealer: CHEAT });
    if (round === 'commit') return { direct, broadcast: encodeAs(commit.broadcast!, { V }) };
    if (round !== 'open') return undefined;
    return {
      direct,
      broadcast: encodeAs(open.broadcast!, { ...opening, F: [...opening.F], proof: [...opening.proof] }),
    };
  };
  const act = cheatingAs(
    (party) => keygenAt(party, curve, policy),
    (party) => withRun(party, dealingAs({ dealing: ({ sid }) => dealingFor('alice', sid) })),
  );
  const intercept = twoFaced(parties, { cheat: CHEAT, victim: 'bob', lie });
  const outcomes = await runParties(parties, act, { intercept });
  assertNobodyNamed(outcomes, /view of keygen round commit differs from (alice|bob)'s: someone equivocated/);
});
