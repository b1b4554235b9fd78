/**
 * Signs messages that arrive without a message type, as they do over PKCS#11. The type is detected from the
 * message. Client permissions are not checked: the file permissions of the endpoint's socket are the only
 * access control.
 */

import { fromHex, toHex } from '../../core/bytes.js';
import { messageDigest } from '../../mpc/crypto/curve/digest.js';
import { isEcdsa } from '../../mpc/crypto/curve/names.js';
import { printId } from '../../mpc/protocol/key-share.js';
import { isMessageTypeName, MESSAGE_TYPES, type MessageTypeName } from '../../policy/content/content.js';
import { chooseKey } from '../party/choose-key.js';
import { decodeCallItem, itemParams } from '../party/operations/sign.js';
import { countRefusal } from '../party/signing/refusals.js';
import type { ListedKey } from '../storage/keystore/keystore.js';
import { identifyKind } from './clients/identify.js';
import { parse } from './parse.js';
import type { Requester, User } from './parts.js';
import type { Service } from './service.js';

/** Either a whole message whose SHA-256 hash is to be signed, or a raw digest of 32 bytes. */
export type UntypedPayload = { readonly message: Uint8Array } | { readonly digest: Uint8Array };

export const signsDigests = ({ terms: attributes }: ListedKey): boolean =>
  attributes.kinds.includes('digest');

/** Whether the key can sign the SHA-256 hash of at least one type of message. */
export const signsSha256 = (key: ListedKey): boolean =>
  isEcdsa(key.curve.name) &&
  (signsDigests(key) ||
    key.terms.kinds.some((kind) => isMessageTypeName(kind) && MESSAGE_TYPES[kind].hash === 'SHA-256'));

/**
 * Makes one signing request, and returns the signature as the bytes of `r` followed by the bytes of `s`. If
 * the message is of no type that the key may sign, throws `CONTENT` and makes no request.
 */
export async function signUntyped(
  service: Service,
  key: ListedKey,
  signed: UntypedPayload,
  { client, signal }: Pick<User, 'client' | 'signal'>,
): Promise<Uint8Array> {
  const params = { key: printId(key.keyId), items: [await itemOf(service, key, signed)] };
  const requester: Requester = { emit: () => {}, signal, client, authorise: (made) => made };
  const { outcome } = await service.ask('sign', params, requester);
  const { r, s } = (await outcome).signatures![0]!;
  return fromHex(r + s)!;
}

interface TypedMessage {
  readonly kind: MessageTypeName;
  readonly message: string;
}

const item = (kind: MessageTypeName, bytes: Uint8Array): TypedMessage => ({
  kind,
  message: Buffer.from(bytes).toString('base64'),
});

/**
 * Returns the message with its detected type. Tries the decoder of each message type that the key may sign.
 * At most one decoder succeeds, because a key never has two types that accept the same message.
 */
async function itemOf({ context }: Service, key: ListedKey, signed: UntypedPayload): Promise<TypedMessage> {
  if ('digest' in signed) return item('digest', signed.digest);
  const { message } = signed;
  if (signsDigests(key)) return item('digest', messageDigest(message));
  const stored = chooseKey(context.store, printId(key.keyId));
  const kind = await identifyKind(message, key.terms.kinds, async (each) => {
    const { digests } = await decodeCallItem(parse(itemParams, item(each, message)), stored, context.cluster);
    return digests.map(({ digest }) => toHex(digest));
  }).catch(countRefusal);
  return item(kind, message);
}
