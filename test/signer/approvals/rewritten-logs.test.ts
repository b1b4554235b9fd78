/**
 * Anyone who can write to an audit log can recompute its hash chain. These tests check that `audit verify`
 * still detects a signature that lacks its approvals.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import { auditFiles } from '#src/signer/storage/audit/log.js';
import { type AuditEvent, type AuditEventOf, FORMAT_VERSION } from '#src/signer/storage/audit/record.js';
import { creationTimeOf, hashOfContent, requestId } from '#src/signer/storage/audit/request-id.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { CONSOLES, PAYEE, PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import {
  forgedLines,
  KEY,
  putLog,
  QUORUM,
  sessionId,
  signed,
  signing,
  writeLog,
} from '../../support/storage/audit-logs.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

const free = (name: string, conditions: object) => ({ name, operation: 'sign', approvals: 0, ...conditions });
const RULES = [
  { name: 'two', operation: 'sign', approvals: 2 },
  { name: 'changes', operation: 'approvals', approvals: 2 },
  { name: 'new shares', operation: 'refresh', approvals: 0 },
  free('texts', { kind: 'text' }),
  free('of bob', { from: 'bob' }),
  free('of the shop', { from: 'alice', client: 'shop' }),
  free('rehearsals', { key: 'rehearsal' }),
  free('at night', { hours: { days: ['thu'], from: '03:00', to: '04:00', zone: 'UTC' } }),
  free('small', { chain: 1, asset: 'ETH', function: 'transfer', amount: '0.1', fee: '0.01' }),
  free('ether', { allow: ['calls'], chain: 1, asset: 'ETH', amount: '10' }),
  free('stakes', { allow: ['calls'], chain: 1, contract: PAYEE, asset: 'ETH', amount: '1' }),
  free('deposits', { allow: ['calls'], function: 'deposit', arguments: { receiver: '@own' } }),
  free('hosts', { names: '*.*.example.com' }),
  free('staging', { host: 'staging' }),
  free('monthly', { chain: 1, asset: 'ETH', perMonth: '5' }),
  free('new payees', { to: '@held' }),
  free('old payees', { to: '@released' }),
  { name: 'with cleo', operation: 'sign', approvals: 2, including: 'cleo' },
  free('of customers', { path: '7/*' }),
  { name: 'any call', operation: 'sign', allow: ['calls'], approvals: 1 },
];

const LISTS = {
  held: [{ address: PAYEE, notBefore: '2099-01-01T00:00:00Z' }],
  released: [{ address: PAYEE, notBefore: '1970-01-01T00:00:00Z' }],
};

function fileWith(fields: object): AuditEventOf<'approval-policy'> {
  const text = JSON.stringify({ ...policyFile(), lists: LISTS, rules: RULES, ...fields });
  return { event: 'approval-policy', policy: parseApprovalPolicy(text, 'it').hash, text };
}

const POLICY = fileWith({});
const NOTE = 'invoice 17';
const nonce = `019b00000000${'ab'.repeat(10)}`;
const identity = {
  ...{ from: 'alice', operation: 'sign', nonce, key: KEY, quorum: QUORUM, receivers: ['alice'] },
  ...{ items: [`ethereum ${sessionId(1)} 50`], noteHash: hashOfContent(NOTE) },
};
const id = requestId(identity);
const request = { id, made: creationTimeOf(nonce), ...identity, keyName: 'treasury' };

function decisionOf(person: keyof typeof PEOPLE, more: Partial<PasskeyApproval> = {}): PasskeyApproval {
  const decided = { person, decision: 'approved', until: 2 ** 45, policy: POLICY.policy, ...more } as const;
  return PEOPLE[person].approve(id, decided, { origin: person === 'ann' ? CONSOLES.alice : CONSOLES.bob });
}

const APPROVALS = [decisionOf('ann'), decisionOf('bea')];
const REJECTION = decisionOf('cleo', { decision: 'rejected' });
const PAID = { chain: 1, asset: 'ETH', function: 'transfer', to: [PAYEE], amount: '7', fee: '0.001' };
const OPENED: AuditEventOf<'opened'> = {
  ...{
    event: 'opened',
    party: 'alice',
    version: '0.3.0',
    format: FORMAT_VERSION,
    approval: 'policy',
    facts: true,
  },
};

const LOG: readonly AuditEvent[] = [
  OPENED,
  POLICY,
  { event: 'requested', ...request },
  { event: 'facts', id, note: NOTE, facts: [PAID] },
  ...APPROVALS.map((approval): AuditEvent => ({ event: 'approval', id, ...approval })),
  { event: 'decided', id, decision: 'approved', by: 'policy', rule: 'two' },
  { ...signing(1), id },
  { ...signed(1, 'alice'), id },
];

/**
 * Changes to a log, by event type: fields to overwrite, or `null` to omit the records of that type. A field
 * that is set to undefined is removed.
 */
