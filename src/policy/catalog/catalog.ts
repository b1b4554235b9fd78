/**
 * The *catalog* consists of four lists: `tokens`, `chains`, `contracts` and `wallets`. Users write these
 * lists, so that the daemon can decode transactions that involve the listed items. Both cluster.json and the
 * approval policy can contain the four lists.
 */

import type { z } from 'zod';
import { normalName } from '../../core/display-name.js';
import type { ConfigProblem } from '../../core/json-file.js';
import { asciiJson } from '../../core/untrusted.js';
import type { Catalog } from '../content/catalog.js';
import { chainList, chainProblems, chainSchema } from './chain-list.js';
import { contractList, contractProblems, contractSchema, functionSchema } from './contract-list.js';
import { tokenList, tokenSchema } from './token-list.js';
import { walletList, walletProblems, walletSchema } from './wallet-list.js';

/** Returns the catalog's fields for the schema of a file. `remark` is appended to each description. */
export const catalogShape = (remark = '') =>
  ({
    tokens: tokenList
      .prefault([])
      .describe(
        `[ERC-20 tokens](../integrations/ethereum.md#tokens) and [Solana tokens](../integrations/solana.md#tokens) whose transfers can be decoded${remark}`,
      ),
    chains: chainList
      .default([])
      .describe(`[chains](../integrations/ethereum.md#chains) in addition to the built-in ones${remark}`),
    contracts: contractList
      .default([])
      .describe(`[contracts](../integrations/ethereum.md#contracts) whose calls can be decoded${remark}`),
    wallets: walletList.default([]).describe(`Bitcoin multisig wallets${remark}`),
  }) satisfies Record<keyof Catalog, z.ZodType>;

const ITEMS = { tokens: tokenSchema, chains: chainSchema, contracts: contractSchema, wallets: walletSchema };

/**
 * Returns the field names that an object in the catalog may have. The argument is the object's path in the
 * JSON, such as `['tokens', 0]`. Returns undefined if the path is outside the catalog.
 */
export function catalogFieldsAt([field, , part]: readonly PropertyKey[]): string[] | undefined {
  if (typeof field !== 'string' || !Object.hasOwn(ITEMS, field)) return undefined;
  return Object.keys((part === 'functions' ? functionSchema : ITEMS[field as keyof Catalog]).shape);
}

/**
 * Yields the problems of a catalog that its schemas cannot detect.
 *
 * The checksums of token addresses are not checked, because an existing approval policy with wrong checksums
 * must still load. To check them, call `tokenProblems` in token-list.ts.
 */
export function* catalogProblems(catalog: Catalog): Generator<ConfigProblem> {
  for (const field of ['chains', 'contracts', 'wallets'] as const)
    yield* spellingProblems(field, catalog[field]);
  yield* chainProblems(catalog);
  yield* contractProblems(catalog);
  yield* walletProblems(catalog.wallets);
}

/** Finds names that look the same but have different Unicode spellings. */
export function* spellingProblems(
  field: string,
  items: Iterable<{ readonly name?: string | undefined }>,
): Generator<ConfigProblem> {
  const spellings = new Map<string, string>();
  for (const { name = '' } of items) {
    const other = spellings.get(normalName(name)) ?? name;
    spellings.set(normalName(name), name);
    if (other !== name)
      yield {
        what: `${field} has one name in two Unicode spellings, ${asciiJson(other)} and ${asciiJson(name)}`,
        hint: 'choose names that approvers can tell apart',
      };
  }
}
