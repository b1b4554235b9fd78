/**
 * This folder reads and checks a CSV file of payments, for `pay --file` and for an upload in the console
 * alike. This file checks the rows with the daemon.
 */

import { Semaphore } from '../../core/condition.js';
import { MpcError } from '../../core/errors.js';
import { searchForm } from '../../core/search.js';
import { looseName } from '../../core/similar.js';
import { legible } from '../../core/untrusted.js';
import { withHint } from '../../core/with-hint.js';
import { withoutFullStop } from '../../policy/wording.js';
import { duplicateText, quotedId } from '../../signer/api/payment-error.js';
import type { OrderParams, PaymentResult } from '../../signer/api/payment-schemas.js';
import type { Duplicate, Payment } from '../../signer/public-types/payment.js';
import { attemptsOf, findPayment, retriedText, transferText } from '../ids/payment-attempts.js';
import type { PaymentFile, RowProblem } from './reader.js';

export type DryRun = PaymentResult<'pay-dry-run'>;
export type Refusal = Pick<MpcError, 'code' | 'hint'>;
type PlannedRequest = DryRun['requests'][number];
type Rows = PaymentFile['rows'];

/** The daemon's commands for one account. */
export interface AccountCommands {
  readonly dryRun: (payments: OrderParams[]) => Promise<DryRun>;
  readonly payment: (id: string) => Promise<{ readonly payment: Payment }>;
  readonly signal: AbortSignal;
}

/** A payment that has failed, the id of its latest attempt, and a sentence about both. */
export type Retry = readonly [failed: string, retry: string, text: string];

export type CheckedFile =
  | { readonly dryRun: DryRun; readonly retries: readonly Retry[] }
  | {
      readonly problems: readonly RowProblem[];
      /** The daemon's refusal, if the file itself could be read. */
      readonly refusal: Refusal | undefined;
      /** Whether the id of a row belongs to a payment with other content. */
      readonly hasTakenId: boolean;
    };

/** The daemon names one wrong payment in each answer, and checks all the others again for the next. */
const MAX_DRY_RUNS = 10;

const PARALLEL_LOOKUPS = 16;

/**
 * Returns the dry run of a file, or all the wrong rows that it can find. The orders of rows that have failed
 * get other ids, as in {@link moveToRetries}.
 */
export async function checkFile(
  commands: AccountCommands,
  file: PaymentFile,
  retry = false,
): Promise<CheckedFile> {
  const first = await checkRows(commands, file, retry);
  if ('problems' in first && !first.hasTakenId) return first;
  // The daemon refuses a corrected row under its first id, and does not say then which rows have failed.
  const failed = 'dryRun' in first ? first.dryRun.known.filter(({ state }) => state === 'failed') : undefined;
  const retries = await moveToRetries(
    commands,
    file.rows.map(({ order }) => order),
    retry ? 'uncancelled' : 'none',
    failed,
  );
  if (retries.length === 0) return first;
  const second = await checkRows(commands, file, retry);
  if ('dryRun' in second) return { ...second, retries };
  const problems = second.problems.map(({ row, message }): RowProblem => {
    const id = file.rows.find((each) => each.row === row)?.order.id;
    const [, , text] = retries.find(([from, to]) => id === from || id === to) ?? [];
    return { row, message: text === undefined ? message : `${message}; ${text}` };
  });
  return { ...second, problems };
}

/**
 * Gives the order of each failed payment the id of its latest retry, or of its next one if it is among those
 * to `renew`. The daemon compares an order with the payment of that id, so a retry never passes for another
 * payment. Without the list of `failed` payments, each order is looked up.
 */
