import assert from 'node:assert/strict';
import { createCipheriv } from 'node:crypto';
import { test } from 'node:test';
import { shake256 } from '@noble/hashes/sha3.js';
import { cshake256, tuplehash256 } from '@noble/hashes/sha3-addons.js';
import * as fc from 'fast-check';
import { platform } from '#platform';
import { bytesToBigint, fromHex, toHex } from '#src/core/bytes.js';
import { challenge, type HashField, hash, hashEach, hashStream, hashToScalar } from '#src/core/transcript.js';
import { assertBothGive, inBothArithmetics } from '../support/protocol/arithmetics.js';

// An independent implementation of NIST SP 800-185 §2.3, on hex strings.

const hexOfInteger = (value: bigint): string => {
  const hex = value.toString(16);
  return hex.length % 2 === 0 ? hex : `0${hex}`;
};
const byte = (value: number): string => value.toString(16).padStart(2, '0');
const leftEncode = (value: number): string => {
  const hex = hexOfInteger(BigInt(value));
  return byte(hex.length / 2) + hex;
};
const rightEncode = (value: number): string => {
  const hex = hexOfInteger(BigInt(value));
  return hex + byte(hex.length / 2);
};
const encodeString = (hex: string): string => leftEncode(hex.length * 4) + hex;
const utf8 = (text: string): string => Buffer.from(text, 'utf8').toString('hex');

/** The byte strings (hex) that one field of docs/security/protocol.md §0 contributes. */
function flatten(field: HashField): string[] {
  if (field instanceof Uint8Array) return [toHex(field)];
  if (typeof field === 'string') return [utf8(field)];
  if (typeof field === 'bigint') return [field === 0n ? '' : hexOfInteger(field)];
  if ('signed' in field) {
    const { signed } = field;
    if (signed === 0n) return ['00'];
    return [signed < 0n ? `01${hexOfInteger(-signed)}` : `00${hexOfInteger(signed)}`];
  }
  return [...flatten(BigInt(field.length)), ...field.flatMap(flatten)];
}

function reference(tag: string, fields: readonly HashField[], length: number): string {
  const strings = [utf8(`ecdsa-mpc/v1/${tag}`), ...fields.flatMap(flatten)];
  const input = strings.map(encodeString).join('') + rightEncode(length * 8);
  return toHex(shake256(fromHex(input)!, { dkLen: length }));
}

const { field: fields } = fc.letrec<{ field: HashField }>((tie) => ({
  field: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    fc.uint8Array({ maxLength: 300 }),
    fc.string({ unit: 'grapheme', maxLength: 40 }),
    fc.bigInt({ min: 0n, max: 2n ** 300n }),
    fc.bigInt({ min: -(2n ** 300n), max: 2n ** 300n }).map((signed) => ({ signed })),
    fc.array(tie('field'), { maxLength: 4 }),
  ),
}));

test('the reference encoding in this file follows SP 800-185: its TupleHash256 equals noble’s', async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 5 }), (tuple) => {
      const input = tuple.map((item) => encodeString(toHex(item))).join('') + rightEncode(256);
      const personalised = cshake256(fromHex(input)!, { NISTfn: 'TupleHash', dkLen: 32 });
      assert.equal(toHex(personalised), toHex(tuplehash256(tuple, { dkLen: 32 })));
    }),
  );
});

test('the hash is SHAKE256 of the reference encoding', async () => {
  await fc.assert(
    fc.property(
      fc.string(),
      fc.array(fields, { maxLength: 5 }),
      fc.integer({ min: 1, max: 256 }),
      (tag, list, n) => {
        assertBothGive(reference(tag, list, n), () => toHex(hash(tag, list, n)));
      },
    ),
    { numRuns: 300 },
  );
});

/** Inputs up to this length share one buffer. */
const REUSED_BYTES = 65_536;

test('inputs hash correctly whether or not they fit the reused buffer', () => {
  // The encoding adds between 20 and 50 bytes to this field.
  for (let length = REUSED_BYTES - 50; length <= REUSED_BYTES - 20; length += 1) {
    const list = [new Uint8Array(length).fill(length), 'zwölf €'];
    assertBothGive(reference('end', list, 32), () => toHex(hash('end', list)));
  }
});

test('hashEach gives the hash of each item, also around the end of the reused buffer', () => {
  // With an item of 105 bytes, one input has 128 bytes. So 512 of them fill the buffer.
  const cases = [
    [1, 0, 32],
    [2, 1, 1],
    [3, 31, 137],
    [3, 32, 4096],
    [2, 9000, 16],
    [511, 105, 16],
    [512, 105, 16],
    [513, 105, 16],
  ] as const;
  for (const [count, itemLength, length] of cases) {
    const items = Array.from({ length: count }, (_, i) => hashStream('item', [BigInt(i)], itemLength));
    const expected = items.map((item) => toHex(hash('t', [0n, item], length))).join('');
    assertBothGive(expected, () => toHex(hashEach('t', [0n], items, length)));
  }
});

test('hashEach refuses items of different lengths', () => {
  for (const other of [1, 3])
    assert.throws(() => hashEach('t', [], [new Uint8Array(2), new Uint8Array(other)], 32), { code: 'BUG' });
});

