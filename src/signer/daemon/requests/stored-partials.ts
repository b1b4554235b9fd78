/**
 * Stores this party's partial signatures for durable requests, so that an interrupted signing attempt can be
 * finished later (docs/security/protocol.md §8, Stored partial signatures). They are stored in the journal,
 * the daemon's encrypted key-value store. An attempt has one partial signature for each message of the
 * request.
 *
 * This party *releases* partial signatures when it sends them or uses them to compute a signature. Just
 * before that, it writes a `signing` record to the audit log.
 *
 * At most one attempt is stored for each request. A later attempt may replace it, but not after the `signing`
 * record.
 */

import { z } from 'zod';
import { equalBytes, toHex } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { bytesField } from '../../../core/codec.js';
import { MAX_DURATION_MILLIS } from '../../../core/duration.js';
import { invariant, type MpcError, type PartyName } from '../../../core/errors.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import type { Signature } from '../../../mpc/crypto/curve/ecdsa.js';
import { CURVE_NAMES } from '../../../mpc/crypto/curve/names.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import {
  fromStoredPartial,
  storedPartialField,
  toStoredPartial,
} from '../../../mpc/protocol/partial-signature.js';
import type { StoredSigning } from '../../party/operation.js';
import { type CommitState, commitStateOf } from '../../storage/audit/commit-state.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import type { Journal, JournalTable } from '../../storage/journal/journal.js';
import type { ControlBody } from '../control-messages.js';
import type { Recording } from '../recorder.js';
import { failureRecord } from './request-errors.js';

const parties = z.array(z.string());

export const entrySchema = z.strictObject({
  curve: z.enum(CURVE_NAMES),
  keyId: bytesField(16),
  epoch: z.int(),
  quorum: parties,
  receivers: parties,
  items: z.array(storedPartialField({ digest: bytesField(32), presignature: bytesField(32) })),
  /**
   * Whether these partial signatures were stored in order to be released. A `signing` record does not prove
   * that: a journal that was restored from an old copy may hold an earlier attempt.
   */
  isGiven: z.boolean(),
  /**
   * The complete signatures, in their standard encoding, as hex. They are stored only if this party receives
   * the signatures but is not the initiator.
   */
  signatures: z.array(z.string()).optional(),
});
type StoredPartialsEntry = z.output<typeof entrySchema>;

/** What an initiator remembers about the attempts that it has abandoned (given up) for a request. */
export const givenUpSchema = z.strictObject({
  /**
   * The names of the abandoned attempts (see {@link StoredAttempt.name}). A peer may have released its
   * partial signature in one of these attempts. That peer cannot take part in another attempt for the
   * request.
   */
  names: z.array(bytesField(32)),
  /** The quorum of the latest attempt that stored a partial signature. */
  quorum: parties,
});

export interface StoredAttempt {
  /**
   * The name that identifies the attempt. It is the name of the first presignature that the attempt uses for
   * the request.
   */
  readonly name: Uint8Array;
  readonly quorum: readonly PartyName[];
  /** Whether the partial signatures have been released, according to the audit log. */
  readonly commitState: CommitState;
}

interface StoredPartialsContext extends Pick<Recording, 'audit' | 'synced'> {
  readonly self: PartyName;
  readonly journal: Pick<Journal, 'table'>;
  readonly clock: Clock;
}

export class StoredPartials {
  readonly #context: StoredPartialsContext;
  readonly #entries: JournalTable<StoredPartialsEntry>;
  readonly #givenUp: JournalTable<z.output<typeof givenUpSchema>>;

