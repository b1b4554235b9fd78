/**
 * The transactions that clients order by their fields. Tools give up while people decide, and call again. So equal calls of a client
 * are one order until a caller has been told its end, and nonce, gas and fees are filled once. An order goes on without its callers,
 * also after a restart: it is in the journal before its lasting request is made.
 */
import { createHash, randomUUID } from 'node:crypto';
import { transactionHash, unsignedTransaction, withNonce } from '../../content/ethereum/unsigned.js';
import { Semaphore } from '../../core/condition.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { INTERNAL } from '../clients/client-errors.js';
import { REMEMBERED_MILLIS } from '../clients/requests.js';
import { ClientSession, type ClientsContext } from '../clients/session.js';
import { notKept } from '../lasting.js';
import { successorKey, turnToEnd } from '../successors.js';
import type { Account } from './accounts.js';
import { broadcast } from './broadcast.js';
import type { ChainNode } from './chain-node.js';
import { feesOf, gasOf, nodeFor, type TransactionOrder } from './fill.js';
import { checkUnused, freeNonce, giveHeadStart } from './nonces.js';
import { RequestError, signedBy, signingOrder, stillOpen } from './signing.js';
import {
  accountOf,
  type Head,
  isOpen,
  type OrderedTransaction,
  TransactionStore,
} from './transaction-store.js';

/** After any error forge repeats a call four times within ten seconds. People are not to be asked each time. */
const ECHO_MILLIS = 15_000;

export interface TransactionsOptions {
  readonly context: ClientsContext;
  readonly nodeOf: (chain: number) => ChainNode | undefined;
  /** Most open orders of one client for one account. */
  readonly most: number;
  /** Told when a signed transaction does not reach its node, and of faults of this program. There may be no caller to tell. */
  readonly warn: (error: MpcError) => void;
}

/** One who waits for the end of an order. */
export interface Caller {
  readonly session: ClientSession;
  /** Ends the waiting, and not the order. */
  readonly signal: AbortSignal;
  /** Has `act` called when the answer leaves for a caller that is still there. */
  readonly whenTold: (act: () => void) => void;
}

export class Transactions {
  readonly #options: TransactionsOptions;
  readonly #service: ClientsContext['service'];
  readonly #store: TransactionStore;
  /** By name: orders whose request is not made yet. */
  readonly #beginning = new Map<string, Promise<OrderedTransaction>>();
  /** By account: one at a time chooses a nonce. */
  readonly #turns = new Map<string, Semaphore>();

  /** Takes up the orders that the journal has. */
  constructor(options: TransactionsOptions) {
    this.#options = options;
    this.#service = options.context.service;
    this.#store = new TransactionStore(this.#service.context);
    for (const ordered of this.#store.open) {
      const { owner, idempotencyKey } = ordered.head;
      ordered.request = this.#service.daemon.lasting.repeated(owner, { idempotencyKey })?.id ?? '';
      if (ordered.request === '') this.#store.remove(ordered);
      else this.#follow(ordered);
    }
  }

