// The kernel's points are noble's, at the edges of its windows, its halves of a scalar and its batches.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ED25519_TORSION_SUBGROUP, ed25519 } from '@noble/curves/ed25519.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { bigintToBytes, bytesToBigint, toHex } from '#src/core/bytes.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import type { GroupPoint } from '#src/mpc/crypto/curve/group.js';
import { KERNEL_GROUPS } from '#src/mpc/crypto/curve/kernel-groups.js';
import { NOBLE_GROUPS } from '#src/mpc/crypto/curve/noble-groups.js';
import { SECP256K1_ENDOMORPHISM } from '#src/mpc/crypto/curve/secp256k1-endomorphism.js';
import { HALF_WINDOWS, type Sum } from '#src/mpc/crypto/kernel/points.js';
import { mod } from '#src/mpc/crypto/math/modular.js';
import { ECDSA_CURVES, KERNEL_CURVES } from '../../../support/kernel/modules.js';
import { Chance, either } from '../../../support/torture.js';

const range = (length: number): bigint[] => Array.from({ length }, (_, k) => BigInt(k));
const around = (n: bigint): bigint[] => [n - 1n, n, n + 1n];
const anyBytes = (chance: Chance, length: number): Uint8Array =>
  Uint8Array.from({ length }, () => chance.between(0, 256));
const anyNumber = (chance: Chance): bigint => bytesToBigint(anyBytes(chance, 40));

/** λ and the short basis of secp256k1, as libsecp256k1 has them. */
const LAMBDA = 0x5363ad4cc05c30e0a5261c028812645a122e22ea20816678df02967c1b23bd72n;
const A1 = 0x3086d221a7d46bcde86c90e49284eb15n;
const B1 = 0xe4437ed6010e88286f547fa90abfe4c3n;
const A2 = 0x114ca50f7a8e2f3f657c1108d9d44cfd8n;

/** The scalars at which a quotient of the split steps, or whose halves are tiny or as large as they get. */
function splitEdges(): bigint[] {
  const q = secp256k1.Point.Fn.ORDER;
  const steps = [A1, B1].flatMap((n) => [1n, 2n, n / 2n, n - 1n].flatMap((j) => around((j * q) / n)));
  const tiny = [-16n, -1n, 0n, 1n].flatMap((k1) => [-1n, 1n, 16n].map((k2) => k1 + k2 * LAMBDA));
  // These halves lie next to the corners of the cell that the basis spans.
  const corners = [0n, A1, A2, A1 + A2].flatMap((k1, i) => {
    const k2 = [0n, -B1, A1, A1 - B1][i]!;
    return around(k1).flatMap((first) => around(k2).map((second) => first + second * LAMBDA));
  });
  return [...steps, ...tiny, ...corners].map((k) => mod(k, q));
}

function edgeScalars(q: bigint): bigint[] {
  const ones = (2n ** 250n - 1n) / 31n;
  const bits = either([5n, 64n, 128n, 130n, 250n, 252n, 255n], range(256));
  return [
    ...range(34).flatMap((k) => [k, q - 1n - k]),
    ...around(q / 2n),
    ...bits.flatMap((bit) => around(1n << bit)),
    // All windows are equal. With 16 in each, a carry runs through all of them.
    ...range(32).map((window) => window * ones),
    ...around(16n * ones),
  ].map((k) => mod(k, q));
}

/** Results must also have Z = 1, so their X and Y are compared as they are. */
function assertPoints(actual: readonly GroupPoint[], expected: readonly GroupPoint[]): void {
  assert.deepEqual(
    actual.map((P) => (P.is0() ? 'identity' : [P.X, P.Y, P.Z])),
    expected.map((P) => (P.is0() ? 'identity' : [P.x, P.y, 1n])),
  );
}

