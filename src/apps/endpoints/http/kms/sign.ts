/** The AWS KMS commands `Sign` and `Verify`. */

import { z } from 'zod';
import { fromHex } from '../../../../core/bytes.js';
import { messageDigest } from '../../../../mpc/crypto/curve/digest.js';
import { isSignature } from '../../../../mpc/crypto/curve/ecdsa.js';
import { isEcdsa } from '../../../../mpc/crypto/curve/names.js';
import { suiteOf } from '../../../../mpc/crypto/schnorr/suites.js';
import { usualHex } from '../../../../mpc/crypto/signatures/described.js';
import { base64Field } from '../../../../signer/party/request-fields.js';
import { inForce } from '../../../../signer/party/sharings.js';
import type { ClientSession } from '../../../../signer/service/clients/session.js';
import type { ListedKey } from '../../../../signer/storage/keystore/keystore.js';
import { KmsError, waitsForApproval } from './errors.js';
import { membersOf } from './input.js';
import { arnOf, checkAvailable, checkEnabled, keyIdMember, keyNamed, requireKeySpec } from './keys.js';
import type { KmsAttempt } from './retries.js';

const blob = base64Field.refine(({ length }) => length > 0, 'is empty, and must have at least 1 byte');

const SIGN = {
  KeyId: keyIdMember,
  // AWS KMS limits a message to 4 KiB, so clients send only a digest of anything larger. This daemon accepts
  // any message that fits into the HTTP body. Clients can then send the whole message, and approvers can read
  // it.
  Message: blob,
  MessageType: z.enum(['RAW', 'DIGEST']).default('RAW'),
  SigningAlgorithm: z.string(),
  DryRun: z.boolean().default(false),
};
const VERIFY = {
  ...SIGN,
  Signature: blob.refine(({ length }) => length <= 6144, 'has more than 6144 bytes'),
};

export async function Sign(session: ClientSession, input: unknown, attempt: KmsAttempt): Promise<object> {
  const members = membersOf(SIGN, input);
  const key = keyNamed(session, members.KeyId);
  checkEnabled(key);
  checkAvailable(session, key);
  const digest = digestOf(key, members);
  const isRaw = members.MessageType === 'RAW';
  // A client that sends a digest may have registered the message before, at `POST /v1/messages`. `announced`
  // looks up that message.
  const item = isRaw ? await session.identify(key, members.Message) : session.announced(key, digest);
  if (members.DryRun) {
    await session.checkSigning(key, item);
    throw wouldSucceed();
  }
  const signature = await session.sign(key, item, attempt.once);
  if (signature === undefined) throw waitsForApproval('the signature');
  const Signature = Buffer.from(fromHex(usualHex(signature))!).toString('base64');
  return { KeyId: arnOf(key), Signature, SigningAlgorithm: members.SigningAlgorithm };
}

export function Verify(session: ClientSession, input: unknown): object {
  const members = membersOf(VERIFY, input);
  const key = keyNamed(session, members.KeyId);
  checkEnabled(key);
  const { curve, publicKey } = inForce(key).sharing;
  const digest = digestOf(key, members);
  const isValid = isEcdsa(curve.name)
    ? isSignature(curve, publicKey, digest, members.Signature)
    : suiteOf(curve).verify(members.Signature, members.Message, publicKey);
  if (!isValid)
    throw new KmsError('KMSInvalidSignatureException', 'the signature is not of this message and key');
  if (members.DryRun) throw wouldSucceed();
  return { KeyId: arnOf(key), SignatureValid: true, SigningAlgorithm: members.SigningAlgorithm };
}

const wouldSucceed = (): KmsError =>
  new KmsError('DryRunOperationException', 'the request would have succeeded');

/**
 * Returns the 32-byte digest of the message. ECDSA signs this digest. Ed25519 signs the whole message
 * instead. Throws if `SigningAlgorithm` is not the key's algorithm.
 */
function digestOf(
  key: ListedKey,
  { Message, MessageType, SigningAlgorithm }: z.output<z.ZodObject<typeof SIGN>>,
): Uint8Array {
  const { algorithm, curve } = requireKeySpec(key);
  if (SigningAlgorithm !== algorithm)
    throw new KmsError('InvalidKeyUsageException', `the keys here on ${curve} sign by ${algorithm} only`);
  if (MessageType === 'RAW') return messageDigest(Message);
  if (!isEcdsa(curve))
    throw new KmsError(
      'ValidationException',
      `${algorithm} signs the whole message: give the MessageType RAW`,
    );
  if (Message.length === 32) return Message;
  throw new KmsError(
    'ValidationException',
    `the digest has ${Message.length} bytes, and ${algorithm} needs 32`,
  );
}
