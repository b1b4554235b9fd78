/**
 * This folder reads and checks a CSV file of payments, for `pay --file` and for an upload in the console
 * alike. This file checks the rows with the daemon.
 */

import type { OrderParams, PaymentResult } from '../../api/payment-schemas.js';
import { Semaphore } from '../../core/condition.js';
import { MpcError } from '../../core/errors.js';
import type { Payment } from '../../core/payment.js';
import { quotedId } from '../../core/payment-error.js';
import { attemptsOf } from '../payment-attempts.js';
import type { PaymentFile, RowProblem } from './reader.js';

export type DryRun = PaymentResult<'pay-dry-run'>;
export type Refusal = Pick<MpcError, 'code' | 'hint'>;
type PlannedRequest = DryRun['requests'][number];
type Rows = PaymentFile['rows'];

/** The daemon's commands for one account. */
export interface AccountCommands {
  readonly dryRun: (payments: OrderParams[]) => Promise<DryRun>;
  readonly payment: (id: string, key: string) => Promise<{ readonly payment: Payment }>;
  readonly signal: AbortSignal;
}

/** A payment that has failed, and the id that has taken its place. */
export type Retry = readonly [failed: string, retry: string];

export type CheckedFile =
  | { readonly dryRun: DryRun; readonly retries: readonly Retry[] }
  /** `refusal` is the daemon's, if the file itself could be read. */
  | { readonly problems: readonly RowProblem[]; readonly refusal: Refusal | undefined };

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
  const first = await checkRows(commands, file);
  if ('problems' in first) return first;
  const orders = file.rows.map(({ order }) => order);
  const retries = await moveToRetries(commands, orders, first.dryRun, retry);
  return retries.length === 0 ? first : { ...(await checkRows(commands, file)), retries };
}

/** Gives the order of each failed payment the id of its latest retry, or with `mayBeNew` of its next one. */
export async function moveToRetries(
  { payment, signal }: AccountCommands,
  orders: readonly OrderParams[],
  { known }: DryRun,
  mayBeNew: boolean,
): Promise<Retry[]> {
  const byId = new Map(orders.map((order) => [order.id, order]));
  const turns = new Semaphore(PARALLEL_LOOKUPS);
  const retryOf = async (failed: Payment): Promise<string> => {
    using _turn = await turns.enter(signal);
    const { latest, retryId } = await attemptsOf(failed, (id) => payment(id, failed.key));
    if (mayBeNew) return retryId();
    // The user may have given an id such as `ID#2` to another payment.
    const isSame = (['amount', 'asset', 'chain', 'to'] as const).every(
      (name) => latest[name] === failed[name],
    );
    return byId.has(latest.id) || !isSame ? failed.id : latest.id;
  };
  const failed = known.filter(({ state }) => state === 'failed');
  const moves = await Promise.all(failed.map(async (each) => [each.id, await retryOf(each)] as const));
  const retries = moves.filter(([from, to]) => from !== to);
  for (const [from, to] of retries) byId.get(from)!.id = to;
  return retries;
}

async function checkRows(commands: AccountCommands, file: PaymentFile): Promise<CheckedFile> {
  const problems = [...file.problems];
  let { rows } = file;
  let refusal: Refusal | undefined;
  for (let runs = 0; runs < MAX_DRY_RUNS && rows.length > 0; runs += 1)
    try {
      const dryRun = await commands.dryRun(rows.map(({ order }) => order));
      problems.push(...(await deniedRows(commands, dryRun, rows)));
      if (problems.length === 0) return { dryRun, retries: [] };
      refusal ??= { code: 'REJECTED', hint: undefined };
      break;
    } catch (error) {
      const problem = problemOf(error, rows);
      if (problem === undefined && problems.length === 0) throw error;
      if (problem === undefined) break;
      refusal ??= error as MpcError;
      problems.push(problem);
      rows = rows.filter(({ row }) => row !== problem.row);
    }
  return {
    problems: problems.sort((a, b) => a.row - b.row),
    refusal: file.problems.length === 0 ? refusal : undefined,
  };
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

function denialOf({ payments: [first], verdict }: PlannedRequest, when = ''): string {
  const reasons = verdict.rules.flatMap(({ rule, reasons }) => reasons.map((why) => `"${rule}": ${why}`));
  const denied = `payment ${quotedId(first!.id)} would be denied${when}`;
  if (verdict.cause === undefined) return `${denied}: ${reasons.join('; ') || verdict.summary}`;
  return `${verdict.cause}. The ${denied}: ${reasons.join('; ')}`;
}

/** Throws `REJECTED` if the rules would deny a request of the dry run. */
export function checkVerdicts({ requests }: DryRun): void {
  const denied = requests.find(isDenied);
  if (denied === undefined) return;
  // `checkFile` has refused the rows that are denied by themselves.
  const denial = denialOf(denied, requests.length > 1 ? ' after the other payments' : '');
  throw new MpcError('REJECTED', `${denial}; nothing was sent`, { hint: denied.verdict.hint });
}

/** Returns the name under which the ledger has a file. */
export const fileNameOf = (name: string): string =>
  name.slice(0, 120).replace(/\p{Surrogate}/gu, '') || 'payments';
