/** Tells the user for whom a request waits, and again whenever that changes. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { PartyName } from '../core/errors.js';
import { folded, terminalSafe, WIDTH } from '../core/untrusted.js';
import { runCommand } from '../endpoints/control/client.js';
import type { CommandResult } from '../service/schemas.js';
import { shortId } from './brief.js';
import type { SharedOptions } from './options.js';
import type { PartyAccess } from './party-keys.js';
import { type OutputOptions, talkOf } from './signature-output.js';

/** The pause before each question. A request that nobody has to decide on is mostly done sooner. */
const PAUSE_MILLIS = 500;
/** Any one of the waiting rules is enough, so the first ones will do. */
const LISTED_RULES = 3;

type Waits = Pick<CommandResult<'waits-for'>, 'rules' | 'parties' | 'keyTakenBy'>;

/** No lines where the request waits for nobody. */
export function waitingLines({ rules, parties, keyTakenBy }: Waits): string[] {
  if (keyTakenBy !== undefined)
    return [`Waiting until the request ${shortId(keyTakenBy)} is done with the key`];
  const named = (isWanted: (party: Waits['parties'][number]) => boolean): PartyName[] =>
    parties.filter(isWanted).map(({ name }) => name);
  const down = named(({ up }) => !up);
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

function ruleLines(rules: Waits['rules']): string[] {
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

/** Follows one request until it is disposed of. With `--json` and `--verbose` it prints nothing. */
export class WaitingTeller {
  readonly #socket: string;
  readonly #access: PartyAccess;
  readonly #over = new AbortController();
  #id: string | undefined;

  constructor(socket: string, access: PartyAccess) {
    this.#socket = socket;
    this.#access = access;
  }

  follow(id: string): void {
    const { json, verbose } = this.#access.options;
    const isFirst = this.#id === undefined;
    this.#id = id;
    if (isFirst && !json && !verbose) void this.#keepTelling();
  }

  async #keepTelling(): Promise<void> {
    const { self, options } = this.#access;
    const { signal } = this.#over;
    const usual = 'all' in options ? process.stderr : process.stdout;
    const talk = talkOf(options as SharedOptions & OutputOptions) ?? usual;
    const begin = `[${self}] `;
    let told = '';
    while (await sleep(PAUSE_MILLIS, true, { signal }).catch(() => false)) {
      // The command itself reports a daemon that is away, and a request that has ended.
      const waits = await runCommand({ socket: this.#socket, signal }, 'waits-for', { id: this.#id! }).catch(
        () => undefined,
      );
      if (waits === undefined || signal.aborted) continue;
      const text = waitingLines(waits)
        .flatMap((line) => folded(terminalSafe(line), begin, `${begin}  > `, 1.5 * WIDTH))
        .map((line) => `${line}\n`)
        .join('');
      if (text !== told) talk.write(text);
      told = text;
    }
  }

  [Symbol.dispose](): void {
    this.#over.abort();
  }
}