for (const name of KERNEL_CURVES) {
  const kernel = KERNEL_GROUPS[name];
  const { BASE: G, ZERO, Fn, Fp } = ENCODINGS[name].points;
  const q = Fn.ORDER;
  const sums = (list: readonly Sum<GroupPoint>[]): GroupPoint[] => kernel.sums(list, 'secret');
  // noble has a table for G. So each expected point is computed from its logarithm.
  const ofG = (k: bigint): GroupPoint => G.multiplyUnsafe(mod(k, q));
  const logarithm = q / 7n;
  const P = ofG(logarithm);

  test(`${name}: multiples by scalars at the edges are those of noble`, (t) => {
    const chance = new Chance(t);
    const others = range(either(5, 2000)).map(() => anyNumber(chance) % q);
    const scalars = [...edgeScalars(q), ...(name === 'secp256k1' ? splitEdges() : []), ...others];
    assertPoints(sums(scalars.map((k) => ({ ofBase: k }))), scalars.map(ofG));
    const expected = scalars.map((k) => ofG(k * logarithm));
    assertPoints(sums(scalars.map((k) => ({ multiples: [[P, k]] }))), expected);
    const bytes = scalars.map((k) => bigintToBytes(k, 32));
    for (const secrecy of ['secret', 'public'] as const) {
      assertPoints(kernel.multiplesOf(P, scalars, secrecy), expected);
      assertPoints(kernel.multiplesOf(G, scalars, secrecy), scalars.map(ofG));
      assert.throws(() => kernel.agreements(P, [new Uint8Array(31)], secrecy), { code: 'BUG' });
      assert.deepEqual(
        kernel.agreements(P, bytes, secrecy).map(bytesToBigint),
        expected.map(({ x }) => x),
      );
    }
  });

  test(`${name}: the identity, and equal and opposite points, are no exceptions`, () => {
    const signs = [0n, 1n, -1n];
    const cases = signs.flatMap((s) => signs.map((t) => [s, t] as const));
    const times = (sign: bigint): GroupPoint => ofG(sign * logarithm);
    const expected = (k: bigint): GroupPoint[] => cases.map(([s, t]) => ofG((s + t) * k * logarithm));
    assertPoints(sums(cases.map((pair) => ({ points: pair.map(times) }))), expected(1n));
    assertPoints(
      sums(cases.map(([s, t]) => ({ ofBase: mod(s * logarithm, q), points: [times(t)] }))),
      expected(1n),
    );
    for (const k of [1n, q - 1n, q / 3n])
      assertPoints(
        sums(cases.map((pair) => ({ multiples: pair.map((sign) => [times(sign), k]) }))),
        expected(k),
      );
    assertPoints(kernel.multiplesOf(ZERO, [0n, 1n, q - 1n]), [ZERO, ZERO, ZERO]);
    assertPoints(sums([{}, { ofBase: 0n }, { multiples: [[P, 0n]] }]), [ZERO, ZERO, ZERO]);
  });

  test(`${name}: a sum may have any number of multiples`, (t) => {
    const chance = new Chance(t);
    const terms = range(17).map((i) => ({ i, point: ofG(i), k: anyNumber(chance) % q }));
    for (const count of [0, 1, 7, 8, 9, 16, 17]) {
      const some = terms.slice(0, count);
      const total = some.reduce((sum, { i, k }) => sum + i * k, 5n + logarithm);
      const multiples = some.map(({ point, k }) => [point, k] as const);
      assertPoints(sums([{ ofBase: 5n, multiples, points: [P] }]), [ofG(total)]);
    }
  });

  test(`${name}: a batch may have any length, and the identity anywhere`, () => {
    const points = range(129).map((i) => ofG(i + 1n));
    for (const length of [0, 1, 2, 63, 64, 65, 128, 129])
      for (const identities of [[], [0, 63, 64, length - 1]]) {
        const batch = points.slice(0, length).map((point, i) => (identities.includes(i) ? ZERO : point));
        assertPoints(sums(batch.map((point) => ({ points: [point] }))), batch);
      }
    assertPoints(kernel.multiplesOf(P, []), []);
  });

  test(`${name}: the same encodings decode as in noble, also around 0 and p`, (t) => {
    const chance = new Chance(t);
    const p = Fp.ORDER;
    const near = range(20).flatMap((k) => [k, p - 1n - k, p + k]);
    const numbers = [
      ...near,
      2n ** 256n - 1n,
      ...range(either(100, 3000)).map(() => anyNumber(chance) >> 64n),
    ];
    const encodingsOf = (n: bigint): Uint8Array[] =>
      name === 'Ed25519'
        ? [n, n ^ (1n << 255n)].map((signed) => Uint8Array.of(0xed, ...bigintToBytes(signed, 32).reverse()))
        : [2, 3].map((prefix) => Uint8Array.of(prefix, ...bigintToBytes(n, 32)));
    const good = ENCODINGS[name].compressed(P);
    const prefixed = range(256).map((prefix) => good.with(0, Number(prefix)));
    let accepted = 0;
    for (const bytes of [...numbers.flatMap(encodingsOf), ...prefixed]) {
      const point = kernel.decode(bytes);
      const expected = NOBLE_GROUPS[name].decode(bytes);
      assert.deepEqual([point?.x, point?.y], [expected?.x, expected?.y], toHex(bytes));
      if (point !== undefined) accepted += 1;
    }
    assert.ok(accepted > 0);
  });
}