export async function moveToRetries(
  commands: AccountCommands,
  orders: readonly OrderParams[],
  renew: 'all' | 'uncancelled' | 'none',
  failed?: readonly Payment[],
): Promise<Retry[]> {
  const ids = new Set(orders.map(({ id }) => id));
  const turns = new Semaphore(PARALLEL_LOOKUPS);
  const move = async (order: OrderParams): Promise<Retry[]> => {
    using _turn = await turns.enter(commands.signal);
    const { id } = order;
    const given = failed ? failed.find((each) => each.id === id) : await findPayment(commands.payment, id);
    if (given === undefined || (given.id === id && given.state !== 'failed')) return [];
    const { latest, retryId } = await attemptsOf(given, commands.payment);
    const isSkipped = renew === 'uncancelled' && latest.state === 'failed' && latest.cause === 'cancelled';
    const mayBeNew = renew !== 'none' && !isSkipped;
    if (mayBeNew && latest.state === 'failed' && mayCorrect(order, latest)) {
      order.id = retryId();
      const change = (await repeats(commands, order, latest))
        ? ''
        : `, which pays ${legible(`${order.amount} ${order.asset} to ${order.to}`, 500)} instead of ${transferText(latest)}`;
      return [[id, order.id, `${quotedId(id)} has failed, and its retry is ${quotedId(order.id)}${change}`]];
    }
    if (latest.id === id && !isSkipped) return [];
    // A file from before the correction keeps its failed row, so that its other rows can still go on.
    if (mayBeNew || (!ids.has(latest.id) && (await repeats(commands, order, latest)))) order.id = latest.id;
    return [[id, latest.id, isSkipped ? skippedText(latest) : retriedText(id, latest)]];
  };
  return (await Promise.all(orders.map(move))).flat();
}

const skippedText = ({ id }: Payment): string =>
  `${quotedId(id)} was cancelled, so the file does not retry it: delete its row, or retry that payment by itself`;

const ELSEWHERE = {
  code: 'DISAGREEMENT',
  hint: 'an id belongs to one paying address: retry with the key of that payment, or leave it out. To pay both, use a new id',
} as const satisfies Refusal;

const SENT_ALREADY = {
  code: 'DISAGREEMENT',
  hint: 'that invoice was sent from the console: delete its row, and retry it there if it was rejected. To pay it once more, use another id',
} as const satisfies Refusal;

type Repeat = { readonly id: string; readonly message: string };

/** Returns the new payments that have a duplicate of one kind. */
const repeatsIn = ({ requests }: DryRun, isOfKind: (other: Duplicate) => boolean): Repeat[] =>
  requests
    .flatMap(({ payments }) => payments)
    .flatMap(({ id, duplicateOf: other }) =>
      other && isOfKind(other) ? { id, message: duplicateText(id, other) } : [],
    );

/** Returns the new payments whose id is open or paid in another account. */
const paidElsewhere = (dryRun: DryRun): Repeat[] =>
  repeatsIn(dryRun, ({ same, from }) => same === 'id' && from !== undefined);

export function checkNotPaidElsewhere(dryRun: DryRun): void {
  const [paid] = paidElsewhere(dryRun);
  if (paid) throw new MpcError(ELSEWHERE.code, `${paid.message}; nothing was sent`, ELSEWHERE);
}

/** A file's ids may happen to look like those of Send, so its rows count only against Send's payments. */
export function checkInvoicesUnpaid(dryRun: DryRun, isFile = false): void {
  const [paid] = repeatsIn(dryRun, ({ isInvoice, isSent }) => (isFile ? isSent : isInvoice) === true);
  if (paid)
    throw new MpcError('USAGE', `${paid.message}; nothing was sent`, {
      hint: 'only to pay more, such as an instalment, use another invoice number',
    });
}

/** An order with another recipient and another amount is taken for another payment that reuses the id. */
const mayCorrect = (order: OrderParams, { to, payee = to, amount, asset }: Payment): boolean =>
  [to, payee].some((each) =>
    [order.to, order.payee].some(
      (given) => given !== undefined && looseName(searchForm(each)) === looseName(searchForm(given)),
    ),
  ) ||
  // Only the daemon knows which symbol the address of a token stands for.
  (Number(order.amount) === Number(amount) &&
    (order.asset.startsWith('0x') || searchForm(order.asset) === searchForm(asset)));

/** Whether the daemon takes an order for a repeat of the payment. Only it knows what the names stand for. */
async function repeats({ dryRun }: AccountCommands, order: OrderParams, { id }: Payment): Promise<boolean> {
  try {
    await dryRun([{ ...order, id }]);
    return true;
  } catch (error) {
    if (error instanceof MpcError && error.code === 'DISAGREEMENT') return false;
    throw error;
  }
}

