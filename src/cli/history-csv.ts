/** The history as CSV (RFC 4180), with a row for each message. A spreadsheet neither computes nor rounds any cell of it. */
import type { Entry } from '../storage/history/entry.js';

type Message = NonNullable<Entry['messages']>[number];

interface Row {
  readonly entry: Entry;
  readonly message: Message | undefined;
  /** The place of the message in its request, from 0. */
  readonly at: number;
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
/** Characters that steer a terminal, or hide or reverse text. */
const HIDDEN = /[^\P{Cc}\t\r\n]|[\p{Cf}\p{Cs}\u2028\u2029]/gu;

/** A value as a text. An apostrophe tells a spreadsheet to leave the text as it is. */
export function textCell(value: unknown): string {
  const text = (Array.isArray(value) ? value.join(' ') : String(value ?? '')).replace(
    HIDDEN,
    (hidden) => `\\u{${hidden.codePointAt(0)!.toString(16)}}`,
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
  ({ message }: Row): string =>
    cell(message?.facts?.[name]);

const peopleWho =
  (wanted: 'approved' | 'rejected') =>
  ({ entry: { people = [] } }: Row): string =>
    textCell(people.filter(({ decision }) => decision === wanted).map(({ person }) => person));

/** A message of Bitcoin may have several signatures. Where that leaves unclear which are whose, the first row has all. */
function signaturesOf({ entry: { signatures = [], messages = [] }, at }: Row): readonly string[] {
  if (signatures.length === messages.length) return signatures.slice(at, at + 1);
  return at === 0 ? signatures : [];
}

/** The facts that have a column of their own. */
const OWN_COLUMN = new Set(['to', 'amount', 'asset', 'function', 'fee', 'chain', 'contract', 'names']);

function otherFacts({ message }: Row): string {
  const others = Object.entries(message?.facts ?? {}).filter(([name]) => !OWN_COLUMN.has(name));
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
  fee: fact('fee', numberCell),
  chain: fact('chain', numberCell),
  contract: fact('contract'),
  names: fact('names'),
  otherFacts,
  lacksFacts: ({ entry }) => (entry.lacksFacts ? 'yes' : ''),
  note: ofEntry('note'),
  approvedBy: peopleWho('approved'),
  rejectedBy: peopleWho('rejected'),
  rule: ofEntry('rule'),
  code: ofEntry('code'),
  reason: ofEntry('reason'),
  quorum: ofEntry('quorum'),
  message: ({ message, at }) => (message === undefined ? '' : String(at + 1)),
  kind: ({ message }) => textCell(message?.kind),
  path: ({ message }) => textCell(message?.path),
  hash: ({ message }) => textCell(message?.hash),
  signatures: (row) => textCell(signaturesOf(row)),
};

export const CSV_HEAD = `${Object.keys(COLUMNS).join(',')}\r\n`;

const CELLS = Object.values(COLUMNS);

export const csvRows = (entry: Entry): string =>
  (entry.messages?.length ? entry.messages : [undefined])
    .map((message, at) => `${CELLS.map((cell) => cell({ entry, message, at })).join(',')}\r\n`)
    .join('');
