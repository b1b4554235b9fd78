/**
 * Builds one history of ended requests from the audit logs of several parties. The records arrive while the
 * logs are being verified. The data may not fit into memory, so it is sorted on the disk, three times: by
 * payment, to find the outcome of each; by request id, to merge what the parties say about each request; and
 * then by time.
 */
import { setImmediate } from 'node:timers/promises';
import { type PartyName, throwIfAborted } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { asciiJson } from '../../../core/untrusted.js';
import { hasEnded } from '../../public-types/payment.js';
import type { AuditRecord } from '../audit/record.js';
import { ExternalSorter } from '../files/sorter.js';
import { entryOf, type StoredHistoryEntry } from './entry.js';
import type { ValidatedHistoryFilter } from './filter.js';
import { HistoryLineBuilder, type NewRequestLine } from './line-builder.js';
import { mergedLine, type PartyReport } from './merged-entry.js';
import { type NewPaymentLine, paymentLineOf, paymentsIn, withOutcomes } from './payments.js';
import { type HistorySearchOptions, matcherOf } from './search.js';

const valueIn = <T>(text: string): T => jsonOf(text.slice(text.indexOf('{')), 'the ledger', 'FILE') as T;

/** What one log says about a payment: that it is part of a `request`, or a `line` with its outcome. */
interface PaymentReport {
  readonly party: PartyName;
  readonly request?: string;
  readonly line?: NewPaymentLine;
}

/** The lines of one of a request's payments, the most authoritative first. */
interface OutcomeReport {
  readonly lines: readonly NewPaymentLine[];
}

/** Yields the values of a sorter's texts, grouped by their first word, and the newest first in each group. */
function* groupsIn<T>(sorter: ExternalSorter): Generator<readonly T[]> {
  const group: T[] = [];
  let current: string | undefined;
  for (const text of sorter.descending()) {
    const [word] = text.split(' ', 1);
    if (word !== current) yield group.splice(0);
    current = word;
    group.push(valueIn(text));
  }
  yield group;
}

/**
 * Orders the lines of one payment. The latest line of each party comes before all earlier ones. Among those,
 * an end comes first, because a party that is down does not learn of it.
 */
function byAuthority(reports: readonly PaymentReport[]): NewPaymentLine[] {
  const withLine = reports.filter(({ line }) => line !== undefined);
  const latest = withLine
    .filter(({ party }, at) => at === withLine.findIndex((each) => each.party === party))
    .map(({ line }) => line!);
  const rank = ({ outcome, time }: NewPaymentLine): string => `${Number(hasEnded(outcome.state))} ${time}`;
  latest.sort((one, other) => rank(other).localeCompare(rank(one)));
  return [...new Set([...latest, ...withLine.map(({ line }) => line!)])];
}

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
    { ends: HistoryLineBuilder; open: Map<string, AuditRecord | undefined>; last: AuditRecord }
  >();
  readonly #reports = new ExternalSorter();
  readonly #payments = new ExternalSorter();
  readonly #lastNamed = new Map<string, Pick<NewRequestLine, 'key' | 'time'>>();
  #count = 0;

  take(party: PartyName, record: AuditRecord): void {
    const log = this.#logs.getOrInsertComputed(party, () => ({
      ends: new HistoryLineBuilder(),
      open: new Map(),
      last: record,
    }));
    log.last = record;
    const { event } = record;
    if (event === 'holders') for (const holder of record.holders) this.parties.add(holder);
    if (event === 'command' && record.digests) this.hasCommandSignatures = true;
    if (event === 'transaction') this.#add(record.request, { party, transaction: record.transaction });
    const outcome = event === 'payment' ? paymentLineOf(record) : undefined;
    if (outcome) this.#addOfPayment(outcome.outcomeOf, { party, line: outcome });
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
    for (const name of paymentsIn(line)) this.#addOfPayment(name, { party, request: id });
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
    for (const [party, { ends, last }] of this.#logs)
      for (const end of ends.provisionalEnds(last)) this.take(party, end);
    for (const [party, { open }] of this.#logs)
      for (const [id, gate] of open) {
        const reason = `the log of ${party} ends while the request is running`;
        if (gate === undefined) this.#add(id, { party });
        else this.take(party, { ...gate, event: 'undecided', id, reason });
      }
    for (const reports of groupsIn<PaymentReport>(this.#payments)) {
      const lines = byAuthority(reports);
      if (lines.length === 0) continue;
      for (const id of new Set(reports.flatMap(({ request }) => request ?? []))) this.#add(id, { lines });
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
    for (const reports of groupsIn<PartyReport | OutcomeReport>(this.#reports)) {
      if (++count % 1_000 === 0) await setImmediate();
      throwIfAborted(signal);
      const line = mergedLine(reports.filter((each) => 'party' in each));
      if (line === undefined || !matches(line)) continue;
      const outcomes = reports.flatMap((each) => ('lines' in each ? each.lines : []));
      const messages = withOutcomes(line, (name) => outcomes.filter(({ outcomeOf }) => outcomeOf === name));
      found.add(`${line.time} ${line.id} ${asciiJson(entryOf({ ...line, messages, n: 0 }))}`);
    }
    for (const text of found.descending()) yield valueIn(text);
  }

  [Symbol.dispose](): void {
    this.#reports[Symbol.dispose]();
    this.#payments[Symbol.dispose]();
  }

  #add(id: string, report: PartyReport | OutcomeReport): void {
    this.#reports.add(this.#textOf(id, report));
  }

  #addOfPayment(name: string, report: PaymentReport): void {
    // The encoding removes the spaces and braces that the id of a payment may have.
    this.#payments.add(this.#textOf(encodeURIComponent(name), report));
  }

  #textOf(word: string, report: object): string {
    return `${word} ${String(this.#count++).padStart(12, '0')} ${asciiJson(report)}`;
  }
}
