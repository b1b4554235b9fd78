/**
 * A batch operation refreshes or reshares many keys, and has one entry for each key. This file defines the
 * entries, and describes them for approvers.
 *
 * A party sees all entries, even for keys that it does not hold. For privacy, an entry therefore omits the
 * public key and the chain code (from which child keys are derived).
 */
import { z } from 'zod';
import { equalBytes } from '../../../core/bytes.js';
import { bytesField, decodeAs, encodeAs } from '../../../core/codec.js';
import { groupBy } from '../../../core/collections.js';
import { MpcError } from '../../../core/errors.js';
import { formatPolicy, type Policy } from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { decodedField, epochField, policyField } from '../../../mpc/protocol/stored-sharing.js';
import { countOf, type DisplayField } from '../../../policy/content/message-type.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';
import { keyIdField, keyNameField, partiesField } from '../request-fields.js';
import { holderRows, outsidersOf, resharingFields } from './reshare.js';

/** The maximum number of keys in one batch operation, and the maximum total size of their entries. */
export const MAX_BATCH_OPERATION_KEYS = 1_000;
export const MAX_BATCH_OPERATION_BYTES = 1_000_000;

const entrySchema = z.strictObject({
  /**
   * The id of the refresh or resharing request for this key. The id is a hash of the request's content, so no
   * other request can match the entry.
   */
  id: bytesField(32),
  key: keyIdField,
  name: keyNameField.nullable(),
  epoch: epochField,
  before: policyField,
  /** All participants of that request. */
  parties: partiesField,
  /** The parameters of the resharing. Null for a refresh. */
  resharing: z.strictObject(resharingFields).nullable(),
});
export type BatchEntry = z.output<typeof entrySchema>;

export const entryBytes = (entry: BatchEntry): Uint8Array => encodeAs(entrySchema, entry);

/**
 * The schema of an entry in a request. Each entry is encoded as one byte string, because a message between
 * parties may contain only a limited number of values. A byte string counts as one value.
 */
export const entryField = decodedField((bytes) => decodeAs(entrySchema, bytes, 32_768), entryBytes);

export const isSameEntry = (one: BatchEntry, other: BatchEntry): boolean =>
  equalBytes(entryBytes(one), entryBytes(other));

/**
 * Returns a list with the stored key, or an empty list if the key is missing or damaged. The error for a
 * damaged key is passed to `damaged` and is not thrown, so that the other keys can still be processed.
 */
export function unlessDamaged(
  store: Keystore,
  keyId: Uint8Array,
  damaged?: (problem: MpcError) => void,
): StoredKey[] {
  try {
    return [store.key(keyId) ?? []].flat();
  } catch (error) {
    if (!(error instanceof MpcError && error.code === 'FILE')) throw error;
    damaged?.(error);
    return [];
  }
}

const nameIn = ({ name, key }: BatchEntry): string => name ?? printId(key);

/** Describes a signing policy in words, such as `2 of 3 (alice, bob, charlie)`. */
const wordsOf = (policy: Policy): string => policyWords(formatPolicy(policy));

/** A group of keys that all undergo the same change. */
interface EntryGroup {
  readonly rows: readonly DisplayField[];
  readonly entries: BatchEntry[];
}

function groupsOf(entries: readonly BatchEntry[], store: Keystore): readonly EntryGroup[] {
  const groups = new Map<string, EntryGroup>();
  for (const entry of entries) {
    const { key, before, parties, resharing } = entry;
    const [stored] = resharing === null ? [] : unlessDamaged(store, key);
    const rows =
      resharing === null
        ? [{ name: 'held by', value: wordsOf(before) }]
        : [...holderRows(before, { ...resharing, parties }, outsidersOf(stored, []), wordsOf)];
    const text = JSON.stringify(rows);
    if (!groups.has(text)) groups.set(text, { rows, entries: [] });
    groups.get(text)!.entries.push(entry);
  }
  return [...groups.values()];
}

function changeText({ before, resharing }: BatchEntry): string {
  const now = wordsOf(before);
  const after = resharing && wordsOf(resharing.policy);
  const then = after === null ? '' : `, then by ${after === now ? 'the same' : after}`;
  const lost = resharing?.lost.length ? `, lost: ${resharing.lost.join(', ')}` : '';
  return `held by ${now}${then}${lost}`;
}

function keyRow({ key, name, epoch, resharing }: BatchEntry): DisplayField {
  // A party that gets a share takes these attributes from the request.
  const attributes = resharing?.newcomers.length
    ? `, signs ${resharing.terms.kinds.join(' ')}, ${resharing.terms.state}`
    : '';
  return {
    name: name === null ? 'key' : `key ${name}`,
    value: `${printId(key)}, epoch ${epoch}${attributes}`,
  };
}

/**
 * Describes the entries for approvers. The summary states the changes first and the key names last, because a
 * long summary may be cut off when it is shown.
 */
export function describeEntries(
  entries: readonly BatchEntry[],
  store: Keystore,
): { readonly title: string; readonly summary: string; readonly fields: readonly DisplayField[] } {
  const groups = groupsOf(entries, store);
  const names = groups.flatMap((group) => group.entries.map(nameIn));
  const destroyed =
    'all backups of these keys and epochs, but only once the new backups are verified and off the machines: together they still rebuild the keys';
  const title = Array.from(
    groupBy(entries, changeText),
    ([text, { length }]) => `${countOf(length, 'key')} ${text}`,
  ).join('; ');
  return {
    title,
    summary: `${title}. Keys: ${names.join(', ')}`,
    fields: [
      ...groups.flatMap((group, at) => [
        { name: `group ${at + 1} of ${groups.length}`, value: countOf(group.entries.length, 'key') },
        ...group.rows,
        ...group.entries.map(keyRow),
      ]),
      ...(entries[0]?.resharing ? [{ name: 'to be destroyed afterwards', value: destroyed }] : []),
    ],
  };
}
