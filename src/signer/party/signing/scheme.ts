/**
 * This folder holds the signature schemes. This file defines their interface.
 *
 * A new scheme needs a file in this folder, an entry in `SCHEMES` of operations/sign.ts, and its curves in
 * mpc/crypto/curve/names.ts. Key generation, refresh, resharing, backups and requests are the same for all
 * schemes.
 */
import { concatBytes, toHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { type DerivedKey, deriveKey, type Path } from '../../../mpc/crypto/curve/derivation.js';
import { messageDigest } from '../../../mpc/crypto/curve/digest.js';
import type { Signature } from '../../../mpc/crypto/curve/ecdsa.js';
import type { Delivery } from '../../../mpc/protocol/deliver-partials.js';
import type { Sharing } from '../../../mpc/protocol/key-share.js';
import type { PartialSignature } from '../../../mpc/protocol/partial-signature.js';
import type { AnyRound, Run } from '../../../mpc/protocol/session/run.js';
import type { Descriptor } from '../../../mpc/protocol/session/session.js';
import type { DecodedItem, KeyContext, KeyOutcome, SignInputs, StoredSigning } from '../operation.js';
import { rootKeyOf } from '../root-key.js';
import { listOf, type SessionPlan } from '../session.js';
import type { RequestItem } from './messages.js';

/** The fields of a signing request that a scheme needs. */
export interface SigningParameters {
  readonly key: Uint8Array;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
  readonly items: readonly RequestItem[];
}

export interface SignOutcome extends KeyOutcome {
  readonly receivers?: readonly PartyName[] | undefined;
}

export interface SignatureScheme {
  /**
   * Whether the scheme has presignatures, with which a daemon can do most of the work before the message is
   * known.
   */
  readonly hasPresignatures: boolean;
  /**
   * Signs the messages, computing new partial signatures. The parties in `asked.receivers` get the
   * signatures, in the order of the messages.
   */
  sign(context: KeyContext & SignInputs, asked: SigningParameters): Promise<SignOutcome>;
  /**
   * Returns the protocol session that finishes an interrupted signing attempt. In that session, the partial
   * signatures that were `stored` during the attempt are sent again.
   */
  resendSession(sharing: Sharing, messages: readonly DecodedItem[], stored: StoredSigning): ResendSession;
}

export interface ResendSession {
  readonly rounds: readonly AnyRound[];
  /** The parameters on which the signers must agree, so that their partial signatures can be combined. */
  readonly terms: Descriptor;
  run(run: Run, delivery: Delivery<PartialSignature>): Promise<readonly Signature[] | undefined>;
}

/**
 * Returns the key that signs for `path`: the stored key if the path is empty, and otherwise a derived key.
 */
export const keyAt = (sharing: Sharing, path: Path): Pick<DerivedKey, 'publicKey' | 'offset'> =>
  path.length === 0 ? { publicKey: sharing.publicKey, offset: 0n } : deriveKey(rootKeyOf(sharing), path);

/** Returns the parameters on which the participants must agree in every signing session. */
export const signingDescriptor = ({
  quorum,
  receivers,
  items,
}: SigningParameters): Record<string, string> => ({
  quorum: listOf(quorum),
  receiver: listOf(receivers),
  kind: items.map(({ kind }) => kind).join(','),
  path: items.map(({ path }) => path.join('/')).join(','),
});

/** Returns the plan of a session that creates its own nonces, and then signs. */
export const signingPlan = (
  name: string,
  asked: SigningParameters,
  { sharings, rounds, setup, terms }: Pick<SessionPlan, 'sharings' | 'rounds' | 'setup' | 'terms'>,
): SessionPlan => ({
  id: `${name} signature`,
  operation: 'sign',
  parties: asked.quorum,
  keyId: asked.key,
  sharings,
  rounds,
  setup,
  terms: Object.assign(signingDescriptor(asked), terms),
});

/**
 * Returns the parameters on which the participants must agree when they choose a sharing of the key, before
 * signing. The messages may not be decoded yet, so a hash of the raw messages identifies them.
 */
export const descriptorWithMessageHash = (asked: SigningParameters): Descriptor => ({
  ...signingDescriptor(asked),
  message: toHex(
    messageDigest(
      asked.items.length === 1
        ? asked.items[0]!.message
        : concatBytes(...asked.items.map(({ message }) => messageDigest(message))),
    ),
  ),
});
