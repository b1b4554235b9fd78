/** Finds the listed chains, whose names `--chain` takes besides the built-in ones. */

import { parseJson } from '../../core/json-file.js';
import type { Catalog, ChainId } from '../../policy/content/catalog.js';
import { chainNamed } from '../../policy/content/ethereum/assets.js';
import { loadCluster } from '../../signer/config/cluster.js';
import { exists } from '../../signer/storage/files/files.js';
import type { SharedOptions } from './options.js';

export type ListedChains = Pick<Catalog, 'chains'>;

/** A chain id needs no list, so no file or daemon has to be asked for it. */
export const isChainName = (text: string | undefined): boolean => /\D/.test(text ?? '');

/** Returns the chains of the cluster file, if there is one, and of `policy`, the text of a valid policy. */
export const listedChains = ({ config }: SharedOptions, policy: string | undefined): ListedChains => ({
  chains: [
    ...(exists(config) ? loadCluster(config).chains : []),
    ...(policy === undefined
      ? []
      : ((parseJson(policy, 'the approval policy') as Partial<ListedChains>).chains ?? [])),
  ],
});

/** Like {@link chainNamed}, with the {@link listedChains}. */
export const chainIn = (options: SharedOptions, policy: string, text: string): ChainId =>
  chainNamed(text, isChainName(text) ? listedChains(options, policy) : {});
