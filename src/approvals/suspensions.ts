/**
 * Who is suspended, and on whose word. The approvals of a person do not count here while the suspension of any party stands.
 * A suspension ends when its party lifts it, or when the approval policy does not name the person any more.
 *
 * The operator of this party may overrule a peer: otherwise a single peer could suspend everybody. That lifts the suspension
 * which stands, and not the peer's next one, unless the operator has that peer ignored.
 *
 * Each greeting lists whom its sender suspends. A name stands there once more for each repetition. So a peer can tell a new
 * suspension from the one that it has overruled, also if it was away in between.
 */
import { z } from 'zod';
import type { PartyName } from '../core/errors.js';
import type { AuditEventOf } from '../storage/audit/record.js';

/** Most names in the list of a greeting. */
export const MAX_SUSPENDED = 1_000;

/** After so many repetitions a name stands once again. */
const MAX_TIMES = 16;

export const personField = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'is not the name of a person');

export const suspensionSchema = z.strictObject({
  person: personField,
  by: z.string(),
  /** How often the name stands in the list of that party. */
  times: z.int().min(0),
  /** `lifted`: by the operator of this party. `ignored`: later ones of that party do not count either. */
  state: z.enum(['stands', 'lifted', 'ignored']),
});
export type Suspension = z.output<typeof suspensionSchema>;

/** What has changed, for the audit log. */
export type SuspensionRecord = AuditEventOf<'suspension'>;

/** What was taken of the list of a peer, and whether more is left. */
export interface Followed {
  readonly records: readonly SuspensionRecord[];
  readonly isBehind: boolean;
}

const nameOf = (person: string, by: PartyName): string => `${person} ${by}`;

export class Suspensions {
  readonly #self: PartyName;
  readonly #all = new Map<string, Suspension>();
  /** The last list of each peer: how often each name stands there. */
  readonly #told = new Map<PartyName, Map<string, number>>();

  constructor(self: PartyName, stored: readonly Suspension[]) {
    this.#self = self;
    for (const each of stored) this.#set(each);
  }

  /** As they are stored. */
  get all(): readonly Suspension[] {
    return [...this.#all.values()];
  }

  get standing(): readonly Suspension[] {
    return this.all.filter(({ state }) => state === 'stands');
  }

  /** The list for the greetings of this party. Repetitions come last, where they can be left out. */
  get list(): readonly string[] {
    const own = this.standing.filter(({ by }) => by === this.#self);
    const repetitions = own.flatMap(({ person, times }) => Array.from({ length: times - 1 }, () => person));
    return [...own.map(({ person }) => person), ...repetitions].slice(0, MAX_SUSPENDED);
  }

  /** The operator suspends a person. Peers that were ignored about that person are heard again. */
  suspend(person: string): SuspensionRecord {
    const by = this.#self;
    const before = this.#all.get(nameOf(person, by))?.times ?? 0;
    this.#lift(person, 'ignored');
    this.#set({ person, by, times: (before % MAX_TIMES) + 1, state: 'stands' });
    return { event: 'suspension', person, by, suspended: true };
  }

  /** The operator lifts all suspensions of a person. Later ones of the peers `ignored` do not count either. */
  lift(person: string, ignored: readonly PartyName[]): SuspensionRecord {
    this.#lift(person, 'stands');
    for (const by of ignored) this.#set({ person, by, times: 0, state: 'ignored' });
    const record = { event: 'suspension', person, by: this.#self, suspended: false } as const;
    return ignored.length === 0 ? record : { ...record, ignored: [...ignored] };
  }

  /**
   * Puts in force what the list of `peer` says of `people`. A new suspension holds at once. Of liftings, and of repetitions of
   * what stands, at most `room` are taken.
   */
  follow(peer: PartyName, list: readonly string[], people: Iterable<string>, room: number): Followed {
    const told = new Map<string, number>();
    for (const person of list) told.set(person, (told.get(person) ?? 0) + 1);
    this.#told.set(peer, told);
    const records: SuspensionRecord[] = [];
    let isBehind = false;
    for (const person of people) {
      const known = this.#all.get(nameOf(person, peer));
      const times = told.get(person) ?? 0;
      if (known?.state === 'ignored' || times === (known?.times ?? 0)) continue;
      const isNew = times > 0 && known?.state !== 'stands';
      if (!isNew && records.length >= room) {
        isBehind = true;
        continue;
      }
      if (times === 0) this.#all.delete(nameOf(person, peer));
      else this.#set({ person, by: peer, times, state: 'stands' });
      records.push({ event: 'suspension', person, by: peer, suspended: times > 0 });
    }
    return { records, isBehind };
  }

  /** Forgets the people whom the approval policy does not name. */
  keepOnly(people: ReadonlyMap<string, unknown>): readonly SuspensionRecord[] {
    const ended = new Set(this.standing.flatMap(({ person }) => (people.has(person) ? [] : [person])));
    for (const [name, { person }] of this.#all) if (!people.has(person)) this.#all.delete(name);
    const reason = 'the approval policy does not name this person any more';
    return Array.from(ended, (person) => ({
      event: 'suspension',
      person,
      by: this.#self,
      suspended: false,
      reason,
    }));
  }

  /** Lifts the suspensions of a person that have this state, with all that their parties have told until now. */
  #lift(person: string, state: Suspension['state']): void {
    for (const each of this.all) {
      if (each.person !== person || each.state !== state) continue;
      const times = this.#told.get(each.by)?.get(person) ?? each.times;
      this.#set({ person, by: each.by, times, state: 'lifted' });
    }
  }

  #set(suspension: Suspension): void {
    this.#all.set(nameOf(suspension.person, suspension.by), suspension);
  }
}
