/**
 * Wraps a durable request in the interface {@link ClientRequest}, so that the API endpoints can treat it like
 * any other request of a client.
 */

import type { Clock } from '../../../core/clock.js';
import { MpcError } from '../../../core/errors.js';
import type { OperationResult } from '../../api/schemas.js';
import type { RequestState } from '../../daemon/requests/states.js';
import type { OperationName } from '../../party/operations/table.js';
import { resultOfDurable } from '../durable.js';
import type { PublicParts } from '../parts.js';
import type { ClientRequest } from './requests.js';

export class DurableClientRequest<N extends OperationName = OperationName> implements ClientRequest<N> {
  constructor(
    private readonly parts: PublicParts,
    /** The name of the client. */
    private readonly client: string,
    readonly id: string,
  ) {}

  get state(): RequestState | undefined {
    const { durable } = this.parts.daemon;
    const entry = durable.entry(this.id);
    return entry && durable.stateOf(entry);
  }

  get outcome(): Promise<OperationResult<N>> {
    return this.#result().then((result) => {
      if (result === undefined) throw new MpcError('UNREACHABLE', 'the daemon is stopping');
      return result;
    });
  }

  within(_clock: Clock, millis: number): Promise<OperationResult<N> | undefined> {
    return this.#result(millis);
  }

  makeDurable(): boolean {
    return true;
  }

  #result(millis?: number): Promise<OperationResult<N> | undefined> {
    const result = resultOfDurable(this.parts, this.id, { client: this.client }, millis);
    return result as Promise<OperationResult<N> | undefined>;
  }
}
