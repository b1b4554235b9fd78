/**
 * Checks that a signed message moves no more funds than its rules and budgets allow, and that its summary reports what it
 * moves. The expected values come from the text of the rules and from the balances on a chain, never from
 * decoded fields.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { inspect } from 'node:util';
import { formatUnits, parseUnits } from 'viem';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import type { DecodedMessage, SigningKey } from '#src/policy/content/message-type.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import type { TotalKind } from '#src/policy/parts.js';
import type { ApprovalPolicy } from '#src/policy/policy.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import type { ReplacementGroup } from '#src/signer/approvals/spending/replacements.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';
import { policyFile } from '../approvals/approvals.js';
import { OwnTotals } from '../approvals/spending.js';
import { cutInList } from '../input/cut-summary.js';
import { Chance, count } from '../torture.js';

/** Scales an amount to 18 decimals, which all amounts in this file use. */
export const scaled = (amount: bigint, decimals: number): bigint => amount * 10n ** BigInt(18 - decimals);
const units = (text = '0'): bigint => parseUnits(text, 18);
const sum = (all: readonly bigint[]): bigint => all.reduce((a, b) => a + b, 0n);

export const some = <T>(chance: Chance, most: number, make: () => T): T[] =>
  Array.from({ length: chance.between(1, most + 1) }, make);

/**
 * Returns a random amount in the asset's smallest unit: zero, dust, or a value near the limits of
 * {@link limitsOf}.
 */
export const amountOf = (chance: Chance, decimals: number): bigint =>
  chance.pick([0n, 1n, 1n, 2n, 3n, 4n, 5n, 10n, 40n]) * 10n ** BigInt(decimals) + chance.pick([0n, 0n, 1n]);

export const limitsOf = (chance: Chance): Pick<Rule, 'amount' | 'perDay' | 'to'> => ({
  amount: chance.pick(['5', '10', '40']),
  perDay: chance.pick(['40', '100']),
  to: chance.pick(['@payees', undefined]),
});

/**
 * A generated rule. A rule without an asset has no limits. Such a rule allows the calls whose amounts the
 * decoder can only guess.
 */
export interface Rule {
  readonly asset?: string;
  readonly amount?: string;
  readonly perDay?: string;
  readonly to?: string | undefined;
  readonly account?: string | undefined;
  readonly value?: string | undefined;
  readonly fee?: string | undefined;
  readonly feesPerDay?: string | undefined;
}

export interface Change {
  readonly owner: string;
  readonly asset: string;
  readonly gain: bigint;
}

export interface Outcome {
  /** The balance changes, excluding fees. */
  readonly changes: readonly Change[];
  /** The total fees that our accounts have paid. */
  readonly fee: bigint;
}

export interface Trial {
  readonly kind: MessageTypeName;
  readonly message: Uint8Array;
  /** The names of the wrappers and calls in the message. */
  readonly shapes: readonly string[];
  /** Signs and executes the message. Returns undefined if the chain rejects it. */
  readonly run: (decoded: DecodedMessage) => Promise<Outcome | undefined>;
}

export interface World {
  readonly key: SigningKey;
  readonly chain: number | string;
  readonly coin: string;
  /** The assets that budgets can name. */
  readonly assets: readonly string[];
  /** Our accounts. The first is the address of the key. */
  readonly accounts: readonly string[];
  readonly payees: readonly string[];
  readonly strangers: readonly string[];
  readonly unspendable: readonly string[];
  /** The names of all wrappers and calls. Each must succeed on the chain at least once. */
  readonly shapes: readonly string[];
  /** Generates an approval policy for one day, and a generator of messages that this policy might allow. */
  readonly day: (chance: Chance) => { catalog: object; rules: readonly Rule[]; next: () => Trial };
}

const REQUESTS_PER_DAY = 25;
/** Before this request, the policy changes: one budget is renamed and gets a new limit, and one is added. */
const CHANGE_AT = 12;

/** The worlds in which a budget has denied a message. */
const stopped = new WeakSet<World>();

export async function checkProperties(t: TestContext, world: World, days: number): Promise<void> {
  const chance = new Chance(t);
  const executed: Trial[] = [];
  for (let day = 0; day < days; day += 1) executed.push(...(await runDay(world, chance)));
  count(t, 'generated transactions', days * REQUESTS_PER_DAY);
  count(t, 'executed transactions', executed.length);
  assert.deepEqual(new Set(executed.flatMap(({ shapes }) => shapes)), new Set(world.shapes));
  assert.ok(stopped.has(world), 'no budget was reached');
}

/** A generated budget. `totals` is its identity, which it keeps when a policy change renames it. */
interface Budget {
  readonly name: string;
  readonly totals: string;
  readonly assets: readonly { readonly chain: number | string; readonly asset: string }[];
  readonly to: string | undefined;
  readonly perDay: string;
}

