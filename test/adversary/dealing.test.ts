// A dealer that cheats in a key generation. Except for the attack itself it follows the protocol as far as
// possible, so that only the intended check of docs/security/protocol.md §5 can catch it.
import { test } from 'node:test';
import { z } from 'zod';
import { randomBytes } from '#src/core/bytes.js';
import { bytesField } from '#src/core/codec.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { share } from '#src/mpc/crypto/access/sharing.js';
import { curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { pointField } from '#src/mpc/crypto/curve/fields.js';
import { proofContext } from '#src/mpc/crypto/zk/context.js';
import * as dlog from '#src/mpc/crypto/zk/dlog.js';
import type { Run } from '#src/mpc/protocol/session/run.js';
import { cancelling } from '../support/cheats/cancelling.js';
import {
  assertNamed,
  assertNobodyNamed,
  CHEAT,
  changed,
  cheatingAs,
  widened,
  withRun,
} from '../support/cheats/cheating.js';
import { type Dealer, type Dealing, dealingAs, spyOn } from '../support/cheats/dealing.js';
import { type Intercept, runParties } from '../support/protocol/memory-network.js';
import { keygenAt } from '../support/protocol/protocols.js';

const curve = curveByName('P-256');
const scalar = () => curve.randomScalar(randomBytes);
const fresh = () => ({ rid: randomBytes(32), blind: randomBytes(32) });

const three = ['alice', 'bob', CHEAT];
const policy = parsePolicy({ threshold: 2, of: three }, three);

/** An honest dealing for the given policy. */
function honestDealing(run: Run, along = policy): Dealing {
  const a = scalar();
  const { shares, commitments } = share(curve, along, a, randomBytes);
  const ctx = proofContext(run, { step: 'keygen', curve }, run.self, '*');
  const proof = [dlog.prove(ctx, { X: commitments[0]! }, { x: a }, randomBytes)];
  return { F: commitments, proof, ...fresh(), shareOf: (peer) => shares.get(peer)! };
}

interface Setting {
  readonly intercept?: Intercept;
  /** Changes what mallory sends. */
  readonly change?: (run: Run) => Partial<Run>;
}

/** Runs a key generation of three parties in which mallory deals as given. */
function keygenWith(dealer: Dealer, { intercept, change = () => ({}) }: Setting = {}) {
  const act = cheatingAs(
    (party) => keygenAt(party, curve, policy),
    (party) => withRun(party, (run) => dealingAs(dealer)(changed(run, change(run)))),
  );
  return runParties(three, act, intercept ? { intercept } : {});
}

/** Shares `constant`, whose logarithm is unknown, along the line through it and the given share of alice. */
function dealingOf(constant: Point, sigma: bigint): Dealing {
  const slope = curve.multiplyBase(sigma).subtract(constant);
  // A prover who does not know a can only guess the challenge, and hope that the hash gives the same.
  const [e, response] = [scalar(), scalar()];
  const A = curve.multiplyBase(response).subtract(constant.multiplyPublic(e));
  return { F: [constant, slope], proof: [{ A, z: response }], ...fresh(), shareOf: () => sigma };
}

test('the cheat of these tests is able: an honest dealing of its making passes all checks', async () => {
  // All run until the confirmation. There mallory's code still uses its honest dealing.
  const outcomes = await keygenWith({ dealing: (run) => honestDealing(run) });
  assertNobodyNamed(outcomes, /view of the sharing differs from mallory's/);
});

// Feldman, FOCS 1987: the commitments prevent this.
test('the dealer is named: a bad share for one party', async () => {
  const outcomes = await keygenWith({
    dealing: (run) => {
      const { shareOf, ...rest } = honestDealing(run);
      return { ...rest, shareOf: (peer) => curve.mod(shareOf(peer)! + (peer === 'bob' ? 1n : 0n)) };
    },
  });
  assertNamed(outcomes, /the check of share against its commitments fails/);
});

test('the dealer is named: no share for a party of the policy', async () => {
  const dealing = (run: Run): Dealing => ({ ...honestDealing(run), shareOf: () => null });
  assertNamed(await keygenWith({ dealing }), /the check of share against its commitments fails/);
});

// Sigma Prime, "Rogue key attack on DKG" (2020), found in drand: the last party to send its part chooses the
// key.
test('the dealer is named: a constant that makes the key what it likes, chosen after the others’', async () => {
  const { intercept, opened } = spyOn('alice', { step: 'keygen', curve, policy });
  const target = curve.multiplyBase(scalar());
  const outcomes = await keygenWith(
    {
      dealing: (run) => honestDealing(run),
      opening: async () => dealingOf(target.subtract((await opened).F[0]!), scalar()),
    },
    { intercept },
  );
  assertNamed(outcomes, /the check of dealing commitment fails/);
});

// The other half of the defence: Gennaro–Jarecki–Krawczyk–Rabin, J. Cryptology 2007; Ristenpart–Yilek,
// EUROCRYPT 2007.
test('the dealer is named: a constant whose logarithm it does not know, with shares that fit', async () => {
  const pair = ['alice', CHEAT];
  const both = parsePolicy({ and: pair }, pair);
  const unknown = curve.multiplyBase(scalar());
  const act = cheatingAs(
    (party) => keygenAt(party, curve, both),
    (party) => withRun(party, dealingAs({ dealing: () => dealingOf(unknown, scalar()) })),
  );
  assertNamed(await runParties(pair, act), /the check of proof of knowledge of a fails/);
});

// Fresco issue 432: a commitment without the name of its maker can be copied, and later its opening, too.
test('the dealer is named: a commitment and its opening, copied from another party', async () => {
  const { intercept, committed, opened } = spyOn('alice', { step: 'keygen', curve, policy });
  const outcomes = await keygenWith(
    {
      dealing: (run) => honestDealing(run),
      V: () => committed,
      opening: async () => ({ ...(await opened), shareOf: () => 1n }),
    },
    { intercept },
  );
  assertNamed(outcomes, /^mallory broke the protocol: the check of dealing commitment fails/);
});

/** Any number of coefficients and proofs. */
const anyLength = (run: Run) =>
  widened(run, 'open', {
    broadcast: z.strictObject({
      F: z.array(pointField(curve)),
      proof: z.array(dlog.proofSchema(curve)),
      rid: bytesField(32),
      blind: bytesField(32),
    }),
  });

// Trail of Bits, "Breaking the shared key in threshold signature schemes" (2024); WSTS issue 87.
test('the dealer is named: a coefficient more than the policy has, which would raise the threshold', async () => {
  const higher = parsePolicy({ threshold: 3, of: three }, three);
  const dealing = (run: Run) => honestDealing(run, higher);
  const outcomes = await keygenWith({ dealing }, { change: anyLength });
  assertNamed(outcomes, /an undecodable message of keygen round open \(F: /);
});

test('the dealer is named: a coefficient less than the policy has', async () => {
  const dealing = (run: Run): Dealing => {
    const { F, ...rest } = honestDealing(run);
    return { ...rest, F: F.slice(0, 1) };
  };
  const outcomes = await keygenWith({ dealing }, { change: anyLength });
  assertNamed(outcomes, /an undecodable message of keygen round open \(F: /);
});

test('the dealer is named: no proof at all, of which each would hold', async () => {
  const dealing = (run: Run): Dealing => ({ ...honestDealing(run), proof: [] });
  const outcomes = await keygenWith({ dealing }, { change: anyLength });
  assertNamed(outcomes, /an undecodable message of keygen round open \(proof: /);
});

test('secrets that cancel give no key', async () => {
  const outcomes = await runParties(three, (party) =>
    keygenAt(cancelling(curve, three)(party), curve, policy),
  );
  assertNobodyNamed(outcomes, /the public key is the identity/);
});
