/**
 * Fuzzes typed data and Ethereum logins, and tests their limits. Each must be refused, or be decoded in the
 * same way as viem and ethers decode it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { toHex } from 'viem';
import { privateKeyToAddress } from 'viem/accounts';
import { createSiweMessage, parseSiweMessage } from 'viem/siwe';
import { decodeMessage, describe, type MessageTypeName } from '#src/policy/content/content.js';
import type { DecodedMessage } from '#src/policy/content/message-type.js';
import { keyOn, refused, utf8 } from '../support/input/content.js';
import { cases, refusalWith, spoiledData, spoiledText } from '../support/input/fuzz.js';
import { digestOf, digestsOfLibraries, json, membersOf } from '../support/input/typed-data.js';

const address = privateKeyToAddress(toHex(7, { size: 32 }));
const token = `0x${'11'.repeat(20)}`;
const context = {
  key: keyOn('secp256k1'),
  tokens: [{ chain: 1, address: token, symbol: 'USDC', decimals: 6 }],
};

async function read(kind: MessageTypeName, message: Uint8Array): Promise<DecodedMessage | undefined> {
  let decoded: DecodedMessage;
  try {
    decoded = await decodeMessage(kind, message, context);
  } catch (error) {
    if (refusalWith('CONTENT')(error)) return undefined;
    throw error;
  }
  for (const line of describe(decoded)) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
  return decoded;
}

const batch = {
  types: {
    EIP712Domain: membersOf('string name,uint256 chainId,address verifyingContract'),
    PermitBatch: membersOf('PermitDetails[] details,address spender,uint256 sigDeadline'),
    PermitDetails: membersOf('address token,uint160 amount,uint48 expiration,uint48 nonce'),
  },
  primaryType: 'PermitBatch',
  domain: { name: 'Permit2', chainId: 1, verifyingContract: '0x000000000022d473030f116ddee9f6b43ac78ba3' },
  message: {
    details: [token, address].map((each) => ({ token: each, amount: '0x05', expiration: 1e9, nonce: 0 })),
    spender: address,
    sigDeadline: '1800000000',
  },
};

test('mutated typed data never gets a different digest than in viem or ethers', async () => {
  const value = fc.oneof(
    fc.jsonValue({ maxDepth: 1 }),
    fc.constantFrom(
      0,
      1,
      2 ** 60,
      '',
      '0x',
      'false',
      'bool',
      'string',
      'bytes',
      'uint',
      'PermitBatch',
      'PermitDetails',
      'salt',
    ),
  );
  const messages = fc.oneof(
    spoiledData<unknown>(fc.constant(batch), value).map(json),
    spoiledText(fc.constant(JSON.stringify(batch))).map(utf8),
  );
  await fc.assert(
    fc.property(messages, async (message) => {
      const decoded = await read('ethereum-typed-data', message);
      if (decoded !== undefined)
        for (const digest of digestsOfLibraries(message)) assert.equal(digestOf(decoded), digest);
    }),
    cases(),
  );
});

test('typed data is decoded up to each limit, and refused beyond it', async () => {
  const of = (types: object, message: object) => json({ types, primaryType: 'T0', domain: {}, message });
  const chain = (count: number) =>
    Object.fromEntries(
      Array.from({ length: count }, (_, i) => [`T${i}`, membersOf(`T${(i + 1) % count}[] next`)]),
    );
  const nested = (depth: number): object => ({ next: depth === 0 ? [] : [nested(depth - 1)] });
  const limits = [
    [100, (count: number) => of(chain(count), nested(0)), /more than 100 types/],
    [14, (depth: number) => of(chain(1), nested(depth)), /nested too deeply/],
    // The empty domain counts as one of the values.
    [
      1000,
      (count: number) => of({ T0: membersOf('T1[] all'), T1: [] }, { all: Array(count - 1).fill({}) }),
      /more than 1000 values/,
    ],
    [
      128,
      (size: number) => of({ T0: membersOf('string a') }, { a: 'x'.repeat(size * 1024 - 200) }),
      /more than 131072 bytes/,
    ],
  ] as const;
  for (const [most, make, why] of limits) {
    assert.ok(await read('ethereum-typed-data', make(most)), String(why));
    await refused('ethereum-typed-data', make(most + 1), context, why);
  }
});

test('a mutated login has no domain, or the one that viem finds', async () => {
  const login = createSiweMessage({
    address,
    chainId: 1,
    domain: 'example.com:8443',
    nonce: 'abcd1234',
    uri: 'https://example.com/a?b#c',
    version: '1',
    statement: 'Hello',
    issuedAt: new Date(0),
    resources: ['urn:a'],
  });
  await fc.assert(
    fc.property(spoiledText(fc.constant(login)), async (text) => {
      const { domain, chain } = (await read('ethereum-message', utf8(text)))?.facts ?? {};
      if (domain === undefined) return;
      const parsed = parseSiweMessage(text);
      // viem finds no domain if the host name has unusual characters.
      if (parsed.domain !== undefined)
        assert.deepEqual([domain, address, chain], [parsed.domain, parsed.address, parsed.chainId]);
    }),
    cases(),
  );
});
