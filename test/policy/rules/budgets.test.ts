// Tests what budgets count, which rule is charged, and the names of payees in rules.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evaluateTest } from '#src/policy/authoring/samples.js';
import type { DecodedFields, DecodedMessage } from '#src/policy/content/message-type.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { RuleMessage } from '#src/policy/parts.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { guardedNames } from '#src/policy/rules/key-names.js';
import { evaluatePolicy, expectedCounts, type PolicyEvaluation } from '#src/policy/rules/rules.js';
import { type RecordedRequest, unmetConditions } from '#src/signer/approvals/audit/recorded-conditions.js';
import type { ReplacementGroup } from '#src/signer/approvals/spending/replacements.js';
import { policyRefusal } from '#src/signer/daemon/approvals/refusal.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { OwnTotals } from '../../support/approvals/spending.js';
import {
  BOB,
  CONTEXT,
  ETHER,
  ether,
  exec,
  multicall,
  multiSend,
  ROUTER,
  readSent,
  readTyped,
  SAFE,
  STRANGER,
  safeTx,
  swap,
  USDC,
  usdc,
} from '../../support/input/wrapped-calls.js';

const NOW = new Date('2026-03-02T10:00:00Z');
const ANYTHING = { name: 'anything', allow: ['calls', 'delegatecalls'], account: '*' };
const ETH = { chain: 1, asset: 'ETH' };
const DOLLARS = [
  { chain: 1, asset: 'USDC' },
  { chain: 8453, asset: 'USDC' },
];
const ACME = { address: BOB, name: 'Acme Ltd' };

function policyOf(budgets: object[], rules: object[] = [ANYTHING], more: object = {}): ApprovalPolicy {
  const file = {
    ...policyFile(),
    tokens: [1, 8453].map((chain) => ({ ...CONTEXT.tokens[0], chain })),
    lists: { payees: [ACME] },
    rules: rules.map((rule) => ({ operation: 'sign', approvals: 0, ...rule })),
    budgets: budgets.map((budget) => ({ name: 'cap', assets: [ETH], perMonth: '3', ...budget })),
    ...more,
  };
  return parseApprovalPolicy(JSON.stringify(file), 'it');
}

const paying = (amount: string, more: DecodedFields = {}, nonce?: string): RuleMessage => ({
  kind: 'ethereum',
  signer: SAFE,
  consumes: nonce === undefined ? undefined : [nonce],
  facts: { ...ETH, function: 'transfer', to: [BOB], amount, fee: '0.001', ...more },
});

