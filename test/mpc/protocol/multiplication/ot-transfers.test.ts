// The extension and the products of the multiplication by oblivious transfer. Each side is compared with a
// naive second implementation, and has to detect a cheat on the other side.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { bytesToBigint, randomBytes, type Secret } from '#src/core/bytes.js';
import { hashStream } from '#src/core/transcript.js';
import { type Curve, type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { type ScalarPair, scalarBytes, takePairs } from '#src/mpc/protocol/multiplication/multiplication.js';
import type { OtContext } from '#src/mpc/protocol/multiplication/ot-base.js';
import { type Extension, extend, extendChosen } from '#src/mpc/protocol/multiplication/ot-extension.js';
import {
  type Correction,
  chosenSum,
  receiveProducts,
  sendProducts,
} from '#src/mpc/protocol/multiplication/ot-products.js';
import { inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import {
  bit,
  naiveExchanged,
  naiveExtend,
  naiveFinish,
  naiveOpen,
  naiveRespond,
  pairKeys,
  receiverKept,
  senderKept,
} from '../../../support/protocol/ot.js';
import { either, TORTURE } from '../../../support/torture.js';

const CURVES = ['P-256', 'secp256k1'] as const;

const contextOf = (curve: CurveName): OtContext => ({
  sid: randomBytes(32),
  step: 'presign',
  curve,
  receiver: 'alice',
  sender: 'bob',
});

const indices = (count: number): number[] => [...new Array(count).keys()];

/** `bytes` with bit k flipped. */
function flipped(bytes: Uint8Array, k: number): Uint8Array {
  const changed = Uint8Array.from(bytes);
  changed[k >> 3]! ^= 1 << (k & 7);
  return changed;
}

const pairOf = (shares: Secret | undefined): ScalarPair => takePairs(shares!)[0]!;

function chiOf(curve: Curve, choice: Uint8Array): bigint {
  using chi = chosenSum(curve, choice);
  return chi.toBigint();
}

for (const name of CURVES) {
  const curve = curveByName(name);

  test(`${name}: both sides of a use agree with the naive implementation`, () =>
    void inBothArithmetics(() => {
      const ctx = contextOf(name);
      const pair = pairKeys();
      const inputs = [curve.randomScalar(randomBytes), curve.randomScalar(randomBytes)] as const;

      const opened = naiveOpen(ctx, pair);
      const chosen = extendChosen(ctx, senderKept(pair), opened.message1)!;
      const sent = sendProducts(
        ctx,
        chosen.exchanged,
        { ...chosen, delta: pair.delta },
        scalarBytes(inputs),
        randomBytes,
      );
      const c = pairOf(sent.c);
      const d = naiveFinish(ctx, opened, sent.correction);
      for (const l of [0, 1] as const)
        assert.equal(curve.mod(c[l] + d[l]!), curve.mod(inputs[l] * opened.chi));

      const extended = extend(ctx, receiverKept(pair), 456, randomBytes);
      const answer = naiveRespond(ctx, pair, extended.extension, inputs);
      const finished = pairOf(receiveProducts(ctx, extended.exchanged, extended, answer.message2));
      const chi = chiOf(curve, extended.choice);
      for (const l of [0, 1] as const)
        assert.equal(curve.mod(answer.c[l]! + finished[l]), curve.mod(inputs[l] * chi));
    }));

  test(`${name}: c + d = a·χ for random keys and inputs`, async () => {
    const scalars = fc.oneof(
      { weight: 4, arbitrary: fc.bigInt({ min: 0n, max: curve.q - 1n }) },
      fc.constantFrom(0n, 1n, curve.q - 1n, curve.q / 2n, 2n ** 255n),
    );
    await fc.assert(
      fc.property(scalars, scalars, (a_0, a_1) => {
        const ctx = contextOf(name);
        const pair = pairKeys();
        const extended = extend(ctx, receiverKept(pair), 456, randomBytes);
        const { exchanged, rows } = extendChosen(ctx, senderKept(pair), extended.extension)!;
        const secrets = { rows, delta: pair.delta };
        const { correction, ...shares } = sendProducts(
          ctx,
          exchanged,
          secrets,
          scalarBytes([a_0, a_1]),
          randomBytes,
        );
        const c = pairOf(shares.c);
        const d = pairOf(receiveProducts(ctx, extended.exchanged, extended, correction));
        const chi = chiOf(curve, extended.choice);
        assert.equal(curve.mod(c[0] + d[0]), curve.mod(a_0 * chi));
        assert.equal(curve.mod(c[1] + d[1]), curve.mod(a_1 * chi));
      }),
      { numRuns: either(25, 250) },
    );
  });
}

const curve = curveByName('P-256');
const ctx = contextOf('P-256');
const pair = pairKeys();
const inputs = [curve.randomScalar(randomBytes), curve.randomScalar(randomBytes)] as const;
const extended = extend(ctx, receiverKept(pair), 456, randomBytes);
const { exchanged, rows: honestRows } = extendChosen(ctx, senderKept(pair), extended.extension)!;
const sent = sendProducts(
  ctx,
  exchanged,
  { rows: honestRows, delta: pair.delta },
  scalarBytes(inputs),
  randomBytes,
);

test('rows are t_j and t_j ⊕ x_j·Δ, also for several multiplications at once', () => {
  // A column whose other key Δ has chosen: the sender uses its u_i.
  const column = indices(128).find((i) => bit(pair.delta, i) === 1)!;
  for (const count of [1, 2, 7]) {
    const { extension, choice, rows } = extend(ctx, receiverKept(pair), 456 * count, randomBytes);
    const columnBits = 8 * (57 * count + 16);
    assert.equal(extension.u.length, 16 * columnBits);
    const chosenRows = extendChosen(ctx, senderKept(pair), extension)!.rows;
    for (const j of indices(456 * count)) {
      const t_j = rows.subarray(16 * j, 16 * j + 16);
      const expected = t_j.map((byte, k) => byte ^ (bit(choice, j) * pair.delta[k]!));
      assert.deepEqual(chosenRows.subarray(16 * j, 16 * j + 16), expected);
    }
    for (const j of [0, 455, 456 * count - 1, 456 * count, 456 * count + 127]) {
      const u = flipped(extension.u, columnBits * column + j);
      assert.equal(extendChosen(ctx, senderKept(pair), { ...extension, u }), undefined, `row ${j}`);
    }
  }
});

test('the first message of a batch is that of the naive implementation, whether or not its last block is whole', () => {
  for (const count of [2, 9, 16]) {
    const x = randomBytes(57 * count + 16);
    const { extension } = extend(ctx, receiverKept(pair), 456 * count, () => x.slice());
    assert.deepEqual(extension, naiveExtend(ctx, pair, x).message1);
  }
});

test('a column made with another x is detected if and only if Δ_i is 1', () => {
  const errors = [1n, 1n << 7n, 1n << 455n, 1n << 456n, 1n << 583n];
  for (const i of indices(128).filter((i) => TORTURE || i % 9 === 1)) {
    const error = errors[i % errors.length]!;
    const { message1 } = naiveOpen(ctx, pair, (column) => (column === i ? error : 0n));
    const chosen = extendChosen(ctx, senderKept(pair), message1);
    assert.equal(chosen === undefined, bit(pair.delta, i) === 1, `column ${i}`);
  }
});

test('the sender refuses a first message in which any bit has changed', () => {
  const { extension } = extended;
  const refuses = (message: Extension, what: string) =>
    assert.equal(extendChosen(ctx, senderKept(pair), message), undefined, what);
  for (const k of indices(128)) {
    // A bit of each column, in many rows.
    const at = 584 * k + ((k * 97) % 584);
    refuses({ ...extension, u: flipped(extension.u, at) }, `bit ${at} of u`);
    refuses({ ...extension, x: flipped(extension.x, k) }, `bit ${k} of x̂`);
    refuses({ ...extension, t: flipped(extension.t, 128 * k + ((k * 31) % 128)) }, `t̂ of sum ${k}`);
  }
});

test('the sender refuses a first message made in another session, step, curve or pair', () => {
  const others: Partial<OtContext>[] = [
    { sid: randomBytes(32) },
    { step: 'sign' },
    { curve: 'secp256k1' },
    { receiver: 'charlie' },
    { sender: 'charlie' },
    { receiver: 'bob', sender: 'alice' },
  ];
  for (const other of others) {
    const elsewhere = { ...ctx, ...other };
    assert.equal(extendChosen(elsewhere, senderKept(pair), extended.extension), undefined);
    assert.equal(receiveProducts(elsewhere, exchanged, extended, sent.correction), undefined);
  }
  assert.equal(extendChosen(ctx, senderKept(pairKeys()), extended.extension), undefined);
});

test('the weights of the check depend on the base transfers', () => {
  const other = { ...pair, transcript: flipped(pair.transcript, 0) };
  assert.equal(extendChosen(ctx, senderKept(other), extended.extension), undefined);
});

test('equal keys give different columns', () => {
  const keys = pairKeys(new Uint8Array(2 * 128 * 16).fill(1, 128 * 16));
  const { u } = extend(ctx, receiverKept(keys), 456, randomBytes).extension;
  assert.equal(new Set(indices(128).map((i) => u.subarray(73 * i, 73 * (i + 1)).join())).size, 128);
});

test('another input in row j is detected if and only if β_j is 1', () => {
  const rows = [0, 1].flatMap((β_j) =>
    indices(456)
      .filter((j) => bit(extended.choice, j) === β_j)
      .slice(-4),
  );
  for (const j of rows) {
    const cheat = (row: number) =>
      inputs.map((a, l) => (row === j && l === j % 2 ? curve.mod(a + 1n) : a)) as [bigint, bigint];
    const { message2 } = naiveRespond(ctx, pair, extended.extension, inputs, cheat);
    const d = receiveProducts(ctx, exchanged, extended, message2);
    assert.equal(d === undefined, bit(extended.choice, j) === 1, `row ${j}`);
  }
});

test('another input in most rows is detected', () => {
  const other = [curve.randomScalar(randomBytes), inputs[1]] as const;
  const { message2 } = naiveRespond(ctx, pair, extended.extension, inputs, (j) => (j < 64 ? inputs : other));
  assert.equal(receiveProducts(ctx, exchanged, extended, message2), undefined);
});

test('the receiver refuses a second message in which anything has changed', () => {
  const { correction } = sent;
  const refuses = (message: Correction, what: string) =>
    assert.equal(receiveProducts(ctx, exchanged, extended, message), undefined, what);
  for (const k of indices(60)) {
    const at = (256 * 3 * 7 * k + 255) % (8 * correction.a.length);
    refuses({ ...correction, a: flipped(correction.a, at) }, `bit ${at} of ã`);
  }
  refuses({ ...correction, eta: curve.mod(correction.eta + 1n) }, 'η');
  refuses({ ...correction, eta: 0n }, 'η = 0');
  for (const k of [0, 100, 255]) refuses({ ...correction, mu: flipped(correction.mu, k) }, 'μ');
});

test('the receiver refuses an answer to another first message', () => {
  const again = extend(ctx, receiverKept(pair), 456, randomBytes);
  assert.equal(receiveProducts(ctx, again.exchanged, again, sent.correction), undefined);
});

test('the check of μ is bound to the base transfers and to the whole first message', () => {
  const { u, x, t } = extended.extension;
  const m = (T: Uint8Array, u: Uint8Array, x: Uint8Array, t: Uint8Array) =>
    naiveExchanged(ctx, T, { u, x, t });
  assert.deepEqual(exchanged, m(pair.transcript, u, x, t));
  assert.deepEqual(extended.exchanged, exchanged);
  const others = [
    m(flipped(pair.transcript, 7), u, x, t),
    m(pair.transcript, flipped(u, 584 * 99 + 583), x, t),
    m(pair.transcript, u, flipped(x, 0), t),
    m(pair.transcript, u, x, flipped(t, 128 * 128 - 1)),
  ];
  // Everything else is honest: the sender has the right rows and uses its inputs.
  for (const other of others) {
    const { correction } = sendProducts(
      ctx,
      other,
      { rows: honestRows, delta: pair.delta },
      scalarBytes(inputs),
      randomBytes,
    );
    assert.equal(receiveProducts(ctx, exchanged, extended, correction), undefined);
  }
});

test('the gadget is the same in every session and for every pair', () => {
  const choice = new Uint8Array(57);
  choice[56] = 0x80;
  const stream = hashStream('gadget', ['P-256'], 456 * 48);
  assert.equal(chiOf(curve, choice), bytesToBigint(stream.subarray(455 * 48)) % curve.q);
});
