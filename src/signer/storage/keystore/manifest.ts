/**
 * The manifest of a key, which is the file `KEY.key`. It holds all of the party's data about the key except
 * the secrets. The secrets are in separate files, which the manifest names.
 *
 * While a secret file is being written or erased, the manifest lists it in `condemned`. After a crash, the
 * files in that list are erased when the folder is next opened. A secret file that no manifest names is not
 * erased.
 *
 * Two terms are used below. The "record" of a sharing is its encoded public data
 * (mpc/protocol/stored-sharing.ts). The "confirmation" of a sharing is a proof from each of its parties that
 * the party has stored its share.
 */
import { z } from 'zod';
import { equalBytes, toHex } from '../../../core/bytes.js';
import { bytesField, compiled, decode, decodeAs, encodeAs, UndecodableError } from '../../../core/codec.js';
import type { PartyName } from '../../../core/errors.js';
import { dateField } from '../../../core/time-fields.js';
import {
  leaves,
  MAX_PARTIES,
  type Policy,
  policyBytes,
  policyFromPlain,
} from '../../../mpc/crypto/access/policy.js';
import { isConsistent } from '../../../mpc/crypto/access/sharing.js';
import { type Curve, curveByName, POINT_BYTES, type Point } from '../../../mpc/crypto/curve/curve.js';
import { keyIdOf } from '../../../mpc/crypto/curve/key-id.js';
import { CURVE_NAMES } from '../../../mpc/crypto/curve/names.js';
import { acceptUnproven, type Confirmation, type Sharing } from '../../../mpc/protocol/key-share.js';
import { confirmationSchema } from '../../../mpc/protocol/share-proof.js';
import {
  epochField,
  historySchema,
  pointOf,
  RECORD_MAX_BYTES,
  sharingFromFile,
} from '../../../mpc/protocol/stored-sharing.js';
import { attributesSchema, DEFAULT_ATTRIBUTES, type KeyAttributes } from '../../../policy/key-attributes.js';
import { CONTENT_MAX_BYTES } from './sealed.js';

/** A pairwise setup, which two or more of the key's parties created in one session. */
export interface SetupInfo {
  /** The id (`sid`) of the protocol session that created the setup, 32 bytes. */
  readonly id: Uint8Array;
  readonly parties: readonly PartyName[];
  readonly multiplication: string;
  readonly security: number;
}

/** How this party got a share. */
const ORIGINS = ['keygen', 'import', 'refresh', 'reshare', 'backup'] as const;

/** A sharing of which this party holds a share. */
export interface SharingInfo {
  readonly sharing: Sharing;
  /** Whether this party has at some point received the confirmation of the sharing. */
  readonly confirmed: boolean;
  /**
   * The confirmation, kept so that it can be passed on to other parties. Null if the sharing is unconfirmed,
   * or if it was confirmed under version 0.1.0, which did not store confirmations.
   */
  readonly confirmation: Confirmation | null;
  readonly origin: (typeof ORIGINS)[number];
  /** The time at which the sharing was created (ISO 8601). */
  readonly madeAt: string;
  /**
   * Whether `madeAt` is only the date of the share's file, because version 0.2 or earlier stored the sharing.
   * A copy of the file has a later date, so decide by `isMadeSince` (signer/party/share-age.ts).
   */
  readonly isDateEstimated: boolean;
  /** The pairwise setups, newest first. */
  readonly setups: readonly SetupInfo[];
}

/**
 * What a party keeps after a resharing has moved a key to other holders. The new holders may use their shares
 * only once they have the confirmation. This party keeps the confirmation, so that it can pass it on to a
 * holder that missed it.
 */
export interface Departure {
  /** The record of the new sharing. */
  readonly record: Uint8Array;
  readonly confirmation: Confirmation;
}

/** The maximum number of backup records in a manifest. The newest ones are kept. */
const MAX_BACKUPS = 1000;

/** The number of recent backup records that a manifest keeps for shares that are not stored. */
const MAX_OTHER_BACKUPS = 8;

/**
 * Returns the backup records that are worth keeping. `stored` lists the ids of the stored sharings.
 *
 * - The records of stored shares are kept, because they name the folders that get backup manifests.
 * - The newest other records are kept, because a new share is backed up before it is stored.
 * - The first record is kept, because it may be the only evidence of the key's age.
 *
 * A party that has left a key has no stored sharing, and needs all of its remaining records.
 */
