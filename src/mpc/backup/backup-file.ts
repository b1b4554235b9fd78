/**
 * The backup file (docs/security/protocol.md §10): the encrypted share, the proof that it can be opened, and
 * the public values that the proof is about. The file is canonical CBOR, stored on disk as hex. The parser
 * accepts the hex in whatever form it was saved, for example in upper case or with other line breaks.
 *
 * Every version of the format is a CBOR map of at most 1 MiB with the fields `format` and `version`. So
 * ecdsa-mpc can distinguish a file of a later version from a damaged one. A new version keeps the decoders of
 * all earlier ones.
 */

import { createPublicKey } from 'node:crypto';
import { z } from 'zod';
import { equalBytes, toHex } from '../../core/bytes.js';
import {
  byteString,
  bytesField,
  decode,
  decodeAs,
  encodeAs,
  type PlainData,
  UndecodableError,
} from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { savedHex, unwrapped } from '../../core/saved-text.js';
import {
  formatPolicy,
  leaves,
  MAX_PARTIES,
  type Policy,
  policyFromPlain,
  policyToPlain,
} from '../crypto/access/policy.js';
import { onNetwork } from '../crypto/curve/bitcoin-networks.js';
import { type Curve, curveByName } from '../crypto/curve/curve.js';
import { pointField, scalarField } from '../crypto/curve/fields.js';
import { KEY_ID_BYTES, keyIdOf } from '../crypto/curve/key-id.js';
import { CURVE_NAMES } from '../crypto/curve/names.js';
import { MAX_BACKUP_BYTES } from '../protocol/backup-step.js';
import type { ClaimedSharing, SharingHistory } from '../protocol/key-share.js';
import { historySchema, sharingFromFile } from '../protocol/stored-sharing.js';
import { type Ciphertext, type Cut, cover, cutOf, SALT_BYTES, SEED_BYTES, seedAt } from './pve.js';
import { fingerprint, type Recipient, SCHEMES, TRUSTEE_SCHEMES } from './recipient.js';
import { isTrustees } from './trustees.js';
import { recipientFromBytes } from './trustees-file.js';

/**
 * Describes the share that a backup holds: the sharing that it belongs to, its owner, and the label that the
 * backup's creator chose.
 */
export type BackupSubject = ClaimedSharing & {
  /** The party that owns the share. */
  readonly party: PartyName;
  /** 1 to 128 printable ASCII characters. */
  readonly label: string;
};

/** A well-formed backup file. Nothing in it is proved before `verifyBackup` of backup.ts. */
export interface Backup {
  readonly subject: BackupSubject;
  readonly recipient: Recipient;
  readonly ciphertext: Ciphertext;
  readonly version: number;
  /** Length of the binary form. */
  readonly bytes: number;
}

export const isLabel = (label: string): boolean => /^[ -~]{1,128}$/.test(label);

// Schema

const FORMAT = 'ecdsa-mpc backup';
export const FORMAT_VERSION = 3;
/**
 * Only the key of a test network needs version 3. So a recovery machine with version 0.2 opens all other
 * backups.
 */
const versionFor = (history: SharingHistory | null | undefined): 2 | 3 =>
  history?.network === undefined ? 2 : 3;
/** The maximum size of a backup in any version of the format. */
const MAX_BYTES = 1024 * 1024;

type Scheme = Recipient['scheme'];

const policyField = z.codec(z.custom<PlainData>(), z.custom<Policy>(), {
  decode: (plain, context) => {
    try {
      return policyFromPlain(plain);
    } catch (error) {
      if (!(error instanceof UndecodableError)) throw error;
      context.issues.push({ code: 'custom', input: plain, message: error.message });
      return z.NEVER;
    }
  },
  encode: policyToPlain,
});

const recipientField = (scheme: Scheme) =>
  z.codec(byteString, z.custom<Recipient>(), {
    decode: (encoded, context) => {
      try {
        return recipientFromBytes(scheme, encoded);
      } catch (error) {
        if (!(error instanceof UndecodableError)) throw error;
        context.issues.push({ code: 'custom', input: encoded, message: error.message });
        return z.NEVER;
      }
    },
    encode: (recipient) => recipient.encoded,
  });

