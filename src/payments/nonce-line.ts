/** What has each nonce of an account, from the first that the node does not have yet. */
import { boundOf, type Order } from '../daemon/claims/claim.js';
import type { ChainNode } from '../service/ethereum/chain-node.js';
import { accountOf, holdsNonce, transactionsOf } from '../service/ethereum/transaction-store.js';
import { trackedOf } from './describe.js';
import type { Account, PaymentParts } from './parts.js';

export type ChainAccount = Account & Pick<Order, 'chain'>;

export class NonceLine {
  readonly #parts: PaymentParts;
  readonly #account: ChainAccount;
  readonly #pending: number;
  #ofPeers: ReadonlySet<number> | undefined;

  /** `pending` is the account's transaction count at the node, with the transactions that are not mined. */
  constructor(parts: PaymentParts, account: ChainAccount, pending: number) {
    this.#parts = parts;
    this.#account = account;
    this.#pending = pending;
  }

  /** Checks the peers' transactions that the node does not have yet. A forged one would leave a gap. */
  async dropForged(): Promise<void> {
    const { claims } = this.#parts;
    for (let nonce = this.#pending; ; nonce += 1) {
      const claim = claims.holderOf(this.#account, nonce);
      if (claim === undefined) return;
      const isOfPeer =
        boundOf(claim) !== undefined && trackedOf(this.#parts, claim.order, nonce) === undefined;
      if (isOfPeer) await claims.prove(claim);
    }
  }

  /**
   * Whether the payment `name` must give up its nonce. If a peer has chosen that for another transaction at
   * the same moment, the payment gives way, because it can move.
   */
  mustLeave(nonce: number, name: string): boolean {
    return this.#isLost(nonce, name) || this.#isUsedByPeer(nonce);
  }

  /** Whether a signed transaction has the nonce, other than that of the payment `except`. */
  #isLost(nonce: number, except?: string): boolean {
    const { service, claims } = this.#parts;
    const tracked = transactionsOf(service.context).withNonce(accountOf(this.#account), BigInt(nonce));
    return (
      nonce < this.#pending ||
      boundOf(claims.holderOf(this.#account, nonce, except))?.nonce === nonce ||
      tracked.some((each) => each.head.state !== undefined && holdsNonce(each))
    );
  }

  /** Returns the lowest nonce without a signed transaction. `signed` are the nonces of this party's jobs. */
  firstUnsigned(signed: ReadonlySet<number> = new Set()): number {
    let nonce = this.#pending;
    // A binding that is not chosen can still give way to a cancellation.
    const isInDoubt = (): boolean => {
      const claim = this.#parts.claims.holderOf(this.#account, nonce);
      return boundOf(claim)?.nonce === nonce && !claim!.isChosen;
    };
    while (signed.has(nonce) || (this.#isLost(nonce) && !isInDoubt())) nonce += 1;
    return nonce;
  }

  async isFree(node: ChainNode, nonce: number): Promise<boolean> {
    return (await this.firstFree(node, nonce)) === nonce;
  }

  async firstFree(node: ChainNode, lowest = this.#pending): Promise<number> {
    for (let from = lowest; ; ) {
      const nonce = Number(await this.#parts.transactions.freeNonce(node, this.#account, BigInt(from)));
      if (!this.#isOfPeer(nonce)) return nonce;
      from = nonce + 1;
    }
  }

  /** Returns how many nonces in a row are free from `first` on, up to `most`. */
  async freeFrom(node: ChainNode, first: number, most: number): Promise<number> {
    let count = 0;
    while (count < most && (await this.isFree(node, first + count))) count += 1;
    return count;
  }

  /** Whether a connected peer has an open request or a transaction with the nonce, other than a payment's. */
  #isOfPeer(nonce: number): boolean {
    this.#ofPeers ??= this.#noncesOfPeers();
    return this.#ofPeers.has(nonce) || this.#isUsedByPeer(nonce);
  }

  #isUsedByPeer(nonce: number): boolean {
    return this.#parts.claims.otherNonces.userOf(this.#account, nonce) !== undefined;
  }

  /** The nonces of connected peers' open requests, other than those for payments, which have claims. */
  #noncesOfPeers(): Set<number> {
    const { context, daemon } = this.#parts.service;
    const prefix = `${accountOf(this.#account)} `;
    const consumed = daemon.participant.list().flatMap(({ request: { from, facts, content }, valid }) => {
      const isHeeded =
        facts.key === this.#account.key && context.isUp(from) && !context.limits.ignored.includes(from);
      if (!isHeeded || content.operation !== 'sign' || content.items[0]!.payment !== undefined) return [];
      return valid?.messages.flatMap(({ consumes = [] }) => consumes) ?? [];
    });
    return new Set(
      consumed.flatMap((each) =>
        each.toLowerCase().startsWith(prefix) ? Number(each.slice(prefix.length)) : [],
      ),
    );
  }
}
