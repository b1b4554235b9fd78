/**
 * The operation that signs messages with a stored key (docs/security/protocol.md §8). Every signer decodes
 * each message on its own, and computes the hash to sign. Two terms are used below:
 *
 * - An "item" is one message with its message type and derivation path.
 * - The "receivers" are the signers that get the finished signatures.
 */

import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { asciiJson } from '../../../core/untrusted.js';
import type { Curve } from '../../../mpc/crypto/curve/curve.js';
import { MAX_PATH_LENGTH, parsePath } from '../../../mpc/crypto/curve/derivation.js';
import { messageDigest } from '../../../mpc/crypto/curve/digest.js';
import { type SchemeName, schemeOf } from '../../../mpc/crypto/curve/names.js';
import { describeSignature } from '../../../mpc/crypto/signatures/described.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { MAX_ITEMS } from '../../../mpc/protocol/sign.js';
import {
  curvesOf,
  guessMessageType,
  MESSAGE_TYPES,
  type MessageTypeName,
  plainMessage,
} from '../../../policy/content/content.js';
import { signedOriginalSchema } from '../../../policy/content/signed-original.js';
import type { ClusterConfig } from '../../config/cluster.js';
import { MAX_ROWS, paymentRequestField, predecessorsField } from '../../storage/audit/fields.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { checkHasAttributes } from '../backups/losses.js';
import { checkComplete, checkEnabled, checkParties, chooseKey } from '../choose-key.js';
import { checkUnfrozen, frozenLast } from '../freezes/check.js';
import { gated } from '../gate.js';
import type { CallableOperation, DecodedItem, SignInputs } from '../operation.js';
import { MAX_NOTES_LENGTH, type PaymentTag, paymentTagSchema } from '../payment-fields.js';
import { chooseQuorum, resolveQuorum } from '../quorum.js';
import {
  commonFieldsFor,
  commonRequestFields,
  keyIdField,
  kindField,
  partiesField,
  partyField,
  refused,
} from '../request-fields.js';
import { describeSharing } from '../sharing-facts.js';
import { inForce, newestOf } from '../sharings.js';
import { ecdsa } from '../signing/ecdsa.js';
import { decodeItem, decodeItems, type RequestItem } from '../signing/messages.js';
import { signersOf } from '../signing/presign.js';
import type { SignatureScheme, SignOutcome } from '../signing/scheme.js';
import { schnorr } from '../signing/schnorr.js';
import { signStored } from '../signing/stored.js';
import { resultOf } from './results.js';
import { itemParams, signParams as order, signedFields } from './sign-schemas.js';

const SCHEMES: Readonly<Record<SchemeName, SignatureScheme>> = { ecdsa, schnorr };

const schemeFor = ({ name }: Curve): SignatureScheme => SCHEMES[schemeOf(name)];

const itemField = z.strictObject({
  kind: kindField,
  path: z.array(z.int().min(0).max(0x7fffffff)).max(MAX_PATH_LENGTH),
  message: z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'not a message'),
  original: signedOriginalSchema.exactOptional(),
  payment: paymentTagSchema.exactOptional(),
});

export { itemParams, type RequestItem };

const request = z
  .strictObject({
    operation: z.literal('sign'),
    ...commonRequestFields,
    key: keyIdField,
    /** Exactly the parties that sign, in the order of their names. */
    quorum: partiesField,
    receivers: partiesField,
    /**
     * Who gets the signatures: `all` for every signer, or the name of one party, which must then be a signer.
     * If this field is set, `quorum` and `receivers` are only a proposal, and the initiator may later choose
     * another quorum.
     */
    receiver: partyField.exactOptional(),
    items: z.array(itemField).min(1).max(MAX_ROWS),
    predecessors: predecessorsField.exactOptional(),
    paymentRequest: paymentRequestField.exactOptional(),
  })
  .refine(
    ({ items, paymentRequest }) => paymentRequest !== undefined || items.length <= MAX_ITEMS,
    'has too many messages',
  );
export type SignRequest = z.output<typeof request>;

const result = resultOf(signedFields, ({ sharing, receivers, signatures }: SignOutcome) => ({
  ...describeSharing(sharing),
  receivers: receivers && [...receivers],
  signatures: signatures?.map(describeSignature),
}));

