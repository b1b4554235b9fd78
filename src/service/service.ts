/** What the doors may ask of a daemon. No result, error or event reaches a user before the audit log on the disk has it. */
import type { EventSink } from '../party/events.js';
import type { OperationName } from '../party/operations/table.js';
import { runCommand } from './commands.js';
import type { Asker, ServiceParts, User } from './parts.js';
import type { CommandName, CommandResult, OperationResult } from './schemas.js';
import { wayOfRequest } from './way-of-request.js';

/** A request that the parties have been asked for. */
export interface Asked<N extends OperationName> {
  /** The id of the first request for the order. The id stays when another quorum is asked. */
  readonly id: string;
  readonly outcome: Promise<OperationResult<N>>;
}

export class Service implements ServiceParts {
  readonly context: ServiceParts['context'];
  readonly daemon: ServiceParts['daemon'];
  readonly approvals: ServiceParts['approvals'];
  readonly clients: ServiceParts['clients'];
  readonly status: ServiceParts['status'];
  readonly consoleLink: ServiceParts['consoleLink'];

  constructor(parts: ServiceParts) {
    this.context = parts.context;
    this.daemon = parts.daemon;
    this.approvals = parts.approvals;
    this.clients = parts.clients;
    this.status = parts.status;
    this.consoleLink = parts.consoleLink;
  }

  /** Carries out a command, which needs no other party. Throws `USAGE` for a faulty order, and what the command throws. */
  run<N extends CommandName>(name: N, order: object, user: User): Promise<CommandResult<N>> {
    return this.#onRecord(runCommand(this, name, order, { ...user, emit: this.#afterSync(user.emit) }));
  }

  /** Asks the parties for an operation on keys. Throws what ends the order before any party is asked. */
  ask<N extends OperationName>(name: N, order: object, asker: Asker): Promise<Asked<N>> {
    return new Promise((resolve, reject) => {
      const asked = (id: string): void =>
        void this.context.synced().then(() => resolve({ id, outcome }), reject);
      const emit = this.#afterSync(asker.emit);
      const outcome = this.#onRecord(wayOfRequest(this, name, order, { ...asker, emit }, asked));
      outcome.catch(reject);
    });
  }

  async #onRecord<T>(result: Promise<T>): Promise<T> {
    try {
      return await result;
    } finally {
      await this.context.synced();
    }
  }

  #afterSync(emit: EventSink): EventSink {
    return (event) =>
      void this.context.synced().then(
        () => emit(event),
        () => {},
      );
  }
}
