// Many multiples of one point equal those that noble computes one by one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { affineMultiples } from '#src/mpc/crypto/curve/affine-multiples.js';
import { baseMultiples } from '#src/mpc/crypto/curve/base-multiples.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { EphemeralKeys, ecdhKey } from '#src/mpc/crypto/curve/ecdh.js';
import { mod } from '#src/mpc/crypto/math/modular.js';
import { sampleBelow } from '#src/mpc/crypto/math/sample.js';
import { assertBothGive } from '../../../support/protocol/arithmetics.js';

const edgesOf = (q: bigint): bigint[] => [
  ...[1n, 2n, 255n, 256n, 257n, 2n ** 248n, 2n ** 255n, q / 2n, q - 2n, q - 1n],
  // The scalars with the lowest and with the highest digits.
  mod(1n - 2n ** 256n, q),
  mod(2n ** 256n - 3n, q),
  ...Array.from({ length: 8 }, () => 1n + sampleBelow(q - 1n, randomBytes)),
];

for (const [name, { Point }] of [
  ['P-256', p256],
  ['secp256k1', secp256k1],
] as const) {
  const curve = curveByName(name);
  const scalars = edgesOf(curve.q);

  test(`${name}: affine multiples of G and of another point equal noble's`, () => {
    for (const P of [Point.BASE, Point.BASE.multiplyUnsafe(curve.q / 3n)])
      assert.deepEqual(
        affineMultiples(Point, P)(scalars)?.map(({ X, Y }) => ({ x: X, y: Y })),
        scalars.map((k) => P.multiplyUnsafe(k).toAffine()),
      );
  });

  test(`${name}: a scalar whose last sum meets equal or opposite points is left to noble`, () => {
    const multiples = affineMultiples(Point, Point.BASE);
    // The operands are equal only if k is twice its highest digit times 256^31.
    const doubled = Array.from({ length: 256 }, (_, b) => curve.mod(BigInt(2 * b - 255) << 249n));
    assert.equal(multiples([1n, 0n]), undefined);
    assert.equal(multiples(doubled), undefined);
    const P = curve.G.multiplyPublic(7n);
    for (const batch of [[...scalars, 0n], doubled]) {
      const expected = batch.map((k) => curve.G.multiplyPublic(k));
      assertBothGive(true, () => curve.multiplesOf(curve.G, batch).every((Q, i) => Q.equals(expected[i]!)));
      assertBothGive(true, () =>
        curve.multiplesOf(P, batch).every((Q, i) => Q.equals(expected[i]!.multiplyPublic(7n))),
      );
    }
    assertBothGive(true, () => curve.multiplesOf(curve.identity, scalars).every((Q) => Q.isIdentity));
  });

  test(`${name}: encoded multiples of G equal noble's, in both forms`, () => {
    for (const form of ['compressed', 'uncompressed'] as const) {
      const expected = scalars.map((k) => toHex(Point.BASE.multiplyUnsafe(k).toBytes(form === 'compressed')));
      assertBothGive(expected, () => baseMultiples(curve, scalars, form).map(toHex));
    }
  });
}

test('ephemeral keys agree as single keys do, wipe their values, and refuse what is no point', () => {
  const scalars = edgesOf(p256.Point.Fn.ORDER);
  const peer = p256.Point.BASE.multiplyUnsafe(12345n).toBytes(false);
  const expected = scalars.map((k) => {
    using scalar = Secret.fromBigint(k, 32);
    return toHex(ecdhKey(scalar).computeSecret(peer));
  });
  assertBothGive(expected, () => {
    const secrets = scalars.map((k) => Secret.fromBigint(k, 32));
    const keys = new EphemeralKeys(secrets);
    assert.throws(() => keys.agreeWith(peer.with(64, peer[64]! ^ 1), () => {}));
    assert.ok(keys.agreeWith(peer, (dh) => dh).every(({ disposed }) => disposed));
    const values = keys.agreeWith(peer, (dh) => toHex(dh.bytes));
    keys[Symbol.dispose]();
    assert.ok(secrets.every(({ disposed }) => disposed));
    return values;
  });
});
