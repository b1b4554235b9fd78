/**
 * The manifest of a key, `KEY.key`: all that a party stores of the key but the secrets, and which files hold those.
 *
 * `condemned` lists secret files that are not in use: they are being written, or being erased. After a crash the next
 * opening of the folder erases them. Files that no manifest names are left alone.
 */
import { z } from 'zod';
import { equalBytes, toHex } from '../../core/bytes.js';
import { bytesField, compiled, decode, decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { dateField } from '../../core/time-fields.js';
import {
  leaves,
  MAX_PARTIES,
  type Policy,
  policyBytes,
  policyFromPlain,
} from '../../crypto/access/policy.js';
import { isConsistent } from '../../crypto/access/sharing.js';
import { type Curve, curveByName, POINT_BYTES, type Point } from '../../crypto/curve/curve.js';
import { keyIdOf } from '../../crypto/curve/key-id.js';
import { CURVE_NAMES } from '../../crypto/curve/names.js';
import type { Confirmation, Sharing } from '../../protocol/key-share.js';
import { confirmationSchema } from '../../protocol/share-proof.js';
import {
  epochField,
  historySchema,
  pointOf,
  RECORD_MAX_BYTES,
  sharingFromFile,
} from '../../protocol/stored-sharing.js';
import { CONTENT_MAX_BYTES } from './sealed.js';
import { DEFAULT_TERMS, type KeyTerms, termsSchema } from './terms.js';

/** A set-up, made by one session among two or more of the key's parties. */
export interface SetupInfo {
  /** The sid of that session, 32 bytes. */
  readonly id: Uint8Array;
  readonly parties: readonly PartyName[];
  readonly multiplication: string;
  readonly security: number;
}

/** How this party got a share. */
const ORIGINS = ['keygen', 'import', 'refresh', 'reshare', 'backup'] as const;

/** A sharing of which this party holds its share. */
export interface SharingInfo {
  readonly sharing: Sharing;
  /** Whether this party once had the proofs of all parties. */
  readonly confirmed: boolean;
  /** The confirmation, to be handed on. Null if version 0.1.0 has seen the proofs, or nobody has. */
  readonly confirmation: Confirmation | null;
  readonly origin: (typeof ORIGINS)[number];
  /** ISO 8601: when the sharing was made. Missing where version 0.2 has stored it. */
  readonly madeAt?: string | undefined;
  /** Newest first. */
  readonly setups: readonly SetupInfo[];
}

/** Proof for the key's other parties that they can use their new shares, kept by one that has none. */
export interface Departure {
  /** The record of the new sharing. */
  readonly record: Uint8Array;
  readonly confirmation: Confirmation;
}

/** The most backup records that are kept: the newest. */
export const MAX_BACKUPS = 1000;

export interface Manifest {
  readonly curve: Curve;
  readonly publicKey: Point;
  readonly keyId: Uint8Array;
  readonly terms: KeyTerms;
  /** Newest stored first. */
  readonly sharings: readonly SharingInfo[];
  /** Records of sharings that this party has helped to make, newest first: see replaced.ts. Once confirmed, they replace its own. */
  readonly successors: readonly Uint8Array[];
  /** The sharing that has replaced this party's own without giving it a share. Null while it is one of the key's parties. */
  readonly departure: Departure | null;
  /** Oldest first. */
  readonly backups: readonly BackupRecord[];
  /** Names of files. */
  readonly condemned: readonly string[];
}

/** A manifest without what takes arithmetic to read: the points. Every {@link Manifest} is one. */
export interface ListedManifest
  extends Pick<Manifest, 'keyId' | 'curve' | 'terms' | 'successors' | 'departure' | 'backups' | 'condemned'> {
  readonly sharings: readonly ListedSharing[];
}

export interface ListedSharing extends Pick<SharingInfo, 'confirmed' | 'origin' | 'madeAt'> {
  readonly sharing: Pick<Sharing, 'shid' | 'epoch' | 'parties'>;
}

/** The manifest of a key of which nothing is stored yet. */
export const emptyManifest = ({ curve, publicKey, keyId }: Sharing): Manifest => ({
  curve,
  publicKey,
  keyId,
  terms: DEFAULT_TERMS,
  sharings: [],
  successors: [],
  departure: null,
  backups: [],
  condemned: [],
});

// Names of files: the key id in hex, then the first 16 bytes of the shid and of the set-up's id.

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

/** The key id in the name of a manifest, in hex, or `undefined` for any other name. */
export const keyOfManifestFile = (name: string): string | undefined => MANIFEST_FILE.exec(name)?.[1];

export const isSetupFile = (name: string): boolean => name.endsWith('.setup');

/** Whether `name` is the name of a manifest or of a secret file. */
export const isKeyFile = (name: string): boolean => MANIFEST_FILE.test(name) || SECRET_FILE.test(name);

// Schemas. A new field is a new FILE_VERSION (sealed.ts), and the schema of each released version stays.
// Version 3 has only gained fields that can be left out, so its schema reads version 2.

const idField = bytesField(32);
const pointBytes = bytesField(POINT_BYTES);
const partiesField = z.array(z.string().max(64)).min(2).max(MAX_PARTIES);

const sharingSchema1 = z.strictObject({
  shid: idField,
  epoch: epochField,
  parties: partiesField,
  /** The encoding of the policy: in place it would be nested deeper than the codec allows. */
  policy: z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length <= 8192),
  /** In the order of `parties`. */
  publicShares: z.array(pointBytes),
  confirmed: z.boolean(),
  origin: z.enum(['keygen', 'refresh', 'backup']),
  setups: z.array(
    z.strictObject({
      id: idField,
      parties: partiesField,
      multiplication: z.string().min(1).max(32),
      security: z.int().min(1).max(1024),
    }),
  ),
});

