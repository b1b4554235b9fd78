// Tests the checks of batches, and that a decision lasts. Each example has one form that violates its check,
// and one that does not.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BATCH_CHECKS } from './batch-guarantees.js';
import { DECISION_CHECKS } from './decision-guarantees.js';
import { type ApprovalPolicy, joined, type Observation, type Rule, Trace } from './trace.js';

type Entries = readonly (Observation | readonly Observation[] | false)[];

const party = 'alice';
const CHECKS = { ...BATCH_CHECKS, ...DECISION_CHECKS };

/** `A` is another spelling of `a`. A row is written `a` in the batch `1`, and `a 2` in the batch `2`. */
const IDS = ['a', 'b', 'c', 'A'];
const idOf = (row: string): string => row[0]!;
const batchOf = (row: string): string => row[2] ?? '1';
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

const call = (number: number, ids: string[], ...follows: string[]): Observation[] =>
  ids.map((id) => ({
    type: 'invoiced',
    party,
    id,
    invoice: IDS.indexOf(id.toLowerCase()),
    wei: id,
    payment: IDS.indexOf(id),
    amount: 6,
    to: 'shop',
    call: number,
    sum: 6 * ids.length,
    follows,
  }));

function request(
  id: string,
  role: Observation<'requested'>['role'],
  ids: string[],
  of?: string,
  fee = 100,
): Observation {
  const rows = ids.map((each) => {
    const number = IDS.indexOf(idOf(each));
    const transaction = { payment: number, nonce: number };
    return { number, kind: 'ethereum', amount: 6, fee, payee: 'shop', transaction };
  });
  const names = { ids: ids.map(idOf), batches: ids.map(batchOf) };
  return { type: 'requested', party, id, operation: 'sign', role, of, ...names, message: joined(rows) };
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
  ...ids.flatMap((row): Observation[] => {
    const [wei, batch] = [idOf(row), batchOf(row)];
    return [
      { type: 'offered', party, wei, batch, nonce: IDS.indexOf(wei) },
      { type: 'transferred', party, wei, batch, hash: row },
    ];
  }),
];

const told = (row: string, fields: Partial<Observation<'told'>> = {}): Observation => ({
  ...{ type: 'told', party, id: idOf(row), wei: idOf(row), batch: batchOf(row), state: 'waiting' },
  ...fields,
});
const failed = (row: string, cause: string): Observation => told(row, { state: 'failed', cause });
const cancelled = (id: string): Observation => ({ type: 'invoice cancelled', party, id });
const automatic = (...limits: string[]): Observation =>
  policy({ rules: limits.map((perDay) => ({ ...LARGE, approvals: 0, perDay })) });

const APPROVED = [...asked('file', ['a', 'b']), ...approved('file')];
const OTHER_RULES = { rules: [{ ...LARGE, amount: '5' }] };
const NEW_PAYEE = { lists: { payees: ['shop', 'baker'] } };

