/** `ecdsa-mpc pay`: submits one payment or a file of them, and follows them to their end. */

import { decimal, MAX_DECIMALS, roundedUp, unitsOf } from '../../content/amount.js';
import { evmChainNamed } from '../../content/ethereum/assets.js';
import { Semaphore } from '../../core/condition.js';
import { MpcError } from '../../core/errors.js';
import { hasEnded, type Payment } from '../../core/payment.js';
import { duplicateText, quotedId, unpaidError } from '../../core/payment-error.js';
import { quotedText, terminalSafe } from '../../core/untrusted.js';
import { attemptsOf } from '../../service/payment-attempts.js';
import {
  MAX_PAYMENTS,
  type OrderParams,
  orderSchema,
  type PaymentResult,
} from '../../service/payment-schemas.js';
import { displayPath, READ_HINT, readBytes } from '../../storage/files/files.js';
import { warn } from '../backup-warnings.js';
import { denialLines, dryRunLines } from '../dry-run.js';
import { isChainName } from '../listed-chains.js';
import type { CommandContext } from '../options.js';
import type { PaymentFile, RowProblem } from '../payments/file.js';
import {
  type AccountOptions,
  feesOf,
  type PaymentRun,
  parseFlags,
  withPayments,
} from '../payments/follow.js';
import {
  contentOf,
  countOf,
  paymentLines,
  skippedLines,
  tallyOf,
  totalLines,
  totalsOf,
} from '../payments/text.js';
import { printJson, printLine } from '../ui.js';

export interface PayOptions extends AccountOptions {
  readonly id?: string;
  readonly to?: string;
  readonly chain?: string;
  readonly file?: string;
  readonly dryRun?: boolean;
  readonly retry?: boolean;
}

type DryRun = PaymentResult<'pay-dry-run'>;
type Refusal = Pick<MpcError, 'code' | 'hint'>;
type Rows = PaymentFile['rows'];

/** The daemon names one wrong payment in each answer, and checks all the others again for the next. */
const MAX_DRY_RUNS = 10;

const PARALLEL_LOOKUPS = 16;

const chainOf = async (run: PaymentRun, { chain }: PayOptions): Promise<number | undefined> =>
  chain === undefined ? undefined : evmChainNamed(chain, isChainName(chain) ? await run.chains() : {});

export const payOne = (
  amount: string,
  asset: string,
  options: PayOptions,
  context: CommandContext,
): Promise<void> =>
  withPayments(options, context, async (run) => {
    const { id, to, note, maxFee, tip } = options;
    const chain = await chainOf(run, options);
    const orders = [
      parseFlags(orderSchema, { id, amount, asset, to, chain, note: note || undefined, maxFee, tip }),
    ];
    if (options.retry)
      await moveToRetries(run, orders, await run.ask('pay-dry-run', { payments: orders }), true);
    if (options.dryRun) return showDryRun(run, await run.ask('pay-dry-run', { payments: orders }));
    const began = Date.now();
    let payments = await run.submit(orders);
    const payment = payments[0]!;
    const earlier = `Already submitted at ${payment.party}, ${payment.since}: it is not paid twice`;
    run.say([`Payment of ${contentOf(payment)}`, ...(Date.parse(payment.since) < began ? [earlier] : [])]);
    warnOfDuplicates(payments);
    run.showState(payment);
    if (!options.detach) payments = await run.follow(payments, orders);
    else if (!hasEnded(payment.state)) run.say([followHint(run, ` --id ${shellWord(payment.id)} --wait`)]);
    const error = unpaidError(payments);
    if (error !== undefined) throw error;
  });

/**
 * Gives the order of each failed payment the id of its latest retry, or with `mayBeNew` of its next one.
 * Returns whether an id has changed.
 */
async function moveToRetries(
  run: PaymentRun,
  orders: OrderParams[],
  { known }: DryRun,
  mayBeNew = false,
): Promise<boolean> {
  const byId = new Map(orders.map((order) => [order.id, order]));
  const turns = new Semaphore(PARALLEL_LOOKUPS);
  const retryOf = async (failed: Payment): Promise<string> => {
    using _turn = await turns.enter(run.signal);
    const { latest, retryId } = await attemptsOf(failed, (id) => run.ask('payment', { id, key: failed.key }));
    if (mayBeNew) return retryId();
    // The user may have given an id such as `ID#2` to another payment.
    return byId.has(latest.id) || contentOf(latest) !== contentOf(failed) ? failed.id : latest.id;
  };
  const failed = known.filter(({ state }) => state === 'failed');
  const moves = await Promise.all(failed.map(async (each) => [each.id, await retryOf(each)] as const));
  const changes = moves.filter(([from, to]) => from !== to);
  for (const [from, to] of changes) byId.get(from)!.id = to;
  run.say(changes.map(([from, to]) => `${quotedId(from)} has failed, and its retry is ${quotedId(to)}`));
  return changes.length > 0;
}

