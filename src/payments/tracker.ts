/**
 * Follows payments whose binding is chosen. It hands their transactions to the outbox, asks the node what has
 * become of them, and reports their new states.
 */
import { transactionHash } from '../content/ethereum/unsigned.js';
import { asMpcError, type PartyName } from '../core/errors.js';
import { hasEnded, type Payment } from '../core/payment.js';
import type { KeyAccount } from '../daemon/claims/claim.js';
import { boundOf, type Claim, chosenOf, nameOf, type Order } from '../daemon/claims/claim.js';
import type { Receipt } from '../service/ethereum/chain-queries.js';
import {
  accountOf,
  isPending,
  type TrackedTransaction,
  type TransactionHead,
  transactionsOf,
} from '../service/ethereum/transaction-store.js';
import { paymentRecord } from '../storage/audit/payment-record.js';
import { describePayment, peerRequests, trackedOf } from './describe.js';
import type { Jobs } from './jobs.js';
import { readMined } from './mined.js';
import { nodeOf, type PaymentParts, waitsForText } from './parts.js';

/** The pause before a check is repeated that the node has not answered. */
const RETRY_MILLIS = 15_000;

/** For this long after it was signed, a transaction is sent without asking the holders about a stop. */
const NEW_MILLIS = 2_000;

export type EndListener = (payment: Payment, owner: string | undefined) => void;

export const nameOfHead = ({ key, path = '', paymentId }: TransactionHead): string =>
  nameOf({ key, path, id: paymentId! });

export class Tracker {
  readonly listeners: EndListener[] = [];
  /** Called when a transaction has used the nonce of a payment. */
  nonceUsed: (name: string) => void = () => {};
  /** Called when a check has found that no transaction has used the nonce of a payment. */
  unmined: (order: Order) => void = () => {};
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  /** The latest check of each payment that is being checked. Checks of one payment take turns. */
  readonly #checks = new Map<string, Promise<string | undefined>>();
  /** The payments to check again, each with whether its block may be final. */
  readonly #retries = new Map<string, boolean>();

  constructor(parts: PaymentParts, jobs: Jobs) {
    this.#parts = parts;
    this.#jobs = jobs;
  }

