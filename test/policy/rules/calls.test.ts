// Tests rules for contract calls: risk flags, the paying account, attached coin, arguments, and inner calls
// that match different rules.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import type { DecodedFields, InnerCall } from '#src/policy/content/message-type.js';
import { RISK_FLAG_NAMES } from '#src/policy/content/risk-flags.js';
import type { RuleMessage } from '#src/policy/parts.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { evaluatePolicy, type PolicyEvaluation, type VerifiedApproval } from '#src/policy/rules/rules.js';
import { whyNot } from '#src/signer/daemon/approvals/refusal.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';

const [KEY, SAFE, VAULT, STRANGER] = ['21', '53', '77', '66'].map((byte) => `0x${byte.repeat(20)}`) as [
  string,
  string,
  string,
  string,
];

function policyOf(rules: readonly object[], more: object = {}): ApprovalPolicy {
  const named = rules.map((fields, at) => ({
    name: `rule ${at}`,
    operation: 'sign',
    approvals: 0,
    ...fields,
  }));
  return readApprovalPolicy(JSON.stringify({ ...policyFile(), rules: named, ...more }), 'approvals.json');
}

const judgeBy = (
  policy: ApprovalPolicy,
  messages: readonly RuleMessage[],
  given: VerifiedApproval[] = [],
  spent = { amount: '0', fee: '0' },
): PolicyEvaluation =>
  evaluatePolicy(policy, { from: 'alice', operation: 'sign', messages }, given, {
    now: new Date(),
    spent: (_rule, sum) => (sum === 'fee' ? spent.fee : spent.amount),
  });
const whyNotBy = (...asked: Parameters<typeof judgeBy>): string => whyNot({ judgement: judgeBy(...asked) });

/** Evaluates the messages against one rule. Returns `approved`, or the rule's reasons for refusing. */
function said(rule: object, ...messages: RuleMessage[]): string {
  const { decision, verdicts } = judgeBy(policyOf([rule]), messages);
  return decision === 'approved' ? decision : verdicts[0]!.reasons.join('; ');
}

const FRAME = { chain: 1, fee: '0.01' };
const call = (facts: DecodedFields = {}, more: Partial<RuleMessage> = {}): RuleMessage => ({
  kind: 'ethereum',
  signer: KEY,
  riskFlags: ['calls'],
  facts: { ...FRAME, contract: VAULT, function: 'deposit', value: '0', ...facts },
  ...more,
});
const inner = (facts: DecodedFields, more: Partial<InnerCall> = {}): InnerCall => ({
  facts: { ...FRAME, value: '0', ...facts },
  riskFlags: [],
  ...more,
});
const payment = (amount: string, facts: DecodedFields = {}): InnerCall =>
  inner({ account: SAFE, asset: 'USDC', function: 'transfer', to: [PAYEE], amount, ...facts });
const batch = (...calls: InnerCall[]): RuleMessage => ({
  kind: 'ethereum-typed-data',
  signer: KEY,
  facts: { chain: 1, contract: SAFE, type: 'SafeTx' },
  riskFlags: calls.flatMap(({ riskFlags }) => riskFlags),
  calls,
});
const CALLS = { allow: ['calls'] };
const USDC = { allow: [], chain: 1, account: SAFE, asset: 'USDC', function: 'transfer', to: '@payees' };
const ETHER = { ...USDC, asset: 'ETH' };
const TWO: VerifiedApproval[] = [
  { person: 'ann', console: 'alice' },
  { person: 'bea', console: 'bob' },
];

test('a rule allows a high-risk message only if it lists all of its risk flags', () => {
  for (const name of RISK_FLAG_NAMES) {
    const message = call({}, { riskFlags: [name] });
    const others = RISK_FLAG_NAMES.filter((other) => other !== name);
    assert.equal(said({}, message), `the rule does not allow ${name}`);
    assert.equal(said({ allow: others, contract: VAULT }, message), `the rule does not allow ${name}`);
    assert.equal(said({ allow: name, contract: VAULT }, message), 'approved');
  }
  assert.equal(
    said(CALLS, call({}, { riskFlags: ['calls', 'unread-bytes'] })),
    'the rule does not allow unread-bytes',
  );
});

