import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import type { DecodedFields } from '#src/policy/content/message-type.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import {
  type EvaluationInputs,
  evaluatePolicy,
  type RuleRequest,
  type VerifiedApproval,
} from '#src/policy/rules/rules.js';
import { PAYEE, type PolicyFile, policyFile } from '../../support/approvals/approvals.js';

/** Parses the valid sample policy after applying `change` to it. */
function policyWith(change: (file: PolicyFile) => void = () => {}) {
  const file = policyFile();
  change(file);
  return parseApprovalPolicy(JSON.stringify(file), 'approvals.json');
}
/** Builds a policy that has only these rules. */
const rules = (...all: Record<string, unknown>[]) =>
  policyWith((file) => {
    file.rules = all.map((fields, index) => ({ name: `rule ${index}`, operation: 'sign', ...fields }));
  });

const PAYMENT: DecodedFields = {
  chain: 1,
  asset: 'USDC',
  function: 'transfer',
  to: [PAYEE],
  amount: '100',
  fee: '0.001',
};
const pay = (facts: DecodedFields = {}): RuleRequest['messages'][number] => ({
  kind: 'ethereum',
  facts: { ...PAYMENT, ...facts },
});
const request = (fields: Partial<RuleRequest> = {}): RuleRequest => ({
  from: 'alice',
  operation: 'sign',
  key: '00'.repeat(16),
  keyName: 'treasury',
  messages: [pay()],
  ...fields,
});
const MONDAY_NOON = new Date('2026-03-02T12:00:00Z');
const circumstances = (fields: Partial<EvaluationInputs> = {}): EvaluationInputs => ({
  now: MONDAY_NOON,
  spent: () => '0',
  ...fields,
});
const given = (...all: string[]): VerifiedApproval[] =>
  all.map((each) => {
    const [person = '', console = ''] = each.split('@');
    return { person, console };
  });

/** Returns the decision, followed by the reasons of the first rule. */
function judged(
  policy: ReturnType<typeof policyWith>,
  asked: RuleRequest = request(),
  approvals: VerifiedApproval[] = [],
  fields: Partial<EvaluationInputs> = {},
) {
  const { decision, verdicts } = evaluatePolicy(policy, asked, approvals, circumstances(fields));
  return [decision, ...(verdicts[0]?.reasons ?? [])];
}

test('approves a request when enough approvers have approved at enough consoles', () => {
  const policy = policyWith();
  const waits = evaluatePolicy(policy, request(), given('ann@alice'), circumstances());
  assert.equal(waits.decision, 'waiting');
  assert.deepEqual(waits.verdicts[0], {
    missing: { approvals: 1, people: ['bea', 'cleo'], reason: 'waits for 1 more of @treasury: bea, cleo' },
    rule: 'payments to known payees',
    state: 'waits',
    reasons: [
      'waits for 1 more of @treasury: bea, cleo',
      'waits for an approval at a console other than that of alice',
    ],
  });
  assert.deepEqual(waits.people, ['bea', 'cleo']);
  const approved = evaluatePolicy(policy, request(), given('ann@alice', 'bea@bob'), circumstances());
  assert.equal(approved.decision, 'approved');
  assert.equal(approved.rule, 'payments to known payees');
  assert.deepEqual(approved.verdicts[1], {
    rule: 'changes of this file',
    state: 'refuses',
    reasons: ['the rule is for approvals'],
  });
});

test('rejects a request that no rule allows', () => {
  assert.deepEqual(judged(rules()), ['rejected']);
  const others = rules({ operation: 'refresh', approvals: 0 }, { operation: 'approvals', approvals: 1 });
  assert.deepEqual(judged(others), ['rejected', 'the rule is for refresh']);
  assert.equal(
    evaluatePolicy(others, request({ operation: 'refresh', messages: [] }), [], circumstances()).decision,
    'approved',
  );
});

