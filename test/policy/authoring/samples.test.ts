/** Tests the warnings about tests of a policy whose sample requests are incomplete. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { sampleWarningsOf } from '#src/policy/authoring/samples.js';
import { startWarningsOf } from '#src/policy/authoring/warnings/start-warnings.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';

type Fields = Record<string, unknown>;
const USDC = policyFile().tokens[0]!.address;
const AT = '2026-03-02T09:30:00Z';

function policyOf(rule: Fields, request: Fields, more: Fields = {}) {
  const file = {
    ...policyFile(),
    rules: [{ name: 'r', operation: 'sign', approvals: 0, ...rule }],
    tests: [
      { name: 't', request: { operation: 'sign', from: 'alice', ...request }, expect: 'rejected', ...more },
    ],
  };
  return readApprovalPolicy(JSON.stringify(file), 'approvals.json');
}

/** Returns the fields that the warning about the test names, or undefined if there is no warning. */
const lackOf = (...parts: Parameters<typeof policyOf>): string | undefined =>
  sampleWarningsOf(policyOf(...parts))[0]?.match(/leaves out (.*?):/)?.[1];

const paid = { function: 'transfer', to: PAYEE, amount: '1', fee: '0.01' };
const ETHER = { kind: 'ethereum', chain: 1, asset: 'ETH', ...paid };
const CALL = { kind: 'ethereum', chain: 1, contract: PAYEE, function: 'deposit', fee: '0.01' };

