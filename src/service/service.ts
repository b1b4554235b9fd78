/** What the endpoints may ask of a daemon. No result, error or event reaches a user before the audit log on the disk has it. */

import { isLot } from '../config/operations.js';
import { asMpcError } from '../core/errors.js';
import { afterStorageFailure } from '../daemon/requests/request-errors.js';
import type { ValidRequest } from '../daemon/requests/validate-request.js';
import type { AutoBackup } from '../party/backups/auto-backup.js';
import type { EventSink } from '../party/events.js';
import { sign } from '../party/operations/sign.js';
import type { OperationName } from '../party/operations/table.js';
import type { Sharing } from '../protocol/key-share.js';
import { askLasting, isToLast } from './ask-lasting.js';
import { runCommand } from './commands.js';
import { notKept, undecided } from './lasting.js';
import type { Detached } from './lasting-schemas.js';
import { parse } from './parse.js';
import type { Asked, Asker, OpenOrder, PublicParts, ServiceParts, User } from './parts.js';
import type { CommandName, CommandResult } from './schemas.js';
import { wayOfLot } from './way-of-lot.js';
import { requester, wayOfRequest } from './way-of-request.js';

export class Service implements PublicParts {
  readonly #parts: ServiceParts;
  readonly context: PublicParts['context'];
  readonly daemon: ServiceParts['daemon'];
  readonly approvals: ServiceParts['approvals'];
  readonly clients: ServiceParts['clients'];
  readonly status: ServiceParts['status'];
  readonly consoleLink: ServiceParts['consoleLink'];
  readonly reload: ServiceParts['reload'];

  constructor(parts: ServiceParts) {
    this.#parts = parts;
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
    const result = this.#onRecord(
      runCommand(this.#parts, name, order, { ...user, emit: this.#afterSync(user.emit) }),
    );
    // Callers take an error of these commands for the end of the request.
    const isOfRequest = (name === 'request-state' || name === 'cancel') && 'id' in order;
    return isOfRequest ? result.catch(undecided(this.daemon.lasting.entry(String(order.id))?.id)) : result;
  }

  /** Asks the parties for an operation on keys. Throws what ends the order before any party is asked. */
  ask<N extends OperationName>(name: N, order: object, asker: Asker): Promise<Asked<N>> {
    if (!isToLast(order)) return this.#ask(name, order, asker);
    return askLasting(this.#parts, name, order, asker, (lasting) => this.#ask(name, order, lasting)).catch(
      (cause: unknown) => {
        const key = 'idempotencyKey' in order ? order.idempotencyKey : undefined;
        throw afterStorageFailure(
          cause,
          typeof key === 'string'
            ? this.daemon.lasting.idOf(asker.owner, { idempotencyKey: key })
            : undefined,
        );
      },
    );
  }

  /** The answer to an order with `detach`, whose request has that id. */
  async detached(id: string): Promise<Detached> {
    const entry = this.daemon.lasting.entry(id);
    const state = entry && this.daemon.lasting.stateOf(entry);
    await this.context.synced().catch(undecided(id));
    if (state === undefined) throw notKept();
    return { event: 'detached', party: this.context.self, id, state };
  }

  /** Decodes the signing request that `order` would create, without opening it. */
  decode(order: object, client: string): Promise<ValidRequest> {
    return this.daemon.initiator.read(
      sign.requestOf(parse(sign.order, order), requester(this.#parts, client)),
    );
  }

  /** Writes a backup of a share, encrypted to the recovery key of the settings. */
  async backUp({ keyId, shid }: Sharing): ReturnType<AutoBackup['backUp']> {
    const { context } = this.#parts;
    using share = context.store.loadShare(keyId, shid);
    return await context.backups.auto!.backUp(share, { ...context, beforeBackup: context.backups.before });
  }

  /** With `asker.lasting`, only the id is of use. */
  #ask<N extends OperationName>(name: N, order: object, asker: Asker): Promise<Asked<N>> {
    return new Promise((resolve, reject) => {
      let survivor = (): string | undefined => undefined;
      const asked = (id: string, open?: OpenOrder): void => {
        // A batch operation has no `open`, and may have changed some keys.
        survivor = () =>
          open === undefined ||
          open.progress.isCommitted ||
          ['done', 'undecided'].includes(open.progress.state) ||
          this.daemon.lasting.entry(id)
            ? id
            : undefined;
        this.context.synced().then(
          () => resolve({ id, outcome: outcome as Asked<N>['outcome'], open }),
          (cause) => reject(afterStorageFailure(cause, survivor())),
        );
      };
      const emit = this.#afterSync(asker.emit);
      const outcome = this.#onRecord<unknown>(
        isLot(name)
          ? wayOfLot(this.#parts, name, order, { ...asker, emit }, asked)
          : wayOfRequest(this.#parts, name, order, { ...asker, emit }, asked),
        () => survivor(),
      );
      outcome.catch(reject);
    });
  }

  /** `survivor` gives the id of the request if it may take effect although its records cannot be written. */
  async #onRecord<T>(result: Promise<T>, survivor?: () => string | undefined): Promise<T> {
    let named: string | undefined;
    try {
      return await result;
    } catch (error) {
      named = asMpcError(error).requestId;
      throw error;
    } finally {
      await this.context.synced().catch((cause: unknown) => undecided(named ?? survivor?.())(cause));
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
