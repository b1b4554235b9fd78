/**
 * What this daemon has co-signed in the last 24 hours by each rule with a limit per day, and its fees. An amount is written to the state
 * folder before a share of its signature leaves, and survives restarts. It is taken back only when the signing has failed, or
 * was cut off, and no share has left: otherwise somebody may have the signature.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { DIGITS, decimal, sumOf, unitsOf } from '../content/amount.js';
import { coinOf } from '../content/ethereum/assets.js';
import { invariant, MpcError } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import { checkedJson } from '../storage/files/checked-json.js';
import { jsonIn, newerVersion } from '../storage/files/files.js';
import type { SecretFolder } from '../storage/files/folder.js';
import type { SumName } from './condition.js';
import type { ApprovalPolicy, Rule } from './policy.js';
import type { Count } from './rules.js';

export const SPENDING_FILE = 'spending.json';
const MAX_BYTES = 16 * 1024 * 1024;
const VERSION = 3;

const DAY_MILLIS = 24 * 60 * 60 * 1000;
/** Amounts of so many milliseconds are one entry, which counts until all of it is 24 hours old. */
const SLOT_MILLIS = 10 * 60 * 1000;

export const entrySchema = z.strictObject({
  /** The title of the rule. */
  rule: z.string(),
  /** See `Account`. Entries from version 1 have neither. */
  asset: z.string().optional(),
  conditions: z.string().optional(),
  /** When the entry ends: milliseconds since 1970. */
  until: z.int(),
  amount: z.string().regex(/^\d+(\.\d+)?$/),
});
export type Entry = Readonly<z.output<typeof entrySchema>>;

/** What one request has added to an entry. */
const additionSchema = entrySchema.extend({ id: z.string() });
type Addition = Readonly<z.output<typeof additionSchema>>;

/** The file in the state folder. */
export const spendingSchema = z.strictObject({
  version: z.literal(VERSION),
  entries: z.array(entrySchema),
  /** The parts of `entries` whose record `signing` was not in the audit log yet when the file was written. */
  unrecorded: z.array(additionSchema),
});
const secondSchema = z.strictObject({ version: z.literal(2), entries: z.array(entrySchema) });
const firstSchema = z.strictObject({
  version: z.literal(1),
  entries: z.array(entrySchema.omit({ asset: true, conditions: true })),
});

/** A rule, as entries know it. */
interface Account {
  readonly rule: string;
  /**
   * `BTC`, or the chain and then its coin or the address of a token: a token stays the same under another symbol. For fees, `BTC`
   * or the chain, and then {@link FEES}.
   */
  readonly asset: string;
  /** A hash of all of the rule but its title. It shows that a rule has got another title. */
  readonly conditions: string;
  readonly hasLimit: boolean;
}

const FEES = ' (fees)';

const sumIn = ({ asset }: Entry): SumName => (asset?.endsWith(FEES) ? 'fee' : 'amount');

/** The rules that can have the sum, by their titles. */
const accountsOf = memoized(
  ({ rules, tokens }: ApprovalPolicy, sum: SumName): ReadonlyMap<string, Account> => {
    const assetOf = ({ chain, asset = '' }: Omit<Rule, 'name'>): string => {
      if (sum === 'fee') return `${chain ?? asset}${FEES}`;
      if (chain === undefined) return asset;
      const token = tokens.find((each) => each.chain === chain && each.symbol === asset);
      // The coin of a listed chain, too, stays the same under another symbol.
      return `${chain} ${token?.address.toLowerCase() ?? coinOf(chain) ?? 'coin'}`;
    };
    const describe = ({ name, ...conditions }: Rule): Account => ({
      rule: name,
      asset: assetOf(conditions),
      conditions: createHash('sha256').update(JSON.stringify(conditions)).digest('hex').slice(0, 16),
      hasLimit: conditions[sum === 'fee' ? 'feesPerDay' : 'perDay'] !== undefined,
    });
    const hasSum = ({ asset, chain }: Rule): boolean =>
      asset !== undefined || (sum === 'fee' && chain !== undefined);
    return new Map(rules.filter(hasSum).map((rule) => [rule.name, describe(rule)]));
  },
);

function accountOf(policy: ApprovalPolicy, rule: string, sum: SumName): Account {
  const account = accountsOf(policy, sum).get(rule);
  invariant(account !== undefined, 'a sum was asked of a rule without an asset');
  return account;
}

