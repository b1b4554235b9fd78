// Tests the limits of several parties one message at a time: silence, invalid messages, relayed reports, old
// copies of a state folder, and the size of what is stored.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MILLIS } from '#src/core/duration.js';
import { SLOT_MILLIS } from '#src/policy/spending/spend-entries.js';
import { SPENDING_FILE } from '#src/signer/approvals/spending/spending-file.js';
import type { QuorumFigure } from '#src/signer/daemon/limits/figures.js';
import { SILENT_MILLIS } from '#src/signer/daemon/limits/limit-exchange.js';
import {
  type LimitsMessage,
  MAX_FOLDERS,
  type SignedReport,
} from '#src/signer/daemon/limits/limit-messages.js';
import {
  bytesOf,
  digestOf,
  MAX_REPORT_BYTES,
  signedFormOf,
  reportOf as signedReport,
} from '#src/signer/daemon/limits/report.js';
import { REPORTS_FILE } from '#src/signer/daemon/limits/stored-reports.js';
import { convertSpending } from '#src/signer/migrations/files/spending.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { AUTHORITY, testIdentity } from '../../../support/daemons/identity.js';
import {
  LimitParties,
  type LimitParty,
  type Payment,
  POLICY,
  TOTAL,
} from '../../../support/daemons/limit-parties.js';

let serial = 0;
const payment = (signers: string, amount: number): Payment => ({
  id: `p${serial++}`,
  signers: [...signers],
  amount,
});

function start(names = 'abc') {
  const parties = new LimitParties([...names]);
  const [a, b, c] = parties.all as [LimitParty, LimitParty, LimitParty];
  return { parties, a, b, c };
}

const fileOf = ({ folder }: LimitParty, name = SPENDING_FILE): Uint8Array => folder.read(name, 1e7, '')!;
const reportOf = ({ limits }: LimitParty): SignedReport => signedFormOf(limits.keeper.own!);
const isOldCopy = ({ limits }: LimitParty): boolean => /old copy/.test(limits.problems().join());

const lineOf = (amount: string, until = 1.8e12): string =>
  JSON.stringify({ rule: 'pay', quorum: 'b,c', until, amount });

/** Returns a message with which c reports these lines. */
function messageOf(c: LimitParty, add: string[], more: Partial<LimitsMessage['report']> = {}): LimitsMessage {
  const { folder, lines: _, via: __, ...head } = reportOf(c);
  const report = { ...head, number: 50, base: null, add, remove: [], ...more };
  return { folder, report, sessions: [], asked: 1, answered: 0 };
}

test('a silent party is skipped after 2 s and until it answers again, and its counted amounts stay', () => {
  const { parties, a, b } = start('abcd');
  assert.ok(parties.pay(payment('cd', 6)));
  parties.intercept = (from, _, posted) => ('cd'.includes(from) ? undefined : posted);
  const first = payment('ab', 1);
  const gatesAfter = (millis: number): string[] => {
    for (const { clock } of [a, b]) clock.pass(millis);
    parties.deliver();
    return [a.gate(first), b.gate(first)];
  };
  assert.ok(a.open(first) && b.open(first));
  assert.deepEqual(gatesAfter(0), ['waits', 'waits']);
  assert.deepEqual(gatesAfter(SILENT_MILLIS - 1), ['waits', 'waits']);
  assert.deepEqual(gatesAfter(1), ['passes', 'passes']);
  for (const each of [a, b]) each.count(first);
  assert.ok(parties.pay(payment('ab', 1)) && !parties.pay(payment('ab', 3)));
  parties.intercept = (_, __, posted) => posted;
  assert.ok(parties.pay(payment('ab', 1)));
  parties.intercept = (from, _, posted) => (from === 'c' ? undefined : posted);
  assert.ok(!parties.pay(payment('ab', 1)), 'c is awaited again');
});

test('a silent cosigner is never skipped', () => {
  const { parties, a } = start();
  parties.intercept = (from, _, posted) => (from === 'b' ? undefined : posted);
  const session = payment('ab', 1);
  a.open(session);
  parties.deliver();
  a.clock.pass(SILENT_MILLIS);
  assert.equal(a.gate(session), 'waits');
  assert.equal(a.gate({ ...session, signers: ['a'] }), 'waits', 'a has no verdict of its own either');
});

