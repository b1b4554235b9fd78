/**
 * Checks the payments of one call before anything is created. It tells known ids from new ones, and tries the
 * new ones against the account's balances, the node's estimate of their gas and, for several, the rules.
 */
import { decimal, larger } from '../content/amount.js';
import { COIN_DECIMALS } from '../content/ethereum/assets.js';
import { contentOf } from '../content/ethereum/transfer.js';
import { fromHex, toHex } from '../core/bytes.js';
import { Semaphore } from '../core/condition.js';
import { asMpcError, MpcError } from '../core/errors.js';
import { whyNot } from '../daemon/approvals/refusal.js';
import { isSameOrder, nameOf, type Order } from '../daemon/claims/claim.js';
import { bindsOrder } from '../daemon/claims/votes.js';
import { checkEnabled } from '../party/choose-key.js';
import { checkUnfrozen } from '../party/freezes/check.js';
import { transactionCountOf } from '../service/ethereum/chain-queries.js';
import type { User } from '../service/parts.js';
import type { OrderParams, PaymentResult } from '../service/payment-schemas.js';
import { describeOrder } from './describe.js';
import { capOf, type Draft, type Drafted, estimateGas, signParamsOf } from './drafts.js';
import {
  type CostedOrder,
  checkFunds,
  coinOfChain,
  dataFeeOf,
  type Funds,
  fundsFor,
  needsOf,
} from './funds.js';
import type { Job, Jobs } from './jobs.js';
import { NonceLine } from './nonce-line.js';
import { orderOf, otherOrderError, repeats } from './orders.js';
import { type Account, nodeOf, type PaymentParts, waitsForText } from './parts.js';
import type { Payer } from './payer.js';
import { type PlannedRequest, planRequests, sortedByRules } from './plan.js';

/** How many estimates of one call the node gets at a time. */
const PARALLEL_ESTIMATES = 4;

export interface NewOrder {
  readonly order: Order;
  readonly gas: bigint;
  readonly quote: Job['quote'];
}

type DraftedOrder = NewOrder & Draft;

/** The new orders for one chain, with what the node has said about their account. */
interface OnChain extends Funds {
  readonly orders: readonly NewOrder[];
  /** The highest data fee of these orders. */
  readonly dataFee: bigint;
  /** Set for a dry run, and for a call with several payments. */
  readonly requests?: readonly PlannedRequest<DraftedOrder>[];
}

export class Submission {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #payer: Payer;
  readonly #account: Account;
  readonly #params: readonly OrderParams[];
  /** The name of each payment, in the order of the call. */
  readonly names: readonly string[];
  /** The orders that were submitted before, at any party. */
  known: readonly Order[] = [];
  #chains: readonly OnChain[] = [];