export const sign: CallableOperation<z.output<typeof order>, SignRequest, typeof result, SignInputs> = {
  name: 'sign',
  words: 'sign',
  autoMayApprove: true,
  makesShares: false,
  params: order,
  request,
  result,
  exclusive: false,

  requestOf(
    { key, items, quorum: wanted, receiver },
    { cluster, store, clock, random, client, note, predecessors, payments, paymentRequest, isUp, failuresOf },
  ) {
    const stored = chooseKey(store, key);
    const { sharing } = newestOf(stored);
    checkComplete(stored);
    checkHasAttributes(store, printId(stored.keyId));
    checkEnabled(stored, store.party, 'USAGE');
    checkParties(cluster, sharing);
    const { parties, policy, keyId } = sharing;
    if (isUp !== undefined) checkUnfrozen(store, keyId, 'REJECTED');
    const { quorum, receivers } =
      isUp === undefined
        ? resolveQuorum(parties, policy, wanted, receiver)
        : chooseQuorum(
            sharing,
            store.party,
            { isUp, failuresOf: frozenLast(store, keyId, failuresOf) },
            { quorum: wanted, receiver },
          );
    const { kinds } = stored.terms;
    return {
      operation: 'sign',
      ...commonFieldsFor({ clock, random, client, note }),
      key: keyId,
      quorum: [...quorum],
      receivers: [...receivers],
      // Setting `receiver` allows the initiator to switch to another quorum later. So set it only in a daemon
      // (which provides `isUp`), and only if the caller has not named a quorum (`wanted`).
      ...(isUp !== undefined && wanted === undefined && { receiver: receiver ?? store.party }),
      ...(predecessors && { predecessors }),
      ...(paymentRequest && { paymentRequest }),
      items: items
        .map((item) => requestItemOf(item, kindOf(item, kinds, sharing.curve.name)))
        .map((item, at) => (payments === undefined ? item : { ...item, payment: payments[at]! })),
    };
  },

  participants(asked, party) {
    const { key: keyId, quorum, receivers, receiver, items } = asked;
    const signers = signersOf({ keyId, quorum }, party);
    if (quorum.includes(party.store.party) && !party.isOpen) checkUnfrozen(party.store, keyId);
    if (quorum.filter((name) => receivers.includes(name)).join() !== receivers.join())
      throw refused('the receivers are not members of the quorum, or are named out of order');
    if (receiver !== undefined && receivers.join() !== receiversOf(quorum, receiver).join())
      throw refused('the receivers are not those that the request names');
    const stored = party.store.key(keyId)!;
    const { kinds } = stored.terms;
    const other = items.find(({ kind }) => !kinds.includes(kind));
    if (other !== undefined)
      throw refused(`the key signs ${kinds.join(', ')} at ${party.store.party}, not ${other.kind}`);
    checkPaymentTags(asked);
    return signers;
  },

  nameAfter: () => undefined,

  isToldByFacts: true,

  choice: {
    holders: ({ sharing }) => sharing!.parties,
    choose({ key, receiver }, { store }, peers) {
      const stored = store.key(key);
      if (stored === undefined || receiver === undefined) return undefined;
      const ranked = { ...peers, failuresOf: frozenLast(store, key, peers.failuresOf) };
      return chooseQuorum(newestOf(stored).sharing, store.party, ranked, { receiver }).quorum;
    },
    with: (asked, quorum) =>
      asked.receiver === undefined
        ? undefined
        : { ...asked, quorum: [...quorum], receivers: receiversOf(quorum, asked.receiver) },
  },

  facts({ key: keyId, quorum, receivers, receiver, items, predecessors }) {
    const key = printId(keyId);
    const kinds = [...new Set(items.map(({ kind }) => kind))].join(', ');
    const plural = items[0]?.payment === undefined ? 'messages' : 'payments';
    const summary = `sign ${items.length === 1 ? 'a message' : `${items.length} ${plural}`} (${kinds}) with the key ${key}`;
    return { summary, key, quorum, receivers, receiver, items: items.map(describeItem), predecessors };
  },

  decode: ({ key, items, paymentRequest }, { cluster, store }) =>
    decodeItems(items, inForce(store.key(key)!).sharing, cluster, {
      most: paymentRequest ? MAX_ROWS : MAX_ITEMS,
    }),

  presignatures: ({ key, quorum }, { curve }) =>
    schemeFor(curve).hasPresignatures ? { keyId: key, quorum } : undefined,

  together: (requests) => ({ ...requests[0]!, items: requests.flatMap(({ items }) => items) }),

  run: gated('before the partial signatures are sent or used', (context, asked) => {
    const scheme = schemeFor(context.session.curve);
    return context.stored === undefined
      ? scheme.sign(context, asked)
      : signStored(context, scheme, context.stored, asked);
  }),
};

