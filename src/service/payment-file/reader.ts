/**
 * Reads the payments of a CSV file, as spreadsheets save it. Whatever could mean two things is refused, with
 * the number that its row has in the spreadsheet.
 */
import { MAX_PAYMENTS, type OrderParams, orderSchema } from '../../api/payment-schemas.js';
import type { Catalog } from '../../content/catalog.js';
import { evmChainNamed } from '../../content/ethereum/assets.js';
import type { MpcError } from '../../core/errors.js';
import { similarNames } from '../../core/similar.js';
import { quoted, quotedText } from '../../core/untrusted.js';
import { withHint } from '../../core/with-hint.js';
import { parse } from '../parse.js';
import { amountReader } from './amounts.js';
import {
  type Cells,
  DAMAGE_HINT,
  isDamaged,
  openSheet,
  plain,
  type Refuse,
  type RowKind,
  type Sheet,
} from './sheet.js';

/** The headers of each column, in lower case and without spaces or marks, besides its own name. */
const HEADERS = {
  id: ['paymentid', 'invoice', 'invoiceid', 'invoiceno', 'invoicenumber'],
  to: ['recipient', 'payee', 'address', 'recipientaddress', 'toaddress'],
  amount: [],
  asset: ['token', 'currency', 'symbol'],
  chain: ['chainid', 'network', 'networkid', 'blockchain'],
  note: ['notes', 'memo', 'description', 'comment'],
} as const;
type Column = keyof typeof HEADERS;
const COLUMNS = Object.keys(HEADERS) as Column[];
const REQUIRED: readonly Column[] = ['id', 'to', 'amount', 'asset'];
/** These headers are not read, but may mean a column. Beside that column, nobody knows which one is meant. */
const SIMILAR_HEADERS: Readonly<Partial<Record<Column, RegExp>>> = {
  id: /^(payment|payout|transfer|transaction|invoice)(id|no|nr|number|ref|reference)$|^ref(erence)?$/,
  to: /^(?!.*name$).*((?<!mail)address|wallet|recipient|payee|beneficiary)/,
  amount: /amount|^(value|sum|total|net|netpay|quantity)$/,
  asset: /asset|token|currency|^coin$/,
  chain: /chain|network/,
};
/** Below a header such as `Amount (€)`, the numbers may be in another unit than the row's asset. */
const UNIT_SIGN = /[\p{Sc}%‰]/u;
/** These headers would choose the account that pays, so they must not be ignored like other columns. */
const ACCOUNT_HEADERS = ['key', 'path', 'from'];

const FORM_HINT =
  'begin the file with the header id,to,amount,asset; the columns chain and note are optional';
const AMOUNT_HINT = 'name the column amount, without a unit, and give each amount in the asset of its row';

export interface RowProblem {
  readonly row: number;
  readonly message: string;
}

export interface PaymentFile {
  /** The rows without a problem. */
  readonly rows: readonly { readonly row: number; readonly order: OrderParams }[];
  readonly problems: readonly RowProblem[];
  /** The headers of the columns that have no effect. */
  readonly ignored: readonly string[];
  /** Whether a row gives its chain by name, so that the result depends on the listed chains. */
  readonly namesChains: boolean;
}

const PAYMENTS: RowKind = {
  noun: 'payment',
  limit: MAX_PAYMENTS,
  mayBeRow: (parts) => parts.length >= REQUIRED.length,
};

/**
 * Parses a file. `defaults` apply to rows without a chain or a note. Throws `USAGE` if the file as a whole
 * cannot be used.
 */