export function keptBackups(
  backups: readonly BackupRecord[],
  stored: readonly Uint8Array[],
): readonly BackupRecord[] {
  if (stored.length === 0) return backups.slice(-MAX_BACKUPS);
  const isStored = ({ shid }: BackupRecord): boolean => stored.some((each) => equalBytes(each, shid));
  const others = [...backups.keys()].filter((at) => !isStored(backups[at]!));
  const recent = others.at(-MAX_OTHER_BACKUPS) ?? 0;
  return backups.filter((record, at) => at === 0 || at >= recent || isStored(record)).slice(-MAX_BACKUPS);
}

export interface KeyManifest {
  readonly curve: Curve;
  readonly publicKey: Point;
  readonly keyId: Uint8Array;
  readonly terms: KeyAttributes;
  /** The sharings, with the most recently stored one first. */
  readonly sharings: readonly SharingInfo[];
  /**
   * The records of new sharings that this party helped to create, newest first (see replaced.ts). Once such a
   * sharing is confirmed, it replaces the sharings that this party holds.
   */
  readonly successors: readonly Uint8Array[];
  /**
   * Set once a resharing has moved the key to other holders. Null while this party is a holder of the key.
   */
  readonly departure: Departure | null;
  /** The backups that were made, oldest first. See {@link keptBackups}. */
  readonly backups: readonly BackupRecord[];
  /** The names of the files that must be erased. */
  readonly condemned: readonly string[];
}

/**
 * The summary of a manifest. It omits the curve points, which are slow to decode. A full {@link KeyManifest}
 * can be used wherever a summary is expected.
 */
export interface ListedManifest
  extends Pick<
    KeyManifest,
    'keyId' | 'curve' | 'terms' | 'successors' | 'departure' | 'backups' | 'condemned'
  > {
  readonly sharings: readonly ListedSharing[];
}

export interface ListedSharing
  extends Pick<SharingInfo, 'confirmed' | 'origin' | 'madeAt' | 'isDateEstimated'> {
  readonly sharing: Pick<Sharing, 'shid' | 'epoch' | 'parties' | 'policy'>;
}

export const emptyManifest = ({ curve, publicKey, keyId }: Sharing): KeyManifest => ({
  curve,
  publicKey,
  keyId,
  terms: DEFAULT_ATTRIBUTES,
  sharings: [],
  successors: [],
  departure: null,
  backups: [],
  condemned: [],
});

// File names are built from ids in hex: `KEY.key`, `KEY.SHARING.share` and `KEY.SHARING.SETUP.setup`. The ids
// of the sharing (`shid`) and of the pairwise setup are cut to their first 16 bytes.

const ID_DIGITS = 32;
const shortId = (id: Uint8Array): string => toHex(id).slice(0, ID_DIGITS);
const SECRET_FILE = /^([0-9a-f]{32})\.[0-9a-f]{32}(\.share|\.[0-9a-f]{32}\.setup)$/;
const MANIFEST_FILE = /^([0-9a-f]{32})\.key$/;

export const manifestFile = (keyId: Uint8Array): string => `${toHex(keyId)}.key`;
export const shareFile = (keyId: Uint8Array, shid: Uint8Array): string =>
  `${toHex(keyId)}.${shortId(shid)}.share`;
export const setupFile = (keyId: Uint8Array, shid: Uint8Array, id: Uint8Array): string =>
  `${toHex(keyId)}.${shortId(shid)}.${shortId(id)}.setup`;

/** All secret files of a sharing. */
export const filesOf = ({ sharing: { keyId, shid }, setups }: SharingInfo): string[] => [
  shareFile(keyId, shid),
  ...setups.map(({ id }) => setupFile(keyId, shid, id)),
];

/** Returns the key id (hex) in the file name of a manifest, or undefined for any other name. */
export const keyOfManifestFile = (name: string): string | undefined => MANIFEST_FILE.exec(name)?.[1];

export const isSetupFile = (name: string): boolean => name.endsWith('.setup');

/** Whether `name` is the name of a manifest or of a secret file. */
export const isKeyFile = (name: string): boolean => MANIFEST_FILE.test(name) || SECRET_FILE.test(name);

