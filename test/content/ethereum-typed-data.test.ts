import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type Hex, hashTypedData, type TypedDataDefinition } from 'viem';
import { describe, readContent } from '#src/content/content.js';
import type { Reading } from '#src/content/kind.js';
import { toHex } from '#src/core/bytes.js';
import { keyOn, refused, utf8 } from '../support/input/content.js';

const context = { key: keyOn('secp256k1') };
const json = (data: unknown): Uint8Array =>
  utf8(JSON.stringify(data, (_, value) => (typeof value === 'bigint' ? String(value) : value)));
const digestOf = ({ digests }: Reading): Hex => `0x${toHex(digests[0]!.digest)}`;

/** The example of EIP-712. */
const mail = {
  types: {
    EIP712Domain: [
      { name: 'name', type: 'string' },
      { name: 'version', type: 'string' },
      { name: 'chainId', type: 'uint256' },
      { name: 'verifyingContract', type: 'address' },
    ],
    Person: [
      { name: 'name', type: 'string' },
      { name: 'wallet', type: 'address' },
    ],
    Mail: [
      { name: 'from', type: 'Person' },
      { name: 'to', type: 'Person' },
      { name: 'contents', type: 'string' },
    ],
  },
  primaryType: 'Mail',
  domain: {
    name: 'Ether Mail',
    version: '1',
    chainId: 1,
    verifyingContract: '0xCcCCccccCCCCcCCCCCCcCcCccCcCCCcCcccccccC',
  },
  message: {
    from: { name: 'Cow', wallet: '0xCD2a3d9F938E13CD947Ec05AbC7FE734Df8DD826' },
    to: { name: 'Bob', wallet: '0xbBbBBBBbbBBBbbbBbbBbbbbBBbBbbbbBbBbbBBbB' },
    contents: 'Hello, Bob!',
  },
};

test('the example of EIP-712', async () => {
  const reading = await readContent('ethereum-typed-data', json(mail), context);
  assert.equal(digestOf(reading), '0xbe609aee343fb3c4b28e1df9e632fca64fcfaede20f02e86244efddf30957bd2');
  assert.deepEqual(describe(reading, 120), [
    'typed data (Mail) for "Ether Mail" at 0xCcCCccccCCCCcCCCCCCcCcCccCcCCCcCcccccccC on Ethereum',
    '  type:                     Mail',
    '  domain.name:              Ether Mail',
    '  domain.version:           1',
    '  domain.chainId:           1',
    '  domain.verifyingContract: 0xCcCCccccCCCCcCCCCCCcCcCccCcCCCcCcccccccC',
    '  message.from.name:        Cow',
    '  message.from.wallet:      0xCD2a3d9F938E13CD947Ec05AbC7FE734Df8DD826',
    '  message.to.name:          Bob',
    '  message.to.wallet:        0xbBbBBBBbbBBBbbbBbbBbbbbBBbBbbbbBbBbbBBbB',
    '  message.contents:         Hello, Bob!',
  ]);
  assert.deepEqual(reading.facts, {
    chain: 1,
    contract: '0xCcCCccccCCCCcCCCCCCcCcCccCcCCCcCcccccccC',
    type: 'Mail',
    arguments: {
      'from.name': ['Cow'],
      'from.wallet': [mail.message.from.wallet],
      'to.name': ['Bob'],
      'to.wallet': [mail.message.to.wallet],
      contents: ['Hello, Bob!'],
    },
  });
  const anywhere = {
    ...mail,
    domain: { name: 'x' },
    types: { ...mail.types, EIP712Domain: [{ name: 'name', type: 'string' }] },
  };
  assert.match((await readContent('ethereum-typed-data', json(anywhere), context)).summary, /on any chain$/);
  const { EIP712Domain: _, ...types } = mail.types;
  const short = await readContent('ethereum-typed-data', json({ ...mail, types }), context);
  assert.deepEqual(short, reading);
});

