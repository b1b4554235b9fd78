/** Prints what a request is waiting for, and prints it again whenever that changes. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { PartyName } from '../../core/errors.js';
import { folded, terminalSafe, WIDTH } from '../../core/untrusted.js';
import type { CommandResult } from '../../signer/api/schemas.js';
import { runCommand } from '../endpoints/control/client.js';
import { shortId } from './brief.js';
import type { SharedOptions } from './options.js';
import type { PartyAccess } from './party-keys.js';
import { progressStreamOf, type SignatureOutputOptions } from './signature-output.js';

/**
 * The pause before each poll of the daemon. Most requests that need no manual approval finish before the
 * first poll.
 */
const PAUSE_MILLIS = 500;
/**
 * The maximum number of approval rules to list. A request needs to satisfy only one rule, so it is enough to
 * show the first few.
 */
const LISTED_RULES = 3;

type WaitingState = Pick<CommandResult<'waits-for'>, 'rules' | 'parties' | 'keyTakenBy' | 'waitsBecause'>;

/** Describes what the request is waiting for. Returns no lines if it is not waiting for anybody. */
export function waitingLines({ rules, parties, keyTakenBy, waitsBecause }: WaitingState): string[] {
  if (waitsBecause !== undefined) return [`Waiting because ${waitsBecause}: see \`ecdsa-mpc status\``];
  if (keyTakenBy !== undefined)
    return [`Waiting until the request ${shortId(keyTakenBy)} is done with the key`];
  const named = (isWanted: (party: WaitingState['parties'][number]) => boolean): PartyName[] =>
    parties.filter(isWanted).map(({ name }) => name);
  const down = parties
    .filter(({ up }) => !up)
    .map(({ name, otherVersion }) => (otherVersion ? `${name} (version ${otherVersion})` : name));
  const connecting = down.length === 0 ? [] : [`Waiting for ${down.join(', ')} to connect`];
  if (rules.length > 0) return [...ruleLines(rules), ...connecting];
  const operators = named(({ up, hasPolicy }) => up && !hasPolicy);
  const others = named(({ up, hasPolicy }) => up && hasPolicy);
  return [
    ...(operators.length === 0
      ? []
      : [
          `Waiting for the ${operators.length === 1 ? 'operator' : 'operators'} of ${operators.join(', ')} to approve`,
        ]),
    ...(others.length === 0 ? [] : [`Waiting for approval at ${others.join(', ')}`]),
    ...connecting,
  ];
}

function ruleLines(rules: WaitingState['rules']): string[] {
  const more = rules.length - LISTED_RULES;
  return [
    ...rules
      .slice(0, LISTED_RULES)
      .map(
        ({ rule, reasons }, at) =>
          `${at === 0 ? 'Waiting for approvers' : '  or'}: "${rule}" ${reasons.join('; ')}`,
      ),
    ...(more > 0 ? [`  or ${more} more: see \`ecdsa-mpc approvals explain ID\``] : []),
  ];
}

/**
 * Polls the daemon and reports what one request is waiting for, until this object is disposed. Prints nothing
 * with `--json` or `--verbose`.
 */
export class WaitingReporter {
  readonly #socket: string;
  readonly #access: PartyAccess;
  readonly #stopped = new AbortController();
  #id: string | undefined;

  constructor(socket: string, access: PartyAccess) {
    this.#socket = socket;
    this.#access = access;
  }

  follow(id: string): void {
    const { json, verbose } = this.#access.options;
    const isFirst = this.#id === undefined;
    this.#id = id;
    if (isFirst && !json && !verbose) void this.#poll();
  }

  async #poll(): Promise<void> {
    const { self, options } = this.#access;
    const { signal } = this.#stopped;
    // A batch operation (`--all`) prints its progress on standard error.
    const defaultStream = 'all' in options ? process.stderr : process.stdout;
    const textStream = progressStreamOf(options as SharedOptions & SignatureOutputOptions) ?? defaultStream;
    const begin = `[${self}] `;
    let printed = '';
    while (await sleep(PAUSE_MILLIS, true, { signal }).catch(() => false)) {
      // Ignore errors here. If the daemon is unreachable or the request has finished, the command that
      // submitted the request reports that.
      const waits = await runCommand({ socket: this.#socket, signal }, 'waits-for', { id: this.#id! }).catch(
        () => undefined,
      );
      if (waits === undefined || signal.aborted) continue;
      const text = waitingLines(waits)
        .flatMap((line) => folded(terminalSafe(line), begin, `${begin}  > `, 1.5 * WIDTH))
        .map((line) => `${line}\n`)
        .join('');
      if (text !== printed) textStream.write(text);
      printed = text;
    }
  }

  [Symbol.dispose](): void {
    this.#stopped.abort();
  }
}