test('secp256k1: the halves of a scalar give the scalar, and fit their windows', (t) => {
  const chance = new Chance(t);
  const q = secp256k1.Point.Fn.ORDER;
  const { count, offset } = HALF_WINDOWS;
  const others = range(either(1000, 1_000_000)).map(() => anyNumber(chance) % q);
  for (const k of [...edgeScalars(q), ...splitEdges(), ...others]) {
    const [first, second] = SECP256K1_ENDOMORPHISM.split(k, offset);
    assert.equal(mod(first - offset + (second - offset) * LAMBDA - k, q), 0n);
    // From 2^128 on, a BigInt has three words. So the length of a half tells nothing.
    for (const half of [first, second]) assert.ok(half >= 2n ** 128n && half < 32n ** BigInt(count), `${k}`);
  }
});

const TORSION = ED25519_TORSION_SUBGROUP.map((hex) => ed25519.Point.fromHex(hex));

test('Ed25519: the formulas hold outside the subgroup too', () => {
  const { BASE, Fn } = ed25519.Point;
  const scalars = [2n, 8n, Fn.ORDER - 1n];
  for (const P of TORSION.flatMap((T) => [T, T.add(BASE)]))
    assertPoints(
      KERNEL_GROUPS.Ed25519.sums(
        scalars.map((k) => ({ multiples: [[P, k]] })),
        'secret',
      ),
      scalars.map((k) => P.multiplyUnsafe(k)),
    );
});

// A wrong test of the subgroup is still right for many points of a coset, so each coset needs many.
test('Ed25519: of the eight cosets only the subgroup decodes, without its identity', (t) => {
  const { BASE, ZERO, Fn } = ed25519.Point;
  const step = BASE.multiplyUnsafe(anyNumber(new Chance(t)) % Fn.ORDER);
  let member = ZERO;
  for (let round = 0; round < either(100, 10_000); round += 1) {
    for (const T of TORSION) {
      const P = member.add(T);
      const bytes = Uint8Array.of(0xed, ...P.toBytes());
      const isInGroup = T.is0() && !P.is0();
      assert.equal(KERNEL_GROUPS.Ed25519.decode(bytes)?.equals(P), isInGroup || undefined, toHex(bytes));
    }
    member = member.add(step);
  }
});

for (const name of ECDSA_CURVES)
  test(`${name}: a batch of hashes gives noble's points, also if two halves are equal or cancel`, (t) => {
    const chance = new Chance(t);
    const p = ENCODINGS[name].points.Fp.ORDER;
    const u = p / 5n;
    const pairs = [u, p - u, u + p].map((v) =>
      Uint8Array.of(...bigintToBytes(u, 48), ...bigintToBytes(v, 48)),
    );
    const inputs = [...pairs, ...range(63).map(() => anyBytes(chance, 96))];
    const points = KERNEL_GROUPS[name].hash!(inputs);
    assert.ok(points[1]!.is0());
    assertPoints(points, NOBLE_GROUPS[name].hash!(inputs));
  });
