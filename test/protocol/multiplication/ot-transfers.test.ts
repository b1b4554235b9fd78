// The parts of the multiplication by oblivious transfer: base transfers, extension and products. Each side is
// compared with a naive second implementation, and has to detect a cheat on the other side.
import assert from 'node:assert/strict';
import { ECDH } from 'node:crypto';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { bytesToBigint, concatBytes, type Random, randomBytes } from '#src/core/bytes.js';
import { hash, hashStream } from '#src/core/transcript.js';
import { type CurveName, curveByName, POINT_BYTES, type Point } from '#src/crypto/curve/curve.js';
import { hashToCurve, suiteOf } from '#src/crypto/curve/hash-to-curve.js';
import * as base from '#src/protocol/multiplication/ot-base.js';
import { type OtContext, receiverParts, senderParts } from '#src/protocol/multiplication/ot-base.js';
import { type Extension, extend, extendChosen } from '#src/protocol/multiplication/ot-extension.js';
import {
  type Correction,
  chosenSums,
  receiveProducts,
  sendProducts,
} from '#src/protocol/multiplication/ot-products.js';
import {
  bit,
  naiveExtend,
  naiveFinish,
  naiveOpen,
  naiveRespond,
  pairKeys,
  receiverKept,
  senderKept,
} from '../../support/protocol/ot.js';
import { either, TORTURE } from '../../support/torture.js';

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

/** S's points and secrets. */
const choose = (context: OtContext, random: Random = randomBytes) => base.choose({ context }, { random });
type Choice = ReturnType<typeof choose>;

/** R's answer, T and keys. */
const transfer = (context: OtContext, points: Uint8Array, random: Random = randomBytes) =>
  base.transfer({ context, points }, { random });

/** S's T and keys. */
const receive = (context: OtContext, { points, secret }: Choice, A: Uint8Array) =>
  base.receive({ context, points, A, secret });

const fieldsOf = ({ sid, step, curve, receiver, sender }: OtContext) => [sid, step, curve, receiver, sender];

/** Hc(x; i, p). */
function hashed(ctx: OtContext, x: number, i: number, p: Uint8Array): Point {
  const curve = curveByName(ctx.curve);
  const message = hash('base ot point', [...fieldsOf(ctx), BigInt(i), p]);
  const dst = new TextEncoder().encode(`ecdsa-mpc/v1/base ot ${x} with ${suiteOf(curve)}`);
  return hashToCurve(curve, [{ message, dst }], { secret: false })[0]!;
}

test('the number of decoded x-coordinates does not depend on Δ', (context) => {
  const ctx = { ...contextOf('P-256'), step: 'ot' };
  for (const bits of [0x00, 0xff]) {
    // Node.js 20 and 22 decode points by different functions (crypto/curve/decoder.ts).
    const ways = [
      context.mock.method(ECDH.prototype as unknown as { setPublicKey(): void }, 'setPublicKey'),
      context.mock.method(ECDH, 'convertKey'),
    ];
    let draws = 0;
    // Δ is drawn first.
    choose(ctx, (length) => {
      draws += 1;
      return draws === 1 ? new Uint8Array(length).fill(bits) : randomBytes(length);
    });
    // One hash for each transfer, two field elements for each hash, two x-coordinates for each element.
    const decoded = ways.reduce((sum, { mock }) => sum + mock.callCount(), 0);
    assert.equal(decoded, 128 * 2 * 2);
    for (const { mock } of ways) mock.restore();
  }
});

test('every run of base transfers draws its own Δ', () => {
  const ctx = { ...contextOf('P-256'), step: 'ot' };
  assert.notDeepEqual(choose(ctx).secret.delta, choose(ctx).secret.delta);
});

