import assert from 'node:assert/strict';
import { test } from 'node:test';
import { firstDraft, nextDraft } from '#src/policy/authoring/draft.js';
import { addApprover } from '#src/policy/authoring/edits.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { Authenticator, CONSOLES, PAYEE, PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import { addPayee } from '../../support/approvals/payee-edits.js';

const BITCOIN_PAYEE = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4';

const read = (text: string) => readApprovalPolicy(text, 'approvals.json');

test('the first draft is valid, and its passkey domain is the common domain of the consoles', () => {
  const consoles = new Map([
    ['alice', 'https://alice.mpc.example.com'],
    ['bob', 'https://bob.mpc.example.com:8443'],
  ]);
  assert.equal(read(firstDraft(consoles, {})).rpId, 'mpc.example.com');
  assert.equal(
    read(firstDraft(new Map([['alice', 'https://alice.example.com']]), {})).rpId,
    'alice.example.com',
  );
  assert.equal(read(firstDraft(new Map([['alice', 'http://localhost:9001']]), {})).rpId, 'localhost');
});

test('the next draft has the given passkeys, and the hash of the policy that it replaces', () => {
  const policy = parseApprovalPolicy(JSON.stringify(policyFile()), 'approvals.json');
  const [first, second] = [new Authenticator().passkey, new Authenticator(-8).passkey];
  const text = nextDraft(policy, [
    { person: 'dora', passkey: first },
    { person: 'ann', passkey: second },
    { person: 'ann', passkey: policy.people.get('ann')!.passkeys[0]! },
    { person: 'constructor', passkey: new Authenticator().passkey },
  ]);
  const next = read(text);
  assert.equal(next.previous, policy.hash);
  assert.deepEqual(next.people.get('dora')?.passkeys, [first]);
  assert.deepEqual(next.people.get('ann')?.passkeys, [...policy.people.get('ann')!.passkeys, second]);
  assert.equal(next.people.get('constructor')?.passkeys.length, 1);
  assert.deepEqual(next.rules, policy.rules);
});

test('a draft keeps non-ASCII characters escaped', () => {
  const file = { ...policyFile(), lists: { payees: [], streets: ['Z\u00fcrich'] } };
  const text = JSON.stringify(file).replace('\u00fc', '\\u00fc');
  const policy = parseApprovalPolicy(text, 'approvals.json');
  assert.match(nextDraft(policy, []), /"Z\\u00fcrich"/);
});

test('the first draft copies the catalog of the cluster file', () => {
  const { chains, contracts } = read(
    JSON.stringify({
      ...policyFile(),
      chains: [{ chain: 777001, name: 'Ours', coin: 'OUR' }],
      contracts: [
        { chain: 777001, address: `0x${'12'.repeat(20)}`, name: 'Vault', functions: ['function pause()'] },
      ],
    }),
  );
  const draft = read(firstDraft(new Map([['alice', 'http://localhost:9001']]), { chains, contracts }));
  assert.deepEqual([draft.chains, draft.contracts], [chains, contracts]);
  assert.equal(draft.contracts.length, 1);
});

test('the first draft has no warnings, and allows no payment beyond its limits', () => {
  let text = firstDraft(new Map(Object.entries(CONSOLES)), {});
  for (const [name, { passkey }] of Object.entries(PEOPLE))
    text = addApprover(text, { name, passkeys: [passkey] }, 'draft');
  assert.deepEqual([...warningsOf(read(text))], []);

  const everybody = { ann: 'alice', bea: 'bob', cleo: 'charlie' };
  const ether = {
    kind: 'ethereum',
    chain: 1,
    asset: 'ETH',
    function: 'transfer',
    to: PAYEE,
    amount: '1',
    fee: '0.01',
  };
  const bitcoin = { kind: 'bitcoin', asset: 'BTC', to: BITCOIN_PAYEE, amount: '0.05', fee: '0.001' };
  const example = (expect: string, facts: object, more: object = {}) => ({
    ...{ name: expect, request: { operation: 'sign', from: 'alice', ...facts }, approvals: everybody },
    ...{ expect, ...more },
  });
  const tests = [
    ...[ether, bitcoin].flatMap((payment) => [
      example('approved', payment),
      example('waiting', payment, { approvals: { ann: 'alice' } }),
      example('rejected', { ...payment, amount: '1.1' }),
      example('rejected', { ...payment, fee: '0.02' }),
      example('rejected', { ...payment, to: `0x${'12'.repeat(20)}` }),
      example('rejected', payment, { spent: '5' }),
    ]),
    example('approved', { kind: 'text' }),
    ...[
      'digest',
      'ethereum',
      'ethereum-message',
      'ethereum-typed-data',
      'ethereum-authorization',
      'bitcoin',
    ].map((kind) => example('rejected', { kind })),
  ];
  for (const address of [PAYEE, BITCOIN_PAYEE]) text = addPayee(text, { address }, 'draft');
  assert.equal(read(JSON.stringify({ ...JSON.parse(text), tests })).tests.length, tests.length);
});
