/**
 * The commands of AWS's Key Management Service for signing keys, in its JSON protocol. So programs that know that service use
 * the keys of this daemon unchanged. Region and account mean nothing here.
 *
 * https://docs.aws.amazon.com/kms/latest/APIReference/
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { fromHex } from '../../core/bytes.js';
import { asMpcError, type ErrorCode } from '../../core/errors.js';
import { isSignature, publicKeyPem } from '../../crypto/curve/ecdsa.js';
import { checkComplete } from '../../party/choose-key.js';
import { inForce } from '../../party/key-ring.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import type { ClientSession } from '../clients/session.js';

/** The header that names the command. */
export const TARGET_HEADER = 'x-amz-target';
const SERVICE = 'TrentService.';

/** An error as clients of AWS know it. */
class KmsError extends Error {
  constructor(
    readonly type: string,
    message: string,
    readonly status = 400,
  ) {
    super(message);
  }
}

const ALGORITHM = 'ECDSA_SHA_256';
const KEY_SPECS = { 'P-256': 'ECC_NIST_P256', secp256k1: 'ECC_SECG_P256K1' } as const;
const ACCOUNT = '000000000000';
const ARN = `arn:aws:kms:local:${ACCOUNT}:`;

const keyId = z.string().min(1).max(2048);
const bytes = z.base64().transform((text) => new Uint8Array(Buffer.from(text, 'base64')));
const pageFields = { Limit: z.int().min(1).max(1000).default(100), Marker: z.string().optional() };
const messageFields = {
  KeyId: keyId,
  Message: bytes,
  MessageType: z.enum(['RAW', 'DIGEST']).default('RAW'),
  SigningAlgorithm: z.string(),
};
const signInput = z.object({ ...messageFields, DryRun: z.boolean().default(false) });
const verifyInput = z.object({ ...messageFields, Signature: bytes });

type Handler = (session: ClientSession, input: unknown) => object | Promise<object>;

const HANDLERS: Readonly<Record<string, Handler>> = {
  ListKeys({ keys }, input) {
    const entries = keys.map((key) => ({ KeyId: uuidOf(key), KeyArn: arnOf(key) }));
    const { page, ...rest } = pageOf(entries, ({ KeyId }) => KeyId, input);
    return { Keys: page, ...rest };
  },

  ListAliases(session, input) {
    const { KeyId } = parse(z.object({ KeyId: keyId.optional() }), input);
    const keys = KeyId === undefined ? session.keys : [keyNamed(session, KeyId)];
    const named = keys.filter(({ terms }) => terms.name !== null);
    const entries = named.map((key) => {
      const AliasName = `alias/${key.terms.name}`;
      return { AliasName, AliasArn: ARN + AliasName, TargetKeyId: uuidOf(key) };
    });
    const { page, ...rest } = pageOf(entries, ({ AliasName }) => AliasName, input);
    return { Aliases: page, ...rest };
  },

  ListResourceTags(session, input) {
    keyNamed(session, parse(z.object({ KeyId: keyId }), input).KeyId);
    return { Tags: [], Truncated: false };
  },

  DescribeKey(session, input) {
    const key = keyNamed(session, parse(z.object({ KeyId: keyId }), input).KeyId);
    const { name, state, deletedAt } = key.terms;
    return {
      KeyMetadata: {
        ...describe(key),
        AWSAccountId: ACCOUNT,
        KeyId: uuidOf(key),
        Arn: arnOf(key),
        Description: name ?? '',
        Enabled: state === 'enabled',
        KeyState: KEY_STATES[state],
        DeletionDate: deletedAt === null ? undefined : Date.parse(deletedAt) / 1000,
        KeyManager: 'CUSTOMER',
        Origin: 'EXTERNAL_KEY_STORE',
        MultiRegion: false,
      },
    };
  },

  GetPublicKey(session, input) {
    const key = keyNamed(session, parse(z.object({ KeyId: keyId }), input).KeyId);
    const { curve, publicKey } = inForce(key).sharing;
    const PublicKey = publicKeyPem(curve, publicKey).replace(/-----.*-----|\n/g, '');
    return { ...describe(key), KeyId: arnOf(key), PublicKey };
  },

  async Sign(session, input) {
    const fields = parse(signInput, input);
    const key = keyNamed(session, fields.KeyId);
    checkState(key);
    const digest = digestOf(fields);
    const isRaw = fields.MessageType === 'RAW';
    const item = isRaw ? await session.identify(key, fields.Message) : session.announced(key, digest);
    if (fields.DryRun) {
      session.checkSigning(key, item);
      throw new KmsError('DryRunOperationException', 'the request would have succeeded');
    }
    const signature = await session.sign(key, item);
    if (signature === undefined)
      throw new KmsError('DependencyTimeoutException', 'the signature waits for approval: ask again', 503);
    const Signature = Buffer.from(fromHex(signature.der)!).toString('base64');
    return { KeyId: arnOf(key), Signature, SigningAlgorithm: ALGORITHM };
  },

  Verify(session, input) {
    const fields = parse(verifyInput, input);
    const key = keyNamed(session, fields.KeyId);
    const { curve, publicKey } = inForce(key).sharing;
    if (!isSignature(curve, publicKey, digestOf(fields), fields.Signature))
      throw new KmsError('KMSInvalidSignatureException', 'the signature is not of this message and key');
    return { KeyId: arnOf(key), SignatureValid: true, SigningAlgorithm: ALGORITHM };
  },
};