test('every condition must hold', () => {
  const wrong: readonly (readonly [Partial<RuleRequest>, string])[] = [
    [{ keyName: 'other' }, 'the key other is not treasury'],
    [{ keyName: undefined }, `the key ${'00'.repeat(16)} is not treasury`],
    [{ messages: [] }, 'the request has no message'],
    [
      { messages: [{ ...pay(), kind: 'ethereum-typed-data' }] },
      'the message type ethereum-typed-data is not ethereum',
    ],
    [{ messages: [pay({ chain: 10 })] }, 'OP Mainnet (chain 10) is not allowed, only Ethereum (chain 1)'],
    [{ messages: [pay({ chain: undefined })] }, 'the chain is not known'],
    [{ messages: [pay({ asset: 'ETH' })] }, 'the asset ETH is not USDC'],
    [{ messages: [pay({ asset: undefined })] }, 'the asset is not known'],
    [{ messages: [pay({ function: 'approve' })] }, 'the function approve is not transfer'],
    [
      { messages: [pay({ to: [PAYEE, `0x${'22'.repeat(20)}`] })] },
      `the recipient 0x${'22'.repeat(20)} is not on the list payees`,
    ],
    [{ messages: [pay({ to: [] })] }, 'there is no recipient'],
    [{ messages: [pay({ to: undefined })] }, 'there is no recipient'],
    [
      { messages: [pay({ amount: '250000.000001' })] },
      'the amount 250000.000001 USDC exceeds the limit of 250000 USDC',
    ],
    [{ messages: [pay({ amount: undefined })] }, 'the amount is not known'],
    [
      { messages: [pay({ fee: '0.050000000000000001' })] },
      'the fee 0.050000000000000001 ETH exceeds the limit of 0.05 ETH',
    ],
    [{ messages: [pay({ fee: undefined })] }, 'the fee is not known'],
  ];
  for (const [fields, reason] of wrong)
    assert.deepEqual(judged(policyWith(), request(fields), given('ann@alice', 'bea@bob')), [
      'rejected',
      reason,
    ]);
});

test('evaluates conditions on certificates, SSH logins and JWTs', () => {
  const judgeFacts = (rule: Record<string, unknown>, kind: string, facts: DecodedFields) =>
    judged(rules({ ...rule, approvals: 0 }), request({ messages: [{ kind, facts }] }));
  const web = { kind: 'certificate', names: ['*.example.com', 'O=Example'], days: 90 };
  const certificate = { names: ['www.example.com', 'O=Example'], days: 90, ca: false };
  assert.deepEqual(judgeFacts(web, 'certificate', certificate), ['approved']);
  for (const name of [
    '*.example.com',
    'example.com',
    'a.b.example.com',
    '.example.com',
    'a@b.example.com',
    'wwwXexample.com',
    'O=example',
  ])
    assert.equal(judgeFacts(web, 'certificate', { ...certificate, names: [name] })[0], 'rejected', name);
  assert.deepEqual(judgeFacts(web, 'certificate', { ...certificate, days: 91 }), [
    'rejected',
    'the certificate or token is valid for 91 days, and 90 are allowed',
  ]);
  const ca = { ...certificate, ca: true };
  assert.deepEqual(judgeFacts(web, 'certificate', ca), ['rejected', 'the certificate makes its holder a CA']);
  assert.deepEqual(judgeFacts({ ...web, ca: true }, 'certificate', ca), ['approved']);

  const login = { user: 'root', host: ['git.example.com'] };
  assert.deepEqual(judgeFacts(login, 'ssh', { user: 'root', host: 'git.example.com' }), ['approved']);
  assert.deepEqual(judgeFacts(login, 'ssh', { namespace: 'git' }), [
    'rejected',
    'the user is not known',
    'the server is not known',
  ]);

  const token = { issuer: 'ci', audience: ['a', 'b'], days: 1 };
  const expires = MONDAY_NOON.getTime() / 1000 + 86_400;
  assert.deepEqual(judgeFacts(token, 'jwt', { issuer: 'ci', audience: ['b'], expires }), ['approved']);
  assert.deepEqual(judgeFacts(token, 'jwt', { issuer: 'ci', audience: ['b', 'c'], expires }), [
    'rejected',
    'the audience c is not a, b',
  ]);
  assert.deepEqual(judgeFacts(token, 'jwt', { issuer: 'ci', audience: ['b'], expires: expires + 301 }), [
    'rejected',
    'the certificate or token is valid for 2 days, and 1 are allowed',
  ]);
  assert.deepEqual(judgeFacts(token, 'jwt', { issuer: 'ci', audience: ['b'] }), [
    'rejected',
    'the lifetime is not known',
  ]);
  assert.deepEqual(judgeFacts({ subject: 'x', any: 'days' }, 'jwt', { subject: 'ann"\u202e' }), [
    'rejected',
    `the subject "ann'\\u{202e}" is not x`,
  ]);
});

