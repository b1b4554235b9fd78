// The generator refuses code that could overflow, and an instance refuses uses that would mix or leak memory.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Assembler, Body } from '#src/core/webassembly/assembler.js';
import { KEPT_BYTES } from '#src/core/webassembly/instance.js';
import { fixedAddress, i64 } from '#src/core/webassembly/instructions.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import { type Element, elementAt, Field, MAX_PRODUCT } from '#src/mpc/crypto/kernel/field.js';
import { Formula, times } from '#src/mpc/crypto/kernel/formula.js';
import * as words from '#src/mpc/crypto/kernel/words.js';

const bug = (message: RegExp) => ({ code: 'BUG', message });
const ofSize = (size: number): Element => elementAt(fixedAddress(KEPT_BYTES), size);
const newFormula = (): Formula =>
  new Formula(new Field(new Assembler(), ENCODINGS.secp256k1.points.Fp.ORDER), new Body(0));

test('the generator refuses a word that could reach 2^63', () => {
  const upTo = (bound: bigint): words.Word => words.word(i64.constant(0), bound);
  const overflow = bug(/a word of the kernel could overflow/);
  assert.equal(words.sum([upTo(2n ** 62n), upTo(2n ** 62n - 1n)]).bound, 2n ** 63n - 1n);
  assert.throws(() => words.sum([upTo(2n ** 62n), upTo(2n ** 62n)]), overflow);
  assert.throws(() => words.product(upTo(2n ** 31n), upTo(2n ** 32n)), overflow);
  assert.throws(() => words.multiple(-2n, upTo(2n ** 62n)), overflow);
});

test('the generator refuses a product whose factors are too large', () => {
  const f = newFormula();
  const overflow = bug(/a product of the kernel could overflow/);
  const half = [ofSize(MAX_PRODUCT / 2), ofSize(1)] as const;
  assert.equal(f.product(ofSize(MAX_PRODUCT / 2), ofSize(2)).size, 1);
  assert.equal(f.twoProducts(half, half).size, 1);
  assert.throws(() => f.product(ofSize(MAX_PRODUCT / 2 + 1), ofSize(2)), overflow);
  assert.throws(() => f.twoProducts(half, [ofSize(MAX_PRODUCT / 2 + 1), ofSize(1)]), overflow);
  const large = ofSize(Math.floor(Math.sqrt(MAX_PRODUCT)) + 1);
  assert.throws(() => f.product(large, large), overflow);
});

test('the generator adds up the sizes of a sum, and refuses one whose words need more than 32 bits', () => {
  const f = newFormula();
  assert.equal(f.sum(ofSize(3), times(-2, ofSize(2))).size, 7);
  assert.throws(() => f.sum(ofSize(4), times(-2, ofSize(2))), bug(/too long to store/));
});

test('the generator refuses a reduction that would leave more than size 1', () => {
  assert.throws(
    () => newFormula().reduced([times(2 ** 30, ofSize(1))]),
    bug(/a sum of the kernel is not reduced/),
  );
});

test('the generator refuses to encode an element that is not reduced', () => {
  assert.throws(
    () => newFormula().pack(ofSize(1), ofSize(2)),
    bug(/an element of the kernel is not reduced/),
  );
});

test('the generator refuses a modulus whose products would not have size 1', () => {
  assert.throws(
    () => new Field(new Assembler(), 2n ** 259n - 2n ** 200n - 1n),
    bug(/a product of the kernel is not reduced/),
  );
});

test('constants cannot reach into the memory that is wiped', () => {
  const assembler = new Assembler();
  assert.equal(assembler.keep(KEPT_BYTES), 0);
  assert.throws(() => assembler.keep(1), bug(/no room for its constants/));
});

test('an instance refuses a use within a use, which would wipe the outer one', () => {
  const instance = new Assembler().instantiate();
  instance.use(() => {
    const at = instance.allocate(1);
    instance.bytes[at] = 7;
    assert.throws(() => instance.use(() => {}), bug(/the kernel is in use/));
    assert.equal(instance.bytes[at], 7);
  });
});

test('an instance gives no memory outside a use, or beyond its end', () => {
  const instance = new Assembler().instantiate();
  const refused = bug(/no memory to give/);
  assert.throws(() => instance.allocate(1), refused);
  instance.use(() => {
    assert.equal(instance.allocate(instance.bytes.length - KEPT_BYTES), KEPT_BYTES);
    assert.throws(() => instance.allocate(1), refused);
  });
  assert.throws(() => instance.allocate(0), refused);
});
