/**
 * Groups of transactions of which the chain can take only one: all of them consume one nonce, or one Bitcoin input. For each rule, a
 * group counts its largest amount and its largest fee, from the time of the newest.
 *
 * A day may have a million groups, so they are in the journal. A changed group is also written with the spend totals until the
 * journal has been synced: no crash leaves a group that the totals do not contain. A lost group only makes a replacement count in full.
 */
import { z } from 'zod';
import { unitsOf } from '../content/amount.js';
import { MpcError } from '../core/errors.js';
import type { Table } from '../storage/journal/journal.js';
import { DAY_MILLIS, type Entry, entrySchema, isSameAccount } from './spend-entries.js';

/** Older members are merged into one, which cannot be taken back. */
const MAX_MEMBERS = 64;

const memberSchema = z.strictObject({ name: z.string(), entries: z.array(entrySchema) });
type Member = z.output<typeof memberSchema>;

export const groupSchema = z.strictObject({
  /** Where the journal has the group. */
  key: z.string(),
  /** What all members consume. Conflicts are not transitive. */
  common: z.array(z.string()),
  /** The oldest first. */
  members: z.array(memberSchema),
});
export type Group = z.output<typeof groupSchema>;

/** By nonce or input: a group, or its key. */
export const storedGroupSchema = z.union([groupSchema, z.string()]);
export type GroupTable = Pick<Table<Group | string>, 'get' | 'put'>;

/** What the members add to the spend totals. */
export function countedOf({ members }: Pick<Group, 'members'>): Entry[] {
  const counted: Entry[] = [];
  for (const entry of members.flatMap(({ entries }) => entries)) {
    const at = counted.findIndex((each) => isSameAccount(each, entry));
    const older = counted[at] ?? entry;
    const { amount } = unitsOf(older.amount) > unitsOf(entry.amount) ? older : entry;
    counted[at < 0 ? counted.length : at] = { ...entry, amount, until: Math.max(entry.until, older.until) };
  }
  return counted;
}

export function join(group: Group, member: Member): void {
  const { members } = group;
  if (members.push(member) > MAX_MEMBERS)
    members.unshift({ name: '', entries: countedOf({ members: members.splice(0, 2) }) });
}

export class Replacements {
  readonly #table: GroupTable | undefined;
  readonly #unsynced = new Map<string, Group>();

  constructor(table: GroupTable | undefined) {
    this.#table = table;
  }

  /**
   * The group of each transaction, as a copy that the caller may change. Transactions that replace each other get the same object.
   * A stored group is used only while it `isCounted`.
   */
  groupsOf(
    transactions: readonly (readonly string[] | undefined)[],
    isCounted: (group: Group) => boolean,
  ): (Group | undefined)[] {
    const [copies, latest] = [new Map<string, Group | undefined>(), new Map<string, Group>()];
    const find = (consumed: string): Group | undefined => {
      const stored = this.#read(consumed);
      const key = typeof stored === 'string' ? stored : consumed;
      if (!copies.has(key)) {
        const group = stored === undefined ? undefined : this.get(key);
        copies.set(key, group?.members.length && isCounted(group) ? group : undefined);
      }
      return [latest.get(consumed), copies.get(key)].find((group) => group?.common.includes(consumed));
    };
    return transactions.map((consumes = []) => {
      if (consumes.length === 0) return undefined;
      const found = consumes.map(find).find((group) => group !== undefined);
      const group = found ?? { key: consumes[0]!, common: [...consumes], members: [] };
      group.common = group.common.filter((each) => consumes.includes(each));
      for (const each of group.common) latest.set(each, group);
      return group;
    });
  }

  /** A copy of the group. */
  get(key: string): Group | undefined {
    const stored = this.#read(key);
    return typeof stored === 'object' ? structuredClone(stored) : undefined;
  }

  /** The groups to write with the spend totals when these change. Of two with one key, the later one is valid. */
  unsyncedWith(changed: readonly Group[]): Group[] {
    return [...this.#unsynced.values(), ...changed];
  }

  /** Takes groups that the spend totals on the disk contain. Call the result after the journal's next sync. */
  store(groups: readonly Group[]): () => void {
    for (const group of groups) this.#unsynced.set(group.key, group);
    for (const group of groups) {
      const keepUntil = Math.max(0, ...countedOf(group).map(({ until }) => until)) + DAY_MILLIS;
      this.#table?.put(group.key, group, keepUntil);
      for (const each of group.common) if (each !== group.key) this.#table?.put(each, group.key, keepUntil);
    }
    const stored = [...this.#unsynced];
    return () => {
      for (const [key, group] of stored) if (this.#unsynced.get(key) === group) this.#unsynced.delete(key);
    };
  }

  #read(key: string): Group | string | undefined {
    try {
      return this.#unsynced.get(key) ?? this.#table?.get(key);
    } catch (error) {
      if (error instanceof MpcError && error.code === 'FILE') return undefined;
      throw error;
    }
  }
}
