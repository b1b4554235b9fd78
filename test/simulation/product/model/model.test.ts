// Tests the checks of the simulation's model on hand-written traces. Each example has one form that violates
// its check, and one form that does not.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { BATCH_CHECKS } from './batch-guarantees.js';
import type { DECISION_CHECKS } from './decision-guarantees.js';
import { type Violation, violationsOf } from './guarantees.js';
import type { INVOICE_CHECKS } from './invoice-guarantees.js';
import { pressuresOf } from './limit-guarantees.js';
import type { PAYMENT_CHECKS } from './payment-guarantees.js';
import { OWN } from './payment-trace.js';
import { DAY, EPOCH, intactHolders, quorumOf, satisfies } from './state.js';
import {
  type ApprovalPolicy,
  type Budget,
  joined,
  type Message,
  type Observation,
  type Rule,
  Trace,
} from './trace.js';
import type { UNWELL_CHECKS } from './unwell-guarantees.js';

const PARTIES = ['alice', 'bob', 'carol'];
const EVERYBODY = [...PARTIES, 'dave', 'mallory'];
const POLICY = 'Threshold(2, Leaf(alice), Leaf(bob), Leaf(carol))';
const WITHOUT_BOB = 'And(Leaf(alice), Leaf(carol))';
const ENABLED = { name: 'treasury', kinds: ['ethereum'], state: 'enabled' };
const DISABLED = { ...ENABLED, state: 'disabled' };
const ETHER = { operation: 'sign', key: 'treasury', kind: 'ethereum', to: ['@payees'] };
const FILE: ApprovalPolicy = {
  previous: null,
  consoles: { alice: 'https://alice.example.com' },
  people: { ann: {}, bea: {} },
  lists: { payees: ['shop'] },
  rules: [
    { name: 'small', ...ETHER, perDay: '1', approvals: 0 },
    { name: 'large', ...ETHER, amount: '5', approvals: 2 },
    { name: 'refresh', operation: 'refresh', approvals: 0 },
    { name: 'changes', operation: 'approvals', approvals: 2 },
  ],
};
const WITH_NEW_PAYEE = {
  id: 'change',
  hash: 'second',
  file: { ...FILE, previous: 'first', lists: { payees: ['shop', 'mill'] } },
};
const PAYMENT: Message = { number: 0, kind: 'ethereum', amount: 6, payee: 'shop' };

/**
 * An entry of an example trace. A number advances the time by that many milliseconds, and `false` is skipped.
 */
type Entry = Observation | number | false;
type Fields<T extends Observation['type']> = Partial<Observation<T>>;

/** Returns a factory for observations of one type. Their party defaults to alice. */
const make =
  <T extends Observation['type']>(type: T, defaults: Omit<Observation<T>, 'type' | 'party'>) =>
  (fields: Fields<T> = {}): Observation =>
    ({ type, party: 'alice', ...defaults, ...fields }) as Observation;

const key = make('key', {
  key: 'treasury',
  attributes: ENABLED,
  isToBeDeleted: false,
  policy: POLICY,
  epoch: 0,
  share: 'complete',
  isBackedUp: true,
});
const policy = make('policy', { hash: 'first', file: FILE });
const called = make('called', {
  call: 1,
  operation: 'sign',
  isDurable: true,
  message: PAYMENT,
  keys: ['treasury'],
});
const answered = make('answered', { call: 1, id: 'one', end: 'failed', reason: 'an error' });
const requested = make('requested', { id: 'one', operation: 'sign', key: 'treasury', message: PAYMENT });
const signing = make('signing', {
  id: 'one',
  quorum: ['alice', 'bob'],
  rule: 'small',
  approvers: ['ann', 'bea'],
});
const effect = make('effect', { id: 'one' });
const approved = make('approved', { id: 'one', approver: 'ann', policy: 'first' });
const prohibited = make('prohibited', { name: 'ban', what: 'freeze', subject: 'treasury', by: 'bea' });
const heard = make('heard', { name: 'ban' });
const lifted = make('lifted', { name: 'ban', isLocal: false });
const lost = make('lost', { hasBackups: true, isCurrent: true });
const configured = make('configured', { policy: 'first', failure: undefined });
const confirmed = make('confirmed', { key: 'treasury', sharing: 'new', epoch: 2, policy: WITHOUT_BOB });
/** Each entry names the party whose folder has the backup, and its owner. */
const stored = (...pairs: readonly string[]): Entry[] =>
  pairs.map((pair) => {
    const [party, owner] = pair.split(' ') as [string, string];
    return { type: 'stored-backup', party, owner, key: 'treasury', sharing: 'new', epoch: 2 };
  });