test('allows a raw digest only if the rule lists the message type digest', () => {
  const digest = request({ messages: [{ kind: 'digest', facts: {} }] });
  assert.deepEqual(judged(rules({ approvals: 0 }), digest), [
    'rejected',
    'raw (blind) signing requires a rule that lists the message type digest',
  ]);
  assert.deepEqual(judged(rules({ approvals: 0, kind: 'digest' }), digest), ['approved']);
});

test('evaluates all messages of a request, and adds up their amounts', () => {
  const policy = rules({ asset: 'USDC', chain: 1, to: '@payees', amount: '250', fee: '0.002', approvals: 0 });
  const asked = (...messages: RuleRequest['messages']) => judged(policy, request({ messages }));
  assert.deepEqual(asked(pay({ amount: '150' }), pay({ amount: '100' })), ['approved']);
  assert.deepEqual(asked(pay({ amount: '150' }), pay({ amount: '100.01' })), [
    'rejected',
    'the amount 250.01 USDC exceeds the limit of 250 USDC',
  ]);
  assert.deepEqual(asked(pay({ fee: '0.0015' }), pay({ fee: '0.0015' })), [
    'rejected',
    'the fee 0.003 ETH exceeds the limit of 0.002 ETH',
  ]);
  assert.deepEqual(asked(pay(), pay({ asset: 'ETH' })), ['rejected', 'the asset ETH is not USDC']);
});

test('amounts are exact, however large or small', () => {
  const wei = '115792089237316195423570985008687907853269984665640564039457.584007913129639935';
  const policy = rules({ asset: 'ETH', chain: 1, amount: wei, approvals: 0 });
  const asked = (amount: string) => judged(policy, request({ messages: [pay({ asset: 'ETH', amount })] }));
  assert.deepEqual(asked(wei), ['approved']);
  const more = wei.replace(/5$/, '6');
  assert.deepEqual(asked(more), ['rejected', `the amount ${more} ETH exceeds the limit of ${wei} ETH`]);
});

test('a daily limit includes the amounts that were signed earlier', () => {
  const limited = { asset: 'USDC', chain: 1, perDay: '1000', approvals: 0 };
  const policy = rules(limited);
  const spent = (amount: string) => ({ spent: () => amount });
  assert.deepEqual(judged(policy, request(), [], spent('900')), ['approved']);
  assert.deepEqual(judged(policy, request(), [], spent('900.01')), [
    'rejected',
    'the amount 100 USDC would make 1000.01 USDC in 24 hours, above the limit of 1000 USDC',
  ]);
  assert.deepEqual(evaluatePolicy(policy, request(), [], circumstances()).counts, [
    { rule: 'rule 0', sum: 'amount', amount: '100' },
  ]);
  // If a rule without a daily limit also allows the request, nothing is counted.
  const free = rules(limited, { asset: 'USDC', chain: 1, amount: '100', approvals: 0 });
  const { rule, counts } = evaluatePolicy(free, request(), [], circumstances());
  assert.deepEqual([rule, counts], ['rule 1', []]);
});

test("evaluates hours in the rule's time zone, with and without daylight saving time", () => {
  const hours = {
    days: ['mon', 'tue', 'wed', 'thu', 'fri'],
    from: '08:00',
    to: '18:00',
    zone: 'Europe/Zurich',
  };
  const policy = rules({ hours, approvals: 0 });
  const at = (now: string) => judged(policy, request(), [], { now: new Date(now) })[0];
  for (const now of ['2026-03-02T07:00:00Z', '2026-03-02T16:59:59Z', '2026-07-06T06:00:00Z'])
    assert.equal(at(now), 'approved', now);
  for (const now of [
    '2026-03-02T06:59:59Z',
    '2026-03-02T17:00:00Z',
    '2026-03-01T12:00:00Z',
    '2026-07-06T16:00:00Z',
  ])
    assert.equal(at(now), 'rejected', now);
  assert.deepEqual(judged(policy, request(), [], { now: undefined }), ['rejected', 'the time is not known']);
  const always = rules({ hours: { from: '00:00', to: '24:00', zone: 'UTC' }, approvals: 0 });
  assert.deepEqual(judged(always, request(), [], { now: new Date('2026-03-01T23:59:59.999Z') }), [
    'approved',
  ]);
});