test('after 2 s a session waits for no party but its signers', () => {
  const { parties, a, b } = start();
  parties.connect('c', false);
  const session = payment('ab', 1);
  a.open(session);
  a.clock.pass(SILENT_MILLIS);
  a.down.delete('c');
  parties.intercept = (from, to, posted) => (`${from}${to}`.includes('c') ? undefined : posted);
  b.open(session);
  parties.deliver();
  assert.equal(a.gate(session), 'passes');
});

test('an answer to the question of an earlier process does not count', () => {
  const { parties, a, c } = start();
  const session = payment('ab', 1);
  parties.intercept = (from, _, posted) => (from === 'c' ? undefined : posted);
  a.open(session);
  parties.deliver();
  const body = { ...messageOf(c, []), answered: Number.MAX_SAFE_INTEGER };
  a.receive('c', { subject: 'limits', body });
  assert.equal(a.gate(session), 'waits');
});

test("another party's reservation holds a payment back, unless that party is ignored", () => {
  const { parties, a, b, c } = start('abcd');
  c.open(payment('cd', 6));
  assert.ok(parties.pay(payment('ab', 2)) && !parties.pay(payment('ab', 3)));
  a.clock.pass(30_000);
  assert.ok(!parties.pay(payment('ab', 3)));
  assert.match(a.limits.problems().join(), /c keeps the rest of a limit reserved/);
  for (const { limits } of [a, b]) limits.ignore('c', true);
  assert.ok(parties.pay(payment('ab', 3)));
  assert.throws(() => a.limits.ignore('a', true), { code: 'USAGE' });
});

test('the refusal of one signer stops both', () => {
  const { parties, a, b, c } = start('abcd');
  c.open(payment('cd', 6));
  a.limits.ignore('c', true);
  const session = payment('ab', 6);
  assert.ok(a.open(session) && b.open(session));
  parties.deliver();
  assert.deepEqual([a.gate(session), b.gate(session)], ['refuses', 'refuses']);
});

test('signers that would count a session under different labels do not sign', () => {
  const { parties } = start();
  parties.intercept = (from, _, posted) => {
    if (from !== 'b' || posted.subject !== 'limits') return posted;
    const sessions = posted.body.sessions.map((each) => ({ ...each, quorum: 'a,b' }));
    return { subject: 'limits', body: { ...posted.body, sessions } };
  };
  assert.ok(!parties.pay(payment('ab', 1)));
});

test('one session id with two quorums counts twice', () => {
  const { parties, b, c } = start();
  const [withB, withC] = [payment('ab', 6), payment('ac', 6)].map((each) => ({ ...each, id: 'same' }));
  assert.ok(b.open({ ...withB!, digest: 'one' }) && c.open({ ...withC!, digest: 'other' }));
  parties.deliver();
  assert.deepEqual([b.gate(withB!), c.gate(withC!)], ['refuses', 'refuses']);
});

test('two quorums cannot each replace one transaction with different inputs', () => {
  const spend = (signers: string, inputs: string): Payment => ({
    ...payment(signers, 6),
    consumes: [...inputs],
    digest: inputs,
  });
  const { parties, a } = start('abcd');
  assert.ok(parties.pay(spend('ab', 'xy'), true) && parties.pay(spend('cd', 'xy'), true));
  assert.equal(a.used, 6);
  assert.ok(!(parties.pay(spend('ab', 'x')) && parties.pay(spend('cd', 'y'))));
  // The same holds if the transaction with both inputs comes last.
  const other = start('abcd').parties;
  const small = (signers: string, inputs: string): Payment => ({ ...spend(signers, inputs), amount: 1 });
  assert.ok(other.pay(small('ab', 'x')) && other.pay(small('cd', 'y')) && other.pay(spend('ab', 'xy'), true));
  assert.ok(!other.pay(spend('cd', 'xy'), true));
});

