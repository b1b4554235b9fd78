/** What one client sees of a daemon: its own keys, the requests for them, and the requests that it has made itself. */
import { MpcError } from '../../core/errors.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { nameOf } from '../../storage/keystore/terms.js';
import { countRequests, describeBackups, describeKeys, describeList, describeStale } from '../describe.js';
import { findRequest, type ListedRequest, listRequests } from '../open-requests.js';
import type { CommandName, CommandResult, RequestDescription, Status } from '../schemas.js';
import type { Service } from '../service.js';
import { type Client, keyIdsOf, keyNamed, keysOf } from './clients.js';

/** The most keys that are named in an error. */
const MAX_TOLD = 20;

/** Carries out an order of one command, in the name of the client. */
export type Run<N extends CommandName> = (order: object) => Promise<CommandResult<N>>;

export class ClientView {
  constructor(
    readonly service: Service,
    readonly client: Client,
  ) {}

  get keys(): readonly ListedKey[] {
    return keysOf(this.client, this.service.context.store);
  }

  /** The client's key with that name or whole id; without `wanted` the only one that it was given. Throws `USAGE`, the same for all other keys. */
  key(wanted: string | undefined): StoredKey {
    const { client } = this;
    const [only, another] = client.keys;
    const name = wanted ?? (only !== undefined && another === undefined ? printId(only) : undefined);
    const key = name === undefined ? undefined : keyNamed(client, this.service.context.store, name);
    if (key !== undefined) return key;
    const what =
      name === undefined ? 'the request does not name the key' : 'the client has no key of that name or id';
    throw new MpcError('USAGE', what, {
      hint: `the keys of ${client.name}: ${this.keys.slice(0, MAX_TOLD).map(nameOf).join(', ')}`,
    });
  }

  /** The first of `listed` whose ids come after `after`, without the places of their backups. */
  describeKeys(listed: readonly ListedKey[], after?: string): Pick<Status, 'keys' | 'moreKeys'> {
    const { keys, moreKeys } = describeKeys(this.service.context.store, listed, after);
    return { keys: keys.map((key) => ({ ...key, backups: [] })), moreKeys };
  }

  /** The open requests that the client sees. */
  requests(): readonly RequestDescription[] {
    const seen = describeList(this.#listed());
    return seen.map((each) => (each.key === undefined ? { ...each, keyTakenBy: undefined } : each));
  }

  /** The open request `id`, if the client sees it. */
  request(id: string): ListedRequest | undefined {
    const { context, daemon } = this.service;
    const listed = findRequest(daemon, context.self, id);
    return listed !== undefined && this.#isSeen()(listed) ? listed : undefined;
  }

  /** The client's part of the daemon's status. Each field is named here, so that no new one reaches a client by itself. */
  status(whole: Status): Status {
    const isOwnKey = this.#isOwnKey();
    const { keys } = this;
    const { hash, otherAt, consolesElsewhere } = whole.approvalPolicy;
    return {
      event: whole.event,
      party: whole.party,
      running: whole.running,
      version: whole.version,
      since: whole.since,
      address: whole.address,
      certificateExpires: whole.certificateExpires,
      approval: whole.approval,
      approvalPolicy: { hash, otherAt, consolesElsewhere },
      links: whole.links,
      operations: whole.operations.filter(isOwnKey),
      reservations: whole.reservations.filter(isOwnKey),
      ...countRequests(this.#listed(), whole.party),
      ...this.describeKeys(keys.filter(({ terms }) => terms.state !== 'archived')),
      staleShares: describeStale(this.service.daemon, (key) => isOwnKey({ key })),
      backups: describeBackups(this.service.daemon.coverage.missing(keys), keys.length),
      presignatures: whole.presignatures.filter(isOwnKey),
      audit: whole.audit,
    };
  }

  #listed(): readonly ListedRequest[] {
    const { context, daemon } = this.service;
    return listRequests(daemon, context.self).filter(this.#isSeen());
  }

  /** Tells whether the client sees a request. One without a key, such as `keygen`, is seen by the client that made it only. */
  #isSeen(): (listed: ListedRequest) => boolean {
    const { self } = this.service.context;
    const isOwnKey = this.#isOwnKey();
    // The name of a client is the word of the party that asks.
    return ({ request: { from, facts } }) =>
      isOwnKey(facts) || (from === self && facts.client === this.client.name);
  }

  /** Tells whether something is about one of the client's keys. */
  #isOwnKey(): (about: { readonly key?: string | undefined }) => boolean {
    const ids = new Set(keyIdsOf(this.client).map(printId));
    return ({ key }) => key !== undefined && ids.has(key);
  }
}
