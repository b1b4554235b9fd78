/**
 * Secret sharing for a policy (Benaloh–Leichter 1988; docs/security/protocol.md §4) with Feldman's
 * commitments (1987).
 *
 * A gate with threshold k shares its value by a polynomial f of degree k − 1: f(0) is the value, and f(u) is
 * the value of the u-th child. The commitments are the coefficients times G: first the root's constant, then
 * the non-constant coefficients of each gate, a gate before the gates below it. The constants of inner gates
 * follow from these.
 */
import type { Random } from '../../../core/bytes.js';
import { invariant, type PartyName } from '../../../core/errors.js';
import type { Curve, Point } from '../curve/curve.js';
import { chosenChildren, type Gate, leaves, type Policy, type PolicyNode } from './policy.js';
import { coefficientCount, shareWith } from './polynomials.js';

export interface SharedValue {
  /** The share of each party, in [0, q). Secret. */
  readonly shares: ReadonlyMap<PartyName, bigint>;
  readonly commitments: readonly Point[];
}

/** Shares `secret`, an integer modulo q, among the parties of `policy`. */
export function share(curve: Curve, policy: Policy, secret: bigint, random: Random): SharedValue {
  const { shares, coefficients } = shareWith(curve, policy, secret, () => curve.randomScalar(random));
  // The constant may be a long-lived share or key. The other coefficients are used only here.
  return {
    shares,
    commitments: [curve.multiplyBase(secret), ...curve.multiplyBaseAll(coefficients.slice(1))],
  };
}

/**
 * The public share of every party, or of those in `wanted`: its share times G, computed from the commitments.
 * Throws `BUG` unless there are exactly {@link coefficientCount} commitments; the schema of the message must
 * check this.
 */
export function publicShares(
  curve: Curve,
  policy: Policy,
  commitments: readonly Point[],
  wanted: readonly PartyName[] = leaves(policy),
): ReadonlyMap<PartyName, Point> {
  invariant(commitments.length === coefficientCount(policy), 'wrong number of commitments');
  const shares = new Map<PartyName, Point>();
  const [constant, ...rest] = commitments;
  /** `value` is `undefined` for a gate without wanted parties. Its commitments are skipped. */
  const descend = (node: PolicyNode, value: Point | undefined): void => {
    if (node.kind === 'leaf') {
      if (value !== undefined) shares.set(node.name, value);
      return;
    }
    const nonConstant = rest.splice(0, node.threshold - 1);
    node.children.forEach((child, index) => {
      const isWanted = value !== undefined && leaves(child).some((name) => wanted.includes(name));
      descend(
        child,
        isWanted ? evaluateInExponent(curve, [value, ...nonConstant], BigInt(index + 1)) : undefined,
      );
    });
  };
  descend(policy, constant);
  return shares;
}

/** f(u)·G, given the coefficients of f times G. */
const evaluateInExponent = (curve: Curve, F: readonly Point[], u: bigint): Point =>
  F.reduceRight((sum, A) => sum.multiplyPublic(u).add(A), curve.identity);

/**
 * The coefficients λ_i with which Σ λ_i·share_i is the secret, for the parties of
 * {@link reduceQuorum}(`quorum`). Throws `BUG` when `quorum` does not satisfy the policy.
 */
export function coefficients(
  curve: Curve,
  policy: Policy,
  quorum: Iterable<PartyName>,
): ReadonlyMap<PartyName, bigint> {
  const present = new Set(quorum);
  const result = new Map<PartyName, bigint>();
  const descend = (node: PolicyNode, product: bigint): void => {
    if (node.kind === 'leaf') {
      result.set(node.name, product);
      return;
    }
    const chosen = chosenChildren(node, present);
    invariant(chosen !== undefined, 'the quorum does not satisfy the policy');
    const lambda = lagrange(
      curve,
      chosen.map(({ u }) => u),
    );
    chosen.forEach((child, index) => {
      descend(child.node, curve.mod(product * lambda[index]!));
    });
  };
  descend(policy, 1n);
  return result;
}

/** λ_i·X_i for the same parties. They add up to the public key. */
export const publicSummands = (
  curve: Curve,
  policy: Policy,
  quorum: Iterable<PartyName>,
  publicShares: ReadonlyMap<PartyName, Point>,
): ReadonlyMap<PartyName, Point> =>
  new Map(
    Array.from(coefficients(curve, policy, quorum), ([party, lambda]) => [
      party,
      publicShares.get(party)!.multiplyPublic(lambda),
    ]),
  );

/**
 * The Lagrange coefficients λ_u with f(0) = Σ λ_u·f(u), for different `us` and every f of a degree below
 * their number.
 */
function lagrange(curve: Curve, us: readonly number[]): bigint[] {
  return us.map((u) => {
    const others = us.filter((v) => v !== u);
    const numerator = others.reduce((product, v) => product * BigInt(-v), 1n);
    const denominator = others.reduce((product, v) => product * BigInt(u - v), 1n);
    return curve.mod(numerator * curve.invert(denominator));
  });
}

/**
 * Whether the public shares belong to a sharing of the private key of X for `policy`. That is so if there is
 * one for each party, the values of each gate's children are on one polynomial of its degree, and the value
 * of the root is X.
 */
export function isConsistent(
  curve: Curve,
  policy: Policy,
  X: Point,
  publicShares: ReadonlyMap<PartyName, Point>,
): boolean {
  if (publicShares.size !== leaves(policy).length) return false;
  const publicValue = (node: PolicyNode): Point | undefined =>
    node.kind === 'leaf'
      ? publicShares.get(node.name)
      : gateValue(curve, node, node.children.map(publicValue));
  return publicValue(policy)?.equals(X) ?? false;
}

/**
 * The value of a gate, given the values of its children; `undefined` when these are not on one polynomial of
 * its degree.
 *
 * Uses finite differences, because subtracting points is hundreds of times faster than multiplying them. The
 * children have the x-coordinates 1, 2, 3, … Their values are on a polynomial f of degree below k if and only
 * if all k-th differences are 0. Then f(0) = f(1) − Δf(1) + Δ²f(1) − …
 */
function gateValue(curve: Curve, gate: Gate, values: readonly (Point | undefined)[]): Point | undefined {
  if (!values.every((value) => value !== undefined)) return undefined;
  let differences: readonly Point[] = values;
  let value = curve.identity;
  for (let order = 0; order < gate.threshold; order += 1) {
    const lower = differences;
    value = order % 2 === 0 ? value.add(lower[0]!) : value.subtract(lower[0]!);
    differences = lower.slice(1).map((next, index) => next.subtract(lower[index]!));
  }
  return differences.every((difference) => difference.isIdentity) ? value : undefined;
}
