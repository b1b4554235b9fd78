// Tests which details of a denial the requester sees, and which stay hidden.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BriefNarrator } from '#src/apps/cli/brief-narrator.js';
import type { MpcError } from '#src/core/errors.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import {
  evaluatePolicy,
  type PolicyEvaluation,
  type RuleRequest,
  type VerifiedApproval,
} from '#src/policy/rules/rules.js';
import {
  approverRefusal,
  policyRefusal,
  type Refusal,
  reasonOf,
  refusalError,
  refusalSchema,
} from '#src/signer/daemon/approvals/refusal.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { policyFile } from '../../support/approvals/approvals.js';

const STRANGER = `0x${'66'.repeat(20)}`;
const messages = [
  { kind: 'ethereum', facts: { chain: 1, asset: 'ETH', function: 'transfer', to: [STRANGER], amount: '2' } },
];
const REQUEST = {
  from: 'alice',
  client: 'shop',
  operation: 'sign',
  keyName: 'shop',
  facts: { key: 'ab' },
  messages,
};
const ETHER = { name: 'ether', chain: 1, asset: 'ETH', function: 'transfer', to: '@payees', amount: '1' };

function judged(
  fields: object[],
  given: VerifiedApproval[] = [],
  request: RuleRequest = REQUEST,
): PolicyEvaluation {
  const rules = fields.map((rule) => ({ operation: 'sign', approvals: 0, ...rule }));
  const file = policyFile();
  const lists = { ...file.lists, held: [{ address: STRANGER, notBefore: '2027-01-01T00:00:00Z' }] };
  const policy = readApprovalPolicy(JSON.stringify({ ...file, lists, rules }), 'approvals.json');
  return evaluatePolicy(policy, request, given, { now: new Date('2026-06-01T03:00:00Z'), spent: () => '1' });
}

const errorOf = (refusal: Refusal, party = 'bob'): MpcError =>
  refusalError(party, refusalSchema.parse(refusal), REQUEST);

