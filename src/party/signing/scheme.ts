/**
 * The place where a signature scheme plugs in. A scheme has a file in this folder, a line in schemes.ts, and its curves in
 * crypto/curve/names.ts. Key generation, refresh, resharing, backups and requests are the same for all schemes.
 */
import { concatBytes, toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { type DerivedKey, deriveKey, type Path } from '../../crypto/curve/derivation.js';
import { messageDigest } from '../../crypto/curve/digest.js';
import type { Signature } from '../../crypto/curve/ecdsa.js';
import type { Delivery } from '../../protocol/deliver-partials.js';
import type { Sharing } from '../../protocol/key-share.js';
import type { PartialSignature } from '../../protocol/partial-signature.js';
import type { AnyRound, Run } from '../../protocol/session/run.js';
import type { Descriptor } from '../../protocol/session/session.js';
import type {
  KeyContext,
  KeyOutcome,
  ReadMessage,
  SignInputs,
  StoredSigning,
} from '../operations/operation.js';
import { rootKeyOf } from '../root-key.js';
import { listOf } from '../session.js';
import type { Item } from './messages.js';

/** What a scheme needs of a request to sign. */
export interface Asked {
  readonly key: Uint8Array;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
  readonly items: readonly Item[];
}

export interface SignOutcome extends KeyOutcome {
  readonly receivers?: readonly PartyName[] | undefined;
}

export interface Scheme {
  /** Whether a daemon can do most of the work before there is a message. */
  readonly hasPresignatures: boolean;
  /** Makes new partial signatures. Receivers get the signatures, in the order of the messages. */
  sign(context: KeyContext & SignInputs, asked: Asked): Promise<SignOutcome>;
  /** The session that sends the `stored` partial signatures of these messages again. */
  again(sharing: Sharing, messages: readonly ReadMessage[], stored: StoredSigning): SessionAgain;
}

export interface SessionAgain {
  readonly rounds: readonly AnyRound[];
  /** What the signers must agree on, so that their partial signatures fit. */
  readonly terms: Descriptor;
  run(run: Run, delivery: Delivery<PartialSignature>): Promise<readonly Signature[] | undefined>;
}

/** The stored key for the empty path, and else a derived one. */
export const keyAt = (sharing: Sharing, path: Path): Pick<DerivedKey, 'publicKey' | 'offset'> =>
  path.length === 0 ? { publicKey: sharing.publicKey, offset: 0n } : deriveKey(rootKeyOf(sharing), path);

/** The terms that signers and receivers must agree on in every session. */
export const signingTerms = ({ quorum, receivers, items }: Asked): Record<string, string> => ({
  quorum: listOf(quorum),
  receiver: listOf(receivers),
  kind: items.map(({ kind }) => kind).join(','),
  path: items.map(({ path }) => path.join('/')).join(','),
});

/** The terms of a request, before there are digests. */
export const termsOf = (asked: Asked): Descriptor => ({
  ...signingTerms(asked),
  message: toHex(
    messageDigest(
      asked.items.length === 1
        ? asked.items[0]!.message
        : concatBytes(...asked.items.map(({ message }) => messageDigest(message))),
    ),
  ),
});
