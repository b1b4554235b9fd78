/** The commands `Sign` and `Verify`. */
import { z } from 'zod';
import { fromHex } from '../../../core/bytes.js';
import { messageDigest } from '../../../crypto/curve/digest.js';
import { isSignature } from '../../../crypto/curve/ecdsa.js';
import { inForce } from '../../../party/key-ring.js';
import { base64Field } from '../../../party/operations/fields.js';
import type { ClientSession } from '../../../service/clients/session.js';
import { KmsError, waitsForApproval } from './errors.js';
import { membersOf } from './input.js';
import { ALGORITHM, arnOf, checkAvailable, checkEnabled, keyIdMember, keyNamed } from './keys.js';
import type { Attempt } from './retries.js';

const blob = base64Field.refine(({ length }) => length > 0, 'is empty, and must have at least 1 byte');

const SIGN = {
  KeyId: keyIdMember,
  // AWS's service takes 4 KiB. Approvers read whole messages here, so only the body has a limit.
  Message: blob,
  MessageType: z.enum(['RAW', 'DIGEST']).default('RAW'),
  SigningAlgorithm: z.string(),
  DryRun: z.boolean().default(false),
};
const VERIFY = {
  ...SIGN,
  Signature: blob.refine(({ length }) => length <= 6144, 'has more than 6144 bytes'),
};

export async function Sign(session: ClientSession, input: unknown, attempt: Attempt): Promise<object> {
  const members = membersOf(SIGN, input);
  const key = keyNamed(session, members.KeyId);
  checkEnabled(key);
  checkAvailable(session, key);
  const digest = digestOf(members);
  const isRaw = members.MessageType === 'RAW';
  const item = isRaw ? await session.identify(key, members.Message) : session.announced(key, digest);
  if (members.DryRun) {
    await session.checkSigning(key, item);
    throw wouldSucceed();
  }
  const signature = await session.sign(key, item, attempt.once);
  if (signature === undefined) throw waitsForApproval('the signature');
  const Signature = Buffer.from(fromHex(signature.der)!).toString('base64');
  return { KeyId: arnOf(key), Signature, SigningAlgorithm: ALGORITHM };
}

export function Verify(session: ClientSession, input: unknown): object {
  const members = membersOf(VERIFY, input);
  const key = keyNamed(session, members.KeyId);
  checkEnabled(key);
  const { curve, publicKey } = inForce(key).sharing;
  if (!isSignature(curve, publicKey, digestOf(members), members.Signature))
    throw new KmsError('KMSInvalidSignatureException', 'the signature is not of this message and key');
  if (members.DryRun) throw wouldSucceed();
  return { KeyId: arnOf(key), SignatureValid: true, SigningAlgorithm: ALGORITHM };
}

const wouldSucceed = (): KmsError =>
  new KmsError('DryRunOperationException', 'the request would have succeeded');

/** The 32 bytes that ECDSA signs. */
function digestOf({
  Message,
  MessageType,
  SigningAlgorithm,
}: z.output<z.ZodObject<typeof SIGN>>): Uint8Array {
  if (SigningAlgorithm !== ALGORITHM)
    throw new KmsError('InvalidKeyUsageException', `the keys here sign by ${ALGORITHM} only`);
  if (MessageType === 'RAW') return messageDigest(Message);
  if (Message.length === 32) return Message;
  throw new KmsError(
    'ValidationException',
    `the digest has ${Message.length} bytes, and ${ALGORITHM} needs 32`,
  );
}