// The following tests cover tricks that have worked against other systems.

test("an approver who operates a party cannot approve that party's requests", () => {
  const policy = policyWith((file) => {
    file.people.ann!.asks = 'alice';
  });
  const both = given('ann@alice', 'bea@bob');
  assert.deepEqual(judged(policy, request(), both), [
    'waiting',
    'waits for 1 more of @treasury: cleo',
    'waits for an approval at a console other than that of bob',
    'ann does not count: this approver operates alice',
  ]);
  assert.equal(judged(policy, request({ from: 'bob' }), both)[0], 'approved');
});

test('an approver who has left a group does not count, even as a member of a similarly named group', () => {
  const left = policyWith((file) => {
    file.groups.treasury = ['ann', 'cleo'];
    file.groups['treasury-2'] = ['bea'];
  });
  assert.deepEqual(judged(left, request(), given('ann@alice', 'bea@bob')), [
    'waiting',
    'waits for 1 more of @treasury: cleo',
    'waits for an approval at a console other than that of alice',
  ]);
});

test('neither an approver nor a console counts twice, even with several passkeys or approvals', () => {
  const twice = given('ann@alice', 'ann@alice', 'ann@bob');
  assert.deepEqual(judged(policyWith(), request(), twice), [
    'waiting',
    'waits for 1 more of @treasury: bea, cleo',
  ]);
  assert.deepEqual(judged(policyWith(), request(), given('ann@alice', 'bea@alice')), [
    'waiting',
    'waits for an approval at a console other than that of alice',
  ]);
});

test('an attacker needs as many dishonest approvers or compromised consoles as the rule requires consoles', () => {
  const names = ['ann', 'bea', 'cleo'];
  const places = ['alice', 'bob', 'charlie'];
  const all = names.flatMap((person) => places.map((console) => ({ person, console })));
  const subsets = (length: number) =>
    Array.from({ length: 2 ** length }, (_, bits) => (index: number) => (bits & (1 << index)) !== 0);
  const size = (has: (index: number) => boolean) => [0, 1, 2, 3, 4, 5].filter(has).length;
  for (const consoles of [1, 2, 3]) {
    const policy = rules({ approvals: 3, consoles });
    for (const has of subsets(all.length)) {
      const approvals = all.filter((_, index) => has(index));
      if (judged(policy, request(), approvals)[0] !== 'approved') continue;
      // Dishonest approvers can approve anywhere, and honest ones can be deceived at a compromised console.
      // Find all sets of dishonest approvers and compromised consoles that could have produced these
      // approvals.
      const explaining = subsets(6).filter((isBad) =>
        approvals.every(
          (each) => isBad(names.indexOf(each.person)) || isBad(3 + places.indexOf(each.console)),
        ),
      );
      assert.ok(Math.min(...explaining.map(size)) >= consoles, JSON.stringify(approvals));
    }
  }
  const unfit = given('ann@bob', 'ann@charlie', 'bea@alice', 'cleo@alice');
  assert.deepEqual(judged(rules({ approvals: 3, consoles: 3 }), request(), unfit), [
    'waiting',
    'waits until 3 approvers have approved at 3 different consoles',
  ]);
});

test('two approvers must use two consoles, unless the rule says otherwise', () => {
  const both = given('ann@alice', 'bea@alice');
  assert.equal(judged(rules({ approvals: 2 }), request(), both)[0], 'waiting');
  assert.equal(judged(rules({ approvals: 2, consoles: 1 }), request(), both)[0], 'approved');
  assert.equal(judged(rules({ approvals: 1 }), request(), given('ann@alice'))[0], 'approved');
  // A rule can require one approver to approve at two consoles.
  const twice = rules({ approvals: 1, consoles: 2 });
  assert.equal(judged(twice, request(), given('ann@alice'))[0], 'waiting');
  assert.equal(judged(twice, request(), given('ann@alice', 'ann@bob'))[0], 'approved');
});

