/** Decodes the messages of a signing request. Every signer does this independently. */

import { bytesToBigint, fromHex, toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import type { Point } from '../../../mpc/crypto/curve/curve.js';
import { deriveKey } from '../../../mpc/crypto/curve/derivation.js';
import { isSignature } from '../../../mpc/crypto/curve/ecdsa.js';
import type { Sharing } from '../../../mpc/protocol/key-share.js';
import { MAX_ITEMS } from '../../../mpc/protocol/sign.js';
import { type Catalog, catalogOf } from '../../../policy/content/catalog.js';
import { decodeMessage, MESSAGE_TYPES, type MessageTypeName } from '../../../policy/content/content.js';
import {
  type DecodedMessage,
  type DecoderContext,
  type MessageType,
  refusal,
} from '../../../policy/content/message-type.js';
import type { SignedOriginal } from '../../../policy/content/signed-original.js';
import { signingKeyOf } from '../../../policy/content/signing-key.js';
import type { ClusterConfig } from '../../config/cluster.js';
import type { DecodedItem } from '../operation.js';
import type { PaymentTag } from '../payment-fields.js';
import { rootKeyOf } from '../root-key.js';
import { asPayment, checkTerms, replacedBy } from './payments.js';
import { countRefusal } from './refusals.js';

/** A message to sign, as it appears in a request. */
export interface RequestItem {
  readonly kind: MessageTypeName;
  readonly path: number[];
  readonly message: Uint8Array;
  /** A claim that the same transaction was signed before, with other fees. */
  readonly original?: SignedOriginal;
  readonly payment?: PaymentTag;
}

/** The parts of a sharing and of the configuration on which the decoding depends. */
export type DecodingKey = Pick<Sharing, 'curve' | 'keyId' | 'publicKey' | 'history'>;
type DecodingConfig = Catalog & Pick<ClusterConfig, 'hosts' | 'names' | 'payees'>;

/**
 * The maximum number of inner calls in one request. An inner call is a contract call that is wrapped in
 * another one, as in an Ethereum multicall. The limit bounds the work, because every approval rule is
 * evaluated for every call.
 */
const MAX_CALLS = 1000;

/**
 * Decodes all messages for the key of `sharing`.
 *
 * Throws `CONTENT` if a message cannot be decoded completely. Also throws `CONTENT` if a hash to sign is 0,
 * because anyone can sign that hash without the key. Throws `USAGE` if a derived key does not exist, if the
 * messages have too many inner calls, or if they need too many signatures.
 *
 * The metrics count each message that cannot be decoded, except in a dry run.
 */
export async function decodeItems(
  items: readonly RequestItem[],
  sharing: DecodingKey,
  cluster: DecodingConfig,
  { isDryRun = false, most = MAX_ITEMS } = {},
): Promise<readonly DecodedItem[]> {
  const decodings: DecodedItem[] = [];
  let calls = 0;
  for (const item of items) {
    // Some messages take a second to decode. Yield to the event loop between messages, so that other requests
    // can proceed.
    if (decodings.length > 0) await new Promise((resolve) => setImmediate(resolve));
    const decoding = decodeItem(item, sharing, cluster);
    decodings.push(await (isDryRun ? decoding : decoding.catch((error) => countRefusal(error, item.kind))));
    calls += decodings.at(-1)!.calls?.length ?? 0;
    if (calls > MAX_CALLS)
      throw new MpcError('USAGE', `the messages have more than ${MAX_CALLS} calls inside`, {
        hint: 'divide the messages among several requests',
      });
  }
  const count = decodings.flatMap(({ digests }) => digests).length;
  if (count <= most) return decodings;
  throw new MpcError('USAGE', `${count} signatures in one request, and ${most} are allowed`, {
    hint: 'divide the messages among several requests',
  });
}

export async function decodeItem(
  item: RequestItem,
  sharing: DecodingKey,
  cluster: DecodingConfig,
): Promise<DecodedItem> {
  const { kind, path, message, payment } = item;
  const { publicKey, history, curve } = sharing;
  const derived = path.length === 0 ? undefined : deriveKey(rootKeyOf(sharing), path).publicKey;
  const key = signingKeyOf(publicKey, history?.chainCode, history?.network);
  const { hosts, names, payees } = cluster;
  const context = { ...catalogOf(cluster), key, path, hosts, names, payees };
  const read = replacingItself(await decodeMessage(kind, message, context), sharing, path);
  if (payment?.terms) await checkTerms(message, read.signer!, payment.terms);
  const replaced = payment?.replaces && (await replacedBy(read, payment.replaces, context));
  const original = replaced?.original ?? item.original;
  const signedFee = original && (await signedFeeOf(item, original, derived ?? publicKey, context));
  const shown = payment ? asPayment(read, payment, replaced, signedFee !== undefined, context) : read;
  const decoded = original === undefined ? shown : { ...shown, signedFee };
  if (decoded.digests.some(({ digest }) => curve.mod(bytesToBigint(digest)) === 0n))
    throw refusal(
      'the digest is 0 modulo the order of the curve',
      'anybody can sign this digest without the key',
    );
  if (derived === undefined) return { kind, path, message, ...decoded };
  const signedBy = {
    name: 'signed by',
    value: `derived key ${path.join('/')}, ${toHex(curve.name === 'Ed25519' ? derived.toUncompressed() : derived.toBytes())}`,
  };
  // A mark is a highlighted range of text in one of the `fields`, and refers to that field by index. Shift
  // these indexes, because `signedBy` becomes the first field.
  const marks = decoded.marks?.map((mark) =>
    mark.field === undefined ? mark : { ...mark, field: mark.field + 1 },
  );
  return { kind, path, message, ...decoded, marks, fields: [signedBy, ...decoded.fields] };
}

/**
 * Lets a message without a nonce or inputs replace only itself, so that limits count it once if it is signed
 * again. With another key, the same message would move another account's money.
 */
function replacingItself(read: DecodedMessage, { keyId }: DecodingKey, path: number[]): DecodedMessage {
  if (read.consumes !== undefined || read.digests.length !== 1) return read;
  const name = `message ${toHex(keyId)} ${path.join('/')} ${toHex(read.digests[0]!.digest)}`;
  return Object.assign({}, read, { consumes: [name] });
}

/**
 * Returns the fee of `original`, if `publicKey` has really signed the message of `item` with those fees.
 * Otherwise the claim is ignored, and the message counts in full against limits.
 */
async function signedFeeOf(
  { kind, message }: RequestItem,
  original: SignedOriginal,
  publicKey: Point,
  context: DecoderContext,
): Promise<string | undefined> {
  const { withFees }: MessageType = MESSAGE_TYPES[kind];
  if (withFees === undefined) return undefined;
  try {
    const { digests, facts } = await decodeMessage(kind, await withFees(message, original.fees), context);
    const signature = fromHex(original.signature)!;
    return isSignature(publicKey.curve, publicKey, digests[0]!.digest, signature, 'compact')
      ? facts.fee
      : undefined;
  } catch {
    // No transaction can have these fees.
    return undefined;
  }
}
