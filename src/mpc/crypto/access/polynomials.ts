/**
 * The polynomials of a sharing (docs/security/protocol.md §4). This file is separate from sharing.ts because
 * worker threads import it. The code that parses policies takes longer to load than their jobs take to run.
 */
import type { PartyName } from '../../../core/errors.js';
import type { Curve } from '../curve/curve.js';
import type { Policy, PolicyNode } from './policy.js';

/** The result of sharing a value. Secret. */
export interface Polynomials {
  /** The share of each party, in [0, q). */
  readonly shares: ReadonlyMap<PartyName, bigint>;
  /** The value, then the non-constant coefficients of each gate, a gate before the gates below it. */
  readonly coefficients: readonly bigint[];
}

/**
 * Shares `secret` among the parties of `policy`. `next` gives each non-constant coefficient, uniform modulo
 * q.
 */
export function shareWith(curve: Curve, policy: Policy, secret: bigint, next: () => bigint): Polynomials {
  const shares = new Map<PartyName, bigint>();
  const coefficients = [secret];
  const descend = (node: PolicyNode, value: bigint): void => {
    if (node.kind === 'leaf') {
      shares.set(node.name, value);
      return;
    }
    const nonConstant = Array.from({ length: node.threshold - 1 }, next);
    coefficients.push(...nonConstant);
    node.children.forEach((child, index) => {
      descend(child, evaluate(curve, [value, ...nonConstant], BigInt(index + 1)));
    });
  };
  descend(policy, secret);
  return { shares, coefficients };
}

/** f(u) mod q, by Horner's rule. */
const evaluate = (curve: Curve, f: readonly bigint[], u: bigint): bigint =>
  f.reduceRight((sum, a) => curve.mod(sum * u + a), 0n);

/** The number of coefficients, and so of commitments, of a sharing for `policy`. */
export function coefficientCount(policy: Policy): number {
  const nonConstant = (node: PolicyNode): number =>
    node.kind === 'leaf'
      ? 0
      : node.children.reduce((sum, child) => sum + nonConstant(child), node.threshold - 1);
  return 1 + nonConstant(policy);
}
