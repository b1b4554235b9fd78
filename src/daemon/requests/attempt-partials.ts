/**
 * Stores the partial signatures of one session, but only for its durable requests. The same session may also
 * sign requests that are not durable.
 */
import { invariant, MpcError } from '../../core/errors.js';
import type { SigningDetails } from '../../party/gate.js';
import type { StoredSigning } from '../../party/operation.js';
import type { PartialKeeper } from '../../protocol/deliver-partials.js';
import type { PartialSignature } from '../../protocol/partial-signature.js';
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
  #signing: StoredSigning | undefined;

  /**
   * `owners` holds the open request for each entry of `requests`, in the same order. If `isAgain` is true,
   * the session finishes an earlier attempt, and this throws `DISAGREEMENT` unless its partial signature is
   * stored.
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
    this.#signing = this.stored;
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
        this.#signing = { ...facts, partials };
        const count = this.#put('stored');
        return count === 0 ? undefined : this.#context.synced().then(() => count === this.#owners.length);
      },
      signed: (signatures) => {
        const { self, partials, synced } = this.#context;
        // Only a participant stores the signatures here. The initiator stores its result elsewhere, and
        // repeats the attempt if it is killed before that.
        if (this.#requests[0]!.from === self || !this.#owners.some(hasReleasedCopy)) return undefined;
        for (const [i, part] of partsOf(this.#requests, signatures).entries())
          if (hasReleasedCopy(this.#owners[i]!)) partials.putSignatures(this.#requests[i]!.id, part);
        return synced();
      },
    };
  }

  /**
   * Marks the stored partial signatures as released. Call this just before the `signing` records are written.
   */
  markReleased(): void {
    this.#put('released');
  }

  /**
   * Whether the partial signature of request `id` is stored and marked as released. It can then be sent
   * again, so the amount of the request must stay in the spend totals.
   */
  canResend(id: string): boolean {
    return this.#owners.some((owner, i) => hasReleasedCopy(owner) && this.#requests[i]!.id === id);
  }

  /**
   * Erases the partial signatures that are marked as released, and syncs the journal. Called when another
   * signer's partial signature is wrong and this party is the only receiver, so that its own partial
   * signatures were never actually sent.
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
    const signing = this.#signing;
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
