/** Computes how the amounts of one signing session change this party's spend totals. */
import { decimal, larger, MAX_DECIMALS, unitsOf } from '../../../policy/content/amount.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import {
  entriesAt,
  isSameAccount,
  merged,
  type SpendChanges,
  type SpendCount,
  type SpendEntry,
  slotEndOf,
  unitsIn,
} from '../../../policy/spending/spend-entries.js';
import { countedOf, isMerged, join, type ReplacementGroup, type ReplacementMember } from './replacements.js';
import type { SpendAddition } from './spending-file.js';

/** An amount to count, with what is known about its request. */
export interface RequestSpendCount extends SpendCount {
  readonly id: string;
  /** The digest of the request's key and messages. */
  readonly digest: string;
  /** The fee with which the same transaction was signed before, if the request proves that. */
  readonly signedFee?: string | undefined;
  /** What a transaction that can be replaced pays. Its group keeps that, for later budgets. */
  readonly paid?: Omit<NonNullable<ReplacementMember['paid']>, 'quorum' | 'time'> | undefined;
}

/** The changes to entries and groups that counting some amounts would cause. */
export interface SpendPlan extends SpendChanges {
  readonly additions: readonly SpendAddition[];
  readonly groups: readonly ReplacementGroup[];
  /**
   * Maps each increase of a total to the id of the request that causes it. A payment of 5 that replaces a
   * payment of 3 is an increase of 2.
   *
   * An increase with a `digest` is a named part, which counts once even if several quorums sign the request.
   * For a transaction with several inputs, the digest is left out in two cases:
   *
   * - The transaction has inputs that its group does not have in common. Two quorums could then sign
   *   replacements with different inputs, and the chain would accept both.
   * - The group has merged its oldest members, and so has forgotten their digests.
   */
  readonly parts: ReadonlyMap<SpendEntry, string>;
}

const withUnits = (entry: SpendEntry, units: bigint): SpendEntry => ({
  ...entry,
  amount: decimal(units, MAX_DECIMALS),
});

/** `groupsOf` returns a copy of the group of each transaction, which this function changes. */
export function planOf(
  policy: ApprovalPolicy,
  counts: readonly RequestSpendCount[],
  quorum: string,
  time: number,
  groupsOf: (transactions: readonly RequestSpendCount[]) => (ReplacementGroup | undefined)[],
): SpendPlan {
  const messages = new Map<string, RequestSpendCount[]>();
  for (const count of counts) {
    const name = `${count.id} ${count.message}`;
    messages.set(name, [...(messages.get(name) ?? []), count]);
  }
  const found = groupsOf(Array.from(messages.values(), ([first]) => first!));
  const groups = [...new Set(found)].filter((group) => group !== undefined);
  const removed = groups.flatMap(countedOf);
  const added: SpendEntry[] = [];
  const additions: SpendAddition[] = [];
  const raises = new Map<string, SpendEntry[]>();
  for (const [at, [name, own]] of [...messages].entries()) {
    const [{ id, digest, consumes = [], paid }] = own as [RequestSpendCount];
    const group = found[at];
    const before = group === undefined ? [] : countedOf(group);
    const entries = own.flatMap((count) =>
      entriesAt(policy, count, quorum, time).map((entry) => discounted(entry, count, before)),
    );
    if (group === undefined) {
      added.push(...entries);
      additions.push(...entries.map((entry) => ({ id, digest, ...entry })));
    } else {
      const member: ReplacementMember = consumes.length > 1 ? { name, entries, digest } : { name, entries };
      if (paid !== undefined) member.paid = Object.assign({ quorum, time }, paid);
      join(group, member);
      group.until = slotEndOf(time);
      additions.push({ id, digest, group: group.key, member: name });
    }
    const raised = entries.map((entry) =>
      withUnits(Object.assign({}, entry, { digest }), larger(0n, unitsIn(entry) - countedIn(before, entry))),
    );
    raises.set(id, [...(raises.get(id) ?? []), ...raised]);
  }
  added.push(...groups.flatMap(countedOf));
  const unnamed = new Set(
    Array.from(messages.values(), ([first]) => first!)
      .filter(
        ({ consumes = [] }, at) =>
          consumes.length > 1 && (consumes.length > found[at]!.common.length || isMerged(found[at]!)),
      )
      .map(({ id }) => id),
  );
  const parts = new Map(
    [...raises].flatMap(([id, raised]) =>
      merged(raised).map((part) => [unnamed.has(id) ? { ...part, digest: undefined } : part, id] as const),
    ),
  );
  return { added, removed, additions, groups, parts };
}

/** Returns what a group has counted in the account of `entry`. */
function countedIn(counted: readonly SpendEntry[], entry: SpendEntry): bigint {
  const found = counted.find((each) => isSameAccount(each, entry));
  return found === undefined ? 0n : unitsIn(found);
}

/**
 * Lowers the entry of a replacement by what is already counted elsewhere for the original. `before` is what
 * its group has counted so far. There are two cases:
 *
 * - The request proves that the same transaction was signed before with other fees, possibly by another
 *   quorum. Only the increase of the fee is added.
 * - Version 0.4 has counted the original, in an entry without a quorum.
 */
function discounted(entry: SpendEntry, count: RequestSpendCount, before: readonly SpendEntry[]): SpendEntry {
  if (count.signedFee === undefined && before.length === 0) return entry;
  const units = larger(0n, unitsIn(entry) - countedIn(before, { ...entry, quorum: undefined }));
  if (count.signedFee === undefined) return withUnits(entry, units);
  const raise = count.sum === 'fee' ? larger(0n, unitsIn(entry) - unitsOf(count.signedFee)) : 0n;
  const proven = countedIn(before, entry) + raise;
  return withUnits(entry, proven < units ? proven : units);
}