  constructor(
    parts: PaymentParts,
    jobs: Jobs,
    payer: Payer,
    account: Account,
    params: readonly OrderParams[],
  ) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#payer = payer;
    this.#account = account;
    this.#params = params;
    this.names = params.map(({ id }) => nameOf({ ...account, id }));
    const twice = new Set<string>();
    for (const { id } of params)
      if (twice.size === twice.add(id).size)
        throw new MpcError('USAGE', `payment ${JSON.stringify(id)}: the call has this id twice`, {
          hint: 'give each payment its own id',
        });
  }

  get fresh(): NewOrder[] {
    return this.#chains.flatMap(({ orders }) => orders);
  }

  /**
   * The known orders whose binding is not chosen, in the order of their nonces. Their first party has sorted
   * them so that those under one rule share a request. A party that takes over must keep that order, because
   * each row might need no approvers if it were alone. Rows without a nonce are sorted by asset.
   */
  get open(): Order[] {
    const rows = this.known.flatMap((order) => {
      const claim = this.#parts.claims.store.get(nameOf(order));
      const nonce = claim?.reserved ?? Number.MAX_SAFE_INTEGER;
      return claim?.isChosen ? [] : { order, nonce, token: order.token ?? '' };
    });
    return rows.sort((a, b) => a.nonce - b.nonce || a.token.localeCompare(b.token)).map(({ order }) => order);
  }

  /**
   * Makes the checks, and then calls `accept` without an `await` in between, so that two calls cannot both
   * take an id or the last funds. A refusal must not pass for the outcome of a payment that a peer has made.
   * So before this method throws one, it asks the holders about the ids.
   */
  async check<T>(accept: () => T, isDryRun = false): Promise<T> {
    let hasAsked = this.#params.length > 1 || isDryRun;
    if (hasAsked) await this.#askHolders();
    for (;;) {
      const before = this.#knownOrders();
      const isOutdated = (): boolean =>
        this.#knownOrders().some((order, at) => (order === undefined) !== (before[at] === undefined));
      try {
        await this.#checkAgainst(before, isDryRun);
        if (isOutdated()) continue;
        for (const onChain of this.#chains) this.#checkFunds(onChain);
      } catch (cause) {
        const error = asMpcError(cause);
        if (!hasAsked && error.code !== 'BUG' && error.code !== 'DISAGREEMENT') await this.#askHolders(error);
        hasAsked = true;
        if (isOutdated()) continue;
        throw cause;
      }
      return accept();
    }
  }

  /** Describes the signing requests that the new orders would get. Call {@link check} first. */
  async describeRequests(user: User): Promise<PaymentResult<'pay-dry-run'>['requests']> {
    const parts = this.#parts;
    const requests: PaymentResult<'pay-dry-run'>['requests'] = [];
    for (const { drafts, drafted, ahead } of this.#requests) {
      const { messages, fees, price } = drafted;
      const payments = drafts.map(async ({ order, gas, nonce }, at) => {
        const { id, from, chain, asset, amount, to, payee } = await describeOrder(parts, order);
        const [fee, maxFee] = [price, capOf(fees)].map((each) => decimal(gas * each, COIN_DECIMALS)) as [
          string,
          string,
        ];
        const transaction = {
          nonce,
          gas: Number(gas),
          transaction: `0x${toHex(messages[at]!)}`,
        };
        return {
          id,
          from,
          chain,
          asset,
          amount,
          to,
          payee,
          fee,
          maxFee,
          feeAsset: coinOfChain(parts, chain).asset,
          ...transaction,
        };
      });
      const verdict = await parts.service.dryRunAfter(ahead, signParamsOf(this.#account, messages), user);
      // A client must not learn the rules, nor who approves.
      const rules = verdict.rules
        .filter(({ state }) => state !== 'refuses')
        .map((rule) => ({ ...rule, description: '', reasons: [] }));
      const shown = user.client === undefined ? verdict : { ...verdict, rules, people: [] };
      requests.push({ payments: await Promise.all(payments), verdict: shown });
    }
    return requests;
  }

  #knownOrders(): (Order | undefined)[] {
    return this.names.map((name) => {
      const claim = this.#parts.claims.store.get(name);
      return claim?.isChosen
        ? claim.order
        : (this.#jobs.get(name)?.order ?? (claim && bindsOrder(claim) ? claim.order : undefined));
    });
  }

  async #askHolders(refusal?: MpcError): Promise<void> {
    const { claims } = this.#parts;
    const open = this.#params.filter((_, at) => !claims.store.get(this.names[at]!)?.isChosen);
    const { missing } = await claims.read(open.map(({ id }) => ({ ...this.#account, id })));
    if (missing.length === 0) return;
    const also = refusal === undefined ? '' : `. If the id is new, this will stop it: ${refusal.message}`;
    throw new MpcError('UNREACHABLE', `the call ${waitsForText(missing)}${also}`, {
      hint: 'repeat the call with the same id later, and do not pay in another way',
      culprits: missing,
    });
  }

  async #checkAgainst(known: readonly (Order | undefined)[], isDryRun: boolean): Promise<void> {
    const { store, self } = this.#parts.service.context;
    const fresh: Order[] = [];
    for (const [at, params] of this.#params.entries())
      await this.#about(params, async () => {
        const earlier = known[at];
        const isRepeated = earlier !== undefined && repeats(params, earlier);
        // The address of a payee may have been corrected. That must be noticed while the payment still waits.
        if (
          isRepeated &&
          (params.to.startsWith('0x') || this.#parts.claims.store.get(this.names[at]!)?.isChosen)
        )
          return;
        const order = await orderOf(
          this.#parts,
          this.#account,
          { ...params, chain: params.chain ?? earlier?.chain },
          this.#payer,
        ).catch((error: unknown) => {
          if (isRepeated) return earlier;
          throw earlier === undefined ? error : otherOrderError(earlier);
        });
        if (earlier === undefined) fresh.push(order);
        else if (!isSameOrder(earlier, order)) throw otherOrderError(earlier);
      });
    this.known = known.filter((order) => order !== undefined);
    this.#chains = [];
    if (fresh.length === 0) return;
    const stored = store.key(fromHex(this.#account.key)!)!;
    if (!stored.terms.kinds.includes('ethereum'))
      throw new MpcError('USAGE', `the key does not sign ethereum, only ${stored.terms.kinds.join(', ')}`, {
        hint: 'use another key, or change what this key signs: `ecdsa-mpc keys terms`',
      });
    checkEnabled(stored, self, 'USAGE');
    checkUnfrozen(store, stored.keyId, 'REJECTED');
    const chains = [...new Set(fresh.map(({ chain }) => chain))];
    this.#chains = await Promise.all(
      chains.map((chain) => this.#readChain(fresh.filter((order) => order.chain === chain))),
    );
    if (this.#params.length > 1 || isDryRun)
      this.#chains = await Promise.all(this.#chains.map((onChain) => this.#plan(onChain)));
    // A single payment that the rules deny becomes a request all the same, so that the denial is on record.
    if (!isDryRun) await this.#checkRules();
  }

  async #readChain(orders: readonly Order[]): Promise<OnChain> {
    const [{ chain, from }] = orders as [Order];
    const node = nodeOf(this.#parts, chain);
    const { fees, balances, latest } = await fundsFor(this.#parts, orders);
    const quote = { fees, at: this.#parts.service.context.clock.millis() };
    // The node's own words for a lack of funds are less clear, so check the amounts before the estimates.
    checkFunds(
      this.#parts,
      balances,
      orders.map((order) => ({ order, maxFee: 0n })),
      [],
    );
    const turns = new Semaphore(PARALLEL_ESTIMATES);
    let hasFailed = false;
    const estimates = orders.map(async (order): Promise<NewOrder> => {
      using _turn = await turns.enter(this.#parts.service.context.signal);
      try {
        return {
          order,
          quote,
          gas: hasFailed ? 0n : await this.#about(order, () => estimateGas(node, from, contentOf(order))),
        };
      } catch (error) {
        hasFailed = true;
        throw error;
      }
    });
    const estimated = await Promise.all(estimates);
    const dataFees = await Promise.all(
      estimated.map(({ order, gas }) => dataFeeOf(node, contentOf(order), gas)),
    );
    return { orders: estimated, dataFee: dataFees.reduce(larger), fees, balances, latest };
  }

  #checkFunds(onChain: OnChain): void {
    const { orders, fees, balances, dataFee } = onChain;
    const costed = orders.map(({ order, gas }) => ({ order, maxFee: gas * capOf(fees) + dataFee }));
    checkFunds(this.#parts, balances, costed, this.#openOrders(onChain));
  }

  /** The account's payments that are not mined, at all parties. Their fees are only estimated. */
  #openOrders({ orders, fees, latest, dataFee }: OnChain): CostedOrder[] {
    const { order: account, gas } = orders[0]!;
    const { claims } = this.#parts;
    const open = new Map<string, Order>();
    for (let nonce = latest; ; nonce += 1) {
      const order = claims.holderOf(account, nonce)?.order;
      if (order === undefined) break;
      open.set(order.id, order);
    }
    for (const { order, stored } of this.#jobs.all)
      if (order.from === account.from && order.chain === account.chain && stored.closing === undefined)
        open.set(order.id, order);
    return Array.from(open.values(), (order) => ({ order, maxFee: gas * capOf(fees) + dataFee }));
  }

  /**
   * Plans the requests, with the nonces that are free at the moment. The new orders get the order of the
   * plan, so that the queue divides them in the same way.
   */
  async #plan(onChain: OnChain): Promise<OnChain> {
    const parts = this.#parts;
    const { orders, fees } = onChain;
    const account = orders[0]!.order;
    const node = nodeOf(parts, account.chain);
    const line = new NonceLine(
      parts,
      account,
      Number(await transactionCountOf(node, account.from, 'pending')),
    );
    const all = [...orders.map(({ order }) => ({ order, maxFee: 0n })), ...this.#openOrders(onChain)];
    const needs = needsOf(all).get('')!;
    const options = { account, client: this.#payer.client?.name, committed: () => needs };
    const first = await line.takeFree(node, orders.length);
    const numbered = (list: readonly NewOrder[]): DraftedOrder[] =>
      list.map((each, at) => ({ ...each, content: contentOf(each.order), nonce: first + at }));
    const sorted = numbered(await sortedByRules(parts, numbered(orders), fees, options));
    const requests = await planRequests(parts, sorted, fees, options);
    // Payments that need no approvers wait for the others (see `mustPark`), so they must come last.
    const inTurn = requests.toSorted((a, b) => Number(a.drafted.needsNobody) - Number(b.drafted.needsNobody));
    const isDenied = requests.some(({ drafted }) => drafted.verdict?.is === 'deny');
    if (isDenied || inTurn.every((each, at) => each === requests[at]))
      return { ...onChain, orders: sorted, requests };
    const reordered = numbered(inTurn.flatMap(({ drafts }) => drafts));
    return { ...onChain, orders: reordered, requests: await planRequests(parts, reordered, fees, options) };
  }

  async #checkRules(): Promise<void> {
    for (const { drafts, drafted, ahead } of this.#requests)
      if (drafted.verdict?.is === 'deny') {
        const error = deniedError(drafted.verdict, ahead.length > 0);
        await this.#about(drafts[0]!.order, () => Promise.reject(error));
      }
  }

  get #requests(): PlannedRequest<DraftedOrder>[] {
    return this.#chains.flatMap(({ requests = [] }) => requests);
  }

  /** Runs `act`. If the call has several payments, its error names the payment. */
  async #about<T>({ id }: Pick<Order, 'id'>, act: () => Promise<T>): Promise<T> {
    try {
      return await act();
    } catch (cause) {
      if (this.#params.length === 1 || !(cause instanceof MpcError) || cause.code === 'UNREACHABLE')
        throw cause;
      throw new MpcError(cause.code, `payment ${JSON.stringify(id)}: ${cause.message}`, { hint: cause.hint });
    }
  }
}

const deniedError = ({ judgement }: NonNullable<Drafted['verdict']>, isLater: boolean): MpcError =>
  new MpcError(
    'REJECTED',
    `the rules deny it${isLater ? ', after the other payments' : ''}: ${whyNot(judgement)}`,
    {
      hint: 'nothing was submitted; correct the payment, or leave it out',
    },
  );
