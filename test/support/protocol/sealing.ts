/**
 * Lets a test act inside a party of the library, before it seals a message. Importing this module notes the
 * sending keys of every handshake, which each party knows of its own. Messages travel encrypted as always.
 */
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { hpkePrimitives } from '#platform';
import { toHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { decodeFrame, encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { Cipher } from '#src/mpc/protocol/session/run.js';
import { SessionRun } from '#src/mpc/protocol/session/session-run.js';
import type { Intercept } from './memory-network.js';

const TAG_BYTES = 16;
const keys = new Map<string, Uint8Array>();
const nameOf = (sid: Uint8Array, from: string, to: string): string => `${toHex(sid)} ${from} ${to}`;

export const sendingKey = (sid: Uint8Array, from: string, to: string): Uint8Array | undefined =>
  keys.get(nameOf(sid, from, to));

const { encrypt } = SessionRun.prototype;
SessionRun.prototype.encrypt = function (this: SessionRun, cipher: Cipher): void {
  const { aesGcm } = hpkePrimitives;
  for (const peer of this.peers) {
    const noting: typeof aesGcm = (key, ...rest) => {
      keys.set(nameOf(this.sid, this.self, peer), key.slice());
      return aesGcm(key, ...rest);
    };
    Object.assign(hpkePrimitives, { aesGcm: noting });
    try {
      cipher.seal(peer, 'unused', new Uint8Array(), new Uint8Array());
    } finally {
      Object.assign(hpkePrimitives, { aesGcm });
    }
  }
  encrypt.call(this, cipher);
};

type Transform = (key: Uint8Array, nonce: Uint8Array, associated: Uint8Array, part: Uint8Array) => Uint8Array;

/** Returns undefined for anything but a message of a round, which a cheater may send too. */
export function roundIn(bytes: Uint8Array): RoundFrame | undefined {
  try {
    const frame = decodeFrame(bytes);
    return frame.kind === 'round' ? frame : undefined;
  } catch {
    return undefined;
  }
}

const transforming =
  (transform: Transform) =>
  (key: Uint8Array, frame: RoundFrame): RoundFrame => {
    const mapped = (name: 'broadcast' | 'direct'): Uint8Array | null => {
      const nonce = hash('handshake nonce', [`${frame.step} round ${frame.round} ${name}`], 12);
      return (
        frame[name] && new Uint8Array(transform(key, nonce, frame.echo ?? new Uint8Array(), frame[name]))
      );
    };
    return { ...frame, broadcast: mapped('broadcast'), direct: mapped('direct') };
  };

export const openWith = transforming((key, nonce, associated, part) => {
  const decipher = createDecipheriv('aes-256-gcm', key, nonce);
  decipher.setAAD(associated).setAuthTag(part.subarray(-TAG_BYTES));
  return Buffer.concat([decipher.update(part.subarray(0, -TAG_BYTES)), decipher.final()]);
});

export const sealWith = transforming((key, nonce, associated, part) => {
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(associated);
  return Buffer.concat([cipher.update(part), cipher.final(), cipher.getAuthTag()]);
});

/** Whether a frame of a session with a handshake comes after the exchange of keys. */
export const isSealed = ({ step, round }: RoundFrame): boolean =>
  step !== 'handshake' || !['commit', 'key'].includes(round);

const withSendersKey =
  (transform: typeof sealWith) =>
  (from: string, to: string, bytes: Uint8Array): Uint8Array => {
    const frame = roundIn(bytes);
    const key = frame && isSealed(frame) && sendingKey(frame.sid, from, to);
    return key ? encodeFrame(transform(key, frame)) : bytes;
  };

/** Returns a frame as its sender had it before sealing. */
export const unsealed = withSendersKey(openWith);

export const sealed = withSendersKey(sealWith);

/** Turns a change on the network into one that the sender makes before it seals. */
export const beforeSealing =
  (intercept: Intercept): Intercept =>
  (from, to, bytes) =>
    intercept(from, to, unsealed(from, to, bytes))?.map((each) => sealed(from, to, each));
