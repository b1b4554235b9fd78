/** What an organisation has listed for its readers. Names, units and functions come from here, never from what is to be signed. */

/** The id of a chain like Ethereum (EIP-155), or Solana, which has none. */
export type ChainId = number | 'solana';

export interface Token {
  readonly chain: ChainId;
  /** Of its contract: `0x` and 40 hex digits. On Solana, of its mint. */
  readonly address: string;
  readonly symbol: string;
  /** How many digits of an amount stand behind the point. */
  readonly decimals: number;
}

/** A chain like Ethereum. */
export interface Chain {
  readonly chain: number;
  readonly name: string;
  /** The symbol of its own coin. */
  readonly coin: string;
}

/** A function that may be called. `amount` and `to` name arguments; `asset` is a symbol, or names an argument. */
export interface ListedFunction {
  /** As Solidity declares it: `function deposit(uint256 assets, address receiver)`. */
  readonly abi: string;
  readonly asset?: string | undefined;
  readonly amount?: string | undefined;
  readonly to?: string | undefined;
  /** What other arguments are counted in, by their names: as `asset`, or `time`. */
  readonly units?: Readonly<Record<string, string>> | undefined;
}

export interface Contract {
  readonly chain: number;
  readonly address: string;
  readonly name: string;
  /** Whether an account may run the code of this contract as its own. */
  readonly delegate?: boolean | undefined;
  readonly functions: readonly ListedFunction[];
}

/** A Bitcoin wallet of several keys. */
export interface Wallet {
  readonly name?: string | undefined;
  /** Its output descriptor (BIP-380). */
  readonly descriptor: string;
}

export interface Catalog {
  readonly tokens: readonly Token[];
  readonly chains: readonly Chain[];
  readonly contracts: readonly Contract[];
  readonly wallets: readonly Wallet[];
}

/** Only the catalog of a file that has more. */
export const catalogOf = ({ tokens, chains, contracts, wallets }: Catalog): Catalog => ({
  tokens,
  chains,
  contracts,
  wallets,
});