  /** The signed transaction, or with `sends` its hash once the node has it. Throws {@link RequestError} once there is a request. */
  async order(caller: Caller, account: Account, order: TransactionOrder, sends: boolean): Promise<string> {
    const { accessKeyId: owner } = caller.session.client;
    const [from, { key, path }, { chain }] = [account.address.toLowerCase(), account, order];
    const text = JSON.stringify([owner, from, sends, order], (_, value) =>
      typeof value === 'bigint' ? String(value) : value,
    );
    const name = createHash('sha256').update(text.toLowerCase()).digest('hex');
    let same = this.#beginning.get(name) ?? this.#answering(name);
    if (same === undefined) {
      same = this.#begin({ owner, name, chain, from, key, path, sends }, order).finally(() =>
        this.#beginning.delete(name),
      );
      this.#beginning.set(name, same);
    }
    return await this.#endOf(await same, caller);
  }

  /** The earlier order that answers an equal call. */
  #answering(name: string): OrderedTransaction | undefined {
    const ordered = this.#store.named(name);
    if (ordered?.head.ended === undefined) return ordered;
    const { ended, told, nonceIs } = ordered.head;
    // Two equal calls without a nonce, one after the other, are two payments.
    const until =
      told === undefined ? ended + REMEMBERED_MILLIS : nonceIs === 'given' ? told + ECHO_MILLIS : undefined;
    if (until === undefined || this.#now >= until) return undefined;
    const body = this.#store.bodyOf(ordered);
    return body === undefined || ('error' in body && body.isByRules) ? undefined : ordered;
  }

  async #endOf(ordered: OrderedTransaction, { signal, whenTold }: Caller): Promise<string> {
    const { trouble } = ordered;
    await ordered.news.until(() => !isOpen(ordered) || ordered.trouble !== trouble, signal).catch(() => {});
    if (isOpen(ordered)) throw ordered.trouble ?? stillOpen(ordered.request);
    await this.#service.context.synced();
    whenTold(() => {
      if (ordered.head.told === undefined) this.#store.change(ordered, { told: this.#now });
    });
    const body = this.#store.bodyOf(ordered);
    if (body === undefined || 'message' in body) throw notKept();
    if ('error' in body) throw new RequestError(body.request, body.error);
    return body.result;
  }

  async #begin(
    asked: Pick<Head, 'owner' | 'name' | 'chain' | 'from' | 'key' | 'path' | 'sends'>,
    order: TransactionOrder,
  ): Promise<OrderedTransaction> {
    const { clock, signal } = this.#service.context;
    const { owner, chain, from, sends } = asked;
    const { nodeOf, most } = this.#options;
    const [node, account] = [nodeOf(chain), accountOf(asked)];
    using _turn = await this.#turnOf(account);
    const all = this.#store.of(account);
    if (all.filter((each) => isOpen(each) && each.head.owner === owner).length >= most)
      throw new MpcError('UNREACHABLE', `the client has ${most} open transactions of this account`, {
        hint: 'ask again when some have ended, or cancel some',
      });
    if (order.nonce === undefined) await giveHeadStart(all, clock, signal);
    else if (sends) await checkUnused(nodeFor('nonce', node), from, order.nonce);
    const [nonce, gas, fees] = await Promise.all([
      order.nonce ?? freeNonce(nodeFor('nonce', node), from, all, clock),
      gasOf(order, from, node),
      feesOf(order, node),
    ]);
    const message = await unsignedTransaction({ ...order, nonce, gas, fees });
    // A delegation of the sender fits only one nonce of its transaction.
    const nonceIs = order.nonce !== undefined ? 'given' : order.type === 4 ? 'filled' : 'movable';
    const ordered = this.#store.add(
      {
        ...asked,
        nonce: String(nonce),
        nonceIs,
        idempotencyKey: `json-rpc-${randomUUID()}`,
        since: this.#now,
      },
      message,
    );
    try {
      await this.#ask(ordered, message);
    } catch (error) {
      this.#store.remove(ordered);
      throw error;
    }
    this.#follow(ordered);
    return ordered;
  }

  async #ask(ordered: OrderedTransaction, message: Uint8Array, timeout?: number): Promise<void> {
    const { owner, idempotencyKey, key, path } = ordered.head;
    const order = {
      ...signingOrder({ key, path }, 'ethereum', message),
      idempotencyKey,
      detach: true,
      timeout,
    };
    ordered.request = (await this.#sessionOf(owner).ask('sign', order)).id;
  }

  /** Brings an order to its end, unless the daemon ends first. */
  #follow(ordered: OrderedTransaction): void {
    const { signal } = this.#service.context;
    void this.#carryOut(ordered)
      .catch((cause: unknown) => (signal.aborted ? undefined : this.#fail(ordered, asMpcError(cause))))
      .catch((cause: unknown) => signal.aborted || this.#options.warn(asMpcError(cause)));
  }

  async #carryOut(ordered: OrderedTransaction): Promise<void> {
    const { nodeOf, warn } = this.#options;
    const signed = await this.#signed(ordered);
    const hash = await transactionHash(signed);
    const { request, head } = ordered;
    if (head.sends)
      await broadcast(
        nodeOf(head.chain),
        { request, signed, hash, nonce: head.nonce },
        this.#service.context,
        (error) => {
          if (ordered.trouble === undefined) warn(error);
          ordered.trouble = error;
          ordered.news.changed();
        },
      );
    this.#store.change(ordered, { ended: this.#now, hash }, { result: head.sends ? hash : signed });
  }

  async #signed(ordered: OrderedTransaction): Promise<string> {
    for (;;) {
      const { request } = ordered;
      const client = this.#sessionOf(ordered.head.owner).client.name;
      const signing = { request, client, kind: 'ethereum', message: this.#messageOf(ordered) } as const;
      try {
        return await signedBy(this.#service, signing, this.#service.context.signal);
      } catch (error) {
        await ordered.moving;
        if (ordered.request === request) throw error;
      }
    }
  }

  async #fail(ordered: OrderedTransaction, cause: MpcError): Promise<void> {
    const { request } = ordered;
    const lasting = this.#service.daemon.lasting.find(request);
    if (cause.code === 'BUG' || lasting?.state === 'done') this.#options.warn(cause);
    const error = {
      code: cause.code,
      message: cause.code === 'BUG' ? INTERNAL : cause.message,
      hint: cause.hint,
    };
    const isByRules = lasting?.end?.isByRules === true;
    this.#store.change(ordered, { ended: this.#now }, { request, error, isByRules });
    await this.#closeGap(ordered.head);
  }

  /** A chain takes nonces only in their order. So the open transaction with the highest nonce takes one that has become free. */
  async #closeGap(ended: Head): Promise<void> {
    const { context, daemon } = this.#service;
    const [node, account] = [this.#options.nodeOf(ended.chain), accountOf(ended)];
    using _turn = await this.#turnOf(account);
    const all = this.#store.of(account);
    const isWaiting = ({ request }: OrderedTransaction): boolean =>
      daemon.lasting.isOpen(request) && daemon.lasting.stateOf(daemon.lasting.entry(request)!) === 'waiting';
    const [last] = all
      .filter((each) => each.head.nonceIs === 'movable' && isWaiting(each))
      .sort((one, other) => Number(BigInt(other.head.nonce) - BigInt(one.head.nonce)));
    if (node === undefined || last === undefined) return;
    const nonce = await freeNonce(node, ended.from, all, context.clock);
    using _ending = await turnToEnd(this.#service, last.head.owner, last.request);
    if (nonce >= BigInt(last.head.nonce) || !isWaiting(last)) return;
    last.moving = this.#move(last, nonce);
    // The order that is moved ends with the error.
    await last.moving.catch(() => {});
  }

  /** Approvals bind the nonce, so the request is withdrawn, and made anew. Nothing is moved that may have been signed. */
  async #move(ordered: OrderedTransaction, nonce: bigint): Promise<void> {
    const { request, head } = ordered;
    const reason = `it asks again with the nonce ${nonce}, which has become free`;
    try {
      await this.#service.daemon.lasting.cancel(request, reason);
    } catch {
      return;
    }
    const message = await withNonce(this.#messageOf(ordered), nonce);
    this.#store.change(ordered, { nonce: String(nonce), idempotencyKey: successorKey(request) }, { message });
    const left = head.since + this.#service.context.settings.requestTimeoutMillis - this.#now;
    await this.#ask(ordered, message, Math.max(1, left));
  }

  async #turnOf(account: string): Promise<Disposable> {
    const turn = this.#turns.get(account) ?? new Semaphore(1);
    this.#turns.set(account, turn);
    const place = await turn.enter(this.#service.context.signal);
    return {
      [Symbol.dispose]: () => {
        place[Symbol.dispose]();
        if (turn.isUnused) this.#turns.delete(account);
      },
    };
  }

  #messageOf(ordered: OrderedTransaction): Uint8Array {
    const body = this.#store.bodyOf(ordered);
    if (body === undefined || !('message' in body)) throw notKept();
    return body.message;
  }

  #sessionOf(owner: string): ClientSession {
    const client = this.#service.clients.withId(owner);
    if (client === undefined) throw new MpcError('FORBIDDEN', 'the client of the request was removed');
    return new ClientSession(this.#options.context, client);
  }

  get #now(): number {
    return this.#service.context.clock.now().getTime();
  }
}
