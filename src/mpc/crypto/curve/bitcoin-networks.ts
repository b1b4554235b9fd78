/**
 * The names of the Bitcoin networks that a key can belong to. The address formats of each network are in
 * `src/policy/content/networks.ts`.
 */

/** The default network of a key. */
export const MAIN_NETWORK = 'mainnet';

export const TEST_NETWORKS = ['testnet', 'testnet4', 'signet', 'regtest'] as const;

export const NETWORK_NAMES = [MAIN_NETWORK, ...TEST_NETWORKS] as const;

export type NetworkName = (typeof NETWORK_NAMES)[number];
export type TestNetwork = (typeof TEST_NETWORKS)[number];

/** Other names that Bitcoin Core and wallets use for these networks. */
const ALIASES: ReadonlyMap<string, NetworkName> = new Map([
  ['main', 'mainnet'],
  ['bitcoin', 'mainnet'],
  ['test', 'testnet'],
  ['testnet3', 'testnet'],
]);

/**
 * Returns the network with the name or alias `text`, ignoring case. Returns undefined for an unknown name.
 */
export function networkNamed(text: string): NetworkName | undefined {
  const word = text.toLowerCase();
  return NETWORK_NAMES.find((name) => name === word) ?? ALIASES.get(word);
}

/**
 * The `network` field of requests and of stored records. The field is omitted for mainnet, so that mainnet
 * data keeps the format of older versions, which do not know the field.
 */
export interface OnNetwork {
  readonly network?: TestNetwork;
}

export const onNetwork = (network: NetworkName | undefined): OnNetwork =>
  network === undefined || network === MAIN_NETWORK ? {} : { network };
