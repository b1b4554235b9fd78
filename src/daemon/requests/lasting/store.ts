/** Lasting requests in the journal: one table for those that are open, and one for their ends. */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import { boundsOf } from '../../../core/clock.js';
import { decodeAs } from '../../../core/codec.js';
import { ERROR_CODES, type ErrorCode, MpcError } from '../../../core/errors.js';
import { hash } from '../../../core/transcript.js';
import { backupField } from '../../../party/backups/backup-field.js';
import { type Request, requestSchema } from '../../../party/operations/table.js';
import type { Table } from '../../../storage/journal/journal.js';
import type { DaemonContext } from '../../context.js';
import type { RequestState } from '../states.js';
import { Catalogue, type Entry, entryOf, type Limits, labelOf } from './catalogue.js';

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

/** What is known of a request for as long as it is kept. Times are milliseconds since 1970. */
const factsSchema = z.strictObject({
  operation: z.string(),
  summary: z.string(),
  client: z.string().optional(),
  note: z.string().optional(),
  grave: z.array(z.string()).optional(),
  since: z.int(),
  idempotencyKey: z.string().optional(),
  /** The hashes of the forms of its order that count as a repetition. */
  orders: z.array(z.string()),
});

export const openSchema = z.strictObject({
  facts: factsSchema,
  /** The encoded request. */
  content: bytes,
  /** The caller's `timeout`, in milliseconds from `since` on. */
  timeout: z.int().optional(),
  backup: backupField.optional(),
});

const endSchema = z.strictObject({
  at: z.int(),
  /** The parties that have carried the request out. */
  parties: z.array(z.string()).optional(),
  /** The operation's own fields of the result, as JSON: so each answer has the same bytes. */
  result: z.string().optional(),
  error: z
    .strictObject({
      code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
      message: z.string(),
      hint: z.string().optional(),
      culprits: z.array(z.string()),
    })
    .optional(),
  /** Whether a change of rules could change a rejection. */
  isByRules: z.boolean().optional(),
});

export const endedSchema = z.strictObject({
  facts: factsSchema,
  /** Only of a signing by the operator, whose command line puts the signatures into the messages. */
  content: bytes.optional(),
  end: endSchema,
});

export type StoredOpen = z.output<typeof openSchema>;
export type StoredEnd = z.output<typeof endSchema>;

/** A lasting request, open or ended. */
export interface LastingRequest extends Entry, Omit<StoredOpen, 'content'> {
  readonly content?: Uint8Array | undefined;
  readonly end?: StoredEnd;
}

/** What a repeated order has in common with the first: its idempotency key, or else the hash of the order. */
export type Repetition = { readonly idempotencyKey: string } | { readonly order: string };

export const nameOf = (owner: string | undefined, repetition: Repetition): string => {
  const by = 'order' in repetition ? ['order', repetition.order] : ['key', repetition.idempotencyKey];
  return toHex(hash('lasting', [owner ?? '', ...by]).subarray(0, 16));
};

export const contentOf = (encoded: Uint8Array): Request => decodeAs(requestSchema, encoded, encoded.length);

export const errorOf = ({ error }: StoredEnd): MpcError | undefined =>
  error && new MpcError(error.code, error.message, error);

export class LastingStore {
  readonly catalogue: Catalogue;
  /** The open entries of requests whose ends are stored, too. A crash has come between the two steps of {@link end}. */
  readonly leftOver: readonly Entry[];
  readonly #open: Table<StoredOpen>;
  readonly #ended: Table<z.output<typeof endedSchema>>;

  constructor(context: Pick<DaemonContext, 'journal' | 'clock' | 'settings'>, limits?: Limits) {
    const { journal, clock } = context;
    this.#open = journal.table('lasting-open', openSchema);
    this.#ended = journal.table('lasting-ended', endedSchema);
    const [open, ended] = [this.#open.keys().map(entryOf), this.#ended.keys().map(entryOf)];
    this.catalogue = new Catalogue(
      [...open, ...ended],
      () => boundsOf(clock).earliest,
      limits,
      () => boundsOf(clock).settled,
      {
        keepMillis: () => context.settings.keepResultsMillis,
        now: () => clock.now().getTime(),
        readEnd: (entry) => this.#ended.getIfIntact(labelOf(entry))?.end.at,
      },
    );
    this.leftOver = open.filter((entry) => this.catalogue.get(entry.id) !== entry);
  }

  /** Reads the disk. Throws `FILE` when the request is damaged there. */
  read(entry: Entry): LastingRequest | undefined {
    const stored = (entry.until === undefined ? this.#open : this.#ended).get(labelOf(entry));
    return stored && { ...entry, ...stored };
  }

  /** Throws `UNREACHABLE` when the owner has no room for the request. */
  add(asked: Pick<Entry, 'id' | 'owner' | 'key' | 'name'>, stored: StoredOpen): Entry {
    const { catalogue } = this;
    const bytes = stored.content.length;
    catalogue.checkQuota(asked.owner, bytes);
    const entry: Entry = {
      number: catalogue.nextNumber,
      ...asked,
      state: 'waiting',
      bytes,
      until: undefined,
    };
    this.#open.put(labelOf(entry), stored);
    catalogue.set(entry);
    return entry;
  }

  /** Forgets an open request that nobody has heard of. */
  remove(open: Entry): void {
    this.close(open);
    this.catalogue.delete(open);
  }

  /** Stores the end of an open request until that time. The caller must {@link close} the open entry then. */
  end(open: Entry, state: RequestState, end: StoredEnd, until: number, endedAt = end.at): LastingRequest {
    // A damaged request must get its end, too.
    const asked = this.#open.getIfIntact(labelOf(open));
    const facts = asked?.facts ?? {
      operation: 'unknown',
      summary: 'a damaged request',
      since: end.at,
      orders: [],
    };
    const content = open.owner === undefined && facts.operation === 'sign' ? asked?.content : undefined;
    const bytes = (content?.length ?? 0) + (end.result ?? end.error?.message ?? '').length;
    const entry: Entry = { ...open, state, bytes, until, endedAt };
    this.#ended.put(labelOf(entry), { facts, content, end }, until);
    this.catalogue.set(entry);
    return { ...entry, facts, content, end };
  }

  close(open: Entry): void {
    this.#open.delete(labelOf(open));
  }
}
