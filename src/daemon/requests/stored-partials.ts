/**
 * This party's partial signatures of lasting requests, sealed in the journal (docs/security/protocol.md §8, Stored partial signatures). A request
 * has one stored partial signature at most. The next attempt takes its place only while the audit log has no record `signing`.
 */
import { z } from 'zod';
import { equalBytes, toHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { bytesField } from '../../core/codec.js';
import { MAX_DURATION_MILLIS } from '../../core/duration.js';
import { invariant, type MpcError, type PartyName } from '../../core/errors.js';
import { curveByName } from '../../crypto/curve/curve.js';
import type { Signature } from '../../crypto/curve/ecdsa.js';
import { CURVE_NAMES } from '../../crypto/curve/names.js';
import type { StoredSigning } from '../../party/operations/operation.js';
import { printId } from '../../protocol/key-share.js';
import { fromStoredPartial, storedPartialField, toStoredPartial } from '../../protocol/partial-signature.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import type { Journal, Table } from '../../storage/journal/journal.js';
import type { ControlBody } from '../control-messages.js';
import type { Recording } from '../recorder.js';
import { failureRecord } from './validate-request.js';

const parties = z.array(z.string());

export const entrySchema = z.strictObject({
  curve: z.enum(CURVE_NAMES),
  keyId: bytesField(16),
  epoch: z.int(),
  quorum: parties,
  receivers: parties,
  items: z.array(storedPartialField({ digest: bytesField(32), presignature: bytesField(32) })),
  /** The record `signing` is about these partial signatures. A journal that is older than the audit log may have others. */
  isGiven: z.boolean(),
  /** At a receiver that is not the initiator: in their usual form, hex. */
  signatures: z.array(z.string()).optional(),
});
type Entry = z.output<typeof entrySchema>;

/** What an initiator notes of a request whose stored partial signature it has given up. */
export const givenUpSchema = z.strictObject({
  /** The names of these attempts. Peers may have given their one partial signature in them. */
  names: z.array(bytesField(32)),
  /** The quorum of the last attempt that has stored a partial signature. */
  quorum: parties,
});

/** An attempt whose partial signatures are stored. */
export interface StoredAttempt {
  /** The name of the first presignature of the request. */
  readonly name: Uint8Array;
  readonly quorum: readonly PartyName[];
  /** Whether the partial signature may have left this party. */
  readonly isGiven: boolean;
}

interface Context extends Pick<Recording, 'audit' | 'synced'> {
  readonly self: PartyName;
  readonly journal: Pick<Journal, 'table'>;
  readonly clock: Clock;
}

export class StoredPartials {
  readonly #context: Context;
  readonly #entries: Table<Entry>;
  readonly #givenUp: Table<z.output<typeof givenUpSchema>>;

  /** Erases the partial signatures of requests that the last daemon has ended. */
  constructor(context: Context) {
    this.#context = context;
    this.#entries = context.journal.table('shares of signatures', entrySchema);
    this.#givenUp = context.journal.table('attempts given up', givenUpSchema);
    for (const id of this.#entries.keys()) this.#eraseIfEnded(id);
  }

  /** The attempt that the request `id` can finish. */
  attemptOf(id: string): StoredAttempt | undefined {
    const entry = this.#entryOf(id);
    return entry && { name: nameOf(entry), quorum: entry.quorum, isGiven: this.#hasBegun(id) };
  }

  /** The partial signatures of that attempt. */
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

  /** Stores the partial signatures of an attempt. With `isGiven`, the record `signing` comes next. */
  put(id: string, signing: StoredSigning, isGiven: boolean): void {
    invariant(!this.#hasBegun(id), 'a second share of a signature was made for one request');
    const { keyId, epoch, digests, presignatures, partials } = signing;
    const quorum = [...signing.quorum];
    if (!isGiven && this.#isOwn(id)) this.#noteGivenUp(id, quorum);
    const items = partials.map((partial, b) => ({
      digest: digests[b]!,
      presignature: presignatures[b]!,
      ...toStoredPartial(partial),
    }));
    const curve = partials[0]!.R.curve.name;
    this.#entries.put(id, { curve, keyId, epoch, quorum, receivers: [...signing.receivers], items, isGiven });
  }

  /** Stores the signatures until the initiator tells the end. */
  putSignatures(id: string, signatures: readonly Signature[]): void {
    const entry = this.#entryOf(id);
    if (entry !== undefined)
      this.#entries.put(id, { ...entry, signatures: signatures.map(({ bytes }) => toHex(bytes)) });
  }

  /** Erases a partial signature that has not left this party: no signature can come of its attempt any more. */
  giveUp(id: string): void {
    if (this.#isOwn(id)) this.#noteGivenUp(id, []);
    this.#entries.delete(id);
  }

  /** Whether this party has given up the attempt `name` at its request `id`. */
  isGivenUp(id: string, name: Uint8Array): boolean {
    return this.#givenUp.getIfIntact(id)?.names.some((each) => equalBytes(each, name)) === true;
  }

  /** The quorum of the last attempt at this party's request `id`, if other parties may have given partial signatures in an earlier one. */
  lastQuorumOf(id: string): PartyName[] | undefined {
    const quorum = this.#givenUp.getIfIntact(id)?.quorum;
    return quorum?.length ? quorum : undefined;
  }

  /**
   * The last record of a peer's request whose partial signature has left this party. The request is done if this party has the signatures,
   * or if the initiator has `told` that this party's quorum has signed.
   */
  endRecord(id: string, told: ControlBody<'end'> | undefined, error: MpcError): AuditEvent {
    const entry = this.#entryOf(id);
    const { state, parties: signers = entry?.quorum } = told ?? {};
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

  /** Erases the partial signature of a request once the record of its end is on the disk. */
  recorded(event: AuditEvent): void {
    if (!('id' in event) || !this.#entries.has(event.id) || this.#isOpen(event.id)) return;
    // A journal that fails ends the daemon.
    this.#context
      .synced()
      .then(() => this.#eraseIfEnded(event.id))
      .catch(() => {});
  }

  #eraseIfEnded(id: string): void {
    if (!this.#isOpen(id)) this.#entries.delete(id);
  }

  /** Notes the name of the stored attempt, if there is one, and the quorum of the attempt that takes its place. */
  #noteGivenUp(id: string, quorum: PartyName[]): void {
    const entry = this.#entries.getIfIntact(id);
    const names = [
      ...(this.#givenUp.getIfIntact(id)?.names ?? []),
      ...(entry === undefined ? [] : [nameOf(entry)]),
    ];
    // A peer that was away may ask for the end until the request expires there.
    const until = this.#context.clock.now().getTime() + MAX_DURATION_MILLIS;
    if (names.length > 0) this.#givenUp.put(id, { names, quorum }, until);
  }

  /** A damaged value counts as missing. Then nothing is sent again, and the audit log still forbids a second partial signature. */
  #entryOf(id: string): Entry | undefined {
    const entry = this.#isOpen(id) ? this.#entries.getIfIntact(id) : undefined;
    return entry?.isGiven || !this.#hasBegun(id) ? entry : undefined;
  }

  #isOpen(id: string): boolean {
    return this.#context.audit.unfinished().has(id);
  }

  #isOwn(id: string): boolean {
    return this.#context.audit.unfinished().get(id)?.request.from === this.#context.self;
  }

  #hasBegun(id: string): boolean {
    return this.#context.audit.unfinished().get(id)?.hasBegun === true;
  }
}

const nameOf = ({ items }: Entry): Uint8Array => items[0]!.presignature;
