/**
 * This party's own spend totals: the amounts and fees that it has helped to sign under each budget and
 * each rule with a limit. They are stored in `spending.json`, as one entry for each name, quorum and time
 * slot. The folder signer/daemon/limits combines them with the totals of the other parties.
 *
 * An amount is written to the file at the gate. After that, the audit log gets a `signing` record, and only
 * then is the partial signature sent.
 *
 * Transactions that use the same nonce or input replace each other. Such a *group of replacements* counts
 * only once (see replacements.ts).
 *
 * This folder counts what this party has signed, for the limits of rules and budgets.
 */

import { MpcError } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { larger, MAX_DECIMALS, unitsOf } from '../../../policy/content/amount.js';
import type { ReplacedTotals, RuleMessage } from '../../../policy/parts.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { limitsOf } from '../../../policy/spending/limits.js';
import {
  accountsOf,
  changed,
  countsAt,
  isSameSlot,
  kindOf,
  liesInFuture,
  type SpendEntry,
  unitsIn,
} from '../../../policy/spending/spend-entries.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import {
  countedOf,
  isMerged,
  type ReplacementGroup,
  type ReplacementGroupTable,
  Replacements,
} from './replacements.js';
import { planOf, type RequestSpendCount, type SpendPlan } from './spend-plan.js';
import {
  type FolderIdentity,
  readSpendingFile,
  type SpendAddition,
  type StoredTotals,
  writeSpendingFile,
} from './spending-file.js';

/**
 * The maximum number of named parts that are kept after their sessions have ended. If an older one is
 * dropped, its messages may count twice, which is the safe side.
 */
const MAX_KEPT_PARTS = 400;

/**
 * A caller whose answer was lost repeats its call at another party. So the named parts of such calls are kept
 * for a while, even if all went well. They are few, because every write and report carries them.
 */
const MAX_RECENT_PARTS = 64;
export const RECENT_MILLIS = 15 * 60_000;

/** More units than any amount has. */
const ANY_AMOUNT = 10n ** BigInt(3 * MAX_DECIMALS);

/** A handle for amounts that have been added to the spend totals. */
export interface CountedSpend {
  /**
   * Call this once two things have been synced to disk: the `signing` records of the requests, and the
   * journal.
   */
  readonly recorded: () => void;
  /**
   * Removes the amounts from the totals again. Call this at most once, and only if no partial signature was
   * sent. A request stays counted if `isKept` returns true for it. If the file cannot be written, all
   * requests stay counted.
   */
  readonly takeBack: (isKept?: (id: string) => boolean) => void;
  /**
   * Call this when the session has ended. The named parts of a request are kept if `isNamed` returns true for
   * it, and for a while if `mayRecur` does. The next write drops the others, but their amounts stay counted.
   */
  readonly ended: (
    isNamed: (id: string, digest: string) => boolean,
    mayRecur?: (id: string) => boolean,
  ) => void;
}

/** A transaction that may replace others. `signedFee` is the fee with which it was signed before. */
type Replacing = Pick<RequestSpendCount, 'consumes' | 'signedFee'>;

/**
 * If the rule needs no approvals, returns the periods of its limits that this amount exceeds alone. A
 * speed-up is then credited only with what those limits have counted. Otherwise a requester could outbid a
 * cancellation, or exceed the fee ceiling, without the payment's approvers.
 */
function exceededPeriods({ rules }: ApprovalPolicy, name: string, amount: bigint): string[] {
  const rule = rules.find((each) => each.name === name);
  if (rule?.approvals !== 0) return [];
  return limitsOf(rule).flatMap(({ sum, period, limit }) =>
    sum === 'amount' && amount > unitsOf(limit) ? period : [],
  );
}

export class Spending {
  /** Called after each write of the file. */
  changed: () => void = () => {};
  /** Whether another quorum has counted the messages of a named part, too. */
  isNamedElsewhere: (part: SpendEntry) => boolean = () => false;
  readonly replacements: Replacements;
  /** The file's sequence number when it was loaded. */
  readonly numberAtStart: number;
  readonly #folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>;
  #stored: StoredTotals;
  readonly #unrecorded = new Set<SpendAddition>();
  /** The named parts of ended sessions that are still needed, oldest first. */
  #keptParts: readonly SpendEntry[];
  /** The time until which a part is kept, if that is only because its call may be repeated. */
  readonly #recentUntil = new WeakMap<SpendEntry, number>();
  /** The named parts of running sessions, with the ids of their requests. */
  readonly #runningParts = new Map<SpendEntry, string>();

