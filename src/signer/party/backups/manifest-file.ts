/**
 * The format of a backup manifest (docs/security/protocol.md §10). A manifest is a file next to the backups.
 * It records a key's current sharing (the sharing "in force"), and the key's attributes (name, message types
 * and state). It also vouches for the folder's configuration file, and holds that file's key (see
 * configuration-copies.ts).
 *
 * The party signs the manifest, using its share as the private key. Anyone can check that signature against
 * the party's entry in the sharing's `publicShares`, without decrypting a backup.
 */
import { z } from 'zod';
import { bytesToBigint, concatBytes, fromHex, randomBytes, toHex } from '../../../core/bytes.js';
import { encode, UndecodableError } from '../../../core/codec.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { dateField } from '../../../core/time-fields.js';
import { hash } from '../../../core/transcript.js';
import { isPartyName, MAX_PARTIES } from '../../../mpc/crypto/access/policy.js';
import { POINT_BYTES } from '../../../mpc/crypto/curve/curve.js';
import { proofContext } from '../../../mpc/crypto/zk/context.js';
import * as dlog from '../../../mpc/crypto/zk/dlog.js';
import {
  type ClaimedSharing,
  type Confirmation,
  isProven,
  type KeyShare,
  type ProvenSharing,
  printId,
} from '../../../mpc/protocol/key-share.js';
import { verifyConfirmation } from '../../../mpc/protocol/share-proof.js';
import { recordOf, sharingOfRecord } from '../../../mpc/protocol/stored-sharing.js';
import { attributesSchema, type KeyAttributes } from '../../../policy/key-attributes.js';
import { jsonIn, newerVersion, readText } from '../../storage/files/files.js';

const FORMAT = 'ecdsa-mpc backup manifest';
const VERSION = 3;

/** Two are for the current share, while the configuration file is being replaced. */
export const MAX_WRAPPED_KEYS = 8;

const idField = z.string().regex(/^[0-9a-f]{64}$/);
const proofField = z.string().regex(/^[0-9a-f]{130}$/);

const wrappedKeySchema = z.strictObject({
  /** The SHA-256 of the configuration file. */
  configuration: idField,
  /** The sharing whose share unwraps the key. */
  shid: idField,
  wrapped: z.string().regex(/^[0-9a-f]{120}$/),
});
export type WrappedKey = Readonly<z.output<typeof wrappedKeySchema>>;

export const backupManifestSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(VERSION),
  party: z.string().refine(isPartyName),
  written: dateField,
  attributes: attributesSchema.nullable(),
  pending: z.enum(['keygen', 'import', 'reshare']).nullable(),
  siblings: z.array(idField),
  configurations: z.array(idField).max(2),
  wrappedKeys: z.array(wrappedKeySchema).max(MAX_WRAPPED_KEYS),
  sharing: z.string(),
  confirmation: z.strictObject({ sid: idField, proofs: z.array(proofField).max(MAX_PARTIES) }).nullable(),
  signature: proofField.nullable(),
});
const anyVersion = z.union([
  backupManifestSchema,
  backupManifestSchema.omit({ wrappedKeys: true }).extend({ version: z.literal(2) }),
  backupManifestSchema.omit({ configurations: true, wrappedKeys: true }).extend({ version: z.literal(1) }),
]);
type BackupManifestFields = z.output<typeof anyVersion>;

export interface BackupManifest {
  readonly party: PartyName;
  /** The time at which the manifest was written (ISO 8601). */
  readonly written: string;
  /**
   * The sharing in force. If `party` is not a holder in this sharing, a resharing has removed the party: it
   * has left the key.
   */
  readonly sharing: ClaimedSharing;
  /**
   * The confirmation of the sharing: a proof from each holder that it has stored its share.
   * {@link readManifest} sets this field to null unless {@link isConfirmed} is true.
   */
  readonly confirmation: Confirmation | null;
  /**
   * The key's attributes. Null if the party has left the key, or has not yet got its attributes back after a
   * recovery.
   */
  readonly attributes: KeyAttributes | null;
  /**
   * The operation that gave the party its first share of the key, if that operation is unfinished. Otherwise
   * null.
   */
  readonly pending: BackupManifestFields['pending'];
  /**
   * The ids (`shid`) of the other sharings that this party stores with the same epoch as `sharing`. They come
   * from repeated attempts at one operation. Apart from these and `sharing`, every sharing of that epoch is
   * superseded.
   */
  readonly siblings: readonly string[];
  /**
   * The SHA-256 hashes of the configuration files that the manifest vouches for. There are two while the file
   * is being replaced.
   */
  readonly configurations?: readonly string[];
  /** The keys of those files. A file of version 1 is not encrypted, and has none. */
  readonly wrappedKeys?: readonly WrappedKey[];
}

export const manifestName = (party: PartyName, keyId: Uint8Array): string =>
  `${party}-${printId(keyId)}.manifest`;

export const isManifestName = (name: string): boolean => /\.manifest$/i.test(name);

export const hasLeft = ({ party, sharing }: BackupManifest): boolean => !sharing.parties.includes(party);

/**
 * Whether the manifest says that the key is deleted or was never finished. The party erases the share of such
 * a key, and can then not sign a manifest for a later configuration.
 */
