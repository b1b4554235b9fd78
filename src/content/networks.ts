/** How each Bitcoin network writes addresses and keys. */
import { MAIN_NETWORK, type NetworkName } from '../core/bitcoin-networks.js';

export { MAIN_NETWORK, NETWORK_NAMES, type NetworkName } from '../core/bitcoin-networks.js';

/** The first four bytes of extended keys. */
export interface Versions {
  readonly private: number;
  readonly public: number;
}

export interface Network {
  /** What rules and approvers call its coins. */
  readonly asset: 'BTC' | 'tBTC';
  /** How addresses and WIF keys begin, in the form that @scure/btc-signer takes. */
  readonly prefixes: {
    readonly bech32: string;
    readonly pubKeyHash: number;
    readonly scriptHash: number;
    readonly wif: number;
  };
  /** BIP-32: `xpub…` or `tpub…`. */
  readonly xpub: Versions;
  /** SLIP-0132, for P2WPKH: `zpub…` or `vpub…`. */
  readonly zpub: Versions;
}

const TEST: Network = {
  asset: 'tBTC',
  prefixes: { bech32: 'tb', pubKeyHash: 0x6f, scriptHash: 0xc4, wif: 0xef },
  xpub: { private: 0x04358394, public: 0x043587cf },
  zpub: { private: 0x045f18bc, public: 0x045f1cf6 },
};

export const NETWORKS: Readonly<Record<NetworkName, Network>> = {
  mainnet: {
    asset: 'BTC',
    prefixes: { bech32: 'bc', pubKeyHash: 0x00, scriptHash: 0x05, wif: 0x80 },
    xpub: { private: 0x0488ade4, public: 0x0488b21e },
    zpub: { private: 0x04b2430c, public: 0x04b24746 },
  },
  testnet: TEST,
  testnet4: TEST,
  signet: TEST,
  regtest: { ...TEST, prefixes: { ...TEST.prefixes, bech32: 'bcrt' } },
};

/** The network of a key, or of its terms. */
export const networkOf = ({
  network = MAIN_NETWORK,
}: {
  readonly network?: NetworkName | undefined;
}): Network => NETWORKS[network];
