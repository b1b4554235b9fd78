/** The names of the Bitcoin networks that a key can belong to. content/networks.ts says how each writes addresses. */

/** The network of every key that names no other. */
export const MAIN_NETWORK = 'mainnet';

export const TEST_NETWORKS = ['testnet', 'testnet4', 'signet', 'regtest'] as const;

export const NETWORK_NAMES = [MAIN_NETWORK, ...TEST_NETWORKS] as const;

export type NetworkName = (typeof NETWORK_NAMES)[number];
export type TestNetwork = (typeof TEST_NETWORKS)[number];

/** What Bitcoin Core and wallets call the same networks. */
const ALIASES: ReadonlyMap<string, NetworkName> = new Map([
  ['main', 'mainnet'],
  ['bitcoin', 'mainnet'],
  ['test', 'testnet'],
  ['testnet3', 'testnet'],
]);

/** The network that a user means by `text`, in any case. */
export function networkNamed(text: string): NetworkName | undefined {
  const word = text.toLowerCase();
  return NETWORK_NAMES.find((name) => name === word) ?? ALIASES.get(word);
}

/** Requests and records name only a test network. So those of a main key stay the same in all versions. */
export interface OnNetwork {
  readonly network?: TestNetwork;
}

export const onNetwork = (network: NetworkName | undefined): OnNetwork =>
  network === undefined || network === MAIN_NETWORK ? {} : { network };
