/**
 * A dishonest party for the simulation. It runs the real daemon, but replays its earlier messages, changes
 * outgoing messages, and invents messages about any request that it knows of. Every answer that it receives
 * is turned into an approval.
 */
import type { PartyName } from '#src/core/errors.js';
import { decodeFrame, encodeFrame, type Frame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { placeOf } from '#src/mpc/protocol/session/round-messages.js';
import {
  type ControlBody,
  type ControlMessage,
  decodeControl,
  encodeControl,
} from '#src/signer/daemon/control-messages.js';
import { END_STATES } from '#src/signer/daemon/requests/states.js';
import { FINAL_ENDS } from '#src/signer/storage/audit/begun-requests.js';
import type { Dice, Distortion, Sent } from './world.js';

/**
 * For each outgoing message, a replay, a change and an invented message each happen with a probability of one
 * in this number.
 */
const RARITY = 8;
const REMEMBERED = 64;

/** Defaults for optional fields, so that a field can be changed even if a message omits it. */
const OPTIONAL: Partial<Record<ControlMessage['subject'], object>> = {
  request: { lasts: false, toAll: false },
  answer: { quorum: [], refusal: { type: 'check', reason: '' } },
  begin: { again: false, early: false },
};

export class Liar implements Distortion {
  /** The rounds in which this party has changed a message of a real session, with one entry per change. */
  readonly lies: string[] = [];
  readonly #dice: Dice;
  readonly #parties: readonly PartyName[];
  readonly #said: Sent[] = [];
  /** The request ids that have appeared in incoming messages. */
  readonly #ids: Uint8Array[] = [];

  constructor(dice: Dice, parties: readonly PartyName[]) {
    this.#dice = dice;
    this.#parties = parties;
  }

  says(sent: Sent): readonly Sent[] {
    this.#said.push(sent);
    if (this.#said.length > REMEMBERED) this.#said.shift();
    const repeated = this.#dice.oneIn(RARITY) ? [copyOf(this.#dice.pick(this.#said))] : [];
    const madeUp = this.#ids.length > 0 && this.#dice.oneIn(RARITY) ? [frameOf(this.#madeUp())] : [];
    return [...repeated, ...madeUp, this.#dice.oneIn(RARITY) ? this.#changed(sent) : sent];
  }

  hears(bytes: Uint8Array): Uint8Array {
    const message = controlIn(bytes);
    if (message === undefined) return bytes;
    const { subject, body } = message;
    if ('id' in body && body.id instanceof Uint8Array) this.#ids.push(body.id);
    return subject === 'answer' ? frameOf({ subject, body: { ...body, approved: true } }) : bytes;
  }

  #madeUp(): ControlMessage {
    const dice = this.#dice;
    const id = dice.pick(this.#ids);
    return dice.pick<ControlMessage>([
      { subject: dice.pick(['lasting', 'recall', 'recalled'] as const), body: { id } },
      { subject: 'pending', body: { ids: [id] } },
      { subject: 'given', body: { id, presignature: dice.bytes(32) } },
      { subject: 'withdrawn', body: { id, end: dice.pick(FINAL_ENDS), reason: '' } },
      {
        subject: 'end',
        body: { id, state: dice.pick(END_STATES), code: '', reason: '', parties: this.#someParties() },
      },
    ]);
  }

  #someParties(): PartyName[] {
    const one = this.#dice.pick(this.#parties);
    return this.#parties.filter((name) => name === one || this.#dice.oneIn(2));
  }

  #changed(bytes: Sent): Sent {
    if (!(bytes instanceof Uint8Array)) return { ...bytes, isChanged: true };
    const message = controlIn(bytes);
    if (message === undefined) return this.#changedInSession(bytes);
    if (message.subject === 'decisions-wanted') return bytes;
    const [name, value] = this.#dice.pick(Object.entries({ ...OPTIONAL[message.subject], ...message.body }));
    const body = { ...message.body, [name]: this.#other(name, value) };
    try {
      return frameOf({ ...message, body } as ControlMessage);
    } catch {
      // The changed message cannot be encoded, so send the original.
      return bytes;
    }
  }

  #changedInSession(bytes: Uint8Array): Uint8Array {
    const dice = this.#dice;
    const frame = decodeFrame(bytes);
    if (frame.kind === 'round') this.lies.push(roundOf(frame));
    return isOfSchnorr(frame) && !dice.oneIn(4)
      ? withOtherContent(frame)
      : bytes.with(dice.below(bytes.length), dice.below(256));
  }

  #other(name: string, value: unknown): unknown {
    if (typeof value === 'boolean') return !value;
    if (typeof value === 'number') return value + this.#dice.pick([-1, 1, 60]);
    if (name === 'parties' || name === 'quorum') return this.#someParties();
    if (name === 'state') return this.#dice.pick(END_STATES);
    if (name === 'end') return this.#dice.pick(FINAL_ENDS);
    if (name === 'requests') return this.#otherRequests(value as ControlBody<'begin'>['requests']);
    return name === 'id' && this.#ids.length > 0 ? this.#dice.pick(this.#ids) : value;
  }

  /**
   * Changes the request list of a `begin` message. Adds an entry or replaces the first one, possibly with
   * another request id or a higher attempt number.
   */
  #otherRequests(requests: ControlBody<'begin'>['requests']): ControlBody<'begin'>['requests'] {
    const { id, attempt } = this.#dice.pick(requests);
    const other = { id: this.#other('id', id) as Uint8Array, attempt: attempt + this.#dice.below(2) };
    return this.#dice.oneIn(2) ? [...requests, other] : [other, ...requests.slice(1)];
  }
}

export const roundOf = ({ step, round }: RoundFrame): string => placeOf({ step, name: round });

export const isOfSchnorr = (frame: Frame): frame is RoundFrame =>
  frame.kind === 'round' && frame.step === 'schnorr';

/**
 * Encodes the frame with the last bit of its message flipped. A nonce point, an echo or a partial signature
 * still decodes after this change.
 */
export function withOtherContent(frame: RoundFrame): Uint8Array {
  const other = (part: Uint8Array | null) => part?.with(-1, part.at(-1)! ^ 1) ?? null;
  return encodeFrame({ ...frame, broadcast: other(frame.broadcast), direct: other(frame.direct) });
}

/** Copies a message for a replay, because the simulated network distinguishes messages by object identity. */
const copyOf = (sent: Sent): Sent => (sent instanceof Uint8Array ? sent.slice() : { ...sent });

export function controlIn(bytes: Uint8Array): ControlMessage | undefined {
  const frame = decodeFrame(bytes);
  return frame.kind === 'control' ? decodeControl(frame.subject, frame.body) : undefined;
}

export const frameOf = ({ subject, body }: ControlMessage): Uint8Array =>
  encodeFrame({ kind: 'control', subject, body: encodeControl(subject, body) });
