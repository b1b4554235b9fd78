import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import {
  allOf,
  isSatisfied,
  leaves,
  type Policy,
  type PolicyNode,
  parsePolicy,
  reduceQuorum,
} from '#src/mpc/crypto/access/policy.js';
import { coefficientCount } from '#src/mpc/crypto/access/polynomials.js';
import { coefficients, isConsistent, publicShares, share } from '#src/mpc/crypto/access/sharing.js';
import { type Curve, curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { policies, quorums, subsets } from '../../../support/protocol/policies.js';

const curve = curveByName('P-256');
const secrets = fc.bigInt({ min: 0n, max: curve.q - 1n });

/** Σ λ_i·share_i over the quorum. */
const reconstruct = (
  on: Curve,
  policy: Policy,
  quorum: Iterable<PartyName>,
  shares: ReadonlyMap<PartyName, bigint>,
): bigint =>
  on.mod(
    [...coefficients(on, policy, quorum)].reduce(
      (sum, [name, lambda]) => sum + lambda * shares.get(name)!,
      0n,
    ),
  );

test('2 of 3: the shares are on a line through the secret', () => {
  const policy = parsePolicy({ threshold: 2, of: ['alice', 'bob', 'charlie'] }, ['alice', 'bob', 'charlie']);
  const { shares, commitments } = share(curve, policy, 5n, () => new Uint8Array(32).fill(7));
  const slope = BigInt(`0x${'07'.repeat(32)}`);
  assert.deepEqual(
    [...shares],
    [
      ['alice', curve.mod(5n + slope)],
      ['bob', curve.mod(5n + 2n * slope)],
      ['charlie', curve.mod(5n + 3n * slope)],
    ],
  );
  assert.ok(commitments[0]!.equals(curve.multiplyBase(5n)));
  assert.ok(commitments[1]!.equals(curve.multiplyBase(slope)));
  assert.equal(commitments.length, 2);
  assert.deepEqual(
    [...coefficients(curve, policy, ['alice', 'charlie'])],
    [
      ['alice', curve.mod(3n * curve.invert(2n))],
      ['charlie', curve.mod(-1n * curve.invert(2n))],
    ],
  );
});

test('every quorum reconstructs the secret, using only the parties of the reduced quorum', async () => {
  await fc.assert(
    fc.property(policies(), secrets, (policy, secret) => {
      const { shares } = share(curve, policy, secret, randomBytes);
      for (const quorum of quorums(policy)) {
        assert.equal(reconstruct(curve, policy, quorum, shares), secret);
        assert.deepEqual([...coefficients(curve, policy, quorum).keys()], reduceQuorum(policy, quorum));
      }
    }),
    { numRuns: 60 },
  );
});

test('other sets of parties have no coefficients', async () => {
  await fc.assert(
    fc.property(policies({ maxParties: 5 }), (policy) => {
      for (const present of subsets(policy)) {
        if (isSatisfied(policy, present)) continue;
        assert.throws(() => coefficients(curve, policy, present), { code: 'BUG' });
        assert.equal(reduceQuorum(policy, present), undefined);
      }
    }),
    { numRuns: 60 },
  );
});

for (const name of ['P-256', 'secp256k1'] as const) {
  const on = curveByName(name);
  test(`public shares are the shares times G, and consistent (${name})`, async () => {
    await fc.assert(
      fc.property(policies(), fc.boolean(), (policy, zero) => {
        const secret = zero ? 0n : on.randomScalar(randomBytes);
        const { shares, commitments } = share(on, policy, secret, randomBytes);
        assert.equal(commitments.length, coefficientCount(policy));
        const expected = new Map([...shares].map(([party, x]) => [party, on.multiplyBase(x)]));
        const actual = publicShares(on, policy, commitments);
        assert.deepEqual([...actual.keys()], leaves(policy));
        for (const [party, X] of actual) {
          assert.ok(X.equals(expected.get(party)!));
          assert.ok(X.equals(publicShares(on, policy, commitments, [party]).get(party)!));
        }
        assert.ok(isConsistent(on, policy, on.multiplyBase(secret), actual));
      }),
      { numRuns: 15 },
    );
  });
}

/**
 * A sharing of `secret` in which every party present has the share 0, which exists whenever they do not
 * satisfy `node`: at each gate a polynomial through (0, value) that is 0 at the satisfied children, fewer
 * than k.
 */
function sharingBlindTo(
  node: PolicyNode,
  value: bigint,
  present: ReadonlySet<PartyName>,
  shares = new Map<PartyName, bigint>(),
): Map<PartyName, bigint> {
  if (node.kind === 'leaf') return shares.set(node.name, value);
  const roots = node.children.flatMap((child, i) => (isSatisfied(child, present) ? [BigInt(i + 1)] : []));
  assert.ok(value === 0n || roots.length < node.threshold);
  node.children.forEach((child, i) => {
    const f = roots.reduce((f, root) => curve.mod(f * (root - BigInt(i + 1)) * curve.invert(root)), value);
    sharingBlindTo(child, f, present, shares);
  });
  return shares;
}

test('parties that are no quorum learn nothing: their shares are consistent with every secret', async () => {
  await fc.assert(
    fc.property(policies({ maxParties: 5 }), secrets, secrets, (policy, secret, other) => {
      const { shares } = share(curve, policy, secret, randomBytes);
      for (const present of subsets(policy)) {
        if (isSatisfied(policy, present)) continue;
        const shift = sharingBlindTo(policy, curve.mod(other - secret), present);
        const alternative = new Map([...shares].map(([name, x]) => [name, curve.mod(x + shift.get(name)!)]));
        for (const name of present) assert.equal(alternative.get(name), shares.get(name));
        for (const quorum of quorums(policy)) {
          assert.equal(reconstruct(curve, policy, quorum, alternative), other);
        }
      }
    }),
    { numRuns: 25 },
  );
});

test('adding a sharing of 0 changes the shares, but not the secret', async () => {
  await fc.assert(
    fc.property(policies(), secrets, (policy, secret) => {
      const { shares } = share(curve, policy, secret, randomBytes);
      const refresh = share(curve, policy, 0n, randomBytes).shares;
      const fresh = new Map([...shares].map(([name, x]) => [name, curve.mod(x + refresh.get(name)!)]));
      for (const quorum of quorums(policy)) {
        assert.equal(reconstruct(curve, policy, quorum, fresh), secret);
      }
    }),
    { numRuns: 30 },
  );
});

test('a secret may be any integer: it is shared modulo q', () => {
  const policy = allOf(['alice', 'bob']);
  for (const secret of [-1n, curve.q, curve.q + 5n]) {
    const { shares, commitments } = share(curve, policy, secret, randomBytes);
    assert.equal(reconstruct(curve, policy, ['alice', 'bob'], shares), curve.mod(secret));
    assert.ok(commitments[0]!.equals(curve.multiplyBase(secret)));
    for (const x of shares.values()) assert.ok(x >= 0n && x < curve.q);
  }
});

test('commitments: number and order, and another number is refused', () => {
  const names = ['alice', 'bob', 'charlie', 'dave', 'erin', 'frank'];
  const policy = parsePolicy(
    {
      threshold: 2,
      of: ['alice', { and: ['bob', { threshold: 2, of: ['charlie', 'dave', 'erin'] }] }, 'frank'],
    },
    names,
  );
  // root 2, inner AND 1, inner 2 of 3 another 1
  assert.equal(coefficientCount(policy), 4);
  assert.equal(coefficientCount(allOf(names)), 6);

  // Coefficients 10, 20, 30 in the order in which they are drawn: root, AND, 2 of 3.
  const drawn = [10n, 20n, 30n];
  const draw = () => curve.scalarBytes(drawn.shift()!);
  const { shares, commitments } = share(curve, policy, 1n, draw);
  const multiples = [1n, 10n, 20n, 30n].map((a) => curve.multiplyBase(a));
  assert.ok(commitments.every((commitment, i) => commitment.equals(multiples[i]!)));
  assert.deepEqual([...shares.values()], [11n, 41n, 91n, 121n, 151n, 31n]);

  assert.equal(publicShares(curve, policy, commitments).size, 6);
  for (const wrong of [commitments.slice(1), [...commitments, curve.G], []])
    assert.throws(() => publicShares(curve, policy, wrong), { code: 'BUG' });
});

test('an altered commitment does not fit the shares', async () => {
  await fc.assert(
    fc.property(policies(), fc.nat(), (policy, pick) => {
      const { shares, commitments } = share(curve, policy, 3n, randomBytes);
      const at = pick % commitments.length;
      const altered = commitments.map((A, i) => (i === at ? A.add(curve.G) : A));
      const expected = publicShares(curve, policy, altered);
      // At least one party notices: those below the gate whose coefficient was changed.
      assert.ok([...shares].some(([name, x]) => !curve.multiplyBase(x).equals(expected.get(name)!)));
    }),
    { numRuns: 25 },
  );
});

/** A sharing's public side, for tests that alter it. */
function published(policy: Policy, secret: bigint): { X: Point; shares: Map<PartyName, Point> } {
  const { commitments } = share(curve, policy, secret, randomBytes);
  const shares = new Map(publicShares(curve, policy, commitments));
  return { X: commitments[0]!, shares };
}

test('consistency: a changed X or X_j is noticed, also of a redundant leaf', async () => {
  await fc.assert(
    fc.property(policies(), secrets, (policy, secret) => {
      const { X, shares } = published(policy, secret);
      assert.ok(isConsistent(curve, policy, X, shares));
      assert.ok(!isConsistent(curve, policy, X.add(curve.G), shares));
      for (const [name, X_j] of shares) {
        for (const wrong of [X_j.add(curve.G), X_j.negate(), curve.identity]) {
          assert.ok(!isConsistent(curve, policy, X, new Map(shares).set(name, wrong)), name);
        }
      }
    }),
    { numRuns: 12 },
  );
});

test('consistency: a missing, additional, renamed or swapped party is noticed', () => {
  const policy = parsePolicy({ threshold: 2, of: ['alice', 'bob', 'charlie'] }, ['alice', 'bob', 'charlie']);
  const { X, shares } = published(policy, 9n);
  const X_a = shares.get('alice')!;
  const X_b = shares.get('bob')!;
  const without = new Map(shares);
  without.delete('charlie');
  assert.ok(isConsistent(curve, policy, X, shares));
  assert.ok(!isConsistent(curve, policy, X, without));
  assert.ok(!isConsistent(curve, policy, X, new Map(without).set('mallory', shares.get('charlie')!)));
  assert.ok(!isConsistent(curve, policy, X, new Map(shares).set('mallory', curve.G)));
  assert.ok(!isConsistent(curve, policy, X, new Map(shares).set('alice', X_b).set('bob', X_a)));
  assert.ok(!isConsistent(curve, policy, X, new Map()));
});

test('consistency: shares of one policy do not fit a similar one', () => {
  const names = ['alice', 'bob', 'charlie', 'dave'];
  const gate = (threshold: number) => parsePolicy({ threshold, of: names }, names);
  const { X, shares } = published(gate(3), 11n);
  assert.ok(isConsistent(curve, gate(3), X, shares));
  assert.ok(!isConsistent(curve, gate(2), X, shares)); // a line does not hold a parabola
  assert.ok(isConsistent(curve, gate(4), X, shares)); // but a cubic may be one
});