test('the input of a hash is wiped afterwards, also if the hash fails', (t) => {
  const shake = t.mock.method(platform, 'shake256');
  const secret = new Uint8Array(40).fill(7);
  const isWiped = ({ buffer }: Uint8Array): boolean => new Uint8Array(buffer).every((byte) => byte === 0);
  // Only the arithmetic `typescript` shows its buffers to the platform, but both use the same ones.
  inBothArithmetics(() => [hash('t', [secret]), hash('t', [secret, new Uint8Array(REUSED_BYTES)])]);
  const inputs = shake.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(inputs.map(isWiped), [true, true]);
  assert.throws(() => hashEach('t', [secret], [secret, secret.subarray(1)], 32), { code: 'BUG' });
  assert.ok(isWiped(inputs[0]!));
  assert.equal(toHex(hash('next', ['a'])), reference('next', ['a'], 32));
});

test('hashes fields whose lengths need two or three bytes', () => {
  for (const length of [31, 32, 8191, 8192, 70_000]) {
    const long = new Uint8Array(length).fill(7);
    assert.equal(toHex(hash('long', [long])), reference('long', [long], 32), `${length}`);
  }
});

test('the hash never changes: stored keys and backups depend on it', () => {
  const value = hash('test vector', ['alice', 258n, { signed: -1n }, [Uint8Array.of(1, 2), 0n]]);
  assert.equal(toHex(value), 'cfc80d4958eda0320f43b8a28bc1fdb605f1a71dcf43c80594478e3437143169');
});

test('different tags, fields and lengths give different hashes', () => {
  const one = Uint8Array.of(1);
  const groups: readonly (readonly [why: string, ...(readonly [string, readonly HashField[]])[]])[] = [
    ['the tag', ['a', []], ['b', []], ['', []]],
    ['tag and first field', ['ab', ['c']], ['a', ['bc']], ['abc', []], ['a', ['b', 'c']]],
    ['where one field ends', ['t', ['ab', 'c']], ['t', ['a', 'bc']], ['t', ['abc']], ['t', ['abc', '']]],
    ['number of empty fields', ['t', []], ['t', ['']], ['t', ['', '']]],
    ['leading zeros', ['t', [one]], ['t', [Uint8Array.of(0, 1)]]],
    ['sign', ['t', [1n]], ['t', [{ signed: 1n }]], ['t', [{ signed: -1n }]]],
    ['zero', ['t', [0n]], ['t', [{ signed: 0n }]]],
    [
      'lists and their neighbours',
      ['t', [['a', 'b'], ['c']]],
      ['t', [['a'], ['b', 'c']]],
      ['t', [['a', 'b', 'c']]],
      ['t', ['a', 'b', 'c']],
      ['t', [[], ['a', 'b', 'c']]],
      ['t', [['a', 'b', 'c'], []]],
      ['t', [[['a', 'b'], 'c']]],
      ['t', [['a', ['b', 'c']]]],
    ],
    ['order', ['t', ['a', 'b']], ['t', ['b', 'a']]],
  ];
  for (const [why, ...inputs] of groups) {
    const values = inputs.map(([tag, list]) => toHex(hash(tag, list)));
    assert.equal(new Set(values).size, values.length, why);
  }
});

test('the type of a field is not hashed, as documented', () => {
  assert.deepEqual(hash('t', ['a']), hash('t', [Uint8Array.of(0x61)]));
  assert.deepEqual(hash('t', ['a']), hash('t', [0x61n]));
  assert.deepEqual(hash('t', [['a', 'b']]), hash('t', [2n, 'a', 'b']));
});

test('the output length is hashed too, so a short output is not a prefix of a longer one', () => {
  assert.notDeepEqual(hash('t', ['a'], 64).subarray(0, 32), hash('t', ['a'], 32));
});

test('lengths out of range and negative integers throw BUG', () => {
  for (const length of [0, -1, 4097]) assert.throws(() => hash('t', [], length), { code: 'BUG' });
  assert.throws(() => hash('t', [-1n]), { code: 'BUG' });
});

test('a scalar is 48 bytes of the hash modulo q, and a challenge is the first 16 bytes', () => {
  const q = 2n ** 255n - 19n;
  assert.equal(hashToScalar('t', ['a'], q), BigInt(`0x${reference('t', ['a'], 48)}`) % q);
  assert.equal(challenge('t', ['a']), BigInt(`0x${reference('t', ['a'], 32).slice(0, 32)}`));
});

test('a stream is AES-256-CTR with the hash as key, and a shorter stream is a prefix of a longer one', () => {
  const counters = new Uint8Array(16 * 20);
  for (let block = 0; block < 20; block++) counters[16 * block + 15] = block;
  const ecb = createCipheriv('aes-256-ecb', hash('t', ['a']), null).setAutoPadding(false);
  const expected = new Uint8Array(ecb.update(counters));
  assert.deepEqual(hashStream('t', ['a'], 320), expected);
  for (const length of [0, 1, 15, 16, 17, 300]) {
    assert.deepEqual(hashStream('t', ['a'], length), expected.subarray(0, length));
  }
  assert.notEqual(bytesToBigint(hashStream('t', ['b'], 16)), bytesToBigint(expected.subarray(0, 16)));
});
