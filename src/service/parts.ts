/** What the service works with, and who asks it. */
import type { ManualApprovals } from '../daemon/approvals/manual-approvals.js';
import type { DaemonContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { Caller } from '../daemon/requests/own-request.js';
import type { Clients, Order } from './clients/clients.js';
import type { Status } from './schemas.js';

export interface ServiceParts {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  /** The requests that wait for people. */
  readonly approvals: ManualApprovals;
  readonly clients: Clients;
  readonly status: () => Promise<Status>;
  /** Makes a link that opens the console once. Missing where there is no console. */
  readonly consoleLink?: (() => string) | undefined;
}

/** The operator or a client who gives an order, and listens to its progress. */
export interface User extends Pick<Caller, 'emit' | 'signal'> {
  /** The name of the client. Missing for the operator. */
  readonly client?: string | undefined;
}

/** A user who orders an operation on keys. */
export interface Asker extends User, Pick<Caller, 'maker'> {
  /** Returns the order as the user may give it. Throws `FORBIDDEN` for an order beyond the user's rights. */
  readonly authorise: (order: Order) => Order;
}
