/**
 * A cheater that sends one broadcast to a victim and a different one to the other parties. To hide this, it
 * sends each party the echo that this party expects. Only the echoes between the honest parties can reveal
 * the attack.
 */
import type { PartyName } from '#src/core/errors.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { Intercept } from '../protocol/memory-network.js';
import { echoOf, isEqual, type Views, withEchoes } from './cheat.js';

export interface TwoFaced {
  readonly cheat: PartyName;
  readonly victim: PartyName;
  /**
   * Returns the parts that the victim receives instead, or undefined to send it the same frame as the others.
   */
  readonly lie: (frame: RoundFrame) => Pick<RoundFrame, 'broadcast' | 'direct'> | undefined;
}

export function twoFaced(parties: readonly PartyName[], { cheat, victim, lie }: TwoFaced): Intercept {
  /** The broadcasts that each party has seen, including its own. */
  const views = new Map(parties.map((party): [PartyName, Views] => [party, new Map()]));
  const note = (seenBy: PartyName, place: string, from: PartyName, body: Uint8Array | null) => {
    const seen = views.get(seenBy)!;
    if (body !== null) seen.set(place, (seen.get(place) ?? new Map()).set(from, body));
  };
  const coveredUp = (frame: RoundFrame, to: PartyName): RoundFrame => {
    const echoAt = (party: PartyName, place: string) =>
      echoOf(parties, frame.sid, place, views.get(party)!.get(place));
    return withEchoes(frame, (echo) => {
      const place = [...views.get(cheat)!.keys()].find((each) => isEqual(echoAt(cheat, each), echo));
      return place === undefined ? echo : echoAt(to, place)!;
    });
  };
  return (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind !== 'round') return undefined;
    const delivered = from === cheat && to === victim ? { ...frame, ...lie(frame) } : frame;
    const place = `${frame.step}/${frame.round}`;
    note(from, place, from, frame.broadcast);
    note(to, place, from, delivered.broadcast);
    return [encodeFrame(from === cheat ? coveredUp(delivered, to) : delivered)];
  };
}