/** Each sample has only fields that real requests have. A rule with the same fields allows it. */
const SAMPLES: readonly (readonly [sample: Fields, rule?: Fields, constant?: Fields])[] = [
  [{ ...ETHER, key: 'treasury', path: '7/0' }],
  [{ kind: 'bitcoin', asset: 'BTC', ...paid, to: 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4' }],
  [{ kind: 'solana', asset: 'SOL', ...paid, to: 'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v' }],
  [{ ...CALL, value: '0', arguments: { receiver: PAYEE } }, { allow: ['calls'] }, { grave: 'calls' }],
  [
    { kind: 'ethereum', codeHash: `0x${'ab'.repeat(32)}` },
    { allow: 'deployments' },
    { grave: 'deployments' },
  ],
  [{ kind: 'ethereum-typed-data', chain: 1, type: 'Order', contract: PAYEE }],
  [{ kind: 'ethereum-typed-data', account: PAYEE, to: PAYEE }, { allow: [] }, { type: 'SafeTx' }],
  [{ kind: 'ethereum-message', chain: 1, domain: 'example.com' }],
  [{ kind: 'ssh', user: 'deploy', host: 'web' }],
  [{ kind: 'ssh', namespace: 'git' }],
  [{ kind: 'ssh-certificate', type: 'user', names: 'ann', days: 1, extensions: [], forceCommand: 'true' }],
  [{ kind: 'certificate', names: 'example.com', purposes: 'serverAuth', days: 90 }],
  [{ kind: 'crl', statuses: 'good', days: 7 }],
  [{ kind: 'jwt', issuer: 'us', subject: 'ann', audience: 'shop' }, { any: 'days' }],
  [{ kind: 'dsse', type: 'https://slsa.dev/provenance/v1', names: 'app' }],
];

test('warns about each field whose lack makes a rule refuse a sample that it would allow', () => {
  for (const [sample, rule, constant] of SAMPLES) {
    assert.equal(
      lackOf({ ...sample, ...rule }, { ...sample, ...constant }, { expect: 'approved' }),
      undefined,
    );
    for (const field of Object.keys(sample))
      assert.equal(lackOf({ ...sample, ...rule }, { ...sample, ...constant, [field]: undefined }), field);
  }
});

test('the warning is shown for drafts and at start, and names the test, the fields and the rule', () => {
  const rule = { ...ETHER, to: undefined, amount: undefined, fee: undefined, perDay: '5', feesPerDay: '1' };
  const policy = policyOf(rule, { ...ETHER, amount: undefined, fee: undefined });
  const warning =
    'the test "t" passes only because it leaves out amount and fee: with them, "r" could allow the request';
  assert.deepEqual(startWarningsOf(policy), [warning]);
  assert.ok([...warningsOf(policy)].includes(warning));
  assert.equal(
    lackOf({ ...ETHER, amount: undefined, perMonth: '5' }, { ...ETHER, amount: undefined }),
    'amount',
  );
});

test('warns about a missing time, expiry, argument or key, also in other operations', () => {
  const hours = { from: '08:00', to: '18:00', zone: 'UTC' };
  assert.equal(lackOf({ ...ETHER, hours }, ETHER), 'at');
  assert.equal(lackOf({ ...ETHER, hours }, ETHER, { at: '2026-03-02T20:00:00Z' }), undefined);
  assert.equal(lackOf({ operation: 'refresh', key: 'hot' }, { operation: 'refresh' }), 'key');
  assert.equal(lackOf({ operation: 'import', key: 'hot' }, { operation: 'import', name: 'cold' }), undefined);

  const rule = { ...CALL, allow: 'calls', arguments: { receiver: PAYEE, least: { min: 1 } } };
  assert.equal(lackOf(rule, { ...CALL, grave: 'calls', arguments: { receiver: PAYEE } }), 'arguments');
  assert.equal(lackOf(rule, { ...CALL, grave: 'calls', arguments: { receiver: USDC } }), undefined);

  const jwt = { kind: 'jwt', minutes: 10 };
  assert.equal(lackOf(jwt, { kind: 'jwt' }), 'minutes');
  assert.equal(lackOf(jwt, jwt, { at: AT, expect: 'approved' }), undefined);
  assert.equal(lackOf(jwt, { ...jwt, minutes: 16 }, { at: AT }), undefined);
  assert.equal(lackOf(jwt, { kind: 'jwt', days: 30 }), undefined);
  assert.throws(() => policyOf(jwt, jwt), /minutes requires at/);
});

test('warns if a sample without a time is refused only because its payee is on hold', () => {
  const file = JSON.parse(policyOf(ETHER, ETHER, { expect: 'approved' }).text);
  file.lists.payees = [{ address: PAYEE, notBefore: AT }];
  file.rules[0].to = '@payees';
  const warnedAt = (at?: string): string => {
    Object.assign(file.tests[0], { at, expect: 'rejected' });
    return sampleWarningsOf(readApprovalPolicy(JSON.stringify(file), 'approvals.json')).join();
  };
  assert.match(warnedAt(), /leaves out at:/);
  assert.equal(warnedAt('2026-03-01T00:00:00Z'), '');
});

test('a test can say what is spent in the month', () => {
  const rule = { ...ETHER, perDay: '2', perMonth: '5' };
  policyOf(rule, ETHER, { spent: '1', expect: 'approved' });
  assert.equal(lackOf(rule, ETHER, { spent: '1', spentInMonth: '4.5' }), undefined);
});

test('warns only if the approvals would lead to another decision', () => {
  const [rule, request] = [
    { ...ETHER, approvals: 2 },
    { ...ETHER, fee: undefined },
  ];
  assert.match(sampleWarningsOf(policyOf(rule, request)).join(), /"r" could ask for approvals$/);
  assert.equal(lackOf({ ...rule, approvals: 4 }, request), undefined);

  // A second rule makes the request wait, while the first would approve the complete request.
  const file = JSON.parse(policyOf(ETHER, request).text);
  file.rules.push({ name: 'all', operation: 'sign', approvals: 2 });
  file.tests[0].expect = 'waiting';
  const warningsWith = (approvals: number) => {
    file.rules[0].approvals = approvals;
    return sampleWarningsOf(readApprovalPolicy(JSON.stringify(file), 'approvals.json')).length;
  };
  assert.deepEqual([0, 2].map(warningsWith), [1, 0]);
});

test('warns if a field that follows from the others would change the decision', () => {
  const expect = { expect: 'approved' };
  assert.equal(lackOf({ ...CALL, allow: [] }, CALL, expect), 'grave');
  assert.equal(lackOf({ ...CALL, allow: 'calls' }, CALL, expect), undefined);
  const renaming = { operation: 'terms', name: 'hot' };
  assert.equal(lackOf({ operation: 'terms', key: 'hot' }, renaming, expect), 'key');
  assert.equal(lackOf({ operation: 'terms' }, renaming, expect), undefined);
  assert.equal(lackOf({ operation: 'terms', key: 'cold' }, renaming), 'key');
  const token = { ...ETHER, asset: 'USDC' };
  assert.equal(lackOf({ allow: [], contract: USDC }, token), 'value and contract');
  assert.equal(lackOf({ allow: [], contract: PAYEE }, token), undefined);
  assert.equal(lackOf({ value: '0.5' }, ETHER), undefined);
});

test('does not warn if the rule has another reason, or if real requests can lack the field', () => {
  for (const [rule, request] of [
    [
      { ...ETHER, to: USDC },
      { ...ETHER, fee: undefined },
    ],
    [
      { ...ETHER, kind: undefined },
      { kind: 'ssh', user: 'root' },
    ],
    [{ allow: 'deployments', codeHash: '*' }, ETHER],
    [{ namespace: 'git' }, { kind: 'ssh', user: 'root', host: 'web' }],
    [{ from: 'alice', client: 'shop' }, ETHER],
    [
      { chain: 1, fee: '1' },
      { kind: 'ethereum-typed-data', chain: 1, type: 'Permit' },
    ],
    [{ forceCommand: 'true' }, { kind: 'ssh-certificate', criticalOptions: [] }],
    [{ audience: 'shop' }, { kind: 'jwt', audience: null }],
    [
      { kind: 'jwt', minutes: 10 },
      { kind: 'jwt', days: null },
    ],
  ] as const)
    assert.equal(lackOf(rule, request), undefined, JSON.stringify(rule));
});

test('a test of a Safe payment that has neither its type nor its account is warned of', () => {
  const payment = { kind: 'ethereum-typed-data', chain: 1, asset: 'USDC', function: 'transfer' };
  const rule = { ...payment, allow: [], account: PAYEE, amount: '50000' };
  assert.match(lackOf(rule, { ...payment, to: PAYEE, amount: '9000' })!, /account/);
});