test('a rule for delegations must name the delegate contract', () => {
  const delegation = call({}, { riskFlags: ['delegations'] });
  assert.equal(
    said({ allow: ['delegations'] }, delegation),
    'the rule does not name the contract of the delegation',
  );
  assert.match(
    said({ allow: ['delegations'], contract: SAFE }, delegation),
    /^the contract 0x77\w+ is not 0x53/,
  );
});

test('a rule without allow sees only the basic decoded fields, and no inner calls', () => {
  const rule = { chain: 1, asset: 'USDC', to: '@payees', amount: '10' };
  const basicFacts = { chain: 1, type: 'TransferWithAuthorization' };
  const facts = { ...basicFacts, asset: 'USDC', to: [PAYEE], amount: '1' };
  const message = { kind: 'ethereum-typed-data', facts, basicFacts };
  const blind = 'the rule needs an allow field to match the fully decoded message';
  assert.equal(said(rule, message), blind);
  assert.equal(said({ ...rule, allow: [] }, message), 'approved');
  assert.equal(said({ ...USDC, allow: undefined }, batch(payment('1'))), blind);
  assert.equal(said({ contract: SAFE, type: 'SafeTx' }, batch(payment('1'))), 'approved');
});

test('a rule must name the paying account if that is not the key itself', () => {
  assert.equal(said(USDC, batch(payment('1'))), 'approved');
  assert.equal(
    said({ ...USDC, account: undefined }, batch(payment('1'))),
    `the account ${SAFE} pays, and the rule names none`,
  );
  assert.equal(
    said(USDC, batch(payment('1', { account: STRANGER }))),
    `the account ${STRANGER} is not ${SAFE}`,
  );
  assert.equal(said({ ...CALLS, account: SAFE }, call()), `the account ${KEY} is not ${SAFE}`);
  for (const account of [KEY, '@own']) assert.equal(said({ ...CALLS, account }, call()), 'approved');
  assert.equal(
    said({ ...USDC, account: '@own' }, batch(payment('1'))),
    `the account ${SAFE} is not the sender's own address`,
  );
});

test('a rule that names a wrapper does not allow the calls inside it', () => {
  const wrapper = { allow: ['calls'], account: SAFE, contract: SAFE };
  assert.match(said(wrapper, batch(payment('1', { contract: VAULT }))), /^the contract 0x77\w+ is not/);
});

test('the calls in a message may match different rules, and each call must match one', () => {
  const policy = policyOf([
    { ...USDC, perDay: '100' },
    { ...ETHER, perDay: '2', feesPerDay: '1' },
  ]);
  const calls = [payment('60'), payment('1.5', { asset: 'ETH', value: '1.5' }), payment('40')];
  const { decision, rules, counts } = judgeBy(policy, [batch(...calls)]);
  assert.deepEqual([decision, rules], ['approved', ['rule 0', 'rule 1']]);
  assert.deepEqual(counts, [
    { rule: 'rule 0', sum: 'amount', amount: '100' },
    { rule: 'rule 1', sum: 'amount', amount: '1.5' },
    { rule: 'rule 1', sum: 'fee', amount: '0.01' },
  ]);
  const stray = judgeBy(policy, [batch(...calls, payment('0', { to: [STRANGER] }))]);
  assert.equal(stray.decision, 'rejected');
  assert.deepEqual(stray.verdicts[0]!.reasons, [
    `call 4: the recipient ${STRANGER} is not on the list payees`,
  ]);
});

test('adds up the amounts of calls that match the same rule', () => {
  const ether = payment('1', { asset: 'ETH', value: '1' });
  for (const limit of ['amount', 'perDay']) {
    const policy = policyOf([{ ...USDC, [limit]: '100' }, ETHER]);
    const { decision, verdicts } = judgeBy(policy, [batch(payment('60'), ether), batch(payment('41'))]);
    assert.equal(decision, 'rejected');
    assert.match(verdicts[0]!.reasons.join(), /^call 1 of message 2: the amount 101 /);
  }
});

test('messages without inner calls must all match the same rule', () => {
  const rules = ['USDC', 'ETH'].map((asset) => ({ allow: [], chain: 1, asset }));
  const messages = ['USDC', 'ETH'].map((asset) => call({ asset, amount: '1' }, { riskFlags: [] }));
  assert.equal(judgeBy(policyOf(rules), messages).decision, 'rejected');
});