type Changes = { readonly [E in AuditEvent['event']]?: Partial<AuditEventOf<E>> | null };

const changed = (changes: Changes, events = LOG): AuditEvent[] =>
  events.flatMap((event) => {
    const change = changes[event.event];
    return change === null ? [] : [JSON.parse(JSON.stringify({ ...event, ...change }))];
  });

/** Inserts `more` into `events`, before the first record of the type `before`. */
const inserted = (before: AuditEvent['event'], more: readonly AuditEvent[], events = LOG): AuditEvent[] =>
  events.toSpliced(
    events.findIndex(({ event }) => event === before),
    0,
    ...more,
  );

/**
 * Writes these records as one hash chain, and returns the result of verifying it. Each `continued` record
 * starts a new file.
 */
async function verdictOf(events: readonly AuditEvent[], order = (paths: string[]) => paths) {
  const lines = forgedLines('alice', events);
  const starts = events.flatMap(({ event }, at) => (at === 0 || event === 'continued' ? [at] : []));
  const paths = starts.map((start, n) => putLog(folder, lines.slice(start, starts[n + 1]), `log-${n}`));
  const verdict = await verifyLogs(order(paths), { peopleChecker: () => new RecordedApprovals() });
  return { ...verdict, found: verdict.faults.map(({ fault }) => fault).join('; ') };
}

const faultsOf = async (events: readonly AuditEvent[]): Promise<string> => (await verdictOf(events)).found;

test('for a valid log, reports the rule of each signed request and the policies that were installed by hand', async () => {
  const { found, logs } = await verdictOf(LOG);
  const { approved, installed, olderRequests } = logs[0]!;
  assert.deepEqual(
    [found, approved, installed, olderRequests],
    ['', [{ by: 'policy', rule: 'two', count: 1 }], [POLICY.policy], 0],
  );
});

test('detects approvals that were moved to a different request', async () => {
  for (const requested of [
    { items: [`ethereum ${sessionId(2)} 50`] },
    { from: 'bob' },
    { client: 'shop' },
    { key: 'f'.repeat(32) },
    { quorum: ['alice', 'charlie'] },
    { receiver: 'alice' },
    { details: sessionId(3) },
    { noteHash: undefined },
    { messageHash: sessionId(2) },
  ])
    assert.match(
      await faultsOf(changed({ requested })),
      /^tells of another request than \w+: the id does not fit/,
    );
  assert.match(await faultsOf(changed({ requested: { made: 1 } })), /at another time than its nonce$/);
  for (const note of ['invoice 18', undefined])
    assert.match(await faultsOf(changed({ facts: { note } })), /^has another note than the one in the id/);
});

test('reports a request without a nonce, unless the whole log has an earlier format', async () => {
  const old = { nonce: undefined, noteHash: undefined };
  const earlier = { format: 3, approval: undefined, facts: undefined };
  assert.match(await faultsOf(changed({ requested: old })), /^asks for \w+ without the nonce/);
  assert.match(
    await faultsOf(changed({ opened: earlier, requested: { nonce: undefined } })),
    /without the nonce/,
  );
  assert.match(
    await faultsOf(changed({ opened: { format: 3 }, requested: old })),
    /^names an earlier format/,
  );
  const whole = changed({ opened: earlier, requested: old, facts: null });
  const { found, logs } = await verdictOf(whole);
  assert.deepEqual([found, logs[0]!.olderRequests], ['', 1]);
  assert.match(await faultsOf([OPENED, ...whole]), /^goes back to an earlier format/);
  const next: AuditEvent = { event: 'continued', party: 'alice', format: 3 };
  assert.match(await faultsOf([OPENED, next, ...whole.slice(1)]), /^goes back to an earlier format/);
  assert.match(
    await faultsOf(inserted('signing', [OPENED], whole)),
    /^is signing, and the id \w+ cannot be computed/,
  );
});