test('replacements with different inputs count twice, even if their original has been merged away', () => {
  const { parties, a } = start('abcd');
  const payWithBoth = (digest: string): void => {
    for (const signers of ['ab', 'cd'])
      assert.ok(parties.pay({ ...payment(signers, 4), consumes: ['x', 'y'], digest }, digest === 'A'));
  };
  payWithBoth('A');
  assert.equal(a.used, 4);
  for (let i = 0; i < 64; i += 1) payWithBoth(`variant ${i}`);
  assert.ok(parties.pay({ ...payment('ab', 4), consumes: ['x'] }));
  assert.ok(parties.pay({ ...payment('cd', 4), consumes: ['y'] }));
  assert.equal(a.used, 8);
});

test('a transaction that is merged away within its own session is not named', () => {
  const { spending } = start().a.limits;
  const digestsWith = (length: number): unknown[] => {
    const count = { id: 'p', digest: 'A', rule: 'pay', amount: '4', consumes: ['x', 'y'] };
    const counts = Array.from({ length }, (_, message) => ({ ...count, message }));
    return Array.from(spending.plan(POLICY, counts, 'a,b', 1.8e12).parts.keys(), ({ digest }) => digest);
  };
  assert.deepEqual([64, 65].map(digestsWith), [['A'], [undefined]]);
});

test('a figure under an invented folder or cosigner counts in the name of its author', () => {
  for (const cosigner of [`b:${'f'.repeat(16)}`, 'b', 'zoe']) {
    const { a, b, c } = start();
    const body = messageOf(c, [lineOf('10').replace('b,c', `${cosigner},c:${reportOf(c).folder}`)]);
    for (const party of [a, b]) {
      party.receive('c', { subject: 'limits', body });
      assert.deepEqual([party.used, reportersAt(party)], [10, 'c']);
    }
  }
});

test('a party that has just started answers with its report, even before it has greeted the peer', () => {
  const { parties, a, b } = start();
  b.restart();
  a.open(payment('ac', 1));
  const answers: unknown[] = [];
  parties.intercept = (from, _, posted) => {
    if (from === 'b' && posted.subject === 'limits') answers.push(posted.body.folder);
    return posted;
  };
  parties.deliver();
  assert.deepEqual(new Set(answers), new Set([reportOf(b).folder]));
});

test('a message with an invalid or oversized report is dropped', () => {
  const { a, c } = start();
  const usedAfter = (body: LimitsMessage): number => {
    a.receive('c', { subject: 'limits', body });
    return a.used;
  };
  const many = Array.from({ length: MAX_REPORT_BYTES / 50 }, (_, at) => lineOf('0', 1.8e12 + at));
  const valid = lineOf('1');
  const invalid = [
    '{',
    'null',
    lineOf('-1'),
    lineOf('1e3'),
    lineOf('9'.repeat(91)),
    valid.replace('b,c', 'B'),
  ];
  for (const body of [
    ...invalid.map((line) => messageOf(c, [valid, line])),
    messageOf(c, [valid, ...many]),
    messageOf(c, [valid], { base: 49 }),
    messageOf(c, [valid], { signature: testIdentity('b').sign(new Uint8Array(32)) }),
    { ...messageOf(c, [valid]), folder: null },
  ])
    assert.equal(usedAfter(body), 0);
  assert.equal(usedAfter(messageOf(c, [valid])), 1);
});

test('a reported entry counts no longer than a day after its arrival, even if it is sent again', () => {
  const { a, c } = start();
  const body = messageOf(c, [lineOf('7', 1.8e12 + 30 * DAY_MILLIS)]);
  const usedAfter = (millis: number): number => {
    a.clock.pass(millis);
    a.receive('c', { subject: 'limits', body });
    return a.used;
  };
  assert.deepEqual([0, DAY_MILLIS, SLOT_MILLIS].map(usedAfter), [7, 7, 0]);
});

test('a party with ever new state folders displaces only its own reports, and cannot go on signing', () => {
  const { parties, a, c } = start();
  assert.ok(parties.pay(payment('ab', 1)));
  const payWithNewFolder = (at: number): boolean => {
    c.limits.spending.renumber({ id: String(at).padStart(16, '0'), since: at });
    parties.deliver();
    return parties.pay(payment('ac', 1));
  };
  for (let at = 0; at < MAX_FOLDERS; at += 1) assert.ok(payWithNewFolder(at));
  assert.throws(() => payWithNewFolder(MAX_FOLDERS), /c has signed with too many different state folders/);
  const authors = a.limits.keeper.stored.all.map(({ party }) => party);
  assert.deepEqual(authors, ['b', ...'c'.repeat(MAX_FOLDERS)]);
});