export const isRetired = (manifest: BackupManifest | undefined): boolean =>
  Boolean(manifest?.pending ?? manifest?.attributes?.deletedAt);

/** A manifest that proves that its sharing is genuine. */
export interface ConfirmedManifest extends BackupManifest {
  readonly sharing: ProvenSharing;
  readonly confirmation: Confirmation;
}

/** A confirmation covers only the sharing's id, so it counts only for a proven sharing. */
export const isConfirmed = (manifest: BackupManifest): manifest is ConfirmedManifest =>
  manifest.confirmation !== null && isProven(manifest.sharing);

/** Returns the epoch of the manifest's sharing if {@link isConfirmed} is true, and -1 otherwise. */
export const confirmedEpoch = (manifest: BackupManifest): number =>
  isConfirmed(manifest) ? manifest.sharing.epoch : -1;

/**
 * Serializes a manifest, and signs it with `share`. A party that has left the key passes no `share`, and its
 * manifest is authenticated by the confirmation alone.
 */
export function manifestText(manifest: BackupManifest, share?: KeyShare): string {
  const { party, written, sharing, confirmation, attributes, pending, siblings } = manifest;
  const fields = backupManifestSchema.parse({
    format: FORMAT,
    version: VERSION,
    party,
    written,
    attributes,
    pending,
    siblings,
    configurations: manifest.configurations ?? [],
    wrappedKeys: manifest.wrappedKeys ?? [],
    sharing: toHex(recordOf(sharing)),
    confirmation: confirmation && { sid: toHex(confirmation.sid), proofs: confirmation.proofs.map(toHex) },
    signature: null,
  });
  if (share !== undefined) {
    const statement = { X: sharing.publicShares.get(party)! };
    const proof = dlog.prove(contextOf(fields, sharing), statement, { x: share.x.toBigint() }, randomBytes);
    fields.signature = toHex(concatBytes(proof.A.toBytes(), sharing.curve.scalarBytes(proof.z)));
  }
  return `${JSON.stringify(fields, null, 2)}\n`;
}

/** Reads a manifest, and checks its signature and its confirmation. Throws `FILE` or `BACKUP`. */
export function readManifest(file: string): BackupManifest {
  const json = jsonIn(readText(file), file);
  const { format, version } = Object(json) as Record<string, unknown>;
  if (format === FORMAT && typeof version === 'number' && version > VERSION)
    throw newerVersion(file, 'BACKUP');
  const { data: fields } = anyVersion.safeParse(json);
  if (fields === undefined) throw invalid('it is damaged, or a file of another type');
  const { party, written, attributes, pending, siblings } = fields;
  const sharing = sharingIn(fields);
  const confirmation = fields.confirmation && {
    sid: fromHex(fields.confirmation.sid)!,
    proofs: fields.confirmation.proofs.map((proof) => fromHex(proof)!),
  };
  if (confirmation !== null && !verifyConfirmation(sharing, confirmation))
    throw invalid('its confirmation is wrong');
  const configurations = fields.version === 1 ? [] : fields.configurations;
  const wrappedKeys = fields.version === VERSION ? fields.wrappedKeys : [];
  const manifest = {
    party,
    written,
    sharing,
    confirmation,
    attributes,
    pending,
    siblings,
    configurations,
    wrappedKeys,
  };
  // A party that has left the key has no share to sign with, so anyone could have written its manifest. That
  // manifest must therefore contain nothing except what the confirmation proves.
  const isProved = hasLeft(manifest)
    ? isConfirmed(manifest) &&
      attributes === null &&
      pending === null &&
      siblings.length + configurations.length + wrappedKeys.length === 0
    : isSigned(fields, sharing);
  if (!isProved) throw invalid('its signature is wrong');
  return asRead(manifest);
}

/** Returns the manifest as {@link readManifest} would: without a confirmation that proves nothing. */
export const asRead = (manifest: BackupManifest): BackupManifest =>
  isConfirmed(manifest) ? manifest : { ...manifest, confirmation: null };

const contextOf = (
  fields: BackupManifestFields,
  { curve, shid }: ClaimedSharing,
): ReturnType<typeof proofContext> => {
  const sid = hash('backup manifest', [encode({ ...fields, signature: null })]);
  return proofContext({ sid }, { step: 'manifest', curve }, fields.party, '*', shid);
};

function isSigned(fields: BackupManifestFields, sharing: ClaimedSharing): boolean {
  if (fields.signature === null) return false;
  const bytes = fromHex(fields.signature)!;
  const A = sharing.curve.point(bytes.subarray(0, POINT_BYTES));
  const z = bytesToBigint(bytes.subarray(POINT_BYTES));
  const statement = { X: sharing.publicShares.get(fields.party)! };
  return A !== undefined && dlog.verify(contextOf(fields, sharing), statement, { A, z });
}

function sharingIn({ sharing }: BackupManifestFields): ClaimedSharing {
  try {
    return sharingOfRecord(fromHex(sharing) ?? new Uint8Array());
  } catch (error) {
    throw error instanceof UndecodableError ? invalid('its sharing is damaged') : error;
  }
}

const invalid = (why: string): MpcError =>
  new MpcError('BACKUP', `the manifest is invalid: ${why}`, {
    hint: 'use an intact copy of the file, or move it away to recover without it',
  });
