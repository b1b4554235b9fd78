/**
 * The approvers of a throw-away cluster. They decide as people do: at a party's console, with a passkey. The
 * daemons treat them like any other approvers.
 */
import { setTimeout } from 'node:timers/promises';
import { checkArgument, checkId, checkOptions, checkText, signalOf } from '../../core/arguments.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { quoted } from '../../core/untrusted.js';
import type { CommandResult } from '../../signer/api/schemas.js';
import type { Challenge } from '../../signer/service/approvers/challenge.js';
import { callLocalConsole } from '../endpoints/console/local-client.js';
import { runCommand } from '../endpoints/control/client.js';
import type { ApprovalOptions, NextRequestOptions, RejectionOptions, WaitingRequest } from './decisions.js';
import { PARTIES, socketIn } from './folder.js';
import type { SoftwarePasskey } from './passkey.js';

const PATIENCE_SECONDS = 30;
const POLL_MILLIS = 25;

type Explanation = CommandResult<'explain'>;

export class Approvers {
  readonly #folder: string;
  readonly #passkeys: ReadonlyMap<string, SoftwarePasskey>;
  /** For each request that the test knows of: the consoles at which it has been decided, by approver. */
  readonly #usedConsoles = new Map<string, Map<string, string>>();

  constructor(folder: string, passkeys: ReadonlyMap<string, SoftwarePasskey>) {
    this.#folder = folder;
    this.#passkeys = passkeys;
  }

  async nextRequest(options: NextRequestOptions = {}): Promise<WaitingRequest> {
    checkOptions(options, ['signal']);
    this.#checkExist();
    const socket = socketIn(this.#folder, 'alice');
    return await poll('no new request waits for approvers', signalOf(options), async () => {
      const { requests } = await runCommand({ socket }, 'requests', {});
      const found = requests
        .toSorted((a, b) => a.since.localeCompare(b.since))
        .find(({ id, waitsForPeople }) => waitsForPeople && !this.#usedConsoles.has(id));
      if (found === undefined) return undefined;
      const { id, note, contents } = found;
      this.#usedConsoles.set(id, new Map());
      return { id, note, contents };
    });
  }

  async approve(id: string, person: string, options: ApprovalOptions = {}): Promise<Explanation['decision']> {
    checkOptions(options, ['console']);
    return await this.#decide(id, person, 'approved', options);
  }

  async reject(id: string, person: string, options: RejectionOptions = {}): Promise<void> {
    checkOptions(options, ['console', 'reason']);
    checkText(options.reason, 'the reason');
    await this.#decide(id, person, 'rejected', options);
  }

  #checkExist(): void {
    checkArgument(this.#passkeys.size > 0, 'the cluster has no approvers', 'give `rules` to startCluster');
  }

  async #decide(
    id: string,
    person: string,
    wanted: Challenge['decision'],
    options: RejectionOptions,
  ): Promise<Explanation['decision']> {
    this.#checkExist();
    checkId(id);
    const passkey = this.#passkeys.get(person);
    const people = [...this.#passkeys.keys()];
    checkArgument(
      passkey !== undefined,
      `there is no approver ${quoted(String(person), 40)}`,
      `${didYouMean(String(person), people)}choose among ${people.join(', ')}`,
    );
    const party = this.#consoleFor(id, person, options.console);
    await this.#untilShown(id, party);
    const link = new URL((await runCommand({ socket: socketIn(this.#folder, party) }, 'console', {})).link);
    const { session } = await callLocalConsole<{ session: string }>(link, '/session', {
      link: link.hash.slice(1),
    });
    const asked = { id, decision: wanted, reason: options.reason };
    const { challenge, rpId, ...signed } = await callLocalConsole<Challenge>(
      link,
      '/challenge',
      asked,
      session,
    );
    const approval = { person, ...signed, ...passkey.sign(challenge, rpId, link.origin) };
    return (
      await callLocalConsole<CommandResult<'give-approval'>>(
        link,
        '/give-approval',
        { id, approval },
        session,
      )
    ).decision;
  }

  /** Rules need approvals at different consoles, so each approver gets the console that was used least. */
  #consoleFor(id: string, person: string, wanted: string | undefined): string {
    const isKnown = wanted === undefined || PARTIES.some((party) => party === wanted);
    checkArgument(isKnown, 'console is not the name of a party', `choose among ${PARTIES.join(', ')}`);
    const used = this.#usedConsoles.get(id) ?? new Map<string, string>();
    const uses = (party: string): number => [...used.values()].filter((each) => each === party).length;
    const party = wanted ?? used.get(person) ?? PARTIES.toSorted((a, b) => uses(a) - uses(b))[0]!;
    this.#usedConsoles.set(id, used.set(person, party));
    return party;
  }

  /**
   * Waits until the console of `party` shows the request, with all approvals that any party has. The answer
   * of that console then does not depend on timing. Throws `USAGE` if the request is open at no party.
   */
  async #untilShown(id: string, party: string): Promise<void> {
    await poll(`the request has not reached ${party}`, undefined, async () => {
      const others = await Promise.all(
        PARTIES.filter((each) => each !== party).map((each) =>
          this.#explain(id, each).catch(() => undefined),
        ),
      );
      const own = await this.#explain(id, party);
      if (own === undefined && others.every((each) => each === undefined))
        throw new MpcError('USAGE', 'no request with this id is open', {
          hint: 'the request may have been signed, rejected or denied already',
        });
      const hasAll = others
        .flatMap((each) => each?.given ?? [])
        .every(({ person }) => own?.given.some((given) => given.person === person));
      return hasAll ? own : undefined;
    });
  }

  /** Resolves to undefined if the request is not open at the party. */
  #explain(id: string, party: string): Promise<Explanation | undefined> {
    return runCommand({ socket: socketIn(this.#folder, party) }, 'explain', { id }).catch((error) => {
      if (asMpcError(error).code !== 'USAGE') throw error;
      return undefined;
    });
  }
}

/** Repeats `look` until it finds something. Without a `signal`, throws `TIMEOUT` after a while. */
async function poll<T>(
  failure: string,
  signal: AbortSignal | undefined,
  look: () => Promise<T | undefined>,
): Promise<T> {
  const deadline = performance.now() + PATIENCE_SECONDS * 1000;
  for (;;) {
    signal?.throwIfAborted();
    const found = await look();
    if (found !== undefined) return found;
    if (signal === undefined && performance.now() > deadline)
      throw new MpcError('TIMEOUT', `${failure} after ${PATIENCE_SECONDS} seconds`);
    await setTimeout(POLL_MILLIS);
  }
}
