/**
 * `ecdsa-mpc/testing`: a throw-away cluster for the tests of an application. See
 * docs/develop/local-cluster.md.
 *
 *     const cluster = await startCluster();
 *     const service = await connect({ url: cluster.url, secret: cluster.secret });
 *     await cluster.stop();
 */
import { checkArgument, checkOptions, signalOf } from '../../core/arguments.js';
import { Approvers } from './approvers.js';
import { withChains } from './chains.js';
import type { ApprovalOptions, NextRequestOptions, RejectionOptions, WaitingRequest } from './decisions.js';
import { launch } from './launch.js';
import { type ClusterDetails, type ClusterLists, KEY_NAMES } from './messages.js';
import { SoftwarePasskey } from './passkey.js';

export type { ClusterKey } from './messages.js';
export type { ApprovalOptions, NextRequestOptions, RejectionOptions, WaitingRequest };

const DEFAULT_APPROVERS = ['ann', 'bea', 'cleo'];

export interface ClusterOptions extends ClusterLists {
  /**
   * The rules of the approval policy, in the same format as in approvals.json. With rules, the cluster denies
   * every request that they do not allow.
   */
  readonly rules?: readonly object[] | undefined;
  /** The ceilings for what the rules together allow, as in approvals.json. */
  readonly budgets?: readonly object[] | undefined;
  /** The names of the approvers. The default is ann, bea and cleo. */
  readonly approvers?: readonly string[] | undefined;
  /** The groups of approvers and the lists of payees that the rules name, as in approvals.json. */
  readonly groups?: Readonly<Record<string, readonly string[]>> | undefined;
  readonly lists?: Readonly<Record<string, readonly (string | object)[]>> | undefined;
  /** Aborting the signal cancels the start. */
  readonly signal?: AbortSignal | undefined;
}

export interface Cluster extends ClusterDetails {
  /**
   * Waits until a request waits for approvers, and returns it. A request is skipped if this method has
   * returned it before, or if the test has already decided on it.
   */
  nextRequest(options?: NextRequestOptions): Promise<WaitingRequest>;
  /**
   * Approves the request `id` with the passkey of `approver`. Resolves to `waiting` if the request needs more
   * approvals. Throws `USAGE` if the request has already ended.
   */
  approve(
    id: string,
    approver: string,
    options?: ApprovalOptions,
  ): Promise<'approved' | 'waiting' | 'rejected'>;
  /** Rejects the request `id` with the passkey of `approver`. The requester gets the error `REJECTED`. */
  reject(id: string, approver: string, options?: RejectionOptions): Promise<void>;
  /**
   * Stops the daemons, and deletes their keys and files. If you do not call this method, the cluster is
   * removed when your process exits.
   */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts three daemons. They approve every request, unless `rules` are given. By default, the cluster has at
 * least one key on each curve. Throws `CONFIG` if the rules, the budgets or one of the lists are invalid, and
 * `UNREACHABLE` if a node that is given by its URL does not name its chain.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptions(options, [
    ...['keys', 'tokens', 'contracts', 'chains', 'nodes', 'signal'],
    ...['rules', 'budgets', 'approvers', 'groups', 'lists'],
  ]);
  const { keys = KEY_NAMES, tokens, contracts, chains, nodes, rules, budgets, groups, lists } = options;
  const areKnown = Array.isArray(keys) && keys.every((name) => KEY_NAMES.includes(name));
  checkArgument(areKnown, 'keys is not a list of known keys', `choose from ${KEY_NAMES.join(', ')}`);
  const passkeys = passkeysFor(options);
  const people = Object.fromEntries(
    Array.from(passkeys, ([name, { listed }]) => [name, { passkeys: [listed] }]),
  );
  const policy = rules === undefined ? undefined : { people, groups, lists, rules, budgets };
  const signal = signalOf(options);
  const plan = await withChains({ keys, tokens, contracts, chains, nodes, policy }, signal);
  const { details, stop, unref } = await launch(plan, signal);
  unref();
  const approvers = new Approvers(details.folder, passkeys);
  return {
    ...details,
    nextRequest: (given) => approvers.nextRequest(given),
    approve: (id, approver, given) => approvers.approve(id, approver, given),
    reject: (id, approver, given) => approvers.reject(id, approver, given),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

/** Creates a passkey for each approver. Without rules, there are no approvers. */
function passkeysFor({
  rules,
  budgets,
  approvers,
  groups,
  lists,
}: ClusterOptions): Map<string, SoftwarePasskey> {
  checkArgument(
    rules !== undefined || (budgets ?? approvers ?? groups ?? lists) === undefined,
    'budgets, approvers, groups and lists have no effect without rules',
    'add `rules`; see docs/approvals/rules.md',
  );
  const names = rules === undefined ? [] : (approvers ?? DEFAULT_APPROVERS);
  const areNames = Array.isArray(names) && names.every((name) => typeof name === 'string');
  checkArgument(areNames, 'approvers is not a list of names', "write for example ['ann', 'bea']");
  return new Map(names.map((name) => [name, new SoftwarePasskey()]));
}