/** T, ascending. Each position takes a byte, or two if there are more than 256 instances. */
function closedField({ instances, closed: count }: Cut) {
  const size = instances > 256 ? 2 : 1;
  const positions = (bytes: Uint8Array): number[] =>
    Array.from({ length: Math.floor(bytes.length / size) }, (_, k) =>
      Buffer.from(bytes).readUIntBE(k * size, size),
    );
  return z.codec(
    bytesField(count * size).refine(
      (bytes) => positions(bytes).every((j, k, all) => j < instances && (k === 0 || j > all[k - 1]!)),
      'not ascending',
    ),
    z.custom<readonly number[]>(),
    {
      decode: positions,
      encode: (closed) => {
        const bytes = Buffer.alloc(count * size);
        for (const [k, j] of closed.entries()) bytes.writeUIntBE(j, k * size, size);
        return new Uint8Array(bytes);
      },
    },
  );
}

export const backupSchema = (curve: Curve, scheme: Scheme) =>
  z.strictObject({
    format: z.literal(FORMAT),
    version: z.literal([1, 2, FORMAT_VERSION]),
    curve: z.literal(curve.name),
    scheme: z.literal(scheme),
    label: z.string().refine(isLabel, 'not 1 to 128 printable characters'),
    keyId: bytesField(KEY_ID_BYTES),
    epoch: z.int().min(0).max(0xffffffff),
    shid: bytesField(32),
    party: z.string(),
    publicKey: pointField(curve),
    /** The public shares, in the order of the policy's leaves. */
    publicShares: z.array(pointField(curve)).max(MAX_PARTIES),
    policy: policyField,
    recipient: recipientField(scheme),
    salt: bytesField(SALT_BYTES),
    closed: closedField(cutOf(scheme)),
    seeds: byteString,
    rows: z.array(z.strictObject({ c: byteString, z: scalarField(curve) })).length(cutOf(scheme).closed),
    /** This field is absent in format version 1, which ecdsa-mpc 0.1.0 wrote. */
    history: historySchema.nullable().optional(),
  });

type FileSchema = ReturnType<typeof backupSchema>;

const fileSchemas = new Map<string, FileSchema>();

/**
 * The schema of files of this curve and scheme. It is cached, because building it takes longer than decoding
 * a file.
 */
function fileSchemaFor(curve: Curve, scheme: Scheme): FileSchema {
  const key = `${curve.name} ${scheme}`;
  const schema = fileSchemas.get(key) ?? backupSchema(curve, scheme);
  fileSchemas.set(key, schema);
  return schema;
}

// Writing

export function encodeBackup(
  subject: BackupSubject,
  recipient: Recipient,
  { salt, closed, seeds, rows }: Ciphertext,
): Uint8Array {
  const { curve, policy, publicShares, history } = subject;
  return encodeAs(fileSchemaFor(curve, recipient.scheme), {
    format: FORMAT,
    version: versionFor(history),
    curve: curve.name,
    scheme: recipient.scheme,
    label: subject.label,
    keyId: subject.keyId,
    epoch: subject.epoch,
    shid: subject.shid,
    party: subject.party,
    publicKey: subject.publicKey,
    publicShares: leaves(policy).map((name) => publicShares.get(name)!),
    policy,
    recipient,
    salt,
    closed,
    seeds,
    rows: [...rows],
    history: history ?? null,
  });
}

export const backupToText = (bytes: Uint8Array): string => `${toHex(bytes)}\n`;

// Reading

/**
 * Parses a backup in its binary form or in its text form. Throws `BACKUP` for anything that is not the
 * canonical encoding of a well-formed backup, and for a backup of a later version.
 */
export function parseBackup(file: Uint8Array | string): Backup {
  try {
    return decodeBackup(typeof file === 'string' ? bytesOfText(file) : file);
  } catch (error) {
    if (!(error instanceof UndecodableError)) throw error;
    throw new MpcError('BACKUP', `the file is damaged, or is not a backup: ${error.message}`, {
      hint: 'use a whole copy of the backup, without other text: a single changed byte or digit is refused',
    });
  }
}

/** The error does not quote the text: a user may name a secret file by mistake. */
function bytesOfText(text: string): Uint8Array {
  const bytes = savedHex(text);
  if (bytes !== undefined) return bytes;
  const lines = text.replace(/^(\s*)0x/i, '$1').split('\n');
  const at = lines.findIndex((line) => /[^0-9a-f]/i.test(unwrapped(line)));
  if (at >= 0) throw new UndecodableError(`line ${at + 1} has other characters than hex digits`);
  throw new UndecodableError(
    unwrapped(lines.join('')) === ''
      ? 'it is empty'
      : 'it has an odd number of hex digits, so a part is missing',
  );
}

