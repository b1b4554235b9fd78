/** What the doors may ask of a daemon. No result, error or event reaches a user before the audit log on the disk has it. */
import { isLot } from '../config/operations.js';
import type { EventSink } from '../party/events.js';
import type { OperationName } from '../party/operations/table.js';
import { askLasting, isToLast } from './ask-lasting.js';
import { runCommand } from './commands.js';
import { notKept } from './lasting.js';
import type { Detached } from './lasting-schemas.js';
import type { Asked, Asker, OpenOrder, ServiceParts, User } from './parts.js';
import type { CommandName, CommandResult } from './schemas.js';
import { wayOfLot } from './way-of-lot.js';
import { wayOfRequest } from './way-of-request.js';

export class Service implements ServiceParts {
  readonly context: ServiceParts['context'];
  readonly daemon: ServiceParts['daemon'];
  readonly approvals: ServiceParts['approvals'];
  readonly clients: ServiceParts['clients'];
  readonly status: ServiceParts['status'];
  readonly consoleLink: ServiceParts['consoleLink'];
  readonly reload: ServiceParts['reload'];

  constructor(parts: ServiceParts) {
    this.context = parts.context;
    this.daemon = parts.daemon;
    this.approvals = parts.approvals;
    this.clients = parts.clients;
    this.status = parts.status;
    this.consoleLink = parts.consoleLink;
    this.reload = parts.reload;
  }

  /** Carries out a command, which needs no other party. Throws `USAGE` for a faulty order, and what the command throws. */
  run<N extends CommandName>(name: N, order: object, user: User): Promise<CommandResult<N>> {
    return this.#onRecord(runCommand(this, name, order, { ...user, emit: this.#afterSync(user.emit) }));
  }

  /** Asks the parties for an operation on keys. Throws what ends the order before any party is asked. */
  ask<N extends OperationName>(name: N, order: object, asker: Asker): Promise<Asked<N>> {
    if (!isToLast(order)) return this.#ask(name, order, asker);
    return askLasting(this, name, order, asker, (lasting) => this.#ask(name, order, lasting));
  }

  /** The answer to an order with `detach`, whose request has that id. */
  async detached(id: string): Promise<Detached> {
    const state = this.daemon.lasting.find(id)?.state;
    await this.context.synced();
    if (state === undefined) throw notKept();
    return { event: 'detached', party: this.context.self, id, state };
  }

  /** With `asker.lasting`, only the id is of use. */
  #ask<N extends OperationName>(name: N, order: object, asker: Asker): Promise<Asked<N>> {
    return new Promise((resolve, reject) => {
      const asked = (id: string, open?: OpenOrder): void =>
        void this.context
          .synced()
          .then(() => resolve({ id, outcome: outcome as Asked<N>['outcome'], open }), reject);
      const emit = this.#afterSync(asker.emit);
      const outcome = this.#onRecord<unknown>(
        isLot(name)
          ? wayOfLot(this, name, order, { ...asker, emit }, asked)
          : wayOfRequest(this, name, order, { ...asker, emit }, asked),
      );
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
