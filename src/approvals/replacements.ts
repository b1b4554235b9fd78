/**
 * Tracks groups of transactions that replace each other. All transactions in a group use the same nonce or
 * the same Bitcoin input, so the chain can accept only one of them.
 *
 * The *spend totals* (spending.ts) are the sums that enforce the daily limits of approval rules. For each
 * rule, a group counts only once towards these totals, with its largest amount and its largest fee. The group
 * counts until 24 hours after its newest transaction.
 *
 * There may be a million groups in a day, which is too many for the file that holds the spend totals. Groups
 * are therefore stored in the *journal*, the daemon's key-value store on disk. Three things make this safe in
 * a crash:
 *
 * - The totals are written before the journal. So every group in the journal has been counted.
 * - Until the journal has been synced to disk, the file of the totals also holds a copy of each changed
 *   group.
 * - If a group is lost, the only effect is that the next replacement counts with its full amount.
 */
import { z } from 'zod';
import { unitsOf } from '../content/amount.js';
import { MpcError } from '../core/errors.js';
import type { JournalTable } from '../storage/journal/journal.js';
import { DAY_MILLIS, entrySchema, isSameAccount, type SpendEntry } from './spend-entries.js';

/**
 * The maximum number of members (transactions) in a group. Beyond this number, the oldest members are merged
 * into one. A merged member stays in the spend totals even if its signing fails.
 */
const MAX_MEMBERS = 64;

const memberSchema = z.strictObject({ name: z.string(), entries: z.array(entrySchema) });
type ReplacementMember = z.output<typeof memberSchema>;

export const groupSchema = z.strictObject({
  /** The key under which the journal stores the group. */
  key: z.string(),
  /**
   * The nonces or inputs that all members use. A new member must use one of these, so that it conflicts with
   * every other member. A conflict with just one member is not enough: if A and B use one input, and B and C
   * use another, the chain may still accept both A and C.
   */
  common: z.array(z.string()),
  /** The transactions of the group, oldest first. */
  members: z.array(memberSchema),
});
export type ReplacementGroup = z.output<typeof groupSchema>;

/**
 * The value that the journal stores for a nonce or input: either the group itself, or the key under which the
 * group is stored.
 */
export const storedGroupSchema = z.union([groupSchema, z.string()]);
export type ReplacementGroupTable = Pick<JournalTable<ReplacementGroup | string>, 'get' | 'put'>;

/**
 * Returns the entries that a group adds to the spend totals. There is one entry for each rule and asset. It
 * has the largest amount of any member, and the latest time of any member.
 */
export function countedOf({ members }: Pick<ReplacementGroup, 'members'>): SpendEntry[] {
  const counted: SpendEntry[] = [];
  for (const entry of members.flatMap(({ entries }) => entries)) {
    const at = counted.findIndex((each) => isSameAccount(each, entry));
    const older = counted[at] ?? entry;
    const { amount } = unitsOf(older.amount) > unitsOf(entry.amount) ? older : entry;
    counted[at < 0 ? counted.length : at] = { ...entry, amount, until: Math.max(entry.until, older.until) };
  }
  return counted;
}

export function join(group: ReplacementGroup, member: ReplacementMember): void {
  const { members } = group;
  if (members.push(member) > MAX_MEMBERS)
    members.unshift({ name: '', entries: countedOf({ members: members.splice(0, 2) }) });
}

/**
 * Finds and stores groups of replacements. It keeps changed groups in memory until the journal has been
 * synced.
 */
export class Replacements {
  readonly #table: ReplacementGroupTable | undefined;
  readonly #unsynced = new Map<string, ReplacementGroup>();

  constructor(table: ReplacementGroupTable | undefined) {
    this.#table = table;
  }

  /**
   * Returns the group of each transaction. A transaction is given as the list of nonces or inputs that it
   * uses. Transactions that replace each other get the same object, which the caller may change. A stored
   * group is ignored if the spend totals do not contain it any more (`isCounted`).
   */
  groupsOf(
    transactions: readonly (readonly string[] | undefined)[],
    isCounted: (group: ReplacementGroup) => boolean,
  ): (ReplacementGroup | undefined)[] {
    const [copies, latest] = [
      new Map<string, ReplacementGroup | undefined>(),
      new Map<string, ReplacementGroup>(),
    ];
    const find = (consumed: string): ReplacementGroup | undefined => {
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

  /** Returns a copy of the group with this key. */
  get(key: string): ReplacementGroup | undefined {
    const stored = this.#read(key);
    return typeof stored === 'object' ? structuredClone(stored) : undefined;
  }

  /**
   * Returns the groups that must be written to the file of the spend totals. These are the groups that the
   * journal has not synced yet, followed by the groups in `changed`. If two groups in the result have the
   * same key, the later one overrides the earlier one.
   */
  unsyncedWith(changed: readonly ReplacementGroup[]): ReplacementGroup[] {
    return [...this.#unsynced.values(), ...changed];
  }

  /**
   * Puts groups into the journal, and keeps a copy of each in memory. The spend totals on disk must already
   * count these groups. Returns a function that drops the copies. Call it after the journal's next sync.
   */
  store(groups: readonly ReplacementGroup[]): () => void {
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

  #read(key: string): ReplacementGroup | string | undefined {
    try {
      return this.#unsynced.get(key) ?? this.#table?.get(key);
    } catch (error) {
      if (error instanceof MpcError && error.code === 'FILE') return undefined;
      throw error;
    }
  }
}