  /**
   * Loads the spend totals. Throws `FILE` if the file in the state folder cannot be read. `fresh` becomes the
   * identity of the state folder if there is no file.
   *
   * A crash can happen after an amount was counted, but before its request was signed. Such an amount is
   * removed here, and is counted again if the request is signed later. `isUnsigned` identifies these
   * requests: in the audit log, they have neither ended nor got a `signing` record.
   */
  constructor(
    folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>,
    fresh: FolderIdentity,
    isUnsigned: (id: string) => boolean = () => false,
    groups?: ReplacementGroupTable,
  ) {
    this.#folder = folder;
    this.replacements = new Replacements(groups);
    const { unrecorded, groups: unsynced, ...stored } = readSpendingFile(folder, fresh);
    this.#stored = stored;
    this.numberAtStart = stored.number;
    this.replacements.restore(unsynced);
    const unsigned = unrecorded.filter(({ id }) => isUnsigned(id));
    // Sessions from before the restart may be retried with other signers, so their named parts are kept.
    this.#keptParts = stored.parts.filter((part) => !unsigned.some(({ digest }) => digest === part.digest));
    this.#takeBack(unsigned);
  }

  /** The totals as they are on disk. Their `number` is 0 until they are first written. */
  get stored(): StoredTotals {
    return this.#stored;
  }

  /**
   * Writes the unchanged totals with the next sequence number, and with `identity` if the state folder needs
   * a new one. Throws `FILE` if the file cannot be written.
   */
  renumber(identity = this.#stored.identity): void {
    this.#write(this.#stored.entries, [], [], identity);
  }