function warnOfDuplicates(payments: readonly Pick<Payment, 'id' | 'duplicateOf'>[]): void {
  for (const { id, duplicateOf } of payments) if (duplicateOf) warn(duplicateText(id, duplicateOf));
}

const shellWord = (text: string): string =>
  /^[\w./:@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

function followHint({ self, options: { key, path } }: PaymentRun, flags: string): string {
  const account = `${key ? ` --key ${shellWord(key)}` : ''}${path ? ` --path ${shellWord(path)}` : ''}`;
  return `To follow: ecdsa-mpc payments${flags}${account} --self ${self}`;
}

export const payFile = (path: string, options: PayOptions, context: CommandContext): Promise<void> =>
  withPayments(options, context, async (run) => {
    const { MAX_PAYMENT_FILE_BYTES, readPaymentFile } = await import('../payments/file.js');
    const hint = `${READ_HINT}; it may have 4 MiB, and ${MAX_PAYMENTS} payments`;
    const name = displayPath(path);
    const fees = feesOf(options);
    const bytes = readBytes(path, { hint }, MAX_PAYMENT_FILE_BYTES);
    const defaults = { chain: await chainOf(run, options), note: options.note };
    let file = readPaymentFile(bytes, name, defaults);
    if (file.namesChains) file = readPaymentFile(bytes, name, defaults, await run.chains());
    const orders = file.rows.map(({ order }) => Object.assign(order, fees));
    if (file.ignored.length > 0)
      run.say([`Ignored columns: ${file.ignored.map((title) => quotedText(title, 40)).join(', ')}`]);
    let dryRun = await checkRows(run, file, name);
    if (await moveToRetries(run, orders, dryRun, options.retry)) dryRun = await checkRows(run, file, name);
    if (options.dryRun) return showDryRun(run, dryRun);
    checkVerdicts(dryRun);
    run.say(planLines(dryRun));
    warnOfDuplicates(dryRun.requests.flatMap(({ payments }) => payments));

    let payments = await run.submit(orders).catch((error: unknown) => {
      const problem = problemOf(error, file.rows);
      throw problem === undefined ? error : wrongRows(run, name, [problem], error as MpcError);
    });
    const known = new Set(dryRun.known.map(({ id }) => id));
    for (const payment of payments)
      if (hasEnded(payment.state) && !(payment.state === 'paid' && !payment.reason && known.has(payment.id)))
        run.showState(payment);
    if (!options.detach) payments = await run.follow(payments, orders);
    if (options.json)
      printJson({
        event: 'payments',
        party: run.self,
        payments,
        known: [...known],
        totals: totalsOf(payments),
      });
    run.say([`${countOf(payments.length)}: ${tallyOf(payments)}`]);
    if (!payments.every(({ state }) => hasEnded(state))) run.say([followHint(run, '')]);
    const error = unpaidError(payments);
    if (error !== undefined) throw error;
  });

/**
 * Returns the dry run of a file. If a row is wrong, prints all the wrong rows that it can find, and throws.
 */
async function checkRows(run: PaymentRun, file: PaymentFile, name: string): Promise<DryRun> {
  const problems = [...file.problems];
  let { rows } = file;
  let refusal: Refusal | undefined;
  for (let runs = 0; runs < MAX_DRY_RUNS && rows.length > 0; runs += 1)
    try {
      const dryRun = await run.ask('pay-dry-run', { payments: rows.map(({ order }) => order) });
      problems.push(...(await deniedRows(run, dryRun, rows)));
      if (problems.length === 0) return dryRun;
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
  throw wrongRows(run, name, problems, file.problems.length === 0 ? refusal : undefined);
}

/** Returns the row that the daemon has refused. It names a payment only if the call has several. */
function problemOf(error: unknown, rows: Rows): RowProblem | undefined {
  if (!(error instanceof MpcError) || !['USAGE', 'DISAGREEMENT', 'REJECTED'].includes(error.code))
    return undefined;
  const { message } = error;
  const named = rows.find(
    ({ order }) => rows.length === 1 || message.startsWith(`payment ${JSON.stringify(order.id)}: `),
  );
  return named && { row: named.row, message };
}

/** Finds the rows that the rules deny by themselves. A dry run has one verdict for each request. */
async function deniedRows(run: PaymentRun, { requests }: DryRun, rows: Rows): Promise<RowProblem[]> {
  const ids = requests.find(isDenied)?.payments.map(({ id }) => id) ?? [];
  const problems: RowProblem[] = [];
  for (const { row, order } of rows.filter(({ order }) => ids.includes(order.id))) {
    const denied = (await run.ask('pay-dry-run', { payments: [order] })).requests.find(isDenied);
    if (denied !== undefined) problems.push({ row, message: denialOf(denied) });
    if (problems.length === MAX_DRY_RUNS) break;
  }
  return problems;
}

/** Prints the problems of several rows, and returns an error with the code of the daemon's `refusal`. */
function wrongRows(run: PaymentRun, name: string, found: readonly RowProblem[], refusal?: Refusal): MpcError {
  const problems = found.toSorted((a, b) => a.row - b.row);
  const lines = problems.map(({ row, message }) => `${name}, row ${row}: ${message}`);
  if (run.options.json) for (const problem of problems) printJson({ event: 'wrong-row', ...problem });
  if (lines.length > 1) process.stderr.write(lines.map((line) => `${terminalSafe(line)}\n`).join(''));
  const count = new Set(problems.map(({ row }) => row)).size;
  const what = lines.length === 1 ? lines[0] : `${name} has ${count} wrong ${count === 1 ? 'row' : 'rows'}`;
  const hint = (lines.length === 1 && refusal?.hint) || 'correct the file, and repeat the command';
  return new MpcError(refusal?.code ?? 'USAGE', `${what}; nothing was sent`, { hint });
}

type PlannedRequest = DryRun['requests'][number];

const isDenied = ({ verdict }: PlannedRequest): boolean => verdict.decision === 'rejected';

function denialOf({ payments: [first], verdict }: PlannedRequest, when = ''): string {
  const reasons = verdict.rules.flatMap(({ rule, reasons }) => reasons.map((why) => `"${rule}": ${why}`));
  const denied = `payment ${quotedId(first!.id)} would be denied${when}`;
  if (verdict.cause === undefined) return `${denied}: ${reasons.join('; ') || verdict.summary}`;
  return `${verdict.cause}. The ${denied}: ${reasons.join('; ')}`;
}

function checkVerdicts({ requests }: DryRun): void {
  const denied = requests.find(isDenied);
  if (denied === undefined) return;
  // `checkRows` has refused the rows that are denied by themselves.
  const denial = denialOf(denied, requests.length > 1 ? ' after the other payments' : '');
  throw new MpcError('REJECTED', `${denial}; nothing was sent`, { hint: denied.verdict.hint });
}

/** Says which payments are new, with their totals, and what has become of the others. */
function planLines({ known, requests }: DryRun): string[] {
  const planned = requests.flatMap(({ payments }) => payments);
  const waiting = requests.filter(({ verdict }) => verdict.decision === 'waiting').length;
  const approvals =
    waiting === 0 ? '' : `, for which approvers get ${waiting} request${waiting === 1 ? '' : 's'}`;
  return [
    ...(known.length === 0
      ? []
      : [`Already submitted, and not paid twice: ${countOf(known.length)} (${tallyOf(known)})`]),
    ...skippedLines(known),
    planned.length === 0 ? 'Nothing is new' : `New: ${countOf(planned.length)}${approvals}`,
    ...totalLines(totalsOf(planned)),
  ];
}

function showDryRun(run: PaymentRun, dryRun: DryRun): void {
  const planned = dryRun.requests.flatMap(({ payments }) => payments);
  if (run.options.json) printJson({ ...dryRun, totals: totalsOf(planned) });
  else {
    const isSingle = planned.length + dryRun.known.length === 1;
    if (isSingle) run.say(dryRun.known.flatMap(paymentLines));
    const denied = dryRun.requests.filter(isDenied);
    for (const { payments, verdict } of new Set([...denied, ...dryRun.requests])) {
      run.say(denialLines(verdict));
      for (const payment of payments) {
        const { id, from, nonce, gas, fee, maxFee, feeAsset, transaction } = payment;
        run.say([
          `${quotedId(id)} would pay ${contentOf(payment)}`,
          `  fee about ${fee} ${feeAsset}, at most ${decimal(roundedUp(unitsOf(maxFee)), MAX_DECIMALS)} ${feeAsset}`,
        ]);
        if (!isSingle && !run.options.verbose) continue;
        run.say([
          `  from ${from}, nonce ${nonce}, gas ${gas}; nonce and gas are chosen again at the signing`,
        ]);
        printLine(`  unsigned transaction ${transaction}`);
      }
      run.say([...dryRunLines({ ...verdict, messages: [] })]);
    }
    run.say([...(isSingle && planned.length === 1 ? [] : planLines(dryRun)), 'Nothing was sent']);
  }
  warnOfDuplicates(planned);
  checkVerdicts(dryRun);
}