const underRule = (rule: string, more: Changes = {}): AuditEvent[] =>
  changed({ approval: null, decided: { rule }, ...more });

test('detects a signature that is attributed to a rule which needs fewer approvers', async () => {
  for (const [rule, fault] of [
    ['two', /without the approvals that its rule needs/],
    ['new shares', /which is not a rule for sign$/],
    ['texts', /which does not allow it: the message type ethereum is not text$/],
    ['of bob', /which does not allow it: the party that asks alice is not bob$/],
    ['of the shop', /which does not allow it: the client is not known$/],
    ['rehearsals', /which does not allow it: the key treasury is not rehearsal$/],
    ['at night', /which does not allow it: the rule is for thu, 03:00 to 04:00/],
    ['small', /which does not allow it: the amount 7 ETH exceeds the limit of 0.1 ETH$/],
  ] as const)
    assert.match(await faultsOf(underRule(rule)), fault);
  assert.match(await faultsOf(underRule('small', { facts: null })), /the amount is not known/);
  assert.match(
    await faultsOf(underRule('rehearsals', { requested: { keyName: undefined } })),
    /is not rehearsal$/,
  );
});

test('checks monthly limits, holds and included approvers again', async () => {
  assert.match(
    await faultsOf(underRule('monthly', { opened: { format: 6 } })),
    /would make 7 ETH in this month \(UTC\), above the limit of 5 ETH$/,
  );
  assert.match(await faultsOf(underRule('new payees')), /is on hold in the list held until 2099-01-01/);
  assert.equal(await faultsOf(underRule('old payees')), '');
  const withCleo = changed({ decided: { rule: 'with cleo' } });
  assert.match(await faultsOf(withCleo), /"with cleo": waits for cleo$/);
  assert.equal(
    await faultsOf(inserted('decided', [{ event: 'approval', id, ...decisionOf('cleo') }], withCleo)),
    '',
  );
});

test('treats attached coin as the asset of a call only in a log from version 0.3', async () => {
  const faultsIn = (format: number, value: string): Promise<string> => {
    const facts = [{ chain: 1, contract: PAYEE, function: 'stake', value }];
    return faultsOf(underRule('stakes', { opened: { format }, facts: { facts }, signing: null, done: null }));
  };
  assert.equal(await faultsIn(4, '1'), '');
  assert.match(await faultsIn(4, '2'), /the amount 2 ETH exceeds the limit of 1 ETH/);
  assert.match(await faultsIn(5, '1'), /the asset is not known/);
});

test('accepts a wildcard inside a name only in a log that version 0.4 may have written', async () => {
  const logOf = (version: string, name: string): AuditEvent[] =>
    underRule('hosts', { opened: { version }, facts: { facts: [{ names: [name] }] } });
  const next: AuditEvent = { event: 'continued', party: 'alice', format: FORMAT_VERSION };
  const inner = 'db.*.example.com';
  assert.equal(await faultsOf(logOf('0.4.0', inner)), '');
  assert.equal(await faultsOf(logOf('0.5.0', 'db.eu.example.com')), '');
  const upgraded = [...logOf('0.4.0', inner).slice(0, 1), ...logOf('0.5.0', inner)];
  const continued = inserted('approval-policy', [next], logOf('0.5.0', inner));
  for (const events of [logOf('0.4.0', '*.*.example.com'), logOf('0.10.0', inner), upgraded, continued])
    assert.match(await faultsOf(events), /is a wildcard/);
  // Only the first file records the version. Without that file, the log may be from version 0.4.
  assert.equal((await verdictOf(continued, (paths) => paths.slice(1))).found, '');
});

test('accepts an SSH login only under a rule that names all servers with its host key', async () => {
  const found = (facts: AuditEventOf<'facts'>['facts'][number]) =>
    faultsOf(underRule('staging', { facts: { facts: [facts] } }));
  assert.equal(await found({ host: 'staging' }), '');
  assert.equal(await found({ host: 'web', servers: ['web,staging'] }), '');
  assert.match(await found({ host: 'staging live', servers: ['staging', 'live'] }), /live is not staging$/);
});

