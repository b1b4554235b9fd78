/**
 * The *spend totals* enforce the daily limits of approval rules. They are the amounts and fees that this
 * party has signed under each rule in the last 24 hours. They are stored in `spending.json`, as one *entry*
 * for each rule and time slot.
 *
 * When a signing session starts, its amount is only reserved in memory. The amount is written to the file at
 * the *gate*, the last check before this party signs. After that, the audit log gets a `signing` record, and
 * only then is the partial signature sent.
 *
 * Transactions that use the same nonce or input replace each other. Such a *group of replacements* counts
 * only once (see replacements.ts). The groups are stored in the *journal*, the daemon's key-value store on
 * disk.
 */
import { z } from 'zod';
import { decimal, MAX_DECIMALS, sumOf, unitsOf } from '../content/amount.js';
import { MpcError } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import { checkedJson } from '../storage/files/checked-json.js';
import { jsonIn, newerVersion } from '../storage/files/files.js';
import type { SecretFolder } from '../storage/files/folder.js';
import type { TotalName } from './condition.js';
import { limitsOf } from './limits.js';
import type { ReplacedTotals } from './parts.js';
import type { ApprovalPolicy } from './policy.js';
import {
  countedOf,
  groupSchema,
  join,
  type ReplacementGroup,
  type ReplacementGroupTable,
  Replacements,
} from './replacements.js';
import type { SpendCount } from './rules.js';
import {
  accountOf,
  accountsOf,
  changed,
  DAY_MILLIS,
  entrySchema,
  isSameAccount,
  isSameSlot,
  merged,
  type SpendChanges,
  type SpendEntry,
  spentIn,
} from './spend-entries.js';

export const SPENDING_FILE = 'spending.json';
export const MAX_BYTES = 16 * 1024 * 1024;
const VERSION = 4;

/**
 * The length of a time slot. The amounts of one rule in one slot form one entry. The entry counts until 24
 * hours after the slot's end (`until`).
 */
const SLOT_MILLIS = 10 * 60 * 1000;

/**
 * An entry *lies in the future* if its `until` is more than this far ahead of the current time. Then either
 * the clock is wrong, or it was wrong when the entry was created.
 */
const AHEAD_MILLIS = 60 * 60 * 1000;
/** Totals are computed as of the beginning of each minute, and cached for that minute. */
const CACHE_MILLIS = 60 * 1000;

/**
 * An entry of this party's own totals. `noticed` is set only for an entry that lies in the future. It is the
 * time at which {@link Spending.followClock} found that out.
 */
const ownEntrySchema = entrySchema.extend({ noticed: z.int().optional() });
type OwnSpendEntry = Readonly<z.output<typeof ownEntrySchema>>;

/**
 * An *addition* is what one request (`id`) has added to the totals. It is recorded so that it can be undone.
 * It is either an amount in an entry (this schema), or a member in a group of replacements
 * (`membershipSchema`).
 */
const additionSchema = entrySchema.extend({ id: z.string() });
const membershipSchema = z.strictObject({ id: z.string(), group: z.string(), member: z.string() });
type SpendAddition = Readonly<z.output<typeof additionSchema | typeof membershipSchema>>;

/** The schema of `spending.json` in the state folder. */
export const spendingSchema = z.strictObject({
  version: z.literal(VERSION),
  entries: z.array(ownEntrySchema),
  /**
   * The additions whose requests had no `signing` record in the audit log when this file was written. If a
   * crash then prevents the signing, the constructor of {@link Spending} undoes the addition.
   */
  unrecorded: z.array(z.union([membershipSchema, additionSchema])),
  /** The groups of replacements that may not have been synced to the journal yet. */
  groups: z.array(groupSchema),
});
const thirdSchema = z.strictObject({
  version: z.literal(3),
  entries: z.array(entrySchema),
  unrecorded: z.array(additionSchema),
});
const secondSchema = z.strictObject({ version: z.literal(2), entries: z.array(entrySchema) });
const firstSchema = z.strictObject({
  version: z.literal(1),
  entries: z.array(entrySchema.omit({ asset: true, conditions: true })),
});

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
}

/** An amount to count, with the id of its request. */
export interface RequestSpendCount extends SpendCount {
  readonly id: string;
}

/** The changes to entries and groups that counting some amounts would cause. */
interface SpendPlan extends SpendChanges {
  readonly additions: SpendAddition[];
  readonly groups: readonly ReplacementGroup[];
}

/**
 * Whether an entry counts at `time`. Normally it counts until a day after `until`.
 *
 * If the entry has `noticed`, one of the times `until` and `noticed` came from a wrong clock. Nobody knows
 * which one. So the entry counts in two periods: for a day from `noticed`, and for a day from `until`.
 */
