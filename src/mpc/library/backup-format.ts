/**
 * The bytes of a backup (docs/security/protocol.md §10, the library):
 *
 *     "ecdsa-mpc backup" ‖ version ‖ content in CBOR ‖ checksum
 *
 * Later versions must keep this frame and its size limit, so that this one can tell them from damaged bytes.
 */
import { z } from 'zod';
import { checkArgument, isBytes } from '../../core/arguments.js';
import { bytesToBigint, concatBytes, equalBytes } from '../../core/bytes.js';
import { byteString, bytesField, decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { NENC } from '../backup/hpke.js';
import { isPartyName } from '../crypto/access/policy.js';
import { POINT_BYTES, SCALAR_BYTES } from '../crypto/curve/curve.js';
import { proofContext } from '../crypto/zk/context.js';
import * as dlog from '../crypto/zk/dlog.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import { sharingOfRecord } from '../protocol/stored-sharing.js';
import { proofField } from './backup-proofs.js';
import { type NamedKeys, namedKeysField } from './named-keys.js';
import { isRecoveryPublicKey, recipientOf } from './recovery-key.js';
import type { Key } from './types.js';

const MAGIC = 'ecdsa-mpc backup';
export const BACKUP_VERSION = 2;
const CHECKSUM_BYTES = 16;
/** 1 MiB. */
export const MAX_BYTES = 1_048_576;

const holderField = z.string().refine(isPartyName, 'not a name');

/** The schemas are built on demand, so that a bundler can leave them out. */
export const contentSchema = () =>
  z.strictObject({
    self: holderField,
    pending: z.boolean(),
    /** Newest first. Each is encrypted to the recovery key that it records for `self`. */
    sharings: z
      .array(z.strictObject({ record: byteString, recoveryKeys: namedKeysField, ciphertext: proofField }))
      .min(1)
      .max(MAX_SHARINGS),
  });

const version1Schema = () =>
  z.strictObject({
    self: holderField,
    pending: z.boolean(),
    recoveryPublicKey: bytesField(NENC).refine(isRecoveryPublicKey, 'not a key of P-256'),
    sharings: z
      .array(
        z.strictObject({
          record: byteString,
          ciphertext: proofField,
          signature: z.strictObject({ A: bytesField(POINT_BYTES), z: bytesField(SCALAR_BYTES) }),
        }),
      )
      .min(1)
      .max(MAX_SHARINGS),
  });

export type Content = z.output<ReturnType<typeof contentSchema>>;
/** What a backup holds for one sharing. */
export type Entry = Content['sharings'][number];

export interface ReadBackup extends Content {
  /** The sharings of version 1 record no recovery keys: their entries name only that of the backup. */
  readonly version: number;
}

const magic = (): Uint8Array => new TextEncoder().encode(MAGIC);
const checksumOf = (body: Uint8Array): Uint8Array => hash('library backup', [body], CHECKSUM_BYTES);

export const beginsLikeBackup = (bytes: Uint8Array): boolean =>
  equalBytes(bytes.subarray(0, MAGIC.length), magic());

export function writeBackup(content: Content): Key['share'] {
  const body = concatBytes(magic(), Uint8Array.of(BACKUP_VERSION), encodeAs(contentSchema(), content));
  return concatBytes(body, checksumOf(body)) as Key['share'];
}

/**
 * Returns a copy of the content, with no ciphertext verified yet. Throws `BACKUP` unless it is well-formed.
 */
export function readBackup(given: Uint8Array): ReadBackup {
  checkArgument(isBytes(given), 'backup is not a Uint8Array', 'give the bytes from backupOf');
  if (given.length > MAX_BYTES) throw damaged(`it has more than ${MAX_BYTES} bytes`);
  const bytes = new Uint8Array(given.buffer, given.byteOffset, given.length);
  if (!beginsLikeBackup(bytes)) throw damaged('it does not begin like a backup');
  const body = bytes.slice(0, -CHECKSUM_BYTES);
  if (!equalBytes(bytes.subarray(-CHECKSUM_BYTES), checksumOf(body))) throw damaged('its checksum is wrong');
  const version = body[MAGIC.length] ?? 0;
  if (version > BACKUP_VERSION)
    throw new MpcError(
      'BACKUP',
      `the backup has the newer format ${version}, which this version cannot read`,
      {
        hint: 'upgrade ecdsa-mpc',
      },
    );
  if (version === 0) throw damaged('it has no version');
  const content = body.subarray(MAGIC.length + 1);
  return {
    version,
    ...orDamaged(() =>
      version === 1 ? readVersion1(content) : decodeAs(contentSchema(), content, MAX_BYTES),
    ),
  };
}

/** In version 1, the share of each sharing has signed all claims of the backup. */
function readVersion1(bytes: Uint8Array): Content {
  const { self, pending, recoveryPublicKey, sharings } = decodeAs(version1Schema(), bytes, MAX_BYTES);
  const records = sharings.map(({ record }) => record);
  const sid = hash('library backup claims', [
    self,
    BigInt(pending),
    recipientOf(recoveryPublicKey).encoded,
    records,
  ]);
  for (const { record, signature } of sharings) {
    const { curve, shid, publicShares } = sharingOfRecord(record);
    const X = publicShares.get(self);
    const A = curve.point(signature.A);
    const context = proofContext({ sid }, { step: 'library backup', curve }, self, '*', shid);
    if (!(X && A && dlog.verify(context, { X }, { A, z: bytesToBigint(signature.z) }))) throw wrongProof();
  }
  const recoveryKeys: NamedKeys = [{ holder: self, key: recoveryPublicKey }];
  return {
    self,
    pending,
    sharings: sharings.map(({ record, ciphertext }) => ({ record, recoveryKeys, ciphertext })),
  };
}

/** Runs a decoder on a part of a backup. */
export function orDamaged<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw error instanceof UndecodableError ? damaged(error.message) : error;
  }
}

export const damaged = (why: string): MpcError =>
  new MpcError('BACKUP', `the backup is damaged: ${why}`, {
    hint: 'give exactly the bytes from backupOf; to keep them as text, use base64 or hex',
  });

export const wrongProof = (): MpcError =>
  new MpcError('BACKUP', 'the backup has a wrong proof: it is forged, or was changed', {
    hint: 'do not rely on this backup: get another copy',
  });
