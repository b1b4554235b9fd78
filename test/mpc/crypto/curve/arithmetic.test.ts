// Both implementations of each curve give the same points, and refuse the same encodings.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ED25519_TORSION_SUBGROUP, ed25519 } from '@noble/curves/ed25519.js';
import { p256 } from '@noble/curves/nist.js';
import * as fc from 'fast-check';
import { bigintToBytes, Secret, toHex } from '#src/core/bytes.js';
import { curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { ecdhKey } from '#src/mpc/crypto/curve/ecdh.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import { CURVE_NAMES } from '#src/mpc/crypto/curve/names.js';
import { assertBothGive, inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import { either } from '../../../support/torture.js';

const RUNS = { numRuns: either(10, 500) };

const textOf = (P: Point | undefined): string | undefined =>
  P && (P.isIdentity ? 'identity' : toHex(P.toBytes()));

function assertSame(compute: () => readonly (Point | undefined)[]): void {
  const [typescript, openssl] = inBothArithmetics(() => compute().map(textOf));
  assert.deepEqual(typescript, openssl);
}

for (const name of CURVE_NAMES) {
  const curve = curveByName(name);
  const { q, G, identity } = curve;
  const edges = [0n, 1n, 2n, 63n, 64n, 2n ** 128n, 2n ** 252n, (q + 1n) / 2n, q - 2n, q - 1n, q, q + 1n, -1n];
  const scalars = fc.bigInt({ min: -(2n ** 257n), max: 2n ** 257n });

  const multiples = (P: Point, ks: readonly bigint[]): Point[] => [
    ...curve.sums(ks.map((k) => ({ multiples: [[P, k]] }))),
    ...ks.map((k) => curve.publicSum({ multiples: [[P, k]] })),
    ...curve.multiplesOf(P, ks),
  ];
  const baseMultiples = (ks: readonly bigint[]): Point[] => [
    ...ks.map((k) => curve.multiplyBase(k)),
    ...curve.multiplyBaseAll(ks),
    ...curve.multiplyBasePublic(ks),
  ];

  test(`${name}: multiples by edge values, also of G and of the identity`, () => {
    assertSame(() => baseMultiples(edges));
    assertSame(() => multiples(G.add(G), edges));
    for (const P of [G, identity]) assertSame(() => multiples(P, [0n, 1n, q - 1n, q / 3n]));
  });

  test(`${name}: multiples by random scalars, and their check in the exponent`, async () => {
    const property = fc.property(scalars, scalars, (k, m) => {
      fc.pre(curve.mod(k) !== 0n && curve.mod(m) !== 0n);
      const [P, Q] = [curve.multiplyBase(m), curve.multiplyBase(k * m - 5n)];
      assertSame(() => [...baseMultiples([k]), ...multiples(P, [k])]);
      assertBothGive([true, true, false, false], () =>
        [5n, 6n].flatMap((d) =>
          (['secret', 'public'] as const).map((secrecy) =>
            curve.areMultiples({ Ps: [P], ks: [k], Qs: [Q], ds: [d] }, secrecy),
          ),
        ),
      );
    });
    await fc.assert(property, RUNS);
  });

  test(`${name}: the same encodings are points`, async () => {
    const { ORDER: p } = ENCODINGS[name].points.Fp;
    const prefixes = [0, 1, 2, 3, 4, 6, 0xed];
    const decoded = (body: Uint8Array) =>
      prefixes.map((prefix) => curve.point(Uint8Array.of(prefix, ...body)));
    for (const x of [0n, 1n, 5n, p - 1n, p, p + 1n, p + 5n, 2n ** 256n - 1n])
      assertSame(() => [...decoded(bigintToBytes(x, 32)), ...decoded(bigintToBytes(x, 32).reverse())]);
    const property = fc.property(fc.uint8Array({ minLength: 32, maxLength: 32 }), (body) =>
      assertSame(() => decoded(body)),
    );
    await fc.assert(property, { numRuns: 4 * RUNS.numRuns });
  });
}

test('Ed25519: neither decodes a point outside the subgroup', () => {
  const curve = curveByName('Ed25519');
  const torsion = ED25519_TORSION_SUBGROUP.map((hex) => ed25519.Point.fromHex(hex));
  const outside = [...torsion, ...torsion.filter((T) => !T.is0()).map((T) => T.add(ed25519.Point.BASE))];
  assertBothGive([], () => outside.flatMap((P) => curve.point(Uint8Array.of(0xed, ...P.toBytes())) ?? []));
});

test('both give the same Diffie–Hellman values on P-256, and refuse what is no point', async () => {
  const { q } = curveByName('P-256');
  const peers = [1n, q / 7n].map((k) => p256.Point.BASE.multiply(k).toBytes(false));
  const scalars = fc.oneof(fc.constantFrom(1n, 2n, q - 1n), fc.bigInt({ min: 1n, max: q - 1n }));
  const property = fc.property(scalars, (k) => {
    using scalar = Secret.fromBigint(k, 32);
    const [typescript, openssl] = inBothArithmetics(() => {
      const key = ecdhKey(scalar);
      assert.throws(() => key.computeSecret(peers[0]!.with(64, 0)));
      return [key.getPublicKey(), ...peers.map((peer) => key.computeSecret(peer))].map(toHex);
    });
    assert.deepEqual(typescript, openssl);
  });
  await fc.assert(property, RUNS);
});