/** Throws unless the request is a payment request, a signing of payments, replacements, or none of these. */
function checkPaymentTags({ items, paymentRequest, quorum, receiver }: SignRequest): void {
  const first = items[0]!.payment;
  if (paymentRequest === undefined && items.every(({ payment }) => payment === undefined)) return;
  const tags = items.flatMap(({ kind, payment }) => (kind === 'ethereum' && payment) || []);
  if (first === undefined || tags.length < items.length)
    throw refused('a request with payments has a message that is not the transaction of a payment');
  const isReplacement = first.replaces !== undefined;
  const fits = ({ replaces, request, terms, isAutomatic }: PaymentTag): boolean => {
    if (isAutomatic !== first.isAutomatic) return false;
    if ((replaces !== undefined) !== isReplacement || request !== first.request) return false;
    if (terms === undefined) return first.terms === undefined && (request ?? paymentRequest) === undefined;
    const isRow = terms.nonce === undefined;
    return (
      first.terms !== undefined &&
      isRow === (paymentRequest !== undefined) &&
      (isReplacement || 'content' in terms)
    );
  };
  const isRequestValid =
    !isReplacement && first.request === undefined && paymentRequest?.folders.length === quorum.length;
  // Approvals count only for the named signers, so neither request may leave its quorum open.
  const hasNamedSigners = paymentRequest !== undefined || (first.request !== undefined && !isReplacement);
  if (
    !tags.every(fits) ||
    new Set(tags.map(({ id }) => id)).size < tags.length ||
    (paymentRequest !== undefined && !isRequestValid) ||
    (hasNamedSigners && receiver !== undefined) ||
    asciiJson(tags.flatMap(({ note }) => note ?? [])).length > MAX_NOTES_LENGTH
  )
    throw refused('the payments of the request do not fit together');
}

const receiversOf = (quorum: readonly PartyName[], receiver: string): PartyName[] =>
  receiver === 'all' ? [...quorum] : [receiver];

export const defaultKind = (kinds: readonly string[]): MessageTypeName =>
  kinds.length === 1 ? (kinds[0] as MessageTypeName) : 'bytes';

/**
 * Returns the message type of an item, for a key that signs `kinds`. Throws `USAGE` if the key does not sign
 * that type.
 */
export function kindOf(
  { kind, message }: z.output<typeof itemParams>,
  kinds: readonly string[],
  curve: string,
): MessageTypeName {
  const chosen = kind ?? defaultKind(kinds);
  if (kinds.includes(chosen)) return chosen;
  throw kind === undefined ? unnamedKind(kinds, guessMessageType(message)) : otherKinds(kind, kinds, curve);
}

/**
 * Converts an item of an API call to an item of a request. A message in an input format such as hex is
 * converted to raw bytes. Signing calls from all APIs pass through this function, so peers, approvers and
 * logs see only the raw bytes.
 */
export const requestItemOf = (
  { message, path }: z.output<typeof itemParams>,
  kind: MessageTypeName,
): RequestItem => ({
  kind,
  message: plainMessage(kind, message),
  path: path === undefined ? [] : [...parsePath(path)],
});

const unnamedKind = (kinds: readonly string[], likely: MessageTypeName | undefined): MpcError =>
  new MpcError('USAGE', `the key signs several message types: ${kinds.join(', ')}`, {
    hint: `specify the message type with --kind${likely === undefined ? '' : `; it looks like ${likely}`}`,
  });

function otherKinds(kind: MessageTypeName, kinds: readonly string[], curve: string): MpcError {
  const curves: readonly string[] = curvesOf(MESSAGE_TYPES[kind]);
  return new MpcError('USAGE', `the key does not sign ${kind}, only ${kinds.join(', ')}`, {
    hint: curves.includes(curve)
      ? 'choose one of these message types with --kind, use another key, or change what this key signs: `ecdsa-mpc keys terms`'
      : `no key on ${curve} signs ${kind}: give a whole message of a type that the key signs, or use a key on ${curves.join(' or ')}`,
  });
}

/**
 * Describes an item in one line: the message type, and the message's SHA-256 and length. If a derived key
 * signs, its path follows.
 */
const describeItem = ({ kind, path, message }: RequestItem): string =>
  [kind, toHex(messageDigest(message)), message.length, ...(path.length === 0 ? [] : [path.join('/')])].join(
    ' ',
  );

/** Decodes an item of an API call for this key. Throws if the message cannot be decoded. */
export async function decodeCallItem(
  item: z.output<typeof itemParams>,
  key: StoredKey,
  cluster: ClusterConfig,
): Promise<DecodedItem> {
  return await decodeItem(requestItemOf(item, item.kind ?? 'bytes'), inForce(key).sharing, cluster);
}