  /**
   * For each message, returns the amounts that are already counted for the transactions that it replaces.
   * The signers may not be chosen yet, so this assumes the quorum that has counted most.
   */
  replacedBy(
    policy: ApprovalPolicy,
    messages: readonly RuleMessage[],
    time: number,
  ): (ReplacedTotals | undefined)[] {
    const totalsIn =
      (counted: readonly SpendEntry[]): ReplacedTotals =>
      (name, sum, asset) => {
        const { totals, assets = [] } = accountsOf(policy, sum).get(name) ?? {};
        const own = counted.filter((entry) => entry.rule === totals && entry.asset === (asset ?? assets[0]));
        return own.map(unitsIn).reduce(larger, 0n);
      };
    const countedFor = memoized((group: ReplacementGroup) => totalsIn(countedOf(group)));
    return this.#groupsOf(messages, time).map((group, at): ReplacedTotals | undefined => {
      const { signedFee } = messages[at]!;
      if (group === undefined || signedFee === undefined) return group && countedFor(group);
      return (name, sum, _asset, size = ANY_AMOUNT) => {
        if (sum === 'fee') return larger(countedFor(group)(name, sum), unitsOf(signedFee));
        const exceeded = sum === 'amount' ? exceededPeriods(policy, name, size) : [];
        if (exceeded.length === 0) return ANY_AMOUNT;
        const entries = countedOf(group).filter(({ period = 'day' }) => exceeded.includes(period));
        return totalsIn(entries)(name, sum);
      };
    });
  }

  /** Computes what would change if `quorum` signed these amounts at `time`. Changes nothing. */
  plan(
    policy: ApprovalPolicy,
    counts: readonly RequestSpendCount[],
    quorum: string,
    time: number,
  ): SpendPlan {
    return planOf(policy, counts, quorum, time, (transactions) => this.#groupsOf(transactions, time));
  }

  /**
   * Drops the named parts that `plan` makes unsafe. Call this before checking the plan against the limits.
   *
   * Suppose two quorums have signed the same Bitcoin transaction, and its named part makes it count once. If
   * one quorum now signs a replacement with only some of the inputs, the other could sign one with the rest,
   * and the chain would accept both. So the transaction must count for each quorum again.
   *
   * Returns whether the plan has such a replacement. Throws `FILE` if the file cannot be written.
   */
  unname(plan: SpendPlan): boolean {
    const digests = this.#dropPartsNarrowedBy(plan);
    if (this.#stored.parts.some(({ digest }) => digests.has(digest))) this.renumber();
    return digests.size > 0;
  }

  /**
   * Carries out a plan that was made just before, and syncs the totals to disk. Throws `FILE` if the file
   * cannot be written. The caller must then not sign.
   *
   * Also deletes the entries that have expired both at `time` and at `settled`. `settled` is the current time
   * without any recent jump of the clock. Otherwise a clock that wrongly jumps ahead would delete entries
   * that still count.
   */
  count(plan: SpendPlan, time: number, settled = time): CountedSpend {
    const { additions, parts } = plan;
    const isKept = (entry: SpendEntry): boolean => countsAt(entry, settled) || countsAt(entry, time);
    this.#keptParts = this.#withoutUnrepeated(time).filter(isKept);
    const forgetParts = (isGone: (id: string) => boolean): void => {
      for (const [part, id] of parts) if (isGone(id)) this.#runningParts.delete(part);
    };
    this.#dropPartsNarrowedBy(plan);
    for (const [part, id] of parts) if (part.digest !== undefined) this.#runningParts.set(part, id);
    let synced: () => void;
    try {
      synced = this.#write(changed(this.#stored.entries.filter(isKept), plan), plan.groups, additions);
    } catch (error) {
      forgetParts(() => true);
      throw error;
    }
    for (const each of additions) this.#unrecorded.add(each);
    const forget = (): void => {
      for (const each of additions) this.#unrecorded.delete(each);
    };
    return {
      recorded: () => {
        forget();
        synced();
      },
      takeBack: (staysCounted = () => false) => {
        forget();
        forgetParts((id) => !staysCounted(id));
        this.#takeBack(additions.filter(({ id }) => !staysCounted(id)));
      },
      ended: (isNamed, mayRecur = () => false) => {
        const named = [...parts].filter(([part, id]) => {
          if (!this.#runningParts.has(part)) return false;
          if (isNamed(id, part.digest!)) return true;
          if (mayRecur(id)) this.#recentUntil.set(part, time + RECENT_MILLIS);
          return this.#recentUntil.has(part);
        });
        forgetParts(() => true);
        if (named.length > 0)
          this.#keptParts = [...this.#keptParts, ...named.map(([part]) => part)].slice(-MAX_KEPT_PARTS);
      },
    };
  }

  /**
   * Replaces the entries and named parts of all budgets, unless they are equal already. Throws `FILE` if the
   * file cannot be written.
   */
  replaceBudgets(entries: readonly SpendEntry[], parts: readonly SpendEntry[]): void {
    const isOfRule = (entry: SpendEntry): boolean => kindOf(entry) !== 'budget';
    const old = [...this.#stored.entries, ...this.#stored.parts].filter((each) => !isOfRule(each));
    if (JSON.stringify(old) === JSON.stringify([...entries, ...parts])) return;
    this.#keptParts = [...parts, ...this.#keptParts.filter(isOfRule)].slice(-MAX_KEPT_PARTS);
    for (const part of this.#runningParts.keys()) if (!isOfRule(part)) this.#runningParts.delete(part);
    this.#write([...this.#stored.entries.filter(isOfRule), ...entries], [], []);
  }

  /** The digests of the named parts that are still needed. */
  get namedDigests(): ReadonlySet<string | undefined> {
    return new Set([...this.#keptParts, ...this.#runningParts.keys()].map(({ digest }) => digest));
  }

  /**
   * Finds the entries that lie in the future, and sets their `noticed` to `time` (see `countsAt`). Otherwise
   * an entry that was created with a wrong clock could use up a limit for weeks.
   *
   * Also deletes such entries once they count neither at `time` nor at `settled`. For `settled`, see
   * {@link count}.
   */
  followClock(time: number, settled = 0): void {
    const { entries } = this.#stored;
    const isNewlyInFuture = (entry: SpendEntry): boolean =>
      entry.noticed === undefined && liesInFuture(entry, time);
    const isExpired = (entry: SpendEntry): boolean =>
      entry.noticed !== undefined && !countsAt(entry, time) && !countsAt(entry, settled);
    if (!entries.some((each) => isNewlyInFuture(each) || isExpired(each))) return;
    this.#keptParts = this.#keptParts.filter((part) => !liesInFuture(part, time));
    const kept = entries.filter((each) => !isExpired(each));
    this.#tryToWrite(
      kept.map((each) => (isNewlyInFuture(each) ? { ...each, noticed: time } : each)),
      [],
    );
  }

  /** Returns the kept parts, without those whose call has not been repeated in time. */
  #withoutUnrepeated(time: number): readonly SpendEntry[] {
    const recent = this.#keptParts.filter((part) => this.#recentUntil.has(part));
    const due = recent.filter(
      (part, at) => at < recent.length - MAX_RECENT_PARTS || this.#recentUntil.get(part)! <= time,
    );
    for (const part of due) this.#recentUntil.delete(part);
    return this.#keptParts.filter((part) => !due.includes(part) || this.isNamedElsewhere(part));
  }

  /**
   * Drops the named parts of each group in which `plan` leaves fewer common inputs, or merges members so that
   * their digests are forgotten. Returns the digests of those parts.
   */
  #dropPartsNarrowedBy({ groups }: SpendPlan): ReadonlySet<string | undefined> {
    const digests = new Set(
      groups.flatMap((group) => {
        const before = group.members.length > 1 ? this.replacements.get(group.key) : undefined;
        if (before === undefined || (before.common.length <= group.common.length && !isMerged(group)))
          return [];
        return before.members.map(({ digest }) => digest);
      }),
    );
    if (digests.size === 0) return digests;
    this.#keptParts = this.#keptParts.filter(({ digest }) => !digests.has(digest));
    for (const part of this.#runningParts.keys())
      if (digests.has(part.digest)) this.#runningParts.delete(part);
    return digests;
  }

  #groupsOf(transactions: readonly Replacing[], time: number): (ReplacementGroup | undefined)[] {
    const isInTotals = (part: SpendEntry): boolean =>
      part.amount === '0' ||
      this.#stored.entries.some(
        (each) => isSameSlot(each, part) && countsAt(each, time) && unitsIn(each) >= unitsIn(part),
      );
    return this.replacements.groupsOf(
      transactions.map(({ consumes }) => consumes),
      isInTotals,
    );
  }

  #takeBack(additions: readonly SpendAddition[]): void {
    if (additions.length === 0) return;
    const memberships = additions.filter((each) => 'group' in each);
    const groups = [...new Set(memberships.map(({ group }) => group))].flatMap(
      (key) => this.replacements.get(key) ?? [],
    );
    const removed = [
      ...additions.flatMap(({ id: _, digest: __, ...entry }) => ('amount' in entry ? [entry] : [])),
      ...groups.flatMap(countedOf),
    ];
    for (const { group, member } of memberships) {
      const { members = [] } = groups.find(({ key }) => key === group) ?? {};
      const at = members.findLastIndex(({ name }) => name === member);
      if (at >= 0) members.splice(at, 1);
    }
    this.#tryToWrite(changed(this.#stored.entries, { added: groups.flatMap(countedOf), removed }), groups);
  }

  /**
   * Writes the file, and ignores a failure. Use this only for changes that lower the totals. If such a write
   * fails, the totals stay too high, so no limit can be exceeded.
   */
  #tryToWrite(entries: readonly SpendEntry[], groups: readonly ReplacementGroup[]): void {
    try {
      this.#write(entries, groups, []);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
    }
  }

  /**
   * Writes the file, and then puts the groups into the journal. Returns a function to call after the
   * journal's next sync (see {@link Replacements.store}).
   */
  #write(
    entries: readonly SpendEntry[],
    groups: readonly ReplacementGroup[],
    additions: readonly SpendAddition[],
    identity = this.#stored.identity,
  ): () => void {
    const parts = [...this.#keptParts, ...this.#runningParts.keys()];
    const stored = { identity, number: this.#stored.number + 1, entries, parts };
    const unrecorded = [...this.#unrecorded, ...additions];
    const unsynced = this.replacements.unsyncedWith(groups);
    writeSpendingFile(this.#folder, Object.assign({}, stored, { unrecorded, groups: unsynced }));
    this.#stored = stored;
    this.changed();
    return this.replacements.store(groups);
  }
}
