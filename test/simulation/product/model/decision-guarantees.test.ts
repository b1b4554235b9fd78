// Tests the checks that a decision lasts. Each example has one form that violates its check, and one that does
// not.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DECISION_CHECKS } from './decision-guarantees.js';
import { attemptsUpTo } from './decision-state.js';
import { type ApprovalPolicy, joined, type Observation, type Rule, Trace } from './trace.js';

type Entries = readonly (Observation | readonly Observation[] | false)[];

const party = 'alice';
const IDS = ['a', 'b', 'a#2'];
const LARGE: Rule = { name: 'large', operation: 'sign', kind: 'ethereum', fee: '0.01', approvals: 2 };

function policy(changes: Partial<ApprovalPolicy> = {}): Observation {
  const people = { ann: {}, bea: {} };
  const file = {
    consoles: {},
    previous: null,
    people,
    lists: { payees: ['shop'] },
    rules: [LARGE],
    ...changes,
  };
  return { type: 'policy', party, hash: JSON.stringify(changes), file };
}

const call = (number: number, ids: string[]): Observation[] =>
  ids.map((id) => ({
    type: 'invoiced',
    party,
    id,
    wei: id,
    payment: IDS.indexOf(id),
    amount: 6,
    to: 'shop',
    call: number,
    sum: 6 * ids.length,
  }));

function request(
  id: string,
  role: Observation<'requested'>['role'],
  ids: string[],
  of?: string,
  fee = 100,
): Observation {
  const rows = ids.map((each) => {
    const number = IDS.indexOf(each);
    const transaction = { payment: number, nonce: number };
    return { number, kind: 'ethereum', amount: 6, fee, payee: 'shop', transaction };
  });
  return { type: 'requested', party, id, operation: 'sign', role, of, ids, message: joined(rows) };
}

const asked = (id: string, ids: string[]): Observation[] => [
  request(id, 'payment request', ids),
  { type: 'posted', party, id, event: 'waiting', says: 'open' },
];

const approved = (id: string): Observation[] => [
  { type: 'approved', party, id, approver: 'ann', policy: '{}' },
  { type: 'approved', party: 'bob', id, approver: 'bea', policy: '{}' },
];

const rejected = (subject: string): Observation[] => [
  { type: 'prohibited', party, name: 'no', what: 'rejection', subject, by: 'ann' },
  { type: 'heard', party, name: 'no' },
];

const signed = (id: string): Observation[] => [
  { type: 'signing', party, id, quorum: [party], rule: 'large', approvers: [] },
  { type: 'effect', party, id },
];

const sent = (ids: string[], of?: string, fee?: number): Observation[] => [
  request(`signing of ${ids}`, 'signing', ids, of, fee),
  ...signed(`signing of ${ids}`),
  ...ids.map((wei): Observation => ({ type: 'offered', party, wei, nonce: IDS.indexOf(wei) })),
];

const APPROVED = [...asked('file', ['a', 'b']), ...approved('file')];
const OTHER_RULES = { rules: [{ ...LARGE, amount: '5' }] };
const NEW_PAYEE = { lists: { payees: ['shop', 'baker'] } };

