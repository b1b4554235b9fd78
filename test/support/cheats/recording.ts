/**
 * Records every message of an honest run. Cheaters copy values from the recording, and table.ts builds its
 * rows from it.
 */
import { decode, type PlainData } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { decodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { Intercept } from '../protocol/memory-network.js';
import { keyOf, MESSAGE_LIMIT, type Part, type RoundAddress } from './cheat.js';

export interface Sent {
  readonly from: PartyName;
  readonly to: PartyName;
  readonly frame: RoundFrame;
  readonly bytes: Uint8Array;
}

export class Recording {
  readonly #sent: Sent[] = [];

  readonly intercept: Intercept = (from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'round') this.#sent.push({ from, to, frame, bytes });
    return undefined;
  };

  /** Everything that `from` sent to `to`, in order. */
  between(from: PartyName, to: PartyName): readonly Sent[] {
    return this.#sent.filter((sent) => sent.from === from && sent.to === to);
  }

  find(place: RoundAddress, from: PartyName, to: PartyName): Sent | undefined {
    return this.between(from, to).find(({ frame }) => keyOf(frame) === keyOf(place));
  }

  /** Returns the decoded part of a message, or undefined if there is no such message or part. */
  part(place: RoundAddress, part: Part, from: PartyName, to: PartyName): PlainData | undefined {
    const body = this.find(place, from, to)?.frame[part];
    return body ? decode(body, MESSAGE_LIMIT) : undefined;
  }
}
