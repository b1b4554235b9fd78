import assert from 'node:assert/strict';
import type { Curve } from '#src/mpc/crypto/curve/curve.js';
import type { ScalarPair } from '#src/mpc/protocol/multiplication/multiplication.js';

/** Checks that c_l + d_l = a_l·χ for the inputs a of every χ. */
export function assertProducts(
  curve: Curve,
  inputs: readonly ScalarPair[],
  chi: readonly bigint[],
  c: readonly ScalarPair[],
  d: readonly ScalarPair[] | undefined,
): void {
  assert.deepEqual([chi.length, c.length, d?.length], [inputs.length, inputs.length, inputs.length]);
  for (const [b, a] of inputs.entries())
    for (const l of [0, 1] as const)
      assert.equal(curve.mod(c[b]![l] + d![b]![l]), curve.mod(a[l] * chi[b]!), `product ${l} of χ ${b}`);
}