/** Each trace begins with the policy, and a call with the rows a and b. */
const EXAMPLES: Record<keyof typeof DECISION_CHECKS, Record<string, (wrong: boolean) => Entries>> = {
  'G5 asked payment': {
    'the id itself': (wrong) => [asked('file', ['a']), !wrong && approved('file'), sent(['a'], 'file')],
    'its retry': (wrong) => [asked('file', [wrong ? 'a' : 'b']), call(1, ['a#2']), sent(['a#2'])],
  },
  'G3 sender': Object.fromEntries(
    ['alice', 'bob'].map((first) => [
      `who has sent it first, at ${first}`,
      (wrong: boolean): Entries => [
        policy({ rules: [{ ...LARGE, excludeSender: true }] }),
        call(1, ['a#2']).map((each) => ({ ...each, party: first, by: wrong ? 'ann' : 'cleo' })),
        { ...request('first', 'payment request', ['a#2']), party: first },
        asked('file', ['a#2']),
        approved('file'),
        sent(['a#2'], 'file'),
      ],
    ]),
  ),
  'G5 rejected call': {
    'another request of the call': (wrong) => [
      asked('first', ['a']),
      asked('second', ['b']),
      approved('second'),
      wrong && rejected('first'),
      sent(['b'], 'second'),
    ],
    'a later row, unless people approve it': (wrong) => [
      asked('file', ['a']),
      rejected('file'),
      call(1, ['a', 'b#2']),
      asked('retry', ['b#2']),
      !wrong && approved('retry'),
      sent(['b#2'], 'retry'),
    ],
    'a repeat, but not a row that is sent alone': (wrong) => [
      asked('file', ['a']),
      rejected('file'),
      call(1, wrong ? ['a', 'b'] : ['b']),
      sent(['b']),
    ],
  },
  'G5 rejected correction': {
    'the row that it has replaced': (wrong) => [
      APPROVED,
      { type: 'told', party, id: 'a', wei: 'a', state: 'waiting' },
      call(1, wrong ? ['a', 'c'] : ['c']),
      asked('correction', ['c']),
      rejected('correction'),
      sent(['b'], 'file'),
    ],
  },
  'G5 undecided call': {
    'an automatic row': (wrong) => [asked('file', ['a']), !wrong && approved('file'), sent(['b'])],
  },
  'G5 replacement': {
    'above the ceiling': (wrong) => [
      APPROVED,
      sent(['a'], 'file'),
      request('faster', 'replacement', ['a'], 'file', wrong ? 101 : 100),
      signed('faster'),
    ],
    'of a stopped payment': (wrong) => [
      APPROVED,
      sent(['a'], 'file'),
      { type: 'invoice stopped', party, id: 'a' },
      request('faster', 'replacement', ['a'], 'file'),
      !wrong && approved('faster'),
      signed('faster'),
    ],
  },
  'G5 removed address': {
    'under a rule for any recipient': (wrong) => [
      APPROVED,
      policy(wrong ? { lists: { payees: [] } } : NEW_PAYEE),
      sent(['a'], 'file'),
    ],
  },
  'G5 cancelled file': {
    'a row that was waiting': (wrong) => [
      { type: 'told', party, id: 'a', wei: 'a', state: 'waiting', file: 'may.csv' },
      { type: 'file cancelled', party, file: wrong ? 'may.csv' : 'june.csv', since: 4 },
      sent(['a']),
    ],
  },
  'G3 changed rules': {
    'a change that is undone': (wrong) => [
      APPROVED,
      policy(wrong ? OTHER_RULES : NEW_PAYEE),
      policy(),
      sent(['a'], 'file'),
    ],
  },
  'G3 fees of a signing': {
    'two rows': (wrong) => [APPROVED, sent(['a', 'b'], 'file', wrong ? 5_000_001 : 5_000_000)],
  },
  'G8 covered file': {
    'a budget': (wrong) => [
      policy({ budgets: [{ name: 'all', perDay: wrong ? '1.5' : '2' }] }),
      sent(['a#2']),
      APPROVED,
      sent(['a'], 'file'),
    ],
    'a limit, unless it is smaller than the file': (wrong) => [
      policy({ rules: [{ ...LARGE, perDay: wrong ? '1.5' : '1' }] }),
      sent(['a#2']),
      APPROVED,
      sent(['a'], 'file'),
    ],
  },
  'G8 lasting approval': {
    'a new request': (wrong) => [
      APPROVED,
      policy(wrong ? NEW_PAYEE : OTHER_RULES),
      asked('again', ['a', 'b']),
    ],
    'the same request': (wrong) => [
      APPROVED,
      policy(wrong ? NEW_PAYEE : OTHER_RULES),
      { type: 'shown', party, id: 'file' },
    ],
  },
  'G8 one request': {
    'fees that fit': (wrong) => [{ type: 'base fee', party, gwei: wrong ? 180 : 210 }, asked('part', ['a'])],
  },
};

for (const [check, find] of Object.entries(DECISION_CHECKS))
  for (const [name, entries] of Object.entries(EXAMPLES[check as keyof typeof DECISION_CHECKS]))
    test(`${check}: ${name}`, () => {
      const counts = [true, false].map((wrong) => {
        const trace = new Trace({ parties: ['alice', 'bob'], dishonest: [], approval: 'policy' });
        for (const entry of [policy(), call(0, ['a', 'b']), ...entries(wrong)].flat())
          if (entry) trace.add(entry, 0);
        return [...find(trace)].length;
      });
      assert.deepEqual(counts, [1, 0]);
    });

test('a retry follows all earlier attempts', () =>
  assert.deepEqual(attemptsUpTo('a#3'), ['a#3', 'a#2', 'a']));
