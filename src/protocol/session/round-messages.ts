/**
 * Stores the messages of a session: one for each peer and declared round. A message that the protocol does
 * not allow is refused, and the error names its sender.
 */
import { equalBytes } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { invariant, type PartyName } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import { brokeProtocol } from './blame.js';
import { MAX_LABEL, type RoundFrame } from './frames.js';
import { type AnyRound, DIGEST_BYTES, directRound, type Round } from './run.js';

interface Stored {
  readonly frame: RoundFrame;
  /** The whole frame as received. It is kept to distinguish a repetition from a different second message. */
  readonly bytes: Uint8Array;
}

/** The names are printable, so the line break separates them unambiguously. */
const keyOf = (step: string, name: string): string => `${step}\n${name}`;

/** The name of a round in error messages. */
export const placeOf = (round: { readonly step: string; readonly name: string }): string =>
  `${round.step} round ${round.name}`;

const digestField = bytesField(DIGEST_BYTES);

/** The exchange of echoes that follows `round` if its echo is `own`. */
export const echoRound = (round: Pick<AnyRound, 'step' | 'name'>): Round<never, Uint8Array> =>
  directRound({
    step: round.step,
    name: `${round.name} echo`,
    maxBytes: DIGEST_BYTES + 8,
    direct: digestField,
  });

export class RoundMessages {
  readonly #rounds: readonly AnyRound[];
  readonly #positions: ReadonlyMap<string, number>;
  readonly #stored = new Map<PartyName, Map<number, Stored>>();
  /** Index of the current round. */
  #current = -1;

  constructor(rounds: readonly AnyRound[]) {
    this.#rounds = rounds.flatMap((round) => (round.echo === 'own' ? [round, echoRound(round)] : [round]));
    this.#positions = new Map(this.#rounds.map((round, at) => [keyOf(round.step, round.name), at]));
    invariant(this.#positions.size === this.#rounds.length, 'a round is declared twice');
    for (const round of this.#rounds)
      invariant(placeOf(round).length <= MAX_LABEL, `the name of ${placeOf(round)} is too long`);
  }

  /**
   * Makes `round` the current one. Rounds must not be skipped: peers would see this party as too far ahead.
   */
  enter(round: AnyRound): void {
    const position = this.#position(round);
    invariant(position === this.#current + 1, `${placeOf(round)} is entered out of order`);
    this.#current = position;
  }

  get currentPlace(): string {
    const round = this.#rounds[this.#current];
    return round ? placeOf(round) : 'the opening';
  }

  /** The message of `peer` in `round`; `undefined` until it has arrived. */
  message(round: AnyRound, peer: PartyName): RoundFrame | undefined {
    return this.#stored.get(peer)?.get(this.#position(round))?.frame;
  }

  /**
   * Stores the message of `peer`; ignores a repetition of the same bytes. Throws `PROTOCOL` naming `peer`
   * when the round does not exist or is more than one ahead of the current one, when the message is too large
   * or lacks a part, and when `peer` has already sent a different message for this round.
   */
  put(peer: PartyName, frame: RoundFrame, bytes: Uint8Array): void {
    const position = this.#positions.get(keyOf(frame.step, frame.round));
    const round = position === undefined ? undefined : this.#rounds[position];
    if (position === undefined || !round) {
      const name = quoted(`${frame.step} round ${frame.round}`);
      throw brokeProtocol([peer], `a message of ${name}, which this protocol does not have`);
    }
    const mine = this.#stored.get(peer) ?? new Map<number, Stored>();
    const earlier = mine.get(position);
    if (earlier && equalBytes(earlier.bytes, bytes)) return;
    if (earlier) throw brokeProtocol([peer], `two different messages of ${placeOf(round)}`);
    if (position > this.#current + 1)
      throw brokeProtocol([peer], `a message of ${placeOf(round)}, more than one round ahead`);
    checkShape(peer, round, frame);
    this.#stored.set(peer, mine.set(position, { frame, bytes }));
  }

  #position(round: AnyRound): number {
    const position = this.#positions.get(keyOf(round.step, round.name));
    invariant(position !== undefined, `${placeOf(round)} is not declared by this session`);
    return position;
  }
}

function checkShape(peer: PartyName, round: AnyRound, frame: RoundFrame): void {
  const size = (frame.broadcast?.length ?? 0) + (frame.direct?.length ?? 0);
  if (size > round.maxBytes)
    throw brokeProtocol([peer], `${size} bytes in ${placeOf(round)}, at most ${round.maxBytes} allowed`);
  const fits =
    (frame.broadcast === null) === (round.broadcast === undefined) &&
    (frame.direct === null) === (round.direct === undefined);
  if (!fits) throw brokeProtocol([peer], `a message without the parts of ${placeOf(round)}`);
}