// The schemas of the file. A new field requires a new `FILE_VERSION` (sealed.ts), and a step in
// src/signer/migrations for the manifests that the new schema refuses.

const idField = bytesField(32);
const pointBytes = bytesField(POINT_BYTES);
const partiesField = z.array(z.string().max(64)).min(2).max(MAX_PARTIES);

/** In the file, the field that holds a confirmation is named `certificate`, both here and in `departure`. */
const sharingSchema = z.strictObject({
  shid: idField,
  epoch: epochField,
  parties: partiesField,
  /**
   * The signing policy, encoded separately as bytes. As a plain object, it could exceed the nesting depth
   * that the CBOR codec allows.
   */
  policy: z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length <= 8192),
  /** In the order of `parties`. */
  publicShares: z.array(pointBytes),
  confirmed: z.boolean(),
  origin: z.enum(ORIGINS),
  setups: z.array(
    z.strictObject({
      id: idField,
      parties: partiesField,
      multiplication: z.string().min(1).max(32),
      security: z.int().min(1).max(1024),
    }),
  ),
  certificate: confirmationSchema.nullable(),
  history: historySchema.nullable(),
  madeAt: dateField,
  isDateEstimated: z.literal(true).exactOptional(),
});

const backupSchema = z.strictObject({
  label: z.string().max(128),
  epoch: epochField,
  shid: idField,
  file: z.string().max(4096),
  /** The fingerprint of the recovery key: the SHA-256 of its public key (SPKI), in hex. */
  recipient: z.string().regex(/^[0-9a-f]{64}$/),
  /** ISO 8601. */
  madeAt: z.iso.datetime(),
});

/** A backup that was made of the share. */
export type BackupRecord = Readonly<z.output<typeof backupSchema>>;

/**
 * The maximum number of entries in `successors`. The newest ones are kept. Entries accumulate if resharings
 * are interrupted.
 */
const MAX_SUCCESSORS = 64;

const recordField = z.custom<Uint8Array>(
  (value) => value instanceof Uint8Array && value.length <= RECORD_MAX_BYTES,
);

export const manifestSchema = z.strictObject({
  curve: z.enum(CURVE_NAMES),
  publicKey: pointBytes,
  sharings: z.array(sharingSchema),
  backups: z.array(backupSchema).max(MAX_BACKUPS),
  condemned: z.array(z.string().regex(SECRET_FILE)),
  terms: attributesSchema,
  successors: z.array(recordField).max(MAX_SUCCESSORS),
  departure: z.strictObject({ record: recordField, certificate: confirmationSchema }).nullable(),
});

/** Encodes a manifest. Throws if the manifest does not match the schema. */
export const encodeManifest = (manifest: KeyManifest): Uint8Array =>
  encodeAs(manifestSchema, {
    curve: manifest.curve.name,
    publicKey: manifest.publicKey.toBytes(),
    terms: { ...manifest.terms, kinds: [...manifest.terms.kinds] },
    sharings: manifest.sharings.map(
      ({ sharing, confirmed, confirmation, origin, madeAt, isDateEstimated, setups }) => ({
        shid: sharing.shid,
        epoch: sharing.epoch,
        parties: [...sharing.parties],
        policy: policyBytes(sharing.policy),
        publicShares: sharing.parties.map((party) => sharing.publicShares.get(party)!.toBytes()),
        confirmed,
        certificate: confirmation,
        origin,
        setups: setups.map((setup) => ({ ...setup, parties: [...setup.parties] })),
        history: sharing.history ?? null,
        madeAt,
        ...(isDateEstimated && { isDateEstimated }),
      }),
    ),
    successors: manifest.successors.slice(0, MAX_SUCCESSORS),
    departure: manifest.departure && {
      record: manifest.departure.record,
      certificate: manifest.departure.confirmation,
    },
    backups: [...manifest.backups],
    condemned: [...manifest.condemned],
  });

/** A manifest does not match the schema, as opposed to one whose fields contradict each other. */
export class ManifestFieldsError extends UndecodableError {}

/**
 * Decodes the fields of a manifest. Throws {@link UndecodableError} if they are invalid. A key that has not
 * changed since version 0.4 may have many records of superseded backups, which would fill the memory.
 */
