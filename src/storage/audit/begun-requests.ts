/**
 * Remembers which requests of one initiator must not begin again: their signing has begun, or their end is final. It
 * knows the newest of them by their ids. Of all others it keeps one time: each request that was made until then counts as
 * begun. So it stays small, however many there are, and forgets nothing when a clock jumps.
 */
import { type AuditEventOf, FAILED_STATES, MAX_REJECTIONS } from './record.js';

/** What a person has signed to reject a request. */
export type Rejection = Omit<AuditEventOf<'approval'>, 'event' | 'id'>;

/** Why a request must not begin again. `signing`: a share may have left, and no more is known. `refused`: by this party's operator. */
export const FINAL_ENDS = ['done', 'signing', 'refused', ...FAILED_STATES] as const;
export type FinalEnd = (typeof FINAL_ENDS)[number];

/** So many are known by their ids: some 5 MB of memory. */
export const MAX_BEGUN = 50_000;
/** When there are more, so many of the latest stay. */
const KEPT = 45_000;

/** Half of an id is enough: two requests that share it count as one. */
const nameOf = (id: string): string => id.slice(0, 32);

const ENTRIES_PER_RECORD = 500;

export class BegunRequests {
  /** When each was made, milliseconds since 1970; by half of its id. */
  #made = new Map<string, number>();
  /** The ends of those that are not `done`. */
  readonly #ends = new Map<string, FinalEnd>();
  #forgotten = 0;
  readonly #rejections = new Map<string, Rejection>();

  /** All that were made until then count as begun, milliseconds since 1970. */
  get forgotten(): number {
    return this.#forgotten;
  }

  /** The latest rejections of people, by the id of the request. They are the proof for an initiator that has missed them. */
  get rejections(): ReadonlyMap<string, Rejection> {
    return this.#rejections;
  }

  addRejection({ id, ...signed }: Rejection & { readonly id: string }): void {
    // A record has further fields.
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
    return this.#made.has(nameOf(id));
  }

  endOf(id: string): FinalEnd | undefined {
    return this.has(id) ? (this.#ends.get(nameOf(id)) ?? 'done') : undefined;
  }

  /**
   * Notes a request. Only a signing changes an end that is noted. Requests of format 1 name no time; nobody can make them any more.
   */
  add(id: string, made = 0, end: FinalEnd = 'done'): void {
    const name = nameOf(id);
    if (end === 'done') this.#ends.delete(name);
    else if (end === 'signing' || !this.#made.has(name)) this.#ends.set(name, end);
    this.#made.set(name, made);
    if (this.#made.size <= MAX_BEGUN) return;
    // Not in the order in which they began: of one whose clock was ahead, the time would refuse all others until then.
    const latest = [...this.#made].toSorted(([, one], [, other]) => other - one);
    this.forget(latest[KEPT]![1]);
    this.#made = new Map(latest.slice(0, KEPT).reverse());
    for (const [forgotten] of latest.slice(KEPT)) this.#ends.delete(forgotten);
  }

  forget(until: number): void {
    this.#forgotten = Math.max(this.#forgotten, until);
  }

  /** All that are known by their ids, as `begun` records list them. */
  lists(): string[][] {
    const entries = Array.from(this.#made, ([name, made]) => {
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
