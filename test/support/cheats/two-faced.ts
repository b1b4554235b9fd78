/**
 * A cheater that sends one broadcast to a victim and a different one to the other parties. To hide this, it
 * sends each party the echo that this party expects. Only the echoes between the honest parties can reveal
 * the attack.
 */
import { decode, encode, type PlainData } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/protocol/session/frames.js';
import type { Intercept } from '../protocol/memory-network.js';

const ECHO = ' echo';
const LIMIT = 1 << 24;

export interface TwoFaced {
  readonly cheat: PartyName;
  readonly victim: PartyName;
  /**
   * Returns the parts that the victim receives instead, or undefined to send it the same frame as the others.
   */
  readonly lie: (frame: RoundFrame) => Pick<RoundFrame, 'broadcast' | 'direct'> | undefined;
}

export function twoFaced(parties: readonly PartyName[], { cheat, victim, lie }: TwoFaced): Intercept {
  /** The broadcasts that each party has seen, including its own, indexed by party, round and sender. */
  const views = new Map<string, Uint8Array>();
  const note = (seenBy: PartyName, place: string, from: PartyName, body: Uint8Array | null) => {
    if (body !== null) views.set([seenBy, place, from].join(), body);
  };
  const echoFor = (to: PartyName, { sid, step }: RoundFrame, round: string): Uint8Array => {
    const bodies = parties.map((from) => views.get([to, `${step}/${round}`, from].join())!);
    return hash('echo', [sid, step, round, bodies]);
  };
  const coveredUp = (frame: RoundFrame, to: PartyName): RoundFrame => {
    const { direct, round, step } = frame;
    if (direct === null) return frame;
    if (round.endsWith(ECHO))
      return { ...frame, direct: encode(echoFor(to, frame, round.slice(0, -ECHO.length))) };
    if (`${step}/${round}` !== 'presign/open') return frame;
    const body = decode(direct, LIMIT) as { readonly [key: string]: PlainData };
    return { ...frame, direct: encode({ ...body, echo: echoFor(to, frame, 'commit') }) };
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
