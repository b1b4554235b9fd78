/**
 * Tests that configuration files with a wrong address checksum are rejected, and that the error names the
 * field.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { parseAcceptedPolicy, parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { parseCluster } from '#src/signer/config/cluster.js';
import { PAYEE, type PolicyFile, policyFile } from '../support/approvals/approvals.js';

const MISTYPED = PAYEE.replace('6991', '6919');
const BECH32 = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t5';
const BASE58 = '1A1zP1eP5QGefi2DMPTfTL5SLmv7DivfNb';

function textWith(change: (file: PolicyFile) => unknown): string {
  const file = policyFile();
  change(file);
  return JSON.stringify(file);
}
const rule = (fields: object) => ({ name: 'new', operation: 'sign', approvals: 2, ...fields });
const example = (fields: object) => ({
  name: 'new',
  request: { operation: 'sign', from: 'alice', ...fields },
  expect: 'rejected',
});

test('rejects an approval policy with a wrong checksum in any field that holds an address', () => {
  const places: readonly (readonly [string, string, (file: PolicyFile) => unknown])[] = [
    ['lists.payees[1]', MISTYPED, ({ lists }) => lists.payees!.push(MISTYPED)],
    ['lists.payees[1]', BECH32, ({ lists }) => lists.payees!.push(BECH32)],
    ['lists.payees[1]', BASE58, ({ lists }) => lists.payees!.push(BASE58)],
    ['lists.unused[0]', BASE58, ({ lists }) => Object.assign(lists, { unused: [BASE58] })],
    ['tokens[0].address', MISTYPED, ({ tokens }) => Object.assign(tokens[0]!, { address: MISTYPED })],
    ['rules[2].to', BECH32, ({ rules }) => rules.push(rule({ to: [PAYEE, BECH32] }))],
    ['rules[2].contract', MISTYPED, ({ rules }) => rules.push(rule({ contract: MISTYPED }))],
    ['tests[0].request.to', BASE58, ({ tests }) => tests.push(example({ to: BASE58 }))],
    ['tests[0].request.contract', MISTYPED, ({ tests }) => tests.push(example({ contract: MISTYPED }))],
  ];
  for (const [place, address, change] of places) {
    const text = textWith(change);
    for (const read of [parseApprovalPolicy, readApprovalPolicy])
      assert.throws(() => read(text, 'approvals.json'), {
        code: 'CONFIG',
        message: `approvals.json: ${place} "${address}" has a wrong checksum`,
        hint: /copy the address again/,
      });
    assert.equal(parseAcceptedPolicy(text, 'approvals.json').text, text);
  }
});

test('accepts single-case addresses, and other strings that only look like Base58', () => {
  const text = textWith(({ lists, rules }) => {
    lists.payees!.push(MISTYPED.toLowerCase(), `0x${MISTYPED.slice(2).toUpperCase()}`);
    lists.machines = ['1f3a9c27d4e85b61a2c4d6e8f1357b9d'];
    rules.push(rule({ subject: '@machines' }));
  });
  assert.equal(readApprovalPolicy(text, 'approvals.json').text, text);
});

test('in a policy in force, an address with a wrong checksum matches nothing, but the rest of its list works', () => {
  const text = textWith((file) => {
    file.lists.payees!.push(MISTYPED);
    file.rules = [rule({ to: '@payees', approvals: 0 })];
  });
  const policy = parseAcceptedPolicy(text, 'it');
  const decisions = [PAYEE, MISTYPED, MISTYPED.toLowerCase()].map((to) => {
    const request = {
      from: 'alice',
      operation: 'sign',
      messages: [{ kind: 'ethereum', facts: { to: [to] } }],
    };
    return evaluatePolicy(policy, request, [], { now: undefined, spent: () => '0' }).decision;
  });
  assert.deepEqual(decisions, ['approved', 'rejected', 'rejected']);
});

test('rejects a cluster file with a wrong checksum in a token address', () => {
  const read = (address: string) => {
    const parties = ['alice', 'bob'].map((name, index) => ({
      name,
      address: `127.0.0.1:${8001 + index}`,
      cert: `${name}-cert.pem`,
      key: `${name}-key.pem`,
    }));
    const tokens = [{ chain: 1, address, symbol: 'USDC', decimals: 6 }];
    return parseCluster(JSON.stringify({ ca_cert: 'ca.pem', parties, tokens }), 'cluster.json');
  };
  for (const address of [PAYEE, MISTYPED.toLowerCase()])
    assert.equal(read(address).tokens[0]?.address, address);
  assert.throws(() => read(MISTYPED), {
    code: 'CONFIG',
    message: `cluster.json: tokens[0].address "${MISTYPED}" has a wrong checksum`,
  });
});
