/**
 * Carries the exchanges in which each daemon keeps its peers informed of some state, such as its backups or
 * its time. A new connection begins with the whole state, so changes go only to the connected peers. Nothing
 * is stored on disk, and nothing that a peer reports is verified.
 */

import { slicesOf } from '../../core/collections.js';
import type { PartyName } from '../../core/errors.js';
import { type ClusterConfig, partiesOf } from '../config/cluster.js';
import type { ControlBody, ControlSubject } from './control-messages.js';

export interface PeerLinks {
  readonly self: PartyName;
  /** Whether `peer` is connected. */
  readonly isUp: (peer: PartyName) => boolean;
  /**
   * Sends a control message, which is a message between daemons outside of a protocol session. Does not throw
   * if the send fails. Instead, the daemon is notified separately that the peer is lost.
   */
  readonly post: <S extends ControlSubject>(to: PartyName, subject: S, body: ControlBody<S>) => void;
}

export function connectedPeers(context: Omit<PeerLinks, 'post'> & { cluster: ClusterConfig }): PartyName[] {
  return partiesOf(context.cluster).filter((peer) => peer !== context.self && context.isUp(peer));
}

/** `State` is left out by an exchange that does not keep the reports by peer. */
export class PeerStates<S extends ControlSubject, State = never> {
  readonly latest = new Map<PartyName, State>();
  /** The JSON of what this party has last reported, by peer or by key id. */
  readonly #sent = new Map<string, string>();

  constructor(
    private readonly links: PeerLinks,
    private readonly subject: S,
  ) {}

  broadcast(parties: Iterable<PartyName>, body: ControlBody<S>): void {
    const { self, isUp, post } = this.links;
    for (const peer of parties) if (peer !== self && isUp(peer)) post(peer, this.subject, body);
  }

  /** Sends at most `size` items in each message, and no message for an empty list. */
  sendList<T>(
    peer: PartyName,
    items: readonly T[],
    size: number,
    bodyOf: (part: T[], isFirst: boolean) => ControlBody<S>,
  ): void {
    for (const [at, part] of slicesOf(items, size).entries())
      this.links.post(peer, this.subject, bodyOf(part, at === 0));
  }

  /** Notes `state` as reported, and returns whether that is a change. Each topic begins as undefined. */
  update(topic: string, state: unknown): boolean {
    const before = this.#sent.get(topic);
    const text = JSON.stringify(state);
    this.#sent.set(topic, text);
    return text !== before;
  }
}