test("checks a rule's conditions only as far as the log has the data", async () => {
  const off: AuditEvent = { event: 'settings', approval: 'policy', facts: false };
  const renamed: AuditEvent = { event: 'terms', key: KEY, name: 'rehearsal', kinds: [], state: 'enabled' };
  for (const events of [
    underRule('small', { facts: { facts: [{ ...PAID, amount: '0.1' }] } }),
    underRule('small', { facts: { facts: [{}], omitted: 6, factsHash: sessionId(4) } }),
    underRule('small', { opened: { facts: false }, facts: null }),
    inserted('decided', [off], underRule('small')),
    inserted('decided', [renamed], underRule('rehearsals')),
  ])
    assert.equal(await faultsOf(events), '');
});

test('detects an approval by the operator while the approval policy decides', async () => {
  const byUser = (more: Changes) =>
    changed({ approval: null, decided: { by: 'user', rule: undefined }, ...more });
  for (const more of [{}, { 'approval-policy': null }, { opened: { approval: undefined } }])
    assert.match(await faultsOf(byUser(more)), /^approves \w+ by user, while the approval policy decides$/);
  const manual: AuditEvent = { event: 'settings', approval: 'manual', facts: true };
  const { found, logs } = await verdictOf(inserted('decided', [manual], byUser({})));
  assert.deepEqual([found, logs[0]!.approved], ['', [{ by: 'user', rule: undefined, count: 1 }]]);
});

test('detects a signature in the log of a party that claims it was not needed', async () => {
  const unneeded = changed({ approval: null, decided: null, signing: null, done: { unneeded: true } });
  assert.match(await faultsOf(unneeded), /^is done, and this party takes part in the signing/);
});

test("detects predecessors that differ from those in the request's id", async () => {
  assert.match(await faultsOf(changed({ requested: { predecessors: [id] } })), /^names other predecessors/);
});

test('detects a request that was signed after an approver rejected it', async () => {
  const rejected = inserted('signing', [{ event: 'approval', id, ...REJECTION }]);
  assert.match(await faultsOf(rejected), /^signs \w+, which cleo has rejected$/);
  const before = inserted('requested', [{ event: 'rejection', ...request, ...REJECTION }]);
  assert.match(await faultsOf(before), /^asks for \w+ a second time/);
});

test('verifies the rejection of a request that is not open from its record alone', async () => {
  const faultsWith = (more: object) =>
    faultsOf([OPENED, POLICY, { event: 'rejection', ...request, ...REJECTION, ...more }]);
  assert.equal(await faultsWith({}), '');
  for (const more of [{ person: 'ann' }, { reason: 'too much' }, { policy: sessionId(5) }, APPROVALS[0]!])
    assert.match(
      await faultsWith(more),
      /^has a rejection of \w+ that no passkey of \w+ in the approval policy has signed$/,
    );
  assert.match(await faultsWith({ from: 'bob' }), /the id does not fit its fields$/);
});

test('detects a decision that refers to an approval policy which is not in the log', async () => {
  const hidden = inserted('decided', [{ event: 'approval', id, ...REJECTION, policy: sessionId(5) }]);
  assert.match(await faultsOf(hidden), /^has a decision of cleo that no approval policy of the log proves$/);
});

test('a log file may carry over a request only in the state in which the previous file left it', async () => {
  const next: AuditEvent = { event: 'continued', party: 'alice', format: FORMAT_VERSION };
  const carried: AuditEventOf<'carried'> = {
    ...{ event: 'carried', ...request, approved: true, signing: false, by: 'policy', rule: 'two' },
  };
  const over = (records: number, more: Partial<typeof carried> = {}) => [
    ...[...LOG.slice(0, records), next, POLICY, { ...carried, ...more }, ...LOG.slice(-2)],
  ];
  assert.equal(await faultsOf(over(7)), '');
  const FAULT = /^takes over \w+ in a state in which no earlier file has left it$/;
  for (const events of [
    over(2),
    over(4),
    over(7, { rule: 'small' }),
    [OPENED, POLICY, carried, ...LOG.slice(-2)],
  ])
    assert.match(await faultsOf(events), FAULT);
  assert.match((await verdictOf(over(4), (paths) => paths.toReversed())).found, FAULT);
  assert.match(
    await faultsOf(over(7, { items: [`text ${sessionId(2)} 5`] })),
    /the id does not fit its fields/,
  );
  // Without the earlier file, no problem can be found, but that file is reported as missing.
  const { found, missing } = await verdictOf(over(4), (paths) => paths.slice(1));
  assert.deepEqual([found, missing.length], ['', 1]);
});

