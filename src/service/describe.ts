/** Describes keys, requests and the state of a daemon as the results of commands. */
import { clusterParty, partiesOf } from '../config/cluster.js';
import { addressesOf, extendedPublicKeysOf } from '../content/addresses.js';
import { equalBytes, toHex } from '../core/bytes.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { printable } from '../core/untrusted.js';
import { deriveKey, parsePath } from '../crypto/curve/derivation.js';
import { publicKeyPem } from '../crypto/curve/ecdsa.js';
import { describeMessage } from '../daemon/approvals/approval-request.js';
import type { DaemonContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { MissingBackups } from '../daemon/keys/backup-coverage.js';
import type { AnyRequest } from '../daemon/requests/validate-request.js';
import type { PeerFacts } from '../network/tls-transport.js';
import type { MadeBackupFile } from '../party/backups/stored-backup.js';
import { checkComplete } from '../party/choose-key.js';
import { inForce, isPending } from '../party/key-ring.js';
import type { Outcome, ReadMessage } from '../party/operations/operation.js';
import { type OperationName, operationOf } from '../party/operations/table.js';
import type { Party } from '../party/party.js';
import { rootKeyOf } from '../party/root-key.js';
import { factsOf } from '../party/sharing-facts.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import type { Keystore, ListedKey, ListedSharing, StoredKey } from '../storage/keystore/keystore.js';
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
  const addresses = await addressesOf(publicKey);
  const extended = sharing.history && (await extendedPublicKeysOf(rootKeyOf(sharing), indices));
  return {
    event: 'public-key',
    party,
    keyId: printId(sharing.keyId),
    curve: curve.name,
    path,
    publicKey: toHex(publicKey.toUncompressed()),
    pem: publicKeyPem(curve, publicKey),
    ...addresses,
    ...extended,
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
    share: isPending(used) ? 'pending' : used.confirmed ? 'complete' : 'recovered',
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

/** The most errors of damaged keys that are listed. Their number is in the metrics. */
const MAX_DAMAGED = 10;

/** The first of the `listed` keys whose ids come after `after`, and what is wrong with others. */
export function describeKeys(
  store: Keystore,
  listed = store.list(),
  after = '',
): Pick<Status, 'keys' | 'moreKeys' | 'damagedKeys'> {
  const rest = listed.filter(({ keyId }) => printId(keyId) > after);
  const damaged = store.faults.slice(0, MAX_DAMAGED);
  return {
    keys: rest.slice(0, MAX_DESCRIBED).map(({ keyId }) => describeKey(store.key(keyId)!)),
    moreKeys: rest.length > MAX_DESCRIBED ? rest.length - MAX_DESCRIBED : undefined,
    damagedKeys: damaged.length > 0 ? damaged.map(({ message, hint }) => `${message}: ${hint}`) : undefined,
  };
}

/** The most messages of a request in a list. A list is read by people, and must not grow with what peers ask for. */
const LISTED = 3;

/** Requests that have not ended, the oldest first. */
export function describeRequests({ initiator, participant }: Daemon, self: PartyName): RequestDescription[] {
  const own = initiator.list().map(({ request, since, waitingFor, isRunning, keyTakenBy }) => {
    const state = isRunning ? 'running' : waitingFor.length > 0 ? 'waiting' : 'approved';
    const described = describeRequest(request, request.messages, since, state, waitingFor);
    return { ...described, keyTakenBy: state === 'approved' ? keyTakenBy?.id : undefined };
  });
  const others = participant.list().map(({ request, valid, since, isApproved, until, isRunning }) => {
    const state = isRunning ? 'running' : isApproved ? 'approved' : 'waiting';
    const messages = valid?.messages ?? [];
    const described = describeRequest(request, messages, since, state, isApproved ? [] : [self]);
    return { ...described, until: state === 'approved' ? until?.toISOString() : undefined };
  });
  return [...own, ...others].sort((a, b) => a.since.localeCompare(b.since));
}

const describeRequest = (
  { id, from, operation, facts: { summary, client, note, key, quorum, receivers } }: AnyRequest,
  messages: readonly ReadMessage[],
  since: Date,
  state: RequestDescription['state'],
  waitingFor: readonly PartyName[],
): RequestDescription => ({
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
  contents: messages.slice(0, LISTED).map(({ summary }) => printable(summary, 200)),
  more: messages.length > LISTED ? messages.length - LISTED : undefined,
});

/** One request with all that it says. Throws `USAGE` for an id that is not open. */
export function describeWholeRequest(daemon: Daemon, self: PartyName, id: string): CommandResult<'request'> {
  const request = describeRequests(daemon, self).find((each) => each.id === id);
  if (request === undefined)
    throw new MpcError('USAGE', 'there is no open request of that id', {
      hint: 'list the open requests: ecdsa-mpc requests',
    });
  const own = daemon.initiator.list().find((each) => each.request.id === id)?.request;
  const other = daemon.participant.list().find((each) => each.request.id === id)?.valid;
  const messages = (own ?? other)?.messages ?? [];
  return { event: 'request-details', party: self, request, messages: messages.map(describeMessage) };
}

export interface StatusSources {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  readonly party: Pick<Party, 'certificateExpires' | 'peerFacts'>;
  readonly version: string;
  readonly since: Date;
  readonly approval: string;
}

export function describeStatus({ context, daemon, party, version, since, approval }: StatusSources): Status {
  const { self, cluster, store, audit, running, pool, settings, locks } = context;
  const own = daemon.initiator.list();
  const others = daemon.participant.list();
  const { n, hash } = audit.head;
  const listed = store.list();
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
      .map((peer) => describeLink(peer, party.peerFacts(peer), daemon.exchange.greetingOf(peer)?.version)),
    operations: running.list().map((operation) => ({ ...operation, since: operation.since.toISOString() })),
    reservations: locks.list().map(({ key, id, from, since }) => ({
      key: key === '' ? undefined : key,
      request: id,
      from,
      since: since.toISOString(),
    })),
    requests: own.length + others.length,
    waitingHere:
      own.filter(({ waitingFor }) => waitingFor.includes(self)).length +
      others.filter(({ isApproved }) => !isApproved).length,
    ...describeKeys(
      store,
      listed.filter(({ terms }) => terms.state !== 'archived'),
    ),
    backups: describeBackups(daemon.coverage.missing(listed), listed.length),
    presignatures: pool
      .levels()
      .map(({ key, quorum, ready }) => ({ key, quorum: [...quorum], ready, wanted: settings.presignatures })),
    audit: { n, hash },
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
  { up, roundTripMillis, certificate, problem }: PeerFacts,
  version: string | undefined,
): Status['links'][number] => ({
  peer,
  up,
  version,
  roundTripMillis,
  certificateExpires: certificate?.expires.toISOString(),
  problem,
});