const backupSchema = z.strictObject({
  label: z.string().max(128),
  epoch: epochField,
  shid: idField,
  file: z.string().max(4096),
  /** SHA-256 of the recipient's SPKI, hex. */
  recipient: z.string().regex(/^[0-9a-f]{64}$/),
  /** ISO 8601. */
  madeAt: z.iso.datetime(),
});

/** A backup that was made of the share. */
export type BackupRecord = Readonly<z.output<typeof backupSchema>>;

/** Version 0.1.0. */
export const manifestSchema1 = z.strictObject({
  curve: z.enum(CURVE_NAMES),
  publicKey: pointBytes,
  sharings: z.array(sharingSchema1),
  backups: z.array(backupSchema).max(MAX_BACKUPS),
  condemned: z.array(z.string().regex(SECRET_FILE)),
});

/** Files of version 0.3.0 can hold a peer's date with any number of decimals. Reading cuts it to milliseconds. */
const storedDate = z.codec(z.iso.datetime(), dateField, {
  decode: (text) => new Date(text.replace(/(\.\d{3})\d+/, '$1')).toISOString(),
  encode: (date) => date,
});

/** The file calls a confirmation `certificate`, here and in `departure`. */
const sharingSchema = sharingSchema1.extend({
  origin: z.enum(ORIGINS),
  certificate: confirmationSchema.nullable(),
  history: historySchema.nullable(),
  madeAt: storedDate.exactOptional(),
});

/** The most successors that are kept: the newest. Each is an attempt to change the parties that was cut off. */
const MAX_SUCCESSORS = 64;

const recordField = z.custom<Uint8Array>(
  (value) => value instanceof Uint8Array && value.length <= RECORD_MAX_BYTES,
);

export const manifestSchema = manifestSchema1.extend({
  terms: termsSchema.extend({ deletedAt: storedDate.nullable() }),
  sharings: z.array(sharingSchema),
  successors: z.array(recordField).max(MAX_SUCCESSORS),
  departure: z.strictObject({ record: recordField, certificate: confirmationSchema }).nullable(),
});

const dated = (madeAt: string | undefined) => (madeAt === undefined ? {} : { madeAt });

