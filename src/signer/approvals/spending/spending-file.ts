/** The format of `spending.json`, the file with this party's own spend totals. */
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { entrySchema, type SpendEntry } from '../../../policy/spending/spend-entries.js';
import { checkedJson } from '../../storage/files/checked-json.js';
import { jsonIn } from '../../storage/files/files.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { checkFileVersion } from '../../storage/files/folder-version.js';
import { groupSchema, type ReplacementGroup } from './replacements.js';

export const SPENDING_FILE = 'spending.json';
export const MAX_BYTES = 16 * 1024 * 1024;
const VERSION = 6;

export const folderIdField = z.string().regex(/^[0-9a-f]{16}$/);

/** Distinguishes a state folder from the earlier and later folders of the same party. */
const identitySchema = z.strictObject({
  id: folderIdField,
  /** The time at which the folder got this id. Its totals may lack earlier payments. */
  since: z.int(),
  /** The peer that proved this folder to be an old copy, if that is why it got a new id. */
  exposedBy: z.string().optional(),
});
export type FolderIdentity = Readonly<z.output<typeof identitySchema>>;

/**
 * An *addition* is what one request (`id`) has added to the totals. It is recorded so that it can be undone.
 * It is either an amount in an entry, or a member in a group of replacements. `digest` identifies the
 * request's named parts.
 */
const additionSchema = z.union([
  z.strictObject({ id: z.string(), digest: z.string().optional(), group: z.string(), member: z.string() }),
  entrySchema.extend({ id: z.string() }),
]);
export type SpendAddition = Readonly<z.output<typeof additionSchema>>;

/** The schema of `spending.json` in the state folder. */
export const spendingSchema = z.strictObject({
  version: z.literal(VERSION),
  identity: identitySchema,
  /** Grows with each write. A peer that has seen a higher number can prove that this file is an old copy. */
  number: z.int(),
  entries: z.array(entrySchema),
  /** The named parts of `entries` (see `digest` in spend-entries.ts). */
  parts: z.array(entrySchema),
  /**
   * The additions whose requests had no `signing` record in the audit log when this file was written. If a
   * crash then prevents the signing, the next start undoes the addition.
   */
  unrecorded: z.array(additionSchema),
  /** The groups of replacements that may not have been synced to the journal yet. */
  groups: z.array(groupSchema),
});

/** The part of the file that a party reports to its peers. */
export interface StoredTotals {
  readonly identity: FolderIdentity;
  readonly number: number;
  readonly entries: readonly SpendEntry[];
  readonly parts: readonly SpendEntry[];
}

interface SpendingFile extends StoredTotals {
  readonly unrecorded: readonly SpendAddition[];
  readonly groups: readonly ReplacementGroup[];
}

const HINT =
  'remove the file; the other parties report what this party has signed, but their figures may be incomplete';

/**
 * Reads the file. If it is missing, the totals get the identity `fresh` and the number 0. Throws `FILE` if
 * the file cannot be used.
 */
export function readSpendingFile(
  folder: Pick<SecretFolder, 'path' | 'read'>,
  fresh: FolderIdentity,
): SpendingFile {
  const empty = { identity: fresh, number: 0, entries: [], parts: [], unrecorded: [], groups: [] };
  const bytes = folder.read(SPENDING_FILE, MAX_BYTES, HINT);
  if (bytes === undefined) return empty;
  const path = `${folder.path}/${SPENDING_FILE}`;
  const json = jsonIn(new TextDecoder().decode(bytes), path);
  const parsed = spendingSchema.safeParse(json);
  if (parsed.success) {
    const { version: _, ...file } = parsed.data;
    return file;
  }
  checkFileVersion(folder.path, SPENDING_FILE, json, VERSION);
  throw new MpcError('FILE', `${path} is damaged`, { hint: HINT });
}

export function writeSpendingFile(folder: Pick<SecretFolder, 'replace'>, file: SpendingFile): void {
  const content = { version: VERSION, ...file };
  folder.replace(SPENDING_FILE, checkedJson<unknown>(SPENDING_FILE, spendingSchema, MAX_BYTES, content));
}
