/** Tests that typed data with random types and notations has the same digest as in viem and ethers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { getAddress } from 'viem';
import { toHex } from '#src/core/bytes.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { keyOn } from '../../support/input/content.js';
import { refusalWith } from '../../support/input/fuzz.js';
import { digestOf, digestsOfLibraries, json, membersOf } from '../../support/input/typed-data.js';
import { either } from '../../support/torture.js';

const context = { key: keyOn('secp256k1') };

const hex = (size: number): fc.Arbitrary<string> =>
  fc
    .uint8Array({ minLength: size, maxLength: size })
    .chain((bytes) => fc.constantFrom(`0x${toHex(bytes)}`, `0x${toHex(bytes).toUpperCase()}`));

const address = hex(20).chain((text) => fc.constantFrom(text, getAddress(text.toLowerCase())));

const integer = (min: bigint, max: bigint): fc.Arbitrary<unknown> =>
  fc.bigInt({ min, max }).chain((value) => {
    const digits = value.toString(16);
    return fc.constantFrom<unknown>(
      String(value),
      ...(Number.isSafeInteger(Number(value)) ? [Number(value)] : []),
      ...(value < 0n ? [] : [`00${value}`, `0x${digits}`, `0x${digits.toUpperCase().padStart(64, '0')}`]),
    );
  });

type Typed = readonly [type: string, value: fc.Arbitrary<unknown>];
const size = fc.integer({ min: 1, max: 32 });

/** An elementary type with values that it can have. */
const elementary: fc.Arbitrary<Typed> = fc.oneof(
  fc.constant<Typed>([
    'string',
    fc.oneof(
      hex(2),
      fc.string({ unit: 'grapheme' }).filter((text) => !text.includes('\0')),
    ),
  ]),
  fc.constant<Typed>(['bool', fc.boolean()]),
  fc.constant<Typed>(['address', address]),
  fc.constant<Typed>(['bytes', fc.integer({ min: 0, max: 70 }).chain(hex)]),
  size.map((n): Typed => [`bytes${n}`, hex(n)]),
  size.map((n): Typed => [`uint${8 * n}`, integer(0n, 2n ** BigInt(8 * n) - 1n)]),
  size.map((n): Typed => [`int${8 * n}`, integer(-(2n ** BigInt(8 * n - 1)), 2n ** BigInt(8 * n - 1) - 1n)]),
);

/** An elementary type, or a dynamic or fixed-length list of one. */
const listed = elementary.chain(([type, value]) =>
  fc.constantFrom<Typed>(
    [type, value],
    [`${type}[]`, fc.array(value, { maxLength: 3 })],
    [`${type}[2]`, fc.array(value, { minLength: 2, maxLength: 2 })],
    [`${type}[][1]`, fc.tuple(fc.array(value, { maxLength: 2 }))],
  ),
);

/**
 * A structure with up to three such members, and a value for it. The value has one extra member, which is not
 * signed.
 */
const structure = fc.array(listed, { maxLength: 3 }).chain((types) =>
  fc.record({
    members: fc.constant(types.map(([type], i) => ({ name: `m${i}`, type }))),
    value: fc.record({
      ...Object.fromEntries(types.map(([, value], i) => [`m${i}`, value])),
      extra: fc.nat(),
    }),
  }),
);

/** Type names whose sort order depends on case and punctuation. */
const typeNames = fc.shuffledSubarray(['Order', 'item', 'App:Send', 'App', '_b', '$a', 'Z9', 'interest'], {
  minLength: 3,
  maxLength: 3,
});

const domain = fc.record(
  {
    salt: fc.option(hex(32)),
    name: fc.option(fc.string()),
    chainId: fc.option(integer(0n, 2n ** 64n)),
    version: fc.option(fc.constantFrom('', '1')),
    verifyingContract: fc.option(address),
  },
  { requiredKeys: [] },
);

const typedData = fc
  .tuple(typeNames, structure, structure, structure, domain)
  .map(([[outer, one, many], first, second, third, values]) => ({
    types: {
      [outer!]: [...first.members, ...membersOf(`${one} one,${many}[] many`)],
      [one!]: second.members,
      [many!]: third.members,
    },
    primaryType: outer,
    domain: values,
    message: { ...first.value, one: second.value, many: [third.value, third.value] },
  }));

test('computes the same digests as viem and ethers for all types and notations', async () => {
  await fc.assert(
    fc.property(typedData.map(json), async (message) => {
      const decoded = await decodeMessage('ethereum-typed-data', message, context);
      assert.deepEqual(digestsOfLibraries(message), [digestOf(decoded)]);
    }),
    { numRuns: either(50, 200), seed: 712 },
  );
});

test('rejects a declared domain type exactly if viem and ethers hash it differently', async () => {
  const members = membersOf('string name,uint256 chainId,address verifyingContract');
  const values = Object.entries({ name: 'x', chainId: 1, verifyingContract: `0x${'11'.repeat(20)}` });
  await fc.assert(
    fc.property(fc.shuffledSubarray(members), fc.shuffledSubarray(values), async (declared, given) => {
      fc.pre(declared.every(({ name }) => given.some(([key]) => key === name)));
      const types = { EIP712Domain: declared, Empty: [] };
      const message = json({ types, primaryType: 'Empty', domain: Object.fromEntries(given), message: {} });
      const digests = digestsOfLibraries(message);
      const read = decodeMessage('ethereum-typed-data', message, context);
      if (digests.length === 1) assert.equal(digestOf(await read), digests[0]);
      else await assert.rejects(read, refusalWith('CONTENT'));
    }),
    { numRuns: either(30, 100), seed: 712 },
  );
});