test('reports are relayed to a party that was away, and survive its restart', () => {
  const { parties, c } = start('abcd');
  parties.connect('c', false);
  assert.ok(parties.pay(payment('ab', 6)));
  parties.connect('c', true, ['d']);
  assert.equal(c.used, 6);
  c.clock.pass(2_000);
  c.restart();
  assert.equal(c.used, 6);
});

/** Returns the parties through which `party` has got the largest figure, its author first. */
function reportersAt({ limits }: LimitParty): string {
  const [{ sources, party }] = limits.totals.describe(POLICY, TOTAL, 1.8e12).quorums as [QuorumFigure];
  return [...sources, party].join('');
}

/** Lets `name` lose the reports of all other state folders, as a new machine has. */
function forgetReports(parties: LimitParties, name: string): void {
  const party = parties.at(name);
  parties.connect(name, false);
  party.folder.replace(REPORTS_FILE, Buffer.from('{"version":1,"reports":[],"ignored":[]}'));
  party.restart();
}

test('a relayed report is second-hand unless its author has signed it with the current certificate', () => {
  const { parties, a, c } = start();
  parties.connect('a', false);
  assert.ok(parties.pay(payment('bc', 6)));
  const totalsAfter = (body: SignedReport): unknown[] => {
    a.receive('b', { subject: 'report', body });
    return [a.used, reportersAt(a)];
  };
  a.certificates.set('c', 'second');
  assert.deepEqual(totalsAfter(reportOf(c)), [6, 'cb']);
  a.certificates.clear();
  const lines = reportOf(c).lines.map((line) => line.replace('"amount":"6"', '"amount":"9"'));
  assert.deepEqual(totalsAfter({ ...reportOf(c), lines, via: ['d'] }), [6, 'cb']);
  assert.deepEqual(totalsAfter(reportOf(c)), [6, 'c']);
  assert.deepEqual(totalsAfter({ ...reportOf(c), lines, number: 99 }), [9, 'cb']);
  a.limits.ignore('b', true);
  assert.equal(a.used, 6);
});

test('a report that nobody can verify is passed on, until a party on its way is ignored', () => {
  const { parties, a, b, c } = start('abcde');
  for (const name of 'abc') parties.connect(name, false);
  assert.ok(parties.pay(payment('de', 6)));
  for (const { certificates } of [a, b, c]) certificates.set(AUTHORITY, 'second');
  a.receive('d', { subject: 'report', body: reportOf(parties.at('e')) });
  parties.connect('b', true, ['a']);
  b.clock.pass(2_000);
  b.restart();
  parties.connect('c', true, ['b']);
  assert.deepEqual([c.used, reportersAt(c)], [6, 'edab']);
  for (const name of 'edab') {
    c.limits.ignore(name, true);
    assert.equal(c.used, 0, name);
    c.limits.ignore(name, false);
  }
  forgetReports(parties, 'c');
  b.limits.ignore('d', true);
  parties.connect('c', true, ['b']);
  assert.equal(c.used, 0, 'b does not vouch for what it ignores');
});

test('invented reports displace no report that an honest party has passed on, and soon expire', () => {
  const { parties, a, c } = start('abcd');
  parties.connect('a', false);
  assert.ok(parties.pay(payment('bc', 6)));
  a.certificates.set('c', 'second');
  const real = reportOf(c);
  a.receive('b', { subject: 'report', body: real });
  const send = (from: string, more: Partial<SignedReport>): void =>
    a.receive(from, { subject: 'report', body: { ...real, ...more } });
  send('d', { number: 99, lines: [lineOf('0')] });
  // Honest parties would otherwise pass such an entry back and forth, and renew it each time.
  send('d', { number: 100, lines: [lineOf('7', 1.8e12 + 30 * DAY_MILLIS)] });
  send('d', { number: 101, lines: [lineOf('7')], via: [...'efghijkl'] });
  for (let at = 0; at < 100; at += 1)
    send('b', { folder: String(at).padStart(16, '0'), lines: [lineOf('0')], via: ['d'] });
  assert.equal(a.limits.keeper.stored.all.filter(({ via }) => via.at(-1) === 'b').length, 64);
  assert.equal(a.used, 6);
  a.clock.pass(DAY_MILLIS + SLOT_MILLIS);
  a.limits.keeper.save();
  assert.deepEqual(a.limits.keeper.stored.all, a.limits.keeper.stored.verified);
});

