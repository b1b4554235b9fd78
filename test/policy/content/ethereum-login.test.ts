/** Tests Sign-In with Ethereum messages (EIP-4361), as viem writes them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashMessage, toHex } from 'viem';
import { privateKeyToAddress } from 'viem/accounts';
import { createSiweMessage } from 'viem/siwe';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { keyOn, utf8 } from '../../support/input/content.js';
import { digestOf } from '../../support/input/typed-data.js';

const address = privateKeyToAddress(toHex(7, { size: 32 }));
const read = (text: string) => decodeMessage('ethereum-message', utf8(text), { key: keyOn('secp256k1') });

const least = {
  address,
  chainId: 1,
  domain: 'app.example.com',
  nonce: 'abcd1234',
  uri: 'https://app.example.com/login?next=%2F#top',
  version: '1',
  issuedAt: new Date('2027-01-15T08:00:00Z'),
} as const;
const full = createSiweMessage({
  ...least,
  scheme: 'https',
  statement: 'Sign in to "Caf\u00e9".',
  expirationTime: new Date('2027-01-16T08:00:00Z'),
  notBefore: least.issuedAt,
  requestId: 'r-1',
  resources: ['ipfs://bafy/', 'urn:recap:eyJ9'],
});

test('a login shows its site, and rules without allow see its domain but not its chain', async () => {
  const decoded = await read(full);
  assert.deepEqual(describe(decoded, 120).slice(0, 11), [
    'a login at app.example.com with its Ethereum account, for 2 resources',
    '  site:        https://app.example.com',
    `  account:     ${address} (this key)`,
    '  statement:   Sign in to "Caf\\u{e9}".',
    `  URI:         ${least.uri}`,
    '  chain:       Ethereum (chain 1)',
    '  valid from:  2027-01-15T08:00:00.000Z',
    '  valid until: 2027-01-16T08:00:00.000Z',
    '  resource:    ipfs://bafy/',
    '  resource:    urn:recap:eyJ9',
    '  message:',
  ]);
  assert.deepEqual(decoded.facts, { domain: least.domain, chain: 1 });
  assert.deepEqual(decoded.basicFacts, { domain: least.domain });
  assert.deepEqual([digestOf(decoded), decoded.signer], [hashMessage(full), address]);
});

test('the decoded field domain includes the user and port, and the summary omits the user', async () => {
  for (const domain of ['localhost:3000', '127.0.0.1', '[::1]:8080', 'bank.example@evil.example']) {
    const { facts, summary } = await read(createSiweMessage({ ...least, domain, resources: [] }));
    assert.equal(facts.domain, domain);
    assert.equal(summary, `a login at ${domain.replace(/.*@/, '')} with its Ethereum account`);
  }
  assert.match(
    (await read(createSiweMessage({ ...least, scheme: 'http' }))).summary,
    /^a login at http:\/\/app\./,
  );
});

test('a text that only looks like a login gets a warning and no decoded fields', async () => {
  const form = /does not have the form/;
  const cases = [
    [full.replace(address, `0x${'35'.repeat(20)}`), /names another account/],
    [full.replace(address, address.toLowerCase()), /without its checksum/],
    [`${full}\n`, form],
    [`evil.example\n${full}`, form],
    [`${full}\n${full}`, form],
    [full.replace('app.example.com', 'evil.example/app.example.com'), form],
    [full.replace('app.example.com', '\u0430pp.example.com'), form],
    [full.replace('app.example.com', '[1:2]'), form],
    [full.replace('app.example.com', 'a'.repeat(260)), form],
    [full.replace('Sign in', 'Sign\nin'), form],
    [full.replace('Sign in', 'a'.repeat(33_000)), form],
    [full.replace('Version: 1', 'Version: 2'), form],
    [full.replace('Chain ID: 1', 'Chain ID: 9007199254740993'), form],
    [full.replace('abcd1234', 'abcd123'), form],
    [full.replace('2027-01-16', '2027-02-30'), form],
    [full.replace('Ethereum account', 'Solana account'), form],
  ] as const;
  for (const [text, why] of cases) {
    const { summary, fields, facts } = await read(text);
    assert.match(summary, /^a doubtful login \(warning: /);
    assert.match(summary, why);
    assert.deepEqual([fields.map(({ name }) => name), facts], [['warning', 'message'], {}]);
  }
});

test('the warning for a malformed login points out stray whitespace', async () => {
  for (const [text, cause] of [
    [`${full}\n`, 'a newline at its end'],
    [`${full} `, 'a space at its start or end'],
  ] as const) {
    const { summary, facts } = await read(text);
    assert.ok(summary.includes(`EIP-4361, as it has ${cause})`), summary);
    assert.deepEqual(facts, {});
  }
  await assert.rejects(read(full.replaceAll('\n', '\r\n')), { hint: /not CRLF/ });
});
