/** One run of a command for payments: its calls to the daemon, its output, and its wait for their end. */
import type { z } from 'zod';
import { anyOf } from '../../../core/abort-signal.js';
import { formatDuration } from '../../../core/duration.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { folded, WIDTH } from '../../../core/untrusted.js';
import { quotedId, stillOpenError, unpaidError } from '../../../signer/api/payment-error.js';
import { feesSchema, type PaymentCommand, type PaymentParams } from '../../../signer/api/payment-schemas.js';
import type { CommandParams, CommandResult } from '../../../signer/api/schemas.js';
import { isSettled, type Payment } from '../../../signer/public-types/payment.js';
import { parse } from '../../../signer/service/parse.js';
import { runCommand } from '../../endpoints/control/client.js';
import { followPayments, type Until } from '../../endpoints/follow-payments.js';
import { isAway, MAX_UNREACHABLE_MILLIS, pollUntilEnded } from '../../endpoints/poll.js';
import { warn } from '../backup-warnings.js';
import { whenDaemonIsUp } from '../daemon.js';
import { type ListedChains, listedChains } from '../listed-chains.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printJson, printLine } from '../ui.js';
import { waitingLines } from '../waiting.js';
import { stateLines } from './text.js';

export interface AccountOptions extends SharedOptions {
  readonly key?: string;
  readonly path?: string;
  readonly maxFee?: string;
  readonly tip?: string;
  readonly final?: boolean;
}

/** Parses what the command line has given. An error names the flag instead of the field. */
export function parseFlags<T>(schema: z.ZodType<T>, fields: object): T {
  try {
    return parse(schema, fields);
  } catch (error) {
    const message = (error as MpcError).message
      .replace('the field maxFee', '--max-fee')
      .replace(/^the field (?=id|to|note|tip)/, '--')
      .replace('field ', '');
    throw new MpcError('USAGE', message, { hint: 'see `ecdsa-mpc pay --help`' });
  }
}

export const feesOf = ({ maxFee, tip }: AccountOptions) => parseFlags(feesSchema, { maxFee, tip });

/** How long the daemon may delay an answer. A change that leaves the state as it is shows after this time. */
const WAIT_MILLIS = 2_000;

const REPEAT = 'it is safe to repeat this command, also at another party: one id is paid at most once';

/** Runs a command. `--timeout` limits all of it, and never ends a payment. */
export async function withPayments(
  options: AccountOptions,
  context: CommandContext,
  body: (run: PaymentRun) => Promise<void>,
): Promise<void> {
  const self = requireSelf(options);
  using ending = anyOf(context.signal);
  const giveUp = (millis: number): void =>
    ending.abort(new MpcError('TIMEOUT', `stopped waiting after ${formatDuration(millis)}`));
  const timer =
    options.timeout === undefined ? undefined : setTimeout(giveUp, options.timeout, options.timeout);
  try {
    await asParty(self, options, () => body(new PaymentRun(self, options, context, ending.signal)));
  } finally {
    clearTimeout(timer);
  }
}

type Submitted = Pick<PaymentParams<'pay'>, 'payments' | 'file' | 'retry' | 'replace'>;

export class PaymentRun {
  readonly #context: CommandContext;
  #socket: Promise<string> | undefined;
  /** The lines that were printed last about a payment's state. */
  #shown = '';
  #explained = '';

  constructor(
    readonly self: PartyName,
    readonly options: AccountOptions,
    context: CommandContext,
    readonly signal: AbortSignal,
  ) {
    this.#context = context;
  }

