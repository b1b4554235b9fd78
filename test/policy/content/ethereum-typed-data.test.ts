import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';
import { digestOf, digestsOfLibraries, json, membersOf } from '../../support/input/typed-data.js';

const context = { key: keyOn('secp256k1') };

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

test('decodes and hashes the example from EIP-712', async () => {
  const decoded = await decodeMessage('ethereum-typed-data', json(mail), context);
  assert.equal(digestOf(decoded), '0xbe609aee343fb3c4b28e1df9e632fca64fcfaede20f02e86244efddf30957bd2');
  assert.deepEqual(describe(decoded, 120), [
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
  assert.deepEqual(decoded.facts, {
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
  assert.match(
    (await decodeMessage('ethereum-typed-data', json(anywhere), context)).summary,
    /on any chain$/,
  );
  const { EIP712Domain: _, ...types } = mail.types;
  const short = await decodeMessage('ethereum-typed-data', json({ ...mail, types }), context);
  assert.deepEqual(short, decoded);
});

/** Returns the JSON of the example after `change` has modified a copy of it. */
const changed = (change: (copy: typeof mail & Record<string, unknown>) => void): Uint8Array => {
  const copy = structuredClone(mail) as typeof mail & Record<string, unknown>;
  change(copy);
  return json(copy);
};

test('rejects typed data that hides values, or that other libraries would hash differently', async () => {
  const cases: readonly (readonly [message: Uint8Array, why: RegExp])[] = [
    // Members without a value, which some wallets hash as zero.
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
    [
      changed(({ types }) => types.EIP712Domain.pop()),
      /does not fit.*the domain has verifyingContract, and the type does not/,
    ],
    [changed(({ types }) => types.EIP712Domain.reverse()), /does not fit.*not in the order/],
    [
      changed(({ domain }) => Object.assign(domain, { version: null })),
      /the type has version, and the domain does not/,
    ],
    [
      changed(({ types }) => Object.assign(types.EIP712Domain[2]!, { type: 'string' })),
      /chainId is not of the type uint256/,
    ],
    [changed((data) => Object.assign(data, { domain: null })), /domain of the typed data is not an object/],
    [changed((data) => Reflect.deleteProperty(data, 'message')), /lacks the field message/],
    [
      changed(({ domain }) => Object.assign(domain, { version: 1 })),
      /version is not a value of the type string: it is the number 1/,
    ],
    [
      changed((data) => Object.assign(data, { primaryType: undefined, types: { ...data.types, Other: [] } })),
      /does not say which type/,
    ],
    [
      changed((data) =>
        Object.assign(data, { primaryType: 'Person', message: { ...data.message, ...data.message.to } }),
      ),
      /fits the primaryType Person and the type Mail/,
    ],
    // Names that would produce the type definition of a different type.
    [
      changed(({ types }) => Object.assign(types, { 'A(bool b)C': [] })),
      /type "A\(bool b\)C" has no usual name/,
    ],
    [changed(({ types }) => types.Person.push({ name: 'x)Other(bool y', type: 'string' })), /no usual name/],
    [changed(({ types }) => types.Person.push({ name: 'y', type: 'bool x,bool' })), /is not known/],
    [changed((data) => Object.assign(data, { primaryType: 'EIP712Domain' })), /but no message/],
    [changed((data) => Object.assign(data, { primaryType: 'toString' })), /is none of the types/],
    [changed(({ domain }) => Object.assign(domain, { chainId: '0x' })), /domain\.chainId is not a value/],
    [changed(({ domain }) => Object.assign(domain, { chainId: -1 })), /domain\.chainId is not a value/],
    [changed(({ domain }) => Object.assign(domain, { chainId: ' 1' })), /domain\.chainId is not a value/],
    [
      changed(({ message }) =>
        Object.assign(message.to, { wallet: '0xBbBBBBBbbBBBbbbBbbBbbbbBBbBbbbbBbBbbBBbB' }),
      ),
      /wallet has the address 0xBbBB\w+, whose checksum \(EIP-55\) is wrong/,
    ],
    [utf8(JSON.stringify(mail).replace('"contents":', '"contents":"x","contents":')), /"contents" twice/],
    [utf8('[]'), /not a JSON object/],
    [Uint8Array.of(0xff), /UTF-8/],
    [utf8(`{"a":"${'x'.repeat(140_000)}"}`), /more than 131072 bytes/],
  ];
  for (const [message, why] of cases) await refused('ethereum-typed-data', message, context, why);
});

test('rejects typed data with more than 1000 values', async () => {
  const list = (count: number) =>
    json({
      types: { List: [{ name: 'items', type: 'uint8[]' }] },
      primaryType: 'List',
      domain: { name: 'test' },
      message: { items: Array(count).fill(0) },
    });
  await decodeMessage('ethereum-typed-data', list(999), context);
  await refused('ethereum-typed-data', list(1000), context, /more than 1000 values/);
});

test('rejects names and types of more than 256 characters', async () => {
  const list = (name: string, type = 'uint8[]') =>
    utf8(
      JSON.stringify({
        types: { List: [{ name, type }] },
        primaryType: 'List',
        domain: { name: 'test' },
        message: { [name]: [] },
      }),
    );
  await decodeMessage('ethereum-typed-data', list('a'.repeat(248)), context);
  for (const message of [list('a'.repeat(249)), list('a', `uint8${'[]'.repeat(126)}`)])
    await refused('ethereum-typed-data', message, context, /more than 256 characters/);
});

/** Returns typed data with a single value, which is written into the JSON exactly as `literal`. */
const withValue = (type: string, literal: string): Uint8Array =>
  utf8(
    `{"types":{"One":[{"name":"x","type":"${type}"}]},"primaryType":"One","domain":{},"message":{"x":${literal}}}`,
  );

test('accepts every unambiguous notation of a value', async () => {
  const { wallet } = mail.message.from;
  const spellings = [
    ['uint8', '255', ['"0xff"', '"0x00FF"', '"0XfF"', '"0255"', '255', '255.0', '2.55e2']],
    ['uint8', '0', ['"0x0"', '"0x00"', '0', '-0']],
    ['int8', '-128', ['-128', '"-128"']],
    ['uint256', '1000000000000000000000', ['1000000000000000000000', '1e21', '1e+21']],
    ['uint256', String(2n ** 60n), [String(2n ** 60n)]],
    ['bool', 'true', ['true', '1']],
    ['bool', 'false', ['false', '0']],
    ['bytes', '0x', ['"0x"', '""']],
    ['bytes2', '0xabcd', ['"0xABcd"']],
    ['address', wallet, [`"${wallet.toLowerCase()}"`, `"0x${wallet.slice(2).toUpperCase()}"`]],
  ] as const;
  for (const [type, text, literals] of spellings)
    for (const literal of literals) {
      const decoded = await decodeMessage('ethereum-typed-data', withValue(type, literal), context);
      assert.deepEqual(decoded.facts.arguments, { x: [text] }, literal);
      assert.deepEqual(digestsOfLibraries(withValue(type, literal)), [digestOf(decoded)], literal);
    }
});

test('rejects an ambiguous value', async () => {
  // JavaScript rounds these numbers, and Go and Python do not. The first is how JavaScript writes 2^60.
  for (const literal of ['1152921504606847000', '9007199254740993', '1e23', '1.0000000000000000001', '1e999'])
    await refused(
      'ethereum-typed-data',
      withValue('uint256', literal),
      context,
      /which parsers read differently/,
    );
  const values = {
    uint8: ['256', '-1', '1.5', '""', '"1e2"', '"ff"', 'true', '[1]'],
    int8: ['"0xff"'],
    bool: ['"false"', '"true"', '2'],
    bytes: ['"0x123"', '"1234"', '"text"', '1'],
    bytes2: ['"0x12"', '"0x123456"', '""'],
    address: [`"${'1'.repeat(40)}"`, '"0x0"'],
  };
  for (const [type, literals] of Object.entries(values))
    for (const literal of literals)
      await refused('ethereum-typed-data', withValue(type, literal), context, /message\.x is not a value/);
});

test('accepts the variations of types and domains that real applications write', async () => {
  const one = (type: string, members: string, message: object) => ({
    types: { [type]: membersOf(members) },
    primaryType: type,
    domain: mail.domain,
    message,
  });
  const { EIP712Domain, ...types } = mail.types;
  const samples = [
    one('HyperliquidTransaction:UsdSend', 'string amount', { amount: '1' }),
    one('vote', 'uint32 choice', { choice: 1 }),
    one('Empty', '', {}),
    one('Words', 'string Market name,bool toString', { 'Market name': 'x', toString: true }),
    { ...mail, types: { ...mail.types, Unused: membersOf('bool x') } },
    { ...mail, primaryType: undefined },
    { ...mail, types, domain: {} },
    { ...mail, types, domain: undefined },
    { ...mail, types: { ...types, EIP712Domain: [] }, domain: {} },
    { ...mail, domain: { ...mail.domain, salt: null } },
    { ...mail, types, domain: { salt: null, chainId: '0x01', name: '' } },
    {
      ...mail,
      types: { ...types, EIP712Domain: [...EIP712Domain, ...membersOf('string site')] },
      domain: { ...mail.domain, site: 'x' },
    },
  ].map(json);
  for (const sample of samples) {
    const decoded = await decodeMessage('ethereum-typed-data', sample, context);
    assert.deepEqual(digestsOfLibraries(sample), [digestOf(decoded)], Buffer.from(sample).toString());
  }
  assert.deepEqual(plainMessage('ethereum-typed-data', json(JSON.stringify(mail))), json(mail));
});

test('lists unsigned members by name only, and leaves them out of the decoded fields', async () => {
  const plain = await decodeMessage('ethereum-typed-data', json(mail), context);
  const more = changed((data) => {
    Object.assign(data.message, { amount: '5' });
    Object.assign(data.message.to, { 'n\u00f6te\n': 'x' });
    Object.assign(data.domain, { url: 'x' });
    Object.assign(data, { metadata: 0.5 });
  });
  const value = '"domain.url", "message.to.n\\u{f6}te\\u{a}", "message.amount", "metadata"';
  assert.deepEqual(await decodeMessage('ethereum-typed-data', more, context), {
    ...plain,
    fields: [...plain.fields, { name: 'not signed', value }],
  });
  const many = changed(({ message }) => Object.assign(message, Array(500).fill(0)));
  const { fields } = await decodeMessage('ethereum-typed-data', many, context);
  assert.match(fields.at(-1)!.value, /"message\.9" and 490 more$/);
});

test('collects all values of a list under one argument name', async () => {
  const { from, to } = mail.message;
  const types = { Mail: membersOf('Person[] to,uint8[][] marks,bool[] none'), Person: mail.types.Person };
  const message = { to: [from, to], marks: [[1], ['0x02', 3]], none: [] };
  const { facts } = await decodeMessage('ethereum-typed-data', json({ ...mail, types, message }), context);
  assert.deepEqual(facts.arguments, {
    'to.name': ['Cow', 'Bob'],
    'to.wallet': [from.wallet, to.wallet],
    marks: ['1', '2', '3'],
  });
});