test('a permission to take a listed token is read in its units', async () => {
  const USDC = '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48';
  const members = {
    owner: 'address',
    spender: 'address',
    value: 'uint256',
    nonce: 'uint256',
    deadline: 'uint256',
  };
  const bob = '0x3535353535353535353535353535353535353535';
  const permit = {
    types: { Permit: Object.entries(members).map(([name, type]) => ({ name, type })) },
    primaryType: 'Permit',
    domain: { name: 'USD Coin', version: '2', chainId: 1, verifyingContract: USDC.toLowerCase() },
    message: { owner: bob, spender: bob, value: '2500000', nonce: 0, deadline: 1_800_000_000 },
  };
  const tokens = [{ chain: 1, address: USDC, symbol: 'USDC', decimals: 6 }];
  const reading = await readContent('ethereum-typed-data', json(permit), { ...context, tokens });
  assert.equal(reading.summary, `a permission for ${bob} to take 2.5 USDC on Ethereum`);
  assert.deepEqual(reading.facts, {
    ...{ chain: 1, contract: USDC, type: 'Permit', arguments: reading.facts.arguments },
    ...{ asset: 'USDC', function: 'permit', to: [bob], amount: '2.5' },
  });
  const elsewhere = { ...permit, domain: { ...permit.domain, chainId: 10 } };
  const unknown = await readContent('ethereum-typed-data', json(elsewhere), { ...context, tokens });
  assert.deepEqual(unknown.facts, {
    chain: 10,
    contract: USDC,
    type: 'Permit',
    arguments: reading.facts.arguments,
  });
});

/** An elementary type with values that it can have. */
const elementary: fc.Arbitrary<readonly [type: string, value: fc.Arbitrary<unknown>]> = fc.oneof(
  fc.constant(['string', fc.string({ unit: 'grapheme' }).filter((text) => !text.includes('\0'))] as const),
  fc.constant(['bool', fc.boolean()] as const),
  fc.constant(['address', hex(20)] as const),
  fc.constant(['bytes', fc.integer({ min: 0, max: 70 }).chain(hex)] as const),
  fc.integer({ min: 1, max: 32 }).map((size) => [`bytes${size}`, hex(size)] as const),
  fc.integer({ min: 1, max: 32 }).map((size) => {
    const max = 2n ** BigInt(8 * size);
    return [`uint${8 * size}`, fc.bigInt({ min: 0n, max: max - 1n })] as const;
  }),
  fc.integer({ min: 1, max: 32 }).map((size) => {
    const half = 2n ** BigInt(8 * size - 1);
    return [`int${8 * size}`, fc.bigInt({ min: -half, max: half - 1n })] as const;
  }),
);
function hex(size: number): fc.Arbitrary<Hex> {
  return fc.uint8Array({ minLength: size, maxLength: size }).map((bytes) => `0x${toHex(bytes)}` as const);
}

/** The same, and lists of it, of any or a fixed length. */
const listed = elementary.chain(([type, value]) =>
  fc.constantFrom<readonly [string, fc.Arbitrary<unknown>]>(
    [type, value],
    [`${type}[]`, fc.array(value, { maxLength: 3 })],
    [`${type}[2]`, fc.array(value, { minLength: 2, maxLength: 2 })],
    [`${type}[][1]`, fc.tuple(fc.array(value, { maxLength: 2 }))],
  ),
);

/** A type of three such members, and values of it. */
const structure = fc.tuple(listed, listed, listed).chain((types) =>
  fc.record({
    members: fc.constant(types.map(([type], i) => ({ name: `m${i}`, type }))),
    value: fc.record({ m0: types[0][1], m1: types[1][1], m2: types[2][1] }),
  }),
);

test('digests are those of viem, whatever the types', async () => {
  await fc.assert(
    fc.asyncProperty(structure, structure, async (inner, outer) => {
      const data = {
        types: {
          Outer: [...outer.members, { name: 'one', type: 'Inner' }, { name: 'many', type: 'Inner[]' }],
          Inner: inner.members,
        },
        primaryType: 'Outer',
        domain: { name: 'test', salt: `0x${'ab'.repeat(32)}` },
        message: { ...outer.value, one: inner.value, many: [inner.value, inner.value] },
      };
      const reading = await readContent('ethereum-typed-data', json(data), context);
      assert.equal(digestOf(reading), hashTypedData(data as unknown as TypedDataDefinition));
    }),
    { numRuns: 100 },
  );
});