  /** Opens the tables, and erases the partial signatures of requests that ended before this start. */
  constructor(context: StoredPartialsContext) {
    this.#context = context;
    this.#entries = context.journal.table('shares of signatures', entrySchema);
    this.#givenUp = context.journal.table('attempts given up', givenUpSchema);
    for (const id of this.#entries.keys()) this.#eraseIfEnded(id);
  }

  /** Returns the stored attempt of the request `id`, if there is one that can be finished. */
  attemptOf(id: string): StoredAttempt | undefined {
    const entry = this.#entryOf(id);
    return entry && { name: nameOf(entry), quorum: entry.quorum, commitState: this.#commitState(id) };
  }

  signingOf(id: string): StoredSigning | undefined {
    const entry = this.#entryOf(id);
    if (entry === undefined) return undefined;
    const { keyId, epoch, quorum, receivers, items } = entry;
    const curve = curveByName(entry.curve);
    return {
      ...{ keyId, epoch, quorum, receivers },
      digests: items.map(({ digest }) => digest),
      presignatures: items.map(({ presignature }) => presignature),
      partials: items.map((item) => fromStoredPartial(curve, item)),
    };
  }

  /**
   * Stores the partial signatures of an attempt. Pass the state `released` if the `signing` record is about
   * to be written.
   */
  put(id: string, signing: StoredSigning, state: 'stored' | 'released'): void {
    invariant(
      this.#commitState(id) !== 'partial-released',
      'a second share of a signature was made for one request',
    );
    const { keyId, epoch, digests, presignatures, partials } = signing;
    const quorum = [...signing.quorum];
    if (state === 'stored' && this.#isOwn(id)) this.#noteGivenUp(id, quorum);
    const items = partials.map((partial, b) => ({
      digest: digests[b]!,
      presignature: presignatures[b]!,
      ...toStoredPartial(partial),
    }));
    const curve = partials[0]!.R.curve.name;
    this.#entries.put(id, {
      curve,
      keyId,
      epoch,
      quorum,
      receivers: [...signing.receivers],
      items,
      isGiven: state === 'released',
    });
  }

  /** Stores the complete signatures until the initiator reports the final state of the request. */
  putSignatures(id: string, signatures: readonly Signature[]): void {
    const entry = this.#entryOf(id);
    if (entry !== undefined)
      this.#entries.put(id, { ...entry, signatures: signatures.map(({ bytes }) => toHex(bytes)) });
  }

  /**
   * Abandons the stored attempt, and erases its partial signature. Call this only if that partial signature
   * has not left this party. The attempt can then never produce a signature.
   */
  giveUp(id: string): void {
    if (this.#isOwn(id)) this.#noteGivenUp(id, []);
    this.#entries.delete(id);
  }

  /** Whether this party has abandoned the attempt `name` of its own request `id`. */
  isGivenUp(id: string, name: Uint8Array): boolean {
    return this.#givenUp.getIfIntact(id)?.names.some((each) => equalBytes(each, name)) === true;
  }

  /**
   * Returns the quorum of the latest attempt for this party's own request `id`. Returns undefined unless that
   * attempt has replaced an abandoned one. From this quorum, the signers of the abandoned attempt learn that
   * their partial signatures were not used.
   */
  lastQuorumOf(id: string): PartyName[] | undefined {
    const quorum = this.#givenUp.getIfIntact(id)?.quorum;
    return quorum?.length ? quorum : undefined;
  }

  /**
   * Builds the audit record that ends a peer's request. Use it if this party has released its partial
   * signature. The request is recorded as done in two cases:
   *
   * - This party has the complete signatures.
   * - The initiator reports that the quorum of the stored attempt has signed.
   *
   * Otherwise the outcome is recorded as unknown (`undecided`).
   */
  endRecord(id: string, report: ControlBody<'end'> | undefined, error: MpcError): AuditEvent {
    const entry = this.#entryOf(id);
    const { state, parties: signers = entry?.quorum } = report ?? {};
    const isSigned = state === 'done' && signers?.join() === entry?.quorum.join();
    if (entry !== undefined && (isSigned || entry.signatures !== undefined))
      return {
        event: 'done',
        id,
        key: printId(entry.keyId),
        epoch: entry.epoch,
        signatures: entry.signatures,
      };
    return failureRecord(id, error, 'undecided');
  }

  /**
   * Called with each new audit record. If the record ends a request, erases the request's partial signature
   * once the record is on disk.
   */
  recorded(event: AuditEvent): void {
    if (!('id' in event) || !this.#entries.has(event.id) || this.#isOpen(event.id)) return;
    // Errors need no handling here, because a journal failure shuts the daemon down anyway.
    this.#context
      .synced()
      .then(() => this.#eraseIfEnded(event.id))
      .catch(() => {});
  }

  #eraseIfEnded(id: string): void {
    if (!this.#isOpen(id)) this.#entries.delete(id);
  }

  /**
   * Adds the stored attempt, if there is one, to the abandoned attempts. `quorum` is the quorum of the
   * attempt that replaces the stored one. It is empty if no attempt does.
   */
  #noteGivenUp(id: string, quorum: PartyName[]): void {
    const entry = this.#entries.getIfIntact(id);
    const names = [
      ...(this.#givenUp.getIfIntact(id)?.names ?? []),
      ...(entry === undefined ? [] : [nameOf(entry)]),
    ];
    // Keep the entry for the longest possible lifetime of a request. Until then, a peer that was disconnected
    // may still ask how the request has ended.
    const until = this.#context.clock.now().getTime() + MAX_DURATION_MILLIS;
    if (names.length > 0) this.#givenUp.put(id, { names, quorum }, until);
  }

  /**
   * Returns the stored entry of an unfinished request. Ignores an entry that is damaged, or that is not from
   * the released attempt (see `isGiven`). Ignoring it is safe, because the audit log still forbids a second
   * partial signature.
   */
  #entryOf(id: string): StoredPartialsEntry | undefined {
    const entry = this.#isOpen(id) ? this.#entries.getIfIntact(id) : undefined;
    return entry?.isGiven || this.#commitState(id) !== 'partial-released' ? entry : undefined;
  }

  #isOpen(id: string): boolean {
    return this.#context.audit.unfinished().has(id);
  }

  #isOwn(id: string): boolean {
    return this.#context.audit.unfinished().get(id)?.request.from === this.#context.self;
  }

  #commitState(id: string): CommitState {
    return commitStateOf(this.#context.audit.unfinished().get(id));
  }
}

const nameOf = ({ items }: StoredPartialsEntry): Uint8Array => items[0]!.presignature;