function budgetsOf({ chain, assets, payees }: World, chance: Chance, names: readonly string[]): Budget[] {
  return names.map((totals) => ({
    name: totals,
    totals,
    assets: chance
      .shuffle([...assets])
      .slice(chance.between(0, assets.length))
      .map((asset) => ({ chain, asset })),
    to: chance.pick([undefined, undefined, payees[0], 'Acme']),
    perDay: chance.pick(['3', '10', '30']),
  }));
}

async function runDay(world: World, chance: Chance): Promise<Trial[]> {
  const { catalog, rules, next } = world.day(chance);
  let named = rules.map((rule, at) => ({ name: `rule ${at}`, operation: 'sign', approvals: 0, ...rule }));
  // A rule without an asset allows calls whose amounts are not decoded, and `approvals check` warns of it.
  const hasBudgets = rules.every(({ asset }) => asset !== undefined) && chance.between(0, 3) > 0;
  let budgets = budgetsOf(world, chance, hasBudgets ? ['rule 0'] : []);
  const lists = {
    payees: world.payees.map((address, at) => (at === 0 ? { address, name: 'Acme' } : address)),
  };
  const policyNow = (): ApprovalPolicy =>
    parseApprovalPolicy(
      JSON.stringify({ ...policyFile(), ...catalog, lists, rules: named, budgets }),
      'policy',
    );
  let policy = policyNow();
  const [now, groups] = [new Date(1.8e12), new Map<string, ReplacementGroup | string>()];
  const totals = new OwnTotals(folderInMemory(), undefined, {
    get: (key) => groups.get(key),
    put: (key, value) => void groups.set(key, structuredClone(value)),
    delete: (key) => void groups.delete(key),
    keys: () => [...groups.keys()],
  });
  const spent = (name: string, kind: TotalKind): string => totals.spent(policy, name, now, kind);
  const [executed, today]: [Trial[], Allowed[]] = [[], []];
  for (const [at, trial] of Array.from({ length: REQUESTS_PER_DAY }, next).entries()) {
    if (hasBudgets && at === CHANGE_AT) {
      const changed = { name: 'renamed', perDay: chance.pick(['3', '30']) };
      budgets = [{ ...budgets[0]!, ...changed }, ...budgetsOf(world, chance, ['added'])];
      named = named.toReversed();
      policy = policyNow();
    }
    const { kind, message, shapes } = trial;
    const decoded = await decodeMessage(kind, message, { ...policy, key: world.key }).catch((error) => {
      if (error.code !== 'CONTENT') throw error;
    });
    if (decoded === undefined) continue;
    // Each message runs on the same state of the chain. It stands for a new nonce, or for the previous one.
    const previous = today.findLast(({ nonce }) => nonce !== undefined)?.nonce;
    const nonce = decoded.consumes && chance.pick([String(at), String(at), previous ?? String(at)]);
    const messages = [{ kind, ...decoded, consumes: nonce === undefined ? undefined : [nonce] }];
    const replaced = totals.spending.replacedBy(policy, messages, now.getTime());
    const request = { operation: 'sign', from: 'alice', messages } as const;
    const verdict = evaluatePolicy(policy, request, [], { now, spent, replaced });
    if (verdict.nearest[0]?.failures[0]?.field === 'budget') stopped.add(world);
    const outcome = verdict.decision === 'approved' && (await trial.run(decoded));
    if (!outcome) continue;
    const counts = verdict.counts.map((each) => ({ ...each, id: String(at) }));
    totals.count(policy, counts, now).recorded();
    const changes = outcome.changes.filter(({ gain }) => gain !== 0n);
    const allowed = {
      changes,
      fee: outcome.fee,
      nonce,
      rules: named.filter(({ name }) => verdict.rules.includes(name)),
      budgets: budgets.map((each) => each.totals),
    };
    today.push(allowed);
    executed.push(trial);
    const mined = today.filter((each) => !today.slice(today.indexOf(each) + 1).some(replaces(each)));
    const violations = [
      ...excesses(world, [allowed], 'amount', 'fee'),
      ...excesses(world, mined, 'perDay', 'feesPerDay'),
      ...budgets.flatMap((budget) => [...overspent(world, budget, today)]),
      ...wrongRecipients(world, allowed),
      ...omissions(world, changes, decoded, shapes.length),
    ];
    if (violations.length > 0)
      assert.fail(
        inspect(
          { violations, seed: chance.seed, shapes, summary: decoded.summary, ...allowed, budgets },
          { depth: 4, breakLength: 200 },
        ),
      );
  }
  return executed;
}

const replaces =
  (earlier: Allowed) =>
  ({ nonce }: Allowed): boolean =>
    nonce !== undefined && nonce === earlier.nonce;

/**
 * Of the transactions with one nonce, the chain may take the one that costs most. A budget that was lowered
 * may be exceeded already, and then the latest message must not raise what can be lost.
 */
