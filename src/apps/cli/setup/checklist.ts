/** Finds out which steps of `setup` are done, and what each open one waits for. */

import type { PartyName } from '../../../core/errors.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { Status } from '../../../signer/api/schemas.js';
import { loadIdentity } from '../../../signer/certificates/identity.js';
import { type ClusterConfig, clusterParty, partiesOf } from '../../../signer/config/cluster.js';
import { pinOf } from '../../../signer/network/certificate.js';
import { displayPath, exists } from '../../../signer/storage/files/files.js';
import { lockOutOf } from '../actions/approvals-surroundings.js';
import { printFolded } from '../ui.js';
import { applicationsFinding } from './applications.js';
import { chatFinding } from './chat.js';
import { daemonFinding } from './daemon.js';
import { isRecoverable } from './dialog.js';
import { done, type Finding, NOT_YET, open, unused } from './finding.js';
import { consoleFinding, listenFinding } from './listeners.js';
import type { Machine } from './machine.js';
import { nodeFinding } from './nodes.js';
import { notesOf } from './notes.js';
import { recoveryKeyFinding } from './recovery-key.js';
import { privateKeysAt } from './restore.js';

type Check<S> = (machine: Machine, status: S) => Finding | Promise<Finding>;

const withDaemon =
  (check: Check<Status>): Check<Status | undefined> =>
  (machine, status) =>
    status === undefined ? NOT_YET : check(machine, status);

/** The steps in their order. The node comes after the peers and the rules, with whose chains it is compared. */
const CHECKS = {
  party: { title: 'Party', check: partyFinding },
  listen: { title: 'Address', check: listenFinding },
  console: {
    title: 'Console',
    check: (machine, status) => consoleFinding(machine, isCertified(machine, status)),
  },
  recovery: { title: 'Recovery key', check: recoveryKeyFinding },
  certificate: { title: 'Certificate', check: certificateFinding },
  daemon: { title: 'Daemon', check: daemonFinding },
  chat: { title: 'Chat', check: chatFinding },
  peers: { title: 'Peers', check: withDaemon((_machine, status) => peersFinding(status)) },
  approvers: { title: 'Approvers', check: withDaemon(approversFinding) },
  node: { title: 'Node', check: nodeFinding },
  key: { title: 'Keys', check: withDaemon((_machine, status) => keyFinding(status)) },
  backups: { title: 'Backups', check: withDaemon(backupsFinding) },
  applications: { title: 'Applications', check: applicationsFinding },
} satisfies Record<string, { title: string; check: Check<Status | undefined> }>;
export type StepName = keyof typeof CHECKS;
export const STEPS = Object.keys(CHECKS) as readonly StepName[];

export const titleOf = (step: StepName): string => CHECKS[step].title;

export interface Item extends Finding {
  readonly step: StepName;
}

const INIT = 'init --self NAME --parties NAME=HOST:PORT,… --passphrase-file passphrase';

export async function checklistOf(machine: Machine): Promise<Item[]> {
  const status = await machine.status();
  const items: Item[] = [];
  for (const step of STEPS) items.push({ step, ...(await findingOf(machine, step, status)) });
  return items;
}

export async function findingOf(
  machine: Machine,
  step: StepName,
  status: Status | undefined,
): Promise<Finding> {
  if (!machine.isParty())
    return step === 'party'
      ? open('not created', machine.hasCluster() ? INIT.replace(/ --parties \S+/, '') : INIT)
      : NOT_YET;
  // No step can correct invalid settings, so their error ends the command.
  machine.settings();
  try {
    return await CHECKS[step].check(machine, status);
  } catch (error) {
    if (!isRecoverable(error)) throw error;
    return { done: false, text: error.message, command: error.hint ?? 'ecdsa-mpc setup' };
  }
}

export function printChecklist(items: readonly Item[]): void {
  for (const { step, done: isDone, unused: isUnused, text } of items) {
    const tick = isDone ? 'x' : ' ';
    printFolded(`[${isUnused ? '-' : tick}] ${titleOf(step).padEnd(13)} ${text}`.trimEnd());
  }
}

