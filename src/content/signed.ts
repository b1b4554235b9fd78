/** Makes finished things of messages and their signatures: transactions, tokens, certificates. */
import { invariant, MpcError } from '../core/errors.js';
import type { Signature } from '../crypto/curve/ecdsa.js';
import { KINDS, type KindName } from './content.js';
import type { Kind } from './kind.js';

/** The finished text of each message. `signatures` are those of all messages, in order; `publicKey` is as in `Signer`. */
export type Finish = (signatures: readonly Signature[], publicKey: Uint8Array) => Promise<string[]>;

/** How `messages` are finished once they are signed. Throws `USAGE` if they have no signed form: ask before signing. */
export function finisherOf(name: KindName, messages: readonly Uint8Array[]): Finish {
  const { signed }: Kind = KINDS[name];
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

/** Whether the finished texts are the base64 of what the next tool takes. */
export const isSignedInBinary = (name: KindName): boolean => (KINDS[name] as Kind).signed?.isBinary === true;
