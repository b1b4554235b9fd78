/**
 * Carries the text of a first approval policy to the operators of other parties, so that nobody copies a file. An offer decides
 * nothing: it stays in memory, unread, until the receiver's operator looks at it with `approvals setup`.
 */
import type { PartyName } from '../../core/errors.js';
import type { DaemonContext } from '../context.js';

/** The hash of the policy in force at each peer whose link is up. */
type Greetings = ReadonlyMap<PartyName, { readonly policy?: string | undefined }>;

export class PolicyOffers {
  readonly #context: Pick<DaemonContext, 'post' | 'policyApprovals'>;
  readonly #greetings: Greetings;
  /** What the operator of this party offers. */
  #own: string | undefined;
  readonly #sent = new Map<PartyName, string | undefined>();
  readonly #received = new Map<PartyName, string | undefined>();

  constructor(context: Pick<DaemonContext, 'post' | 'policyApprovals'>, greetings: Greetings) {
    this.#context = context;
    this.#greetings = greetings;
  }

  /** Offers `text` to all peers, or takes the offer back. */
  offer(text: string | undefined): void {
    this.#own = text;
    for (const peer of this.#greetings.keys()) this.send(peer);
  }

  /** Sends `peer` what this party offers, unless the peer has that already. */
  send(peer: PartyName): void {
    const text = this.#own ?? this.#inForceFor(peer);
    if (text === this.#sent.get(peer)) return;
    this.#sent.set(peer, text);
    this.#context.post(peer, 'policy-offer', { text: text ?? null });
  }

  received(peer: PartyName, text: string | null): void {
    this.#received.set(peer, text ?? undefined);
  }

  /** What `peer` offers. */
  of(peer: PartyName): string | undefined {
    return this.#received.get(peer);
  }

  lost(peer: PartyName): void {
    this.#sent.delete(peer);
    this.#received.delete(peer);
  }

  /** The policy in force, for a peer that has none, or has the one that this party's operator has replaced. */
  #inForceFor(peer: PartyName): string | undefined {
    const { file } = this.#context.policyApprovals;
    const { policy } = file;
    const told = this.#greetings.get(peer);
    if (policy === undefined || policy.people.size === 0 || told === undefined) return undefined;
    const isBehind = told.policy === policy.previous && !file.isByRequest;
    return told.policy === undefined || isBehind ? policy.text : undefined;
  }
}