test('the order of the rules does not matter', () => {
  const [strict, wide, other] = [
    { asset: 'USDC', chain: 1, amount: '50', approvals: 0 },
    { asset: 'USDC', chain: 1, amount: '500', approvals: 1, of: 'ann' },
    { asset: 'USDC', chain: 1, approvals: 3 },
  ];
  for (const order of [
    [strict, wide, other],
    [other, wide, strict],
    [wide, other, strict],
  ]) {
    const decided = (approvals: VerifiedApproval[]) =>
      evaluatePolicy(rules(...order), request(), approvals, circumstances());
    assert.equal(decided(given('ann@alice')).decision, 'approved');
    assert.equal(decided(given('bea@alice')).decision, 'waiting');
    assert.deepEqual([...decided(given('bea@alice')).people].sort(), ['ann', 'cleo']);
  }
});

test('an empty list allows no recipient, and an empty group no approver', () => {
  const noPayees = policyWith((file) => {
    file.lists.payees = [];
  });
  assert.deepEqual(judged(noPayees, request(), given('ann@alice', 'bea@bob')), [
    'rejected',
    `the recipient ${PAYEE} is not on the list payees`,
  ]);
  const nobody = policyWith((file) => {
    file.groups.treasury = [];
  });
  assert.deepEqual(judged(nobody, request(), given('ann@alice', 'bea@bob')), [
    'rejected',
    'the rule needs 2 approvals of @treasury, and only 0 can be given',
  ]);
});

