/** What a client can have done, whichever protocol it speaks. */
import { createHash } from 'node:crypto';
import { anyOf } from '../../core/abort-signal.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import type { EventSink } from '../../party/events.js';
import { digestsOf, itemOrder } from '../../party/operations/sign.js';
import { printId } from '../../protocol/key-share.js';
import type { Keystore, ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { type CommandContext, handleCommand, parse } from '../commands.js';
import type { DescribedSignature, OperationResult } from '../schemas.js';
import { type Client, keyNamed, kindsOf, type Order, orderSchema } from './clients.js';
import type { Announced, Announcements, ClientRequest, ClientRequests } from './requests.js';
import { answerCommand, permitted } from './rights.js';
import { ClientView, withoutOtherKeys } from './view.js';

/** How long a client waits for an answer before it is told to come back. Some hang up after 15 s. */
const ANSWER_MILLIS = 10_000;

/** What the sessions of all clients share. */
export interface ClientsContext {
  readonly commands: CommandContext;
  readonly requests: ClientRequests;
  readonly announcements: Announcements;
}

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

  /** The client's key with that name or whole id. Throws `FILE` when it is damaged. */
  key(wanted: string): StoredKey | undefined {
    return keyNamed(this.client, this.#store, wanted);
  }

  /** The result of a command that needs nobody's approval, as far as the client may see it. */
  run(command: string, asked: Order): Promise<object> {
    return answerCommand(this.#view, command, asked, (order) => this.#carryOut(command, order));
  }

  /** Throws `FORBIDDEN` unless the client may have `item` signed with the key. */
  checkSigning({ keyId }: StoredKey, { item }: Announced): void {
    permitted(this.#view, 'sign', { key: printId(keyId), items: [item] });
  }

  /** Asks all participants for an operation on keys, or joins the same request made before. */
  async ask(operation: string, asked: Order): Promise<ClientRequest> {
    const order = permitted(this.#view, operation, asked);
    return await this.#context.requests.ask(
      this.client.accessKeyId,
      { operation, order },
      async (emit) => (await this.#carryOut(operation, order, emit)) as OperationResult,
    );
  }

  /** The result of a request, or `undefined` when it is not there within `millis`. */
  async answerTo(request: ClientRequest, millis = ANSWER_MILLIS): Promise<OperationResult | undefined> {
    return await request.within(this.#context.commands.context.clock, millis);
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
   * `message` as the kind of content that it is, if the key signs SHA-256 of such messages. Throws `CONTENT` for the reason
   * that the last reader gives.
   */
  async identify(key: StoredKey, message: Uint8Array): Promise<Announced> {
    const sha256 = createHash('sha256').update(message).digest('hex');
    let refusal = new MpcError('CONTENT', 'the key signs no kind of content that this message could be', {
      hint: 'use a key that signs it',
    });
    for (const kind of kindsOf(this.client, key)) {
      const item = { kind, message: base64(message) };
      try {
        if ((await this.#digestsOf(key, item)).join() === sha256) return { item, index: 0 };
      } catch (error) {
        if (!(error instanceof MpcError && error.code === 'CONTENT')) throw error;
        refusal = error;
      }
    }
    throw refusal;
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
