// The arithmetic of the base transfers and of their reversal. Each value is compared with a naive second
// implementation, and each side has to refuse what a cheater sends. ot-setup.test.ts tests the rounds.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { bigintToBytes, concatBytes, type Random, randomBytes, toHex } from '#src/core/bytes.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import {
  choose,
  type OtContext,
  offer,
  receive,
  receiverParts,
  senderParts,
  transfer,
} from '#src/mpc/protocol/multiplication/ot-base.js';
import { type Extension, extend, extendChosen } from '#src/mpc/protocol/multiplication/ot-extension.js';
import { acceptReversal, reverse } from '#src/mpc/protocol/multiplication/ot-reversal.js';
import { seededRandom } from '../../../support/cheats/rehearsed.js';
import { inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import { NaiveBaseTransfers, type PointPair } from '../../../support/protocol/naive-base-transfers.js';
import {
  bit,
  naiveExchanged,
  naiveExtend,
  type PairKeys,
  pairKeys,
  receiverKept,
  senderKept,
} from '../../../support/protocol/ot.js';
import { either } from '../../../support/torture.js';

const CURVES = ['P-256', 'secp256k1'] as const;
const ALL = [...new Array(128).keys()];
/** The transfers whose points noble computes again. */
const SAMPLE = either([0, 1, 2, 3, 63, 64, 126, 127], ALL);
const FRESH = { random: randomBytes };

const contextOf = (curve: CurveName): OtContext => ({
  sid: seededRandom('sid')(32),
  step: 'ot',
  curve,
  receiver: 'alice',
  sender: 'bob',
});

const keyAt = (keys: Uint8Array, i: number): Uint8Array => keys.subarray(16 * i, 16 * i + 16);

const pairAt = (points: Uint8Array, i: number): PointPair => [
  points.subarray(66 * i, 66 * i + 33),
  points.subarray(66 * i + 33, 66 * i + 66),
];

function withPair(points: Uint8Array, i: number, pair: PointPair): Uint8Array {
  const changed = points.slice();
  changed.set(concatBytes(...pair), 66 * i);
  return changed;
}

/** Runs the first direction. Each party draws from the seed that has its letter. */
function firstDirection(context: OtContext) {
  const { points, secret: ofS } = choose({ context }, { random: seededRandom('S') });
  const { A, secret: ofR } = offer({ context }, { random: seededRandom('R') });
  const both = transfer({ context, points, A, secret: ofR })!.secret.kept;
  const chosen = receive({ context, points, A, secret: ofS })!.secret.kept;
  return { points, A, ofS, ofR, both, chosen };
}

/** Runs the second direction on the states of the first. */
function secondDirection(context: OtContext, both: Uint8Array, chosen: Uint8Array, random: Random) {
  const { extension, secret } = reverse({ context, secret: { kept: both } }, { random });
  const accepted = acceptReversal({ context, extension, secret: { kept: chosen } })!;
  return { extension, both: accepted.secret.kept, chosen: secret.kept };
}

function assertAllDiffer(both: Uint8Array): void {
  const { keys0, keys1 } = receiverParts(both);
  const keys = ALL.flatMap((i) => [toHex(keyAt(keys0, i)), toHex(keyAt(keys1, i))]);
  assert.equal(new Set(keys).size, 256);
}

function assertChosen(both: Uint8Array, chosen: Uint8Array): void {
  const { transcript, keys0, keys1 } = receiverParts(both);
  const { delta } = senderParts(chosen);
  assert.deepEqual(chosen, senderKept(pairKeys(concatBytes(keys0, keys1), transcript, delta)));
  assertAllDiffer(both);
}

/** Row j of the matrix with these columns. */
function rowAt(columns: readonly bigint[], j: number): Uint8Array {
  const row = columns.reduce((sum, column, i) => sum | (((column >> BigInt(j)) & 1n) << BigInt(i)), 0n);
  return bigintToBytes(row, 16).reverse();
}

/** Asserts that the reversal of these keys gives the message and both states that the specification does. */
function assertNaiveReversal(context: OtContext, first: PairKeys): void {
  const naive = new NaiveBaseTransfers(context);
  const x = seededRandom('x')(32);
  const { message1, t } = naiveExtend(context, first, x);
  const m = naiveExchanged(context, first.transcript, message1);
  // R's row t_j gives the key that x_j chooses, and t_j ⊕ Δ gives the other.
  const keyOf = (j: number, choice: number): Uint8Array => {
    const row = rowAt(t, j).map((byte, k) => (choice === bit(x, j) ? byte : byte ^ first.delta[k]!));
    return naive.reversedKey(m, j, choice, row);
  };
  const keys = concatBytes(...[0, 1].flatMap((choice) => ALL.map((j) => keyOf(j, choice))));
  const second = pairKeys(keys, m, x.slice(0, 16));
  const expected = { extension: message1, both: receiverKept(second), chosen: senderKept(second) };
  const made = inBothArithmetics(() =>
    secondDirection(context, receiverKept(first), senderKept(first), seededRandom('x')),
  );
  // A failed `deepEqual` would take a minute to list the differences of so many bytes.
  assert.ok(isDeepStrictEqual(made, [expected, expected]));
}

for (const name of CURVES) {
  const curve = curveByName(name);
  const context = contextOf(name);
  const naive = new NaiveBaseTransfers(context);

  test(`${name}: the chooser gets the keys that it chose, and no others, in both directions`, () => {
    const { both, chosen, ofS } = firstDirection(context);
    assert.deepEqual(senderParts(chosen).delta, ofS.delta);
    assertChosen(both, chosen);
    const second = secondDirection(context, both, chosen, randomBytes);
    assertChosen(second.both, second.chosen);
  });

  test(`${name}: points, T and keys of the first direction are those of the naive implementation`, () => {
    const { points, A, both, chosen } = firstDirection(context);
    const a = curve.randomScalar(seededRandom('R'));
    const random = seededRandom('S');
    const delta = random(16);
    const b = ALL.map(() => curve.randomScalar(random));
    const others = ALL.map(() => curve.randomScalar(random));
    const T = naive.transcript(points, A);
    const { transcript, keys0, keys1 } = receiverParts(both);
    assert.deepEqual([A, transcript], [naive.publicKey(a), T]);
    assert.deepEqual(chosen.subarray(0, 48), concatBytes(T, delta));
    assert.equal(new Set(SAMPLE.map((i) => bit(delta, i))).size, 2);
    for (const i of SAMPLE) {
      const p = naive.program(i, bit(delta, i), b[i]!, naive.publicKey(others[i]!));
      const keys = [0, 1].map((x) => naive.key(T, i, x, p, a));
      assert.deepEqual(pairAt(points, i), p);
      assert.deepEqual([keyAt(keys0, i), keyAt(keys1, i)], keys);
      assert.deepEqual(keyAt(senderParts(chosen).keys, i), keys[bit(delta, i)]);
    }
  });

  test(`${name}: both arithmetics give the same first direction`, () => {
    const [one, other] = inBothArithmetics(() => firstDirection(context));
    assert.deepEqual(one, other);
  });

  test(`${name}: the message, T and keys of the second direction are those of the naive implementation`, () => {
    assertNaiveReversal(context, pairKeys());
  });

  test(`${name}: repeated points give different keys, also where the Diffie–Hellman points are equal`, () => {
    const { A, secret } = offer({ context }, FRESH);
    const G = curve.G.toBytes();
    const repeated = concatBytes(...ALL.flatMap(() => [G, G]));
    // The hash of i already separates repeated p. A cheater can also make the sums B_{i,0} equal.
    const programmed = SAMPLE.reduce((all, i) => withPair(all, i, naive.program(i, 0, 1n, G)), repeated);
    for (const points of [repeated, programmed])
      assertAllDiffer(transfer({ context, points, A, secret })!.secret.kept);
  });

  test(`${name}: both sides refuse what is not a point`, () => {
    const { points, A, ofR, ofS } = firstDirection(context);
    const withX = (prefix: number, x: bigint): Uint8Array => Uint8Array.of(prefix, ...bigintToBytes(x, 32));
    const offCurve = ALL.map((x) => withX(2, BigInt(x))).find((bytes) => !curve.point(bytes))!;
    const bad = [offCurve, withX(0, 0n), withX(4, curve.G.x), withX(2, 2n ** 256n - 1n)];
    for (const point of bad) {
      inBothArithmetics(() => assert.equal(receive({ context, points, A: point, secret: ofS }), undefined));
      for (const changed of [withPair(points, 0, [point, A]), withPair(points, 127, [A, point])])
        assert.equal(transfer({ context, points: changed, A, secret: ofR }), undefined);
    }
  });

  test(`${name}: R refuses a sum that is the identity`, () => {
    const { points, A, ofR } = firstDirection(context);
    const transferWith = (x: number, b: bigint) =>
      transfer({ context, points: withPair(points, 7, naive.program(7, x, b, A)), A, secret: ofR });
    for (const x of [0, 1]) {
      assert.equal(transferWith(x, 0n), undefined);
      assert.ok(transferWith(x, 1n));
    }
  });
}

const context = contextOf('P-256');

const accept = (keys: PairKeys, extension: Extension, at: OtContext = context) =>
  acceptReversal({ context: at, extension, secret: { kept: senderKept(keys) } });

const reversalOf = (keys: PairKeys) => reverse({ context, secret: { kept: receiverKept(keys) } }, FRESH);

test('every run of base transfers draws its own a, and its own Δ for each direction', () => {
  const keys = pairKeys();
  const draws = [
    (): Uint8Array => offer({ context }, FRESH).A,
    (): Uint8Array => choose({ context }, FRESH).secret.delta,
    (): Uint8Array => senderParts(reversalOf(keys).secret.kept).delta,
  ];
  for (const draw of draws) assert.notDeepEqual(draw(), draw());
});

test('S gets different keys from the reversal even if it has chosen Δ = 0', () => {
  const keys = pairKeys(undefined, undefined, new Uint8Array(16));
  assertAllDiffer(accept(keys, reversalOf(keys).extension)!.secret.kept);
});

test('S refuses a reversal in which a bit has changed', () => {
  const keys = pairKeys();
  const { extension } = reversalOf(keys);
  assert.ok(accept(keys, extension));
  for (const field of ['u', 'x', 't'] as const)
    for (const at of [0, -1]) {
      const changed = extension[field].with(at, extension[field].at(at)! ^ 1);
      assert.equal(accept(keys, { ...extension, [field]: changed }), undefined, field);
    }
});

test('S refuses a reversal of another session, step, curve or pair', () => {
  const keys = pairKeys();
  const { extension } = reversalOf(keys);
  const changes: readonly Partial<OtContext>[] = [
    { sid: randomBytes(32) },
    { step: 'presign' },
    { curve: 'secp256k1' },
    { receiver: 'charlie' },
    { sender: 'charlie' },
  ];
  for (const change of changes) assert.equal(accept(keys, extension, { ...context, ...change }), undefined);
});

test('a reversal with wrong columns passes only if R has guessed their bits of Δ', () => {
  const columns = [0, 77, 127];
  const { both, transcript } = pairKeys();
  // Unchanged sums are the guess that these bits are 0.
  const { message1 } = naiveExtend(context, { both, transcript }, randomBytes(32), (i) =>
    BigInt(columns.indexOf(i) + 1),
  );
  const passing = [0, 1, 2, 3, 4, 5, 6, 7].filter((bits) => {
    const delta = randomBytes(16);
    for (const [k, i] of columns.entries()) delta[i >> 3]! ^= (bit(delta, i) ^ ((bits >> k) & 1)) << (i & 7);
    return accept(pairKeys(both, transcript, delta), message1) !== undefined;
  });
  assert.deepEqual(passing, [0]);
});

test('a use in the session of the setup shares no row with the reversal', () => {
  const keys = pairKeys();
  const rowsIn = (step: string): string[] => {
    const at = { ...context, step };
    const { extension } = extend(at, receiverKept(keys), 128, seededRandom('x'));
    const { rows } = extendChosen(at, senderKept(keys), extension)!;
    return ALL.map((j) => toHex(keyAt(rows, j)));
  };
  assert.equal(new Set([...rowsIn('ot'), ...rowsIn('presign')]).size, 256);
});