  /** Runs a command of the daemon for the account of `--key` and `--path`. */
  async ask<N extends PaymentCommand>(
    name: N,
    params: Omit<CommandParams<N>, 'key' | 'path'> & { readonly key?: string },
  ): Promise<CommandResult<N>> {
    const { key, path } = this.options;
    const client = { socket: await this.#findDaemon(), signal: this.signal };
    return await runCommand(client, name, { key, path, ...params } as CommandParams<N>);
  }

  /** Returns the chains of the cluster file and of the daemon's approval policy. */
  async chains(): Promise<ListedChains> {
    const client = { socket: await this.#findDaemon(), signal: this.signal };
    return listedChains(this.options, (await runCommand(client, 'approval-policy', {})).text);
  }

  /** Submits payments. If the daemon goes away before it answers, submits them again when it is back. */
  async submit(call: Submitted): Promise<Payment[]> {
    await this.#findDaemon();
    const outlook = call.payments.length === 1 ? 'the payment may go on' : 'the payments may go on';
    try {
      const ask = async (): Promise<Payment[]> => {
        const { payments, warnings = [] } = await this.ask('pay', call);
        for (const warning of warnings) warn(warning);
        return payments;
      };
      return await pollUntilEnded(ask, { ...this.#polling(REPEAT), outlook, isLost: isAway });
    } catch (error) {
      if (!this.signal.aborted) throw error;
      const cause: MpcError = this.signal.reason;
      throw new MpcError(cause.code, `${cause.message}; ${outlook}`, { hint: REPEAT, cause });
    }
  }

  /**
   * Prints the changes of the payments until all have ended, and returns them. The `call` is repeated
   * if the daemon does not know them.
   */
  async follow(
    submitted: readonly Payment[],
    call?: Submitted,
    show = (payment: Payment): void => this.showState(payment),
  ): Promise<Payment[]> {
    const latest = new Map(submitted.map((payment) => [payment.id, payment]));
    const hint = call === undefined ? 'repeat this command to wait again' : REPEAT;
    const changed = (payment: Payment): void => {
      latest.set(payment.id, payment);
      // Of many payments, the steps between waiting and the end would bury the ends.
      if (submitted.length === 1 || this.options.json || payment.state !== 'sent') show(payment);
    };
    const { final } = this.options;
    let current: string | undefined;
    const ask = async (id: string, until: Until): Promise<Payment> => {
      const wait = id === current ? WAIT_MILLIS : WAIT_MILLIS / 4;
      current = id;
      const { payment } = await this.ask('payment', { id, wait, ...until });
      // A payment that has not moved for a whole wait holds up the command, so say what it waits for.
      if (payment.state === until.while && wait === WAIT_MILLIS && !this.options.json)
        await this.#explain(payment);
      return payment;
    };
    const repeat = call && (async () => (await this.ask('pay', call)).payments);
    try {
      return await followPayments(submitted, { ...this.#polling(hint), ask, final, repeat, changed });
    } catch (error) {
      const payments = [...latest.values()];
      if (!this.signal.aborted || payments.every((each) => isSettled(each, final))) throw error;
      // `main.ts` prints an error of an interrupted command only if its cause is the interruption.
      const cause: MpcError = this.signal.reason;
      throw stillOpenError(cause.code, cause.message, payments, { hint, cause });
    }
  }

  /** Throws if a payment has failed or is undecided. */
  checkPaid(payments: readonly Payment[]): void {
    const error = unpaidError(payments, () => 'run `ecdsa-mpc pay` as before, with --retry');
    if (error !== undefined) throw error;
  }

  /** Prints the state of a payment, unless that is what was printed last. */
  showState(payment: Payment): void {
    const [state, ...details] = stateLines(payment);
    const lines = [`${quotedId(payment.id)} ${state}`, ...details.map((line) => `  ${line}`)];
    if (this.options.json) printPayment(payment);
    else if (lines.join() !== this.#shown) this.say(lines);
    this.#shown = lines.join();
  }

  /** Prints the state of a payment, and whom its request waits for, if that has changed. */
  async #explain(payment: Payment): Promise<void> {
    this.showState(payment);
    const { state, request: id } = payment;
    if (state !== 'waiting' || id === undefined) return;
    const client = { socket: await this.#findDaemon(), signal: this.signal };
    // The request may be approved, have ended, or be unknown here. Then the payment's state says enough.
    const waits = await runCommand(client, 'waits-for', { id }).catch(() => undefined);
    const lines = waits === undefined || waits.onlyPayments ? [] : waitingLines(waits);
    if (lines.join() !== this.#explained) this.say(lines.map((line) => `  ${line}`));
    this.#explained = lines.join();
  }

  /** Prints text that `--json` leaves out. */
  say(lines: readonly string[]): void {
    if (!this.options.json) printLines(lines);
  }

  #findDaemon(): Promise<string> {
    const access = { self: this.self, options: this.options, context: this.#context };
    this.#socket ??= whenDaemonIsUp(access, (socket) => socket);
    return this.#socket;
  }

  #polling(hint: string) {
    const away = (): void =>
      void process.stderr.write(`[${this.self}] Waiting for the daemon to come back\n`);
    const awayMillis = this.options.connectTimeout ?? MAX_UNREACHABLE_MILLIS;
    return { signal: this.signal, hint, away, awayMillis };
  }
}

export const printPayment = (payment: Payment): void => printJson({ event: 'payment', ...payment });

/** Prints lines that contain users' text. A long line is folded, for the reason given at `printFolded`. */
function printLines(lines: readonly string[]): void {
  for (const line of lines) {
    const indent = /^ */.exec(line)![0];
    folded(line.trimStart(), indent, `${indent}  > `, 1.5 * WIDTH).forEach(printLine);
  }
}
