/**
 * Stores the messages of a session: one for each peer and declared round. A message that the protocol does
 * not allow is refused, and the error names its sender.
 */
import { equalBytes } from '../../../core/bytes.js';
import { invariant, type PartyName } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { quoted } from '../../../core/untrusted.js';
import { brokeProtocol } from './blame.js';
import { MAX_LABEL, type RoundFrame } from './frames.js';
import { type AnyRound, confirmRound, type Round } from './run.js';

interface Stored {
  readonly frame: RoundFrame;
  /** The whole frame as received. It is kept to distinguish a repetition from a different second message. */
  readonly bytes: Uint8Array;
}

/** The name of a round in error messages. */
export const placeOf = (round: { readonly step: string; readonly name: string }): string =>
  `${round.step} round ${round.name}`;

/** The exchange of echoes that follows `round` if its echo is `own`. */
export const echoRound = memoized(
  (round: Pick<AnyRound, 'step' | 'name'>): Round<never, Uint8Array> =>
    confirmRound(round.step, `${round.name} echo`),
);

export class RoundMessages {
  readonly #rounds: AnyRound[] = [];
  /** The messages of each peer, by the index of their round. */
  readonly #stored = new Map<PartyName, (Stored | undefined)[]>();
  /** Index of the current round. */
  #current = -1;
  readonly #tagBytes: number;

  /** Each part of a message may have `tagBytes` more than its round allows. */
  constructor(rounds: readonly AnyRound[], tagBytes = 0) {
    this.#tagBytes = tagBytes;
    for (const round of rounds) {
      this.#declare(round);
      if (round.echo === 'own') this.#declare(echoRound(round));
    }
  }

  #declare(round: AnyRound): void {
    invariant(this.#find(round.step, round.name) < 0, 'a round is declared twice');
    invariant(placeOf(round).length <= MAX_LABEL, `the name of ${placeOf(round)} is too long`);
    this.#rounds.push(round);
  }

  /**
   * Makes `round` the current one. Rounds must not be skipped: peers would see this party as too far ahead.
   */
  enter(round: AnyRound): void {
    const position = this.#find(round.step, round.name);
    invariant(position >= 0, `${placeOf(round)} is not declared by this session`);
    invariant(position === this.#current + 1, `${placeOf(round)} is entered out of order`);
    this.#current = position;
  }

  get currentPlace(): string {
    const round = this.#rounds[this.#current];
    return round ? placeOf(round) : 'the opening';
  }

  isOfFirstRound(frame: RoundFrame): boolean {
    return this.#find(frame.step, frame.round) === 0;
  }

  /** The message of `peer` in the current round; `undefined` until it has arrived. */
  message(peer: PartyName): RoundFrame | undefined {
    return this.#stored.get(peer)?.[this.#current]?.frame;
  }

  /**
   * Stores the message of `peer`; ignores a repetition of the same bytes. Throws `PROTOCOL` naming `peer`
   * when the round does not exist or is more than one ahead of the current one, when the message is too large
   * or lacks a part or an echo, and when `peer` has already sent a different message for this round.
   */
  put(peer: PartyName, frame: RoundFrame, bytes: Uint8Array): void {
    const position = this.#find(frame.step, frame.round);
    if (position < 0) {
      const name = quoted(`${frame.step} round ${frame.round}`);
      throw brokeProtocol([peer], `a message of ${name}, which this protocol does not have`);
    }
    const round = this.#rounds[position]!;
    const mine = this.#stored.get(peer) ?? [];
    const earlier = mine[position];
    if (earlier && equalBytes(earlier.bytes, bytes)) return;
    if (earlier) throw brokeProtocol([peer], `two different messages of ${placeOf(round)}`);
    if (position > this.#current + 1)
      throw brokeProtocol([peer], `a message of ${placeOf(round)}, more than one round ahead`);
    checkShape(peer, round, frame, this.#tagBytes);
    const needsEcho = position === 0 || this.#rounds[position - 1]!.echo === 'rides';
    if (needsEcho !== (frame.echo !== null))
      throw brokeProtocol([peer], `a message of ${placeOf(round)} ${needsEcho ? 'without' : 'with'} an echo`);
    mine[position] = { frame, bytes };
    this.#stored.set(peer, mine);
  }

  /** The index of a round, or -1 if the session does not have it. */
  #find(step: string, name: string): number {
    return this.#rounds.findIndex((round) => round.name === name && round.step === step);
  }
}

function checkShape(peer: PartyName, round: AnyRound, frame: RoundFrame, tagBytes: number): void {
  const sizeOf = (part: Uint8Array | null): number => (part === null ? 0 : part.length - tagBytes);
  const size = sizeOf(frame.broadcast) + sizeOf(frame.direct);
  if (size > round.maxBytes)
    throw brokeProtocol([peer], `${size} bytes in ${placeOf(round)}, at most ${round.maxBytes} allowed`);
  const fits =
    (frame.broadcast === null) === (round.broadcast === undefined) &&
    (frame.direct === null) === (round.direct === undefined);
  if (!fits) throw brokeProtocol([peer], `a message without the parts of ${placeOf(round)}`);
}
