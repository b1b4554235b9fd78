/**
 * The bytes of a backup (docs/security/protocol.md §10, the library):
 *
 *     "ecdsa-mpc backup" ‖ version ‖ content in CBOR ‖ checksum
 *
 * Later versions must keep this frame and its size limit, so that this one can tell them from damaged bytes.
 */
import { z } from 'zod';
import { checkArgument, isBytes } from '../../core/arguments.js';
import { concatBytes, equalBytes } from '../../core/bytes.js';
import { byteString, bytesField, decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import { MpcError } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { NENC } from '../backup/hpke.js';
import { HPKE_BYTES } from '../backup/hpke-recipient.js';
import { cover, cutOf, SALT_BYTES, SEED_BYTES } from '../backup/pve.js';
import { isPartyName } from '../crypto/access/policy.js';
import { POINT_BYTES, SCALAR_BYTES } from '../crypto/curve/curve.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import type { Key } from './types.js';

const MAGIC = 'ecdsa-mpc backup';
export const BACKUP_VERSION = 1;
const CHECKSUM_BYTES = 16;
/** 1 MiB. The most sharings of the most parties take about 700 kB. */
const MAX_BYTES = 1_048_576;

/**
 * The schema is built on demand, so that a bundler can leave it out. It decodes no point, because that is
 * slow, and the verifier first compares the claims with its own share.
 */
export function contentSchema() {
  const cut = cutOf('hpke-p256');
  const isAscending = (closed: Uint8Array): boolean => closed.every((j, k) => k === 0 || j > closed[k - 1]!);
  const ciphertext = z.strictObject({
    salt: bytesField(SALT_BYTES),
    closed: bytesField(cut.closed).refine(isAscending, 'not ascending'),
    seeds: byteString,
    rows: z
      .array(z.strictObject({ c: bytesField(HPKE_BYTES), z: bytesField(SCALAR_BYTES) }))
      .length(cut.closed),
  });
  const signature = z.strictObject({ A: bytesField(POINT_BYTES), z: bytesField(SCALAR_BYTES) });
  return z.strictObject({
    self: z.string().refine(isPartyName, 'not a name'),
    pending: z.boolean(),
    recoveryPublicKey: bytesField(NENC),
    sharings: z
      .array(z.strictObject({ record: byteString, ciphertext, signature }))
      .min(1)
      .max(MAX_SHARINGS),
  });
}

export type Content = z.output<ReturnType<typeof contentSchema>>;
/** What a backup holds for one sharing. */
export type Entry = Content['sharings'][number];

const magic = (): Uint8Array => new TextEncoder().encode(MAGIC);
const checksumOf = (body: Uint8Array): Uint8Array => hash('library backup', [body], CHECKSUM_BYTES);

export function writeBackup(content: Content): Key['share'] {
  const body = concatBytes(magic(), Uint8Array.of(BACKUP_VERSION), encodeAs(contentSchema(), content));
  return concatBytes(body, checksumOf(body)) as Key['share'];
}

/** Returns a copy of the content, with nothing proved yet. Throws `BACKUP` unless it is well-formed. */
export function readBackup(given: Uint8Array): Content {
  checkArgument(isBytes(given), 'backup is not a Uint8Array', 'give the bytes from createBackup');
  if (given.length > MAX_BYTES) throw damaged(`it has more than ${MAX_BYTES} bytes`);
  const bytes = new Uint8Array(given.buffer, given.byteOffset, given.length);
  if (!equalBytes(bytes.subarray(0, MAGIC.length), magic())) throw damaged('it does not begin like a backup');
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
  if (version !== BACKUP_VERSION) throw damaged('it has no version');
  const content = orDamaged(() => decodeAs(contentSchema(), body.subarray(MAGIC.length + 1), MAX_BYTES));
  const hasItsSeeds = ({ ciphertext: { closed, seeds } }: Entry): boolean =>
    seeds.length === SEED_BYTES * cover([...closed]).length;
  if (!content.sharings.every(hasItsSeeds)) throw damaged('a proof has too few or too many seeds');
  return content;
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
    hint: 'give exactly the bytes from createBackup; to keep them as text, use base64 or hex',
  });
