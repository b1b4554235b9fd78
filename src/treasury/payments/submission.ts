/**
 * Checks the payments of one call before anything is created. It tells known ids from new ones, and tries the
 * new ones against the account's balances, the node's estimate of their gas and the rules.
 */
import { createHash } from 'node:crypto';
import { fromHex, toHex } from '../../core/bytes.js';
import { groupsOf } from '../../core/collections.js';
import { Semaphore } from '../../core/condition.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { decimal, larger, MAX_DECIMALS, unitsOf } from '../../policy/content/amount.js';
import { COIN_DECIMALS } from '../../policy/content/ethereum/assets.js';
import { capOf, contentOf } from '../../policy/content/ethereum/transfer.js';
import { capital } from '../../policy/wording.js';
import type { OrderParams, PaymentParams, PaymentResult } from '../../signer/api/payment-schemas.js';
import { type Refusal, reasonOf, rejectionReason } from '../../signer/daemon/approvals/refusal.js';
import {
  bindsOrder,
  boundOf,
  chosenOf,
  closingOf,
  isSameOrder,
  MAX_CONTINUED,
  nameOf,
  type Order,
  type PaymentRef,
} from '../../signer/daemon/extension/claim.js';
import { checkEnabled } from '../../signer/party/choose-key.js';
import { checkUnfrozen } from '../../signer/party/freezes/check.js';
import type { Explanation, Payment } from '../../signer/public-types/payment.js';
import type { DryRunAnswer } from '../../signer/service/dry-run/dry-run-answer.js';
import { outcomeOf } from '../../signer/service/dry-run/dry-run-answer.js';
import type { User } from '../../signer/service/parts.js';
import { unlessEmpty } from '../../signer/service/unless-empty.js';
import { firstAttemptOf } from '../ids/payment-attempts.js';
import { earlierAttemptsOf, NEW_ID_HINT, NO_PEOPLE_TEXT, withAsked, withInherited } from './asked.js';
import type { FailedRow } from './call-ends.js';
import { feeHintOf, feeWarningsOf, planCall, requestsFor, rulesLeftOut } from './call-plan.js';
import { describeOrder } from './describe.js';
import { estimateGas, type FeeWishes, priceOf, wishesOf } from './fees.js';
import { type CostedOrder, coinOfChain, type Funds, fundsFor, lackOf } from './funds.js';
import type { Job, Jobs } from './jobs.js';
import { ANSWER_MILLIS } from './lookup.js';
import { foreignIdError, orderOf, otherOrderError, repeats } from './orders.js';
import type { Orphans } from './orphans.js';
import { overlapError, repeatedInvoiceIn } from './overlaps.js';
import { type Account, idText, nodeOf, type PaymentParts, waitsForText } from './parts.js';
import type { Payer } from './payer.js';
import { isDenied, needsApprovers, type Piece, type Row, trialFor, UNUSED_NONCE } from './plan.js';
import { requestFor, sentBy, submit } from './requests.js';
import { signerOf, signersFor, signsUnasked } from './signers.js';

/** How many estimates of one call the node gets at a time. */
const PARALLEL_ESTIMATES = 4;

export interface NewOrder extends Row {
  readonly quote: Job['quote'];
}

/** The new orders for one chain, with what the node has said about their account. */
interface OnChain extends Funds {
  readonly orders: readonly NewOrder[];
}

export class Submission {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #orphans: Orphans;
  readonly #payer: Payer;
  readonly #account: Account;
  readonly #params: readonly OrderParams[];
  readonly #file: Payment['file'];
  readonly #call: string;
  readonly #byId: ReadonlyMap<string, OrderParams>;
  /** The name of each payment, in the order of the call. */
  readonly names: readonly string[];
  /** The orders that were submitted before, at any party. */
  known: readonly Order[] = [];
  #chains: readonly OnChain[] = [];
  #pieces: readonly Piece<NewOrder>[] = [];

