/**
 * The network interface that sessions need. `src/signer/network` implements it over TLS, the tests in memory.
 */
import { MpcError, type PartyName } from '../../../core/errors.js';

/** Authenticated, reliable, ordered delivery of byte strings between the parties of the cluster. */
export interface Network {
  readonly self: PartyName;
  /** All parties of the cluster, this one included. Further parties may be added at any time. */
  readonly parties: readonly PartyName[];
  /**
   * Queues `bytes`, which the caller must not change afterwards. The network limits the queue for each peer,
   * and a peer that receives too slowly counts as lost. Rejects with `PEER_LEFT` while the peer is lost.
   */
  send(to: PartyName, bytes: Uint8Array): Promise<void>;
  /** Passes all later messages and losses to `handler`, until the returned function is called. */
  subscribe(handler: NetworkHandler): () => void;
}

export interface NetworkHandler {
  /** A byte string from the authenticated peer `from`. The order is kept, and nothing is repeated. */
  message(from: PartyName, bytes: Uint8Array): void;
  /** `peer` has restarted or is gone for good, so its sessions cannot continue. The error is `PEER_LEFT`. */
  lost(peer: PartyName, error: MpcError): void;
}

/** The loss of a peer that has been silent for so long that its time to reconnect is over. */
export class SilenceError extends MpcError {
  constructor(peer: PartyName, message: string, hint?: string) {
    super('PEER_LEFT', message, { hint, culprits: [peer] });
  }
}