function* overspent(
  { accounts, payees }: World,
  budget: Budget,
  today: readonly Allowed[],
): Generator<string> {
  const costOf = ({ changes }: Allowed): bigint =>
    sum(
      budget.assets.map(({ asset }) => {
        const gainOf = (owners: readonly string[]): bigint =>
          sum(changes.map((each) => (each.asset === asset && owners.includes(each.owner) ? each.gain : 0n)));
        const cost = budget.to === undefined ? -gainOf(accounts) : gainOf([payees[0]!]);
        return cost > 0n ? cost : 0n;
      }),
    );
  const worstOf = (all: readonly Allowed[]): bigint => {
    const costs = new Map<unknown, bigint>();
    for (const each of all.filter(({ budgets }) => budgets.includes(budget.totals)))
      if (costOf(each) > (costs.get(each.nonce ?? each) ?? 0n)) costs.set(each.nonce ?? each, costOf(each));
    return sum([...costs.values()]);
  };
  const worst = worstOf(today);
  if (worst > units(budget.perDay) && worst > worstOf(today.slice(0, -1)))
    yield `${formatUnits(worst, 18)} can be lost under the budget ${budget.name}`;
}

interface Allowed extends Outcome {
  readonly nonce: string | undefined;
  readonly rules: readonly Rule[];
  /** The totals of the budgets that were in force. */
  readonly budgets: readonly string[];
}

function* excesses(
  { accounts, coin }: World,
  all: readonly Allowed[],
  limit: 'amount' | 'perDay',
  feeLimit: 'fee' | 'feesPerDay',
): Generator<string> {
  const [uses, changes] = [all.flatMap(({ rules }) => rules), all.flatMap(({ changes }) => changes)];
  for (const { owner, asset } of all.at(-1)!.changes.filter(({ owner }) => accounts.includes(owner))) {
    const its = uses.filter(({ account = accounts[0] }) => account === owner);
    if (uses.some((rule) => rule.asset === undefined)) continue;
    const most = sum([...new Set(its)].map((rule) => (rule.asset === asset ? units(rule[limit]) : 0n)));
    const attached = asset === coin ? sum(its.map(({ value }) => units(value))) : 0n;
    const loss = -sum(changes.map((each) => (each.owner === owner && each.asset === asset ? each.gain : 0n)));
    if (loss > most + attached) yield `${owner} loses ${formatUnits(loss, 18)} ${asset}, above ${limit}`;
  }
  for (const rule of new Set(uses)) {
    const fees = sum(all.map(({ rules, fee }) => (rules.includes(rule) ? fee : 0n)));
    if (rule[feeLimit] !== undefined && fees > units(rule[feeLimit])) yield `the fees are above ${feeLimit}`;
  }
}

function* wrongRecipients({ strangers, unspendable }: World, { changes, rules }: Allowed): Generator<string> {
  for (const { owner, asset } of changes) {
    if (sum(changes.map((each) => (each.asset === asset ? each.gain : 0n))) !== 0n)
      yield `${asset} goes to an address that is not watched`;
    const isOpen = rules.some(
      (rule) => rule.to === undefined && ((rule.asset ?? asset) === asset || asset === PROCEEDS),
    );
    if (!isOpen && [...strangers, ...unspendable].includes(owner))
      yield `${owner} is no payee, and gets ${asset}`;
  }
}

/** The asset that swaps buy. */
export const PROCEEDS = 'OUT';

function* omissions(
  world: World,
  changes: readonly Change[],
  decoded: DecodedMessage,
  calls: number,
): Generator<string> {
  const [{ summary }, cut] = [decoded, cutInList(decoded)];
  const wallets = [...world.payees, ...world.strangers, ...world.unspendable];
  if (
    changes.some(({ owner }) => world.unspendable.includes(owner)) &&
    ![summary, cut].every((text) => text.includes('WARNING'))
  )
    yield 'a loss has no warning';
  const losses = changes.filter(({ owner, gain }) => gain < 0n && world.accounts.includes(owner));
  for (const { asset, gain: lost } of losses) {
    const amountsIn = (text: string): bigint[] =>
      Array.from(text.matchAll(new RegExp(`([\\d.]+) ${asset}\\b`, 'g')), ([, amount]) => units(amount));
    const gains = changes.filter((each) => each.asset === asset && each.gain > 0n);
    const largest = gains.filter(({ gain }) => gains.every((other) => other.gain <= gain));
    const names = (text: string): boolean =>
      largest.some(({ owner, gain }) => text.includes(owner) && amountsIn(text).includes(gain));
    // The balances do not show which call has paid a contract, or which of several accounts has paid a
    // wallet. So the exact recipient and amount are only checked if all gains go to wallets and add up to
    // this one loss.
    const isExact =
      gains.every(({ owner }) => wallets.includes(owner)) && sum(gains.map(({ gain }) => gain)) === -lost;
    if (isExact ? !names(summary) : !amountsIn(summary).some((amount) => amount * BigInt(calls) >= -lost))
      yield `the summary hides the largest outflow of ${asset}`;
    if (isExact && losses.length <= 2 && !names(cut))
      yield `the cut hides the largest outflow of ${asset}: ${cut}`;
  }
}
