/** The transactions that clients have ordered by JSON-RPC, in the journal. Messages and results stay on the disk. */
import { z } from 'zod';
import { Condition } from '../../core/condition.js';
import { ERROR_CODES, type ErrorCode } from '../../core/errors.js';
import type { DaemonContext } from '../../daemon/context.js';
import type { Shelf } from '../../storage/journal/journal.js';
import type { RequestError } from './signing.js';

const headSchema = z.strictObject({
  /** The access key id of the client, and the hash by which its repeated call finds the transaction. */
  owner: z.string(),
  name: z.string(),
  chain: z.int(),
  /** The account: its address in lower case, the id of its key, and the path. */
  from: z.string(),
  key: z.string(),
  path: z.string().optional(),
  /** Whether the daemon sends the signed transaction to the node. */
  sends: z.boolean(),
  /** In decimal digits. */
  nonce: z.string(),
  /** Who has chosen the nonce: the client, or the daemon, which may choose another one if it is `movable`. */
  nonceIs: z.enum(['given', 'filled', 'movable']),
  /** Finds the lasting request. */
  idempotencyKey: z.string(),
  /** Milliseconds since 1970: when it was ordered, when it has ended, and when a client was first told the end. */
  since: z.int(),
  ended: z.int().optional(),
  told: z.int().optional(),
  /** Set when the node has taken the signed transaction, or the client is given it. */
  hash: z.string().optional(),
});
export type Head = z.output<typeof headSchema>;

const bodySchema = z.union([
  z.strictObject({ message: z.custom<Uint8Array>((value) => value instanceof Uint8Array) }),
  z.strictObject({ result: z.string() }),
  z.strictObject({
    request: z.string(),
    error: z.strictObject({
      code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]),
      message: z.string(),
      hint: z.string().optional(),
    }),
    isByRules: z.boolean(),
  }),
]);
/** The unsigned transaction while the order is open, and then its end. */
export type Body = z.output<typeof bodySchema>;

export const storedSchema = z.strictObject({ head: headSchema, body: bodySchema });

export class OrderedTransaction {
  /** The id of its latest request. */
  request = '';
  /** Why the node does not have the signed transaction yet. */
  trouble: RequestError | undefined;
  /** Settles when a request with a lower nonce has taken the place of the earlier one, or cannot. */
  moving: Promise<void> | undefined;
  /** Changes with `trouble`, and at the end. */
  readonly news = new Condition();

  constructor(
    readonly id: string,
    public head: Head,
  ) {}
}

/** How long an end is kept. A node keeps a transaction whose nonce is not due for so long. */
const KEPT_MILLIS = 3 * 3_600_000;

/** The transactions of one account share their nonces, whichever client orders them. */
export const accountOf = ({ chain, from }: Pick<Head, 'chain' | 'from'>): string => `${chain} ${from}`;

export class TransactionStore {
  readonly #clock: DaemonContext['clock'];
  readonly #shelf: Shelf<z.output<typeof storedSchema>>;
  readonly #byName = new Map<string, OrderedTransaction>();
  readonly #byAccount = new Map<string, Set<OrderedTransaction>>();

  constructor({ journal, clock }: Pick<DaemonContext, 'journal' | 'clock'>) {
    this.#clock = clock;
    this.#shelf = journal.shelf('ethereum transactions', storedSchema);
    for (const id of this.#shelf.keys()) {
      const head = this.#shelf.get(id)?.head;
      if (head === undefined) continue;
      const ordered = this.#index(new OrderedTransaction(id, head));
      if (head.ended !== undefined) this.#forgetLater(ordered, head.ended);
    }
  }

  /** Those that have not ended. */
  get open(): OrderedTransaction[] {
    return [...this.#byAccount.values()].flatMap((all) => [...all].filter(isOpen));
  }

  /** The latest transaction of that name. */
  named(name: string): OrderedTransaction | undefined {
    return this.#byName.get(name);
  }

  /** The oldest first. */
  of(account: string): OrderedTransaction[] {
    return [...(this.#byAccount.get(account) ?? [])];
  }

  /** `undefined` when its time is over. */
  bodyOf({ id }: OrderedTransaction): Body | undefined {
    return this.#shelf.get(id)?.body;
  }

  add(head: Head, message: Uint8Array): OrderedTransaction {
    this.#shelf.put(head.idempotencyKey, { head, body: { message } });
    return this.#index(new OrderedTransaction(head.idempotencyKey, head));
  }

  change(ordered: OrderedTransaction, fields: Partial<Head>, body = this.bodyOf(ordered)): void {
    if (body === undefined) return;
    const head = { ...ordered.head, ...fields };
    this.#shelf.put(
      ordered.id,
      { head, body },
      head.ended === undefined ? undefined : head.ended + KEPT_MILLIS,
    );
    ordered.head = head;
    if (fields.ended !== undefined) this.#forgetLater(ordered, fields.ended);
    ordered.news.changed();
  }

  /** Forgets a transaction for which nobody was asked. */
  remove(ordered: OrderedTransaction): void {
    this.#shelf.delete(ordered.id);
    this.#forget(ordered);
  }

  #index(ordered: OrderedTransaction): OrderedTransaction {
    const account = accountOf(ordered.head);
    this.#byName.set(ordered.head.name, ordered);
    this.#byAccount.set(account, (this.#byAccount.get(account) ?? new Set()).add(ordered));
    return ordered;
  }

  #forgetLater(ordered: OrderedTransaction, ended: number): void {
    const left = Math.min(ended + KEPT_MILLIS - this.#clock.now().getTime(), KEPT_MILLIS);
    this.#clock.after(left, () => this.#forget(ordered));
  }

  #forget(ordered: OrderedTransaction): void {
    const [{ name }, account] = [ordered.head, accountOf(ordered.head)];
    if (this.#byName.get(name) === ordered) this.#byName.delete(name);
    const all = this.#byAccount.get(account);
    if (all?.delete(ordered) && all.size === 0) this.#byAccount.delete(account);
  }
}

export const isOpen = ({ head }: OrderedTransaction): boolean => head.ended === undefined;