test('a rule matches inner calls only if it has allow and matches the requester and the key', () => {
  const message = batch(payment('1'), payment('1', { asset: 'ETH', account: undefined }));
  const own = { ...ETHER, account: undefined };
  assert.equal(judgeBy(policyOf([USDC, own]), [message]).decision, 'approved');
  for (const change of [{ from: 'bob' }, { key: 'other' }, { allow: undefined }])
    assert.equal(judgeBy(policyOf([USDC, { ...own, ...change }]), [message]).decision, 'rejected');
});

test('a batch of calls waits for the approvers of each rule that it needs', () => {
  const policy = policyOf([
    { ...USDC, amount: '10' },
    { ...ETHER, approvals: 2, of: ['ann', 'bea'] },
  ]);
  const messages = [batch(payment('1'), payment('1', { asset: 'ETH' }))];
  const { decision, people, verdicts } = judgeBy(policy, messages, TWO.slice(1));
  assert.deepEqual([decision, people], ['waiting', ['ann']]);
  assert.deepEqual(
    verdicts.map(({ state, reasons }) => `${state} ${reasons.slice(0, 2)}`),
    ['allows only for call 1', 'waits only for call 2,waits for 1 more of ann, bea: ann'],
  );
  assert.deepEqual(judgeBy(policy, messages, TWO).rules, ['rule 0', 'rule 1']);
  // A batch that no approval could make valid is rejected at once, and does not wait for approvers.
  assert.equal(judgeBy(policy, [batch(payment('11'), payment('1', { asset: 'ETH' }))]).decision, 'rejected');
});

test('the decision on a batch of calls does not depend on the order of rules or calls', () => {
  const rules = [
    { ...USDC, to: [PAYEE, STRANGER], amount: '5' },
    { ...USDC, amount: '5' },
  ];
  const calls = [payment('5'), payment('5', { to: [STRANGER] })];
  for (const ordered of [rules, rules.toReversed()])
    for (const each of [calls, calls.toReversed()])
      assert.equal(judgeBy(policyOf(ordered), [batch(...each)]).decision, 'approved');
});

test('counts the fee of a message once, however many calls it has', () => {
  const message = batch(payment('1'), payment('2'));
  assert.equal(said({ ...USDC, fee: '0.01' }, message), 'approved');
  assert.equal(
    said({ ...USDC, fee: '0.01' }, message, message),
    'call 1 of message 2: the fee 0.02 ETH exceeds the limit of 0.01 ETH',
  );
});

test('a daily fee limit includes the fees that were signed earlier', () => {
  const policy = policyOf([{ ...CALLS, chain: 1, feesPerDay: '0.1' }]);
  const after = (fee: string) => judgeBy(policy, [call()], [], { amount: '99', fee });
  assert.deepEqual(after('0.09').counts, [{ rule: 'rule 0', sum: 'fee', amount: '0.01' }]);
  assert.deepEqual(after('0.091').verdicts[0]!.reasons, [
    'the fee 0.01 ETH would make 0.101 ETH in 24 hours, above the limit of 0.1 ETH',
  ]);
});

test('attached coin counts towards the amount in a rule for the native coin', () => {
  const rule = { ...CALLS, chain: 1, asset: 'ETH', function: 'deposit', amount: '1' };
  assert.equal(said(rule, call({ asset: 'ETH', amount: '1', value: '1' })), 'approved');
  assert.equal(
    said(rule, call({ asset: 'ETH', amount: '0.1', value: '900' })),
    'the amount 900 ETH exceeds the limit of 1 ETH',
  );
});

test('attaching one wei does not turn an arbitrary contract call into a payment', () => {
  const rule = { ...CALLS, chain: 1, asset: 'ETH', amount: '1' };
  assert.match(said(rule, call({ value: '0.000000000000000001' })), /^the asset is not known/);
  assert.match(said({ ...rule, contract: VAULT }, call({ value: '1' })), /^the asset is not known/);
  assert.match(
    said({ ...rule, contract: VAULT }, call({ asset: 'USDC', amount: '0', value: '1' })),
    /^the asset USDC is not ETH/,
  );
});