/** Whether the rule that has made `entry` is still in the file, under its title and with a limit. */
function hasRule(entry: Entry, policy: ApprovalPolicy): boolean {
  const accounts = accountsOf(policy, sumIn(entry));
  const titled = accounts.get(entry.rule);
  if (!titled?.hasLimit) return false;
  if (entry.asset === undefined) return true;
  if (titled.asset !== entry.asset) return false;
  const isSame = ({ conditions }: Account): boolean => conditions === entry.conditions;
  // Other conditions mean that the rule was edited, unless it stands under another title.
  return isSame(titled) || ![...accounts.values()].some(isSame);
}

/** An entry counts for its rule. If that rule is gone or renamed, it counts for every rule that may be about its asset. */
function spentIn(entries: readonly Entry[], policy: ApprovalPolicy, rule: string, sum: SumName): string {
  const { asset } = accountOf(policy, rule, sum);
  const counts = (entry: Entry): boolean =>
    sumIn(entry) === sum &&
    (entry.asset ?? asset) === asset &&
    (entry.rule === rule || !hasRule(entry, policy));
  return sumOf(entries.filter(counts).map(({ amount }) => amount));
}

/** `entries` with an amount added (`sign` 1) or taken away (−1). */
function changed(entries: readonly Entry[], { id: _, ...entry }: Addition, sign: bigint): readonly Entry[] {
  const isSame = ({ rule, asset, conditions, until }: Entry): boolean =>
    rule === entry.rule && asset === entry.asset && conditions === entry.conditions && until === entry.until;
  const units = unitsOf(entries.find(isSame)?.amount ?? '0') + sign * unitsOf(entry.amount);
  const others = entries.filter((each) => !isSame(each));
  return units > 0n ? [...others, { ...entry, amount: decimal(units, DIGITS) }] : others;
}

/** Amounts that have been counted. */
export interface Counted {
  /** The records `signing` of the requests are on the disk. */
  readonly recorded: () => void;
  /**
   * Takes the amounts back, because no share has left, but those of the requests that `isKept`. If that cannot be written, they
   * stay counted. Call it at most once.
   */
  readonly takeBack: (isKept?: (id: string) => boolean) => void;
}

/** The amount of the request `id`. */
export interface RequestCount extends Count {
  readonly id: string;
}

const additionsOf = (policy: ApprovalPolicy, counts: readonly RequestCount[], until: number): Addition[] =>
  counts.map(({ id, rule, sum = 'amount', amount }) => {
    const { asset, conditions } = accountOf(policy, rule, sum);
    return { id, rule, asset, conditions, until, amount };
  });

export class Spending {
  readonly #folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>;
  #entries: readonly Entry[];
  readonly #unrecorded = new Set<Addition>();
  /** The amounts of running sessions that have not reached the gate. */
  readonly #reserved = new Set<readonly Entry[]>();
  /** After the loss of the state folder: what peers have told, and until when all limits count as used up. */
  #inherited: readonly Entry[] = [];
  #unknownUntil = 0;

  /**
   * Throws `FILE` when the file in the state folder cannot be read. `isUnsigned` tells whether the audit log has a request open
   * without a record `signing`. The amount of such a request is taken back: the request counts again if it is signed.
   */
  constructor(
    folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>,
    isUnsigned: (id: string) => boolean = () => false,
  ) {
    this.#folder = folder;
    const bytes = folder.read(SPENDING_FILE, MAX_BYTES, HINT);
    const file = bytes && fileIn(new TextDecoder().decode(bytes), folder.path);
    this.#entries = file?.entries ?? [];
    if (file?.version === VERSION) this.#takeBack(file.unrecorded.filter(({ id }) => isUnsigned(id)));
  }

