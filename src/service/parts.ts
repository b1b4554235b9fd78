/** What the service works with, and who asks it. */
import type { ManualApprovals } from '../daemon/approvals/manual-approvals.js';
import type { DaemonContext, PublicContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { Repetition } from '../daemon/requests/lasting/store.js';
import type { Caller, OwnRequest } from '../daemon/requests/own-request.js';
import type { ReadMessage } from '../party/operations/operation.js';
import type { OperationName } from '../party/operations/table.js';
import type { Clients, Order } from './clients/clients.js';
import type { OperationResult, Status } from './schemas.js';

export interface ServiceParts {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  /** The requests that wait for people. */
  readonly approvals: ManualApprovals;
  readonly clients: Clients;
  readonly status: () => Promise<Status>;
  /** Makes a link that opens the console once. Missing where there is no console. */
  readonly consoleLink?: ((invited?: string) => string) | undefined;
  /** Has the daemon read its files again, and returns warnings. Rejects when they are not valid. Missing where there are no files. */
  readonly reload?: (() => Promise<string[] | undefined>) | undefined;
}

/** The parts that endpoints may use. */
export type PublicParts = Omit<ServiceParts, 'context'> & { readonly context: PublicContext };

/** The operator or a client who gives an order, and listens to its progress. */
export interface User extends Pick<Caller, 'emit' | 'signal'> {
  /** The name of the client. Missing for the operator. */
  readonly client?: string | undefined;
}

/** A user who orders an operation on keys. */
export interface Asker extends User, Pick<Caller, 'maker'> {
  /** Returns the order as the user may give it. Throws `FORBIDDEN` for an order beyond the user's rights. */
  readonly authorise: (order: Order) => Order;
  /** Throws `FORBIDDEN` for messages that are beyond the user's rights, as this party has read them. */
  readonly checkRead?: ((messages: readonly ReadMessage[]) => void) | undefined;
  /** The access key id of the client: another client may get the name of one that was removed. Missing for the operator. */
  readonly owner?: string | undefined;
  /** The requests whose place this one takes. */
  readonly predecessors?: string[] | undefined;
  /** What finds the request again, once it lasts. */
  readonly repetition?: Repetition | undefined;
  /** Set when the request lasts from its first moment, with the hashes of its order. */
  readonly lasting?: { readonly orders: readonly string[] } | undefined;
}

/** A request that the parties have been asked for. */
export interface Asked<N extends OperationName> {
  readonly id: string;
  /** Of a request that lasts from its first moment, reading this field begins the waiting. */
  readonly outcome: Promise<OperationResult<N>>;
  /** Missing for a request that lasts from its first moment: `daemon.lasting` knows of it. */
  readonly open?: OpenOrder | undefined;
}

/** What an endpoint can learn of a request that it has made, and do with it. */
export interface OpenOrder {
  readonly progress: Pick<OwnRequest, 'state' | 'isRefusedByRules' | 'isCommitted'>;
  /** Makes the request last. Returns whether it is still open. */
  keep(): boolean;
}