test('a rule for a token allows attached coin only up to its value', () => {
  const rule = { ...CALLS, chain: 1, asset: 'USDC', function: 'deposit', amount: '10' };
  const message = call({ asset: 'USDC', amount: '1', value: '2' });
  assert.equal(said(rule, message), 'the call has coin attached beside USDC, and the rule has no value');
  assert.equal(said({ ...rule, value: '1' }, message), 'the attached coin 2 ETH exceeds the limit of 1 ETH');
  assert.equal(said({ ...rule, value: '2' }, message), 'approved');
  assert.equal(said({ ...rule, any: 'value' }, message), 'approved');
});

test('counts attached coin once if several calls share it', () => {
  const rule = { ...CALLS, value: '1' };
  const paying = (purse?: number): InnerCall => inner({ value: '1' }, { purse });
  assert.equal(said(rule, batch(paying(1), paying(1))), 'approved');
  for (const messages of [
    [batch(paying(1), paying(2))],
    [batch(paying(), paying())],
    [batch(paying(1)), batch(paying(1))],
  ])
    assert.match(said(rule, ...messages), /: the attached coin 2 ETH exceeds the limit of 1 ETH$/);
});

test("arguments must have one of the rule's values, or lie in its range", () => {
  const by = (wanted: object, given: DecodedFields['arguments'], facts: DecodedFields = {}): string =>
    said({ ...CALLS, account: facts.account, arguments: wanted }, call({ arguments: given, ...facts }));
  const swap = { receiver: '@own', minOut: { min: '1' } };
  assert.equal(by(swap, { receiver: [KEY], minOut: ['1'] }), 'approved');
  assert.equal(by(swap, { 'params.receiver': [KEY], 'params.minOut': ['7'] }), 'approved');
  assert.equal(
    by(swap, { receiver: [STRANGER], minOut: ['1'] }),
    `the argument receiver ${STRANGER} is not the sender's own address`,
  );
  assert.equal(by(swap, { receiver: [KEY], minOut: ['0'] }), 'the argument minOut 0 is below 1');
  assert.equal(by(swap, { receiver: [KEY], minOut: ['x'] }), 'the argument minOut x is not an integer');
  assert.equal(
    by(swap, { receiver: [], thereceiver: [KEY] }),
    'there is no argument receiver; there is no argument minOut',
  );
  assert.equal(by({ constructor: 'x' }, {}), 'there is no argument constructor');
  assert.equal(
    by({ tick: { min: -5, max: 5 } }, { tick: ['-5', '5', '6'] }),
    'the argument tick 6 is above 5',
  );
  assert.equal(
    by({ to: '@payees' }, { 'a.to': [PAYEE], 'b.to': [KEY] }),
    `the argument to ${KEY} is not on the list payees`,
  );
  const plain = { fee: [500, '3000'], on: true, to: PAYEE.toLowerCase(), id: '0xAB', memo: '' };
  assert.equal(by(plain, { fee: ['500'], on: ['true'], to: [PAYEE], id: ['0xab'], memo: [''] }), 'approved');
  assert.equal(by({ memo: 'Rent' }, { memo: ['rent'] }), 'the argument memo rent is not Rent');
  assert.equal(by({ _threshold: 2, to: KEY }, { threshold: ['2'], _to: [KEY] }), 'approved');
  assert.equal(by({ 'setup._owners': KEY }, { 'setup.owners': [KEY] }), 'approved');
  assert.equal(by({ to: KEY }, { to: [KEY], _to: [STRANGER] }), 'approved');
  assert.match(by({ _to: KEY }, { to: [KEY], 'order._to': [STRANGER] }), /^the argument _to 0x66/);
  assert.match(by({ amount: { max: 1 } }, { amount: ['1'], 'permitted.amount': ['9'] }), /9 is above 1/);
  // If a Safe pays, `@own` means the Safe and not the key.
  assert.equal(by({ receiver: '@own' }, { receiver: [SAFE] }, { account: SAFE }), 'approved');
  assert.match(
    by({ receiver: '@own' }, { receiver: [KEY] }, { account: SAFE }),
    /is not the sender's own address/,
  );
});

test('a list named own overrides the built-in meaning of @own', () => {
  const policy = policyOf([{ ...CALLS, to: '@own' }], { lists: { own: [PAYEE] } });
  assert.deepEqual(
    [PAYEE, KEY].map((to) => judgeBy(policy, [call({ to: [to] })]).decision),
    ['approved', 'rejected'],
  );
  assert.equal(said({ ...CALLS, to: '@own' }, call({ to: [KEY] })), 'approved');
});