const countsAt = ({ until, noticed }: OwnSpendEntry, time: number): boolean =>
  time < until + DAY_MILLIS &&
  (noticed === undefined || time < noticed + DAY_MILLIS || time >= until - AHEAD_MILLIS);

const unitsFor = (entries: readonly SpendEntry[], account: Pick<SpendEntry, 'rule' | 'asset'>): bigint =>
  entries.reduce((sum, each) => (isSameAccount(each, account) ? sum + unitsOf(each.amount) : sum), 0n);

/** The spend totals of this party over the last 24 hours, for each rule and asset. */
export class Spending {
  readonly #folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>;
  #entries: readonly OwnSpendEntry[];
  readonly #replacements: Replacements;
  /**
   * A cache of the totals for the current minute. A payment is evaluated many times, and each evaluation
   * would otherwise add up as many as 144 entries per rule.
   */
  #totals: { time: number; of: (policy: ApprovalPolicy, rule: string, sum: TotalName) => string } | undefined;
  readonly #unrecorded = new Set<SpendAddition>();
  /** The amounts that are reserved by running sessions which have not reached the gate yet. */
  readonly #reserved = new Set<readonly SpendEntry[]>();
  /**
   * These two fields replace the spend totals after this party has lost its state folder. `#inherited` holds
   * the entries that peers have reported. If some peers have not reported yet, all limits count as used up
   * until the time `#unknownUntil`.
   */
  #inherited: readonly SpendEntry[] = [];
  #unknownUntil = 0;

  /**
   * Loads the spend totals. Throws `FILE` if the file in the state folder cannot be read.
   *
   * A crash can happen after an amount was counted, but before its request was signed. Such an amount is
   * removed here, and is counted again if the request is signed later. `isUnsigned` identifies these
   * requests: in the audit log, they have neither ended nor got a `signing` record.
   */
  constructor(
    folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>,
    isUnsigned: (id: string) => boolean = () => false,
    groups?: ReplacementGroupTable,
  ) {
    this.#folder = folder;
    this.#replacements = new Replacements(groups);
    const bytes = folder.read(SPENDING_FILE, MAX_BYTES, HINT);
    const file = bytes && parseSpendingFile(new TextDecoder().decode(bytes), folder.path);
    this.#entries = file?.entries ?? [];
    if (file?.version === VERSION) this.#replacements.store(file.groups);
    if (file !== undefined && 'unrecorded' in file)
      this.#takeBack(file.unrecorded.filter(({ id }) => isUnsigned(id)));
  }

  /** Returns the spend total of `rule` for the 24 hours before `now`, as a decimal number. */
  spent(policy: ApprovalPolicy, rule: string, now: Date, sum: TotalName = 'amount'): string {
    if (now.getTime() < this.#unknownUntil) {
      const limit = policy.rules.find(({ name }) => name === rule)?.[sum === 'fee' ? 'feesPerDay' : 'perDay'];
      if (limit !== undefined) return limit;
    }
    const time = now.getTime() - (now.getTime() % CACHE_MILLIS);
    if (this.#totals?.time !== time) {
      const entries = this.#entries.concat(this.#inherited).filter((each) => countsAt(each, time));
      this.#totals = { time, of: memoized(spentIn.bind(undefined, entries)) };
    }
    return this.#totals.of(policy, rule, sum);
  }

  /** For each message, returns the amounts that are already counted for the transactions that it replaces. */
  replacedBy(
    policy: ApprovalPolicy,
    messages: readonly Pick<SpendCount, 'consumes'>[],
    now: Date,
  ): (ReplacedTotals | undefined)[] {
    const replaced = memoized((group: ReplacementGroup): ReplacedTotals => {
      const counted = countedOf(group);
      return (rule, sum) => unitsFor(counted, accountsOf(policy, sum).get(rule) ?? { rule });
    });
    return this.#groupsOf(messages, now).map((group) => group && replaced(group));
  }

  get hasReservations(): boolean {
    return this.#reserved.size > 0;
  }