function partyFinding(machine: Machine): Finding {
  if (notesOf(machine).needsBackup) return open('its shares are not all restored', 'backup recover FOLDER');
  return done(`${machine.self}; signing needs ${policyWords(formatPolicy(machine.cluster().policy))}`);
}

/** Without the pins, a bundle was not installed to its end. A daemon that runs has got its files otherwise. */
export function isCertified(machine: Machine, status: Status | undefined): boolean {
  const cluster = machine.cluster();
  const { certPath } = clusterParty(cluster, machine.self);
  return exists(certPath) && (status !== undefined || cluster.parties.every(pinOf));
}

/** The parties for which this machine has neither a certificate nor a pin. */
export const uncertified = ({ parties }: ClusterConfig): readonly PartyName[] =>
  partiesOf({ parties: parties.filter((party) => !exists(party.certPath) && !pinOf(party)) });

function certificateFinding(machine: Machine, status: Status | undefined): Finding {
  const cluster = machine.cluster();
  if (isCertified(machine, status)) {
    const until = loadIdentity(cluster, machine.self).expires.toISOString().slice(0, 10);
    return done(`until ${until}; Cluster SHA-256 ${machine.clusterHash().slice(0, 16)}…`);
  }
  const install = `certs install ${machine.self}.bundle`;
  if (!machine.hasCaKey()) return open("waits for a bundle from the operator with the CA's key", install);
  const missing = uncertified(cluster);
  if (missing.length === 0) return open('the bundle is not installed', install);
  const others = missing.filter((name) => name !== machine.self);
  return open(`waits for the CSR of ${others.join(', ') || machine.self}`, 'certs sign certs/*.csr');
}

export function awaitedPeers({ links }: Status, peers?: readonly PartyName[]): string | undefined {
  const absent = links.filter(({ peer, version, up }) => (peers?.includes(peer) ?? true) && !(up && version));
  if (absent.length === 0) return undefined;
  return absent.map(({ peer, problem }) => (problem ? `${peer} (${problem})` : peer)).join(', ');
}

/** A peer announces its recovery key shortly after it has connected. */
export function awaitedPeerReports(status: Status): string | undefined {
  const silent = partiesWhose(status, 'unknown');
  return awaitedPeers(status) ?? (silent.length > 0 ? `the report of ${silent.join(', ')}` : undefined);
}

const partiesWhose = ({ backups: { parties = [] } }: Status, wanted: 'unknown' | 'declined'): PartyName[] =>
  parties.flatMap(({ party, state }) => (state === wanted ? party : []));

function peersFinding(status: Status): Finding {
  const awaited = awaitedPeerReports(status);
  if (awaited !== undefined) return open(`waits for ${awaited}`, 'status');
  const { twoMachines = [], peerProblems = [] } = status;
  const [problem] = [...twoMachines.map(({ message }) => message), ...peerProblems];
  return problem === undefined ? done('connected to all') : open(problem, 'status');
}

/** Whether an approval policy decides here, other than the one that only lets approvers enrol. */
export async function hasOwnPolicy(machine: Machine): Promise<boolean> {
  const { people, rules } = await machine.ask('approval-policy', {});
  return (await machine.ask('status', {})).approval === 'policy' && people.length + rules.length > 0;
}

/** Returns what approvers wait for although the approval policy is installed. */
export async function policyProblem(machine: Machine): Promise<string | undefined> {
  const { hash, peers, people } = await machine.ask('approval-policy', {});
  const differing = peers.flatMap((each) => (each.hash === undefined || each.hash === hash ? [] : each.peer));
  if (differing.length > 0) return `the same approval policy here and at ${differing.join(', ')}`;
  if (people.length === 0) return undefined;
  const { consolesElsewhere } = (await machine.ask('status', {})).approvalPolicy;
  if (consolesElsewhere.length > 0)
    return `the console of ${consolesElsewhere.join(', ')} to be where the approval policy says`;
  const lockOut = await lockOutOf(machine.options, machine.context);
  return lockOut && `enough approvers: ${lockOut}`;
}