function decodeBackup(bytes: Uint8Array): Backup {
  const { recipient, salt, closed, seeds, rows, ...fields } = decodeFields(bytes);
  if (seeds.length !== SEED_BYTES * cover(closed, cutOf(recipient.scheme)).length)
    throw new UndecodableError('seeds: not those that the closed instances ask for');
  const wrong = rows.findIndex(({ c }) => c.length !== recipient.ciphertextBytes);
  if (wrong >= 0) throw new UndecodableError(`rows.${wrong}.c: not ${recipient.ciphertextBytes} bytes`);
  const curve = curveByName(fields.curve);
  const { label, keyId, epoch, shid, party, publicKey, policy } = fields;
  const parties = leaves(policy);
  if (!parties.includes(party)) throw new UndecodableError('party: not in the policy');
  if (!equalBytes(keyId, keyIdOf(curve, publicKey)))
    throw new UndecodableError('keyId: not that of the public key');
  const parts = { curve, policy, parties, keyId, epoch, shid, publicKey };
  return {
    subject: { ...sharingFromFile(parts, fields.publicShares, fields.history ?? null), party, label },
    recipient,
    ciphertext: { salt, closed, seeds, rows },
    version: fields.version,
    bytes: bytes.length,
  };
}

const kindSchema = z.tuple([z.enum(CURVE_NAMES), z.enum([...SCHEMES, ...TRUSTEE_SCHEMES])]);

function decodeFields(bytes: Uint8Array): z.output<FileSchema> {
  const plain = decode(bytes, MAX_BYTES);
  const { format, version, curve, scheme } = (plain ?? {}) as { readonly [key: string]: PlainData };
  if (format !== FORMAT || typeof version !== 'number') throw new UndecodableError('another format');
  if (version > FORMAT_VERSION)
    throw new MpcError(
      'BACKUP',
      `the backup was written by a newer version of ecdsa-mpc: its format is ${version}, this version reads ${FORMAT_VERSION}`,
      { hint: 'install the newest version of ecdsa-mpc; the file is not damaged, and nothing was changed' },
    );
  const kind = kindSchema.safeParse([curve, scheme]);
  if (!kind.success) throw new UndecodableError('unknown curve or scheme');
  const schema = fileSchemaFor(curveByName(kind.data[0]), kind.data[1]);
  const fields = decodeAs(schema, bytes, MAX_BACKUP_BYTES);
  if (version !== (fields.history === undefined ? 1 : versionFor(fields.history)))
    throw new UndecodableError(`history: not as in version ${version}`);
  return fields;
}

// Showing

function describeKey(recipient: Recipient) {
  const key = createPublicKey({ key: Buffer.from(recipient.encoded), format: 'der', type: 'spki' });
  const pem = key.export({ format: 'pem', type: 'spki' }).toString();
  return { fingerprint: fingerprint(recipient), pem };
}

export type BackupDescription = ReturnType<typeof describeBackup>;

/** Everything in a backup, as JSON: byte strings in hex, points compressed except for the public key. */
export function describeBackup({ subject, recipient, ciphertext, version, bytes }: Backup) {
  const { curve, publicKey, publicShares, history } = subject;
  const { instances } = cutOf(recipient.scheme);
  return {
    format: FORMAT,
    version,
    bytes,
    scheme: recipient.scheme,
    curve: curve.name,
    label: subject.label,
    keyId: toHex(subject.keyId),
    epoch: subject.epoch,
    shid: toHex(subject.shid),
    party: subject.party,
    publicKey: toHex(publicKey.toUncompressed()),
    publicShares: Object.fromEntries([...publicShares].map(([name, X]) => [name, toHex(X.toBytes())])),
    history: history && {
      sid: toHex(history.sid),
      chainCode: toHex(history.chainCode),
      onceWhole: history.onceWhole,
      ...onNetwork(history.network),
    },
    policy: formatPolicy(subject.policy),
    recipient: isTrustees(recipient)
      ? {
          fingerprint: fingerprint(recipient),
          policy: formatPolicy(recipient.policy),
          keys: Object.fromEntries([...recipient.keys].map(([name, key]) => [name, describeKey(key)])),
        }
      : describeKey(recipient),
    instances,
    closed: ciphertext.closed,
    salt: toHex(ciphertext.salt),
    seeds: cover(ciphertext.closed, cutOf(recipient.scheme)).map((_, k) =>
      toHex(seedAt(ciphertext.seeds, k)),
    ),
    rows: ciphertext.rows.map(({ c, z }) => ({ c: toHex(c), z: toHex(curve.scalarBytes(z)) })),
  };
}