test('a figure stays contradicted after a restart, before any peer has connected', () => {
  const { parties, a, b, c } = start();
  const earlier = reportOf(b);
  b.limits.spending.renumber({ id: 'b'.repeat(16), since: 1.8e12 + 1 });
  parties.deliver();
  const lines = [a, b].map((each) =>
    lineOf('5').replace('b,c', `${each.self}:${reportOf(each).folder},c:${reportOf(c).folder}`),
  );
  a.receive('c', { subject: 'limits', body: messageOf(c, lines) });
  // The report of b's lost folder is the last to arrive.
  const late = { ...earlier, number: 9 };
  a.receive('c', { subject: 'report', body: { ...late, signature: testIdentity('b').sign(digestOf(late)) } });
  a.clock.pass(2_000);
  a.restart();
  assert.deepEqual(
    [a.used, a.limits.totals.describe(POLICY, TOTAL, 1.8e12).quorums[0]?.contradiction?.party],
    [10, 'a'],
  );
});

test('a damaged file of reports is an error', () => {
  const { a } = start();
  a.clock.pass(2_000);
  const text = Buffer.from(fileOf(a, REPORTS_FILE)).toString();
  for (const [damaged, message] of [
    [text.slice(0, -5), /is damaged/],
    [text.replace('"lines":[]', '"lines":["{}"]'), /is damaged/],
    [text.replace('"version":1', '"version":2'), /newer version/],
  ] as const) {
    a.folder.replace(REPORTS_FILE, Buffer.from(damaged));
    assert.throws(() => a.restart(), { code: 'FILE', message });
  }
});

for (const writes of [0, 5])
  test(`a peer exposes an old copy of a state folder that has been written ${writes} times since`, () => {
    const { parties, a } = start();
    const copy = fileOf(a);
    assert.ok(parties.pay(payment('ab', 6)));
    parties.connect('a', false);
    parties.connect('b', false);
    a.folder.replace(SPENDING_FILE, copy);
    a.restart();
    for (let i = 0; i < writes; i += 1) a.limits.spending.renumber();
    const before = reportOf(a).folder;
    parties.connect('a', true, ['c']);
    assert.deepEqual([isOldCopy(a), a.used, recoveryStateOf(a.store).folder?.heard], [true, 6, ['c']]);
    assert.notEqual(reportOf(a).folder, before);
    assert.ok(!parties.pay(payment('ac', 5)) && parties.pay(payment('ac', 4)));
    a.restart();
    assert.deepEqual([isOldCopy(a), a.used], [true, 10]);
  });

test('neither a forged report nor its own makes a party take itself for an old copy', () => {
  const { parties, a } = start();
  assert.ok(parties.pay(payment('ab', 1)));
  const earlier = reportOf(a);
  a.restart();
  parties.connect('a');
  assert.ok(parties.pay(payment('ab', 1)));
  parties.connect('a');
  const later = { ...earlier, number: 99 };
  const signedWith = (certificate: string): SignedReport => ({
    ...later,
    signature: testIdentity('a', new Map([['a', certificate]])).sign(digestOf(later)),
  });
  for (const body of [earlier, reportOf(a), later, signedWith('stolen')])
    a.receive('b', { subject: 'report', body });
  assert.equal(isOldCopy(a), false);
  a.receive('b', { subject: 'report', body: signedWith('first') });
  assert.equal(isOldCopy(a), true);
});

