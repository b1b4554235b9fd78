/**
 * The requests that the initiator makes for one order: a request to another quorum follows when a party fails. A person's
 * rejection of any of these requests ends the whole series, also one that arrives after the next quorum was asked.
 */
import type { MpcError, PartyName } from '../../core/errors.js';
import type { OwnRequest } from './own-request.js';

export class RequestSeries implements Disposable {
  /** The peers because of which another quorum may be asked. */
  readonly failed = new Set<PartyName>();
  /** Id of the latest request. */
  last = '';
  /** The latest request, until it has ended. */
  open: OwnRequest | undefined;
  /** Set when a person has rejected one of the requests, and this party has checked the proof. */
  rejection: MpcError | undefined;
  readonly #byId: Map<string, RequestSeries>;
  readonly #requests = new Map<string, { readonly peers: readonly PartyName[]; approvals: Disposable }>();

  /** Until the series is disposed, `byId` has it under the id of each of its requests. */
  constructor(byId: Map<string, RequestSeries>) {
    this.#byId = byId;
  }

  /** Adds the next request. `approvals` takes the decisions of people on it, and is disposed with the series. */
  add(own: OwnRequest, approvals: Disposable): void {
    const {
      peers,
      request: { id },
    } = own;
    this.last = id;
    this.open = own;
    this.#requests.set(id, { peers, approvals });
    this.#byId.set(id, this);
  }

  /** Whether `peer` is a participant of the request `id`. */
  takesPart(peer: PartyName, id: string): boolean {
    return this.#requests.get(id)?.peers.includes(peer) === true;
  }

  [Symbol.dispose](): void {
    for (const [id, { approvals }] of this.#requests) {
      approvals[Symbol.dispose]();
      this.#byId.delete(id);
    }
  }
}
