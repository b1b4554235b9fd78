/** Formats a long list of keys as a table, with one line for each key. */

import { policyWords } from '../../mpc/crypto/access/policy-words.js';
import type { KeyDescription } from '../../signer/api/schemas.js';

/**
 * If there are at most this many keys, the commands `keys` and `status` describe each key separately. If
 * there are more, `keys` prints a table, and `status` prints a count.
 */
export const FEW_KEYS = 10;

/** Sorts keys by name. Keys without a name come last. */
export const byName = <Key extends Pick<KeyDescription, 'name'>>(keys: readonly Key[]): Key[] =>
  keys.toSorted(
    (a, b) =>
      Number(a.name === undefined) - Number(b.name === undefined) ||
      ORDER.compare(a.name ?? '', b.name ?? ''),
  );

const ORDER = new Intl.Collator('en', { numeric: true });

/** Returns short remarks on anything unusual about a key, such as a freeze. */
export const remarksOf = ({ state, deletedAt, frozen, share, unfinished }: KeyDescription): string[] =>
  [
    frozen !== undefined && 'frozen',
    deletedAt !== undefined ? `deleted on ${deletedAt.slice(0, 10)}` : state !== 'enabled' && state,
    share !== 'complete' && share,
    unfinished !== undefined && 'refresh cut off',
  ].filter((remark) => remark !== false);

export function keysTable(keys: readonly KeyDescription[]): string[] {
  const rows = [
    ['NAME', 'KEY ID', 'CURVE', 'SIGNS', 'POLICY', 'REMARKS'],
    ...byName(keys).map((key) => [
      key.name ?? '-',
      key.keyId,
      key.curve,
      key.kinds.join(','),
      policyWords(key.policy),
      [
        ...remarksOf(key),
        ...(key.onceWhole ? ['imported'] : []),
        ...(key.backedUp ? [] : ['no backup']),
      ].join(', '),
    ]),
  ];
  const widths = rows[0]!.map((_, at) => rows.reduce((most, row) => Math.max(most, row[at]!.length), 0));
  return rows.map((row) =>
    row
      .map((cell, at) => cell.padEnd(widths[at]!))
      .join('  ')
      .trimEnd(),
  );
}