for (const name of CURVES) {
  const curve = curveByName(name);
  /** χ of a single multiplication. */
  const chiOf = (choice: Uint8Array) => bytesToBigint(chosenSums(curve, choice));

  test(`${name}: the chooser gets the keys that it chose, and no others`, () => {
    const ctx = { ...contextOf(name), step: 'ot' };
    const choice = choose(ctx);
    const made = transfer(ctx, choice.points)!;
    const { A } = made;
    const [ofR, ofS] = [receiverParts(made.secret.kept), senderParts(receive(ctx, choice, A)!.secret.kept)];
    const [keys, chosen] = [concatBytes(ofR.keys0, ofR.keys1), ofS.keys];
    assert.deepEqual(ofS.transcript, ofR.transcript);
    assert.deepEqual(ofS.delta, choice.secret.delta);
    const key = (bytes: Uint8Array, at: number) => bytes.subarray(16 * at, 16 * at + 16);
    for (const i of indices(128)) {
      const Δ_i = bit(choice.secret.delta, i);
      assert.deepEqual(key(chosen, i), key(keys, Δ_i * 128 + i));
      assert.notDeepEqual(key(chosen, i), key(keys, (1 - Δ_i) * 128 + i));
    }
    assert.equal(new Set(indices(256).map((at) => key(keys, at).join())).size, 256);
    const elsewhere = senderParts(receive({ ...ctx, sid: randomBytes(32) }, choice, A)!.secret.kept).keys;
    for (const i of indices(128)) assert.notDeepEqual(key(elsewhere, i), key(chosen, i));
  });

  test(`${name}: points and keys of base transfers are those of docs/security/protocol.md`, () => {
    const ctx = { ...contextOf(name), step: 'ot' };
    const drawn: bigint[] = [];
    const recorded = (length: number) => {
      const bytes = randomBytes(length);
      drawn.push(bytesToBigint(bytes));
      return bytes;
    };
    const choice = choose(ctx);
    const { A, secret } = transfer(ctx, choice.points, recorded)!;
    const { transcript, keys0, keys1 } = receiverParts(secret.kept);
    const keys = concatBytes(keys0, keys1);
    assert.deepEqual(transcript, hash('ot base transcript', [...fieldsOf(ctx), choice.points, A]));
    const a = drawn.filter((scalar) => scalar < curve.q);
    assert.equal(a.length, 128);
    for (const i of [0, 1, 64, 127]) {
      const [p0, p1] = [0, 1].map((x) => choice.points.slice(33 * (2 * i + x), 33 * (2 * i + x + 1)));
      const A_i = A.slice(33 * i, 33 * i + 33);
      assert.deepEqual(A_i, curve.multiplyBase(a[i]!).toBytes());
      // p_{i,x} + Hc(x; i, p_{i,1−x})
      const sums = [
        curve.point(p0!)!.add(hashed(ctx, 0, i, p1!)),
        curve.point(p1!)!.add(hashed(ctx, 1, i, p0!)),
      ];
      const Δ_i = bit(choice.secret.delta, i);
      const b_i = bytesToBigint(choice.secret.b.subarray(32 * i, 32 * i + 32));
      assert.ok(sums[Δ_i]!.equals(curve.multiplyBase(b_i)));
      for (const [x, sum] of sums.entries()) {
        const shared = sum.multiplyPublic(a[i]!).toBytes();
        const fields = [...fieldsOf(ctx), BigInt(i), Uint8Array.of(x), p0!, p1!, A_i, shared];
        const at = 16 * (128 * x + i);
        assert.deepEqual(keys.slice(at, at + 16), hash('base ot', fields, 16), `k of ${i}, ${x}`);
      }
    }
  });

  test(`${name}: both sides refuse what is not a point, or leads to the identity`, () => {
    const ctx = { ...contextOf(name), step: 'ot' };
    const choice = choose(ctx);
    const offCurve = indices(40)
      .map((x) => Uint8Array.of(2, ...new Uint8Array(31), x))
      .find((bytes) => curve.point(bytes) === undefined)!;
    const withPoint = (points: Uint8Array, at: number, point: Uint8Array) => {
      const changed = Uint8Array.from(points);
      changed.set(point, at * POINT_BYTES);
      return changed;
    };
    for (const bad of [offCurve, new Uint8Array(33), Uint8Array.of(4, ...new Uint8Array(32))]) {
      assert.equal(transfer(ctx, withPoint(choice.points, 255, bad)), undefined);
      const A = concatBytes(...indices(128).map(() => curve.G.toBytes()));
      assert.equal(receive(ctx, choice, withPoint(A, 127, bad)), undefined);
    }
    // p_{7,1} = −Hc(1; 7, p_{7,0}): the shared point would be the identity, whatever a_7.
    const p0 = choice.points.subarray(14 * POINT_BYTES, 15 * POINT_BYTES);
    const p1 = hashed(ctx, 1, 7, p0).negate().toBytes();
    assert.equal(transfer(ctx, withPoint(choice.points, 15, p1)), undefined);
  });

  test(`${name}: both sides of a use agree with the naive implementation`, () => {
    const ctx = contextOf(name);
    const pair = pairKeys();
    const inputs = [curve.randomScalar(randomBytes), curve.randomScalar(randomBytes)] as const;

    const opened = naiveOpen(ctx, pair.both);
    const chosen = extendChosen(ctx, senderKept(pair), opened.message1)!;
    const sent = sendProducts(ctx, chosen.exchanged, { ...chosen, delta: pair.delta }, inputs, randomBytes);
    const d = naiveFinish(ctx, opened, sent.correction);
    for (const l of [0, 1] as const)
      assert.equal(curve.mod(sent.c[l] + d[l]!), curve.mod(inputs[l] * opened.chi));

    const extended = extend(ctx, receiverKept(pair), 1, randomBytes);
    const answer = naiveRespond(ctx, pair, extended.extension, inputs);
    const finished = receiveProducts(ctx, extended.exchanged, extended, answer.message2)!;
    const chi = chiOf(extended.choice);
    for (const l of [0, 1] as const)
      assert.equal(curve.mod(answer.c[l]! + finished[l]), curve.mod(inputs[l] * chi));
  });

  test(`${name}: c + d = a·χ for random keys and inputs`, () => {
    const scalars = fc.oneof(
      { weight: 4, arbitrary: fc.bigInt({ min: 0n, max: curve.q - 1n }) },
      fc.constantFrom(0n, 1n, curve.q - 1n, curve.q / 2n, 2n ** 255n),
    );
    fc.assert(
      fc.property(scalars, scalars, (a_0, a_1) => {
        const ctx = contextOf(name);
        const pair = pairKeys();
        const extended = extend(ctx, receiverKept(pair), 1, randomBytes);
        const { exchanged, rows } = extendChosen(ctx, senderKept(pair), extended.extension)!;
        const secrets = { rows, delta: pair.delta };
        const { correction, c } = sendProducts(ctx, exchanged, secrets, [a_0, a_1], randomBytes);
        const d = receiveProducts(ctx, extended.exchanged, extended, correction)!;
        const chi = chiOf(extended.choice);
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
const extended = extend(ctx, receiverKept(pair), 1, randomBytes);
const { exchanged, rows: honestRows } = extendChosen(ctx, senderKept(pair), extended.extension)!;
const sent = sendProducts(ctx, exchanged, { rows: honestRows, delta: pair.delta }, inputs, randomBytes);

test('rows are t_j and t_j ⊕ x_j·Δ, also for several multiplications at once', () => {
  // A column whose other key Δ has chosen: the sender uses its u_i.
  const column = indices(128).find((i) => bit(pair.delta, i) === 1)!;
  for (const count of [1, 2, 7]) {
    const { extension, choice, rows } = extend(ctx, receiverKept(pair), count, randomBytes);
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
    const { extension } = extend(ctx, receiverKept(pair), count, () => x.slice());
    assert.deepEqual(extension, naiveExtend(ctx, pair.both, x).message1);
  }
});

test('a column made with another x is detected if and only if Δ_i is 1', () => {
  const errors = [1n, 1n << 7n, 1n << 455n, 1n << 456n, 1n << 583n];
  for (const i of indices(128).filter((i) => TORTURE || i % 9 === 1)) {
    const error = errors[i % errors.length]!;
    const { message1 } = naiveOpen(ctx, pair.both, (column) => (column === i ? error : 0n));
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
  const again = extend(ctx, receiverKept(pair), 1, randomBytes);
  assert.equal(receiveProducts(ctx, again.exchanged, again, sent.correction), undefined);
});

test('the check of μ is bound to the base transfers and to the whole first message', () => {
  const { u, x, t } = extended.extension;
  const m = (...messages: readonly Uint8Array[]) => hash('ot messages', [...fieldsOf(ctx), ...messages]);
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
      inputs,
      randomBytes,
    );
    assert.equal(receiveProducts(ctx, exchanged, extended, correction), undefined);
  }
});

test('the gadget is the same in every session and for every pair', () => {
  const choice = new Uint8Array(57);
  choice[56] = 0x80;
  const stream = hashStream('gadget', ['P-256'], 456 * 48);
  assert.equal(bytesToBigint(chosenSums(curve, choice)), bytesToBigint(stream.subarray(455 * 48)) % curve.q);
});