/** Carries out the command that the header names. {@link describeKmsError} answers what it throws. */
export async function answerKms(session: ClientSession, target: string, body: unknown): Promise<object> {
  const name = target.startsWith(SERVICE) ? target.slice(SERVICE.length) : '';
  if (!Object.hasOwn(HANDLERS, name))
    throw new KmsError(
      'UnsupportedOperationException',
      `there is no command ${JSON.stringify(target.slice(0, 80))}`,
    );
  return await HANDLERS[name]!(session, body);
}

/** What a client is told of an error of this program. The log says more. */
export const INTERNAL = 'the daemon has failed: its log says more';

/** How clients of AWS know the errors of this program. They ask again after an answer with status 500 or more. */
const TYPES: Partial<Readonly<Record<ErrorCode, { readonly type: string; readonly status?: number }>>> = {
  FORBIDDEN: { type: 'AccessDeniedException' },
  REJECTED: { type: 'AccessDeniedException' },
  USAGE: { type: 'ValidationException' },
  CONTENT: { type: 'ValidationException' },
  UNREACHABLE: { type: 'DependencyTimeoutException', status: 503 },
  TIMEOUT: { type: 'DependencyTimeoutException', status: 503 },
  PEER_LEFT: { type: 'DependencyTimeoutException', status: 503 },
  INTERRUPTED: { type: 'DependencyTimeoutException', status: 503 },
};

/** The answer for an error: `{"__type", "message"}` and its status. */
export function describeKmsError(cause: unknown): { readonly status: number; readonly body: object } {
  const error = cause instanceof KmsError ? cause : asMpcError(cause);
  const internal = { type: 'KMSInternalException', status: 500 };
  const known = 'type' in error ? error : (TYPES[error.code] ?? internal);
  const status = 'status' in known ? known.status : 400;
  if (known === internal) return { status, body: { __type: known.type, message: INTERNAL } };
  const hint = error instanceof KmsError || error.hint === undefined ? '' : `: ${error.hint}`;
  return { status, body: { __type: known.type, message: error.message + hint } };
}

function parse<T>(schema: z.ZodType<T>, input: unknown): T {
  const { data, error } = schema.safeParse(input);
  const [issue] = error?.issues ?? [];
  if (issue === undefined) return data!;
  throw new KmsError('ValidationException', `${issue.path.join('.') || 'the body'}: ${issue.message}`);
}

/** `KeyId` is the key's id as a UUID, `alias/NAME`, or the ARN of one of these. */
function keyNamed(session: ClientSession, KeyId: string): StoredKey {
  const name = KeyId.replace(/^arn:[^:]*:kms:[^:]*:[^:]*:(key\/)?/, '');
  const [, alias] = /^alias\/(.+)$/.exec(name) ?? [];
  const wanted = alias ?? (UUID.test(name) ? name.replaceAll('-', '') : undefined);
  const key = wanted === undefined ? undefined : session.key(wanted);
  if (key !== undefined) {
    checkComplete(key);
    return key;
  }
  throw new KmsError('NotFoundException', `the client has no key ${JSON.stringify(KeyId.slice(0, 200))}`);
}

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const KEY_STATES = {
  enabled: 'Enabled',
  disabled: 'Disabled',
  archived: 'Disabled',
  'pending-deletion': 'PendingDeletion',
} as const;

/** Throws what AWS's service answers when a key signs nothing. */
function checkState({ terms }: StoredKey): void {
  const state = KEY_STATES[terms.state];
  if (state === 'Disabled') throw new KmsError('DisabledException', 'the key is disabled');
  if (state === 'PendingDeletion') throw new KmsError('KMSInvalidStateException', 'the key is to be deleted');
}

/** The 16 bytes of the key's id as a UUID. */
const uuidOf = ({ keyId: id }: ListedKey): string =>
  printId(id).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');

const arnOf = (key: ListedKey): string => `${ARN}key/${uuidOf(key)}`;

function describe(key: StoredKey): object {
  const spec = KEY_SPECS[inForce(key).sharing.curve.name];
  const SigningAlgorithms = [ALGORITHM];
  return { KeySpec: spec, CustomerMasterKeySpec: spec, KeyUsage: 'SIGN_VERIFY', SigningAlgorithms };
}

/** The 32 bytes that ECDSA signs. */
function digestOf({
  Message,
  MessageType,
  SigningAlgorithm,
}: z.output<typeof signInput | typeof verifyInput>) {
  if (SigningAlgorithm !== ALGORITHM)
    throw new KmsError('InvalidKeyUsageException', `the keys here sign by ${ALGORITHM} only`);
  if (MessageType === 'RAW') return new Uint8Array(createHash('sha256').update(Message).digest());
  if (Message.length === 32) return Message;
  throw new KmsError(
    'ValidationException',
    `the digest has ${Message.length} bytes, and ${ALGORITHM} needs 32`,
  );
}

/** The entries after the one that `Marker` names, at most `Limit` of them. */
function pageOf<T>(entries: readonly T[], nameOf: (entry: T) => string, input: unknown) {
  const { Limit, Marker = '' } = parse(z.object(pageFields), input);
  const rest = entries
    .toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
    .filter((each) => nameOf(each) > Marker);
  const page = rest.slice(0, Limit);
  return rest.length > Limit
    ? { page, Truncated: true, NextMarker: nameOf(page.at(-1)!) }
    : { page, Truncated: false };
}
