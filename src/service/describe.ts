/** Describes keys, requests and the state of a daemon as the results of commands. */

import { clusterParty, partiesOf } from '../config/cluster.js';
import { addressesOf, extendedPublicKeysOf } from '../content/addresses.js';
import { watchedKeyOf } from '../content/descriptors.js';
import { SHORT_SUMMARY, type Summary } from '../content/outflows.js';
import { signingKeyOf } from '../content/signing-key.js';
import { solanaAddressOf } from '../content/solana/address.js';
import { equalBytes, toHex } from '../core/bytes.js';
import type { PartyName } from '../core/errors.js';
import { legible } from '../core/untrusted.js';
import { withHint } from '../core/with-hint.js';
import { deriveKey, parsePath } from '../crypto/curve/derivation.js';
import { publicKeyPem } from '../crypto/curve/pem.js';
import { describeMessage, graveIn } from '../daemon/approvals/approval-request.js';
import type { DaemonContext, PublicContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { MissingBackups } from '../daemon/keys/backup-coverage.js';
import type { RefreshSchedule } from '../daemon/keys/refresh-schedule.js';
import type { PeerFacts } from '../network/tls-transport.js';
import { lossesOf } from '../party/backups/losses.js';
import type { MadeBackupFile } from '../party/backups/stored-backup.js';
import { checkComplete, storedName } from '../party/choose-key.js';
import { isForBitcoin, networkOfSharing } from '../party/key-network.js';
import type { Outcome } from '../party/operations/operation.js';
import { type OperationName, operationOf } from '../party/operations/table.js';
import type { Party } from '../party/party.js';
import { rootKeyOf } from '../party/root-key.js';
import { sharesSince } from '../party/share-age.js';
import { factsOf } from '../party/sharing-facts.js';
import { inForce, isPending } from '../party/sharings.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import type { ListedKey, ListedSharing, PublicStore, StoredKey } from '../storage/keystore/keystore.js';
import { backupHints, refreshHints } from './backup-hints.js';
import { describeFrozen } from './describe-frozen.js';
import { transactionsOf } from './ethereum/transaction-store.js';
import { awaitsApprovers, findRequest, type ListedRequest, listRequests, notOpen } from './open-requests.js';
import {
  type CommandResult,
  type KeyDescription,
  MAX_DESCRIBED,
  type OperationResult,
  type RequestDescription,
  type Status,
} from './schemas.js';

/** The result of the operation `name`, for the outcome of its run. */
export const describeOutcome = <N extends OperationName>(
  party: PartyName,
  name: N,
  outcome: Outcome,
): OperationResult<N> =>
  ({
    event: 'result',
    party,
    command: name,
    ...operationOf(name).result.describe(outcome),
  }) as OperationResult<N>;

export const describeBackup = (
  party: PartyName,
  sharing: Sharing,
  backup: MadeBackupFile,
): CommandResult<'backup'> => ({
  event: 'result',
  party,
  command: 'backup create',
  ...factsOf(sharing),
  backup,
});

/** The public key, or the one derived at `path`. Throws `USAGE` for a key that is pending: nothing must be done with it. */
export async function describePublicKey(
  party: PartyName,
  key: StoredKey,
  path?: string,
): Promise<CommandResult<'public-key'>> {
  checkComplete(key);
  const { sharing } = inForce(key);
  const { curve } = sharing;
  const indices = path === undefined ? [] : parsePath(path);
  const { publicKey } = indices.length === 0 ? sharing : deriveKey(rootKeyOf(sharing), indices);
  const network = networkOfSharing(sharing);
  const addresses = await addressesOf(publicKey, network);
  const extended = sharing.history && (await extendedPublicKeysOf(rootKeyOf(sharing), indices, network));
  const root = signingKeyOf(sharing.publicKey, sharing.history?.chainCode);
  const watched = addresses && { network, ...(await watchedKeyOf(root, indices, extended?.xpub)) };
  return {
    event: 'public-key',
    party,
    keyId: printId(sharing.keyId),
    curve: curve.name,
    path,
    publicKey: toHex(publicKey.toUncompressed()),
    pem: publicKeyPem(curve, publicKey),
    ...addresses,
    solana: solanaAddressOf(publicKey, key.terms.kinds),
    ...extended,
    ...watched,
  };
}

const isOf = (shid: Uint8Array, { sharing }: ListedSharing): boolean => equalBytes(sharing.shid, shid);

/** What is known of a key without reading its points. */
export type KeyState = Pick<KeyDescription, 'keyId' | 'epoch' | 'share' | 'backedUp'>;

export function stateOfKey({ keyId, sharings, backups }: ListedKey): KeyState {
  const used = inForce({ sharings });
  return {
    keyId: printId(keyId),
    epoch: used.sharing.epoch,
    share: isPending(used)
      ? 'pending'
      : used.confirmed && used.origin !== 'backup'
        ? 'complete'
        : 'recovered',
    backedUp: backups.findLast(({ shid }) => isOf(shid, used))?.madeAt,
  };
}

export function describeKey(key: StoredKey): KeyDescription {
  const { terms, sharings, backups } = key;
  const [newest] = sharings;
  const used = inForce(key);
  const { publicKey, ...facts } = factsOf(used.sharing);
  const { share, backedUp } = stateOfKey(key);
  return {
    ...facts,
    name: terms.name ?? undefined,
    kinds: [...terms.kinds],
    network: isForBitcoin(used.sharing.curve.name) ? networkOfSharing(used.sharing) : undefined,
    solana: share === 'pending' ? undefined : solanaAddressOf(used.sharing.publicKey, terms.kinds),
    state: terms.state,
    deletedAt: terms.deletedAt ?? undefined,
    share,
    publicKey: share === 'pending' ? undefined : publicKey,
    parties: [...used.sharing.parties],
    onceWhole: used.sharing.history?.onceWhole ?? false,
    backedUp,
    unfinished: newest === used ? undefined : newest!.sharing.epoch,
    backups: backups.map(({ shid, ...described }) => ({
      ...described,
      void: !sharings.some((info) => isOf(shid, info)),
    })),
  };
}

export function describeWithFreezes(store: PublicStore, key: StoredKey): KeyDescription {
  const frozen = describeFrozen(store, key);
  const described = {
    ...describeKey(key),
    sharesSince: sharesSince(store, key).toISOString(),
    awaitsTerms: lossesOf(store).awaitsTerms(printId(key.keyId)) || undefined,
  };
  return frozen === undefined ? described : { ...described, frozen };
}

/** The most errors of damaged keys that are listed. Their number is in the metrics. */
const MAX_DAMAGED = 10;

/** The first of the `listed` keys whose ids come after `after`, and what is wrong with others. */
export function describeKeys(
  store: PublicStore,
  listed = store.list(),
  after = '',
): Pick<Status, 'keys' | 'moreKeys' | 'damagedKeys'> {
  const rest = listed.filter(({ keyId }) => printId(keyId) > after);
  const damaged = store.faults.slice(0, MAX_DAMAGED);
  return {
    keys: rest.slice(0, MAX_DESCRIBED).map(({ keyId }) => describeWithFreezes(store, store.key(keyId)!)),
    moreKeys: rest.length > MAX_DESCRIBED ? rest.length - MAX_DESCRIBED : undefined,
    damagedKeys: damaged.length > 0 ? damaged.map(withHint) : undefined,
  };
}

/** The most messages of a request in a list. A list is read by people, and must not grow with what peers ask for. */
const LISTED = 3;
/** The most characters of a message's summary. That of a batch of calls with every sort of danger has about half as many. */
export const MAX_SUMMARY = 4000;
/** How many characters all longer summaries of a list have together. */
export const ROOM_FOR_SUMMARIES = 256 * 1024;

/** The summaries in at most `max` characters each. A cut one ends with `...`. */
function contentsOf({ valid }: ListedRequest, max: number): Pick<RequestDescription, 'contents' | 'cut'> {
  const messages = valid?.messages.slice(0, LISTED) ?? [];
  const isCut = ({ summary }: Summary): boolean => legible(summary, 2 * max).length > max;
  const textOf = (read: Summary): string =>
    read.gist && isCut(read) ? `${read.gist}in ${read.summary}` : read.summary;
  return {
    contents: messages.map((read) => legible(textOf(read), max)),
    cut: messages.some(isCut) || undefined,
  };
}

/** Describes a list. Long summaries are cut when the room for them is used up, since an answer has a largest size. */
export function describeList(
  requests: readonly ListedRequest[],
  describe: (listed: ListedRequest) => RequestDescription = describeRequest,
): RequestDescription[] {
  let room = ROOM_FOR_SUMMARIES;
  return requests.map((listed) => {
    const described = describe(listed);
    const size = described.contents.reduce(
      (sum, { length }) => sum + (length > SHORT_SUMMARY ? length : 0),
      0,
    );
    if (size > room) return { ...described, ...contentsOf(listed, SHORT_SUMMARY) };
    room -= size;
    return described;
  });
}

/** Requests that have not ended, the oldest first. */
export const describeRequests = (daemon: Daemon, self: PartyName): RequestDescription[] =>
  describeList(listRequests(daemon, self));

export function describeRequest(listed: ListedRequest): RequestDescription {
  const { request, valid, since, state, waitingFor, until, keyTakenBy } = listed;
  const { id, from, operation, facts } = request;
  const { summary, client, note, key, quorum, receivers } = facts;
  const messages = valid?.messages ?? [];
  return {
    id,
    from,
    client,
    note,
    since: since.toISOString(),
    state,
    waitingFor: [...waitingFor],
    operation: operation.name,
    summary,
    key,
    quorum,
    receivers,
    ...contentsOf(listed, MAX_SUMMARY),
    more: messages.length > LISTED ? messages.length - LISTED : undefined,
    grave: graveIn(messages),
    until: until?.toISOString(),
    keyTakenBy,
    predecessors: facts.predecessors,
  };
}

/** A request with the name that this party has stored for its key. The asker has no say in that name. */
export function describeWithKeyName({ store }: PublicContext, listed: ListedRequest): RequestDescription {
  return { ...describeRequest(listed), keyName: storedName(store, listed.request.facts.key) };
}

/** A request for those who decide on it at this party. Clients are not told what people have rejected. */
export const describeForApprovers = (context: PublicContext, listed: ListedRequest): RequestDescription => ({
  ...describeWithKeyName(context, listed),
  earlierRejections: context.earlierRejections.of(listed.request.id, listed.request.facts),
  waitsForPeople: awaitsApprovers(context, listed) || undefined,
});

/** One request with all that it says. Throws `USAGE` for an id that is not open. */
export function describeWholeRequest(
  daemon: Daemon,
  context: PublicContext,
  id: string,
): CommandResult<'request'> {
  const { self } = context;
  const listed = findRequest(daemon, self, id);
  if (listed === undefined) throw notOpen();
  const messages =
    listed.valid?.messages.map((read) => ({ ...describeMessage(read), marks: read.marks })) ?? [];
  return { event: 'request-details', party: self, request: describeForApprovers(context, listed), messages };
}

/** How many requests are open, and how many of them wait for a decision of this party. */
export const countRequests = (
  requests: readonly ListedRequest[],
  self: PartyName,
): Pick<Status, 'requests' | 'waitingHere'> => ({
  requests: requests.length,
  waitingHere: requests.filter(({ waitingFor }) => waitingFor.includes(self)).length,
});

export interface StatusSources {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  readonly party: Pick<Party, 'certificateExpires' | 'peerFacts'>;
  readonly version: string;
  readonly since: Date;
  readonly approval: string;
  readonly schedule?: Pick<RefreshSchedule, 'status'> | undefined;
}

export function describeStatus({
  context,
  daemon,
  party,
  version,
  since,
  approval,
  schedule,
}: StatusSources): Status {
  const { self, cluster, store, audit, running, pool, settings, locks } = context;
  const { n, hash } = audit.head;
  const listed = store.list();
  const different = daemon.attributes.list();
  const stale = daemon.epochs.stale(Number.POSITIVE_INFINITY);
  const stuck = [...transactionsOf(context).problems.values()];
  const recovery = daemon.recovery.problems();
  return {
    event: 'status',
    party: self,
    running: true,
    version,
    since: since.toISOString(),
    address: clusterParty(cluster, self).address,
    certificateExpires: party.certificateExpires.toISOString(),
    approval,
    approvalPolicy: {
      hash: context.policyApprovals.file.policy?.hash,
      otherAt: [...daemon.exchange.otherAt()],
      consolesElsewhere: [...daemon.exchange.consolesElsewhere()],
    },
    links: partiesOf(cluster)
      .filter((name) => name !== self)
      .map((peer) =>
        describeLink(
          peer,
          daemon.clocks.differenceTo(peer),
          party.peerFacts(peer),
          daemon.exchange.greetingOf(peer)?.version,
        ),
      ),
    operations: running.list().map((operation) => ({ ...operation, since: operation.since.toISOString() })),
    reservations: locks.list().map(({ key, id, from, since }) => ({
      key: key === '' ? undefined : key,
      request: id,
      from,
      since: since.toISOString(),
    })),
    ...countRequests(listRequests(daemon, self), self),
    ...describeKeys(
      store,
      listed.filter(({ terms }) => terms.state !== 'archived'),
    ),
    differentAttributes: different.length > 0 ? different.slice(0, MAX_STALE) : undefined,
    staleShares: stale.length > 0 ? stale.slice(0, MAX_STALE) : undefined,
    moreStaleShares: stale.length > MAX_STALE ? stale.length - MAX_STALE : undefined,
    recovery: recovery.length > 0 ? recovery : undefined,
    outboxProblems: stuck.length > 0 ? stuck.slice(0, MAX_STALE) : undefined,
    refresh: schedule?.status(),
    backups: describeBackupStatus({ context, daemon }, listed),
    presignatures: pool
      .levels(settings.presignatures)
      .map(({ key, quorum, ready, wanted }) => ({ key, quorum: [...quorum], ready, wanted })),
    audit: { n, hash },
  };
}

/** The most stale shares that are named. */
const MAX_STALE = 100;

/** The stale shares of the keys whose ids `isWanted` accepts. */
export function describeStale(
  { epochs }: Daemon,
  isWanted?: (key: string) => boolean,
): Status['staleShares'] {
  const stale = epochs.stale(MAX_STALE, isWanted);
  return stale.length > 0 ? stale : undefined;
}

/** The backups of `keys`, as the operator sees them. */
export function describeBackupStatus(
  {
    context: { self, store, backups },
    daemon,
  }: {
    readonly context: Pick<DaemonContext, 'self' | 'store' | 'backups'>;
    readonly daemon: Pick<Daemon, 'coverage' | 'backups' | 'epochs'>;
  },
  keys: readonly ListedKey[],
): Status['backups'] {
  const { coverage, epochs } = daemon;
  const missing = coverage.missing(keys);
  const problems = daemon.backups.problems();
  // A party without a current share has nothing to back up. The report on stale shares says what to do.
  const concerned = missing.flatMap(({ key, parties }) =>
    parties.filter(
      (party) => coverage.folderOf(party) !== 'ready' || !epochs.differs(party, printId(key.keyId)),
    ),
  );
  if (coverage.folderOf(self) !== 'ready' && daemon.backups.whyReplaced() === undefined) concerned.push(self);
  const hints = [
    ...backupHints(self, concerned, (party) => coverage.folderOf(party)),
    ...refreshHints(store, keys),
  ];
  return {
    ...describeBackups(missing, keys.length),
    folder: backups.auto?.folder,
    problems: problems.length > 0 ? problems : undefined,
    hints: hints.length > 0 ? hints : undefined,
  };
}

/** The most keys without all backups that are named. */
const MAX_MISSING = 10;

export const describeBackups = (missing: readonly MissingBackups[], keys: number): Status['backups'] => ({
  keys,
  complete: keys - missing.length,
  missing: missing.slice(0, MAX_MISSING).map(({ key: { keyId, terms }, parties }) => ({
    key: printId(keyId),
    name: terms.name ?? undefined,
    parties: [...parties],
  })),
});

const describeLink = (
  peer: PartyName,
  clockAheadSeconds: number | undefined,
  { up, roundTripMillis, certificate, problem }: PeerFacts,
  version: string | undefined,
): Status['links'][number] => ({
  peer,
  up,
  version,
  roundTripMillis,
  clockAheadSeconds,
  certificateExpires: certificate?.expires.toISOString(),
  problem,
});
