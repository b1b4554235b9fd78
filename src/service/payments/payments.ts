/**
 * This folder makes payments on Ethereum and its chains: each id is paid at most once, at whichever parties
 * it is submitted (docs/develop/payments.md). Payments are signed by ordinary durable requests, and sent by
 * the outbox of `../ethereum`. The holders of the key agree on each id through daemon/claims.
 *
 * - This file has the commands. `payer.ts` checks the caller's permissions, and `describe.ts` builds answers.
 * - `submission.ts` checks new payments, with `orders.ts` and `funds.ts`, and `jobs.ts` stores them.
 * - `queue.ts` takes them to a chosen binding, with `nonce-line.ts`.
 * - `job-requests.ts` has them signed, with `plan.ts`, `drafts.ts` and `signing.ts`.
 * - `tracker.ts` then follows them on the chain, with `mined.ts`. `replacements.ts` speeds them up.
 * - `orphans.ts` looks after the payments of parties that are gone.
 * - `lookup.ts` brings a payment up to date for a caller.
 */
import { toHex } from '../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import { hasEnded, type Payment } from '../../core/payment.js';
import type { KeyAccount } from '../../daemon/claims/claim.js';
import { boundOf, nameOf, type Order } from '../../daemon/claims/claim.js';
import { storedName } from '../../party/choose-key.js';
import type { ClientsContext } from '../clients/session.js';
import { accountOf, isPending, transactionsOf } from '../ethereum/transaction-store.js';
import { Transactions } from '../ethereum/transactions.js';
import type { User } from '../parts.js';
import type { PaymentCommand, PaymentParams, PaymentResult } from '../payment-schemas.js';
import { checksummed } from './describe.js';
import { balancesOf } from './funds.js';
import { type Job, Jobs } from './jobs.js';
import { Lookup } from './lookup.js';
import { Orphans } from './orphans.js';
import { type ChainNodes, idText, type PaymentParts, waitsForText } from './parts.js';
import { Payer } from './payer.js';
import { Queue, TAKEOVER_MILLIS } from './queue.js';
import { type ReplacementKind, Replacements } from './replacements.js';
import { requestOf } from './signing.js';
import { type NewOrder, Submission } from './submission.js';
import { type EndListener, nameOfHead, Tracker } from './tracker.js';

export type { ChainNodes };

/** How long a call waits for the first outcome of its work, such as the holders' promises. */
const ANSWER_MILLIS = 8_000;

/** How long a speed-up or a cancellation waits for its request, in case no approver is needed. */
const SIGNING_MILLIS = 2_000;

/** The maximum number of payments of one client, or of the operator, that have not been sent. */
export const MAX_WAITING = 5_000;

export interface PaymentsOptions {
  readonly context: ClientsContext;
  readonly nodes: ChainNodes;
  /** The maximum number of open transactions of one client and account, for JSON-RPC. */
  readonly most?: number | undefined;
  readonly warn: (error: MpcError) => void;
}

type Handlers = {
  readonly [N in PaymentCommand]: (
    params: PaymentParams<N>,
    payer: Payer,
    user: User,
  ) => Promise<PaymentResult<N>>;
};

export class Payments {
  readonly transactions: Transactions;
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #tracker: Tracker;
  readonly #replacements: Replacements;
  readonly #lookup: Lookup;
  /** The queue of each account and chain that has jobs. */
  readonly #queues = new Map<string, Queue>();