export function readPaymentFile(
  bytes: Uint8Array,
  name: string,
  defaults: Pick<OrderParams, 'chain' | 'note'> = {},
  listed?: Pick<Catalog, 'chains'>,
): PaymentFile {
  const { refuse, beginnings, rowsOf } = openSheet(bytes, name);
  const { delimiter, headerAt, lacks } = findHeader(beginnings);
  if (lacks.length > 0)
    refuse(
      `has no header with the column ${lacks.join(', ')}`,
      lacks.join() === 'amount' ? AMOUNT_HINT : FORM_HINT,
    );

  const filled = rowsOf(delimiter, PAYMENTS);
  const header = filled.find(({ row }) => row === headerAt + 1)?.cells ?? [];
  const at = positionsOf(header, refuse);
  const cell = (cells: Cells, column: Column): string => cells[at[column]] ?? '';
  const body = filled.filter(({ row }) => row > headerAt + 1);
  if (body.length === 0) refuse('has no payments', 'write one in each row below the header');
  if (body.length > MAX_PAYMENTS)
    refuse(`has ${body.length} payments, and the limit is ${MAX_PAYMENTS}`, 'split the file');

  const readAmount = amountReader(body.map(({ cells }) => cell(cells, 'amount').slice(0, 200)));
  const isSplit = splitAmountTest(header, at, body);
  // Some programs end each row with a delimiter. If only some rows have a further cell, theirs are shifted.
  const width = Math.max(header.length, Math.min(...body.map(({ cells }) => cells.length)));
  const rows: { row: number; order: OrderParams }[] = [];
  // Sorting a sheet can move its header below some payments, which must not be taken for a title.
  const problems: RowProblem[] = filled
    .filter(
      ({ row, cells }) =>
        row <= headerAt && cell(cells, 'to') && /^\d[\d.,\s'’]*$/.test(cell(cells, 'amount')),
    )
    .map(({ row }) => ({ row, message: 'a payment is above the header: move the header to the top' }));
  const rowOfId = new Map<string, number>();

  for (const { row, cells } of body) {
    const [id = '', payee = '', amount = '', asset, chain, note] = COLUMNS.map((column) =>
      cell(cells, column),
    );
    // Web pages and macOS write spaces and accents in a name differently, though they look the same.
    const to = payee.normalize().replaceAll('\u00a0', ' ');
    const found = [...cellProblems((column) => cell(cells, column))];
    if (rowOfId.has(id)) found.push(`the id ${quoted(id, 128)} is also in row ${rowOfId.get(id)}`);
    else if (id !== '') rowOfId.set(id, row);
    const read = readAmount(amount.slice(0, 200));
    if (delimiter === ',' && isSplit(cells)) {
      const whole = quoted(`${amount},${cells[at.amount + 1]}`, 40);
      found.splice(
        0,
        found.length,
        `${whole} is ambiguous: write one amount without a comma, or ${amount}${amount.includes('.') ? '0' : '.0'}`,
      );
    } else if (cells.length > width || cells.slice(header.length).some(Boolean))
      found.push(
        `the row has more cells than the header: put quotes around a cell that contains the delimiter`,
      );
    else if (amount !== '' && 'problem' in read) found.push(read.problem);
    let chainId = defaults.chain;
    try {
      if (chain) chainId = evmChainNamed(chain, listed);
    } catch (error) {
      found.push(withHint(error as MpcError));
    }
    if (found.length === 0 && 'amount' in read)
      try {
        const fields = { chain: chainId, note: note || defaults.note };
        rows.push({ row, order: parse(orderSchema, { id, to, asset, ...read, ...fields }) });
      } catch (error) {
        found.push((error as MpcError).message.replace(/^the field /, 'the column '));
      }
    problems.push(...found.map((message) => ({ row, message })));
  }
  const used = Object.values(at);
  const ignored = header.filter((title, index) => title !== '' && !used.includes(index));
  return {
    rows,
    problems,
    ignored,
    namesChains: body.some(({ cells }) => /\D/.test(cell(cells, 'chain'))),
  };
}

/** Returns the positions of the cells that name `column`. */
function candidatesFor(header: Cells, column: Column): number[] {
  const among = (names: readonly string[]): number[] =>
    header.flatMap((title, index) =>
      names.includes(plain(title)) && !(column === 'amount' && UNIT_SIGN.test(title)) ? [index] : [],
    );
  const exact = among([column]);
  // A note moves no money, so its own name may win over the others.
  return column === 'note' && exact.length > 0 ? exact : among([column, ...HEADERS[column]]);
}

/** Returns the delimiter and the row that lack the fewest required columns. */
function findHeader(beginnings: Sheet['beginnings']): {
  readonly delimiter: string;
  readonly headerAt: number;
  readonly lacks: readonly Column[];
} {
  let best = { delimiter: ',', headerAt: 0, lacks: REQUIRED };
  for (const { delimiter, first } of beginnings) {
    for (const [headerAt, cells] of first.entries()) {
      const lacks = REQUIRED.filter((column) => candidatesFor(cells, column).length === 0);
      if (lacks.length < best.lacks.length) best = { delimiter, headerAt, lacks };
    }
  }
  return best;
}

/** Ignoring a column with such a header could pay its rows on another chain. */
const mayNameChain = (title: string): boolean =>
  SIMILAR_HEADERS.chain!.test(title) || similarNames(title, ['chain']).length > 0;

/** Returns the position of each column, or -1 if the file lacks it. */
function positionsOf(header: Cells, refuse: Refuse): Readonly<Record<Column, number>> {
  const positions = COLUMNS.map((column) => {
    const [first = -1, other] = candidatesFor(header, column);
    const second =
      other ??
      header.findIndex((title, index) => index !== first && SIMILAR_HEADERS[column]?.test(plain(title)));
    if (first >= 0 && second >= 0)
      refuse(
        `has two columns for ${column}: ${quotedText(header[first]!, 40)} and ${quotedText(header[second]!, 40)}`,
        `name the right one ${column}, and remove the other or give it an unrelated name`,
      );
    return [column, first] as const;
  });
  const at = Object.fromEntries(positions) as Record<Column, number>;
  for (const title of header) {
    const column = `has the column ${quotedText(title, 40)}`;
    if (ACCOUNT_HEADERS.includes(plain(title)))
      refuse(`${column}, but one account pays all its rows`, 'remove the column, and use --key and --path');
    if (at.chain < 0 && mayNameChain(plain(title)))
      refuse(
        column,
        'name it chain if it has the name or id of the chain, and otherwise something less similar',
      );
  }
  return at;
}

function* cellProblems(cell: (column: Column) => string): Generator<string> {
  const empty = REQUIRED.filter((column) => cell(column) === '');
  if (empty.length > 0) yield `there is nothing in the column ${empty.join(', ')}`;
  // A changed id would pay again, because it is no longer the id of the earlier payment.
  for (const column of ['id', 'to'] as const)
    if (isDamaged(cell(column)))
      yield `the spreadsheet has damaged ${quoted(cell(column), 40)} in the column ${column}: ${DAMAGE_HINT}`;
}

/**
 * Returns a test for an amount whose comma has no quotes around it. `1,250` then is the amount 1, and a
 * number in a cell where none belongs: beyond the header's end, in the note, or in another column of text.
 */
function splitAmountTest(
  header: Cells,
  at: Readonly<Record<Column, number>>,
  body: readonly { readonly cells: Cells }[],
): (cells: Cells) => boolean {
  const next = at.amount + 1;
  const isTail = (text = ''): boolean => /^\d+(\.\d+)?$/.test(text);
  const takesNumbers =
    next === at.id ||
    next === at.chain ||
    (!Object.values(at).includes(next) &&
      Boolean(header[next]) &&
      body.every(({ cells }) => isTail(cells[next])));
  return (cells) =>
    /^(\d+|[1-9]\d{0,2}(\D\d{3})+)$/.test(cells[at.amount] ?? '') &&
    isTail(cells[next]) &&
    (cells.length > header.length || !takesNumbers);
}