test('a denial is one sentence with its cause and the closest rule, and one remedy', () => {
  const { message, hint } = errorOf(policyRefusal(judged([{ name: 'texts', kind: 'text' }, ETHER])));
  assert.equal(
    message,
    `bob refused the request: the recipient ${STRANGER} is not on the list payees, so the request is denied by the approval policy (closest rule "ether")`,
  );
  assert.equal(
    hint,
    `once you have checked the recipient, allow it: ecdsa-mpc approvals add-payee ${STRANGER} NAME --list payees`,
  );
  const many = policyRefusal(judged([...'abcdefgh'].map((name) => ({ ...ETHER, name }))));
  assert.equal(errorOf(many).message.match(/ rule "/g)?.length, 1);
  assert.deepEqual(
    many.rules.map(({ failures }) => failures.map(({ field }) => field).join()),
    Array(3).fill('to,amount'),
  );
});

test('a recorded denial is whole for a long rule, and keeps its end whatever the cause', () => {
  const [name, to] = ['r'.repeat(80), [...'12345'].map((digit) => `0x${digit.repeat(40)}`)];
  const denial = policyRefusal(judged([{ ...ETHER, name, to }]));
  const end = `, so the request is denied by the approval policy (closest rule "${name}")`;
  assert.equal(reasonOf(denial), `the recipient ${STRANGER} is not allowed${end}`);
  assert.ok(reasonOf({ ...denial, cause: 'long '.repeat(60) }).endsWith(`...${end}`));
});

test('a cancellation that no approval covers is sent to its leader, and no new payee is advised', () => {
  const payment = { replaces: new Uint8Array(32), terms: {} } as never;
  const request = { ...REQUEST, messages: [{ ...messages[0]!, payment }] };
  const { hint } = refusalError('bob', policyRefusal(judged([ETHER])), request);
  assert.match(hint!, /^cancel it at the party that has sent it/);
});

test('a speed-up to a removed payee advises a cancellation, and not that payee', () => {
  const payment = { replaces: new Uint8Array(32), terms: { content: 'transfer' } } as never;
  const request = { ...REQUEST, messages: [{ ...messages[0]!, payment }] };
  assert.match(refusalError('bob', policyRefusal(judged([ETHER])), request).hint!, /cancel the payment$/);
});

test("the closest rule for a certificate is one that allows the certificate's names", () => {
  const facts = { names: ['a.int.example.com'], days: 31 };
  const rules = [
    { name: 'servers', kind: 'certificate', names: '*.example.com', days: 90 },
    { name: 'internal', kind: 'certificate', names: '*.int.example.com', days: 30 },
  ];
  const [closest] = judged(rules, [], { ...REQUEST, messages: [{ kind: 'certificate', facts }] }).nearest;
  assert.equal(closest!.rule, 'internal');
  assert.ok(closest!.failures.some(({ field }) => field === 'days'));
  const others = [rules[0]!, { name: 'manual', kind: 'certificate', from: 'alice', client: 'pkcs11' }];
  const request = { ...REQUEST, messages: [{ kind: 'certificate', facts }] };
  assert.equal(judged(others, [], request).nearest[0]!.rule, 'servers');
});

test('the closest rule is the one that was written for the request, wherever it is in the file', () => {
  const suppliers = { ...ETHER, name: 'suppliers', amount: '5' };
  const petty = { ...ETHER, name: 'petty', to: undefined };
  for (const [fields, hint] of [
    [{ perDay: '2' }, /^ask again when earlier requests have left the 24-hour limit$/],
    [{ perMonth: '2' }, /^ask again next month$/],
    [{ perDay: '1', to: undefined }, /^ask for a smaller amount$/],
    [
      { perDay: '1', perMonth: '1', hours: { from: '08:00', to: '18:00', zone: 'UTC' } },
      /^ask again during the hours/,
    ],
    [{ amount: '1', perDay: '1' }, /^ask for a smaller amount/],
    [{ to: '@held' }, /^ask again after the hold has ended$/],
  ] as const) {
    const meant = { ...ETHER, name: 'meant', to: STRANGER, amount: undefined, ...fields };
    const error = errorOf(policyRefusal(judged([suppliers, petty, meant])));
    assert.match(error.message, /closest rule "meant"/);
    assert.match(error.hint!, hint);
  }
});

test('a denial reveals nothing about other keys and clients', () => {
  const others = [
    { name: 'secret', key: 'reserve' },
    { name: 'secret too', key: 'reserve', operation: 'refresh' },
  ];
  assert.deepEqual(policyRefusal(judged(others)), {
    type: 'policy',
    cause: 'no rule covers this operation and key',
    rules: [],
  });
  const shared = policyRefusal(
    judged([{ name: 'both', key: ['shop', 'reserve'], from: 'alice', client: 'payroll' }]),
  );
  assert.match(errorOf(shared).message, /: the rule is for other clients, so .*"both"\)$/);
});

test('a peer cannot inject its own text or addresses into the command that a hint suggests', () => {
  const naming = (address: string, list: string): Refusal => ({
    type: 'policy',
    cause: '\nhint: y',
    rules: [{ rule: 'a', failures: [{ field: 'to', reason: '\nhint: x', payee: { address, list } }] }],
  });
  for (const refusal of [naming('a; b', 'payees'), naming(STRANGER, '$(a)'), naming(STRANGER, '--file')])
    assert.ok(!refusalSchema.safeParse(refusal).success);
  const { message, hint } = errorOf(naming(`0x${'77'.repeat(20)}`, 'payees'));
  assert.doesNotMatch(message + hint, /\n|add-payee/);
});

test('the hint depends on the type of a refusal, and never on its text', () => {
  assert.match(errorOf({ type: 'not-holder', reason: '' }).hint!, /keys forget ab;/);
  assert.equal(errorOf({ type: 'operator', reason: 'bob has no key ab' }).hint, 'ask the operator of bob');
});

test('an approver’s reason stays legible, and is printed once', () => {
  const refusal = approverRefusal({ person: 'bea', reason: 'Wrong amount – it’s 0.09 €\u202e\x9b' });
  assert.equal(
    errorOf(refusal, 'alice').message,
    'rejected by bea: "Wrong amount – it’s 0.09 €\\u{202e}\\u{9b}"',
  );
  assert.match(errorOf(refusal).message, /^bob refused the request: rejected by bea: .* it’s/);
  const narrator = new BriefNarrator('alice');
  const event = { event: 'decision', party: 'alice', id: '', decision: 'rejected', reason: 'no' } as const;
  assert.equal(narrator.lines(event).length, 1);
  narrator.lines({ event: 'command', command: 'approvals', summary: '' } as PartyEvent);
  assert.deepEqual(narrator.lines(event), []);
});

test('the result names the approvers who counted, including those needed for renaming a key', () => {
  const given = [
    { person: 'ann', console: 'alice' },
    { person: 'bea', console: 'bob' },
  ];
  const ann = { name: 'ann', approvals: 1, of: 'ann' };
  assert.deepEqual(judged([{ name: 'nobody' }, ann], given).approvers, []);
  assert.deepEqual(judged([ann], given).approvers, ['ann']);
  const rules = [
    { ...ann, operation: 'terms' },
    { name: 'guard', key: 'reserve' },
    { name: 'changes', operation: 'approvals', approvals: 1, of: 'bea' },
  ];
  assert.deepEqual(judged(rules, given, { ...REQUEST, operation: 'terms', names: ['reserve'] }).approvers, [
    'ann',
    'bea',
  ]);
});
