/**
 * Rewrites the rows of a table. The schemas of the steps are loose: they name only what a step reads or
 * changes, and all other fields pass through.
 */
import { isDeepStrictEqual } from 'node:util';
import type { JournalTable } from '../../storage/journal/journal.js';

/**
 * Stores each row that `convert` changes, in its place. `keepUntil` gives the expiry of such a row. A damaged
 * row is left for its reader to report.
 */
export function convertRows<T>(
  table: JournalTable<T>,
  convert: (row: T, key: string) => T,
  keepUntil: (until: number, converted: T) => number = (until) => until,
  keys: readonly string[] = table.keys(),
): void {
  for (const key of keys) {
    const row = table.getIfIntact(key);
    if (row === undefined) continue;
    const converted = convert(row, key);
    if (!isDeepStrictEqual(converted, row))
      table.put(key, converted, keepUntil(table.keptUntil(key), converted));
  }
}