  constructor(
    parts: PaymentParts,
    jobs: Jobs,
    orphans: Orphans,
    payer: Payer,
    account: Account,
    { payments: params, file }: PaymentParams<'pay'>,
  ) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#orphans = orphans;
    this.#payer = payer;
    this.#account = account;
    this.#params = params;
    this.#byId = new Map(params.map((each) => [each.id, each]));
    this.names = params.map(({ id }) => nameOf({ ...account, id }));
    // A repeat of the file, at whichever party, gets the same id.
    const id = createHash('sha256')
      .update(JSON.stringify([file, this.names]))
      .digest('hex')
      .slice(0, 32);
    // The same rows are the same call, in any order and under any name.
    this.#call = createHash('sha256').update(this.names.toSorted().join()).digest('hex').slice(0, 16);
    this.#file = file === undefined ? undefined : { id, name: file };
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

  /** The known orders whose binding is not chosen. */
  get open(): Order[] {
    return this.known.filter((order) => !this.#parts.claims.store.get(nameOf(order))?.isChosen);
  }

  /** The known orders that have failed without a transaction. */
  get failed(): FailedRow[] {
    const { store } = this.#parts.claims;
    const signed = new Set(
      this.known.filter((order) => order.asked && boundOf(store.get(nameOf(order)))).map(({ call }) => call),
    );
    return this.known.flatMap((order) => {
      const closing = this.#closingOf(order);
      return closing
        ? { ...closing, order: withAsked(this.#parts, order), isBesideSigned: signed.has(order.call) }
        : [];
    });
  }

  /**
   * Says why a payment has failed. A rejection of its request counts as the cause, even if its leader has
   * closed it for another reason before it heard of that.
   */
  #closingOf(order: Order): Explanation | undefined {
    const { claims, service } = this.#parts;
    const binding = chosenOf(claims.store.get(nameOf(order)));
    const closing = closingOf(binding);
    if (closing === undefined || closing.cause === 'rejected' || binding?.request === undefined)
      return closing;
    const rejection = service.context.decisions.ofApprovers.pastRejectionOf(binding.request);
    return rejection ? { cause: 'rejected', reason: rejectionReason(rejection) } : closing;
  }

  get warnings(): string[] {
    return feeWarningsOf(this.#pieces);
  }

  get #rejected(): FailedRow | undefined {
    return this.failed.find(({ cause }) => cause === 'rejected');
  }

  /**
   * Returns the new orders to submit. If the call repeats a rejected id, those that go to people are marked
   * as asked. The others then end with that id (call-ends.ts).
   */
  toSubmit(): NewOrder[] {
    if (this.#rejected === undefined) return this.fresh;
    const asked = new Set(
      this.#pieces.filter((piece) => this.#goesToPeople(piece)).flatMap(({ rows }) => rows),
    );
    return this.fresh.map((row) => (asked.has(row) ? { ...row, order: { ...row.order, asked: true } } : row));
  }

  #goesToPeople(piece: Piece<Row>): boolean {
    return needsApprovers(piece) || !signsUnasked(this.#parts, this.#account.key);
  }

  wishesFor({ id }: Order): FeeWishes {
    return wishesOf(this.#byId.get(id)!);
  }

  /**
   * Makes the checks, and then calls `accept` without an `await` in between, so that two calls cannot both
   * take an id or the last funds. If a check fails, it asks the holders about the ids before it throws. A
   * peer may have made the payment already, and the caller would take the error to mean that it is unpaid.
   */
  async check<T>(accept: () => T, isDryRun = false): Promise<T> {
    let hasAsked = this.#params.length > 1 || isDryRun || this.#openAttempts().length > 0;
    if (hasAsked) await this.#askHolders();
    await this.#parts.indexes.scan.finish();
    for (;;) {
      const before = this.#knownOrders();
      const isOutdated = (): boolean =>
        this.#knownOrders().some((order, at) => (order === undefined) !== (before[at] === undefined));
      try {
        await this.#checkAgainst(before, isDryRun);
        if (isOutdated()) continue;
        this.#checkInvoices(this.fresh.map(({ order }) => order));
        for (const onChain of this.#chains) this.#checkFunds(onChain);
      } catch (cause) {
        const error = asMpcError(cause);
        if (!hasAsked && error.code !== 'BUG' && error.code !== 'DISAGREEMENT') await this.#askHolders(error);
        hasAsked = true;
        if (isOutdated()) continue;
        if (!isDryRun) await this.#recordDenial().catch(this.#parts.warn);
        throw cause;
      }
      return accept();
    }
  }

  /** Describes the requests that the new orders would get. Call {@link check} first. */
  async describeRequests(user: User): Promise<PaymentResult<'pay-dry-run'>['requests']> {
    const parts = this.#parts;
    const { key } = this.#account;
    const { requests, free } = requestsFor(this.#pieces, signsUnasked(parts, key));
    const rejected = this.#rejected;
    const nonces = new Map(this.#chains.map(({ orders, latest }) => [orders[0]!.order.chain, latest]));
    const described: PaymentResult<'pay-dry-run'>['requests'] = [];
    const charged = new Map<string, bigint>();
    for (const pieces of [...requests, ...free.map((piece) => [piece])]) {
      const drafts = pieces.flatMap(({ ceilings }) =>
        Array.from(ceilings, ([row, fees]) => {
          const nonce = nonces.get(row.order.chain)!;
          nonces.set(row.order.chain, nonce + 1);
          return { ...row, fees, nonce, tag: sentBy(row.order, row.order.by) };
        }),
      );
      const request = await trialFor(parts, drafts, user.client, rulesLeftOut(parts, pieces, false));
      const payments = drafts.map(async ({ order, gas, nonce, fees, usual, tip }, at) => {
        const { id, from, chain, asset, amount, to, payee } = await describeOrder(parts, order);
        const [fee = '', maxFee = ''] = [priceOf(usual, tip), capOf(fees)].map((each) =>
          decimal(gas * each, COIN_DECIMALS),
        );
        const transaction = `0x${toHex(request.messages[at]!.message)}`;
        const feeAsset = coinOfChain(parts, chain).asset;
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
          feeAsset,
          nonce,
          gas: Number(gas),
          transaction,
        };
      });
      const verdict = await parts.service.dryRunAfter(pieces[0]!.ahead, request, user);
      verdict.warnings = unlessEmpty([...(verdict.warnings ?? []), ...feeWarningsOf(pieces)]);
      // If the plan denies a row and the dry run names no rule, the plan's verdict is shown. The row may be
      // denied only for the sum of its file, which the dry run of one request does not see.
      const { verdict: planned } = pieces[0]!;
      if (planned?.is === 'deny' && verdict.rules.length === 0)
        Object.assign(
          verdict,
          outcomeOf(planned, parts.service.context.policyApprovals.file.policy!, request, []),
        );
      verdict.hint = feeHintOf(pieces[0]!) ?? verdict.hint;
      if (pieces[0]!.lacksPeople) Object.assign(verdict, denial(NO_PEOPLE_TEXT, NEW_ID_HINT));
      else if (rejected && free.includes(pieces[0]!))
        Object.assign(
          verdict,
          denial(
            `it is submitted with ${idText(rejected.order.id)}, which was rejected`,
            'retry that payment, or leave it out',
          ),
        );
      // What is left of a budget also depends on the earlier requests of the call.
      for (const use of verdict.budgets ?? []) {
        const name = `${use.period} ${use.budget}`;
        const before = charged.get(name) ?? 0n;
        use.left = decimal(larger(0n, unitsOf(use.left) - before), MAX_DECIMALS);
        charged.set(name, before + unitsOf(use.amount));
      }
      // A client must not learn the rules, nor who can approve.
      const rules = verdict.rules
        .filter(({ state }) => state !== 'refuses')
        .map((rule) => ({ ...rule, description: '', reasons: [] }));
      const shown = user.client === undefined ? verdict : { ...verdict, rules, people: [] };
      described.push({ payments: await Promise.all(payments), verdict: shown });
    }
    return described;
  }

  #knownOrders(): (Order | undefined)[] {
    return this.names.map((name) => this.#knownOrder(name));
  }

  #knownOrder(name: string): Order | undefined {
    const claim = this.#parts.claims.store.get(name);
    return claim?.isChosen
      ? claim.order
      : (this.#jobs.get(name)?.order ?? (claim && bindsOrder(claim) ? claim.order : undefined));
  }

  /** The previous attempts of new ids, of which the holders may know more than this party. */
  #openAttempts(): PaymentRef[] {
    const { store } = this.#parts.claims;
    return this.#params
      .filter((_, at) => !store.get(this.names[at]!)?.isChosen && !this.#jobs.get(this.names[at]!))
      .flatMap(({ id }) => earlierAttemptsOf({ ...this.#account, id }))
      .filter((attempt) => !store.get(nameOf(attempt))?.isChosen);
  }

  async #askHolders(refusal?: MpcError): Promise<void> {
    const { claims } = this.#parts;
    const open = this.#params.filter((_, at) => !claims.store.get(this.names[at]!)?.isChosen);
    const { missing } = await claims.read([
      ...open.map(({ id }) => ({ ...this.#account, id })),
      ...this.#openAttempts(),
    ]);
    if (missing.length === 0) return;
    const also = refusal === undefined ? '' : `. If the id is new, this will stop it: ${refusal.message}`;
    throw new MpcError('UNREACHABLE', `the call ${waitsForText(missing)}${also}`, {
      hint: 'repeat the call with the same id later, and do not pay in another way',
      culprits: missing,
    });
  }

  async #checkAgainst(known: readonly (Order | undefined)[], isDryRun: boolean): Promise<void> {
    const { store, self, clock } = this.#parts.service.context;
    const given = [] as Order[];
    [this.#chains, this.#pieces] = [[], []];
    const since = clock.now().getTime();
    const file = this.#file && {
      ...this.#file,
      rows: known.length,
      earlier: known.filter((order) => order && order.file?.id !== this.#file!.id).length,
      continues: unlessEmpty(this.#earlierVersions(known)),
    };
    const repeated = unlessEmpty(this.#repeatedCalls(known));
    const origin = { call: this.#call, ...(repeated && { repeats: repeated }) };
    for (const [at, params] of this.#params.entries())
      await this.#about(params, async () => {
        const earlier = known[at];
        if (earlier !== undefined && !this.#payer.mayName(earlier)) throw foreignIdError(earlier);
        const isRepeated = earlier !== undefined && repeats(params, earlier);
        // If a waiting payment is repeated with a payee's name, the name is resolved again. Its address may
        // have been corrected, and the caller must learn that the payment still has the old one.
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
        if (earlier === undefined)
          given.push(Object.assign(order, origin, file && { since, file: { ...file, row: at } }));
        else if (!isSameOrder(earlier, order)) throw otherOrderError(earlier);
      });
    this.known = known.filter((order) => order !== undefined);
    // The dry run of one id is how a caller compares an order with a payment.
    if (!isDryRun || this.#params.length > 1) this.#checkOverlap(given.length > 0);
    const fresh = withInherited(this.#parts, given, (name) => this.#jobs.get(name)?.order);
    if (fresh.length === 0) return;
    this.#checkInvoices(fresh);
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
    // Without a quorum, the rules cannot be tried. A single payment then waits for its signers.
    if (this.#params.length === 1 && !isDryRun && !signersFor(this.#parts, this.#account.key)) return;
    this.#pieces = await planCall(this.#parts, this.fresh, {
      client: this.#payer.client?.name,
      hadRequest: false,
      hasAskedRows: this.#rejected !== undefined || this.open.some(({ asked }) => asked),
    });
    const denied = this.#pieces.find(isDenied);
    if (denied?.verdict?.is === 'deny' && !isDryRun)
      throw this.#named(denied.rows[0]!.order, deniedError(denied, denied.verdict.refusal));
    const { requests } = requestsFor(this.#pieces.filter(needsApprovers), true);
    if (denied === undefined && requests.length > 1)
      throw new MpcError('REJECTED', 'these payments need approvers, and no rule allows them together', {
        hint: `nothing was submitted; ${this.warnings[0] ?? 'divide them into several files, or have a rule allow their total'}`,
      });
  }

  /** A waiting row may only be repeated with all the waiting rows of its call, and with no others. */
  #checkOverlap(hasNewRows: boolean): void {
    const { store } = this.#parts.claims;
    const { open } = this;
    const other = open.find(({ call = this.#call }) => call !== this.#call);
    if (other === undefined) return;
    const isLeftOut = (name: string): boolean => {
      const order = this.#knownOrder(name);
      if (order === undefined || order.call !== other.call || store.get(name)?.isChosen) return false;
      return !this.#byId.has(order.id) && !this.#byId.has(firstAttemptOf(order.id) ?? order.id);
    };
    const waiting = [...this.#orphans.waiting, ...this.#jobs.all.map(({ name }) => name)];
    if (hasNewRows || open.some(({ call }) => call !== other.call) || waiting.some(isLeftOut))
      throw overlapError(other);
  }

  #checkInvoices(fresh: readonly Order[]): void {
    const repeated = repeatedInvoiceIn(this.#parts, fresh, this.#jobs.all, this.#payer);
    if (repeated) throw this.#named(...repeated);
  }

  /** Makes a request for a denied row, so that the audit log has the denial. It has no job, and takes no id. */
  async #recordDenial(): Promise<void> {
    const parts = this.#parts;
    const denied = this.#pieces.find(isDenied);
    const signers = denied && signersFor(parts, this.#account.key);
    if (denied === undefined || signers === undefined) return;
    const drafts = Array.from(denied.ceilings, ([row, fees]) => ({
      ...row,
      fees,
      nonce: UNUSED_NONCE,
      tag: sentBy(row.order, row.order.by),
    }));
    const folders = signers.map((name) => signerOf(parts, name)!.folder);
    const paymentRequest = { folders, without: rulesLeftOut(parts, [denied], false) };
    const request = await requestFor(parts, drafts, {
      client: this.#payer.client?.name,
      signers,
      paymentRequest,
    });
    await submit(parts, request, this.#payer.owner, ANSWER_MILLIS);
  }

  /** Returns the first calls of the open rows about which people were asked. */
  #repeatedCalls(known: readonly (Order | undefined)[]): string[] {
    const calls = known.flatMap((order, at) => {
      const isOpen = order !== undefined && !this.#parts.claims.store.get(this.names[at]!)?.isChosen;
      return isOpen && withAsked(this.#parts, order).asked ? (order.call ?? []) : [];
    });
    return [...new Set(calls)].filter((call) => call !== this.#call).slice(-MAX_CONTINUED);
  }

  /**
   * Returns the earlier versions of this file: files with which it shares a row, and that have its name or no
   * other rows. Withdrawing this file withdraws them too, so one shared row with a colleague's file is not
   * enough.
   */
  #earlierVersions(known: readonly (Order | undefined)[]): string[] {
    const { id, name } = this.#file!;
    const files = known.flatMap((order) => (order?.file && order.file.id !== id ? order.file : []));
    return groupsOf(files, (file) => file.id)
      .filter(({ 0: file, length }) => file!.name === name || length === file!.rows - file!.earlier)
      .map(([file]) => file!.id)
      .slice(-MAX_CONTINUED);
  }

  async #readChain(orders: readonly Order[]): Promise<OnChain> {
    const [{ chain, from }] = orders as [Order];
    const node = nodeOf(this.#parts, chain);
    const funds = await fundsFor(this.#parts, orders);
    const quote = { ...funds, at: this.#parts.service.context.clock.millis() };
    // The amounts are checked before the estimates, because the node's own message for a lack of funds is
    // less clear.
    const lack = lackOf(
      this.#parts,
      funds,
      orders.map((order) => ({ order, gas: 0n, maxFee: 0n })),
      [],
    );
    if (lack !== undefined) throw lack;
    const turns = new Semaphore(PARALLEL_ESTIMATES);
    let hasFailed = false;
    const estimates = orders.map(async (order): Promise<NewOrder> => {
      using _turn = await turns.enter(this.#parts.service.context.signal);
      try {
        return {
          order,
          quote,
          usual: funds.fees,
          ...this.wishesFor(order),
          gas: hasFailed ? 0n : await this.#about(order, () => estimateGas(node, from, contentOf(order))),
        };
      } catch (error) {
        hasFailed = true;
        throw error;
      }
    });
    return { ...funds, orders: await Promise.all(estimates) };
  }

  #checkFunds(onChain: OnChain): void {
    const { orders, fees } = onChain;
    const costed = orders.map(({ order, gas }) => ({ order, gas, maxFee: gas * capOf(fees) }));
    const lack = lackOf(this.#parts, onChain, costed, this.#openOrders(onChain));
    if (lack !== undefined) throw lack;
  }

  /** The account's payments that have a nonce, or are about to get one here. Their fees are estimated. */
  #openOrders({ orders, fees, latest }: OnChain): CostedOrder[] {
    const { order: account, gas } = orders[0]!;
    const { claims } = this.#parts;
    const open = new Map<string, Order>();
    for (let nonce = latest; ; nonce += 1) {
      const order = claims.holderOf(account, nonce)?.order;
      if (order === undefined) break;
      open.set(order.id, order);
    }
    // Payments with a payment request are not counted, because an invoice that nobody decides on would block
    // the funds. Once approved, such a payment waits for funds itself.
    for (const { order, state } of this.#jobs.all)
      if (order.from === account.from && order.chain === account.chain)
        if (state.is === 'new' || (state.is === 'unsigned' && !state.grant.asked)) open.set(order.id, order);
    return Array.from(open.values(), (order) => ({ order, gas, maxFee: gas * capOf(fees) }));
  }

  async #about<T>(payment: Pick<Order, 'id'>, act: () => Promise<T>): Promise<T> {
    try {
      return await act();
    } catch (cause) {
      throw this.#named(payment, cause);
    }
  }

  /** If the call has several payments, an error about one of them names it. */
  #named({ id }: Pick<Order, 'id'>, cause: unknown): unknown {
    if (this.#params.length === 1 || !(cause instanceof MpcError) || cause.code === 'UNREACHABLE')
      return cause;
    return new MpcError(cause.code, `payment ${JSON.stringify(id)}: ${cause.message}`, { hint: cause.hint });
  }
}

function deniedError(piece: Piece<Row>, refusal: Refusal): MpcError {
  const [message, remedy] = piece.lacksPeople
    ? [NO_PEOPLE_TEXT, NEW_ID_HINT]
    : [
        `${reasonOf(refusal)}${piece.ahead.length > 0 ? ', after the other payments' : ''}`,
        feeHintOf(piece) ?? 'correct the payment, or have the rules changed',
      ];
  return new MpcError('REJECTED', message, { hint: `nothing was submitted; ${remedy}` });
}

/** The part of a dry run's verdict for a payment that the rules alone would allow. */
const denial = (why: string, hint: string): Partial<DryRunAnswer> => ({
  decision: 'rejected',
  cause: capital(why),
  summary: `The request would be denied: ${why}.`,
  rules: [],
  hint,
});
