/**
 * Tells the holders of a key which nonces this party uses for transactions other than payments, and keeps
 * what they tell. Such a transaction has no claim. Another party's node may show it late, or only once it is
 * mined, so a payment at that party would otherwise take its nonce.
 *
 * Nothing is stored. Each new connection begins with the whole list, and only connected peers count.
 */
import type { PartyName } from '../../core/errors.js';
import { PeerStates } from '../peer-states.js';
import { type KeyAccount, nonceNameOf } from './claim.js';
import { type ClaimMessage, MAX_NONCES } from './claim-messages.js';
import type { ClaimsContext } from './copies.js';

/** The maximum number of nonces that are kept for one peer. */
export const MAX_KEPT_NONCES = 100_000;

type Context = Pick<ClaimsContext, 'self' | 'isUp' | 'post' | 'limits'>;

export class OtherNonces {
  readonly #context: Context;
  readonly #holdersOf: (key: string) => readonly PartyName[];
  /** The names of this party's nonces, by key. */
  readonly #own = new Map<string, Set<string>>();
  readonly #peers: PeerStates<'nonces', Set<string>>;

  constructor(context: Context, holdersOf: (key: string) => readonly PartyName[]) {
    this.#context = context;
    this.#peers = new PeerStates(context, 'nonces');
    this.#holdersOf = holdersOf;
  }

  /** Records whether this party uses the nonce, and tells the holders if that is news. */
  set(account: KeyAccount, nonce: string, isUsed: boolean): void {
    const name = nonceNameOf(account, nonce);
    const own = this.#own.get(account.key) ?? new Set();
    if (own.has(name) === isUsed) return;
    if (isUsed) this.#own.set(account.key, own.add(name));
    else own.delete(name);
    this.#peers.broadcast(this.#holdersOf(account.key), { names: [name], are: isUsed ? 'used' : 'free' });
  }

  /** Returns the peer that uses the nonce. */
  userOf(account: KeyAccount, nonce: number): PartyName | undefined {
    const { isUp, limits } = this.#context;
    const name = nonceNameOf(account, nonce);
    const isHeeded = (peer: PartyName): boolean =>
      isUp(peer) && !limits.ignored.includes(peer) && this.#holdersOf(account.key).includes(peer);
    return [...this.#peers.latest].find(([peer, names]) => names.has(name) && isHeeded(peer))?.[0];
  }

  /** The peer may have missed changes. After a restart of this party, it has dropped the list by itself. */
  linkUp(peer: PartyName): void {
    const shared = [...this.#own].filter(([key]) => this.#holdersOf(key).includes(peer));
    if (shared.length === 0) return;
    const names = shared.flatMap(([, own]) => [...own]);
    if (names.length === 0) this.#context.post(peer, 'nonces', { names, are: 'all' });
    this.#peers.sendList(peer, names, MAX_NONCES, (names, isFirst) => ({
      names,
      are: isFirst ? 'all' : 'used',
    }));
  }

  /** A resharing may have added holders that are connected already. */
  keyChanged(key: string): void {
    const { self, isUp } = this.#context;
    for (const peer of this.#own.has(key) ? this.#holdersOf(key) : [])
      if (peer !== self && isUp(peer)) this.linkUp(peer);
  }

  lost(peer: PartyName): void {
    this.#peers.latest.delete(peer);
  }

  received(peer: PartyName, { names, are }: ClaimMessage<'nonces'>): void {
    const kept = (are === 'all' ? undefined : this.#peers.latest.get(peer)) ?? new Set();
    this.#peers.latest.set(peer, kept);
    for (const name of names)
      if (are === 'free') kept.delete(name);
      else if (kept.size < MAX_KEPT_NONCES) kept.add(name);
  }
}
