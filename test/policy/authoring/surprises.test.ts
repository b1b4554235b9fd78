// Tests the warnings about overlapping rules, about budgets, and about what a change does to limits and payees.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changesOf, newWarnings } from '#src/policy/authoring/changes.js';
import { carriedOver } from '#src/policy/authoring/limit-changes.js';
import { summaryOf } from '#src/policy/authoring/summary.js';
import type { Surroundings } from '#src/policy/authoring/warnings/surroundings.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { unitsOf } from '#src/policy/content/amount.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { policyFile } from '../../support/approvals/approvals.js';

const [ACME, ANN, OTHER, VAULT] = ['35', '36', '37', '38'].map((byte) => `0x${byte.repeat(20)}`);
const [acme, ann] = [
  { address: ACME, name: 'Acme Ltd' },
  { address: ANN, name: 'Ann' },
];
const [ETH, USDC] = [
  { chain: 1, asset: 'ETH' },
  { chain: 1, asset: 'USDC' },
];
const PAY = { ...ETH, function: 'transfer', to: '@payees', fee: '0.01' };
const functions = [
  'function sweep()',
  { abi: 'function deposit(uint256 assets)', asset: 'USDC', amount: 'assets' },
];

type Named = Record<string, object>;
const listOf = (named: Named, common: object): object[] =>
  Object.entries(named).map(([name, fields]) => ({ name, ...common, ...fields }));

const policyOf = (rules: Named, budgets: Named = {}, lists: object = {}): ApprovalPolicy =>
  parseApprovalPolicy(
    JSON.stringify({
      ...policyFile(),
      lists: { payees: [acme, ann], staff: [ann], empty: [], ...lists },
      contracts: [{ chain: 1, address: VAULT, name: 'Vault', functions }],
      rules: [
        ...listOf(rules, { operation: 'sign', approvals: 2 }),
        { name: 'changes', operation: 'approvals', approvals: 3 },
      ],
      budgets: listOf(budgets, { assets: [ETH] }),
    }),
    'approvals.json',
  );
const warned = (...parts: Parameters<typeof policyOf>): string =>
  [...warningsOf(policyOf(...parts))].join('\n');
const told = (before: ApprovalPolicy, after: ApprovalPolicy, known: Surroundings = {}): string =>
  newWarnings(before, after, [], known).join('\n');

const daily = { ...PAY, amount: '1', perDay: '2' };
const monthly = { ...PAY, perMonth: '3' };

test('says what overlapping limits allow together, in whichever order they are written', () => {
  const expected =
    'the limits of "daily" and "monthly" add up, so together they allow 5 ETH in 24 hours and 65 ETH in a month: for one ceiling, add a budget';
  assert.deepEqual([warned({ daily, monthly }), warned({ monthly, daily })], [expected, expected]);
  for (const to of ['@staff', 'Acme Ltd', ACME, undefined])
    assert.equal(warned({ daily, monthly: { ...monthly, to } }), expected);
  assert.match(
    warned({ a: daily, b: daily, c: daily }),
    /^the limits of "a", "b" and "c" .* 6 ETH in 24 hours:[^\n]*$/,
  );
});

test('limits add up also through a rule that overlaps with two others', () => {
  const rules = { a: { ...daily, to: 'Acme Ltd' }, b: { ...daily, to: 'Ann' }, c: daily };
  assert.match(warned(rules), /^the limits of "a", "b" and "c" .* 6 ETH in 24 hours:[^\n]*$/);
});

test('warns about a rule with the same approvers that is narrower in one way, and wider in another', () => {
  const hours = { from: '08:00', to: '18:00', zone: 'UTC' };
  for (const [fields, inFile] of [
    [{ hours }, /"daily" is no ceiling/],
    [{ to: 'Acme Ltd', amount: '5' }, /"daily" is no ceiling/],
    [{ to: undefined, perDay: '1.5' }, /"added" looks stricter .* any recipient/],
  ] as const) {
    const rules = { daily, added: { ...PAY, ...fields } };
    assert.match(warned(rules, { b: { perMonth: '1000' } }), inFile);
    assert.match(told(policyOf({ daily }), policyOf(rules)), /"added" looks stricter than "daily"/);
  }
});

