/** A relay between the parties of the library, and what it can compute from the messages. */

import { p256 } from '@noble/curves/nist.js';
import { bytesToBigint } from '#src/core/bytes.js';
import { decode, encode } from '#src/core/codec.js';
import { hash } from '#src/core/transcript.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { MESSAGE_LIMIT } from '../cheats/cheat.js';
import type { Intercept } from './memory-network.js';
import { isSealed, openWith, roundIn, sealWith } from './sealing.js';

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

/**
 * Shows each of `parties` its own ephemeral key in place of everybody else's, with commitments and echoes
 * that fit. It opens each later message, adds it to `read`, and seals it anew. It follows
 * docs/security/protocol.md, and knows no secret of any party.
 */
export function inTheMiddle(parties: readonly string[], read: Logged[]): Intercept {
  const curve = curveByName('P-256');
  const e = 7n;
  const E = curve.multiplyBase(e).toBytes();
  /** The broadcasts by round and sender, as they were sent and as they were passed on. */
  const sent = new Map<string, Uint8Array>();
  const shown = new Map<string, Uint8Array>();

  const echoAt = (party: string, sid: Uint8Array, round: string): Uint8Array[] => {
    if (!sent.has(`${round} ${party}`)) return [];
    const parts = parties.map((each) => (each === party ? sent : shown).get(`${round} ${each}`)!);
    return [hash('echo', [sid, 'handshake', round, parts])];
  };
  const bindingAt = (party: string, sid: Uint8Array): Uint8Array =>
    hash('handshake', [...echoAt(party, sid, 'commit'), ...echoAt(party, sid, 'key')]);
  const keyAt = (party: string, sid: Uint8Array, from: string, to: string): Uint8Array => {
    const own = decode(sent.get(`key ${party}`)!, MESSAGE_LIMIT) as { E: Uint8Array };
    const agreed = p256.Point.fromBytes(own.E).multiply(e).toBytes().subarray(1);
    return hash('handshake key', [agreed, bindingAt(party, sid), from, to]);
  };

  function replaced(from: string, to: string, frame: RoundFrame): RoundFrame {
    const { sid, round } = frame;
    const fields = decode(frame.broadcast!, MESSAGE_LIMIT) as object;
    const broadcast = encode(
      round === 'key' ? { E } : { ...fields, V: hash('handshake commit', [sid, from, E]) },
    );
    sent.set(`${round} ${from}`, frame.broadcast!);
    shown.set(`${round} ${from}`, broadcast);
    const [echo = frame.echo] = round === 'key' ? echoAt(to, sid, 'commit') : [];
    return { ...frame, broadcast, echo };
  }

  function resealed(from: string, to: string, sealed: RoundFrame): RoundFrame {
    const { sid, step, round } = sealed;
    const frame = openWith(keyAt(from, sid, from, to), sealed);
    read.push({ from, to, frame });
    const fitted =
      round === 'proof' ? { echo: echoAt(to, sid, 'key')[0]! } : { direct: encode(bindingAt(to, sid)) };
    return sealWith(keyAt(to, sid, from, to), step === 'handshake' ? { ...frame, ...fitted } : frame);
  }

  return (from, to, bytes) => {
    const frame = roundIn(bytes);
    if (!frame || frame.step.startsWith('choose')) return undefined;
    return [encodeFrame((isSealed(frame) ? resealed : replaced)(from, to, frame))];
  };
}