/** The encoding of a manifest in the newest version; throws when it breaks a rule of its schema. */
export const encodeManifest = (manifest: Manifest): Uint8Array =>
  encodeAs(manifestSchema, {
    curve: manifest.curve.name,
    publicKey: manifest.publicKey.toBytes(),
    terms: { ...manifest.terms, kinds: [...manifest.terms.kinds] },
    sharings: manifest.sharings.map(({ sharing, confirmed, confirmation, origin, madeAt, setups }) => ({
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
      ...dated(madeAt),
    })),
    successors: manifest.successors.slice(0, MAX_SUCCESSORS),
    departure: manifest.departure && {
      record: manifest.departure.record,
      certificate: manifest.departure.confirmation,
    },
    backups: [...manifest.backups],
    condemned: [...manifest.condemned],
  });

/** The fields of a manifest in a file of that version. Throws {@link UndecodableError}. */
const fieldsOf = (bytes: Uint8Array, version: number): z.output<typeof manifestSchema> =>
  version === 1
    ? withoutHistory(decodeAs(manifestSchema1, bytes, CONTENT_MAX_BYTES, Infinity))
    : decodeAs(compiled(manifestSchema), bytes, CONTENT_MAX_BYTES, Infinity);

/** What is listed of the key `keyId`, in a tenth of the time that {@link decodeManifest} takes to check all of it. */
export function listManifest(bytes: Uint8Array, version: number, keyId: Uint8Array): ListedManifest {
  const { curve, terms, sharings, successors, departure, backups, condemned } = fieldsOf(bytes, version);
  const listed = sharings.map(({ shid, epoch, parties, confirmed, origin, madeAt }) => ({
    sharing: { shid, epoch, parties },
    confirmed,
    origin,
    ...dated(madeAt),
  }));
  return {
    keyId,
    curve: curveByName(curve),
    terms,
    sharings: listed,
    successors,
    departure: departureOf(departure),
    backups,
    condemned,
  };
}

/**
 * The manifest of the key `keyId` that `party` wrote in a file of that version. Throws {@link UndecodableError} for
 * anything unsound.
 */
export function decodeManifest(
  bytes: Uint8Array,
  version: number,
  keyId: Uint8Array,
  party: PartyName,
): Manifest {
  const fields = fieldsOf(bytes, version);
  const { terms, successors, departure, backups, condemned } = fields;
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
    terms,
    sharings,
    successors,
    departure: departureOf(departure),
    backups,
    condemned,
  };
}

/** The fields of version 1 as those of the newest version. */
const withoutHistory = (fields: z.output<typeof manifestSchema1>): z.output<typeof manifestSchema> => ({
  ...fields,
  terms: DEFAULT_TERMS,
  sharings: fields.sharings.map((sharing) => ({ ...sharing, certificate: null, history: null })),
  successors: [],
  departure: null,
});

const departureOf = (stored: z.output<typeof manifestSchema>['departure']): Departure | null =>
  stored && { record: stored.record, confirmation: stored.certificate };

function sharingOf(
  { shid, epoch, parties, confirmed, certificate, origin, setups, ...fields }: z.output<typeof sharingSchema>,
  key: Pick<Sharing, 'curve' | 'publicKey' | 'keyId'>,
  self: PartyName,
): SharingInfo {
  const policy: Policy = policyFromPlain(decode(fields.policy, fields.policy.length));
  if (!isSameSet(parties, leaves(policy)))
    throw new UndecodableError('parties other than those of the policy');
  if (!parties.includes(self)) throw new UndecodableError('a key of other parties');
  const points = fields.publicShares.map((bytes) => pointOf(key.curve, bytes));
  const sharing = sharingFromFile({ ...key, policy, parties, epoch, shid }, points, fields.history);
  if (!isConsistent(key.curve, policy, key.publicKey, sharing.publicShares))
    throw new UndecodableError('public shares that do not add up to the public key');
  for (const setup of setups)
    if (!setup.parties.includes(self) || !setup.parties.every((party) => parties.includes(party)))
      throw new UndecodableError('a setup of other parties');
  return { sharing, confirmed, confirmation: certificate, origin, ...dated(fields.madeAt), setups };
}

const isSameSet = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && new Set(a).size === a.length && a.every((item) => b.includes(item));