/** Each trace begins with the policy, and a call with the rows a and b. */
const EXAMPLES: Record<keyof typeof CHECKS, Record<string, (wrong: boolean) => Entries>> = {
  'G6 one payment for an invoice': {
    'two spellings': (wrong) => [call(1, ['A']), sent([wrong ? 'a' : 'b']), sent(['A 2'])],
  },
  'G6 no payment without a retry': {
    'a plain repeat': (wrong) => [failed('a', 'rejected'), call(1, ['a'], wrong ? '' : '1'), sent(['a 2'])],
    'another spelling': (wrong) => [failed('a', 'expired'), call(1, ['A'], wrong ? '' : '1'), sent(['A 2'])],
    'a retry that is repeated after it has failed': (wrong) => [
      [failed('a', 'rejected'), ...call(1, ['a'], '1'), failed('a 2', 'withdrawn')],
      call(2, ['a'], wrong ? '1' : '2'),
      sent(['a 3']),
    ],
    'a cancelled row in the retry of its file': (wrong) => [
      failed('a', 'cancelled'),
      call(1, wrong ? ['a', 'b'] : ['a'], '1'),
      sent(['a 2']),
    ],
  },
  'G6 overlapping batch': {
    'a correction without replace': (wrong) => [
      asked('file', ['a', 'b']),
      call(1, ['c', 'a'], wrong ? '' : '1'),
      asked('correction', ['c 2', 'a 2']),
    ],
  },
  'G5 ended batch': {
    'an end before the first signing': (wrong) => [
      wrong && failed('b', 'withdrawn'),
      sent(['a']),
      failed('b', 'withdrawn'),
    ],
    'but not the end of one row': (wrong) => [failed('b', wrong ? 'expired' : 'cancelled'), sent(['a'])],
    'a replacement': (wrong) => [{ type: 'batch replaced', party, batch: wrong ? '1' : '2' }, sent(['a'])],
  },
  'G3 one request': {
    'a part': (wrong) => [told('b'), asked('file', wrong ? ['a'] : ['a', 'b'])],
    'the rest, after a cancellation': (wrong) => [told('b'), !wrong && cancelled('b'), asked('file', ['a'])],
    'the rest, after a signing': (wrong) => [told('b'), !wrong && sent(['b']), asked('file', ['a'])],
    'two batches': (wrong) => [asked('file', ['a', wrong ? 'b 2' : 'b'])],
  },
  'G3 whole call': {
    'a call that is cut': (wrong) => [told(wrong ? 'b 2' : 'b'), sent(['a'])],
    'a retry of the unpaid row': (wrong) => [
      [told('b'), ...sent(['a']), told('b 2', { retryOf: '1' })],
      call(1, ['a', 'b'], wrong ? '' : '1'),
      sent(['b 2']),
    ],
  },
  'G3 whole file': {
    'a sum above the limit': (wrong) => [automatic(wrong ? '1' : '1.2'), told('b'), sent(['a'])],
    'a rule for each row': (wrong) => [automatic('0.6', wrong ? '0.5' : '0.6'), told('b'), sent(['a'])],
  },
  'G8 repeated batch': {
    'but not during a recovery': (wrong) => [
      {
        ...{ type: 'invoice refused', party, id: 'a', wei: 'a', call: 0, code: 'DISAGREEMENT' },
        reason: wrong ? 'it is waiting' : 'alice has recovered the key',
      },
    ],
    'the same rows': (wrong) => [
      call(1, wrong ? ['a', 'b'] : ['a', 'c']),
      { type: 'invoice refused', party, id: 'a', wei: 'a', call: 1, code: 'DISAGREEMENT', reason: '' },
    ],
  },
  'G5 asked payment': {
    'the id itself': (wrong) => [asked('file', ['a']), !wrong && approved('file'), sent(['a'], 'file')],
    'its retry': (wrong) => [asked('file', [wrong ? 'a' : 'b']), sent(['a 2'])],
    'another spelling': (wrong) => [asked('file', [wrong ? 'a' : 'b']), call(1, ['A']), sent(['A 2'])],
  },
  'G3 sender': Object.fromEntries(
    ['alice', 'bob'].map((first) => [
      `who has sent it first, at ${first}`,
      (wrong: boolean): Entries => [
        policy({ rules: [{ ...LARGE, excludeSender: true }] }),
        call(1, ['c']).map((each) => ({ ...each, party: first, by: wrong ? 'ann' : 'cleo' })),
        { ...request('first', 'payment request', ['c 2']), party: first },
        asked('file', ['c 2']),
        approved('file'),
        sent(['c 2'], 'file'),
      ],
    ]),
  ),
  'G5 rejected batch': {
    'but not its retry': (wrong) => [
      asked('file', ['a', 'b']),
      rejected('file'),
      sent([wrong ? 'b' : 'b 2']),
    ],
  },
  'G5 undecided batch': {
    'the rest after a cancellation': (wrong) => [
      asked('file', ['a']),
      cancelled('a'),
      !wrong && approved('file'),
      sent(['b'], 'file'),
    ],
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
      told('a', { file: 'may.csv' }),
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
      sent(['c 2']),
      APPROVED,
      sent(['a'], 'file'),
    ],
    'a limit, unless it is smaller than the file': (wrong) => [
      policy({ rules: [{ ...LARGE, perDay: wrong ? '1.5' : '1' }] }),
      sent(['c 2']),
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
};

for (const [check, find] of Object.entries(CHECKS))
  for (const [name, entries] of Object.entries(EXAMPLES[check as keyof typeof CHECKS]))
    test(`${check}: ${name}`, () => {
      const counts = [true, false].map((wrong) => {
        const trace = new Trace({ parties: ['alice', 'bob'], dishonest: [], approval: 'policy' });
        for (const entry of [policy(), call(0, ['a', 'b']), ...entries(wrong)].flat())
          if (entry) trace.add(entry, 0);
        return [...find(trace)].length;
      });
      assert.deepEqual(counts, [1, 0]);
    });
