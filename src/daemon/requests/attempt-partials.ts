/** Stores the partial signatures of one session, for those of its requests that last. A session may serve other requests, too. */
import { invariant, MpcError } from '../../core/errors.js';
import type { SigningFacts } from '../../party/operations/gate.js';
import type { StoredSigning } from '../../party/operations/operation.js';
import type { PartialKeeper } from '../../protocol/deliver-partials.js';
import type { PartialSignature } from '../../protocol/partial-signature.js';
import type { DaemonContext } from '../context.js';
import type { OpenRequest } from './open-request.js';
import { partsOf, type ValidRequest } from './validate-request.js';

type Context = Pick<DaemonContext, 'self' | 'partials' | 'synced' | 'sync'>;

export class AttemptPartials {
  /** The partial signatures of an earlier attempt, where the session finishes one. */
  readonly stored: StoredSigning | undefined;
  readonly #context: Context;
  readonly #requests: readonly ValidRequest[];
  readonly #owners: readonly OpenRequest[];
  /** The partial signatures of all requests, once there are such. */
  #signing: StoredSigning | undefined;

  /** `owners` are the open `requests`, in the same order. With `isAgain`, throws `DISAGREEMENT` unless a partial signature is stored. */
  constructor(
    context: Context,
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

  /** `signal` ends the session. */
  keeperOf(facts: SigningFacts, signal: AbortSignal): PartialKeeper<PartialSignature> {
    return {
      made: (partials) => {
        // A session that has ended must not take the place of an earlier one.
        signal.throwIfAborted();
        this.#signing = { ...facts, partials };
        const count = this.#put('stored');
        return count === 0 ? undefined : this.#context.synced().then(() => count === this.#owners.length);
      },
      signed: (signatures) => {
        const { self, partials, synced } = this.#context;
        // The initiator stores its result itself, and asks again if it is killed before that.
        if (this.#requests[0]!.from === self || !this.#owners.some(isGiven)) return undefined;
        for (const [i, part] of partsOf(this.#requests, signatures).entries())
          if (isGiven(this.#owners[i]!)) partials.putSignatures(this.#requests[i]!.id, part);
        return synced();
      },
    };
  }

  /** Marks the partial signatures as given. Call it just before the records `signing`. */
  give(): void {
    this.#put('given');
  }

  /** Whether the request `id` can send its partial signature again. Its amount must stay counted then. */
  isGiven(id: string): boolean {
    return this.#owners.some((owner, i) => isGiven(owner) && this.#requests[i]!.id === id);
  }

  /** Erases the given partial signatures, durably. They have not left this party, and a partial signature of another signer is wrong. */
  erase(): void {
    const { partials, sync } = this.#context;
    if (!this.#owners.some(isGiven)) return;
    for (const [i, owner] of this.#owners.entries()) {
      if (isGiven(owner)) partials.giveUp(this.#requests[i]!.id);
      owner.dropPartialSignature();
    }
    sync();
  }

  /** Stores the partial signatures of the requests that last by now. Returns how many these are. */
  #put(partial: 'stored' | 'given'): number {
    const count = this.#owners.filter(({ lasts }) => lasts).length;
    if (count === 0) return 0;
    const signing = this.#signing;
    invariant(signing !== undefined, 'shares were given before they were made');
    const digests = partsOf(this.#requests, signing.digests);
    const presignatures = partsOf(this.#requests, signing.presignatures);
    const partials = partsOf(this.#requests, signing.partials);
    for (const [i, owner] of this.#owners.entries()) {
      if (!owner.lasts) continue;
      const own = {
        ...signing,
        digests: digests[i]!,
        presignatures: presignatures[i]!,
        partials: partials[i]!,
      };
      this.#context.partials.put(this.#requests[i]!.id, own, partial === 'given');
      owner.storePartialSignature(partial);
    }
    return count;
  }
}

const isGiven = ({ partialSignature }: OpenRequest): boolean => partialSignature === 'given';