test('the files that a daemon writes pass verification, wherever the log is split', async () => {
  const written = join(folder, 'written');
  mkdirSync(written, { mode: 0o700 });
  writeLog(written, 'alice', LOG, 1);
  const files = auditFiles(written);
  assert.match(
    readFileSync(files.at(-1)!, 'utf8'),
    /"event":"settings".*\n.*"event":"carried".*\n.*"event":"facts"/,
  );
  for (const some of [files, ...files.map((file) => [file])])
    assert.deepEqual((await verifyLogs(some, { peopleChecker: () => new RecordedApprovals() })).faults, []);
});

test('the approvals of a payment cannot be reused for a policy change', async () => {
  const lax = fileWith({ previous: POLICY.policy, rules: [free('all', {})] });
  const change = { ...lax, request: id, from: 'alice', approvals: APPROVALS };
  assert.match(await faultsOf([...LOG, { ...change, nonce }]), /that the request \w+ did not ask for$/);
  const next: AuditEvent = { event: 'continued', party: 'alice', format: FORMAT_VERSION };
  for (const more of [[change], [next, change]]) {
    const { logs } = await verdictOf([...LOG, ...more]);
    assert.deepEqual(
      logs.flatMap(({ installed }) => installed),
      [POLICY.policy, lax.policy],
    );
  }
});

type DecodedMessage = NonNullable<AuditEventOf<'facts'>['readings']>[number];

test('checks risk flags, basic decoded fields and paths against the rule again', async () => {
  const small = { ...PAID, amount: '0.1' };
  const found = (rule: string, decoded: DecodedMessage) =>
    faultsOf(underRule(rule, { facts: { facts: [small], readings: [decoded] } }));
  assert.match(await found('small', { grave: ['calls'] }), /the rule does not allow calls$/);
  assert.equal(await found('ether', { grave: ['calls'] }), '');
  assert.match(await found('small', { basicFacts: { chain: 1 } }), /the asset is not known/);
  assert.equal(await found('of customers', { paths: ['7/1'], change: ['7/2'] }), '');
  for (const decoded of [{}, { paths: ['7/1', '8/1'] }, { paths: ['7/1'], change: ['8/1'] }])
    assert.match(await found('of customers', decoded), /which does not allow it/);
});

test('each inner call must match one of the recorded rules, and each rule needs its approvals', async () => {
  const bare = { function: 'deposit', grave: ['calls'] };
  const deposit = { ...bare, arguments: { receiver: [PAYEE] } };
  const found = (rules: string[], calls: DecodedMessage['calls'], more: Changes['facts'] = {}) => {
    const facts = { facts: [{}], readings: [{ grave: ['calls'], signer: PAYEE, calls }], ...more };
    return faultsOf(
      changed({ approval: null, decided: { rule: rules[0], rules: rules[1] ? rules : undefined }, facts }),
    );
  };
  const both = ['ether', 'deposits'];
  const cut = { omitted: 1, factsHash: sessionId(4) };
  assert.equal(await found(both, [PAID, deposit]), '');
  assert.equal(await found(both, [PAID, bare], { ...cut, onlyArguments: true }), '');
  assert.equal(await found(both, [{}], cut), '');
  assert.match(await found(['ether'], [PAID, deposit]), /which does not allow it/);
  assert.match(await found(both, [PAID, bare]), /by "ether" and "deposits", which do not allow it/);
  assert.match(
    await found(both, [PAID, PAID, bare], { ...cut, onlyArguments: true }),
    /14 ETH exceeds the limit of 10 ETH/,
  );
  assert.match(await found(['ether', 'of customers'], [PAID]), /a rule without allow/);
  assert.match(await found(['ether', 'any call'], [PAID, deposit]), /its rule needs; "any call"/);
  assert.match(await found(['ether', 'gone'], [PAID]), /a rule that the approval policy does not have/);
  assert.match(await faultsOf(underRule('two', { decided: { rules: both } })), /not the first of its rules/);
});
