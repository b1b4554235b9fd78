/**
 * Builds one history of ended requests from the audit logs of several parties. The records arrive while the
 * logs are being verified. The data may not fit into memory, so it is sorted on the disk, twice: first by
 * request id, to merge what the parties say about each request, and then by time.
 */
import { setImmediate } from 'node:timers/promises';
import { type PartyName, throwIfAborted } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { asciiJson } from '../../core/untrusted.js';
import type { AuditRecord } from '../audit/record.js';
import { ExternalSorter } from '../files/sorter.js';
import { entryOf, type StoredHistoryEntry } from './entry.js';
import type { ValidatedHistoryFilter } from './filter.js';
import { HistoryLineBuilder, type NewRequestLine } from './line-builder.js';
import { mergedLine, type PartyReport } from './merged-entry.js';
import { type HistorySearchOptions, matcherOf } from './search.js';

const valueIn = <T>(text: string): T => jsonOf(text.slice(text.indexOf('{')), 'the ledger', 'FILE') as T;

export class MergedHistory implements Disposable {
  /** All parties that the logs name. */
  readonly parties = new Set<PartyName>();
  /**
   * Whether the logs contain signatures that were made directly from the command line, without daemons. Such
   * signatures have no request, so the history does not list them.
   */
  hasCommandSignatures = false;
  /**
   * The state of each party's log. `open` has an entry for each request that has not ended.
   *
   * The entry is undefined until the party *commits* to the request, which it does just before an
   * irreversible step such as sending its partial signature. From then on, the entry is the audit record of
   * that commitment.
   */
  readonly #logs = new Map<
    PartyName,
    { ends: HistoryLineBuilder; open: Map<string, AuditRecord | undefined> }
  >();
  readonly #reports = new ExternalSorter();
  readonly #lastNamed = new Map<string, Pick<NewRequestLine, 'key' | 'time'>>();
  #count = 0;

  take(party: PartyName, record: AuditRecord): void {
    const log = this.#logs.get(party) ?? { ends: new HistoryLineBuilder(), open: new Map() };
    this.#logs.set(party, log);
    const { event } = record;
    if (event === 'holders') for (const holder of record.holders) this.parties.add(holder);
    if (event === 'command' && record.digests) this.hasCommandSignatures = true;
    if (event === 'transaction') this.#add(record.request, { party, transaction: record.transaction });
    if (event === 'requested' || event === 'carried') log.open.set(record.id, log.open.get(record.id));
    if (
      event === 'signing' ||
      event === 'committed' ||
      (event === 'carried' && (record.signing || record.committed))
    )
      log.open.set(record.id, log.open.get(record.id) ?? record);
    const line = log.ends.take(record);
    if (line === undefined) return;
    const { id, from, quorum = [], key, keyName, time } = line;
    log.open.delete(id);
    this.#add(id, { party, line });
    for (const name of [from, ...quorum]) this.parties.add(name);
    const named = this.#lastNamed.get(keyName ?? '');
    if (keyName && (named?.key === undefined || (key && time >= named.time)))
      this.#lastNamed.set(keyName, { key, time });
  }

  /**
   * Adds the requests that are still open at the end of the logs. Call it after the last record. If a party
   * had already committed to such a request, the request may have taken effect, so its outcome counts as
   * unknown.
   */
  finish(): void {
    for (const [party, { open }] of this.#logs)
      for (const [id, gate] of open) {
        const reason = `the log of ${party} ends while the request is running`;
        if (gate === undefined) this.#add(id, { party });
        else this.take(party, { ...gate, event: 'undecided', id, reason });
      }
  }

  /** Yields the merged entries that match the filter, newest first. */
  async *search(
    filter: ValidatedHistoryFilter,
    { signal, warn }: Omit<HistorySearchOptions, 'folder'>,
  ): AsyncGenerator<StoredHistoryEntry> {
    const matches = matcherOf(filter, this.#lastNamed.get(filter.key ?? ''), warn);
    if (matches === undefined) return;
    using found = new ExternalSorter();
    let count = 0;
    for (const reports of this.#byRequest()) {
      if (++count % 1_000 === 0) await setImmediate();
      throwIfAborted(signal);
      const line = mergedLine(reports);
      if (line && matches(line))
        found.add(`${line.time} ${line.id} ${asciiJson(entryOf({ ...line, n: 0 }))}`);
    }
    for (const text of found.descending()) yield valueIn(text);
  }

  [Symbol.dispose](): void {
    this.#reports[Symbol.dispose]();
  }

  #add(id: string, report: PartyReport): void {
    this.#reports.add(`${id} ${String(this.#count++).padStart(12, '0')} ${asciiJson(report)}`);
  }

  *#byRequest(): Generator<readonly PartyReport[]> {
    const reports: PartyReport[] = [];
    let current: string | undefined;
    for (const text of this.#reports.descending()) {
      const [id] = text.split(' ', 1);
      if (id !== current) yield reports.splice(0);
      current = id;
      reports.push(valueIn(text));
    }
    yield reports;
  }
}