test('rules can restrict the code hash of a new contract and the domain of a sign-in message', () => {
  const [hash, other] = [`0x${'ab'.repeat(32)}`, `0x${'ac'.repeat(32)}`];
  const rule = { ...CALLS, codeHash: hash.replaceAll('ab', 'AB') };
  assert.equal(said(rule, call({ codeHash: hash })), 'approved');
  assert.match(said(rule, call({ codeHash: other })), /^the hash of the code 0xacac/);
  const login = (domain: string): RuleMessage => ({ kind: 'ethereum-message', facts: { domain } });
  assert.equal(said({ domain: '*.example.com' }, login('App.Example.com')), 'approved');
  assert.equal(
    said({ domain: 'example.com' }, login('example.com.evil.org')),
    'the site example.com.evil.org is not example.com',
  );
});

test('path must match every key that signs or receives change', () => {
  const by = (path: string | string[], inputs: number[][], change: number[][] = []): string =>
    said({ path }, { kind: 'bitcoin', facts: {}, digests: inputs.map((each) => ({ path: each })), change });
  assert.equal(
    by(
      '7/*',
      [
        [7, 0],
        [7, 0, 5],
      ],
      [[7, 1, 2]],
    ),
    'approved',
  );
  assert.equal(
    by('7/*', [
      [7, 0],
      [8, 0],
    ]),
    'the path 8/0 is not 7/*',
  );
  assert.equal(by('7/*', [[7, 0]], [[]]), 'the path m is not 7/*');
  assert.equal(by('7/*', [[7]]), 'the path 7 is not 7/*');
  assert.equal(by('7/*', [[70, 1]]), 'the path 70/1 is not 7/*');
  assert.equal(by('*/0', [[7, 0, 1]]), 'the path 7/0/1 is not */0');
  assert.equal(by(['m', '*/0'], [[], [3, 0]]), 'approved');
  assert.equal(by('*', [], [[1]]), 'the path is not known');
});

test('reports invalid conditions on calls with their field', () => {
  const mistyped = PAYEE.replace('A0b', 'a0b');
  for (const [rule, message] of [
    [{ allow: ['call'] }, /allow\[0\] is "call"/],
    [{ function: 'deposit' }, /function has "deposit", and the rule has no allow/],
    [{ ...CALLS, function: 'deposit(uint256)' }, /is not the name of a function/],
    [{ feesPerDay: '1' }, /feesPerDay requires asset/],
    [{ chain: 59144, asset: 'ETH' }, /"ETH" is not known on chain 59144/],
    [{ path: "7'/*" }, /path\[0\] "7'\/\*" is not a path/],
    [{ codeHash: '0xab' }, /is not a hash/],
    [{ account: 'safe' }, /account has "safe", which is not an address/],
    [{ user: '@own' }, /user names "@own", which is not in lists/],
    [{ arguments: { to: '@nobody' } }, /arguments names "@nobody", which is not in lists/],
    [{ arguments: { to: mistyped } }, /arguments "0xa0b\w+" has a wrong checksum/],
    [{ arguments: { 'to[0]': '1' } }, /is not the name of an argument/],
    [{ arguments: { n: {} } }, /arguments\.n \{\} is empty/],
    [{ arguments: { n: { min: '0.5' } } }, /arguments\.n\.min "0.5" is not an integer/],
    [{ arguments: { n: { min: 2, max: 1 } } }, /has a min above its max/],
    [{ arguments: { n: { least: '1' } } }, /arguments\.n\.least is not a known field/],
    [{ arguments: { n: 1e30 } }, /arguments\.n\[0\] is 1e\+30/],
    [{ operation: 'refresh', ...CALLS }, /allow is about what is signed/],
  ] as const)
    assert.throws(() => policyOf([rule]), { code: 'CONFIG', message }, JSON.stringify(rule));
});

test('rules can limit the native coin of a listed chain, and Bitcoin test coins', () => {
  const chains = [{ chain: 59144, name: 'Linea', coin: 'ETH' }];
  const policy = policyOf(
    [{ ...CALLS, chain: 59144, asset: 'ETH', contract: VAULT, amount: '1' }, { asset: 'tBTC' }],
    { chains },
  );
  const decided = (message: RuleMessage): string => judgeBy(policy, [message]).decision;
  assert.deepEqual(
    ['1', '2'].map((value) => decided(call({ chain: 59144, asset: 'ETH', amount: '0', value }))),
    ['approved', 'rejected'],
  );
  assert.deepEqual(
    ['tBTC', 'BTC'].map((asset) => decided({ kind: 'bitcoin', facts: { asset } })),
    ['approved', 'rejected'],
  );
});

