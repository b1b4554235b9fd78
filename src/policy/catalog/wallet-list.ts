/**
 * The list `wallets` in cluster.json and in the approval policy. It describes Bitcoin multisig wallets, in
 * which a key of the cluster is one of several signers.
 */

import { z } from 'zod';
import { isDisplayText } from '../../core/display-name.js';
import { MpcError } from '../../core/errors.js';
import { type ConfigProblem, rule } from '../../core/json-file.js';
import { parseDescriptor } from '../content/bitcoin/descriptor.js';
import type { Wallet } from '../content/catalog.js';

const MAX_WALLETS = 100;

export const walletSchema = z.strictObject({
  name: z
    .string()
    .refine(
      (name) => isDisplayText(name, 60),
      rule('is not a name for approvers', 'use 1 to 60 visible characters'),
    )
    .optional()
    .describe('wallet name shown to approvers'),
  descriptor: z
    .string()
    .describe(
      'its [output descriptor](../integrations/bitcoin.md#multisig); the entry may also be just this string',
    ),
});

/**
 * The schema of the wallet list in a file. The schema does not validate descriptors: {@link walletProblems}
 * does. A schema error would quote the descriptor, and the descriptor may contain a private key.
 */
export const walletList = z.array(
  z.preprocess((item) => (typeof item === 'string' ? { descriptor: item } : item), walletSchema),
);

/** Finds descriptors that cannot be parsed, and checks the number of wallets. */
export function* walletProblems(wallets: readonly Wallet[]): Generator<ConfigProblem> {
  if (wallets.length > MAX_WALLETS)
    yield {
      what: `wallets has more than ${MAX_WALLETS} items`,
      hint: 'remove the wallets that hold no coins',
    };
  for (const [index, { descriptor }] of wallets.slice(0, MAX_WALLETS).entries())
    try {
      parseDescriptor(descriptor);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      yield { what: `wallets[${index}].descriptor ${error.message}`, hint: String(error.hint) };
    }
}
