/** What the owner of a local cluster and its supervisor process tell each other. */
import type { ErrorDescription } from '../core/errors.js';
import type { CurveName } from '../crypto/curve/names.js';

export const KEY_NAMES = ['p256', 'secp256k1', 'eddsa', 'solana', 'taproot'] as const;
export type KeyName = (typeof KEY_NAMES)[number];

export interface ClusterLists {
  /** The keys to create. Default: all. Each ECDSA key adds some seconds to the start. */
  readonly keys?: readonly KeyName[] | undefined;
  /** As in cluster.json: the tokens, contracts and chains whose transactions the parties can decode. */
  readonly tokens?: readonly object[] | undefined;
  readonly contracts?: readonly object[] | undefined;
  readonly chains?: readonly object[] | undefined;
  /** As `api.nodes` in settings.json: the Ethereum nodes behind the JSON-RPC endpoint. */
  readonly nodes?: readonly { readonly chain: number; readonly url: string }[] | undefined;
}

export interface Plan extends ClusterLists {
  /** Whether each party serves a console, and there is a key `treasury`. */
  readonly people?: boolean | undefined;
}

export interface ClusterKey {
  readonly name: string;
  readonly keyId: string;
  readonly curve: CurveName;
  /** The message types that the key signs. */
  readonly kinds: readonly string[];
  /** The public key in hex, and as PEM. */
  readonly publicKey: string;
  readonly pem: string;
  /** The addresses of the key, where it has them. */
  readonly ethereum?: string | undefined;
  readonly bitcoin?: string | undefined;
  readonly solana?: string | undefined;
}

export interface ClusterDetails {
  /** The REST API of alice: `http://127.0.0.1:PORT`. */
  readonly url: string;
  /** The bearer token of a client that may use all {@link keys}, and create more. */
  readonly secret: string;
  /** The control socket of alice. */
  readonly socket: string;
  /** The temporary folder with cluster.json, the state folders, and a log for each party. */
  readonly folder: string;
  readonly keys: readonly ClusterKey[];
}

export type Report =
  | { readonly folder: string }
  | { readonly ready: ClusterDetails }
  | { readonly error: ErrorDescription };
