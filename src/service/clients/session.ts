/** The actions of an authenticated client, for both HTTPS and KMS. */

import { randomUUID } from 'node:crypto';
import { anyOf } from '../../core/abort-signal.js';
import { fromHex, toHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import type { SentTransaction } from '../../core/sent-transaction.js';
import { messageDigest } from '../../crypto/curve/digest.js';
import { KeyDates } from '../../party/key-dates.js';
import type { ReadMessage } from '../../party/operations/operation.js';
import { itemOrder, readOrdered } from '../../party/operations/sign.js';
import type { OperationName } from '../../party/operations/table.js';
import { countRefusal } from '../../party/signing/refusals.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey, PublicStore, StoredKey } from '../../storage/keystore/keystore.js';
import { splitOrder } from '../asking.js';
import { describeFrozen } from '../describe-frozen.js';
import { transactionsOf } from '../ethereum/transaction-store.js';
import { sorted } from '../idempotency.js';
import { recentLasting, undecided } from '../lasting.js';
import { parse } from '../parse.js';
import type { Asked, Asker, User } from '../parts.js';
import type { DescribedSignature, OperationResult } from '../schemas.js';
import type { Service } from '../service.js';
import { successorOf } from '../successors.js';
import { type Client, keyNamed, kindsOf, type Order, orderSchema } from './clients.js';
import { dryRun } from './dry-run.js';
import { identifyKind } from './identify.js';
import { KeyLabels } from './key-labels.js';
import { LastingClientRequest } from './lasting-request.js';
import { checkPaths } from './paths.js';
import {
  type Announced,
  type Announcements,
  type ClientRequest,
  type ClientRequests,
  repeatable,
} from './requests.js';
import { answerCommand, checkNaming, checkRight, permitted } from './rights.js';
import { ClientView } from './view.js';

/** How long a client waits for an answer before it is told to come back. Some hang up after 15 s. */
const ANSWER_MILLIS = 10_000;

/** What the sessions of all clients share. */
export interface ClientsContext {
  readonly service: Service;
  readonly requests: ClientRequests;
  readonly announcements: Announcements;
}

const keyDatesOf = memoized(({ folder }: PublicStore) => new KeyDates(folder));

export class ClientSession {
  readonly #context: ClientsContext;
  readonly #view: ClientView;
  readonly client: Client;

  constructor(context: ClientsContext, client: Client) {
    this.#context = context;
    this.#view = new ClientView(context.service, client);
    this.client = client;
  }

  get keys(): readonly ListedKey[] {
    return this.#view.keys;
  }

  get labels(): KeyLabels {
    return new KeyLabels(this.#context.service.context);
  }

  get clock(): Clock {
    return this.#context.service.context.clock;
  }

  /** When this party got each of the keys. */
  datesOf(keys: readonly ListedKey[]): Promise<Date[]> {
    return keyDatesOf(this.#store).of(keys);
  }

  /** The client's key with that name or whole id. Throws `FILE` when it is damaged. */
  key(wanted: string): StoredKey | undefined {
    return keyNamed(this.client, this.#store, wanted);
  }

  /** The holders whose freezes keep this party from having the key sign. Empty if it can. */
  frozenAt(key: StoredKey): readonly string[] {
    const frozen = describeFrozen(this.#store, key);
    return frozen === undefined || (frozen.othersCanSign && !frozen.at.includes(this.#store.party))
      ? []
      : frozen.at;
  }

  /** The result of a command that needs nobody's approval, as far as the client may see it. */
  run(command: string, asked: Order): Promise<object> {
    return answerCommand(this.#view, command, asked, async (name, order) => {
      using user = this.#user();
      return await this.#context.service.run(name, order, user);
    });
  }

  /** Throws what would keep this party from asking that `item` is signed with the key. */
  async checkSigning({ keyId }: StoredKey, { item }: Announced): Promise<void> {
    const order = permitted(this.#view, 'sign', { key: printId(keyId), items: [item] });
    await dryRun(this.#context.service, this.client, order);
  }

  /** Asks all participants for an operation on keys, or joins the same request made before. */
  async ask<N extends OperationName>(operation: N, asked: Order): Promise<ClientRequest<N>> {
    return await this.#ask(operation, asked, (order) => permitted(this.#view, operation, order));
  }

  /** Asks for a signing with an idempotency key. A rejection of one of `predecessors` rejects it. */
  async signInPlaceOf(predecessors: string[] | undefined, asked: Order): Promise<ClientRequest<'sign'>> {
    return await this.#askLasting('sign', asked, {
      authorise: (order) => permitted(this.#view, 'sign', order),
      predecessors,
    });
  }

  /** Asks for a new key, even if a request for an equal one is open. */
  async make(asked: Order): Promise<ClientRequest<'keygen'>> {
    return await this.#ask('keygen', asked, (order) => permitted(this.#view, 'keygen', order), randomUUID());
  }

  /** Asks for the first name of a key that the client has made. */
  async name(key: StoredKey, name: string): Promise<ClientRequest<'terms'>> {
    return await this.#ask('terms', { key: printId(key.keyId), name }, (order) => {
      checkNaming(this.client, key);
      return order;
    });
  }

  /** Whether any key of this party has that name. Throws `FORBIDDEN` unless `keygen` would tell the client so, too. */
  isNameTaken(name: string): boolean {
    checkRight(this.client, 'keygen');
    return this.#store.list().some(({ terms }) => terms.name === name);
  }

  /** The result of a request, or `undefined` when it is not there within `millis`. */
  async answerTo<N extends OperationName>(
    request: ClientRequest<N>,
    millis = ANSWER_MILLIS,
  ): Promise<OperationResult<N> | undefined> {
    try {
      return await request.within(this.clock, millis);
    } catch (error) {
      // A stop of the daemon ends the waiting for a lasting request, and not the request.
      if (this.#context.service.daemon.lasting.isOpen(request.id)) return undefined;
      throw error;
    }
  }

  /** As {@link answerTo}, for a client that will be told the id. So a request without a result is made to last, on the disk. */
  async answerOrKeep<N extends OperationName>(
    request: ClientRequest<N>,
    millis?: number,
  ): Promise<OperationResult<N> | undefined> {
    const result = await this.answerTo(request, millis);
    if (result !== undefined) return result;
    const { daemon, context } = this.#context.service;
    if (daemon.lasting.entry(request.id) === undefined && !request.keep()) return await request.outcome;
    await context.synced().catch(undecided(request.id));
    return undefined;
  }

  /**
   * The signature of one message, or of the digest that is meant; `undefined` while it waits for approval.
   * `once` may give an earlier request in place of a new one.
   */
  async sign(
    { keyId }: StoredKey,
    { item, index }: Announced,
    once: (ask: () => Promise<ClientRequest>) => Promise<ClientRequest>,
  ): Promise<DescribedSignature | undefined> {
    const request = await once(() => this.ask('sign', { key: printId(keyId), items: [item] }));
    return (await this.answerTo(request))?.signatures?.[index];
  }

  /** The request of this client with that id, lasting, open or remembered. */
  request(id: string): ClientRequest | undefined {
    const { service, requests } = this.#context;
    const { accessKeyId } = this.client;
    return service.daemon.lasting.entry(id)?.owner === accessKeyId
      ? this.#lasting(id)
      : requests.find(accessKeyId, id);
  }

  transactionOf({ id }: Pick<ClientRequest, 'id'>): SentTransaction | undefined {
    return transactionsOf(this.#context.service.context).describe(id);
  }

  /** The request itself, or the last one that has taken its place. */
  latest(request: ClientRequest): ClientRequest {
    const next = successorOf(this.#context.service, request.id);
    return next === undefined ? request : this.latest(this.#lasting(next));
  }

  /**
   * Remembers a message whose digests this client will ask to have signed, so that approvers can read it. Returns the digests,
   * hex.
   */
  async announce({ key: wanted, ...message }: Order): Promise<string[]> {
    const order = parse(orderSchema, { key: wanted, items: [message] });
    const { key = '', items: [item = message] = [] } = permitted(this.#view, 'sign', order);
    const read = await this.#read(this.#store.key(fromHex(key)!)!, item).catch(countRefusal);
    checkPaths(this.client, [read]);
    const digests = digestsOf(read);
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
    throw new MpcError('FORBIDDEN', 'approvers could not see the message behind this digest', {
      hint: 'send the message to /v1/messages first, or use a key and a client that allow the message type digest',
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
      this.#read(key, { kind: each, message: text }).then(digestsOf),
    ).catch(countRefusal);
    return { item: { kind, message: text }, index: 0 };
  }

  /** Orders with different labels are different requests. */
  async #ask<N extends OperationName>(
    operation: N,
    asked: Order,
    authorise: Asker['authorise'],
    label?: string,
  ): Promise<ClientRequest<N>> {
    const { service, requests } = this.#context;
    const { accessKeyId } = this.client;
    if (asked.idempotencyKey !== undefined) return await this.#askLasting(operation, asked, { authorise });
    // A repetition must be allowed, too. It is found by the allowed order, whichever name it has for the key.
    const order = authorise(asked);
    const { asking, fields } = splitOrder(order);
    const content = sorted({ ...fields, note: asking.note || undefined }, 0);
    const same = repeatable(
      { operation, order: content, label },
      service.daemon.exchange.rulesNumber + service.context.statements.changes,
    );
    const asker = { authorise, repetition: { order: same.hash } };
    // Version 0.3.0 has stored its requests by the order as it was sent.
    const asSent = { order: repeatable({ operation, order: { ...order, detach: undefined }, label }).hash };
    const lasting =
      recentLasting(service, accessKeyId, asker.repetition) ?? recentLasting(service, accessKeyId, asSent);
    const found = lasting && this.#lasting<N>(lasting.id);
    if (asking.detach) {
      const request =
        found ?? (await requests.detach(accessKeyId, same, () => this.#askLasting(operation, order, asker)));
      await service.context.synced().catch(undecided(request.id));
      return request;
    }
    if (found !== undefined) return found;
    return await requests.ask(accessKeyId, same, async () => {
      const user = this.#user();
      try {
        const { id, outcome, open } = await this.#askService(operation, order, { ...user, ...asker });
        return { id, open, outcome: outcome.finally(user[Symbol.dispose]) };
      } catch (error) {
        user[Symbol.dispose]();
        throw error;
      }
    });
  }

  async #askLasting<N extends OperationName>(
    operation: N,
    order: Order,
    asker: Pick<Asker, 'authorise' | 'repetition' | 'predecessors'>,
  ): Promise<ClientRequest<N>> {
    using user = this.#user();
    const { id } = await this.#askService(operation, order, { ...user, ...asker });
    return this.#lasting(id);
  }

  #askService<N extends OperationName>(operation: N, order: Order, asker: Asker): Promise<Asked<N>> {
    const { service } = this.#context;
    const maker = operation === 'keygen' ? service.clients.makerFor(this.client) : undefined;
    const checkRead: Asker['checkRead'] = (messages) => checkPaths(this.client, messages);
    return service.ask(operation, order, { ...asker, maker, checkRead, owner: this.client.accessKeyId });
  }

  #lasting<N extends OperationName>(id: string): ClientRequest<N> {
    return new LastingClientRequest(this.#context.service, this.client.name, id);
  }

  get #store(): PublicStore {
    return this.#context.service.context.store;
  }

  #read(key: StoredKey, item: object): Promise<ReadMessage> {
    return readOrdered(parse(itemOrder, item), key, this.#context.service.context.cluster);
  }

  /** The client as the service knows it. Its orders go on when it hangs up. Those that do not last end with the daemon. */
  #user(): User & Disposable {
    const { context, clients } = this.#context.service;
    const ending = anyOf(context.signal, clients.removalOf(this.client));
    // The service answers a repeated call after a storage failure, since it knows the request.
    if (ending.signal.aborted && asMpcError(ending.signal.reason).code !== 'FILE') {
      ending[Symbol.dispose]();
      throw ending.signal.reason;
    }
    return {
      emit: () => {},
      signal: ending.signal,
      client: this.client.name,
      [Symbol.dispose]: ending[Symbol.dispose],
    };
  }
}

const digestsOf = ({ digests }: ReadMessage): string[] => digests.map(({ digest }) => toHex(digest));

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
