/**
 * A cheater that replaces its messages in some rounds, and hides this where it can. It sends the same changed
 * broadcast to every peer, and adjusts the echoes in both directions so that they match. The echo check
 * therefore passes, and only the check of the changed field can detect the attack.
 */
import { equalBytes } from '#src/core/bytes.js';
import { decode, encode } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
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
}

export interface Cheat {
  readonly intercept: Intercept;
  /** The number of messages that were changed. If it is 0, the test proves nothing. */
  readonly hits: number;
}

export const MESSAGE_LIMIT = 1 << 24;
const ECHO = ' echo';

export const keyOf = ({ step, round }: RoundAddress): string => `${step}/${round}`;

/** The broadcast parts of each round, by their senders. */
export type Views = Map<string, Map<PartyName, Uint8Array>>;

/** The echo of the round `key`, or undefined while a broadcast part is missing. */
export function echoOf(
  parties: readonly PartyName[],
  sid: Uint8Array,
  key: string,
  bodies: ReadonlyMap<PartyName, Uint8Array> | undefined,
): Uint8Array | undefined {
  const parts = parties.toSorted().map((party) => bodies?.get(party));
  return parts.every((part) => part !== undefined)
    ? hash('echo', [sid, ...key.split('/'), parts])
    : undefined;
}

export const isEqual = (a: Uint8Array | undefined, b: Uint8Array): boolean =>
  a !== undefined && equalBytes(a, b);

/** Replaces every echo in a frame: the one that rides on it, and one that is its message. */
export function withEchoes(frame: RoundFrame, change: (echo: Uint8Array) => Uint8Array): RoundFrame {
  const { direct, round, step } = frame;
  const echo = frame.echo && change(frame.echo);
  if (direct === null) return { ...frame, echo };
  if (round.endsWith(ECHO))
    return { ...frame, direct: encode(change(decode(direct, MESSAGE_LIMIT) as Uint8Array)) };
  // The name of the first nonces is a hash of their echo.
  if (echo && step === 'schnorr')
    return { ...frame, echo, direct: encode(hash('schnorr nonces', [echo, 0n])) };
  return { ...frame, echo };
}

/**
 * Forges the messages that the cheater sends to `parties`. The cheater's own abort frames are dropped, so the
 * honest parties must detect the problem themselves.
 */
export function forge(parties: readonly PartyName[], forgery: Forgery): Cheat {
  const { cheat, forged, covered } = forgery;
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
  /** Returns the echo of `shown` or `truth` in place of an echo of the other. */
  const translated = (echo: Uint8Array, sid: Uint8Array, to: PartyName): Uint8Array => {
    const [ofSender, ofReceiver] = to === cheat ? [shown, truth] : [truth, shown];
    const key = [...ofSender.keys()].find((each) =>
      isEqual(echoOf(parties, sid, each, ofSender.get(each)), echo),
    );
    return key === undefined ? echo : echoOf(parties, sid, key, ofReceiver.get(key))!;
  };

  /**
   * Rewrites the echoes in a frame from or to the cheater, so that they match the broadcasts that the
   * receiver `to` has seen.
   */
  const coveredUp = (frame: RoundFrame, from: PartyName, to: PartyName): RoundFrame =>
    covered && (from === cheat || to === cheat)
      ? withEchoes(frame, (echo) => translated(echo, frame.sid, to))
      : frame;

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
