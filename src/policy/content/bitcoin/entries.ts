/**
 * Edits a partially signed Bitcoin transaction (PSBT, BIP-174) at the byte level. A PSBT is a sequence of
 * maps, each of which holds key-value entries. A PSBT library is not used for this, because it would
 * re-encode, drop or reject some entries.
 */
import { concatBytes } from '../../../core/bytes.js';
import { BitcoinCursor } from './size.js';

export const PSBT_MAGIC = Uint8Array.of(0x70, 0x73, 0x62, 0x74, 0xff);

export interface PsbtEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The serialised entry: the key and the value, each with its length prefix. */
  readonly whole: Uint8Array;
}

/** Creates an entry. The key and the value must be short enough for a one-byte length prefix. */
export const entry = (key: Uint8Array, value: Uint8Array): PsbtEntry => ({
  key,
  value,
  whole: Uint8Array.of(key.length, ...key, value.length, ...value),
});

/**
 * Returns a copy of `psbt` in which the first `count` maps are edited. `editEntries` gets the entries of one
 * map, and returns the entries that replace them.
 *
 * Map 0 is the global map. One map for each input follows, and then one for each output. Each map ends with
 * an entry key of length 0. If the PSBT stops before that terminator, the incomplete map is copied unchanged.
 */
export function withEntries(
  psbt: Uint8Array,
  count: number,
  editEntries: (entries: readonly PsbtEntry[], map: number) => readonly PsbtEntry[],
): Uint8Array {
  const cursor = new BitcoinCursor(psbt);
  cursor.skip(PSBT_MAGIC.length);
  const parts = [psbt.subarray(0, cursor.at)];
  let done = cursor.at;
  let map = 0;
  let entries: PsbtEntry[] = [];
  while (map < count && !cursor.isAtEnd) {
    const start = cursor.at;
    const key = cursor.bytes();
    if (key.length > 0) {
      entries.push({ key, value: cursor.bytes(), whole: psbt.subarray(start, cursor.at) });
      continue;
    }
    parts.push(...editEntries(entries, map).map(({ whole }) => whole), psbt.subarray(start, cursor.at));
    [done, map, entries] = [cursor.at, map + 1, []];
  }
  return concatBytes(...parts, psbt.subarray(done));
}
