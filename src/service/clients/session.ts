/** What a client can have done, whichever protocol it speaks. */
import { randomUUID } from 'node:crypto';
import { anyOf } from '../../core/abort-signal.js';
import { fromHex, toHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { messageDigest } from '../../crypto/curve/digest.js';
import type { EventSink } from '../../party/events.js';
import { KeyDates } from '../../party/key-dates.js';
import { digestsOf, itemOrder } from '../../party/operations/sign.js';
import { printId } from '../../protocol/key-share.js';
import type { Keystore, ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { type CommandContext, handleCommand, parse } from '../commands.js';
import type { DescribedSignature, OperationResult } from '../schemas.js';
import { type Client, keyNamed, kindsOf, type Order, orderSchema } from './clients.js';
import { dryRun } from './dry-run.js';
import { identifyKind } from './identify.js';
import type { Announced, Announcements, ClientRequest, ClientRequests } from './requests.js';
import { answerCommand, checkNaming, checkRight, permitted } from './rights.js';
import { ClientView, withoutOtherKeys } from './view.js';

/** How long a client waits for an answer before it is told to come back. Some hang up after 15 s. */
const ANSWER_MILLIS = 10_000;

/** What the sessions of all clients share. */
export interface ClientsContext {
  readonly commands: CommandContext;
  readonly requests: ClientRequests;
  readonly announcements: Announcements;
}

const keyDatesOf = memoized(({ folder }: Keystore) => new KeyDates(folder));

export class ClientSession {
  readonly #context: ClientsContext;
  readonly #view: ClientView;
  readonly client: Client;

  constructor(context: ClientsContext, client: Client) {
    this.#context = context;
    this.#view = new ClientView(context.commands, client);
    this.client = client;
  }

  get keys(): readonly ListedKey[] {
    return this.#view.keys;
  }

  get clock(): Clock {
    return this.#context.commands.context.clock;
  }

  /** When this party got each of the keys. */
  datesOf(keys: readonly ListedKey[]): Promise<Date[]> {
    return keyDatesOf(this.#store).of(keys);
  }

  /** The client's key with that name or whole id. Throws `FILE` when it is damaged. */
  key(wanted: string): StoredKey | undefined {
    return keyNamed(this.client, this.#store, wanted);
  }

  /** The result of a command that needs nobody's approval, as far as the client may see it. */
  run(command: string, asked: Order): Promise<object> {
    return answerCommand(this.#view, command, asked, (order) => this.#carryOut(command, order));
  }

  /** Throws what would keep this party from asking that `item` is signed with the key. */
  async checkSigning({ keyId }: StoredKey, { item }: Announced): Promise<void> {
    const order = permitted(this.#view, 'sign', { key: printId(keyId), items: [item] });
    try {
      await dryRun(this.#context.commands.context, this.client.name, order);
    } catch (error) {
      throw withoutOtherKeys(error);
    }
  }

  /** Asks all participants for an operation on keys, or joins the same request made before. */
  async ask(operation: string, asked: Order): Promise<ClientRequest> {
    return await this.#ask(operation, permitted(this.#view, operation, asked));
  }

  /** Asks for a new key, even if a request for an equal one is open. */
  async make(asked: Order): Promise<ClientRequest> {
    return await this.#ask('keygen', permitted(this.#view, 'keygen', asked), randomUUID());
  }

  /** Asks for the first name of a key that the client has made. */
  async name(key: StoredKey, name: string): Promise<ClientRequest> {
    checkNaming(this.client, key);
    return await this.#ask('terms', { key: printId(key.keyId), name });
  }

  /** Whether any key of this party has that name. Throws `FORBIDDEN` unless `keygen` would tell the client so, too. */
  isNameTaken(name: string): boolean {
    checkRight(this.client, 'keygen');
    return this.#store.list().some(({ terms }) => terms.name === name);
  }

  /** The result of a request, or `undefined` when it is not there within `millis`. */
  async answerTo(request: ClientRequest, millis = ANSWER_MILLIS): Promise<OperationResult | undefined> {
    return await request.within(this.clock, millis);
  }

  /** The signature of one message, or of the digest that is meant; `undefined` while it waits for approval. */
  async sign({ keyId }: StoredKey, { item, index }: Announced): Promise<DescribedSignature | undefined> {
    const result = await this.answerTo(await this.ask('sign', { key: printId(keyId), items: [item] }));
    return result?.signatures?.[index];
  }

  /** The request of this client with that id, open or remembered. */
  request(id: string): ClientRequest | undefined {
    return this.#context.requests.find(this.client.accessKeyId, id);
  }

  /**
   * Remembers a message whose digests this client will ask to have signed, so that approvers can read it. Returns the digests,
   * hex.
   */
  async announce({ key: wanted, ...message }: Order): Promise<string[]> {
    const order = parse(orderSchema, { key: wanted, items: [message] });
    const { key = '', items: [item = message] = [] } = permitted(this.#view, 'sign', order);
    const digests = await this.#digestsOf(this.#store.key(fromHex(key)!)!, item);
    for (const [index, digest] of digests.entries())
      this.#context.announcements.add(this.client.accessKeyId, key, digest, { item, index });
    return digests;
  }

  /**
   * What `digest` is to be signed as: the message that was announced for it, or else a bare digest. Throws `FORBIDDEN` when
   * nothing was announced and this client may not have bare digests signed.
   */
  announced(key: StoredKey, digest: Uint8Array): Announced {
    const announced = this.#context.announcements.find(
      this.client.accessKeyId,
      printId(key.keyId),
      toHex(digest),
    );
    if (announced !== undefined) return announced;
    if (kindsOf(this.client, key).includes('digest'))
      return { item: { kind: 'digest', message: base64(digest) }, index: 0 };
    throw new MpcError('FORBIDDEN', 'approvers could not read what this digest is of', {
      hint: 'send the message to /v1/messages first, or use a key and a client that allow the kind digest',
    });
  }

  /**
   * What `message` is to be signed as, so that the signature is of its SHA-256: the kind of content that it is, or a bare digest
   * if the key signs those. Throws `CONTENT` when the key signs no such message.
   */
  async identify(key: StoredKey, message: Uint8Array): Promise<Announced> {
    checkRight(this.client, 'sign');
    const { kinds } = key.terms;
    if (kinds.includes('digest'))
      return { item: { kind: 'digest', message: base64(messageDigest(message)) }, index: 0 };
    const text = base64(message);
    // The client's own kinds first. A message of another kind is named as such when its right is checked.
    const all = new Set([...kindsOf(this.client, key), ...kinds]);
    const kind = await identifyKind(message, [...all], (each) =>
      this.#digestsOf(key, { kind: each, message: text }),
    );
    return { item: { kind, message: text }, index: 0 };
  }

  /** Orders with different labels are different requests. */
  #ask(operation: string, order: Order, label?: string): Promise<ClientRequest> {
    return this.#context.requests.ask(
      this.client.accessKeyId,
      { operation, order, label },
      async (emit) => (await this.#carryOut(operation, order, emit)) as OperationResult,
    );
  }

  get #store(): Keystore {
    return this.#context.commands.context.store;
  }

  #digestsOf(key: StoredKey, item: object): Promise<string[]> {
    return digestsOf(parse(itemOrder, item), key, this.#context.commands.context.cluster);
  }

  /** The request goes on when the client hangs up. It ends when the client is removed, and with the daemon. */
  async #carryOut(command: string, order: object, emit: EventSink = () => {}): Promise<object> {
    const { commands } = this.#context;
    using ending = anyOf(commands.context.signal, commands.clients.removalOf(this.client));
    ending.signal.throwIfAborted();
    // Last, so that nothing in the order can name another command.
    const line = { ...order, do: command };
    try {
      const maker = command === 'keygen' ? commands.clients.makerFor(this.client) : undefined;
      return await handleCommand(commands, line, {
        emit,
        signal: ending.signal,
        client: this.client.name,
        maker,
      });
    } catch (error) {
      throw withoutOtherKeys(error);
    }
  }
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