async function approversFinding(machine: Machine, { approval, keys }: Status): Promise<Finding> {
  if (await hasOwnPolicy(machine)) {
    const problem = await policyProblem(machine);
    if (problem !== undefined) return open(`waits for ${problem}`, 'approvals show');
    const { people, hash } = await machine.ask('approval-policy', {});
    const names = people.map(({ name, suspended }) => (suspended ? `${name} (suspended)` : name));
    return done(`${names.join(', ') || 'none, the rules decide'}; policy ${hash!.slice(0, 16)}…`);
  }
  const isChosen = approval !== 'policy' && (approval !== 'manual' || keys.length > 0);
  return isChosen ? done(`none, the approval mode is ${approval}`) : open('not enrolled', 'approvals setup');
}

/** The keys of which the peers know this party as a holder, although it has no current share. */
export const lackedKeys = ({ party, staleShares = [] }: Status): string[] =>
  staleShares.filter((stale) => stale.party === party).map(({ key, name = key }) => name);

/** The peers that have no share of a key that they should hold, as on a new machine. */
export const peersWithoutShares = ({ party, staleShares = [] }: Status): PartyName[] => [
  ...new Set(
    staleShares.flatMap((stale) => (stale.party !== party && stale.epoch === undefined ? stale.party : [])),
  ),
];

export const hasRecoveredShares = ({ keys }: Status): boolean =>
  keys.some(({ share }) => share === 'recovered');

/** Returns the first reason in the status why a key may not sign or pay as it should. */
export function keyProblem(status: Status): string | undefined {
  const { damagedKeys = [], staleShares = [], differentAttributes = [], paymentIdProblems = [] } = status;
  const lostIds = paymentIdProblems.filter(({ kind }) => kind === 'lost');
  const messages = [...staleShares, ...differentAttributes, ...lostIds].map(({ message }) => message);
  return [...damagedKeys, ...messages][0];
}

function keyFinding(status: Status): Finding {
  const lacked = lackedKeys(status);
  if (lacked.length > 0)
    return open(
      `waits for another holder to reshare ${lacked.join(', ')}`,
      `reshare --all --lost ${status.party}   (at another party)`,
    );
  const replaced = peersWithoutShares(status);
  if (replaced.length > 0)
    return open(`${replaced.join(', ')} must get new shares`, `reshare --all --lost ${replaced.join(',')}`);
  if (status.recovery !== undefined) return open(status.recovery[0]!, 'status');
  if (hasRecoveredShares(status))
    return open('recovered from a backup, and not refreshed since', 'refresh --all --again');
  const problem = keyProblem(status);
  if (problem !== undefined) return open(problem, 'status');
  const held = status.keys.filter(({ share }) => share !== 'pending').length + (status.moreKeys ?? 0);
  if (held === 0) return open('none', 'keygen --name treasury --curve secp256k1 --kinds text,ethereum');
  // A party may be meant to hold only other keys, so this leaves the step done.
  const idle = status.links.filter(({ peer }) => !status.keys.some(({ parties }) => parties.includes(peer)));
  const names = status.moreKeys ? '' : idle.map(({ peer }) => peer).join(', ');
  return done(countOf(held, 'key') + (names && `, with no share at ${names}; "Add a party" gives it shares`));
}

function backupsFinding(machine: Machine, status: Status): Finding {
  const [privateKey] = privateKeysAt(machine).map(displayPath);
  if (privateKey !== undefined)
    return {
      done: false,
      text: `the private recovery key ${privateKey} is still here`,
      command: `remove ${privateKey}`,
    };
  const [problem] = status.backups.problems ?? [];
  if (problem !== undefined) return open(problem, 'status');
  const awaited = awaitedBackups(status);
  if (awaited !== undefined) return open(`waits for ${awaited}`, 'status');
  if (status.backups.missing.length === 0) return done('every share has one');
  return unused(`none wanted at ${partiesWhose(status, 'declined').join(', ')}; every other share has one`);
}

export function awaitedBackups(status: Status): string | undefined {
  const { keys, missing, needRefresh } = status.backups;
  if (keys === 0) return 'a key';
  if (needRefresh) return "`ecdsa-mpc refresh --all`, which gives the parties copies of each other's backups";
  const declined = partiesWhose(status, 'declined');
  const parties = [...new Set(missing.flatMap((each) => each.parties))].filter(
    (party) => !declined.includes(party),
  );
  return parties.length === 0 ? undefined : `the backups of ${parties.toSorted().join(', ')}`;
}
