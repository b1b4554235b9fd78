/**
 * Stores durable requests in the journal, the daemon's encrypted key-value store on disk. There is one table
 * for open (unfinished) requests and one for ended requests.
 */
import { z } from 'zod';
import { toHex } from '../../../../core/bytes.js';
import { boundsOf } from '../../../../core/clock.js';
import { decodeAs } from '../../../../core/codec.js';
import { ERROR_CODES, type ErrorCode, MpcError } from '../../../../core/errors.js';
import { hash } from '../../../../core/transcript.js';
import { backupField } from '../../../party/backups/backup-field.js';
import { type OperationRequest, requestSchema } from '../../../party/operations/table.js';
import type { JournalTable } from '../../../storage/journal/journal.js';
import type { DaemonContext } from '../../context.js';
import { MAX_REQUEST_VALUES } from '../../control-messages.js';
import type { RequestState } from '../states.js';
import {
  type CatalogueEntry,
  type CatalogueLimits,
  DurableCatalogue,
  entryOf,
  journalKeyOf,
} from './catalogue.js';

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

/**
 * The details of a request that are stored both while it is open and after it has ended. Times are
 * milliseconds since 1970.
 */
const factsSchema = z.strictObject({
  operation: z.string(),
  summary: z.string(),
  client: z.string().optional(),
  note: z.string().optional(),
  grave: z.array(z.string()).optional(),
  since: z.int(),
  idempotencyKey: z.string().optional(),
  /**
   * Hashes of the API call, both as it was sent and in canonical form. A later call with the same idempotency
   * key counts as a retry only if it matches one of them.
   */
  orders: z.array(z.string()),
  /** Set if the request signs the transactions of payments (src/treasury/payments). */
  isPayment: z.literal(true).optional(),
});

export const openSchema = z.strictObject({
  facts: factsSchema,
  /** The encoded request. */
  content: bytes,
  /** The caller's `timeout`, in milliseconds after `since`. */
  timeout: z.int().optional(),
  backup: backupField.optional(),
});

const endSchema = z.strictObject({
  at: z.int(),
  /** The parties that executed the request. */
  parties: z.array(z.string()).optional(),
  /**
   * The operation-specific fields of the result. They are stored as JSON text, so that a caller gets the same
   * bytes each time that it asks for the result.
   */
  result: z.string().optional(),
  /** For a payment request that is done: why its other rows, if any, were not signed. */
  error: z
    .strictObject({
      code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
      message: z.string(),
      /** Replaces `message` for clients, if that names approval rules for other keys. */
      forClients: z.string().optional(),
      hint: z.string().optional(),
      culprits: z.array(z.string()),
    })
    .optional(),
  /**
   * Only for a rejected request. True if a party's rules or settings refused the request. The same request
   * might be allowed after these have changed.
   */
  isByRules: z.boolean().optional(),
  /** The type of the refusal that has ended the request (../../approvals/refusal.ts). */
  refusal: z.string().optional(),
});

export const endedSchema = z.strictObject({
  facts: factsSchema,
  /**
   * The encoded request. It is kept only for the operator's signing requests. The command line needs the
   * original messages, such as transactions, in order to insert the signatures into them.
   */
  content: bytes.optional(),
  end: endSchema,
});

export type StoredOpenRequest = z.output<typeof openSchema>;
export type StoredEnd = z.output<typeof endSchema>;

export interface DurableRequest extends CatalogueEntry, Omit<StoredOpenRequest, 'content'> {
  readonly content?: Uint8Array | undefined;
  readonly end?: StoredEnd;
}

/**
 * Identifies an API call, so that a retry of the call is recognised. It is the call's idempotency key or, if
 * the call has none, a hash of the call (`order`).
 */
export type RepetitionKey = { readonly idempotencyKey: string } | { readonly order: string };

export const nameOf = (owner: string | undefined, repetition: RepetitionKey): string => {
  const by = 'order' in repetition ? ['order', repetition.order] : ['key', repetition.idempotencyKey];
  return toHex(hash('lasting', [owner ?? '', ...by]).subarray(0, 16));
};

