import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { PAYEE, policyFile } from '../support/approvals/approvals.js';

const RULE = { name: 'texts', operation: 'sign', kind: 'text', approvals: 0 };
const FILE = {
  version: 1,
  previous: null,
  rpId: 'localhost',
  consoles: { alice: 'http://localhost:8001' },
  people: {},
  rules: [RULE],
};
const hashOf = (file: object, indent = 0): string =>
  parseApprovalPolicy(JSON.stringify(file, null, indent), 'it').paymentHash;
const { ann } = policyFile().people;

test('the payment hash is the same in every version, however the file is formatted', () => {
  const reversed = Object.fromEntries(Object.entries(FILE).reverse());
  for (const hash of [hashOf(FILE), hashOf(reversed, 2)])
    assert.equal(hash, 'ca788bd063c9152c9e08e74b2a7792babd29d51e5118777c24319a4e181281dc');
});

test('the payment hash leaves out lists, budgets, viewers, tests and the previous hash, and nothing else', () => {
  for (const fields of [
    { previous: 'ab'.repeat(32) },
    { lists: { payees: [PAYEE] } },
    { budgets: [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], perDay: '1' }] },
    { viewers: { ann: { role: 'clerk', passkeys: ann!.passkeys } } },
    { tests: [{ name: 'one', request: { operation: 'sign', from: 'alice' }, expect: 'rejected' }] },
  ])
    assert.equal(hashOf({ ...FILE, ...fields }), hashOf(FILE));
  for (const fields of [
    { rules: [{ ...RULE, kind: 'bytes' }] },
    { people: { ann: { passkeys: ann!.passkeys } } },
    { groups: { nobody: [] } },
    { consoles: { alice: 'http://localhost:8002' } },
    { tokens: [{ chain: 1, address: PAYEE, symbol: 'USDC', decimals: 6 }] },
    { chains: [{ chain: 77777, name: 'Ours', coin: 'OUR' }] },
  ])
    assert.notEqual(hashOf({ ...FILE, ...fields }), hashOf(FILE));
});