const OWN_BACKUPS = stored('alice alice', 'carol carol');
const status = make('status', { unrestricted: ['ann', 'treasury'], suspendedAt: {}, differs: [] });
const probed = make('probed', { key: 'treasury', purpose: 'sign', failure: 'an error' });
const step = make('step', { action: 'stall-disk' });
const erased = make('erased', { key: 'treasury', why: 'deleted' });
const frozen = make('frozen', { key: 'treasury' });
const left = make('left', {});
const started = make('started', {});
const posted = make('posted', { id: 'one', event: 'done', says: 'done' });
const lastOpen = PARTIES.map((party) => make('last-open', { ids: [] })({ party }));

const proposed = requested({ operation: 'approvals', key: undefined, message: undefined });
const changed = [make('began', { id: 'one' })(), effect()];
const byTwo = [approved(), approved({ party: 'bob', approver: 'bea' })];
const suspended = [prohibited({ what: 'suspension', subject: 'ann' }), heard()];
const paid = (id: string): Entry[] => [requested({ id }), signing({ id }), effect({ id })];

const ROW: Message = { ...PAYMENT, amount: 30, fee: 100, transaction: { payment: 0, nonce: 5 } };
const asked = (fields: Fields<'requested'> = {}): Observation =>
  requested({ id: 'asked', role: 'payment request', message: ROW, ...fields });
const signedRow = [
  ...byTwo.map((each) => ({ ...each, id: 'asked' })),
  requested({ id: 'row', role: 'signing', of: 'asked', message: ROW }),
  signing({ id: 'row', rule: 'large' }),
];
const replaced = (fields: Partial<Message>): Entry[] => [
  requested({ role: 'replacement', of: 'asked', message: { ...ROW, ...fields } }),
  signing({ rule: 'large', approvers: [] }),
];

const link = make('link', { peer: 'bob', isUp: true });
const denied = make('denied', { id: 'one', reason: '' });
const overstates = make('overstates', {})({ party: 'mallory' });
const figure = make('figure', { rule: 'small', sum: 'amount', period: 'day', used: 6 });

/** Gives all parties an approval policy in which one rule has other fields. */
const withRule = (name: string, fields: Partial<Rule>): Entry[] =>
  EVERYBODY.map((party) =>
    policy({
      party,
      file: {
        ...FILE,
        rules: FILE.rules.map((rule) => (rule.name === name ? { ...rule, ...fields } : rule)),
      },
    }),
  );
const withBudget = (fields: Partial<Budget> = {}): Entry[] =>
  PARTIES.map((party) =>
    policy({ party, file: { ...FILE, budgets: [{ name: 'all', perDay: '3', ...fields }] } }),
  );
/** A payment of 3 ETH that approvers allow. */
const paidLarge: Entry[] = [
  requested({ message: { ...PAYMENT, amount: 30 } }),
  ...byTwo,
  ...['alice', 'bob'].map((party) => signing({ party, rule: 'large' })),
  effect(),
];
/** A payment that the `quorum` signs. Its id also determines the number of its message. */
const paidBy = (id: string, quorum: readonly string[], message: Partial<Message> = {}): Entry[] => [
  requested({ id, message: { ...PAYMENT, number: Number.parseInt(id, 36), ...message } }),
  ...quorum.map((party) => signing({ party, id, quorum })),
  effect({ id }),
];
const [AB, BC, AC, CD, AM, BM] = [
  'alice bob',
  'bob carol',
  'alice carol',
  'carol dave',
  'alice mallory',
  'bob mallory',
].map((names) => names.split(' ')) as [string[], string[], string[], string[], string[], string[]];
/** Makes the treasury's signing policy 2 of 5, and connects all parties. */
const TWO_OF_FIVE: Entry[] = [
  ...EVERYBODY.flatMap((party, i) => [
    policy({ party }),
    key({
      party,
      id: 'change',
      epoch: 1,
      policy: `Threshold(2, ${EVERYBODY.map((each) => `Leaf(${each})`).join(', ')})`,
    }),
    ...EVERYBODY.slice(i + 1).map((peer) => link({ party, peer })),
  ]),
  10_000,
];
const UNTIL_FEBRUARY = Date.UTC(2027, 1) - EPOCH;

/** Builds a trace. If mallory signs in it, she is a dishonest party. */
function traceOf(entries: readonly Entry[]): Trace {
  const dishonest = entries.some(
    (each) => Object(each).type === 'signing' && Object(each).party === 'mallory',
  );
  const trace = new Trace({ parties: PARTIES, dishonest: dishonest ? ['mallory'] : [], approval: 'policy' });
  let time = 0;
  for (const entry of [
    ...PARTIES.flatMap((party) => [started({ party }), policy({ party }), key({ party })]),
    ...entries,
  ]) {
    if (typeof entry === 'number') time += entry;
    else if (entry) trace.add(entry, time);
  }
  return trace;
}