export const contentOf = (encoded: Uint8Array): OperationRequest =>
  decodeAs(requestSchema, encoded, encoded.length, MAX_REQUEST_VALUES);

export const errorOf = ({ error }: StoredEnd): MpcError | undefined =>
  error && new MpcError(error.code, error.message, error);

export const errorForClientsOf = ({ error }: StoredEnd): MpcError | undefined =>
  error && new MpcError(error.code, error.forClients ?? error.message, error);

export class DurableStore {
  readonly catalogue: DurableCatalogue;
  /**
   * The entries in the table of open requests whose requests have already ended. They are left over from a
   * crash between {@link end} and {@link close}.
   */
  readonly leftOver: readonly CatalogueEntry[];
  readonly #open: JournalTable<StoredOpenRequest>;
  readonly #ended: JournalTable<z.output<typeof endedSchema>>;

  constructor(context: Pick<DaemonContext, 'journal' | 'clock' | 'settings'>, limits?: CatalogueLimits) {
    const { journal, clock } = context;
    this.#open = journal.table('lasting-open', openSchema);
    this.#ended = journal.table('lasting-ended', endedSchema);
    const open = this.#open.keys().map(entryOf);
    const ended = this.#ended.keys().map(entryOf);
    this.catalogue = new DurableCatalogue(
      [...open, ...ended],
      () => boundsOf(clock).earliest,
      limits,
      () => boundsOf(clock).settled,
      {
        keepMillis: () => context.settings.keepResultsMillis,
        now: () => clock.now().getTime(),
      },
    );
    this.leftOver = open.filter((entry) => this.catalogue.get(entry.id) !== entry);
  }

  /** Reads a request from disk. Throws `FILE` if it is damaged. */
  read(entry: CatalogueEntry): DurableRequest | undefined {
    const stored = (entry.until === undefined ? this.#open : this.#ended).get(journalKeyOf(entry));
    return stored && Object.assign({}, entry, stored);
  }

  /**
   * Stores a new open request. Throws `UNREACHABLE` if it exceeds the storage quota of its owner, which is a
   * client or the operator.
   */
  add(
    asked: Pick<CatalogueEntry, 'id' | 'owner' | 'key' | 'name'>,
    stored: StoredOpenRequest,
  ): CatalogueEntry {
    const { catalogue } = this;
    const bytes = stored.content.length;
    catalogue.checkQuota(asked.owner, bytes);
    const entry: CatalogueEntry = {
      number: catalogue.nextNumber,
      ...asked,
      state: 'waiting',
      bytes,
      until: undefined,
    };
    this.#open.put(journalKeyOf(entry), stored);
    catalogue.set(entry);
    return entry;
  }

  /**
   * Deletes an open request without storing a result. Use this only if no caller or peer has learned of the
   * request.
   */
  remove(open: CatalogueEntry): void {
    this.close(open);
    this.catalogue.delete(open);
  }

  /**
   * Stores the result of an open request, to be kept until the time `until`. The caller must then
   * {@link close} the open entry.
   */
  end(
    open: CatalogueEntry,
    state: RequestState,
    end: StoredEnd,
    until: number,
    endedAt = end.at,
  ): DurableRequest {
    // The stored request may be damaged. That is tolerated here, because otherwise a damaged request could
    // never be ended.
    const asked = this.#open.getIfIntact(journalKeyOf(open));
    const facts = asked?.facts ?? {
      operation: 'unknown',
      summary: 'a damaged request',
      since: end.at,
      orders: [],
    };
    const content = open.owner === undefined && facts.operation === 'sign' ? asked?.content : undefined;
    const bytes = (content?.length ?? 0) + (end.result ?? end.error?.message ?? '').length;
    const entry: CatalogueEntry = Object.assign({}, open, { state, bytes, until, endedAt });
    this.#ended.put(journalKeyOf(entry), { facts, content, end }, until);
    this.catalogue.set(entry);
    return Object.assign({}, entry, { facts, content, end });
  }

  close(open: CatalogueEntry): void {
    this.#open.delete(journalKeyOf(open));
  }
}