  /** Like {@link spent}, but includes all reservations. */
  spentOrReserved(policy: ApprovalPolicy, rule: string, now: Date, sum: TotalName): string {
    const spent = this.spent(policy, rule, now, sum);
    return this.hasReservations
      ? sumOf([spent, spentIn([...this.#reserved].flat(), policy, rule, sum)])
      : spent;
  }

  /**
   * Reserves amounts, so that other requests cannot use them until the result is disposed. Reservations are
   * not written to disk, because a restart ends all sessions.
   */
  reserve(policy: ApprovalPolicy, counts: readonly RequestSpendCount[], now: Date): Disposable {
    const entries = this.#excessOf(policy, counts, now);
    if (entries.length > 0) this.#reserved.add(entries);
    return { [Symbol.dispose]: () => void this.#reserved.delete(entries) };
  }

  /**
   * Counts the `entries` that peers have reported, in addition to this party's own entries. Use this after
   * the loss of the state folder. Until the time `unknownUntil`, every limit counts as used up.
   */
  inherit(entries: readonly SpendEntry[], unknownUntil: number): void {
    this.#inherited = entries;
    this.#totals = undefined;
    this.#unknownUntil = unknownUntil;
  }

  /**
   * Returns this party's own entries, for a peer that has lost its state folder. If there are more than
   * `maxEntries` entries, the entries of each rule are merged into one.
   *
   * Only entries that still count at the time `agreed` are included. Normally that is the current time. If
   * this party's clock has jumped, `agreed` ignores the jump until the peers confirm it.
   */
  recent(now: Date, maxEntries: number, agreed = now.getTime()): readonly SpendEntry[] {
    const time = now.getTime();
    const entries = this.#entries
      .filter((each) => countsAt(each, agreed))
      .map(({ noticed: _, ...entry }) => entry);
    return entries.length <= maxEntries
      ? entries
      : merged(entries.map((each) => ({ ...each, until: time }))).slice(0, maxEntries);
  }

  /**
   * Whether all these amounts together fit within the daily limits of their rules, on top of the amounts that
   * are already spent or reserved.
   */
  allows(policy: ApprovalPolicy, counts: readonly RequestSpendCount[], now: Date): boolean {
    const excess = this.#excessOf(policy, counts, now);
    return counts.every(({ rule, sum = 'amount' }) => {
      const total =
        unitsOf(this.spentOrReserved(policy, rule, now, sum)) +
        unitsFor(excess, accountOf(policy, rule, sum));
      const limits = limitsOf(policy.rules.find(({ name }) => name === rule) ?? {});
      return limits.every((each) => each.sum !== sum || total <= unitsOf(each.limit));
    });
  }

  /**
   * Adds amounts to the totals, and syncs them to disk. Throws `FILE` if the file cannot be written. The
   * caller must then not sign.
   *
   * Also deletes the entries that have expired both at `now` and at `settled`. `settled` is the current time
   * without any recent jump of the clock. Otherwise a clock that wrongly jumps ahead would delete entries
   * that still count.
   */
  count(
    policy: ApprovalPolicy,
    counts: readonly RequestSpendCount[],
    now: Date,
    settled = now.getTime(),
  ): CountedSpend {
    if (counts.length === 0) return NOTHING_COUNTED;
    const plan = this.#plan(policy, counts, now);
    const { additions } = plan;
    const kept = this.#entries.filter((each) => countsAt(each, settled) || countsAt(each, now.getTime()));
    const synced = this.#write(changed(kept, plan), plan.groups, additions);
    for (const each of additions) this.#unrecorded.add(each);
    const forget = (): void => {
      for (const each of additions) this.#unrecorded.delete(each);
    };
    return {
      recorded: () => {
        forget();
        synced();
      },
      takeBack: (isKept = () => false) => {
        forget();
        this.#takeBack(additions.filter(({ id }) => !isKept(id)));
      },
    };
  }

  /**
   * Finds the entries that lie in the future, and sets their `noticed` to `time` (see {@link countsAt}).
   * Otherwise an entry that was created with a wrong clock could use up a limit for weeks.
   *
   * Also deletes such entries once they count neither at `time` nor at `settled`. For `settled`, see
   * {@link count}.
   */
  followClock(time: number, settled = 0): void {
    const isNewlyInFuture = ({ until, noticed }: OwnSpendEntry): boolean =>
      noticed === undefined && until > time + AHEAD_MILLIS;
    const isExpired = (entry: OwnSpendEntry): boolean =>
      entry.noticed !== undefined && !countsAt(entry, time) && !countsAt(entry, settled);
    if (!this.#entries.some((each) => isNewlyInFuture(each) || isExpired(each))) return;
    const kept = this.#entries.filter((each) => !isExpired(each));
    this.#tryToWrite(
      kept.map((each) => (isNewlyInFuture(each) ? { ...each, noticed: time } : each)),
      [],
    );
  }

  #groupsOf(
    transactions: readonly Pick<SpendCount, 'consumes'>[],
    now: Date,
  ): (ReplacementGroup | undefined)[] {
    const isInTotals = (part: SpendEntry): boolean =>
      part.amount === '0' ||
      this.#entries.some(
        (each) =>
          isSameSlot(each, part) &&
          countsAt(each, now.getTime()) &&
          unitsOf(each.amount) >= unitsOf(part.amount),
      );
    return this.#replacements.groupsOf(
      transactions.map(({ consumes }) => consumes),
      (group) => countedOf(group).every(isInTotals),
    );
  }

  #plan(policy: ApprovalPolicy, counts: readonly RequestSpendCount[], now: Date): SpendPlan {
    const until = (Math.floor(now.getTime() / SLOT_MILLIS) + 1) * SLOT_MILLIS;
    const messages = new Map<
      string,
      Pick<RequestSpendCount, 'id' | 'consumes'> & { entries: SpendEntry[] }
    >();
    for (const { id, message, consumes, rule, sum = 'amount', amount } of counts) {
      const { asset, conditions } = accountOf(policy, rule, sum);
      const name = `${id} ${message}`;
      if (!messages.has(name)) messages.set(name, { id, consumes, entries: [] });
      messages.get(name)!.entries.push({ rule, asset, conditions, until, amount });
    }
    const found = this.#groupsOf([...messages.values()], now);
    const groups = [...new Set(found)].filter((group) => group !== undefined);
    const plan: SpendPlan = { groups, additions: [], added: [], removed: groups.flatMap(countedOf) };
    for (const [i, [name, { id, entries }]] of [...messages].entries()) {
      const group = found[i];
      if (group === undefined) {
        plan.added.push(...entries);
        plan.additions.push(...entries.map((entry) => ({ id, ...entry })));
      } else {
        join(group, { name, entries });
        plan.additions.push({ id, group: group.key, member: name });
      }
    }
    plan.added.push(...groups.flatMap(countedOf));
    return plan;
  }

  /**
   * Returns by how much these amounts would raise each total. Only the largest amount in a group of
   * replacements counts. So a payment of 5 that replaces a payment of 3 raises the total by 2.
   */
  #excessOf(policy: ApprovalPolicy, counts: readonly RequestSpendCount[], now: Date): readonly SpendEntry[] {
    const { added, removed } = this.#plan(policy, counts, now);
    const accounts = counts.map(({ rule, sum = 'amount' }) => accountOf(policy, rule, sum));
    return Array.from(new Set(accounts), (account) => {
      const { rule, asset, conditions } = account;
      const units = unitsFor(added, account) - unitsFor(removed, account);
      return { rule, asset, conditions, until: 0, amount: decimal(units, MAX_DECIMALS) };
    });
  }

