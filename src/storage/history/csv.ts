/** The history as CSV (RFC 4180), with a row for each message or inner call. A spreadsheet neither computes nor rounds any cell. */
import { withLetters } from '../../core/untrusted.js';
import type { Entry } from './entry.js';
import type { Comparison } from './merged-entry.js';
import { statesText } from './words.js';

type Message = NonNullable<Entry['messages']>[number];

interface Row {
  readonly entry: Entry;
  readonly message: Message | undefined;
  /** The place of the message in its request, from 0. */
  readonly at: number;
  /** The place of the call in its message, from 0, if the message has calls. */
  readonly call: number | undefined;
  /** Those of the call, else of the message. */
  readonly facts: Message['facts'];
  readonly grave: Message['grave'];
}

/** The start of a formula, also in its full-width form. An apostrophe gets one more, so that a program can take the first one off. */
const FORMULA = /^[\t\r\n']|^\s*[=+\-@＝＋－＠]/;
/** The same within a text. A spreadsheet that expects semicolons or tabs misses the quotes, and begins a new cell there. */
const INNER_FORMULA = /(?<=[;\t\r\n])(?='|[ "]*[=+\-@＝＋－＠])/g;
/** Text that a spreadsheet takes for a number, a date, a time or a truth value. */
const VALUE =
  /^[\s\d.,:/%$€£()e+-]+(?:[ap]m)?$|^\s*(?:true|false)\s*$|^[\s\d.,/-]*(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[\s\d.,/-]*$/i;
/** A number that a spreadsheet keeps and shows whole: 15 digits at most, and 11 before the point. */
const EXACT = /^(?=[\d.]{1,16}$)(?:0|[1-9]\d{0,10})(?:\.\d+)?$/;

/** A value as a text. An apostrophe tells a spreadsheet to leave the text as it is. */
export function textCell(value: unknown): string {
  const text = (Array.isArray(value) ? value.join(' ') : String(value ?? '')).replace(
    /[^\t\r\n]+/g,
    withLetters,
  );
  const start = FORMULA.test(text) || VALUE.test(text) ? "'" : '';
  const marked = start + text.replace(INNER_FORMULA, "'");
  return /[",;\t\r\n]/.test(marked) ? `"${marked.replaceAll('"', '""')}"` : marked;
}

/** A value as a number that a spreadsheet can add up, or as a text if digits would get lost. */
export const numberCell = (value: unknown): string =>
  EXACT.test(String(value)) ? String(value) : textCell(value);

const ofEntry =
  (name: keyof Entry) =>
  ({ entry }: Row): string =>
    textCell(entry[name]);

const fact =
  (name: string, cell = textCell) =>
  ({ facts }: Row): string =>
    cell(facts?.[name]);

const peopleWho =
  (wanted: 'approved' | 'rejected') =>
  ({ entry: { people = [] } }: Row): string =>
    textCell(people.filter(({ decision }) => decision === wanted).map(({ person }) => person));

/** A message of Bitcoin may have several signatures. Where that leaves unclear which are whose, the first row has all. */
function signaturesOf({ entry: { signatures = [], messages = [] }, at, call }: Row): readonly string[] {
  if (call) return [];
  if (signatures.length === messages.length) return signatures.slice(at, at + 1);
  return at === 0 ? signatures : [];
}

/** The facts that have a column of their own. */
const OWN_COLUMN = new Set([
  'to',
  'amount',
  'asset',
  'function',
  'fee',
  'chain',
  'contract',
  'names',
  'account',
]);

function otherFacts({ facts = {} }: Row): string {
  const others = Object.entries(facts).filter(([name]) => !OWN_COLUMN.has(name));
  return others.length === 0 ? '' : textCell(JSON.stringify(Object.fromEntries(others)));
}

const COLUMNS: Readonly<Record<string, (row: Row) => string>> = {
  time: ofEntry('time'),
  id: ofEntry('id'),
  state: ofEntry('state'),
  operation: ofEntry('operation'),
  key: ofEntry('key'),
  keyName: ofEntry('keyName'),
  from: ofEntry('from'),
  client: ofEntry('client'),
  payee: fact('to'),
  amount: fact('amount', numberCell),
  asset: fact('asset'),
  function: fact('function'),
  // All calls of a message have its fee, which a sum must count once.
  fee: ({ call, facts }) => (call ? '' : numberCell(facts?.fee)),
  chain: fact('chain', numberCell),
  contract: fact('contract'),
  names: fact('names'),
  otherFacts,
  lacksFacts: ({ entry }) => (entry.lacksFacts ? 'yes' : ''),
  note: ofEntry('note'),
  approvedBy: peopleWho('approved'),
  rejectedBy: peopleWho('rejected'),
  rule: ({ entry: { rule, rules } }) => textCell(rules?.join('; ') ?? rule),
  code: ofEntry('code'),
  reason: ofEntry('reason'),
  quorum: ofEntry('quorum'),
  message: ({ message, at }) => (message === undefined ? '' : String(at + 1)),
  kind: ({ message }) => textCell(message?.kind),
  path: ({ message }) => textCell(message?.path),
  hash: ({ message }) => textCell(message?.hash),
  signatures: (row) => textCell(signaturesOf(row)),
  call: ({ call }) => (call === undefined ? '' : String(call + 1)),
  account: fact('account'),
  grave: ({ grave }) => textCell(grave),
  transactionHash: ({ entry }) => textCell(entry.transaction?.hash),
  transactionState: ({ entry }) => textCell(entry.transaction?.state),
};

export const CSV_HEAD = `${Object.keys(COLUMNS).join(',')}\r\n`;

export const MERGED_CSV_HEAD = CSV_HEAD.replace('\r', ',states,disagreements,missingLogs\r');

const comparisonCells = ({ states, disagreements, missingLogs }: Partial<Comparison>): string =>
  states ? `,${[statesText(states), disagreements, missingLogs].map(textCell).join(',')}` : '';

const CELLS = Object.values(COLUMNS);

const rowsOf = (entry: Entry, message: Message | undefined, at: number): Row[] =>
  message?.calls?.map(({ facts, grave }, call) => ({ entry, message, at, call, facts, grave })) ?? [
    { entry, message, at, call: undefined, facts: message?.facts, grave: message?.grave },
  ];

export const csvRows = (entry: Entry & Partial<Comparison>): string =>
  (entry.messages?.length ? entry.messages : [undefined])
    .flatMap((message, at) => rowsOf(entry, message, at))
    .map((row) => `${CELLS.map((cell) => cell(row)).join(',')}${comparisonCells(entry)}\r\n`)
    .join('');