test('policy tests can describe calls, paths and fees', () => {
  const rule = { ...CALLS, chain: 1, path: '7/*', arguments: { receiver: '@own' }, feesPerDay: '1' };
  const request = {
    ...{ operation: 'sign', from: 'alice', kind: 'ethereum', chain: 1, fee: '0.5' },
    ...{ grave: ['calls'], path: '7/0', signer: KEY, arguments: { receiver: KEY } },
  };
  const refused = [{ grave: 'self-calls' }, { path: '8/0' }, { signer: SAFE }, { account: SAFE }];
  const tests = [
    { request, expect: 'approved' },
    { request, feesSpent: '0.6', expect: 'rejected' },
    ...refused.map((change) => ({ request: { ...request, ...change }, expect: 'rejected' })),
  ].map((each, at) => ({ name: `test ${at}`, ...each }));
  assert.equal(policyOf([rule], { tests }).tests.length, 6);
  assert.throws(() => policyOf([rule], { tests: [{ ...tests[1], expect: 'approved' }] }), /expects approved/);
});

test('warns about rules for calls that can match nothing or allow too much', () => {
  const warned = (rule: object): string =>
    [...warningsOf(policyOf([{ approvals: 2, ...rule }]))].filter((each) => each.startsWith('"')).join('\n');
  assert.equal(warned({ ...CALLS, contract: VAULT, to: '@own', arguments: { n: { min: 1 } } }), '');
  assert.equal(warned({ asset: 'tBTC', amount: '1', feesPerDay: '1' }), '');
  assert.match(warned({ account: SAFE }), /sees no calls of other accounts: add allow/);
  assert.match(warned({ kind: 'ethereum', contract: VAULT }), /sees no contract of a transaction/);
  assert.match(warned({ ...CALLS, codeHash: `0x${'ab'.repeat(32)}` }), /add deployments to allow/);
  assert.match(warned({ allow: ['delegations'] }), /allows no delegation/);
  assert.match(warned({ allow: ['self-calls'], approvals: 0 }), /allows self-calls without human approval/);
  assert.match(
    warned({ ...USDC, value: '1', perDay: '5', approvals: 0 }),
    /attaches coin without human approval or a daily limit/,
  );
});

test('reports a rule for calls as redundant only if another rule allows at least as much', () => {
  const isUseless = (narrow: object, wide: object): boolean =>
    [
      ...warningsOf(
        policyOf([
          { ...narrow, approvals: 2 },
          { ...wide, approvals: 1 },
        ]),
      ),
    ].some((each) => each.startsWith('"rule 0" is redundant'));
  const range = (min: number) => ({ ...CALLS, arguments: { n: { min } } });
  assert.deepEqual([isUseless(range(2), range(1)), isUseless(range(1), range(2))], [true, false]);
  assert.deepEqual([isUseless({}, CALLS), isUseless(CALLS, {})], [true, false]);
  assert.equal(isUseless({ ...CALLS, account: SAFE }, CALLS), false);
  assert.equal(isUseless({ allow: ['delegations'], contract: VAULT }, { allow: ['delegations'] }), false);
});

test("a denial first names the rule for the request's contract, even if other rules fail fewer conditions", () => {
  const policy = policyOf([
    { operation: 'refresh' },
    { ...CALLS, contract: SAFE },
    { ...CALLS, contract: VAULT, value: '1', arguments: { to: '@own' } },
  ]);
  assert.match(
    whyNotBy(policy, [call({ value: '2' })]),
    /^the attached coin 2 ETH exceeds the limit of 1 ETH \(closest rule "rule 2"\)$/,
  );
  assert.equal(
    whyNotBy(policyOf([{ operation: 'refresh' }]), [call()]),
    'no rule covers this operation and key',
  );
});