async function checkRows(commands: AccountCommands, file: PaymentFile, retry: boolean): Promise<CheckedFile> {
  const problems = [...file.problems];
  let { rows } = file;
  let refusal: Refusal | undefined;
  let hasTakenId = false;
  const hints = new Map<RowProblem, string | undefined>();
  for (let runs = 0; runs < MAX_DRY_RUNS && rows.length > 0; runs += 1)
    try {
      const dryRun = await commands.dryRun(rows.map(({ order }) => order));
      const sent = repeatsIn(dryRun, ({ isSent }) => isSent === true);
      const repeated = sent.length > 0 || !retry ? sent : paidElsewhere(dryRun);
      for (const { id, message } of repeated) {
        problems.push({ row: rows.find(({ order }) => order.id === id)!.row, message });
        refusal ??= sent.length > 0 ? SENT_ALREADY : ELSEWHERE;
      }
      problems.push(...(await deniedRows(commands, dryRun, rows)));
      if (problems.length === 0) return { dryRun, retries: [] };
      refusal ??= { code: 'REJECTED', hint: undefined };
      break;
    } catch (error) {
      const problem = (await isAboutAccount(commands, error, rows)) ? undefined : problemOf(error, rows);
      if (problem === undefined && problems.length === 0) throw error;
      if (problem === undefined) break;
      refusal ??= error as MpcError;
      hasTakenId ||= (error as MpcError).code === 'DISAGREEMENT';
      problems.push(problem);
      if ((error as MpcError).code === 'USAGE') hints.set(problem, (error as MpcError).hint);
      rows = rows.filter(({ row }) => row !== problem.row);
    }
  // The refusal has the hint of one row. Several rows each need their own, such as the nearest name.
  const explained = (problem: RowProblem): RowProblem => ({
    ...problem,
    message: withHint({ ...problem, hint: hints.get(problem) }),
  });
  return {
    problems: (problems.length > 1 ? problems.map(explained) : problems).sort((a, b) => a.row - b.row),
    refusal: file.problems.length === 0 ? refusal : undefined,
    hasTakenId,
  };
}

/**
 * Whether the refusal of a single row is about the account, such as a missing key. The daemon checks the
 * account first, so only then does it refuse a call that has the row twice in the same words.
 */
async function isAboutAccount({ dryRun }: AccountCommands, error: unknown, rows: Rows): Promise<boolean> {
  if (rows.length > 1 || !(error instanceof MpcError) || error.code !== 'USAGE') return false;
  return (
    (await dryRun([rows[0]!.order, rows[0]!.order]).catch(({ message }: Error) => message)) === error.message
  );
}

/** Returns the row that the daemon has refused. It names a payment only if the call has several. */
export function problemOf(error: unknown, rows: Rows): RowProblem | undefined {
  if (!(error instanceof MpcError) || !['USAGE', 'DISAGREEMENT', 'REJECTED'].includes(error.code))
    return undefined;
  const { message } = error;
  const named = rows.find(
    ({ order }) => rows.length === 1 || message.startsWith(`payment ${JSON.stringify(order.id)}: `),
  );
  return named && { row: named.row, message };
}

/** Finds the rows that the rules deny by themselves. A dry run has one verdict for each request. */
async function deniedRows(
  commands: AccountCommands,
  { requests }: DryRun,
  rows: Rows,
): Promise<RowProblem[]> {
  const ids = requests.find(isDenied)?.payments.map(({ id }) => id) ?? [];
  const problems: RowProblem[] = [];
  for (const { row, order } of rows.filter(({ order }) => ids.includes(order.id))) {
    const denied = (await commands.dryRun([order])).requests.find(isDenied);
    if (denied !== undefined) problems.push({ row, message: denialOf(denied) });
    if (problems.length === MAX_DRY_RUNS) break;
  }
  return problems;
}

export const isDenied = ({ verdict }: PlannedRequest): boolean => verdict.decision === 'rejected';

const denialOf = ({ payments: [first], verdict }: PlannedRequest, when = ''): string =>
  `payment ${quotedId(first!.id)}${when}: ${withoutFullStop(verdict.summary)}`;

/** Throws `REJECTED` if the rules would deny a request of the dry run. */
export function checkVerdicts({ requests }: DryRun): void {
  const denied = requests.find(isDenied);
  if (denied === undefined) return;
  // `checkFile` has refused the rows that are denied by themselves.
  const denial = denialOf(denied, requests.length > 1 ? ', after the other payments' : '');
  throw new MpcError('REJECTED', `${denial}; nothing was sent`, { hint: denied.verdict.hint });
}

/** Returns the name under which the ledger has a file. */
export const fileNameOf = (name: string): string =>
  name.slice(0, 120).replace(/\p{Surrogate}/gu, '') || 'payments';