  /** What counts for `rule` of the 24 hours before `now`, as a decimal number. */
  spent(policy: ApprovalPolicy, rule: string, now: Date, sum: SumName = 'amount'): string {
    if (now.getTime() < this.#unknownUntil) {
      const limit = policy.rules.find(({ name }) => name === rule)?.[sum === 'fee' ? 'feesPerDay' : 'perDay'];
      if (limit !== undefined) return limit;
    }
    return spentIn([...this.#since(now), ...this.#since(now, this.#inherited)], policy, rule, sum);
  }

  get hasReservations(): boolean {
    return this.#reserved.size > 0;
  }

  /** {@link spent}, together with all reservations. */
  spentOrReserved(policy: ApprovalPolicy, rule: string, now: Date, sum: SumName): string {
    const spent = this.spent(policy, rule, now, sum);
    return this.hasReservations
      ? sumOf([spent, spentIn([...this.#reserved].flat(), policy, rule, sum)])
      : spent;
  }

  /** Keeps amounts from other requests until the result is disposed. A restart ends all sessions, so nothing is written. */
  reserve(policy: ApprovalPolicy, counts: readonly RequestCount[]): Disposable {
    const entries = additionsOf(policy, counts, 0).reduce<readonly Entry[]>(
      (all, each) => changed(all, each, 1n),
      [],
    );
    if (entries.length > 0) this.#reserved.add(entries);
    return { [Symbol.dispose]: () => void this.#reserved.delete(entries) };
  }

  /** Counts `entries` beside this party's own. Until the time `unknownUntil` every limit counts as used up. */
  inherit(entries: readonly Entry[], unknownUntil: number): void {
    this.#inherited = entries;
    this.#unknownUntil = unknownUntil;
  }

  /** This party's own entries that count, for a peer. If there are more than `most`, those of a rule become one. */
  recent(now: Date, most: number): readonly Entry[] {
    const entries = this.#since(now);
    if (entries.length <= most) return entries;
    const until = now.getTime();
    const merged = entries.reduce<readonly Entry[]>(
      (all, each) => changed(all, { ...each, until, id: '' }, 1n),
      [],
    );
    return merged.slice(0, most);
  }

  /** Whether the limits of their rules allow all of these amounts together, beside the reserved ones. */
  allows(policy: ApprovalPolicy, counts: readonly Count[], now: Date): boolean {
    const totals = new Map<string, bigint>();
    return counts.every(({ rule, sum = 'amount', amount, perDay }) => {
      const name = `${sum} ${rule}`;
      const total =
        (totals.get(name) ?? unitsOf(this.spentOrReserved(policy, rule, now, sum))) + unitsOf(amount);
      totals.set(name, total);
      return total <= unitsOf(perDay);
    });
  }

  /** Counts amounts, durably. Throws `FILE` when they cannot be written; then nothing is counted, and nothing must be signed. */
  count(policy: ApprovalPolicy, counts: readonly RequestCount[], now: Date): Counted {
    if (counts.length === 0) return NOTHING_COUNTED;
    const until = (Math.floor(now.getTime() / SLOT_MILLIS) + 1) * SLOT_MILLIS;
    const added = additionsOf(policy, counts, until);
    const entries = added.reduce((all, each) => changed(all, each, 1n), this.#since(now));
    this.#write(entries, [...this.#unrecorded, ...added]);
    for (const each of added) this.#unrecorded.add(each);
    const forget = (): void => {
      for (const each of added) this.#unrecorded.delete(each);
    };
    return {
      recorded: forget,
      takeBack: (isKept = () => false) => {
        forget();
        this.#takeBack(added.filter(({ id }) => !isKept(id)));
      },
    };
  }

  #takeBack(added: readonly Addition[]): void {
    if (added.length === 0) return;
    const entries = added.reduce((all, each) => changed(all, each, -1n), this.#entries);
    try {
      this.#write(entries, [...this.#unrecorded]);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
    }
  }

  #write(entries: readonly Entry[], unrecorded: readonly Addition[]): void {
    const file = { version: VERSION, entries, unrecorded };
    this.#folder.replace(SPENDING_FILE, checkedJson(SPENDING_FILE, spendingSchema, MAX_BYTES, file));
    this.#entries = entries;
  }

  /** Entries of the future count, too: the clock may have been set back. */
  #since(now: Date, entries = this.#entries): readonly Entry[] {
    return entries.filter(({ until }) => until > now.getTime() - DAY_MILLIS);
  }
}

const NOTHING_COUNTED: Counted = { recorded: () => {}, takeBack: () => {} };

const HINT = 'restore the file; without it the limits per day begin anew';

const anyVersion = z.union([spendingSchema, secondSchema, firstSchema]);

function fileIn(text: string, folder: string): z.output<typeof anyVersion> {
  const path = `${folder}/${SPENDING_FILE}`;
  const json = jsonIn(text, path);
  const file = anyVersion.safeParse(json);
  if (file.success) return file.data;
  if (Number((json as { version?: unknown } | undefined)?.version) > VERSION) throw newerVersion(path);
  throw new MpcError('FILE', `${path} is damaged`, { hint: HINT });
}
