import assert from 'node:assert/strict';
import { ECDH } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import * as fc from 'fast-check';
import { bytesToBigint } from '#src/core/bytes.js';
import { P256 } from '#src/crypto/curve/p256.js';

const { BASE: G } = p256.Point;
const { n: q } = p256.Point.CURVE();

const scalars = fc.oneof(
  fc.bigInt({ min: 0n, max: q - 1n }),
  fc.constantFrom(0n, 1n, 2n, 3n, q / 2n, q / 2n + 1n, q - 3n, q - 2n, q - 1n),
);
const times = (k: bigint) => G.multiplyUnsafe(((k % q) + q) % q);
/** Points with any Z, also the identity. */
const points = fc.tuple(scalars, scalars).map(([k, l]) => times(k).add(times(l)));

test('multiples of G and of other points equal noble’s', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(points, scalars), { maxLength: 4 }), (cases) => {
      const ks = cases.map(([, k]) => k);
      const ofBase = P256.multiplyBaseAll(ks);
      const multiples = P256.multiplyAll(
        cases.map(([P]) => P),
        ks,
      );
      for (const [i, [P, k]] of cases.entries()) {
        assert.ok(ofBase[i]!.equals(G.multiplyUnsafe(k)));
        assert.ok(multiples[i]!.equals(P.multiplyUnsafe(k)));
      }
    }),
    { numRuns: 40 },
  );
});

test('no object keeps a scalar after multiplying G', (context) => {
  const { mock: given } = context.mock.method(ECDH.prototype, 'setPrivateKey');
  P256.multiplyBaseAll([5n, 7n]);
  const objects = new Set(given.calls.map((call) => call.this as ECDH));
  assert.deepEqual(
    [...objects].map((ecdh) => bytesToBigint(ecdh.getPrivateKey())),
    [1n],
  );
});