test('a denial omits rules for other keys, and names rules for other message types only if none is closer', () => {
  const others = [
    { ...CALLS, kind: 'text' },
    { ...CALLS, key: 'other' },
  ];
  const named = (rules: object[]) => whyNotBy(policyOf(rules), [call()]).match(/rule \d/g);
  assert.deepEqual(named([...others, { ...CALLS, contract: SAFE }]), ['rule 2']);
  assert.deepEqual(named(others), ['rule 0']);
});

test('a policy test can use @own without giving a signer', () => {
  const rule = { ...CALLS, account: ['@own', SAFE], arguments: { receiver: '@own' } };
  const example = (receiver: string, expect: string) => ({
    name: expect,
    request: { operation: 'sign', from: 'alice', kind: 'ethereum', ...call().facts, arguments: { receiver } },
    expect,
  });
  const tests = [example('@own', 'approved'), example(STRANGER, 'rejected')];
  assert.equal(policyOf([rule], { tests }).tests.length, 2);
});

test("looks up each rule's spend total once, however many calls a request has", () => {
  const rule = { allow: [], account: SAFE, chain: 1, asset: 'USDC', perDay: '10' };
  const messages = [batch(...Array.from({ length: 20 }, () => payment('1')))];
  const asked: string[] = [];
  const { rules } = evaluatePolicy(
    policyOf([rule, rule]),
    { from: 'alice', operation: 'sign', messages },
    [],
    {
      now: new Date(),
      spent: (name) => {
        asked.push(name);
        return '0';
      },
    },
  );
  assert.deepEqual(
    [rules, asked],
    [
      ['rule 0', 'rule 1'],
      ['rule 0', 'rule 1'],
    ],
  );
});

test("a denial first names the rule for the contract, and says what the contract's entry lacks", () => {
  const limited = { chain: 1, asset: 'USDC', perDay: '1' };
  const policy = policyOf([
    { allow: ['deployments'] },
    { ...CALLS, ...limited, contract: VAULT, to: '@payees' },
  ]);
  assert.match(
    whyNotBy(policy, [call()]),
    /^the asset is not known: the entry of deposit in contracts names none \(closest rule "rule 1"\)$/,
  );
  assert.equal(
    said({ ...CALLS, ...limited }, call({ asset: 'ETH', amount: '5' })),
    'the asset ETH is not USDC',
  );
});

test('a rule can allow every new contract, and nothing else', () => {
  const rule = { allow: ['deployments'], codeHash: '*' };
  assert.equal(
    said(rule, call({ codeHash: `0x${'ab'.repeat(32)}` }, { riskFlags: ['deployments'] })),
    'approved',
  );
  assert.equal(said(rule, call({ asset: 'USDC' }, { riskFlags: [] })), 'the hash of the code is not known');
  const warned = (fields: object): string => [...warningsOf(policyOf([fields]))].join('\n');
  assert.doesNotMatch(warned(rule), /everything be signed/);
});

test('warns about conditions that no contract entry can satisfy', () => {
  const functions = [
    'function swap((uint256 amountIn, address _to)[] orders)',
    { abi: 'function pay(uint256 sum, address payee)', asset: 'USDC', amount: 'sum', to: 'payee' },
  ];
  const contracts = [{ chain: 1, address: VAULT, name: 'Vault', functions }];
  const warned = (rule: object): string =>
    [...warningsOf(policyOf([{ ...CALLS, chain: 1, contract: VAULT, approvals: 2, ...rule }], { contracts }))]
      .filter((each) => each.startsWith('"rule 0" names'))
      .join('\n');
  for (const sound of [
    { function: 'pay', asset: 'USDC', to: '@payees', arguments: { sum: { min: 1 } } },
    { function: 'swap', asset: 'ETH', arguments: { to: '@own', 'orders.amountIn': '1' } },
    { function: ['swap', 'safeTransferFrom'], to: '@payees' },
    { asset: 'USDC' },
  ])
    assert.equal(warned(sound), '', JSON.stringify(sound));
  assert.match(warned({ function: 'Swap' }), /names the function Swap, which none of its contracts lists/);
  assert.match(warned({ function: 'swap', contract: SAFE }), /names the function swap/);
  assert.match(
    warned({ function: 'swap', arguments: { recipient: '@own' } }),
    /names the argument recipient/,
  );
  assert.match(warned({ function: 'swap', asset: 'USDC' }), /names an asset, and no entry/);
  assert.match(warned({ function: 'swap', to: '@payees' }), /names recipients, and no entry/);
});
