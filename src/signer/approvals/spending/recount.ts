/** Computes the entries of the budgets of a policy from the outflows that this party has signed. */
import { DAY_MILLIS } from '../../../core/duration.js';
import { decimal, larger, MAX_DECIMALS } from '../../../policy/content/amount.js';
import type { ApprovalPolicy, Budget } from '../../../policy/policy.js';
import { budgetCountOf, coversKey, coversRecipient, unitsPaid } from '../../../policy/rules/budgets.js';
import {
  assetIdOf,
  entriesAt,
  isSameAccount,
  type SpendEntry,
  unitsIn,
} from '../../../policy/spending/spend-entries.js';
import type { OutflowRecord, Paid } from './outflow-log.js';
import { countedOf, MAX_REMEMBERED } from './replacements.js';

/** A policy, and how it knows the keys and payees of earlier payments. */
export interface MeterScope {
  readonly policy: ApprovalPolicy;
  /** The present names of keys, by id. It has those that a budget names. */
  readonly keyNames: ReadonlyMap<string, string>;
  /** Returns the listed addresses whose payees have had this address before. */
  readonly successorsOf: (address: string) => readonly string[];
  /** Returns the present addresses of the payee that began with this one. */
  readonly movesOf: (first: string) => readonly string[];
}

/** Returns a function that says what a message adds to the budgets. An unknown amount adds nothing. */
export function entriesUnder(scope: MeterScope): (paid: Paid) => SpendEntry[] {
  const { policy, keyNames, successorsOf, movesOf } = scope;
  // Most budgets are the cap of one payee, so few of them need to look at a payment.
  const covering = new Map<string, readonly Budget[]>();
  return ({ key, keyName, quorum, time, purses: signed }) => {
    const purses = signed.map((purse) =>
      purse.map((each) => ({
        ...each,
        to: each.to?.concat(each.to.flatMap(successorsOf), each.payees?.flatMap(movesOf) ?? []),
      })),
    );
    const outflows = purses.flat();
    const covers = (budget: Budget): boolean =>
      coversKey(budget, [key, keyName, keyNames.get(key)]) &&
      outflows.some((each) => coversRecipient(budget, each, policy));
    const budgets = covering.getOrInsertComputed(
      JSON.stringify([key, keyName, outflows.map(({ to, lists }) => [to, lists])]),
      () => policy.budgets.filter(covers),
    );
    return budgets.flatMap((budget) =>
      budget.assets.flatMap((each) => {
        const units = unitsPaid(policy, budget, each, purses);
        if (!units) return [];
        const count = budgetCountOf(budget, assetIdOf(policy, each, 'budget'), units);
        return entriesAt(policy, count, quorum, time);
      }),
    );
  };
}

/** Adds up entries that differ only in their amounts. */
class Sums {
  readonly #sums = new Map<string, { readonly entry: SpendEntry; units: bigint }>();

  add(entry: SpendEntry, units = unitsIn(entry)): void {
    const { rule, asset, period, quorum, until, digest } = entry;
    const key = JSON.stringify([rule, asset, period, quorum, until, digest]);
    if (units > 0n) this.#sums.getOrInsert(key, { entry, units: 0n }).units += units;
  }

  get entries(): SpendEntry[] {
    return Array.from(this.#sums.values(), ({ entry, units }) => ({
      ...entry,
      amount: decimal(units, MAX_DECIMALS),
    }));
  }
}

/** Transactions of which the chain accepts only one. See replacements.ts. */
interface Alternatives {
  common: readonly string[];
  time: number;
  counted: readonly SpendEntry[];
}

/** A party may have this many state folders in the labels of a recount. */
export const MAX_LABELLED_FOLDERS = 8;

/**
 * Returns a function that takes a signer's further folder ids out of labels. No limit checks the label of a
 * payment that it does not count, so a dishonest cosigner could claim so many that no report holds them.
 */
function boundedLabels(): (label: string) => string {
  const folders = new Map<string, Set<string>>();
  return (label) =>
    label.replace(/([^,:]+):[^,]+/g, (member, party: string) => {
      const known = folders.getOrInsertComputed(party, () => new Set());
      if (known.size < MAX_LABELLED_FOLDERS) known.add(member);
      return known.has(member) ? member : party;
    });
}

export interface Recount {
  readonly entries: readonly SpendEntry[];
  readonly parts: readonly SpendEntry[];
}

/**
 * Returns the entries of the budgets, and their named parts. `carried` are those for which there are no
 * records. `named` has the digests of the messages that the totals name at present.
 */
export function recount(
  scope: MeterScope,
  records: Iterable<OutflowRecord>,
  carried: readonly SpendEntry[],
  named: ReadonlySet<string | undefined>,
): Recount {
  const entriesOf = entriesUnder(scope);
  const bounded = boundedLabels();
  const sums = new Sums();
  const parts = new Sums();
  const groups = new Set<Alternatives>();
  const byConsumed = new Map<string, Alternatives>();
  const close = (group: Alternatives): void => {
    groups.delete(group);
    for (const each of group.common) byConsumed.delete(each);
    for (const entry of group.counted) sums.add(entry);
  };
  /** Returns what the group has counted before. */
  const join = ({ consumes = [], time }: OutflowRecord, entries: SpendEntry[]): readonly SpendEntry[] => {
    for (const each of consumes) {
      const old = byConsumed.get(each);
      if (old !== undefined && old.time + DAY_MILLIS < time) close(old);
    }
    const found = consumes.map((each) => byConsumed.get(each)).find((each) => each !== undefined);
    const group = found ?? { common: consumes, time, counted: [] };
    const before = group.counted;
    for (const each of group.common) byConsumed.delete(each);
    group.common = group.common.filter((each) => consumes.includes(each));
    for (const each of group.common) byConsumed.set(each, group);
    group.time = Math.max(group.time, time);
    group.counted = countedOf({ members: [{ name: '', entries: [...before, ...entries] }] });
    groups.add(group);
    if (group.common.length === 0) close(group);
    if (groups.size > MAX_REMEMBERED) close(groups.values().next().value!);
    return before;
  };
  for (const entry of carried)
    if (entry.digest === undefined) sums.add(entry);
    else if (named.has(entry.digest)) parts.add(entry);
  for (const record of records) {
    const entries = entriesOf({ ...record, quorum: bounded(record.quorum) });
    if (entries.length === 0) continue;
    const before = join(record, entries);
    const { digest, isNamed } = record;
    for (const entry of isNamed || named.has(digest) ? entries : []) {
      const counted = before.find((each) => isSameAccount(each, entry));
      parts.add({ ...entry, digest }, larger(0n, unitsIn(entry) - (counted ? unitsIn(counted) : 0n)));
    }
  }
  for (const group of groups) close(group);
  return { entries: sums.entries, parts: parts.entries };
}
