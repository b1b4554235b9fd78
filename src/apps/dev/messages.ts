/**
 * The messages between the process that starts a throw-away cluster and the supervisor process, which runs
 * the cluster's daemons.
 */
import type { ErrorDescription } from '../../core/errors.js';
import type { CurveName } from '../../mpc/crypto/curve/names.js';

export const KEY_NAMES = ['p256', 'secp256k1', 'eddsa', 'solana', 'taproot'] as const;
export type KeyName = (typeof KEY_NAMES)[number];

export interface ClusterLists {
  /** The keys to create. Defaults to all keys. Fewer keys start faster. */
  readonly keys?: readonly KeyName[] | undefined;
  /**
   * The tokens, contracts and chains that the parties know, in the same format as in cluster.json. The
   * parties need them to decode transactions.
   */
  readonly tokens?: readonly object[] | undefined;
  readonly contracts?: readonly object[] | undefined;
  readonly chains?: readonly object[] | undefined;
  /**
   * The Ethereum nodes of all parties, for payments and JSON-RPC: URLs, or entries as in settings.json. For
   * a URL, the node is asked for its chain. If that chain is neither built in nor in `chains`, it is listed
   * with the coin ETH.
   */
  readonly nodes?: readonly (string | { readonly chain: number; readonly url: string })[] | undefined;
}

export interface ClusterPlan extends ClusterLists {
  /** The fields `people`, `groups`, `lists`, `rules` and `budgets` of the approval policy, if any. */
  readonly policy?: object | undefined;
  /**
   * Whether to start a console at each party, back up the shares and create the key `treasury`, for
   * `dev --people`. Without `nodes`, the supervisor also tries to start anvil.
   */
  readonly people?: boolean | undefined;
}

export interface PlanWithChains extends ClusterPlan {
  readonly nodes?: readonly { readonly chain: number; readonly url: string }[] | undefined;
}

export interface ClusterKey {
  readonly name: string;
  readonly keyId: string;
  readonly curve: CurveName;
  /** The message types that the key signs. */
  readonly kinds: readonly string[];
  /** The public key in hex. The field `pem` has the same key in PEM format. */
  readonly publicKey: string;
  readonly pem: string;
  /** The key's addresses. Each is undefined if the key has no address on that chain. */
  readonly ethereum?: string | undefined;
  readonly bitcoin?: string | undefined;
  readonly solana?: string | undefined;
}

export interface ClusterDetails {
  /** The URL of alice's REST API: `http://127.0.0.1:PORT`. */
  readonly url: string;
  /**
   * The secret to pass to `connect`, or as a bearer token. It belongs to an API client that may use all
   * {@link keys}, and may create more keys.
   */
  readonly secret: string;
  /**
   * The path of alice's control socket. Pass it to `connect` as `{ socket }` to get the operator's
   * permissions.
   */
  readonly socket: string;
  /** The temporary folder with cluster.json, the state folders, and a log for each party. */
  readonly folder: string;
  readonly keys: readonly ClusterKey[];
}

export interface ReadyCluster {
  readonly details: ClusterDetails;
  /** The plan, with the supervisor's anvil if it has started one. */
  readonly plan: PlanWithChains;
}

export type SupervisorMessage =
  { readonly folder: string } | { readonly ready: ReadyCluster } | { readonly error: ErrorDescription };
