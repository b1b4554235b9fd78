/**
 * Reports once that an account's gas is low or a chain has no working node, and once that this is over.
 * Stored marks keep a restart from repeating the first message, or losing the second.
 */

import { chainName } from '../../../policy/content/ethereum/assets.js';
import type { NotificationEvent } from '../../../signer/config/notification-settings.js';
import type { JournalTable } from '../../../signer/storage/journal/journal.js';
import type { Finding } from '../../../treasury/payments/watch.js';
import type { NotificationDetails, NotificationSource } from './events.js';

/** A problem that returns within a day is over only after a good hour, so it cannot flood the chat. */
const RELAPSE_MILLIS = 86_400_000;
const STABLE_MILLIS = 3_600_000;

interface WatchEventsOptions {
  readonly marks: Pick<JournalTable<unknown>, 'has' | 'delete'> & {
    put(mark: string, value: null, until?: number): void;
  };
  readonly isWanted: (event: NotificationEvent) => boolean;
  readonly announce: (details: NotificationDetails, corrects: readonly NotificationEvent[]) => void;
}

export class WatchEvents {
  /** By mark, the monotonic time since which a reported problem has not been seen. */
  readonly #goodSince = new Map<string, number>();

  constructor(
    private readonly source: NotificationSource,
    private readonly options: WatchEventsOptions,
  ) {}

  found(finding: Finding): void {
    const { clock } = this.source.context;
    const { marks, isWanted, announce } = this.options;
    const [begins, ends] =
      'account' in finding
        ? (['gas-low', 'gas-restored'] as const)
        : (['nodes-down', 'nodes-restored'] as const);
    const mark = `${begins} ${finding.chain} ${'account' in finding ? finding.account.key : ''}`;
    const ended = `ended ${mark}`;
    const relapsed = `relapsed ${mark}`;
    if (finding.isBad) {
      this.#goodSince.delete(mark);
      if (marks.has(mark) || !(isWanted(begins) || isWanted(ends))) return;
      announce({ event: begins, ...this.#detailsOf(finding) }, []);
      marks.put(mark, null);
      if (marks.has(ended)) marks.put(relapsed, null);
    } else if (marks.has(mark)) {
      const since = this.#goodSince.get(mark) ?? clock.millis();
      this.#goodSince.set(mark, since);
      if (marks.has(relapsed) && clock.millis() < since + STABLE_MILLIS) return;
      announce({ event: ends, ...this.#detailsOf(finding) }, [begins]);
      for (const each of [mark, relapsed]) if (marks.has(each)) marks.delete(each);
      marks.put(ended, null, clock.now().getTime() + RELAPSE_MILLIS);
    }
  }

  /** Nodes are named by their numbers, because even a host name can tell too much in a chat. */
  #detailsOf(finding: Finding): Omit<NotificationDetails, 'event'> {
    const { chain, isBad } = finding;
    const head = { chain, chainName: chainName(chain, this.source.context.cluster) };
    if ('nodes' in finding) {
      const problems = finding.nodes.map(({ number, problem }) => `node ${number} ${problem}`);
      return { ...head, reason: isBad ? problems.join('; ') : undefined };
    }
    const { key, address, balances, paymentsLeft } = finding.account;
    const { amount, asset } = balances[0]!;
    return { ...head, key, address, balance: `${amount} ${asset}`, paymentsLeft };
  }
}