test('the totals of version 0.4 count with the largest figure, and new payments add to them', () => {
  const { parties } = start();
  for (const [at, party] of parties.all.entries()) {
    const entries = [{ rule: 'pay', asset: '1 ETH', conditions: '', until: 1.8e12, amount: `${at + 4}` }];
    const file = { version: 4, entries, unrecorded: [], groups: [] };
    party.folder.replace(SPENDING_FILE, Buffer.from(JSON.stringify(file)));
    convertSpending(party.folder);
    party.restart();
  }
  for (const { self } of parties.all) parties.connect(self);
  assert.ok(!parties.pay(payment('ab', 5)) && parties.pay(payment('ab', 4)));
  assert.deepEqual(
    parties.all.map(({ used }) => used),
    [10, 10, 10],
  );
});

test('the files and the report do not grow with the number of payments', () => {
  const { parties, a } = start();
  const sizesAfter = (count: number): number[] => {
    for (let i = 0; i < count; i += 1) assert.ok(parties.pay(payment(['ab', 'ac', 'bc'][i % 3]!, 0.01)));
    a.clock.pass(2_000);
    return [fileOf(a).length, fileOf(a, REPORTS_FILE).length, bytesOf(reportOf(a).lines)];
  };
  const first = sizesAfter(6);
  for (const [at, size] of sizesAfter(150).entries()) assert.ok(size < first[at]! + 50, `${first} ${size}`);
  for (const { clock } of parties.all) clock.pass(DAY_MILLIS + SLOT_MILLIS);
  for (const [at, size] of sizesAfter(6).entries()) assert.ok(size < first[at]! + 50, `${first} ${size}`);
});

test('a cosigner sends its answer with its own question, or alone if it does not join the session', () => {
  const { parties, a, b, c } = start();
  const takeQuestion = (): void => {
    for (const { to, ...posted } of a.outbox.splice(0)) parties.at(to).receive('a', posted);
    assert.deepEqual([b.outbox.length, c.outbox.splice(0).length], [0, 1]);
  };
  const messagesToA = (): number => b.outbox.splice(0).filter(({ to }) => to === 'a').length;
  const [joined, unjoined] = [payment('ab', 1), payment('ab', 1)];
  a.open(joined);
  takeQuestion();
  b.open(joined);
  b.clock.flush();
  assert.equal(messagesToA(), 1);
  a.open(unjoined);
  takeQuestion();
  b.clock.flush();
  assert.equal(messagesToA(), 1);
});

test('a changed report is sent at once after a pause, and is otherwise delayed', () => {
  const { a } = start();
  a.clock.flush();
  const sentBy = (act: () => void): number => {
    act();
    return a.outbox.splice(0).length;
  };
  const change = (): void => a.limits.spending.renumber();
  assert.deepEqual([change, change, change, () => a.clock.flush(), change].map(sentBy), [2, 0, 0, 2, 2]);
});

test('finding the time at which more is free does not add up the totals for each reported entry', (context) => {
  const { a, c } = start();
  const lines = Array.from({ length: 1_000 }, (_, at) => lineOf('1', 1.8e12 - at * 60_000));
  a.receive('c', { subject: 'limits', body: messageOf(c, lines) });
  const used = context.mock.method(a.limits.totals, 'used');
  assert.ok(a.limits.totals.describe(POLICY, TOTAL, 1.8e12).next !== undefined);
  assert.ok(used.mock.callCount() < 20, `${used.mock.callCount()}`);
});

test('a report of very many entries merges them, and counts no amount for a shorter time', () => {
  const entries = Array.from({ length: 12_000 }, (_, n) => ({
    rule: `rule ${n % 100}`,
    quorum: 'b,c',
    until: 1.8e12 + Math.floor(n / 100) * SLOT_MILLIS,
    amount: '0.5',
  }));
  const { folder: id, since, run, signature } = reportOf(start().c);
  const { lines } = signedReport(
    { identity: { id, since }, number: 1, entries, parts: [] },
    run,
    () => signature,
  )!;
  assert.ok(bytesOf(lines.keys()) <= MAX_REPORT_BYTES);
  const merged = Array.from(lines.values(), ({ entry }) => entry);
  const totalAt = (list: typeof merged, time: number): number =>
    list.reduce(
      (sum, { rule, until, amount }) => sum + (rule === 'rule 7' && until >= time ? Number(amount) : 0),
      0,
    );
  assert.equal(totalAt(merged, 0), 60);
  for (const time of new Set(entries.map(({ until }) => until)))
    assert.ok(totalAt(merged, time) >= totalAt(entries, time));
});
