/**
 * Gives each Solana message one signature. Solana names a transaction by its signature, so an application
 * that signs a stored message again must get the same one, or it looks for a payment that never appears.
 * FROST needs fresh nonces, so the initiator remembers the first signature instead. A repeat is still judged
 * and signed like any request, so that no caller gets a signature that it could not have had made.
 */
import { createHash } from 'node:crypto';
import type { Clock } from '../../../core/clock.js';
import { byteString } from '../../../core/codec.js';
import { DAY_MILLIS } from '../../../core/duration.js';
import type { Signature } from '../../../mpc/crypto/curve/ecdsa.js';
import { SchnorrSignature } from '../../../mpc/crypto/schnorr/signature.js';
import type { Journal, JournalTable } from '../../storage/journal/journal.js';
import type { ValidRequest } from '../validate-request.js';

/** A message with a durable nonce never expires, so this is as long as payment ids are kept. */
const KEPT_MILLIS = 400 * DAY_MILLIS;

/** Beyond this number the oldest signatures are dropped, because the journal has their names in memory. */
const MAX_KEPT = 100_000;

/** Listing the names takes time, so the oldest are dropped only once in this many writes. */
const WRITES_PER_DROP = 1_000;

export class FirstSignatures {
  readonly #table: JournalTable<Uint8Array>;
  readonly #clock: Clock;
  #writes = 0;

  constructor(journal: Pick<Journal, 'table'>, clock: Clock) {
    this.#table = journal.table('first signatures', byteString);
    this.#clock = clock;
  }

  /** Replaces each signature of a Solana message by the first one. Sync the journal before they leave. */
  of({ facts, messages }: ValidRequest, signatures: readonly Signature[]): Signature[] {
    const signed = messages.flatMap((message) => message.digests.map(() => message));
    return signatures.map((signature, at) => {
      const { kind, path, message } = signed[at]!;
      if (kind !== 'solana') return signature;
      const name = createHash('sha256')
        .update(`${facts.key} ${path.join('/')}\n`)
        .update(message)
        .digest('base64url');
      const first = this.#table.getIfIntact(name);
      if (first !== undefined) return new SchnorrSignature(first);
      this.#table.put(name, signature.bytes, this.#clock.now().getTime() + KEPT_MILLIS);
      if (this.#writes++ % WRITES_PER_DROP === 0)
        for (const old of this.#table.keys().slice(0, -MAX_KEPT)) this.#table.delete(old);
      return signature;
    });
  }
}
