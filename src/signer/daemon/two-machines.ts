/**
 * Spreads the news that two machines run under one party's name, such as a restored snapshot beside its
 * original. Only a peer that both machines dial can see that, so it tells the others each time it sees it
 * again. A report cannot be verified, and so has no effect besides a warning that names its sender.
 */

import type { PartyName } from '../../core/errors.js';
import { partiesOf } from '../config/cluster.js';
import type { DaemonContext } from './context.js';
import { connectedPeers } from './peer-states.js';

/** How long a sighting is shown. While both machines run, the next one comes within half a minute. */
export const SHOWN_MILLIS = 120_000;

export interface Sighting {
  readonly party: PartyName;
  readonly seenBy: PartyName[];
}

export class TwoMachines {
  /** Called for every sighting, and so every few seconds while it lasts. */
  onSighting: ((sighting: Sighting) => void) | undefined;
  /** By party and then by witness, the monotonic time of the last sighting. */
  readonly #seenAt = new Map<PartyName, Map<PartyName, number>>();

  constructor(
    private readonly context: Pick<DaemonContext, 'self' | 'cluster' | 'clock' | 'isUp' | 'post'>,
    private readonly warn: (sighting: Sighting) => void,
  ) {}

  /** Called when this party's own connections have shown two machines under the name `party`. */
  seen(party: PartyName): void {
    const { self, post } = this.context;
    this.reported(self, party);
    for (const peer of connectedPeers(this.context)) post(peer, 'two-machines', { party });
  }

  reported(witness: PartyName, party: PartyName): void {
    const { cluster, clock } = this.context;
    // Unknown names are ignored, so that a peer cannot fill the memory or the chat with them.
    if (!partiesOf(cluster).includes(party)) return;
    const isNew = this.#sightingOf(party).seenBy.length === 0;
    this.#seenAt.set(party, (this.#seenAt.get(party) ?? new Map()).set(witness, clock.millis()));
    if (isNew) this.warn(this.#sightingOf(party));
    this.onSighting?.(this.#sightingOf(party));
  }

  list(): Sighting[] {
    const all = [...this.#seenAt.keys()].sort().map((party) => this.#sightingOf(party));
    return all.filter(({ seenBy }) => seenBy.length > 0);
  }

  #sightingOf(party: PartyName): Sighting {
    const since = this.context.clock.millis() - SHOWN_MILLIS;
    const recent = [...(this.#seenAt.get(party) ?? [])].filter(([, at]) => at > since);
    return { party, seenBy: recent.map(([witness]) => witness).sort() };
  }
}

export const twoMachinesText = ({ party, seenBy }: Sighting): string =>
  `two machines run under the name ${party}, as seen by ${seenBy.join(', ')}. Stop the wrong one. If it may be stolen, freeze the keys, and run at every other party: ecdsa-mpc certs lock ${party}`;
