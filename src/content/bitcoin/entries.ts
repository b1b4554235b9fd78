/** The entries of a PSBT (BIP-174) as bytes. A library would write some of them anew, drop others, and refuse still others. */
import { concatBytes } from '../../core/bytes.js';
import { Cursor } from './size.js';

export const PSBT_MAGIC = Uint8Array.of(0x70, 0x73, 0x62, 0x74, 0xff);

export interface Entry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Both, with their lengths. */
  readonly whole: Uint8Array;
}

/** A new entry. Its key and its value are short, so that each length is one byte. */
export const entry = (key: Uint8Array, value: Uint8Array): Entry => ({
  key,
  value,
  whole: Uint8Array.of(key.length, ...key, value.length, ...value),
});

/**
 * `psbt` with other entries in its first `count` maps. Map 0 is the global one; those of the inputs and of the outputs follow.
 * A map that does not end stays as it is.
 */
export function withEntries(
  psbt: Uint8Array,
  count: number,
  change: (entries: readonly Entry[], map: number) => readonly Entry[],
): Uint8Array {
  const cursor = new Cursor(psbt);
  cursor.skip(PSBT_MAGIC.length);
  const parts = [psbt.subarray(0, cursor.at)];
  let [done, map] = [cursor.at, 0];
  let entries: Entry[] = [];
  while (map < count && !cursor.isAtEnd) {
    const start = cursor.at;
    const key = cursor.bytes();
    if (key.length > 0) {
      entries.push({ key, value: cursor.bytes(), whole: psbt.subarray(start, cursor.at) });
      continue;
    }
    parts.push(...change(entries, map).map(({ whole }) => whole), psbt.subarray(start, cursor.at));
    [done, map, entries] = [cursor.at, map + 1, []];
  }
  return concatBytes(...parts, psbt.subarray(done));
}
