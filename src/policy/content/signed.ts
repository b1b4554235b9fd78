/**
 * Assembles messages and their signatures into signed results, such as transactions, JWTs and certificates.
 */
import { invariant, MpcError } from '../../core/errors.js';
import type { Signature } from '../../mpc/crypto/curve/ecdsa.js';
import { MESSAGE_TYPES, type MessageTypeName } from './content.js';
import type { MessageType } from './message-type.js';

/**
 * Returns the signed form of each message, such as the finished transaction. `signatures` holds the
 * signatures of all messages, in order. `publicKey` is the 33-byte public key that the signatures belong to.
 */
export type AssembleSigned = (signatures: readonly Signature[], publicKey: Uint8Array) => Promise<string[]>;

/**
 * Returns a function that combines `messages` with their signatures. Throws `USAGE` if the format of a
 * message has no place for a signature. Call `assemblerOf` before signing, so that this error occurs before
 * anything is signed.
 */
export function assemblerOf(name: MessageTypeName, messages: readonly Uint8Array[]): AssembleSigned {
  const { signed }: MessageType = MESSAGE_TYPES[name];
  const refuse = (what: string): MpcError =>
    new MpcError('USAGE', `${what} has no signed form: its signature is detached`, {
      hint: 'nothing was signed: choose another --format, or name another --kind',
    });
  if (signed === undefined) throw refuse(`a message of type ${name}`);
  const lacking = messages.map((message) => signed.lackedBy?.(message)).find((what) => what !== undefined);
  if (lacking !== undefined) throw refuse(lacking);
  return async (signatures, publicKey) => {
    const left = [...signatures];
    const next = (): Signature => {
      const signature = left.shift();
      invariant(signature !== undefined, 'a message lacks a signature');
      return signature;
    };
    const texts: string[] = [];
    for (const message of messages) texts.push(await signed.write(message, { next, publicKey }));
    invariant(left.length === 0, 'a signature belongs to no message');
    return texts;
  };
}

/** Whether the signed form of this message type is binary, and is therefore returned in base64. */
export const isSignedInBinary = (name: MessageTypeName): boolean =>
  (MESSAGE_TYPES[name] as MessageType).signed?.isBinary === true;
