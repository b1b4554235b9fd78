/**
 * Remembers which requests of one initiator must not begin again: their signing has begun, or a person has rejected them. It
 * knows the newest of them by their ids. Of all others it keeps one time: each request that was made until then counts as
 * begun. So it stays small, however many there are, and forgets nothing when a clock jumps.
 */
import { type AuditEventOf, MAX_REJECTIONS } from './record.js';

/** What a person has signed to reject a request. */
export type Rejection = Omit<AuditEventOf<'approval'>, 'event' | 'id'>;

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
    });
    const [oldest] = this.#rejections.keys();
    if (this.#rejections.size > MAX_REJECTIONS) this.#rejections.delete(oldest!);
  }

  has(id: string): boolean {
    return this.#made.has(nameOf(id));
  }

  /** Notes a request. Those of format 1 name no time; nobody can make them any more. */
  add(id: string, made = 0): void {
    this.#made.set(nameOf(id), made);
    if (this.#made.size <= MAX_BEGUN) return;
    // Not in the order in which they began: of one whose clock was ahead, the time would refuse all others until then.
    const latest = [...this.#made].toSorted(([, one], [, other]) => other - one);
    this.forget(latest[KEPT]![1]);
    this.#made = new Map(latest.slice(0, KEPT).reverse());
  }

  forget(until: number): void {
    this.#forgotten = Math.max(this.#forgotten, until);
  }

  /** All that are known by their ids, as `begun` records list them. */
  lists(): string[][] {
    const entries = Array.from(this.#made, ([name, made]) => `${name} ${made}`);
    return Array.from({ length: Math.ceil(entries.length / ENTRIES_PER_RECORD) }, (_, n) =>
      entries.slice(n * ENTRIES_PER_RECORD, (n + 1) * ENTRIES_PER_RECORD),
    );
  }

  addList(entries: readonly string[], forgotten: number): void {
    this.forget(forgotten);
    for (const entry of entries) {
      const [name = '', made] = entry.split(' ');
      this.add(name, Number(made));
    }
  }
}