test('warns about a budget that misses its payee', () => {
  const lists = {
    more: [
      { address: OTHER, name: 'ACME LTD' },
      { address: 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4', name: 'Bit Co' },
    ],
  };
  const about = (to: string): string => warned({ daily }, { b: { perDay: '1', to } }, lists);
  assert.match(about('Acme Ltd'), /^the budget "b" does not count "ACME LTD"/);
  assert.match(about('Bit Co'), /^the budget "b" counts nothing/);
  assert.equal(about('Ann'), '');
});

test('rules for different payments do not overlap', () => {
  for (const [one, other] of [
    [{ to: ['@staff', '@own'] }, { to: ['Acme Ltd', '@own'] }],
    [{ key: 'main' }, { key: 'spare' }],
    [{ from: 'alice' }, { from: 'bob' }],
    [{}, { chain: 10 }],
    [USDC, { ...USDC, function: 'approve' }],
    [{}, { allow: [], account: VAULT }],
  ])
    assert.equal(warned({ daily: { ...daily, ...one }, monthly: { ...monthly, ...other } }), '');
});

test('limits may add up under a budget that counts their payments, and is not above their sum', () => {
  const under = (budget: object): string => warned({ daily, monthly }, { b: { perMonth: '3', ...budget } });
  assert.deepEqual([{}, { to: '@payees' }, { perDay: '5', perMonth: '65' }].map(under), ['', '', '']);
  assert.match(under({ perMonth: '65' }), /allow 5 ETH in 24 hours:/);
  assert.match(under({ perDay: '5', perMonth: undefined }), /allow 65 ETH in a month:/);
  assert.equal(warned({ a: daily, b: daily, c: daily }, { b: { perDay: '5' } }), '');
  for (const budget of [{ to: '@staff' }, { key: 'main' }, { assets: [USDC] }, { perMonth: '66' }])
    assert.match(under(budget), /add up/, JSON.stringify(budget));
});

test('warns about a rule that looks stricter and restricts nothing, but not about a tier', () => {
  const beside = (fields: object, weak: object = daily): string =>
    warned({ weak, strict: { ...PAY, ...fields } }).replace(/^.*add including there too\n?/m, '');
  assert.equal(
    beside({ including: 'cleo', amount: '10', to: undefined }),
    '"strict" looks stricter than "weak", but does not restrict it, and it also allows up to 10 ETH at a time, any recipient ' +
      'and payments without a limit per day or month: to tighten the policy, edit "weak" or add a budget',
  );
  for (const fields of [
    { approvals: 3, amount: '1' },
    { of: ['ann', 'bea'], amount: '1' },
    { amount: '0.5', to: 'Ann' },
    { approvals: 3, to: undefined },
  ])
    assert.match(beside(fields), /^"strict" looks stricter than "weak"/m, JSON.stringify(fields));
  assert.match(
    warned({ daily, cfo: { including: 'cleo' } }),
    /"cfo" looks stricter than "daily", .* any amount/,
  );
  assert.match(
    beside({ perMonth: '3' }, { ...PAY, amount: '1' }),
    /^the limit of "strict" is no ceiling, since "weak" /,
  );
  assert.equal(warned({ weak: { ...PAY, amount: '1' }, monthly }, { b: { perMonth: '3' } }), '');
  for (const tier of [
    { approvals: 3, amount: '10' },
    { approvals: 3 },
    { including: 'cleo', amount: '10' },
    { approvals: 3, amount: '1', to: undefined },
  ])
    assert.equal(beside(tier), '', JSON.stringify(tier));
});

test('a rule for larger files is a tier, and a proposal says what it allows', () => {
  const weak = { ...PAY, amount: '1' };
  const files = { ...weak, perFile: '50', approvals: 3 };
  assert.equal(warned({ weak, files }), '');
  assert.match(told(policyOf({ weak }), policyOf({ weak, files })), /up to 50 ETH in one payment file/);
  assert.match(warned({ weak: { ...weak, perFile: '50' }, files }), /^"files" is redundant/);
});

test('warns about a perFile that has no effect, or is below what one sign request may pay', () => {
  const own = (fields: object): string => warned({ rule: { ...daily, ...fields } });
  assert.deepEqual([own({ perFile: '2' }), own({ perFile: '2', amount: undefined })], ['', '']);
  for (const amount of ['1', undefined]) assert.match(own({ perFile: '0.5', amount }), /raise perFile/);
  for (const other of [{ kind: 'ethereum-typed-data' }, { asset: 'USDC', function: 'approve' }])
    assert.match(own({ perFile: '2', ...other }), /perFile has no effect/);
});

test('a proposal warns if perDay is raised without the perFile that was equal to it', () => {
  const changed = (old: object, next: object): string =>
    told(policyOf({ rule: { ...daily, ...old } }), policyOf({ rule: { ...daily, ...old, ...next } }));
  assert.match(changed({ perFile: '2' }, { perDay: '9' }), /^"rule" still allows only 2 in one payment file/);
  for (const next of [{ perDay: '9', perFile: '5' }, { perDay: '1.5' }, { fee: '0.02' }])
    assert.equal(changed({ perFile: '2' }, next), '');
  assert.equal(changed({ perFile: '1.5' }, { perDay: '9' }), '');
});

test('a proposal says what a new tier allows, once', () => {
  const large = { ...PAY, approvals: 3, amount: '10' };
  const [before, after] = [policyOf({ daily }), policyOf({ daily, large })];
  assert.match(told(before, after), /^"large" looks stricter than "daily", .* up to 10 ETH at a time[^\n]*$/);
  assert.match(
    told(before, policyOf({ daily, monthly })),
    /^"monthly" looks stricter .* up to 3 ETH at a time/,
  );
  assert.equal(told(before, policyOf({ daily, large: { ...large, to: undefined } })).split('\n').length, 1);
  assert.deepEqual([told(after, after), told(after, policyOf({ daily, renamed: large }))], ['', '']);
});

test('does not warn of a new or renamed budget, which counts earlier payments', () => {
  const before = policyOf({ daily }, { b: { perMonth: '9' } });
  const b = { perMonth: '9', assets: [ETH, USDC] };
  assert.equal(told(before, policyOf({ daily }, { b, daily: { perDay: '1' } })), '');
  assert.equal(
    told(before, policyOf({ new: { ...daily, totals: 'daily' } }, { c: { ...b, totals: 'b' } })),
    '',
  );
});

test('warns if a rule exchanges its totals for those of another rule', () => {
  const before = policyOf({ daily, unused: { ...daily, to: OTHER } });
  assert.equal(
    told(before, policyOf({ daily: { ...daily, totals: 'unused' } })),
    '"daily" drops what it has used, and takes the totals of "unused"',
  );
});

test('warns about a limit below what is used', () => {
  const before = policyOf({ daily }, { b: { perMonth: '9' } });
  const used = () => unitsOf('1.5');
  const lowered = policyOf({ new: { ...daily, totals: 'daily', perDay: '1' } }, { b: { perMonth: '1.4' } });
  for (const known of [{ used }, { used: carriedOver(before, used) }])
    assert.match(
      told(before, lowered, known),
      /^perDay of "new" is 1, and 1.5 is used already.*\nperMonth of the budget "b" is 1.4, and 1.5 /,
    );
  assert.equal(
    told(before, policyOf({ daily: { ...daily, perDay: '1.5' } }, { b: { perMonth: '9' } }), { used }),
    '',
  );
  assert.equal(told(lowered, lowered, { used }), '');
});

test('warns about a budget that is removed, raised or narrowed', () => {
  const b = { assets: [ETH, USDC], to: '@payees', perDay: '1', perMonth: '9000' };
  const before = policyOf({}, { b });
  const after = (fields: object, lists = {}): string =>
    told(before, policyOf({}, { b: { ...b, ...fields } }, lists));
  assert.match(told(before, policyOf({})), /^the budget "b" is removed/);
  assert.equal(after({ perMonth: '9001' }), 'the budget "b" is raised: perMonth goes from 9,000 to 9,001');
  assert.match(after({ perDay: undefined }), /raised: perDay goes from 1 to no limit$/);
  assert.match(
    after({ assets: [ETH], key: 'main' }),
    /narrowed: it no longer counts USDC on Ethereum \(chain 1\) and some keys$/,
  );
  assert.match(after({ to: 'Ann' }), /narrowed: .* some recipients$/);
  assert.match(after({}, { payees: [ann] }), /narrowed: .* some recipients$/);
  assert.deepEqual([after({ perMonth: '5', to: undefined }), after({ to: ['Ann', ACME] })], ['', '']);
});

test('warns about a payee that gets another address', () => {
  const rules = { daily: { ...daily, to: 'Acme Ltd' } };
  const after = (...payees: object[]): string => told(policyOf(rules), policyOf(rules, {}, { payees }));
  const moved = { ...acme, address: OTHER };
  for (const payees of [[moved], [acme, moved]])
    assert.match(
      after(...payees),
      new RegExp(
        `^the payee "Acme Ltd" gets another address, ${OTHER}, (in place of \\w+, )?and the rules that name`,
      ),
    );
  assert.match(
    after(acme, { ...moved, name: 'ACME Ltd' }),
    /^the payee "ACME Ltd" gets another address, \w+: confirm/,
  );
  assert.equal(after(acme, { ...moved, name: 'Hosting' }), '');
});

test('warns if a payee that a rule names leaves the list in which it is on hold', () => {
  const rules = { daily: { ...daily, to: 'Ann' } };
  const held = policyOf(rules, {}, { payees: [{ ...ann, notBefore: '2999-01-01T00:00:00Z' }] });
  assert.match(
    told(held, policyOf(rules, {}, { payees: [] })),
    /can be paid at once, although it is on hold/,
  );
});

test('warns about each rule that could move the assets of a budget uncounted', () => {
  const unseen = (rule: object, budget: object = {}): string | undefined =>
    /^"r" could move assets of the budget "b" uncounted, through (.*)$/m.exec(
      warned({ r: rule }, { b: { assets: [USDC], key: 'main', perDay: '1', ...budget } }),
    )?.[1];
  const call = { kind: 'ethereum', allow: ['calls'], contract: VAULT };
  const order = { kind: 'ethereum-typed-data', type: 'Order' };
  assert.equal(unseen({ kind: 'digest' }, { assets: [{ asset: 'BTC' }] }), 'raw digests');
  assert.equal(unseen(call), 'calls of sweep, whose entry in contracts names no asset');
  assert.equal(unseen({ ...call, function: 'approveHash' }), 'approveHash');
  for (const flag of ['deployments', 'delegations', 'delegatecalls', 'self-calls', 'unread-bytes'])
    assert.equal(unseen({ kind: 'ethereum', allow: [flag] }), flag);
  for (const rule of [{}, order, { ...order, type: 'Permit' }, { ...order, type: 'SafeTx' }])
    for (const asset of [USDC, ETH]) assert.match(unseen(rule, { assets: [asset] })!, /^typed data/);
  assert.equal(unseen({ kind: 'ethereum', allow: ['unread-bytes'] }, { assets: [ETH] }), 'unread-bytes');
  for (const [rule, budget] of [
    [{ kind: 'digest', key: 'other' }],
    [{ ...call, function: 'deposit' }],
    [call, { assets: [ETH] }],
    [{ ...order, chain: 10 }],
    [{ ...order, ...USDC, type: 'Permit' }],
    [{ ...USDC, allow: ['calls', 'delegatecalls'] }],
    [{ kind: ['text', 'ethereum'] }],
    [{ names: 'example.com' }],
  ])
    assert.equal(unseen(rule!, budget), undefined, JSON.stringify(rule));
});

test('warns about a budget with an empty list or an unknown key', () => {
  assert.equal(
    warned({}, { b: { perDay: '1', to: '@empty' } }),
    'the budget "b" counts nothing: @empty is empty',
  );
  const own = { party: 'alice', hasKey: () => false, keyNames: () => ['treasury'] };
  const [warning] = warningsOf(policyOf({}, { b: { perDay: '1', key: 'tresury' } }), { own });
  assert.match(warning!, /^the budget "b" names the key tresury, .* did you mean treasury\?$/);
});

test('describes budgets, their changes, and the lists and payees that they count', () => {
  const b = {
    assets: [ETH, USDC],
    key: 'main',
    to: ['Acme Ltd', '@staff'],
    perDay: '1000',
    perMonth: '20000',
  };
  const before = policyOf({}, { b });
  const sentence =
    'Spending ETH on Ethereum (chain 1) and USDC on Ethereum (chain 1) with the key main to the payee "Acme Ltd" or an address in the list staff ' +
    'is limited to 1,000 ETH or USDC in 24 hours and 20,000 ETH or USDC in a calendar month (UTC), under all rules together.';
  assert.deepEqual(changesOf(policyOf({}), before)[0]!.details, [sentence]);
  assert.ok(summaryOf(before).includes(`  ${sentence}`));
  const detailsAfter = (fields: object, lists = {}) =>
    changesOf(before, policyOf({}, { b: { ...b, ...fields } }, lists))[0]!.details;
  assert.deepEqual(detailsAfter({ key: undefined }).slice(0, 2), [
    'no longer: counts spending with the key main',
    'new: counts spending with any key',
  ]);
  assert.deepEqual(detailsAfter({}, { payees: [acme, ann, { ...acme, address: OTHER }] }), [
    `"Acme Ltd" at ${OTHER}`,
    'this counts for the budget "b"',
  ]);
  assert.deepEqual(detailsAfter({}, { staff: [] }), [
    `"Ann" at ${ann.address}`,
    'this has counted for the budget "b"',
  ]);
  assert.deepEqual(detailsAfter({}, { payees: [acme, ann, OTHER] }), []);
});

test('the warnings about the largest policy take little CPU time', () => {
  const payees = Array.from({ length: 1500 }, (_, at) => `0x${`${at}`.padStart(40, '1')}`);
  const many = (prefix: string, fields: object): Named =>
    Object.fromEntries(Array.from({ length: 99 }, (_, at) => [`${prefix}${at}`, fields]));
  const [before, after] = ['main', 'spare'].map((key) =>
    policyOf(
      many('r', { ...daily, allow: ['unread-bytes'], perDay: key === 'main' ? '2' : '3' }),
      many('b', { to: '@payees', key, perDay: '1' }),
      { payees },
    ),
  );
  const start = process.cpuUsage();
  assert.match(told(before!, after!), /"r0", .* 92 others add up/);
  changesOf(before!, after!);
  const { user } = process.cpuUsage(start);
  assert.ok(user < 5e6, `${user / 1000} ms`);
});