  #takeBack(additions: readonly SpendAddition[]): void {
    if (additions.length === 0) return;
    const memberships = additions.filter((each) => 'group' in each);
    const groups = [...new Set(memberships.map(({ group }) => group))].flatMap(
      (key) => this.#replacements.get(key) ?? [],
    );
    const removed = [...additions.filter((each) => 'amount' in each), ...groups.flatMap(countedOf)];
    for (const { group, member } of memberships) {
      const { members = [] } = groups.find(({ key }) => key === group) ?? {};
      const at = members.findLastIndex(({ name }) => name === member);
      if (at >= 0) members.splice(at, 1);
    }
    this.#tryToWrite(changed(this.#entries, { added: groups.flatMap(countedOf), removed }), groups);
  }

  /**
   * Writes the file, and ignores a failure. Use this only for changes that lower the totals. If such a write
   * fails, the totals stay too high, so no limit can be exceeded.
   */
  #tryToWrite(entries: readonly OwnSpendEntry[], groups: readonly ReplacementGroup[]): void {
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
    entries: readonly OwnSpendEntry[],
    groups: readonly ReplacementGroup[],
    additions: readonly SpendAddition[],
  ): () => void {
    const unrecorded = [...this.#unrecorded, ...additions];
    const file = { version: VERSION, entries, unrecorded, groups: this.#replacements.unsyncedWith(groups) };
    this.#folder.replace(SPENDING_FILE, checkedJson(SPENDING_FILE, spendingSchema, MAX_BYTES, file));
    this.#entries = entries;
    this.#totals = undefined;
    return this.#replacements.store(groups);
  }
}

const NOTHING_COUNTED: CountedSpend = { recorded: () => {}, takeBack: () => {} };

const HINT = 'restore the file; without it the spend totals for daily limits restart at zero';

const anyVersion = z.union([spendingSchema, thirdSchema, secondSchema, firstSchema]);

function parseSpendingFile(text: string, folder: string): z.output<typeof anyVersion> {
  const path = `${folder}/${SPENDING_FILE}`;
  const json = jsonIn(text, path);
  const file = anyVersion.safeParse(json);
  if (file.success) return file.data;
  if (Number((json as { version?: unknown } | undefined)?.version) > VERSION) throw newerVersion(path);
  throw new MpcError('FILE', `${path} is damaged`, { hint: HINT });
}
