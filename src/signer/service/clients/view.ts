/**
 * Limits a client's view of the daemon to the client's keys, the requests for those keys, and the client's
 * own requests.
 */

import { MpcError } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import type { CommandName, CommandResult, RequestDescription, Status } from '../../api/schemas.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { countRequests, describeKeys, describeList, describeStale } from '../describe/describe.js';
import { describeBackups } from '../describe/describe-backups.js';
import { findRequest, type ListedRequest, listRequests } from '../open-requests.js';
import type { Service } from '../service.js';
import { type Client, keyIdsOf, keyNamed, keysOf } from './clients.js';

/** The maximum number of keys that an error names. */
const MAX_KEYS_IN_HINT = 20;

/** Runs the command `N` on behalf of the client. */
export type RunCommand<N extends CommandName> = (params: object) => Promise<CommandResult<N>>;

export class ClientView {
  constructor(
    readonly service: Service,
    readonly client: Client,
  ) {}

  get keys(): readonly ListedKey[] {
    return keysOf(this.client, this.service.context.store);
  }

  /**
   * Returns the client's key with this name or full id. `wanted` may be undefined if the client was granted
   * exactly one key. Throws `USAGE` if no key is found. An unknown key and another client's key give the same
   * error, so that the client cannot tell which keys exist.
   */
  key(wanted: string | undefined): StoredKey {
    const { client } = this;
    const [only, another] = client.keys;
    const name = wanted ?? (only !== undefined && another === undefined ? printId(only) : undefined);
    const key = name === undefined ? undefined : keyNamed(client, this.service.context.store, name);
    if (key !== undefined) return key;
    const what =
      name === undefined ? 'the request does not name the key' : 'the client has no key of that name or id';
    throw new MpcError('USAGE', what, {
      hint: `the keys of ${client.name}: ${this.keys.slice(0, MAX_KEYS_IN_HINT).map(nameOf).join(', ')}`,
    });
  }

  /**
   * Describes one page of the `listed` keys, starting after the id `after`. The locations of their backups
   * are omitted.
   */
  describeKeys(listed: readonly ListedKey[], after?: string): Pick<Status, 'keys' | 'moreKeys'> {
    const { keys, moreKeys } = describeKeys(this.service.context.store, listed, after);
    return { keys: keys.map((key) => ({ ...key, backups: [] })), moreKeys };
  }

  requests(): readonly RequestDescription[] {
    const seen = describeList(this.#listed());
    return seen.map((each) => (each.key === undefined ? { ...each, keyTakenBy: undefined } : each));
  }

  request(id: string): ListedRequest | undefined {
    const { context, daemon } = this.service;
    const listed = findRequest(daemon, context.self, id);
    return listed !== undefined && this.#isSeen()(listed) ? listed : undefined;
  }

  /**
   * Returns the part of the daemon's status that the client may see. Each field is copied by name, so that a
   * new status field is not exposed to clients by accident.
   */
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
      ...this.describeKeys(keys.filter(({ terms: attributes }) => attributes.state !== 'archived')),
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

  /**
   * Returns a predicate for the requests that the client may see. A request without a key, such as `keygen`,
   * is visible only to the client that made it.
   */
  #isSeen(): (listed: ListedRequest) => boolean {
    const { self } = this.service.context;
    const isOwnKey = this.#isOwnKey();
    // A peer has its own clients, and can put any client name into its requests. So compare the client name
    // only for requests that started at this party.
    return ({ request: { from, facts } }) =>
      isOwnKey(facts) || (from === self && facts.client === this.client.name);
  }

  /** Returns a predicate that is true for an object whose `key` is one of the client's keys. */
  #isOwnKey(): (about: { readonly key?: string | undefined }) => boolean {
    const ids = new Set(keyIdsOf(this.client).map(printId));
    return ({ key }) => key !== undefined && ids.has(key);
  }
}
