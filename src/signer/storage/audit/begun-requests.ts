/**
 * Remembers which requests of one initiator must never start again, because signing has begun or because they
 * have reached a final state. This file calls all such requests "begun".
 *
 * To limit memory use, only the newest requests are stored by id. A cutoff time (`forgotten`) covers the
 * older ones: every request that was created up to that time counts as begun. The cutoff never moves back,
 * even if this party's clock jumps.
 */
import { type AuditEventOf, FAILED_STATES, MAX_REJECTIONS } from './record.js';

export type SignedRejection = Omit<AuditEventOf<'approval'>, 'event' | 'id'>;

/**
 * The reasons why a request must not start again. `signing` means that a partial signature may have been
 * released and the outcome is unknown. `refused` means that this party's operator rejected the request.
 */
export const FINAL_ENDS = ['done', 'signing', 'refused', ...FAILED_STATES] as const;
export type FinalEnd = (typeof FINAL_ENDS)[number];

/** The maximum number of requests that are stored by id. They take about 5 MB of memory. */
export const MAX_BEGUN = 50_000;
/** When {@link MAX_BEGUN} is exceeded, this many of the newest requests are kept. */
const KEPT_AFTER_TRIM = 45_000;
const MAX_FAILURES = 10_000;
const MAX_REFUSALS = 200;

interface Refusal {
  readonly operation: string;
  readonly reason: string | undefined;
}

/**
 * Returns the first half of an id, which is enough to identify a request. Two requests with the same first
 * half count as one.
 */
const idPrefixOf = (id: string): string => id.slice(0, 32);

const ENTRIES_PER_RECORD = 500;

export class BegunRequests {
  /** Maps the first half of each id to the request's creation time, in milliseconds since 1970. */
  #createdAt = new Map<string, number>();
  /** The final states of the requests. `done` is the default, and is not stored. */
  readonly #ends = new Map<string, FinalEnd>();
  #forgotten = 0;
  readonly #rejections = new Map<string, SignedRejection>();
  readonly #failures = new Map<string, 'failed' | 'rejected'>();
  readonly #refusals = new Map<string, Refusal>();

  /**
   * The latest requests that have failed or were denied, but may start again. They are not carried into the
   * next file of the log, and serve only to tell peers how a request has ended.
   */
  get failures(): ReadonlyMap<string, 'failed' | 'rejected'> {
    return this.#failures;
  }

  addFailure(id: string, end: 'failed' | 'rejected'): void {
    this.#failures.set(id, end);
    if (this.#failures.size > MAX_FAILURES) this.#failures.delete(this.#failures.keys().next().value!);
  }

  /** Why the latest requests other than for signing were refused. They serve as {@link failures} do. */
  get refusals(): ReadonlyMap<string, Refusal> {
    return this.#refusals;
  }

  addRefusal(id: string, refusal: Refusal): void {
    this.#refusals.set(id, refusal);
    if (this.#refusals.size > MAX_REFUSALS) this.#refusals.delete(this.#refusals.keys().next().value!);
  }

  /** The cutoff time, in milliseconds since 1970. All requests created up to this time count as begun. */
  get forgotten(): number {
    return this.#forgotten;
  }

  /**
   * The latest rejections by approvers, by request id. If the initiator sends a rejected request again, this
   * party answers with the signed rejection as proof.
   */
  get rejections(): ReadonlyMap<string, SignedRejection> {
    return this.#rejections;
  }

  addRejection({ id, ...signed }: SignedRejection & { readonly id: string }): void {
    // Copy only the fields of the rejection, because the caller may pass a whole record.
    const { person, decision, until, policy, credential, authenticatorData, clientData, signature } = signed;
    this.#rejections.set(id, {
      person,
      decision,
      until,
      policy,
      credential,
      authenticatorData,
      clientData,
      signature,
      ...(signed.reason !== undefined && { reason: signed.reason }),
    });
    const [oldest] = this.#rejections.keys();
    if (this.#rejections.size > MAX_REJECTIONS) this.#rejections.delete(oldest!);
  }

  has(id: string): boolean {
    return this.#createdAt.has(idPrefixOf(id));
  }

  endOf(id: string): FinalEnd | undefined {
    return this.has(id) ? (this.#ends.get(idPrefixOf(id)) ?? 'done') : undefined;
  }

  /**
   * Adds a request. If the request is already stored, its final state changes only if `end` is `signing` or
   * `done`.
   *
   * `made` is the creation time. The oldest audit logs (format 1) lack it, so it defaults to 0. That is safe,
   * because requests of that format cannot be sent again in this version.
   */
  add(id: string, made = 0, end: FinalEnd = 'done'): void {
    const name = idPrefixOf(id);
    if (end === 'done') this.#ends.delete(name);
    else if (end === 'signing' || !this.#createdAt.has(name)) this.#ends.set(name, end);
    this.#createdAt.set(name, made);
    if (this.#createdAt.size <= MAX_BEGUN) return;
    // Drop the requests with the oldest creation times, and not those that were added first. An early entry
    // may be dated in the future, if the initiator's clock was ahead. Dropping that entry would move the
    // cutoff into the future, and all new requests would be refused until then.
    const latest = [...this.#createdAt].toSorted(([, one], [, other]) => other - one);
    this.forget(latest[KEPT_AFTER_TRIM]![1]);
    this.#createdAt = new Map(latest.slice(0, KEPT_AFTER_TRIM).reverse());
    for (const [forgotten] of latest.slice(KEPT_AFTER_TRIM)) this.#ends.delete(forgotten);
  }

  forget(until: number): void {
    this.#forgotten = Math.max(this.#forgotten, until);
  }

  /**
   * Returns all requests that are stored by id, split into lists. The audit log writes each list as one
   * `begun` record when it starts a new file.
   */
  lists(): string[][] {
    const entries = Array.from(this.#createdAt, ([name, made]) => {
      const end = this.#ends.get(name);
      return end === undefined ? `${name} ${made}` : `${name} ${made} ${end}`;
    });
    return Array.from({ length: Math.ceil(entries.length / ENTRIES_PER_RECORD) }, (_, n) =>
      entries.slice(n * ENTRIES_PER_RECORD, (n + 1) * ENTRIES_PER_RECORD),
    );
  }

  addList(entries: readonly string[], forgotten: number): void {
    this.forget(forgotten);
    for (const entry of entries) {
      const [name = '', made, end] = entry.split(' ');
      this.add(
        name,
        Number(made),
        FINAL_ENDS.find((each) => each === end),
      );
    }
  }
}
