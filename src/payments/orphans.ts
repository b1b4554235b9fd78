/**
 * Looks after payments that no party may be working on. Only the party that has got a payment sends its
 * transaction, and that party can be lost or leave. So once a minute, every holder checks the next nonce of
 * each account that has unmined payments. If that nonce stays unused, the holder sends the transaction, too.
 * `status` names the payments that need a person: stopped ones, and waiting ones on which no party works.
 */
import { asMpcError } from '../core/errors.js';
import { boundOf, type Claim, type Order } from '../daemon/claims/claim.js';
import { bindsOrder } from '../daemon/claims/votes.js';
import { transactionCountOf } from '../service/ethereum/chain-queries.js';
import { accountOf, transactionsOf } from '../service/ethereum/transaction-store.js';
import { ORPHAN_TEXT, STOPPED_TEXT } from './describe.js';
import type { Jobs } from './jobs.js';
import { idText, type PaymentParts } from './parts.js';
import type { Tracker } from './tracker.js';

const PERIOD_MILLIS = 60_000;

/** At its start, a daemon finds the accounts to check in this many of the latest claims. */
const RESUMED_CLAIMS = 1_000;

interface WatchedAccount {
  /** One of its orders, which names the key, the chain and the address. */
  readonly order: Order;
  /** Its next nonce at the previous check. */
  next?: number;
  /** Set if a claim has changed since the check began. */
  hasChanged: boolean;
}

export class Orphans {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #tracker: Tracker;
  readonly #accounts = new Map<string, WatchedAccount>();
  /** The names of the payments whose binding is not chosen. */
  readonly #waiting = new Set<string>();
  #isScheduled = false;

  constructor(parts: PaymentParts, jobs: Jobs, tracker: Tracker) {
    this.#jobs = jobs;
    this.#parts = parts;
    this.#tracker = tracker;
  }

  resume(): void {
    const { service, claims, warn } = this.#parts;
    claims.store.watchers.add((name, claim) => this.#note(name, claim));
    this.#tracker.unmined = (order) => this.#watch(order);
    // The claims are read after the start, so that a failed read cannot prevent it.
    service.context.clock.after(0, () => {
      try {
        for (const name of claims.store.names().slice(-RESUMED_CLAIMS))
          if (!claims.store.progressOf(name)?.mined?.final) this.#note(name, claims.store.get(name));
      } catch (cause) {
        warn(cause);
      }
    });
  }

  #note(name: string, claim: Claim | undefined): void {
    if (claim === undefined) return;
    if (!claim.isChosen) this.#waiting.add(name);
    if (boundOf(claim) !== undefined) this.#watch(claim.order);
    this.#schedule();
  }

  #watch(order: Order): void {
    const name = `${order.key} ${accountOf(order)}`;
    const account = this.#accounts.get(name) ?? { order, hasChanged: true };
    account.hasChanged = true;
    this.#accounts.set(name, account);
    this.#schedule();
  }

  #schedule(): void {
    const { clock, signal } = this.#parts.service.context;
    if (this.#isScheduled || this.#accounts.size + this.#waiting.size === 0) return;
    this.#isScheduled = true;
    clock.after(PERIOD_MILLIS, () => {
      if (signal.aborted) return;
      void this.#check()
        .catch(this.#parts.warn)
        .then(() => {
          this.#isScheduled = false;
          this.#schedule();
        });
    });
  }

  async #check(): Promise<void> {
    await this.#checkWaiting();
    for (const [name, account] of this.#accounts)
      await this.#checkAccount(name, account).catch((cause: unknown) => {
        // A node that is down is asked again in the next check.
        if (['BUG', 'FILE'].includes(asMpcError(cause).code)) this.#parts.warn(cause);
      });
  }

  async #checkWaiting(): Promise<void> {
    const { claims, service } = this.#parts;
    const { self, isUp } = service.context;
    const byKey = new Map<string, Order[]>();
    for (const name of this.#waiting) {
      const claim = claims.store.get(name);
      const isOpen = claim !== undefined && !claim.isChosen && bindsOrder(claim);
      const holders = isOpen ? claims.copies.holdersOf(claim.order.key) : [];
      if (holders.length === 0) this.#waiting.delete(name);
      if (holders.length === 0 || this.#jobs.get(name) !== undefined) continue;
      const {
        order,
        promised: { party },
      } = claim!;
      // A holder that is down continues its payments when it is back.
      if (party !== self && !isUp(party) && holders.includes(party)) continue;
      if (!byKey.has(order.key)) byKey.set(order.key, []);
      byKey.get(order.key)!.push(order);
    }
    const orphans = await Promise.all([...byKey.values()].map((orders) => claims.dropOrphaned(orders)));
    this.#show('orphaned payments', orphans.flat()[0], ORPHAN_TEXT);
  }

  async #checkAccount(name: string, account: WatchedAccount): Promise<void> {
    const { claims, nodes } = this.#parts;
    const { order } = account;
    const node = claims.copies.holdersOf(order.key).length > 0 ? nodes.of(order.chain) : undefined;
    account.hasChanged = false;
    const next = node && Number(await transactionCountOf(node, order.from, 'latest'));
    const boundAt = (nonce: number): Claim | undefined => {
      const claim = claims.holderOf(order, nonce);
      return boundOf(claim)?.nonce === nonce ? claim : undefined;
    };
    const first = next === undefined ? undefined : boundAt(next);
    this.#show(`stopped payment ${name}`, boundOf(first)?.stops ? first!.order : undefined, STOPPED_TEXT);
    if (first === undefined) return void (account.hasChanged || this.#accounts.delete(name));
    if (account.next === next)
      for (let nonce = next!; boundAt(nonce) && !boundOf(boundAt(nonce))!.stops; nonce += 1)
        await this.#tracker.continueAt(order, nonce);
    account.next = next!;
  }

  #show(name: string, order: Order | undefined, text: string): void {
    const { problems } = transactionsOf(this.#parts.service.context);
    if (order === undefined) return void problems.delete(name);
    const { from, chain, id } = order;
    problems.set(name, `${from} on chain ${chain}: the payment ${idText(id)} ${text}`);
  }
}