function fieldsOf(bytes: Uint8Array): z.output<typeof manifestSchema> {
  let fields: z.output<typeof manifestSchema>;
  try {
    fields = decodeAs(compiled(manifestSchema), bytes, CONTENT_MAX_BYTES, Infinity);
  } catch (error) {
    throw error instanceof UndecodableError ? new ManifestFieldsError(error.message) : error;
  }
  const stored = fields.sharings.map(({ shid }) => shid);
  return { ...fields, backups: [...keptBackups(fields.backups, stored)] };
}

/** Thousands of keys have only a few signing policies, so each is decoded once. By their bytes in hex. */
const policies = new Map<string, Policy>();

function policyIn(bytes: Uint8Array): Policy {
  const id = toHex(bytes);
  if (!policies.has(id)) policies.set(id, policyFromPlain(decode(bytes, bytes.length)));
  return policies.get(id)!;
}

/**
 * Decodes the summary of the key `keyId`. This takes a tenth of the time of {@link decodeManifest}, which
 * validates the whole manifest.
 */
export function listManifest(bytes: Uint8Array, keyId: Uint8Array): ListedManifest {
  const { curve, terms: attributes, sharings, successors, departure, backups, condemned } = fieldsOf(bytes);
  const listed = sharings.map(
    ({ shid, epoch, parties, policy, confirmed, origin, madeAt, isDateEstimated = false }) => ({
      sharing: { shid, epoch, parties, policy: policyIn(policy) },
      confirmed,
      origin,
      madeAt,
      isDateEstimated,
    }),
  );
  return {
    keyId,
    curve: curveByName(curve),
    terms: attributes,
    sharings: listed,
    successors,
    departure: departureOf(departure),
    backups,
    condemned,
  };
}

/**
 * Decodes and validates the manifest of the key `keyId`, which `party` wrote. Throws {@link UndecodableError}
 * if anything is invalid.
 */
export function decodeManifest(bytes: Uint8Array, keyId: Uint8Array, party: PartyName): KeyManifest {
  const fields = fieldsOf(bytes);
  const { terms: attributes, successors, departure, backups, condemned } = fields;
  const curve = curveByName(fields.curve);
  const publicKey = pointOf(curve, fields.publicKey);
  if (!equalBytes(keyId, keyIdOf(curve, publicKey))) throw new UndecodableError('public key of another key');
  const sharings = fields.sharings.map((each) => sharingOf(each, { curve, publicKey, keyId }, party));
  const names = [...sharings.flatMap(filesOf), ...condemned];
  if (new Set(names).size !== names.length) throw new UndecodableError('a file is named twice');
  if (!names.every((each) => each.startsWith(toHex(keyId))))
    throw new UndecodableError('files of another key');
  return {
    curve,
    publicKey,
    keyId,
    terms: attributes,
    sharings,
    successors,
    departure: departureOf(departure),
    backups,
    condemned,
  };
}

const departureOf = (stored: z.output<typeof manifestSchema>['departure']): Departure | null =>
  stored && { record: stored.record, confirmation: stored.certificate };

function sharingOf(
  { shid, epoch, parties, confirmed, certificate, origin, setups, ...fields }: z.output<typeof sharingSchema>,
  key: Pick<Sharing, 'curve' | 'publicKey' | 'keyId'>,
  self: PartyName,
): SharingInfo {
  const policy = policyIn(fields.policy);
  if (!isSameSet(parties, leaves(policy)))
    throw new UndecodableError('parties other than those of the policy');
  if (!parties.includes(self)) throw new UndecodableError('a key of other parties');
  const points = fields.publicShares.map((bytes) => pointOf(key.curve, bytes));
  // This party has written the manifest itself.
  const sharing = acceptUnproven(
    sharingFromFile({ ...key, policy, parties, epoch, shid }, points, fields.history),
  );
  if (!isConsistent(key.curve, policy, key.publicKey, sharing.publicShares))
    throw new UndecodableError('public shares that do not add up to the public key');
  for (const setup of setups)
    if (!setup.parties.includes(self) || !setup.parties.every((party) => parties.includes(party)))
      throw new UndecodableError('a setup of other parties');
  const { madeAt, isDateEstimated = false } = fields;
  return { sharing, confirmed, confirmation: certificate, origin, madeAt, isDateEstimated, setups };
}

const isSameSet = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && new Set(a).size === a.length && a.every((item) => b.includes(item));
