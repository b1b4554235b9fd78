/** A relay between the parties of the library, and what it can compute from the messages. */

import { p256 } from '@noble/curves/nist.js';
import { bytesToBigint } from '#src/core/bytes.js';
import { decode } from '#src/core/codec.js';
import type { RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { MESSAGE_LIMIT } from '../cheats/cheat.js';
import type { Intercept } from './memory-network.js';
import { roundIn } from './sealing.js';

export const DEVICES: readonly string[] = ['laptop', 'phone', 'server'];

export interface Logged {
  readonly from: string;
  readonly to: string;
  readonly frame: RoundFrame;
}

/** Adds the messages of all rounds to `log`, and then lets `next` act on them. */
export const logging =
  (log: Logged[], next?: Intercept): Intercept =>
  (from, to, bytes) => {
    const frame = roundIn(bytes);
    if (frame) log.push({ from, to, frame });
    return next?.(from, to, bytes);
  };

/** The parties that have sent anything that the handshake must protect. */
export const dealersIn = (log: readonly Logged[]): string[] => [
  ...new Set(log.filter(({ frame }) => !/^(handshake|choose)/.test(frame.step)).map(({ from }) => from)),
];

/**
 * The sum of the secrets that {@link DEVICES} have dealt with a threshold of 2, from the messages in plain.
 * Each dealer sends two points of a line.
 */
export function dealtIn(log: readonly Logged[]): bigint {
  const { Fn } = p256.Point;
  const points = log
    .filter(({ frame }) => frame.round === 'open')
    .map(({ from, to, frame }) => {
      const { share } = decode(frame.direct!, MESSAGE_LIMIT) as { share: Uint8Array };
      return { from, x: BigInt(DEVICES.indexOf(to) + 1), y: bytesToBigint(share) };
    });
  return DEVICES.reduce((sum, dealer) => {
    const [a, b] = points.filter(({ from }) => from === dealer);
    return Fn.add(sum, Fn.div(Fn.create(a!.y * b!.x - b!.y * a!.x), Fn.create(b!.x - a!.x)));
  }, 0n);
}
