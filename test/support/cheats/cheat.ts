/**
 * A cheater that replaces its messages in some rounds, and hides this where it can. It sends the same changed
 * broadcast to every peer, and adjusts the echoes in both directions so that they match. The echo check
 * therefore passes, and only the check of the changed field can detect the attack.
 */
import { decode, encode, type PlainData } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/protocol/session/frames.js';
import type { Intercept } from '../protocol/memory-network.js';

export type Part = 'broadcast' | 'direct';

/**
 * Identifies a message of a session by its step and round. The message can be a broadcast or a direct
 * message.
 */
export interface RoundAddress {
  readonly step: string;
  readonly round: string;
}

/**
 * For one round: the function that changes the cheater's message, for each receiver that gets a changed one.
 */
export interface Forged extends RoundAddress {
  readonly instead: ReadonlyMap<PartyName, (honest: RoundFrame) => RoundFrame>;
}

export interface Forgery {
  readonly cheat: PartyName;
  readonly forged: readonly Forged[];
  /**
   * Whether the echoes are adjusted to match the change. This is impossible if the receivers get different
   * broadcasts.
   */
  readonly covered: boolean;
  /**
   * The rounds whose direct message has a field `echo`. Each maps to the earlier round that this field
   * echoes.
   */
  readonly ridesOn?: Readonly<Record<string, string>>;
}

export interface Cheat {
  readonly intercept: Intercept;
  /** The number of messages that were changed. If it is 0, the test proves nothing. */
  readonly hits: number;
}

export const MESSAGE_LIMIT = 1 << 24;
const ECHO = ' echo';
const RIDES_ON: Readonly<Record<string, string>> = { 'presign/open': 'commit', 'schnorr/ready': 'nonces' };

export const keyOf = ({ step, round }: RoundAddress): string => `${step}/${round}`;

type Views = Map<string, Map<PartyName, Uint8Array>>;

/**
 * Forges the messages that the cheater sends to `parties`. The cheater's own abort frames are dropped, so the
 * honest parties must detect the problem themselves.
 */
export function forge(parties: readonly PartyName[], forgery: Forgery): Cheat {
  const { cheat, forged, covered, ridesOn = RIDES_ON } = forgery;
  let hits = 0;
  /**
   * Each party's broadcast in each round. `shown` has the version that its peers receive, and `truth` the
   * version that it really sent.
   */
  const shown: Views = new Map();
  const truth: Views = new Map();
  const note = (views: Views, frame: RoundFrame, from: PartyName): void => {
    if (frame.broadcast === null) return;
    const key = keyOf(frame);
    views.set(key, (views.get(key) ?? new Map()).set(from, frame.broadcast));
  };
  const echoOf = (views: Views, frame: RoundFrame, round: string): Uint8Array | undefined => {
    const bodies = views.get(`${frame.step}/${round}`);
    const parts = parties.toSorted().map((party) => bodies?.get(party));
    if (!parts.every((part) => part !== undefined)) return undefined;
    return hash('echo', [frame.sid, frame.step, round, parts]);
  };

  /**
   * Rewrites the echo in a frame from or to the cheater, so that it matches the broadcasts that the receiver
   * `to` has seen. Returns the frame unchanged if it has no echo.
   */
  const coveredUp = (frame: RoundFrame, from: PartyName, to: PartyName): RoundFrame => {
    const { direct, round } = frame;
    if (!covered || direct === null || (from !== cheat && to !== cheat)) return frame;
    const views = to === cheat ? truth : shown;
    if (round.endsWith(ECHO)) {
      const echo = echoOf(views, frame, round.slice(0, -ECHO.length));
      return echo ? { ...frame, direct: encode(echo) } : frame;
    }
    const ridden = ridesOn[keyOf(frame)];
    const echo = ridden === undefined ? undefined : echoOf(views, frame, ridden);
    if (!echo) return frame;
    const body = decode(direct, MESSAGE_LIMIT) as { readonly [key: string]: PlainData };
    return { ...frame, direct: encode({ ...body, echo }) };
  };

  const intercept: Intercept = (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'abort' && from === cheat) return [];
    if (frame.kind !== 'round') return undefined;
    note(truth, frame, from);
    note(shown, frame, from);
    const target = forged.find((one) => from === cheat && keyOf(frame) === keyOf(one));
    const change = target?.instead.get(to);
    if (!change) return [encodeFrame(coveredUp(frame, from, to))];
    hits += 1;
    const changed = change(target?.round.endsWith(ECHO) ? frame : coveredUp(frame, from, to));
    note(shown, changed, from);
    return [encodeFrame(changed)];
  };
  return {
    intercept,
    get hits() {
      return hits;
    },
  };
}