  constructor({ context, nodes, most = 1_000, warn: log }: PaymentsOptions) {
    const { service } = context;
    const { claims } = service.daemon;
    const warn = (cause: unknown): void => void (service.context.signal.aborted || log(asMpcError(cause)));
    this.transactions = new Transactions({
      ...{ context, most, warn: log },
      nodeOf: (chain) => nodes.of(chain),
      isReserved: (account, nonce) => this.#isReserved(account, nonce),
      blocked: (account, nonce) => void this.#tracker.continueAt(account, nonce).catch(warn),
      obstacleTo: (tracked) => this.#tracker.obstacleTo(tracked),
    });
    this.#parts = { service, claims, nodes, warn, transactions: this.transactions, answers: new Map() };
    this.#jobs = new Jobs(service.context);
    this.#tracker = new Tracker(this.#parts, this.#jobs);
    this.#replacements = new Replacements(this.#parts, this.#tracker, this.#jobs.news);
    this.#lookup = new Lookup(this.#parts, this.#jobs, this.#tracker);
    claims.isLeading = (name) => {
      const job = this.#jobs.get(name);
      if (job === undefined || this.#queues.get(queueNameOf(job.order))?.hasLostNode) return false;
      return job.stored.isParked ? !job.stored.isWithdrawn : job.stored.nonce !== undefined;
    };
    claims.rejected = (payment, from, reason) => this.#closeForPeer(nameOf(payment), from, reason);
    service.daemon.initiator.holdWhile(({ content, facts }) => {
      const { payment, path = [] } = (content.operation === 'sign' && content.items[0]) || {};
      const name = payment && nameOf({ key: facts.key!, path: path.join('/'), id: payment.id });
      return name !== undefined && this.#jobs.get(name)?.isNext === false;
    });
    service.usePayments({
      run: (name, params, user) => this.#handlers[name](params, new Payer(service, user), user),
      cancelFor: (request, user) => this.#cancelFor(request, user),
    });
  }

  /**
   * Registers a listener for each payment that was submitted at this party and has ended. `owner` is the
   * access key id of its client. After a crash, a listener may be called again for the same end.
   */
  onEnd(listener: EndListener): void {
    this.#tracker.listeners.push(listener);
  }

  /** Continues the stored transactions and payments. Call it after the durable requests are resumed. */
  resume(): void {
    const { service, claims } = this.#parts;
    this.#tracker.resume();
    for (const job of this.#jobs.all) {
      job.isPlaced = true;
      this.#queueOf(job.order).add(job);
    }
    this.transactions.resume();
    this.#replacements.resume();
    new Orphans(this.#parts, this.#jobs, this.#tracker).resume();
    service.daemon.durable.onEnd(({ facts, key }) => {
      for (const [name, queue] of facts.isPayment ? this.#queues : [])
        if (name.startsWith(key!)) queue.wake();
    });
    claims.store.watchers.add((_, claim) => {
      const { order, promised, isChosen, isAbandoned } = claim;
      if (isChosen || promised.party !== service.context.self) this.#queues.get(queueNameOf(order))?.wake();
      // The payment has ended without using its nonce, for which a transaction of JSON-RPC may be waiting.
      if (isAbandoned || (isChosen && boundOf(claim) === undefined))
        this.transactions.closeGap(order).catch(this.#parts.warn);
    });
  }

  readonly #handlers: Handlers = {
    pay: async (params, payer, user) => ({
      ...this.#head('payments'),
      payments: await this.#pay(params, payer, user),
    }),
    'pay-dry-run': async (params, payer, user) => {
      const submission = await this.#submissionOf(params, payer);
      await submission.check(() => {}, true);
      const known = await this.#lookup.describeAll(submission.known.map(nameOf), user.signal);
      return { ...this.#head('pay-dry-run'), known, requests: await submission.describeRequests(user) };
    },
    payment: async ({ wait = 0, while: state, ...params }, payer, { signal }) => {
      const name = await this.#lookup.find(params, payer);
      const isAwaited = (payment: Payment): boolean =>
        state === undefined ? hasEnded(payment.state) : payment.state !== state;
      return { ...this.#head('payment'), payment: await this.#lookup.until(name, isAwaited, wait, signal) };
    },
    payments: async (params, payer, { signal }) => ({
      ...this.#head('payments'),
      ...(await this.#lookup.list(params, payer, signal)),
    }),
    'speed-up-payment': (params, payer, user) => this.#replace('speed-up', params, payer, user),
    'cancel-payment': (params, payer, user) => this.#replace('cancel', params, payer, user),
    balances: async (params, payer) => {
      const account = await payer.account(params);
      const { key, path, from } = account;
      const names = {
        key,
        keyName: storedName(this.#parts.service.context.store, key),
        path: path || undefined,
      };
      return {
        ...this.#head('balances'),
        ...names,
        address: await checksummed(from),
        balances: await balancesOf(this.#parts, account),
      };
    },
  };

  #head<E extends string>(event: E): { readonly event: E; readonly party: string } {
    return { event, party: this.#parts.service.context.self };
  }

  async #submissionOf(params: PaymentParams<'pay'>, payer: Payer): Promise<Submission> {
    return new Submission(this.#parts, this.#jobs, payer, await payer.account(params), params.payments);
  }

  async #pay(params: PaymentParams<'pay'>, payer: Payer, { signal }: User): Promise<Payment[]> {
    const { claims, service } = this.#parts;
    const submission = await this.#submissionOf(params, payer);
    const call = toHex(service.context.random(8));
    const jobs = await submission.check(() => {
      const { fresh, known } = submission;
      if (
        fresh.length > 0 &&
        this.#jobs.all.filter(({ stored }) => stored.owner === payer.owner).length + fresh.length >
          MAX_WAITING
      )
        throw new MpcError(
          'UNREACHABLE',
          `the caller would have more than ${MAX_WAITING} payments that wait`,
          {
            hint: 'repeat the call when some have been sent, or cancel some',
          },
        );
      const open = known.filter((order) => !claims.store.get(nameOf(order))?.isChosen);
      return [
        ...fresh.map((each) => this.#jobOf(each, payer, call)),
        ...open.map((order) => this.#jobOf({ order }, payer, call)),
      ];
    });
    await this.#lookup.news(() => jobs.every(({ isPlaced }) => isPlaced), ANSWER_MILLIS, signal);
    const refused = jobs.find(({ error }) => error !== undefined);
    if (refused !== undefined && submission.names.length === 1) throw refused.error;
    const payments = await this.#lookup.describeAll(submission.names, signal);
    for (const [at, name] of submission.names.entries()) {
      const claim = claims.store.get(name);
      if (payments[at]!.state !== 'sent' || claim === undefined || jobs.some((job) => job.name === name))
        continue;
      // The party that has sent the transaction may be gone. This caller also wants to hear of the end.
      claims.store.setProgress(name, { owner: claims.store.progressOf(name)?.owner ?? payer.owner });
      await this.#tracker.send(claim, payer.owner);
    }
    // Another call has taken this id for another order since the checks. The other payments go on.
    if (refused !== undefined)
      throw new MpcError(
        'DISAGREEMENT',
        `the other payments of the call go on, but ${refused.error!.message}`,
        refused.error,
      );
    return payments;
  }

  /** Returns the job for an order, and creates it if there is none. */
  #jobOf(
    { order, gas, quote }: Partial<NewOrder> & Pick<NewOrder, 'order'>,
    payer: Payer,
    call: string,
  ): Job {
    const since = this.#parts.service.context.clock.now().getTime();
    const job =
      this.#jobs.get(nameOf(order)) ??
      this.#jobs.add({ order, owner: payer.owner, by: payer.by, since, call, gas: gas?.toString() });
    if (job.stored.isForPeer) this.#jobs.change(job, { owner: payer.owner, isForPeer: undefined });
    if (job.stored.isWithdrawn) this.#jobs.change(job, { isWithdrawn: undefined });
    // A caller that repeats a payment does not wait for an absent peer to come back.
    [job.pausedUntil, job.followedAt, job.quote] = [0, undefined, quote];
    this.#queueOf(order).add(job);
    return job;
  }

  async #replace(
    kind: ReplacementKind,
    params: PaymentParams<'cancel-payment'>,
    payer: Payer,
    { signal }: User,
  ): Promise<PaymentResult<'payment'>> {
    const { claims } = this.#parts;
    const name = await this.#lookup.find(params, payer);
    const answer = (payment: Payment): PaymentResult<'payment'> => ({ ...this.#head('payment'), payment });
    let payment = await this.#lookup.current(name);
    payer.checkMayChange(payment);
    if (kind === 'cancel' && payment.state === 'waiting') {
      payment = await this.#close(name, payer, signal);
      if (payment.state === 'waiting') return answer(payment);
    }
    if (kind === 'cancel' && payment.state === 'failed') return answer(payment);
    const claim = claims.store.get(name);
    if (payment.state !== 'sent' || payment.block !== undefined || boundOf(claim) === undefined) {
      const isEarly = payment.state === 'waiting';
      const state = isEarly
        ? `has not been sent: it ${payment.reason}`
        : `is not waiting to be mined: ${payment.state === 'sent' ? payment.reason : `it is ${payment.state}`}`;
      if (kind === 'cancel' && payment.state === 'sent') return answer(payment);
      throw new MpcError('USAGE', `the payment ${idText(payment.id)} ${state}`, {
        hint: isEarly ? 'only a sent payment can be sped up' : 'it is too late to change it',
      });
    }
    claims.store.setProgress(name, { owner: claims.store.progressOf(name)?.owner ?? payer.owner });
    const missing = kind === 'cancel' ? await this.#replacements.stop(name) : [];
    if (missing.length > 0)
      throw new MpcError('UNREACHABLE', stoppedText([payment.id], missing), {
        hint: 'cancel it again when they are back',
        culprits: missing,
      });
    await this.#replacements.ask(claim!, kind, payer).catch((cause: unknown) => {
      const { code, message } = asMpcError(cause);
      if (kind !== 'cancel' || !boundOf(claims.store.get(name))?.stops || code === 'BUG') throw cause;
      const text = `${stoppedText([payment.id], [])}, and it cannot be cancelled on the chain for now: ${message}`;
      throw new MpcError(code, text, {
        hint: 'cancel it again when that has changed; until then it holds up later payments',
      });
    });
    return answer(
      await this.#lookup.until(
        name,
        ({ replacement }) => replacement?.state !== 'waiting',
        SIGNING_MILLIS,
        signal,
      ),
    );
  }

  /** Makes a waiting payment fail, unless it turns out to be sent. Returns its new state. */
  #close(name: string, payer: Payer, signal: AbortSignal): Promise<Payment> {
    const { claims, service } = this.#parts;
    const order = this.#jobs.get(name)?.order ?? claims.store.get(name)!.order;
    const job = this.#jobOf({ order }, payer, '');
    const who =
      payer.by ??
      (payer.client ? `the client ${payer.client.name}` : `the operator of ${service.context.self}`);
    this.#jobs.change(job, { closing: job.stored.closing ?? `${who} has cancelled it`, isCancelled: true });
    return this.#lookup.until(name, ({ state }) => state !== 'waiting', ANSWER_MILLIS, signal);
  }

  /**
   * Closes a payment whose request at the peer `from` an approver has rejected. That peer does so itself if
   * it is running, and still leads the payment. Otherwise a repeated call would ask the other approvers
   * again.
   */
  #closeForPeer(name: string, from: PartyName, closing: string): void {
    const { claims, service } = this.#parts;
    const { clock, isUp } = service.context;
    const claim = claims.store.get(name);
    if (claim === undefined || claim.isChosen || claims.copies.holdersOf(claim.order.key).length === 0)
      return;
    const { order, promised } = claim;
    const job =
      this.#jobs.get(name) ??
      this.#jobs.add({ order, owner: '', since: clock.now().getTime(), call: '', isForPeer: true });
    this.#jobs.change(job, { closing, isCancelled: true });
    job.pausedUntil = promised.party === from && isUp(from) ? clock.millis() + TAKEOVER_MILLIS : 0;
    [job.reason, job.followedAt] = [`is about to fail: ${closing}`, undefined];
    this.#queueOf(order).add(job);
  }

  /** See {@link PaymentCommands.cancelFor}. */
  async #cancelFor(request: string, user: User): Promise<boolean> {
    const parts = this.#parts;
    if (!parts.service.daemon.durable.find(request)?.facts.isPayment) return false;
    const payer = new Payer(parts.service, user);
    const jobs = this.#jobs.all.filter(
      ({ stored: { signing, predecessors } }) =>
        predecessors?.includes(request) || (signing && requestOf(parts, signing) === request),
    );
    const closed = await Promise.all(jobs.map(({ name }) => this.#close(name, payer, user.signal)));
    const sent = transactionsOf(parts.service.context).all.filter(
      ({ head }) =>
        head.paymentId !== undefined && (head.request === request || head.predecessors?.includes(request)),
    );
    const unmined = sent.filter(isPending);
    const stops = unmined.map(({ head }) => this.#replacements.stop(nameOfHead(head)));
    const missing = [...new Set((await Promise.all(stops)).flat())];
    const stopped = unmined.filter(({ head }) => boundOf(parts.claims.store.get(nameOfHead(head)))?.stops);
    if (stopped.length > 0)
      throw new MpcError(
        'USAGE',
        `the cancellation is too late: ${stoppedText(
          stopped.map(({ head }) => head.paymentId!),
          missing,
        )}`,
        {
          hint: 'to keep a payment from being mined: ecdsa-mpc payments cancel ID',
        },
      );
    const other = sent[0]?.head.paymentId ?? closed.find(({ state }) => state !== 'failed')?.id;
    if (other !== undefined)
      throw new MpcError('USAGE', `the cancellation has not ended the payment ${idText(other)}`, {
        hint: 'look at it before you pay again: ecdsa-mpc payments ID',
      });
    return closed.length > 0;
  }

  #queueOf(order: Order): Queue {
    const name = queueNameOf(order);
    const { key, path, from, chain } = order;
    const queue =
      this.#queues.get(name) ??
      new Queue(this.#parts, this.#jobs, this.#tracker, { key, path, from, chain }, () =>
        this.#queues.delete(name),
      );
    this.#queues.set(name, queue);
    return queue;
  }

  #isReserved(account: KeyAccount, nonce: number): boolean {
    const { claims } = this.#parts;
    if (claims.holderOf(account, nonce) !== undefined) return true;
    // Once a binding is chosen, only that counts, although the job lasts until its queue's next round.
    const job = this.#jobs.withNonce(account, nonce);
    return job !== undefined && !claims.store.get(job.name)?.isChosen;
  }
}

function stoppedText(ids: readonly string[], missing: readonly string[]): string {
  const what = ids.length === 1 ? `the payment ${idText(ids[0]!)}` : `${ids.length} payments`;
  const who = missing.length === 0 ? 'no party sends' : `this party no longer sends`;
  const more = missing.length === 0 ? ' any more' : ` (the stop ${waitsForText(missing)})`;
  return `${who} ${what}${more}, but a node may have ${ids.length === 1 ? 'it' : 'them'}`;
}

const queueNameOf = (account: KeyAccount): string => `${account.key} ${accountOf(account)}`;
