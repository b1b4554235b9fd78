/**
 * The types that describe the service's dependencies, its callers, and the requests that it returns to them.
 */
import type { ManualApprovals } from '../daemon/approvals/manual-approvals.js';
import type { DaemonContext, PublicContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { RepetitionKey } from '../daemon/requests/durable/store.js';
import type { OwnRequest, RequestCaller } from '../daemon/requests/own-request.js';
import type { DecodedItem } from '../party/operation.js';
import type { OperationName } from '../party/operations/table.js';
import type { CallParams, Clients } from './clients/clients.js';
import type { OperationResult, Status } from './schemas.js';

export interface ServiceParts {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  /** The requests that wait for a manual decision. */
  readonly approvals: ManualApprovals;
  readonly clients: Clients;
  readonly status: () => Promise<Status>;
  /**
   * Creates a single-use sign-in link for the console, or an invitation for the approver `invited`. Undefined
   * if the daemon has no console.
   */
  readonly consoleLink?: ((invited?: string) => string) | undefined;
  /**
   * Makes the daemon read its files again, and returns any warnings. Rejects if the files are invalid.
   * Undefined if the daemon has no files to reload.
   */
  readonly reload?: (() => Promise<string[] | undefined>) | undefined;
}

/** The parts that endpoints may use. */
export type PublicParts = Omit<ServiceParts, 'context'> & { readonly context: PublicContext };

/**
 * The caller of a command, which is the operator or a client. The caller receives progress events through
 * `emit`.
 */
export interface User extends Pick<RequestCaller, 'emit' | 'signal'> {
  /** The name of the client. Missing for the operator. */
  readonly client?: string | undefined;
}

/** A caller who requests an operation on keys. */
export interface Requester extends User, Pick<RequestCaller, 'maker'> {
  /**
   * Checks the caller's permissions, and returns the call as it will be executed. Throws `FORBIDDEN` if a
   * permission is missing.
   */
  readonly authorise: (params: CallParams) => CallParams;
  /**
   * Checks the caller's permissions against the decoded messages. Throws `FORBIDDEN` if a permission is
   * missing.
   */
  readonly checkRead?: ((messages: readonly DecodedItem[]) => void) | undefined;
  /**
   * The client's access key id. Missing for the operator. The name would not identify the owner, because a
   * new client can reuse the name of a removed client.
   */
  readonly owner?: string | undefined;
  /** The ids of the requests that this request replaces. */
  readonly predecessors?: string[] | undefined;
  /**
   * The idempotency key or call hash by which a repeated call finds the request, once the request is durable.
   */
  readonly repetition?: RepetitionKey | undefined;
  /** Set if the request is durable from the start. `orders` holds the hashes of the call. */
  readonly durable?: { readonly orders: readonly string[] } | undefined;
}

/** A request that has been submitted to the parties. */
export interface SubmittedRequest<N extends OperationName> {
  readonly id: string;
  /**
   * The result of the request. If the request is durable from the start, the wait for the result begins only
   * when this field is read.
   */
  readonly outcome: Promise<OperationResult<N>>;
  /**
   * The handle of the open request. Missing if the request is durable from the start, because
   * `daemon.lasting` tracks such requests.
   */
  readonly open?: OpenCall | undefined;
}

/**
 * The handle through which an endpoint follows a request that it has made, and can make the request durable.
 */
export interface OpenCall {
  readonly progress: Pick<OwnRequest, 'state' | 'isRefusedByRules' | 'commitState'>;
  /** Makes the request durable. Returns whether the request is still open. */
  makeDurable(): boolean;
}