  /** Begins to follow the outbox. It also makes the checks that a crash may have cut off. */
  resume(): void {
    const { service, claims, warn } = this.#parts;
    const store = transactionsOf(service.context);
    store.paymentChanged = ({ head, receipt }, before) => {
      this.#stopIfClientRemoved(head);
      if (head.block !== before.block || head.replacedBy !== before.replacedBy || head.final !== before.final)
        this.#checkUntilAnswered(nameOfHead(head), head.final === true, receipt);
    };
    for (const { head } of store.all) {
      if (head.paymentId === undefined) continue;
      this.#stopIfClientRemoved(head);
      const { mined, reported } = claims.store.progressOf(nameOfHead(head)) ?? {};
      const isCurrent =
        mined?.block === head.block && (!head.final || mined?.final) && reported === (mined?.state ?? 'sent');
      if (!isCurrent) this.#checkUntilAnswered(nameOfHead(head), head.final === true);
    }
    claims.store.watchers.add((_, claim) => {
      this.#jobs.news.changed();
      const binding = claim.isChosen && boundOf(claim);
      if (!binding || (binding.revision === 0 && !binding.stops)) return;
      const tracked = trackedOf(this.#parts, claim.order, binding.nonce);
      if (tracked === undefined) return;
      // A peer may have stopped or replaced the transaction. This party must not go on sending it. A stopped
      // transaction can be that of a removed client, who does not own its replacement.
      if (binding.stops) this.#stopInOutbox(claim);
      else this.send(claim, tracked.head.stopped ? '' : tracked.head.owner).catch(warn);
    });
  }

  /**
   * Hands the transaction of a chosen claim to the outbox. Unless `isOwn` says that this party has just had
   * it signed, it is checked first.
   */
  async send(claim: Claim, owner: string, isOwn = false, predecessors?: string[]): Promise<void> {
    const { claims, transactions } = this.#parts;
    const { id: paymentId, chain, from, key, path } = claim.order;
    const { nonce, transaction, request, stops } = boundOf(claim)!;
    const tracked = trackedOf(this.#parts, claim.order, nonce)?.head;
    const isKnown = isOwn || tracked?.hash === (await transactionHash(transaction));
    if (isKnown && stops && tracked?.stopped) return;
    if (!isKnown && (await claims.prove(claim)) === undefined) return;
    await transactions.send(
      {
        owner,
        chain,
        from,
        key,
        path: path || undefined,
        nonce: String(nonce),
        request,
        paymentId,
        predecessors,
      },
      transaction,
      isOwn,
    );
    this.#stopInOutbox(claims.store.get(nameOf(claim.order)));
  }

  /**
   * Keeps all holders from sending the transaction of a chosen claim. That needs no signature, so it works
   * while the key is frozen. Resolves to the holders that a majority lacks. A cancellation is never stopped.
   */
  async stop(name: string): Promise<readonly PartyName[]> {
    const { claims } = this.#parts;
    const known = claims.store.get(name);
    // A stop must have a higher number than the earlier ones, of which this party may have missed some.
    if (known !== undefined) await claims.read([known.order]);
    for (let marked: string | undefined; ; ) {
      const claim = claims.store.get(name);
      const binding = claim?.isChosen && boundOf(claim);
      if (!binding || binding.transaction === marked) return [];
      const proven = await claims.prove(claim);
      if (claims.store.get(name) !== claim) continue;
      if (proven?.isCancellation !== false) return [];
      claims.replace(claim, { ...binding, stops: (binding.stops ?? 0) + 1 });
      marked = binding.transaction;
      // A holder answers this only after it has stored the stop. The answers may also show a later speed-up.
      const { missing } = await claims.read([claim.order]);
      if (missing.length > 0) return missing;
    }
  }

  /**
   * Says why the outbox must not send a payment's transaction at the moment. This party may have missed a
   * stop or a replacement, of which any majority of the holders knows.
   */
  async obstacleTo(tracked: TrackedTransaction): Promise<string | undefined> {
    const { head, arrived } = tracked;
    const { claims, service } = this.#parts;
    const isNew = service.context.clock.millis() < arrived + NEW_MILLIS;
    const payment = { key: head.key, path: head.path ?? '', id: head.paymentId! };
    const { missing = [] } = isNew ? {} : await claims.read([payment]);
    const claim = claims.store.get(nameOfHead(head));
    this.#stopInOutbox(claim);
    if (missing.length > 0) return waitsForText(missing);
    const binding = boundOf(claim);
    if (!binding?.revision || (await transactionHash(binding.transaction)) === head.hash) return undefined;
    if (isPending(tracked)) transactionsOf(service.context).stop(tracked);
    await this.send(claim!, head.owner);
    return 'its transaction is being replaced';
  }

  #stopInOutbox(claim: Claim | undefined): void {
    const binding = boundOf(claim);
    if (!binding?.stops) return;
    const store = transactionsOf(this.#parts.service.context);
    for (const each of store.withNonce(accountOf(claim!.order), BigInt(binding.nonce)))
      if (each.head.paymentId === claim!.order.id && isPending(each) && !each.head.stopped) store.stop(each);
  }

  /** The outbox stops the transactions of a removed client. The other holders must not send them either. */
  #stopIfClientRemoved(head: TransactionHead): void {
    const { service, claims, warn } = this.#parts;
    if (!head.stopped || !isPending({ head }) || head.owner === '' || service.clients.withId(head.owner))
      return;
    const stop = async (name: string): Promise<void> => {
      const binding = boundOf(claims.store.get(name));
      if (binding && !binding.stops && (await transactionHash(binding.transaction)) === head.hash)
        await this.stop(name);
    };
    stop(nameOfHead(head)).catch(warn);
  }

  /** Sends a peer's transaction that others wait for. Its party may have failed before it could send it. */
  async continueAt(account: KeyAccount, nonce: number): Promise<void> {
    const { claims } = this.#parts;
    const found = claims.holderOf(account, nonce);
    const binding = boundOf(found);
    if (found === undefined || binding?.nonce !== nonce || binding.stops) return;
    const name = nameOf(found.order);
    if (this.#jobs.get(name) !== undefined || trackedOf(this.#parts, found.order, nonce) !== undefined)
      return;
    if ((await claims.prove(found)) === undefined) return;
    await claims.decide([{ order: found.order, binding }]);
    const claim = claims.store.get(name);
    if (claim?.isChosen && boundOf(claim) !== undefined) await this.send(claim, '');
  }

  /**
   * Asks the node about a payment, and stores and reports the result. Resolves to a remark if the node has
   * given no result.
   */
  check(name: string, asksFinal: boolean, fresh?: Receipt): Promise<string | undefined> {
    // A receipt is no longer fresh after the wait for another check.
    const run = (): Promise<string | undefined> => this.#check(name, asksFinal);
    const check = (this.#checks.get(name)?.then(run, run) ?? this.#check(name, asksFinal, fresh)).finally(
      () => {
        if (this.#checks.get(name) === check) this.#checks.delete(name);
      },
    );
    this.#checks.set(name, check);
    return check;
  }

  /** Writes the payment's state to the audit log, and tells the listeners of an end, unless that is done. */
  async report(name: string): Promise<void> {
    const { claims } = this.#parts;
    const [claim, progress] = [claims.store.get(name), claims.store.progressOf(name)];
    if (progress?.owner === undefined || chosenOf(claim) === undefined) return;
    const payment = await this.#describe(claim!);
    const { reported, mined } = claims.store.progressOf(name) ?? {};
    if (reported === payment.state || mined?.state !== progress.mined?.state) return;
    this.#record(claim!, payment);
    if (hasEnded(payment.state))
      for (const listener of this.listeners) listener(payment, progress.owner || undefined);
    claims.store.setProgress(name, { reported: payment.state });
  }

  #describe(claim: Claim): Promise<Payment> {
    return describePayment(this.#parts, { claim, job: undefined, peerRequestOf: peerRequests(this.#parts) });
  }

  #record(claim: Claim, payment: Payment): void {
    const request = boundOf(claim)?.firstRequest ?? payment.request;
    this.#parts.service.context.record(paymentRecord({ ...payment, request }));
  }

  async #check(name: string, asksFinal: boolean, fresh?: Receipt): Promise<string | undefined> {
    const { claims, answers } = this.#parts;
    const claim = claims.store.get(name);
    const binding = claim?.isChosen && boundOf(claim);
    if (claim === undefined || !binding) return undefined;
    const before = claims.store.progressOf(name)?.mined;
    if (!before?.final) {
      const original =
        binding.revision === 0 ? trackedOf(this.#parts, claim.order, binding.nonce)?.head.hash : undefined;
      let read: Awaited<ReturnType<typeof readMined>>;
      try {
        read = await readMined(nodeOf(this.#parts, claim.order.chain), claim.order, binding, {
          original,
          asksFinal,
          fresh,
        });
      } catch (cause) {
        const { code, message } = asMpcError(cause);
        if (code === 'BUG') throw cause;
        answers.set(accountOf(claim.order), 'down');
        return `it may be mined already, but ${message}`;
      }
      if (typeof read === 'number') answers.set(accountOf(claim.order), read);
      else answers.delete(accountOf(claim.order));
      if (read === 'unknown') return 'its nonce is used, and the node does not say by which transaction';
      const mined = typeof read === 'number' ? undefined : read;
      if (JSON.stringify(mined) !== JSON.stringify(before)) claims.store.setProgress(name, { mined });
      if (mined === undefined) this.unmined(claim.order);
      else this.nonceUsed(name);
      // The payment's own party may be lost. This party does not follow the payment, so it records only an
      // outcome that cannot change.
      if (mined?.final && claims.store.progressOf(name)?.owner === undefined)
        this.#record(claim, await this.#describe(claim));
    }
    await this.report(name);
    this.#jobs.news.changed();
    return undefined;
  }

  #checkUntilAnswered(name: string, asksFinal: boolean, fresh?: Receipt): void {
    const { service, claims, warn } = this.#parts;
    const { clock, signal } = service.context;
    // The outbox and this check may have met nodes that are not equally far.
    const isBehindOutbox = (): boolean => {
      const [claim, mined] = [claims.store.get(name), claims.store.progressOf(name)?.mined];
      const head = claim && trackedOf(this.#parts, claim.order, boundOf(claim)?.nonce ?? -1)?.head;
      return head !== undefined && !mined?.final && (head.block !== mined?.block || head.final === true);
    };
    const again = (): void => {
      if (signal.aborted) return;
      if (this.#retries.size === 0)
        clock.after(RETRY_MILLIS, () => {
          const due = [...this.#retries];
          this.#retries.clear();
          if (!signal.aborted) for (const each of due) this.#checkUntilAnswered(...each);
        });
      this.#retries.set(name, asksFinal || this.#retries.get(name) === true);
    };
    this.check(name, asksFinal, fresh)
      .then(() => isBehindOutbox() && again())
      .catch((cause: unknown) => {
        warn(cause);
        again();
      });
  }
}
