/**
 * A party that lies. It runs the same program, but repeats what it has said, changes what it says, and hears every answer
 * as an approval.
 */
import {
  type ControlBody,
  type ControlMessage,
  decodeControl,
  encodeControl,
} from '#src/daemon/control-messages.js';
import { decodeFrame, encodeFrame } from '#src/protocol/session/frames.js';
import type { Dice, Distortion, Sent } from './world.js';

/** Once in so many messages it repeats an earlier one, and as often it changes one. */
const RARITY = 8;
const REMEMBERED = 64;

export class Liar implements Distortion {
  readonly #dice: Dice;
  readonly #said: Sent[] = [];
  /** Requests of anybody that it has heard of. */
  readonly #ids: Uint8Array[] = [];

  constructor(dice: Dice) {
    this.#dice = dice;
  }

  says(sent: Sent): readonly Sent[] {
    this.#said.push(sent);
    if (this.#said.length > REMEMBERED) this.#said.shift();
    const repeated = this.#dice.oneIn(RARITY) ? [copyOf(this.#dice.pick(this.#said))] : [];
    return [...repeated, this.#dice.oneIn(RARITY) ? this.#changed(sent) : sent];
  }

  hears(bytes: Uint8Array): Uint8Array {
    const message = controlIn(bytes);
    if (message === undefined) return bytes;
    const { subject, body } = message;
    if ('id' in body && body.id instanceof Uint8Array) this.#ids.push(body.id);
    return subject === 'answer' ? frameOf({ subject, body: { ...body, approved: true } }) : bytes;
  }

  #changed(bytes: Sent): Sent {
    if (!(bytes instanceof Uint8Array)) return { ...bytes, isChanged: true };
    const message = controlIn(bytes);
    if (message === undefined) return bytes.with(this.#dice.below(bytes.length), this.#dice.below(256));
    const [name, value] = this.#dice.pick(Object.entries(message.body));
    const body = { ...message.body, [name]: this.#other(name, value) };
    try {
      return frameOf({ ...message, body } as ControlMessage);
    } catch {
      // That cannot be said.
      return bytes;
    }
  }

  #other(name: string, value: unknown): unknown {
    if (typeof value === 'boolean') return !value;
    if (typeof value === 'number') return value + this.#dice.pick([-1, 1, 60]);
    if (name === 'requests') return this.#otherRequests(value as ControlBody<'begin'>['requests']);
    return name === 'id' && this.#ids.length > 0 ? this.#dice.pick(this.#ids) : value;
  }

  /** Another request, once more or in the place of one; or another attempt. */
  #otherRequests(requests: ControlBody<'begin'>['requests']): ControlBody<'begin'>['requests'] {
    const { id, attempt } = this.#dice.pick(requests);
    const other = { id: this.#other('id', id) as Uint8Array, attempt: attempt + this.#dice.below(2) };
    return this.#dice.oneIn(2) ? [...requests, other] : [other, ...requests.slice(1)];
  }
}

/** Another object: the network tells messages apart by it. */
const copyOf = (sent: Sent): Sent => (sent instanceof Uint8Array ? sent.slice() : { ...sent });

function controlIn(bytes: Uint8Array): ControlMessage | undefined {
  const frame = decodeFrame(bytes);
  return frame.kind === 'control' ? decodeControl(frame.subject, frame.body) : undefined;
}

const frameOf = ({ subject, body }: ControlMessage): Uint8Array =>
  encodeFrame({ kind: 'control', subject, body: encodeControl(subject, body) });