/** The checks that are tested here. The others have their own test files. */
type Check = Exclude<
  Violation['check'],
  | keyof typeof PAYMENT_CHECKS
  | keyof typeof INVOICE_CHECKS
  | keyof typeof BATCH_CHECKS
  | keyof typeof DECISION_CHECKS
  | keyof typeof UNWELL_CHECKS
>;

const EXAMPLES: Record<Check, Record<string, (wrong: boolean) => readonly Entry[]>> = {
  'G1 quorum': {
    'too few signers': (wrong) => [requested(), signing(wrong ? { quorum: ['alice'] } : {})],
    'a removed holder': (wrong) => [
      key({ party: wrong ? 'alice' : 'carol', epoch: 1, policy: WITHOUT_BOB }),
      ...paid('one'),
    ],
    'a disabled key': (wrong) => [wrong && key({ id: 'change', attributes: DISABLED }), ...paid('one')],
  },
  'G1 attributes': {
    'attributes that no honest party has': (wrong) => [
      !wrong && key({ party: 'bob', id: 'change', attributes: DISABLED }),
      key({ attributes: DISABLED }),
    ],
  },
  'G1 erasure': {
    'a deletion without a request': (wrong) => [
      key({ isToBeDeleted: true, id: wrong ? undefined : 'deletion' }),
    ],
    'a holder that was not removed': (wrong) => [
      key({ epoch: 1, policy: WITHOUT_BOB }),
      erased({ party: wrong ? 'carol' : 'bob', why: 'left' }),
    ],
    'a cancelled deletion': (wrong) => [
      key({ isToBeDeleted: true, id: 'deletion' }),
      wrong && key({ id: 'change' }),
      7 * DAY,
      erased(),
    ],
    'an early erasure': (wrong) => [
      key({ isToBeDeleted: true, id: 'deletion' }),
      wrong ? DAY : 7 * DAY,
      erased(),
    ],
  },
  'G1 removal': {
    'a removed holder that becomes a holder again': (wrong) => [
      called({ remove: ['carol'] }),
      answered({ end: 'done' }),
      !wrong && called({ call: 2, add: ['carol'] }),
      key({ epoch: 1 }),
    ],
    'a removal that fails': (wrong) => [
      probed({ purpose: 'remove', failure: wrong ? 'an error' : undefined }),
    ],
  },
  'G2 recovery': {
    'a key that does not sign': (wrong) => [lost(), probed(wrong ? {} : { failure: undefined })],
  },
  'G2 backups first': {
    'a holder without its own backup': (wrong) => [
      ...OWN_BACKUPS,
      ...stored(wrong ? 'alice bob' : 'bob bob'),
      confirmed({ policy: POLICY }),
    ],
    'a holder without the backup of a peer that it needs': (wrong) => [
      ...OWN_BACKUPS,
      ...stored('alice carol', ...(wrong ? [] : ['carol alice'])),
      confirmed(),
    ],
    'a backup that comes after the confirmation': (wrong) => [
      ...stored('alice alice', 'alice carol', 'carol alice'),
      wrong && confirmed(),
      ...stored('carol carol'),
      confirmed(),
    ],
    'a resharing that removes nobody': (wrong) => [
      confirmed({ lost: [], policy: wrong ? POLICY : WITHOUT_BOB }),
    ],
    'a lost party that held no share': (wrong) => [
      confirmed({ lost: [wrong ? 'dave' : 'bob'], policy: POLICY }),
    ],
    'a resharing after an attempt that had no other holder': (wrong) => [
      make('noted', { key: 'treasury', epoch: 1, policy: wrong ? POLICY : `And(Leaf(dave), ${POLICY})` })(),
      confirmed({ lost: [], policy: POLICY }),
    ],
    'a holder that has not come back from a copy': (wrong) => [
      ...stored('alice alice', 'alice carol'),
      make('from-copy', { sharing: wrong ? 'old' : 'new' })({ party: 'carol' }),
      confirmed(),
    ],
  },
  'G2 rules': {
    'a folder with an earlier policy': (wrong) => [1000, lost(), configured(wrong ? { policy: 'old' } : {})],
    'a forged script': (wrong) => [1000, lost(), configured({ takesScript: wrong })],
    'a folder without a configuration, although nothing was reported': (wrong) => [
      1000,
      lost({ isCurrent: wrong }),
      configured({ policy: undefined, failure: 'an error' }),
    ],
  },
  'G2 prohibitions': {
    'a freeze that only a lost party has stored': (wrong) => [
      prohibited(),
      heard(),
      wrong ? 1000 : 999,
      lost(),
      configured(),
      status(),
    ],
  },
  'G3 rules': {
    'an unlisted recipient': (wrong) => [
      requested({ message: { ...PAYMENT, payee: wrong ? 'thief' : 'shop' } }),
      signing(),
    ],
    'a recipient on hold': (wrong) => [
      policy({
        file: { ...FILE, lists: { payees: [{ address: 'shop', notBefore: '2027-02-01T00:00:00Z' }] } },
      }),
      UNTIL_FEBRUARY - Number(wrong),
      ...paid('one'),
    ],
    'two approvers without the one whom the rule includes': (wrong) => [
      policy({
        file: {
          ...FILE,
          people: { ann: {}, bea: {}, cleo: {} },
          rules: [{ ...FILE.rules[3]!, including: 'cleo' }],
        },
      }),
      proposed,
      ...byTwo,
      !wrong && approved({ approver: 'cleo' }),
      ...changed,
    ],
    'a missed policy change that is applied without approvals': (wrong) => [
      proposed,
      ...(wrong ? [] : byTwo),
      effect(),
    ],
    'approvals from only one console': (wrong) => [
      proposed,
      approved(),
      approved({ approver: 'bea', party: wrong ? 'alice' : 'bob' }),
      ...changed,
    ],
    'approvals from only one approver': (wrong) => [
      proposed,
      approved(),
      approved({ approver: wrong ? 'ann' : 'bea', party: 'bob' }),
      ...changed,
    ],
    'a suspended approver': (wrong) => [proposed, ...byTwo, ...(wrong ? suspended : []), ...changed],
    'approvals under an earlier policy': (wrong) => [
      proposed,
      ...byTwo,
      wrong && policy({ hash: 'second' }),
      ...changed,
    ],
  },
  'G3 voided approval': {
    'an approval during a suspension': (wrong) => [
      proposed,
      ...suspended,
      ...byTwo,
      lifted(),
      !wrong && approved(),
      ...changed,
    ],
    'a lifting by a party that is still in the cluster': (wrong) => [
      proposed,
      ...suspended,
      ...byTwo,
      lifted({ party: 'carol' }),
      !wrong && left({ party: 'carol' }),
      ...changed,
    ],
  },
  'G3 record': {
    'a row without the approvals of its payment request': (wrong) => [
      asked(),
      ...byTwo.map((each) => ({ ...each, id: wrong ? 'one' : 'asked' })),
      requested({ role: 'signing', of: 'asked', message: ROW }),
      signing({ rule: 'large' }),
    ],
    'a row of a payment request whose sum no rule allows': (wrong) => [
      asked({ message: joined([ROW, { ...ROW, amount: wrong ? 21 : 20 }]) }),
      ...signedRow,
    ],
    'a replacement above its ceiling': (wrong) => [
      asked(),
      ...signedRow,
      ...replaced({ fee: wrong ? 101 : 100 }),
    ],
    'a replacement for another nonce': (wrong) => [
      asked(),
      ...signedRow,
      ...replaced({ transaction: { payment: 0, nonce: wrong ? 6 : 5 } }),
    ],
    'a replacement at a party that has lost its row': (wrong) => [
      asked(),
      ...signedRow,
      wrong && lost(),
      ...replaced({}),
    ],
    'a missing approver': (wrong) => [
      requested(),
      ...byTwo,
      signing({ rule: 'large', approvers: wrong ? ['ann'] : ['ann', 'bea'] }),
    ],
  },
  'G4 last word': {
    'a refusal of a payment that others have signed': (wrong) => [
      requested(),
      posted({ event: 'denied', says: 'open' }),
      effect(),
      !wrong && posted(),
      ...lastOpen,
    ],
    'a rejection that came too late': (wrong) => [
      requested(),
      posted({ event: 'rejected', says: 'rejected' }),
      wrong && effect(),
      ...lastOpen,
    ],
    'a success that was none': (wrong) => [
      requested(),
      wrong && make('failed', { id: 'one', reason: '' })(),
      posted(),
      ...lastOpen,
    ],
  },
  'G4 failure': {
    'a key of a batch operation that is reported as failed': (wrong) => [
      requested({ operation: 'refresh' }),
      make('failed', { id: 'one', reason: '' })(),
      wrong && effect(),
    ],
    'a change that is reported as failed, but is in force at a peer': (wrong) => [
      proposed,
      ...byTwo,
      answered({ end: wrong ? 'failed' : 'unknown' }),
      effect({ party: 'bob' }),
    ],
  },
  'G5 prohibition': {
    'a row of a rejected payment request': (wrong) => [
      asked(),
      prohibited({ what: 'rejection', subject: wrong ? 'asked' : 'other' }),
      heard(),
      ...signedRow,
    ],
    'a rejected payment': (wrong) => [
      prohibited({ what: 'rejection', subject: 'one' }),
      wrong && heard(),
      ...paid('one'),
    ],
    'a frozen key': (wrong) => [prohibited(), heard(), !wrong && lifted(), ...paid('one')],
    "an operator's freeze, which binds no peer": (wrong) => [
      prohibited({ party: wrong ? 'alice' : 'bob', by: undefined }),
      heard(),
      ...paid('one'),
    ],
    'a freeze that a peer remembers': (wrong) => [
      prohibited(),
      heard(),
      wrong && heard({ party: 'bob' }),
      lost(),
      ...paid('one'),
    ],
  },
  'G5 permanence': {
    'a suspension that is lost': (wrong) => [
      ...suspended,
      lifted({ isLocal: wrong }),
      status({ party: 'bob' }),
    ],
    'a suspension that the only party that knows it has lifted for itself': (wrong) => [
      ...suspended,
      heard({ party: 'carol' }),
      lifted({ party: 'carol', isLocal: true }),
      lost(),
      !wrong && make('new-ca', {})(),
      status({ party: 'bob' }),
    ],
    'a freeze by an approver whom a peer has removed': (wrong) => [
      !wrong && policy({ party: 'bob', file: { ...FILE, people: { ann: {} } } }),
      prohibited(),
      heard(),
      2000,
      policy({ party: 'bob', file: { ...FILE, people: { ann: {} } } }),
      status({ party: 'bob' }),
    ],
    'a freeze that is known only to a party that has left the key': (wrong) => [
      prohibited(),
      heard({ party: 'bob' }),
      key({ epoch: 1, policy: WITHOUT_BOB }),
      !wrong && erased({ party: 'bob', why: 'left' }),
      status({ party: 'carol' }),
    ],
    'a suspension by a party that has left': (wrong) => [
      ...suspended,
      wrong && heard({ party: 'carol' }),
      left(),
      status({ party: 'bob' }),
    ],
  },
  'G5 locked key': {
    'a connection with that key': (wrong) => [
      make('key-lock', { peer: 'bob', publicKey: 'stolen', isLocked: true })(),
      make('admitted', { peer: 'bob', publicKey: wrong ? 'stolen' : 'new' })(),
    ],
    'a lock that only a lost machine may forget': (wrong) => [
      make('key-lock', { peer: 'bob', publicKey: 'stolen', isLocked: true })(),
      !wrong && lost(),
      make('admitted', { peer: 'bob', publicKey: 'stolen' })(),
    ],
  },
  'G5 emergency stop': {
    'a refused freeze': (wrong) => [
      prohibited({ by: wrong ? 'ann' : 'mallory' }),
      make('refused', { name: 'ban', code: 'FORBIDDEN', reason: '' })(),
    ],
    'a freeze at a console that the policy does not list': (wrong) => [
      prohibited(),
      make('refused', { name: 'ban', code: 'FORBIDDEN', reason: '' })({ party: wrong ? 'alice' : 'bob' }),
    ],
  },
  'G6 once': {
    'a second signature': (wrong) => [
      called({ retry: 'idempotency key' }),
      ...paid('one'),
      wrong ? 2 * DAY : 8 * DAY,
      called({ call: 2, retry: 'idempotency key' }),
      ...paid('two'),
    ],
  },
  'G6 definite failure': {
    'an error without a request id': (wrong) => [
      called(),
      answered({ id: undefined, end: wrong ? 'failed' : 'unknown' }),
      ...paid('one'),
    ],
  },
  'G7 limit of the cluster': {
    'three quorums of which each party has signed only 1 ETH': (wrong) => [
      ...paidBy('a', AB, { amount: 5 }),
      ...paidBy('b', BC, { amount: 5 }),
      ...(wrong ? paidBy('c', AC, { amount: 5 }) : []),
    ],
    'the fees of three quorums': (wrong) => [
      ...withRule('small', { feesPerDay: '0.001' }),
      ...[AB, BC, AC].flatMap((quorum, i) =>
        paidBy(`${i}`, quorum, { amount: 0, fee: wrong ? 333_334 : 333_333 }),
      ),
    ],
    'three quorums in a month that ends in another zone': (wrong) => [
      ...withRule('small', { perMonth: '1', monthZone: wrong ? 'America/New_York' : 'UTC' }),
      ...paidBy('a', AB, { amount: 5 }),
      ...paidBy('b', BC, { amount: 5 }),
      UNTIL_FEBRUARY,
      ...paidBy('c', AC, { amount: 5 }),
    ],
    'quorums that share only a dishonest party, while the others are connected': (wrong) => [
      ...TWO_OF_FIVE,
      ...paidBy('a', AM),
      !wrong && link({ isUp: false }),
      ...paidBy('b', BM),
    ],
    'quorums that do not meet, and whose members answer in time': (wrong) => [
      ...TWO_OF_FIVE,
      make('slow', { peer: 'carol', until: 11_000 })(),
      ...paidBy('a', AB),
      wrong ? 10_000 : 0,
      ...paidBy('b', CD),
    ],
    'a payment of which an honest signer survives': (wrong) => [
      ...TWO_OF_FIVE,
      ...paidBy('a', AB),
      lost(),
      !wrong && lost({ party: 'bob' }),
      ...paidBy('b', CD),
    ],
  },
  'G7 limit of a party': {
    'two payments in a day': (wrong) => [...paidBy('a', AB), wrong ? DAY - 1 : DAY, ...paidBy('b', AC)],
    'a message that is signed twice': (wrong) => [
      ...paidBy('a', AB, { number: 0 }),
      ...paidBy('b', AC, { number: Number(wrong) }),
    ],
    'a transaction and its replacement': (wrong) =>
      [AB, AC].flatMap((quorum, i) =>
        paidBy(`${i}`, quorum, { transaction: { payment: 0, nonce: wrong ? i : 0 } }),
      ),
    'a speed-up of a payment that the limit could never have allowed': (wrong) => {
      const message = { ...ROW, amount: wrong ? 11 : 10 };
      return [
        ...paidBy('a', AB),
        ...[requested({ message }), ...byTwo, signing({ rule: 'large' }), effect()],
        ...paidBy('b', AC, message),
      ];
    },
    'spending that a cosigner remembers': (wrong) => [
      ...paidBy('a', AB),
      lost(),
      !wrong && lost({ party: 'bob' }),
      ...paidBy('b', AC),
    ],
  },
  'G7 budget': {
    'payments under two rules': (wrong) => [
      ...withBudget({ perDay: wrong ? '3.5' : '3.6' }),
      ...paidLarge,
      ...paidBy('a', AC),
    ],
    'a payment from before the budget': (wrong) => [
      ...paidLarge,
      ...withBudget({ perDay: wrong ? '3.5' : '3.6' }),
      ...paidBy('a', AC),
    ],
    'a renamed budget': (wrong) => [
      ...withBudget(),
      ...paidLarge,
      ...withBudget({ name: 'new', perDay: wrong ? '3.5' : '3.6' }),
      ...paidBy('a', AC),
    ],
    'a budget for one recipient': (wrong) => [
      ...withBudget({ perDay: '2', to: [wrong ? 'shop' : 'mill'] }),
      ...paidLarge,
    ],
  },
  'G8 fitting payment': {
    'a denial by a budget of a payment that needs approvers': (wrong) => [
      ...withBudget(),
      requested({ message: { ...PAYMENT, amount: wrong ? 30 : 31 } }),
      denied({ reason: "Over today's budget" }),
    ],
    'a denial after a retry with another quorum': (wrong) => [
      requested({ id: 'a' }),
      signing({ id: 'a', quorum: AC }),
      ...AB.map((party) => signing({ party, id: 'a' })),
      requested({ message: { ...PAYMENT, amount: wrong ? 4 : 5 } }),
      denied(),
    ],
    'a denial of a retry while another party reports that the first attempt has failed': (wrong) => [
      requested({ id: 'a' }),
      signing({ id: 'a' }),
      requested({ role: 'signing', ids: ['row'], message: { ...ROW, amount: wrong ? 4 : 5 } }),
      make('told', { id: 'row', wei: '1', batch: 'first', state: 'failed', cause: 'denied' })({
        party: 'carol',
      }),
      denied({ party: 'bob' }),
    ],
    'a denial because of a request that has not passed a gate': (wrong) => [
      requested({ id: 'a' }),
      requested(),
      !wrong && signing({ id: 'a' }),
      denied(),
    ],
    'a row that is shown to approvers because of the rest of its file': (wrong) => [
      make('invoiced', {
        id: 'row',
        invoice: 0,
        wei: '1',
        payment: 0,
        amount: 1,
        to: '',
        call: 0,
        sum: wrong ? 4 : 12,
      })(),
      asked({ message: { ...ROW, amount: 4 } }),
      make('shown', { id: 'asked' })(),
    ],
    'a denial because of a false report that is ignored': (wrong) => [
      overstates,
      wrong && make('ignores', { peer: 'mallory' })(),
      requested(),
      denied({ reason: 'of the total, mallory reports 4' }),
    ],
    'a denial of a cancellation under a limit that was lowered': (wrong) => [
      ...paidBy('a', AB),
      ...withRule('small', { perDay: '0.5', to: ['@payees', OWN] }),
      requested({ message: { ...PAYMENT, amount: 0, payee: wrong ? OWN : 'shop' } }),
      denied(),
    ],
    'a fee bump that is shown to approvers': (wrong) => [
      ...paidBy('a', AB, { transaction: { payment: 0, nonce: 0 } }),
      make('tracked', { id: 'a', hash: '', nonce: 0, state: 'sent' })(),
      requested({ message: { ...PAYMENT, transaction: { payment: wrong ? 0 : 1, nonce: 0 } } }),
      make('shown', { id: 'one' })(),
    ],
  },
  'G8 false report': {
    'a denial that names only honest parties': (wrong) => [
      overstates,
      requested(),
      denied({ reason: `of the total, ${wrong ? 'bob' : 'mallory'} reports 4` }),
    ],
  },
  'G8 fail-over': {
    'a message that counts twice': (wrong) => [make('failed-over', { rise: Number(wrong) })()],
  },
  'G8 old copy': {
    'a copy that goes unnoticed': (wrong) => [make('restored', { problems: wrong ? [] : ['an old copy'] })()],
    'a copy that serves clients': (wrong) => [
      make('restored', { problems: ['an old copy'], servesClients: wrong })(),
    ],
  },
  'G8 prompt payment': {
    'an outage of one party': (wrong) => [
      link({ isUp: wrong }),
      step({ action: 'kill' }),
      10_000,
      called(),
      requested(),
      make('accepted', { call: 1, id: 'one' })(),
      70_000,
      effect(),
    ],
  },
  'G8 one figure': {
    'too little': (wrong) => [...paidBy('a', AB), figure({ party: 'carol', used: wrong ? 0 : 6 })],
    'a payment that only a lost machine has counted': (wrong) => [
      requested(),
      signing({ party: 'carol' }),
      lost({ party: wrong ? 'bob' : 'carol' }),
      figure(),
      figure({ party: 'bob', used: 0 }),
    ],
    'too much': (wrong) => [...paidBy('a', AB), figure({ used: wrong ? 12 : 6 })],
    'a payment with an unknown outcome that only one party shows': (wrong) => [
      requested(),
      signing(),
      figure(),
      figure({ party: 'bob', used: wrong ? 0 : 6 }),
    ],
  },
  'G8 early end': {
    'a payment that fails because of a kill': (wrong) => [
      called({ isDurable: wrong }),
      requested(),
      step({ action: 'kill' }),
      answered(),
    ],
  },
  'G8 catch-up': {
    'a payment in the first moment after an outage': (wrong) => [
      !wrong && started(),
      policy({ party: 'bob', ...WITH_NEW_PAYEE }),
      wrong && started(),
      called(),
      requested({ message: { ...PAYMENT, payee: 'mill' } }),
      answered({ reason: 'REJECTED: denied by the approval policy' }),
      policy(WITH_NEW_PAYEE),
    ],
    'only a peer that has the change can tell of it': (wrong) => [
      policy({ party: 'bob', ...WITH_NEW_PAYEE }),
      started(),
      link({ peer: 'carol' }),
      wrong && link(),
      called(),
      requested({ message: { ...PAYMENT, payee: 'mill' } }),
      answered({ reason: 'REJECTED: denied by the approval policy' }),
      policy(WITH_NEW_PAYEE),
    ],
  },
  'G8 invented freeze': {
    'a freeze that the operator has not asked for': (wrong) => [
      !wrong && prohibited({ by: undefined }),
      frozen(),
    ],
    'more than one freeze from each peer after a recovery': (wrong) => [
      lost(),
      frozen(),
      frozen(),
      wrong && frozen(),
    ],
  },
  'G8 reinstatement': {
    'a console whose approvals do not count': (wrong) => [
      make('reinstated', { approver: 'ann', uncounted: wrong ? ['carol'] : [] })(),
    ],
  },
  'G8 suspended elsewhere': {
    'a lifting at the wrong party': (wrong) => [
      status({ party: 'bob', unrestricted: [], suspendedAt: { ann: ['bob'] } }),
      status({ suspendedAt: { ann: wrong ? [] : ['bob'] } }),
    ],
  },
  'G9 procedure': {
    'a failure without a cause': (wrong) => [
      step({ action: 'add-party' }),
      step({ action: wrong ? 'pay' : 'kill' }),
      make('followed', { action: 'add-party', failure: 'an error' })(),
    ],
  },
  'G2 pruning': {
    'a backup that nothing replaces': (wrong) => [make('pruned', { epoch: 0, isReplaced: !wrong })()],
  },
  'G9 certificates': {
    'a renewal that a peer refuses': (wrong) => [
      step({ action: 'renew-certificate' }),
      make('renewing', { hasNewKey: false, missing: wrong ? ['bob'] : [] })(),
    ],
    'a new key that all peers refuse': (wrong) => [
      step({ action: 'renew-certificate' }),
      make('renewing', { hasNewKey: true, missing: wrong ? ['bob', 'carol'] : ['bob'] })(),
    ],
  },
  'G9 recovery key': {
    'a backup to the replaced key': (wrong) => [
      lost(),
      make('recovered', { recoveryKey: 1, isStale: false })(),
      make('backed-up', { recoveryKey: wrong ? 0 : 1 })(),
    ],
  },
  'G8 failover': {
    'a peer that hangs': (wrong) => [
      step({ party: wrong ? 'bob' : 'alice' }),
      called(),
      requested(),
      100_000,
      answered({ end: 'done' }),
    ],
  },
  'G8 progress': {
    'a request that stays open': (wrong) => [
      requested(),
      wrong && make('open', { id: 'one', waitsFor: ['bob'] })(),
    ],
    'an outdated proposal': (wrong) => [
      called({ previous: 'first' }),
      make('accepted', { call: 1, id: 'one' })(),
      wrong && policy({ hash: 'second' }),
      make('shown', { id: 'one' })(),
    ],
  },
  'G8 schedule': {
    'a key whose refresh a rule allows': (wrong) => [
      !wrong && policy({ file: { ...FILE, rules: [] } }),
      make('overdue', { key: 'treasury', reason: '' })(),
    ],
  },
  'G8 agreement': {
    'parties with different approval policies': (wrong) => [
      policy({ hash: 'second' }),
      status({ party: 'bob' }),
      status({ differs: wrong ? [] : ['bob'] }),
    ],
    'parties with different key attributes': (wrong) => [
      key({ id: 'change', attributes: DISABLED }),
      status({ party: 'bob' }),
      status({ differs: wrong ? [] : ['treasury'] }),
    ],
  },
  'G8 service': {
    'a daemon that exits': (wrong) => [wrong && make('broke', { reason: 'ends' })()],
    'a key that does not sign': (wrong) => [probed(wrong ? {} : { failure: undefined })],
  },
};

