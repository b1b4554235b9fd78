/**
 * `ecdsa-mpc/testing`: a throw-away cluster for the tests of an application. See
 * docs/develop/local-cluster.md.
 *
 *     const cluster = await startCluster();
 *     const service = await connect({ url: cluster.url, secret: cluster.secret });
 *     await cluster.stop();
 */
import { checkArgument, checkOptions, signalOf } from '../library/arguments.js';
import { launch } from './launch.js';
import { type ClusterDetails, type ClusterLists, KEY_NAMES } from './messages.js';

export type { ClusterKey } from './messages.js';

export interface ClusterOptions extends ClusterLists {
  /** Aborting the signal cancels the start. */
  readonly signal?: AbortSignal | undefined;
}

export interface Cluster extends ClusterDetails {
  /**
   * Stops the daemons, and deletes their keys and files. If you do not call this method, the cluster is
   * removed when your process exits.
   */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts three daemons that approve every request. By default, the cluster has at least one key on each
 * curve. Throws `CONFIG` if `tokens`, `contracts`, `chains` or `nodes` is invalid.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptions(options, ['keys', 'tokens', 'contracts', 'chains', 'nodes', 'signal']);
  const { keys = KEY_NAMES, tokens, contracts, chains, nodes } = options ?? {};
  const areKnown = Array.isArray(keys) && keys.every((name) => KEY_NAMES.includes(name));
  checkArgument(areKnown, 'keys is not a list of known keys', `choose from ${KEY_NAMES.join(', ')}`);
  const { details, stop, unref } = await launch(
    { keys, tokens, contracts, chains, nodes },
    signalOf(options),
  );
  unref();
  return { ...details, stop, [Symbol.asyncDispose]: stop };
}