/** The mail with something else in one place of it. */
const changed = (change: (copy: typeof mail & Record<string, unknown>) => void): Uint8Array => {
  const copy = structuredClone(mail) as typeof mail & Record<string, unknown>;
  change(copy);
  return json(copy);
};

test('what is not signed, hidden or hashed differently by others is refused', async () => {
  const cases: readonly (readonly [message: Uint8Array, why: RegExp])[] = [
    // Members without values, which some hash as zero.
    [changed(({ message }) => Reflect.deleteProperty(message, 'to')), /message\.to has no value/],
    [changed(({ message }) => Reflect.deleteProperty(message, 'contents')), /message\.contents has no value/],
    [
      changed(({ types }) => types.Person.push({ name: 'wallet', type: 'string' })),
      /two members of one name/,
    ],
    [
      changed(({ types }) => types.Person.push({ name: 'x', type: 'uint' })),
      /"uint", the type of Person\.x, is not known/,
    ],
    [changed(({ types }) => types.Person.push({ name: 'x', type: 'uint7' })), /is not known/],
    [changed(({ types }) => types.Person.push({ name: 'x', type: 'bytes33' })), /is not known/],
    [changed(({ types }) => types.Person.push({ name: 'x', type: 'Order' })), /is not known/],
    [changed(({ types }) => types.Person.push({ name: 'x', type: 'string[' })), /is not known/],
    [changed(({ types }) => types.Person.push({ name: 'x.y', type: 'string' })), /no usual name/],
    [changed(({ types }) => types.Person.push({ name: 'x,address y', type: 'string' })), /no usual name/],
    [changed(({ types }) => Object.assign(types, { address: types.Person })), /name of an elementary type/],
    [changed(({ types }) => types.EIP712Domain.pop()), /EIP712Domain does not fit/],
    [changed(({ types }) => types.EIP712Domain.reverse()), /EIP712Domain does not fit/],
    [changed((data) => Object.assign(data, { primaryType: 'EIP712Domain' })), /but no message/],
    [changed((data) => Object.assign(data, { primaryType: 'toString' })), /is none of the types/],
    [changed(({ domain }) => Object.assign(domain, { chainId: '0x' })), /domain\.chainId is not a value/],
    [changed(({ domain }) => Object.assign(domain, { chainId: -1 })), /domain\.chainId is not a value/],
    [changed(({ domain }) => Object.assign(domain, { chainId: ' 1' })), /domain\.chainId is not a value/],
    [
      changed(({ message }) =>
        Object.assign(message.to, { wallet: '0xBbBBBBBbbBBBbbbBbbBbbbbBBbBbbbbBbBbbBBbB' }),
      ),
      /wallet is not a value/,
    ],
    [utf8(JSON.stringify(mail).replace('"contents":', '"contents":"x","contents":')), /"contents" twice/],
    [utf8('[]'), /not a JSON object/],
    [Uint8Array.of(0xff), /UTF-8/],
    [utf8(`{"a":"${'x'.repeat(140_000)}"}`), /more than 131072 bytes/],
  ];
  for (const [message, why] of cases) await refused('ethereum-typed-data', message, context, why);
});

test('more values than anybody reads are refused', async () => {
  const list = (count: number) =>
    json({
      types: { List: [{ name: 'items', type: 'uint8[]' }] },
      primaryType: 'List',
      domain: { name: 'test' },
      message: { items: Array(count).fill(0) },
    });
  await readContent('ethereum-typed-data', list(999), context);
  await refused('ethereum-typed-data', list(1000), context, /more than 1000 values/);
});

test('names and types are short: a list repeats them for each entry', async () => {
  const list = (name: string, type = 'uint8[]') =>
    utf8(
      JSON.stringify({
        types: { List: [{ name, type }] },
        primaryType: 'List',
        domain: { name: 'test' },
        message: { [name]: [] },
      }),
    );
  await readContent('ethereum-typed-data', list('a'.repeat(248)), context);
  for (const message of [list('a'.repeat(249)), list('a', `uint8${'[]'.repeat(126)}`)])
    await refused('ethereum-typed-data', message, context, /more than 256 characters/);
});