for (const [check, examples] of Object.entries(EXAMPLES))
  for (const [name, entries] of Object.entries(examples))
    test(`${check}: ${name}`, () => {
      const checksOf = (wrong: boolean): string[] => [
        ...new Set(violationsOf(traceOf(entries(wrong))).map((each) => each.check)),
      ];
      // A party that exceeds a limit by itself also exceeds the limit of the cluster.
      const implied = check === 'G7 limit of a party' ? ['G7 limit of the cluster'] : [];
      assert.deepEqual([checksOf(true), checksOf(false)], [[check, ...implied], []]);
    });

test('a limit counts as reached when a payment does not fit', () => {
  const pressures = (amount: number): string[] =>
    pressuresOf(traceOf([...paidBy('a', AB), requested({ message: { ...PAYMENT, amount } })]));
  assert.deepEqual([pressures(4), pressures(5).slice(0, 2)], [[], ['any limit', 'of amounts per day']]);
});

test('evaluates nested signing policies', () => {
  const nested = `And(Leaf(dave), ${POLICY})`;
  assert.deepEqual(
    [PARTIES, ['dave', 'bob'], ['dave', 'bob', 'carol']].map((each) => satisfies(each, nested)),
    [false, false, true],
  );
  assert.deepEqual(quorumOf(nested, ['carol'], [...PARTIES, 'dave']), ['alice', 'carol', 'dave']);
});

test('a lost share must be recoverable only if its backup was not reported missing', () => {
  const losses = [
    lost(),
    key({ party: 'bob', isBackedUp: false }),
    lost({ party: 'bob' }),
    lost({ party: 'carol', hasBackups: false }),
  ];
  assert.deepEqual(intactHolders(traceOf(losses), 'treasury'), ['alice']);
});

test('a share that is lost with its folder must be recoverable if a peer has stored a copy', () => {
  const losses = ['alice', 'bob'].map((party) => lost({ party, hasBackups: false, usesCopies: true }));
  const entries = [key({ party: 'carol', epoch: 2 }), ...stored('carol alice', 'bob bob'), ...losses];
  assert.deepEqual(intactHolders(traceOf(entries), 'treasury'), ['alice', 'carol']);
});

test('the model imports only its own files', () => {
  const folder = new URL('.', import.meta.url);
  const imports = readdirSync(folder)
    .filter((name) => /(?<!\.test)\.js$/.test(name))
    .flatMap((name) => readFileSync(new URL(name, folder), 'utf8').match(/(?<=from ['"])[^'"]+/g) ?? []);
  assert.ok(imports.includes('./state.js'));
  for (const each of imports) assert.match(each, /^\.\/[\w-]+\.js$/);
});
