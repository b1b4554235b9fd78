/**
 * Stores the partial signatures of one session in the journal, the daemon's encrypted key-value store. A
 * session is one run of the signing protocol, and is an *attempt* to sign one or more requests. If the
 * session is interrupted, a later session can finish the attempt with the stored partial signatures. Only the
 * partial signatures of durable requests are stored.
 *
 * A stored partial signature is marked as "released" from the moment that it may be sent to other parties.
 */
import { invariant, MpcError } from '../../../core/errors.js';
import type { PartialKeeper } from '../../../mpc/protocol/deliver-partials.js';
import type { PartialSignature } from '../../../mpc/protocol/partial-signature.js';
import type { SigningDetails } from '../../party/gate.js';
import type { StoredSigning } from '../../party/operation.js';
import type { DaemonContext } from '../context.js';
import { partsOf, type ValidRequest } from '../validate-request.js';
import type { OpenRequest } from './open-request.js';

type AttemptPartialsContext = Pick<DaemonContext, 'self' | 'partials' | 'synced' | 'sync'>;

export class AttemptPartials {
  /** The stored partial signatures of an earlier attempt, if this session finishes that attempt. */
  readonly stored: StoredSigning | undefined;
  readonly #context: AttemptPartialsContext;
  readonly #requests: readonly ValidRequest[];
  readonly #owners: readonly OpenRequest[];
  /** The partial signatures of all requests in the session. Undefined until they have been computed. */
  #computedPartials: StoredSigning | undefined;

  /**
   * `owners[i]` holds the state of `requests[i]`. `isAgain` is true if the session finishes an earlier
   * attempt. This party must then have a stored partial signature from that attempt, or the constructor
   * throws `DISAGREEMENT`.
   */
  constructor(
    context: AttemptPartialsContext,
    requests: readonly ValidRequest[],
    owners: readonly OpenRequest[],
    isAgain: boolean,
  ) {
    this.#context = context;
    this.#requests = requests;
    this.#owners = owners;
    if (!isAgain) return;
    this.stored = requests.length === 1 ? context.partials.signingOf(requests[0]!.id) : undefined;
    if (this.stored === undefined)
      throw new MpcError('DISAGREEMENT', `${context.self} has no stored partial signature`);
    this.#computedPartials = this.stored;
  }

  /**
   * Returns the callbacks through which the signing protocol stores its partial signatures and signatures.
   * `signal` is aborted when the session is aborted.
   */
  keeperOf(facts: SigningDetails, signal: AbortSignal): PartialKeeper<PartialSignature> {
    return {
      made: (partials) => {
        // An aborted session must not overwrite the partial signatures that an earlier session has stored.
        signal.throwIfAborted();
        this.#computedPartials = Object.assign({}, facts, { partials });
        const count = this.#put('stored');
        return count === 0 ? undefined : this.#context.synced().then(() => count === this.#owners.length);
      },
      signed: (signatures) => {
        const { self, partials, synced } = this.#context;
        // The initiator skips this step, because it later stores the signatures as the result of its request.
        // If it is killed before that, it repeats the attempt after the restart.
        if (this.#requests[0]!.from === self || !this.#owners.some(hasReleasedCopy)) return undefined;
        for (const [i, part] of partsOf(this.#requests, signatures).entries())
          if (hasReleasedCopy(this.#owners[i]!)) partials.putSignatures(this.#requests[i]!.id, part);
        return synced();
      },
    };
  }

  /**
   * Marks the stored partial signatures as released. Call this just before the `signing` records are written
   * to the audit log.
   */
  markReleased(): void {
    this.#put('released');
  }

  /**
   * Whether the partial signature of request `id` is stored and marked as released. Such a partial signature
   * can be sent again, and the request may then still be signed. So the request's amount must keep counting
   * towards the spending limits.
   */
  canResend(id: string): boolean {
    return this.#owners.some((owner, i) => hasReleasedCopy(owner) && this.#requests[i]!.id === id);
  }

  /**
   * Erases the partial signatures that are marked as released, and syncs the journal. Called when another
   * signer's partial signature is wrong, and only this party was to receive the finished signature. This
   * party has then sent its own partial signatures to nobody, so erasing them is safe.
   */
  erase(): void {
    const { partials, sync } = this.#context;
    if (!this.#owners.some(hasReleasedCopy)) return;
    for (const [i, owner] of this.#owners.entries()) {
      if (hasReleasedCopy(owner)) partials.giveUp(this.#requests[i]!.id);
      owner.dropPartialSignature();
    }
    sync();
  }

  /**
   * Stores the partial signatures of the requests that are durable at this moment. Returns the number of
   * these requests.
   */
  #put(partial: 'stored' | 'released'): number {
    const count = this.#owners.filter(({ isDurable }) => isDurable).length;
    if (count === 0) return 0;
    const signing = this.#computedPartials;
    invariant(signing !== undefined, 'shares were given before they were made');
    const digests = partsOf(this.#requests, signing.digests);
    const presignatures = partsOf(this.#requests, signing.presignatures);
    const partials = partsOf(this.#requests, signing.partials);
    for (const [i, owner] of this.#owners.entries()) {
      if (!owner.isDurable) continue;
      const own = {
        ...signing,
        digests: digests[i]!,
        presignatures: presignatures[i]!,
        partials: partials[i]!,
      };
      this.#context.partials.put(this.#requests[i]!.id, own, partial);
      owner.storePartialSignature(partial);
    }
    return count;
  }
}

const hasReleasedCopy = ({ partialSignature }: OpenRequest): boolean => partialSignature === 'released';
