/**
 * Runs the batch operations `refresh --all` and `reshare --all`. Prints the progress on standard error, and a
 * summary at the end.
 */
import { resolve } from 'node:path';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { folded, terminalSafe } from '../../../core/untrusted.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { BatchKeyEvent } from '../../../signer/party/batch-operations/batch-key.js';
import type { EventSink } from '../../../signer/party/events.js';
import type { BatchOperationName } from '../../../signer/party/operations/batch-operation.js';
import type { HolderChanges } from '../../../signer/party/operations/holder-changes.js';
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printResult } from '../ui.js';
import { withSelf } from '../with-self.js';
import { backupOf, type NewShareOptions } from './backup-destination.js';

export interface BatchOperationOptions extends SharedOptions, NewShareOptions {
  readonly key?: string;
  readonly all?: boolean;
  readonly except?: readonly string[];
  readonly again?: boolean;
}

/** Whether the command applies to all keys. Throws `USAGE` for an invalid combination of flags. */
export function isForAll({ all, key, except, again }: BatchOperationOptions): boolean {
  if (all && key !== undefined)
    throw new MpcError('USAGE', '--all cannot be combined with --key', { hint: 'give one of the two' });
  if (!all && (except !== undefined || again))
    throw new MpcError('USAGE', `${again ? '--again' : '--except'} needs --all`, { hint: 'add --all' });
  return all === true;
}

export async function performBatchOperation(
  name: BatchOperationName,
  changes: () => HolderChanges,
  options: BatchOperationOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const body = async (sink: EventSink): Promise<void> => {
    const destination = backupOf(options);
    const params = {
      ...changes(),
      except: options.except && [...options.except],
      again: options.again,
      backups: destination && { to: destination.to, folder: resolve(destination.file) },
    };
    const progress = new BatchProgress(self, name === 'refresh-all' ? 'refreshed' : 'reshared');
    const emit: EventSink = (event) =>
      event.event === 'lot-key' && !options.json ? progress.take(event) : sink(event);
    try {
      const result = await runOperation(name, params, { self, options, context, emit });
      printResult(result!, progress.summary(), options);
    } catch (error) {
      if (progress.hasKeys) printResult({ party: self }, progress.summary(), options);
      throw error;
    }
  };
  await asParty(self, options, body, process.stderr);
}

const labelOf = ({ name, keyId }: BatchKeyEvent): string => name ?? keyId ?? 'a damaged key';

class BatchProgress {
  readonly #self: PartyName;
  readonly #verb: string;
  /**
   * The latest event of each key, indexed by the key id. A damaged key may have no known id. It is then
   * indexed by a running number.
   */
  readonly #keys = new Map<string | number, BatchKeyEvent>();
  #total = 0;
  #finished = 0;
  #lastReason: string | undefined;

  constructor(self: PartyName, verb: string) {
    this.#self = self;
    this.#verb = verb;
  }

  get hasKeys(): boolean {
    return this.#keys.size > 0;
  }

  take(event: BatchKeyEvent): void {
    const { keyId = this.#keys.size, state, reason } = event;
    const hasWaited = this.#keys.get(keyId)?.state === 'waiting';
    this.#keys.set(keyId, event);
    if (state === 'waiting') this.#total += 1;
    if (!hasWaited) return;
    this.#finished += 1;
    // The state `left` means that the key has failed. Do not print the same reason twice in a row, because
    // the final summary names all failed keys anyway.
    const isRepeated = state === 'left' && reason === this.#lastReason;
    this.#lastReason = reason;
    if (isRepeated) return;
    const what = state === 'done' ? `✓ ${labelOf(event)}` : `✗ ${labelOf(event)}: ${reason}`;
    const begin = `[${this.#self}] `;
    for (const line of folded(
      terminalSafe(`${this.#finished}/${this.#total} ${what}`),
      begin,
      `${begin}  > `,
    ))
      process.stderr.write(`${line}\n`);
  }

  summary(): string[] {
    const all = [...this.#keys.values()];
    const done = all.filter(({ state }) => state === 'done');
    const skipped = all.filter(({ state }) => state === 'skipped');
    const left = all.filter(({ state }) => state === 'left' || state === 'waiting');
    const counts = [
      `${countOf(done.length, 'key')} ${this.#verb}`,
      ...(skipped.length > 0 ? [`${skipped.length} skipped`] : []),
      ...(left.length > 0 ? [`${left.length} left`] : []),
    ];
    const backedUp = done.filter(({ backup }) => backup !== undefined).length;
    const lacksBackup = done.some(
      ({ backup, parties }) => backup === undefined && parties?.includes(this.#self),
    );
    return [
      ...byReason(skipped).flatMap(([{ reason }, keys]) =>
        lines(`Skipped ${countOf(keys.length, 'key')}: ${reason}`),
      ),
      ...byReason(left).flatMap(([{ reason = 'the command stopped before reaching it', hint }, keys]) => [
        ...lines(`Left ${keys.map(labelOf).join(', ')}: ${reason}`),
        ...(hint === undefined ? [] : [`  hint: ${withSelf(hint, this.#self)}`]),
      ]),
      ...(backedUp > 0 ? [`Backups of ${countOf(backedUp, 'new share')} written`] : []),
      ...(lacksBackup
        ? [
            '! Earlier backups of these keys are superseded: create new ones with `ecdsa-mpc backup setup PUBLIC-KEY`',
          ]
        : []),
      `${left.length > 0 ? '✗' : '✓'} ${counts.join(', ')}`,
    ];
  }
}

/**
 * Escapes and wraps `text` for the terminal. This is needed because the reason for a failure may contain text
 * from peers.
 */
const lines = (text: string): string[] => folded(terminalSafe(text), '', '  > ');

function byReason(events: readonly BatchKeyEvent[]): (readonly [BatchKeyEvent, readonly BatchKeyEvent[]])[] {
  const groups = new Map<string | undefined, BatchKeyEvent[]>();
  for (const event of events) {
    if (!groups.has(event.reason)) groups.set(event.reason, []);
    groups.get(event.reason)!.push(event);
  }
  return Array.from(groups.values(), (keys) => [keys[0]!, keys]);
}