test('an address matches in a different letter case, but a look-alike address does not', () => {
  const asked = (to: string) =>
    judged(policyWith(), request({ messages: [pay({ to: [to] })] }), given('ann@alice', 'bea@bob'))[0];
  assert.equal(asked(PAYEE.toLowerCase()), 'approved');
  assert.equal(asked(PAYEE.replace('a', '\u0430')), 'rejected');
  assert.equal(asked(`${PAYEE.slice(0, -1)}9`), 'rejected');
  // Legacy Bitcoin addresses are case-sensitive.
  const [old, segwit] = ['1BvBMSEYstWetqTFn5Au4m4GFg7xJaNVN2', 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4'];
  const coins = rules({ asset: 'BTC', to: [old, segwit.toUpperCase()], approvals: 0 });
  const payTo = (to: string) =>
    judged(coins, request({ messages: [{ kind: 'bitcoin', facts: { asset: 'BTC', to: [to] } }] }))[0];
  assert.equal(payTo(old), 'approved');
  assert.equal(payTo(segwit), 'approved');
  assert.equal(payTo(old.toLowerCase()), 'rejected');
});

test('a token with the symbol of a coin does not match a rule for that coin', () => {
  const policy = rules({ asset: 'BTC', approvals: 0 });
  const token = request({ messages: [pay({ asset: 'BTC' })] });
  assert.deepEqual(judged(policy, token), ['rejected', 'the asset is on chain 1, and the rule names none']);
});

test("a rule for a client applies only to requests from that client's party", () => {
  const policy = rules({ from: 'alice', client: 'shop', approvals: 0 });
  assert.deepEqual(judged(policy, request({ client: 'shop' })), ['approved']);
  assert.deepEqual(judged(policy, request({ client: 'shop', from: 'bob' })), [
    'rejected',
    'the party that asks bob is not alice',
  ]);
  assert.deepEqual(judged(policy, request()), ['rejected', 'the client is not known']);
});

test('approvals of suspended approvers do not count', () => {
  const suspended = new Set(['ann']);
  assert.deepEqual(judged(policyWith(), request(), given('ann@alice', 'bea@bob'), { suspended }), [
    'waiting',
    'waits for 1 more of @treasury: cleo',
    'waits for an approval at a console other than that of bob',
    'ann is suspended',
  ]);
});

test('accepts a policy only if all its tests give the expected decision', () => {
  const payment = { operation: 'sign', from: 'alice', key: 'treasury', kind: 'ethereum', ...PAYMENT };
  const example = {
    name: 'two of the treasury',
    request: payment,
    approvals: { ann: 'alice', bea: ['bob'] },
  };
  const accept = (...tests: Record<string, unknown>[]) =>
    readApprovalPolicy(JSON.stringify({ ...policyFile(), tests }), 'approvals.json');
  assert.equal(accept({ ...example, expect: 'approved' }).tests.length, 1);
  assert.throws(() => accept({ ...example, request: { ...payment, kind: undefined }, expect: 'approved' }), {
    message: 'approvals.json: tests[0] ("two of the treasury") needs request.kind',
  });
  assert.throws(() => accept({ ...example, expect: 'waiting' }), {
    code: 'CONFIG',
    message: 'approvals.json: tests[0] ("two of the treasury") expects waiting, and the rules say approved',
    hint: 'correct the test or the rules: "payments to known payees" allows the request',
  });
  assert.throws(
    () => accept({ ...example, expect: 'approved' }, { ...example, approvals: {}, expect: 'rejected' }),
    {
      message: 'approvals.json: tests[1] ("two of the treasury") expects rejected, and the rules say waiting',
      hint: /"payments to known payees": waits for 2 more of @treasury: ann, bea, cleo/,
    },
  );
});

test('a rule for key attributes does not allow deletion', () => {
  const change = request({ operation: 'terms', messages: [] });
  const removal = request({ operation: 'delete', messages: [] });
  const policy = rules({ operation: 'terms', approvals: 0 });
  assert.deepEqual(judged(policy, change), ['approved']);
  assert.deepEqual(judged(policy, removal), ['rejected', 'the rule is for terms']);
  assert.deepEqual(judged(rules({ operation: 'delete', approvals: 0 }), removal), ['approved']);
});

test('rejects a short policy whose lists and groups expand to too many values or approvers', () => {
  const naming = (fields: object) =>
    policyWith((file) => {
      Object.assign(file, { lists: { l: Array(1000).fill('a') }, groups: { g: Array(1000).fill('ann') } });
      file.rules = [{ name: 'many', operation: 'sign', approvals: 1, ...fields }];
    });
  for (const [field, name] of Object.entries({ user: '@l', of: '@g' })) {
    naming({ [field]: Array(300).fill(name) });
    assert.throws(() => naming({ [field]: Array(601).fill(name) }), /more than 600000 values and approvers/);
  }
});

test('different spellings of a time zone share one cached formatter', (context) => {
  const spellings = ['Asia/Tokyo', 'asia/tokyo', 'ASIA/Tokyo'];
  const policy = rules(
    ...spellings.map((zone) => ({ approvals: 0, hours: { from: '21:00', to: '22:00', zone } })),
  );
  const made = context.mock.method(Intl, 'DateTimeFormat');
  assert.deepEqual(judged(policy), ['approved']);
  assert.equal(made.mock.callCount(), 1);
});

test('a rule refuses immediately if the request is shown at too few consoles', () => {
  const policy = rules({ approvals: 3, consoles: 3 });
  const among = (...parties: string[]) => judged(policy, request({ parties }));
  assert.equal(among('alice', 'bob', 'charlie')[0], 'waiting');
  for (const parties of [
    ['alice', 'bob'],
    ['alice', 'bob', 'dave'],
  ])
    assert.deepEqual(among(...parties), [
      'rejected',
      'the rule needs 3 consoles, and the request is shown at only 2',
    ]);
});

test('enough consoles do not make up for a missing approver', () => {
  const policy = rules({ approvals: 3 });
  assert.equal(judged(policy, request(), given('ann@alice', 'bea@bob'))[0], 'waiting');
  assert.equal(judged(policy, request(), given('ann@alice', 'bea@bob', 'cleo@bob'))[0], 'approved');
});

test("a rule for one client applies neither to another client nor to the party's operator", () => {
  const policy = rules({ from: 'alice', client: 'shop', approvals: 0 });
  const decisions = ['shop', 'other', undefined].map((client) => judged(policy, request({ client }))[0]);
  assert.deepEqual(decisions, ['approved', 'rejected', 'rejected']);
});

test('`@own` allows a Bitcoin transaction whose outputs are all change, within the limits on fees', () => {
  const merge = (fee: string, kind = 'bitcoin') =>
    request({
      messages: [{ kind, facts: { asset: 'BTC', function: 'transfer', to: [], amount: '0', fee } }],
    });
  const allowing = (...to: string[]) =>
    rules({ asset: 'BTC', to, amount: '0.05', fee: '0.001', approvals: 0 });
  assert.equal(judged(allowing('@payees', '@own'), merge('0.001'))[0], 'approved');
  assert.match(judged(allowing('@own'), merge('0.002'))[1]!, /^the fee 0.002/);
  assert.deepEqual(judged(allowing('@payees'), merge('0.001')), ['rejected', 'there is no recipient']);
  assert.equal(judged(allowing('@own'), merge('0.001', 'ethereum'))[0], 'rejected');
});
