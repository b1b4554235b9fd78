/**
 * The catalog: the tokens, chains, contracts and wallets that an organisation has listed in its approval
 * policy or in cluster.json. The decoders look up names, units and function signatures in the catalog when
 * they describe a message to approvers. The message itself is not a trusted source for these, because the
 * requester writes it.
 */

/** The id of an EVM chain (EIP-155), or `solana`, because Solana has no chain id. */
export type ChainId = number | 'solana';

export interface Token {
  readonly chain: ChainId;
  /** The address of the token contract (`0x` and 40 hex digits), or of the mint on Solana. */
  readonly address: string;
  readonly symbol: string;
  readonly decimals: number;
}

/** An EVM chain: Ethereum, or a chain that is compatible with it. */
export interface Chain {
  readonly chain: number;
  readonly name: string;
  /** The symbol of the chain's native coin. */
  readonly coin: string;
  /** The address of a block explorer, which shows a transaction at `/tx/HASH`. */
  readonly explorer?: string | undefined;
}

/**
 * A contract function that the catalog declares, so that its calls can be decoded. `asset`, `amount` and `to`
 * say what such a call pays:
 *
 * - `asset` is a symbol, such as `USDC`, or the name of the argument that holds the token's address.
 * - `amount` is the name of the argument that holds the amount.
 * - `to` is the name of the argument that holds the recipient.
 */
export interface ListedFunction {
  /** The Solidity declaration, such as `function deposit(uint256 assets, address receiver)`. */
  readonly abi: string;
  readonly asset?: string | undefined;
  readonly amount?: string | undefined;
  readonly to?: string | undefined;
  /**
   * The units for displaying numeric arguments other than `amount`, by argument name. Each unit is one of
   * these:
   *
   * - a symbol, such as `USDC`,
   * - the name of an argument that holds a token's address,
   * - `time`, for a Unix time.
   */
  readonly units?: Readonly<Record<string, string>> | undefined;
}

export interface Contract {
  readonly chain: number;
  readonly address: string;
  readonly name: string;
  /**
   * Whether an account may delegate to this contract (EIP-7702), and so run the contract's code as its own.
   */
  readonly delegate?: boolean | undefined;
  readonly functions: readonly ListedFunction[];
}

/** A Bitcoin multisig wallet. */
export interface Wallet {
  readonly name?: string | undefined;
  /** The wallet's output descriptor (BIP-380). */
  readonly descriptor: string;
}

export interface Catalog {
  readonly tokens: readonly Token[];
  readonly chains: readonly Chain[];
  readonly contracts: readonly Contract[];
  readonly wallets: readonly Wallet[];
}

/** Extracts the catalog from a configuration object that also has other fields. */
export const catalogOf = ({ tokens, chains, contracts, wallets }: Catalog): Catalog => ({
  tokens,
  chains,
  contracts,
  wallets,
});