class Party {
  readonly #groups = new Map<string, ReplacementGroup | string>();
  readonly totals = new OwnTotals(folderInMemory(), undefined, {
    get: (key) => this.#groups.get(key),
    put: (key, value) => void this.#groups.set(key, structuredClone(value)),
    delete: (key) => void this.#groups.delete(key),
    keys: () => [...this.#groups.keys()],
  });
  now = NOW;
  keyName = 'treasury';
  #requests = 0;

  constructor(public policy: ApprovalPolicy) {}

  judge(...messages: RuleMessage[]): PolicyEvaluation {
    const { policy, now, totals, keyName } = this;
    return evaluatePolicy(policy, { from: 'alice', operation: 'sign', keyName, messages }, [], {
      now,
      spent: (name, kind, period) => totals.spent(policy, name, now, kind, { period }),
      replaced: totals.spending.replacedBy(policy, messages, now.getTime()),
    });
  }

  /** Returns the rules that are charged, or the cause of the denial. */
  sign(...messages: RuleMessage[]): string {
    const judged = this.judge(...messages);
    if (judged.decision !== 'approved') return policyRefusal(judged).cause;
    const id = String(++this.#requests);
    const counts = judged.counts.map((count) => ({
      ...count,
      id,
      signedFee: messages[count.message ?? 0]!.signedFee,
    }));
    assert.ok(this.totals.allows(this.policy, counts, this.now));
    this.totals.count(this.policy, counts, this.now).recorded();
    return judged.rules.join();
  }

  used(name = 'cap'): string {
    return this.totals.spent(this.policy, name, this.now, 'budget', { period: 'month' });
  }
}

/** Returns what a budget counts for a decoded message. */
function usedBy(budget: object, decoded: DecodedMessage): string {
  const party = new Party(policyOf([{ perMonth: '1000', ...budget }]));
  assert.equal(party.sign({ kind: 'ethereum', ...decoded }), 'anything');
  return party.used();
}

test('a budget caps what all rules together allow, until its month ends', () => {
  const rules = [
    { name: 'cap', ...ETH, perDay: '2' },
    { name: 'monthly', ...ETH, perMonth: '3' },
  ];
  const party = new Party(policyOf([{ monthZone: 'Asia/Tokyo' }], rules));
  assert.equal(party.sign(paying('1.9')), 'cap');
  assert.equal(party.sign(paying('2.9')), `Over this month's budget "cap": 1.1 ETH left`);
  assert.equal(party.sign(paying('0.6'), paying('0.6')), `Over this month's budget "cap": 1.1 ETH left`);
  assert.equal(party.sign(paying('1.1')), 'monthly');
  assert.equal(party.totals.spent(party.policy, 'cap', NOW), '1.9');
  party.now = new Date('2026-03-31T14:59:00Z');
  assert.match(party.sign(paying('0.1')), /0 ETH left/);
  party.now = new Date('2026-03-31T15:00:00Z');
  assert.equal(party.sign(paying('1.9')), 'cap');
});

test('a budget allows nothing by itself, and denies before approvers are asked', () => {
  assert.equal(new Party(policyOf([{}], [])).sign(paying('1')), 'no rule covers this operation and key');
  const party = new Party(policyOf([{}, { name: 'tight', perDay: '2' }], [{ name: 'people', approvals: 2 }]));
  const waiting = party.judge(paying('2'));
  assert.equal(waiting.decision, 'waiting');
  const request = { from: 'alice', operation: 'sign', messages: [paying('2')] };
  assert.deepEqual(
    expectedCounts(party.policy, request, waiting).map(({ rule, amount }) => `${rule} ${amount}`),
    ['cap 2', 'tight 2'],
  );
  const { decision, people, verdicts } = party.judge(paying('4'));
  assert.deepEqual([decision, people, verdicts[0]!.state], ['rejected', [], 'refuses']);
  assert.equal(party.sign(paying('4')), `Over today's budget "tight": 2 ETH left`);
});

test('a budget adds its assets at face value, and a total belongs to a name and an asset', () => {
  const party = new Party(policyOf([{ assets: DOLLARS, perMonth: '100' }]));
  for (const facts of [...DOLLARS, ETH, { chain: 10, asset: 'USDC' }]) party.sign(paying('40', facts));
  assert.equal(party.sign(paying('21', DOLLARS[1])), `Over this month's budget "cap": 20 USDC left`);
  const usedUnder = (budget: object, name?: string): string => {
    party.policy = policyOf([{ assets: DOLLARS, ...budget }]);
    return party.used(name);
  };
  assert.equal(usedUnder({ assets: DOLLARS.slice(1) }), '40');
  assert.equal(usedUnder({ name: 'new' }, 'new'), '0');
  assert.equal(usedUnder({ name: 'new', totals: 'cap' }, 'new'), '80');
});

test('a budget counts inner calls, allowances and attached coin, but no fees', async () => {
  const batch = multiSend(ether(1n), usdc(5n), ether(2n, STRANGER), { ...swap(), value: 4n * ETHER });
  for (const decoded of [await readSent(exec(batch)), await readTyped(safeTx(batch))]) {
    assert.equal(usedBy({}, decoded), '7');
    assert.equal(usedBy({ assets: DOLLARS }, decoded), '5');
    assert.equal(usedBy({ to: 'Acme Ltd' }, decoded), '5');
    assert.equal(usedBy({ to: ROUTER }, decoded), '4');
  }
  assert.equal(usedBy({}, await readSent({ ...multicall(swap(), swap()), value: ETHER })), '1');
  assert.equal(usedBy({}, await readSent({ data: '0x6001', value: 0n }).then(withoutRisks)), '0');
  assert.equal(usedBy({}, await readSent({ data: '0x6001', value: ETHER }).then(withoutRisks)), '1');
  const approval = `0x095ea7b3${usdc(9n).data!.slice(10)}` as const;
  assert.equal(usedBy({ assets: DOLLARS }, await readSent({ to: USDC, data: approval })), '9');
});

const withoutRisks = (decoded: DecodedMessage): DecodedMessage => ({ ...decoded, riskFlags: [] });

test('a budget sees the calls that a rule without `allow` does not see', async () => {
  const party = new Party(policyOf([{}], [{ name: 'safe', type: 'SafeTx' }]));
  const signing = async (amount: bigint, domain?: object): Promise<string> =>
    party.sign({ kind: 'ethereum-typed-data', ...(await readTyped(safeTx(ether(amount), domain))) });
  assert.equal(await signing(2n), 'safe');
  assert.match(await signing(2n), /1 ETH left/);
  assert.match(await signing(2n, { verifyingContract: SAFE }), /1 ETH left/, 'an old Safe names no chain');
});

test('one matching recipient counts the whole amount, also on hold, and so does an unknown one', async () => {
  const lists = { payees: [{ ...ACME, notBefore: '2099-01-01T00:00:00Z' }] };
  for (const to of ['Acme Ltd', '@payees', BOB]) {
    const party = new Party(policyOf([{ to }], undefined, { lists }));
    party.sign(paying('9', { to: [STRANGER] }), paying('2', { to: [STRANGER, BOB] }));
    assert.equal(party.used(), '2', to);
  }
  assert.equal(usedBy({ to: BOB }, await readSent({ ...swap(STRANGER), value: ETHER })), '1');
  assert.match(new Party(policyOf([{ to: BOB }])).sign(paying('4', { to: undefined })), /3 ETH left/);
});

test('an unknown amount is denied, unless it takes a payment back', () => {
  const party = new Party(policyOf([{ assets: DOLLARS }]));
  const unknown = { asset: 'USDC', amount: undefined };
  assert.equal(party.sign(paying('', unknown)), 'the budget "cap" cannot count the amount');
  const revocation = { ...unknown, type: 'CancelAuthorization', function: 'cancelAuthorization' };
  assert.equal(party.sign(paying('', revocation)), 'anything');
});

test('`key` narrows a budget, and its names are guarded like those of a rule', () => {
  const party = new Party(policyOf([{ key: 'payroll' }]));
  assert.equal(party.sign(paying('4')), 'anything');
  party.keyName = 'payroll';
  assert.match(party.sign(paying('4')), /3 ETH left/);
  assert.deepEqual(guardedNames(party.policy, party.policy.rules[0]!, ['payroll', 'other']), ['payroll']);
});

test('a limit or budget that is lowered or used up judges only what raises its total', () => {
  const rule = { name: 'pay', ...ETH, perDay: '3' };
  const party = new Party(policyOf([{}], [rule]));
  assert.equal(party.sign(paying('2', {}, 'a'), paying('3', {}, 'a')), 'pay');
  party.policy = policyOf([{ perMonth: '1' }], [{ ...rule, perDay: '1' }]);
  for (const amount of ['3', '0']) assert.equal(party.sign(paying(amount, {}, 'a')), 'pay');
  assert.equal(party.sign({ ...paying('3', {}, 'a'), signedFee: '0.0001' }), 'pay');
  assert.equal(party.sign(paying('0', {}, 'b')), 'pay');
  assert.equal(party.sign(paying('3.1', {}, 'a')), "Over today's limit: 0 ETH left");
  assert.equal(party.used(), '3');
});

test('a speed-up adds nothing elsewhere, but needs approvers if only they could allow its payment', () => {
  const rules = [
    { name: 'small', ...ETH, perDay: '1' },
    { name: 'large', ...ETH, perDay: '2', approvals: 2 },
  ];
  const party = new Party(policyOf([{ perMonth: '1' }], rules));
  party.sign(paying('1'));
  const speedUp = (amount: string): RuleMessage => ({ ...paying(amount, {}, amount), signedFee: '0.0001' });
  assert.equal(party.sign(speedUp('1')), 'small');
  assert.equal(party.judge(speedUp('5')).decision, 'waiting');
  assert.equal(party.used(), '1');
});

test('a small payment with the same nonce does not let its rule speed up a large one', () => {
  const policyWith = (perDay: string) =>
    policyOf(
      [],
      [
        { name: 'small', ...ETH, perDay, perMonth: '10' },
        { name: 'large', ...ETH, approvals: 2 },
      ],
    );
  const speedUp = (amount: string): RuleMessage => ({ ...paying(amount, {}, '7'), signedFee: '0.0001' });
  const party = new Party(policyWith('1'));
  assert.equal(party.sign(paying('0.4', {}, '7')), 'small');
  assert.equal(party.judge(speedUp('3')).decision, 'waiting');
  party.policy = policyWith('0.1');
  assert.equal(party.sign(speedUp('0.4')), 'small');
  party.policy = policyWith('1');
  party.now = new Date('2026-03-03T11:00:00Z');
  assert.equal(party.judge(speedUp('1.2')).decision, 'waiting');
});

test('a speed-up is measured like its payment, with all inner calls and the attached coin', async () => {
  const small = { ...ANYTHING, ...ETH, name: 'small', perDay: '1' };
  const speedUp = (message: RuleMessage): RuleMessage => ({
    ...message,
    consumes: ['7'],
    signedFee: '0.0001',
  });
  const batch = {
    kind: 'ethereum',
    ...(await readSent(exec(multiSend(ether(1n), ether(1n))))),
    consumes: ['7'],
  };
  const party = new Party(policyOf([], [small, { ...ANYTHING, approvals: 2 }]));
  for (const message of [batch, paying('0.1', { value: '5' })])
    assert.equal(party.judge(speedUp(message)).decision, 'waiting');

  const withTwoRules = new Party(policyOf([], [small, { ...small, name: 'spare' }]));
  const signedByOthers = { ...speedUp(batch), consumes: ['8'] };
  for (const message of [batch, speedUp(batch), signedByOthers])
    assert.equal(withTwoRules.sign(message), 'small,spare');
});

test('the narrowest rule is charged, and then the first by name, also for inner calls', async () => {
  const lists = { payees: [ACME, STRANGER] };
  const batch = { kind: 'ethereum', ...(await readSent(exec(multiSend(ether(1n), usdc(1n))))) };
  const chargedOf = (...conditions: object[]): string => {
    const rules = conditions.map((each, at) => ({
      ...ANYTHING,
      ...ETH,
      perDay: '9',
      name: 'abc'[at],
      ...each,
    }));
    const tokens = { ...ANYTHING, name: 'tokens', ...DOLLARS[0] };
    const charged = [rules, rules.toReversed()].flatMap((each) => {
      const party = new Party(policyOf([], [...each, tokens], { lists }));
      return [party.sign(paying('1')), party.sign(batch).replace(/,?tokens,?/, '')];
    });
    return [...new Set(charged)].join();
  };
  assert.equal(chargedOf({}, {}), 'a');
  assert.equal(chargedOf({}, { to: '@payees' }, { to: 'Acme Ltd' }), 'c');
  assert.equal(chargedOf({ to: '@payees', amount: '1' }, { to: BOB.toLowerCase(), amount: '5' }), 'b');
  assert.equal(chargedOf({ amount: '5' }, { amount: '1', perDay: '99' }), 'b');
  assert.equal(chargedOf({}, { from: 'alice' }, { to: BOB }), 'b');
  assert.equal(chargedOf({ to: BOB }, { perDay: undefined }), 'b');
});

test("a payee's name stands for all its addresses, and keeps their holds", () => {
  const name = 'Müller & Söhne';
  const lists = {
    payees: [{ address: BOB, name }, STRANGER],
    new: [{ address: ROUTER, name, notBefore: '2026-03-03T00:00:00Z' }],
  };
  const request = { operation: 'sign', from: 'alice', kind: 'ethereum', to: name };
  const tests = [{ name: 'sample', request, expect: 'approved' }];
  const party = new Party(policyOf([], [{ name: 'pay', to: [name] }], { lists, tests }));
  const causes = (): string[] => [BOB, ROUTER, STRANGER].map((to) => party.sign(paying('1', { to: [to] })));
  assert.match(causes().join('; '), /^pay; the recipient \w+ is on hold .*; the recipient \w+ is not /);
  party.now = new Date('2026-03-03T00:00:00Z');
  assert.match(causes().join('; '), /^pay; pay; the recipient \w+ is not /);
  assert.equal(evaluateTest(party.policy, party.policy.tests[0]!).decision, 'approved');
});

test('a denial begins with how much the nearest limit allows', () => {
  const rule = {
    name: 'pay',
    ...ETH,
    amount: '2',
    perDay: '3',
    perMonth: '2.5',
    fee: '0.1',
    feesPerDay: '0.1',
  };
  const party = new Party(policyOf([], [rule]));
  party.sign(paying('1.5'));
  const causes = [['3'], ['1.6'], ['1.1'], ['1', '0.2'], ['1', '0.1']].map(([amount, fee = '0']) =>
    party.sign(paying(amount!, { fee })),
  );
  assert.deepEqual(causes, [
    'the amount 3 ETH exceeds the limit of 2 ETH',
    "Over today's limit: 1.5 ETH left",
    "Over this month's limit: 1 ETH left",
    'the fee 0.2 ETH exceeds the limit of 0.1 ETH',
    "Over today's limit for fees: 0.099 ETH left",
  ]);
});

test('a denial names the room that a smaller request would find, in any order of the rules', () => {
  const rules = ['1', '2'].map((perDay) => ({ name: perDay, ...ETH, perDay }));
  for (const each of [rules, rules.toReversed()]) {
    assert.equal(new Party(policyOf([{}], each)).sign(paying('4')), "Over today's limit: 2 ETH left");
    assert.match(
      new Party(policyOf([{ perMonth: '1.5' }], each)).sign(paying('4')),
      /budget "cap": 1.5 ETH left/,
    );
  }
});

test('the audit of a log accepts a replacement above a lowered limit', () => {
  const policy = policyOf([], [{ name: 'pay', ...ETH, perDay: '1' }]);
  const unmet = (format: number): number => {
    const request = { from: 'alice', operation: 'sign', items: ['ethereum 0 0'] };
    const recorded = { format, request, read: { facts: [paying('5').facts] } } as unknown as RecordedRequest;
    return unmetConditions(policy.rules, policy, recorded, 0).length;
  };
  assert.deepEqual([6, 7].map(unmet), [1, 0]);
});

test('a list that is called `to` cannot hide a look-alike character', () => {
  assert.throws(() => policyOf([], [], { lists: { to: ['\u0430dmin'] } }), /has the character/);
});

test('a budget that would limit nothing, or totals that would be shared, make the policy invalid', () => {
  const limited = { ...ETH, perDay: '1' };
  const cases: [RegExp, object[], object[]?][] = [
    [/budgets\[0\] has no limit/, [{ perMonth: undefined }]],
    [
      /budgets\[0\]\.assets\[0\]\.asset "USDT" is not known on chain 1/,
      [{ assets: [{ ...ETH, asset: 'USDT' }] }],
    ],
    [/"ETH" requires chain/, [{ assets: [{ asset: 'ETH' }] }]],
    [/has "ETH" twice/, [{ assets: [ETH, ETH] }]],
    [/to has "acme", which is not an address or the name of a payee.*write "Acme Ltd"/, [{ to: 'acme' }]],
    [/to names "@own", which is not in lists/, [{ to: '@own' }]],
    [/budgets\[0\]\.to.*checksum/, [{ to: `0xA${'a'.repeat(39)}` }]],
    [/monthZone requires perMonth/, [{ perMonth: undefined, perDay: '1', monthZone: 'UTC' }]],
    [/the name of another budget/, [{}, {}]],
    [/budgets\[1\] would share the totals "cap"/, [{}, { name: 'b', totals: 'cap' }]],
    [
      /rules\[1\] would share the totals "b"/,
      [],
      [
        { name: 'a', totals: 'b', ...limited },
        { name: 'b', ...limited },
      ],
    ],
    [/rules\[0\]\.totals requires a limit/, [], [{ name: 'a', totals: 'b' }]],
    [/rules\[0\]\.to has "Acme"/, [], [{ name: 'a', to: 'Acme' }]],
  ];
  for (const [expected, budgets, rules] of cases)
    assert.throws(
      () => policyOf(budgets, rules),
      ({ message, hint }: Error & { hint?: string }) => assert.match(`${message} ${hint}`, expected) ?? true,
    );
  assert.equal(
    policyOf([{ assets: [{ asset: 'SOL' }, { asset: 'BTC' }] }]).budgets[0]!.assets[0]!.chain,
    'solana',
  );
});
