/** Finds out which steps of `setup` are done, and what each open one waits for. */

import type { PartyName } from '../../../core/errors.js';
import { parseJson } from '../../../core/json-file.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { Status } from '../../../signer/api/schemas.js';
import { type ClusterConfig, clusterParty, partiesOf } from '../../../signer/config/cluster.js';
import { nodesOf } from '../../../signer/config/node-list.js';
import { pinOf } from '../../../signer/network/certificate.js';
import { ownAddressProblem } from '../../../signer/network/own-address.js';
import { displayPath, exists, readText } from '../../../signer/storage/files/files.js';
import type { ApprovalPolicyReport } from '../actions/approvals-drafts.js';
import { printFolded } from '../ui.js';
import type { Machine } from './machine.js';

/** The steps in their order, each with its title. */
export const TITLES = {
  party: 'Party',
  listen: 'Address',
  console: 'Console',
  recovery: 'Recovery key',
  certificate: 'Certificate',
  daemon: 'Daemon',
  node: 'Node',
  chat: 'Chat',
  peers: 'Peers',
  approvers: 'Approvers',
  key: 'Keys',
  backups: 'Backups',
} as const;
export type StepName = keyof typeof TITLES;
export const STEPS = Object.keys(TITLES) as readonly StepName[];

interface Finding {
  readonly done: boolean;
  readonly text: string;
  /** For an open step: the command that does it without `setup`. */
  readonly command?: string;
}

export interface Item extends Finding {
  readonly step: StepName;
}

const done = (text: string): Finding => ({ done: true, text });
const open = (text: string, command: string): Finding => ({
  done: false,
  text,
  command: `ecdsa-mpc ${command}`,
});

const INIT = 'init --self NAME --parties NAME=HOST:PORT,… --passphrase-file passphrase';

export async function checklistOf(machine: Machine): Promise<Item[]> {
  const findings: Partial<Record<StepName, Finding>> = machine.isParty()
    ? await findingsOf(machine)
    : { party: open('not created', machine.hasCluster() ? INIT.replace(/ --parties \S+/, '') : INIT) };
  return STEPS.map((step) => ({ step, ...(findings[step] ?? { done: false, text: '' }) }));
}

export function printChecklist(items: readonly Item[]): void {
  for (const { step, done: isDone, text } of items)
    printFolded(`[${isDone ? 'x' : ' '}] ${TITLES[step].padEnd(13)} ${text}`.trimEnd());
}

async function findingsOf(machine: Machine): Promise<Partial<Record<StepName, Finding>>> {
  const cluster = machine.cluster();
  const settings = machine.settings();
  const status = await machine.status();
  const { self } = machine;
  const { address, certPath } = clusterParty(cluster, self);
  const problem = settings.listen ? undefined : await ownAddressProblem(cluster, self);
  // Without the pins, a bundle was not installed to its end. A daemon that runs has got its files otherwise.
  const isCertified = exists(certPath) && (status !== undefined || cluster.parties.every(pinOf));
  const nodes = nodesOf(settings).length;
  return {
    party: done(`${self}; signing needs ${policyWords(formatPolicy(cluster.policy))}`),
    listen:
      problem === undefined
        ? done(`${address}${settings.listen ? `, listening on ${settings.listen.address}` : ''}`)
        : { done: false, text: problem, command: `set "listen" in ${displayPath(machine.settingsFile)}` },
    console:
      isCertified || hasChosenConsole(machine)
        ? done(settings.console?.origin ?? 'none')
        : open(
            'no address for approvers yet',
            'console setup URL --console-cert web.pem --console-key web.key',
          ),
    recovery: settings.backup ? done('set') : open('none, so shares get no backup', 'backup setup FILE'),
    certificate: isCertified
      ? done(`Cluster SHA-256 ${machine.clusterHash().slice(0, 16)}…`)
      : certificateFinding(machine, cluster),
    daemon: daemonFinding(machine, status),
    node: nodes > 0 ? done(countOf(nodes, 'node')) : open('none; payments need one', 'nodes add URL'),
    chat: settings.notifications ? done('set') : open('no webhook for notifications', 'notifications setup'),
    ...(status && {
      peers: awaiting(awaitedPeers(status), `connected to all`, 'status'),
      approvers: approversFinding(status, await machine.ask('approval-policy', {})),
      key: keyFinding(status),
      backups: awaiting(awaitedBackups(status), 'every share has one', 'status'),
    }),
  };
}

const awaiting = (what: string | undefined, otherwise: string, command: string): Finding =>
  what === undefined ? done(otherwise) : open(`waits for ${what}`, command);

/** `init` gives every party a console on localhost. Only a chosen one has its `origin` written out. */
function hasChosenConsole({ settingsFile }: Machine): boolean {
  const json = parseJson(readText(settingsFile), settingsFile) as { console?: { origin?: string } };
  return json.console?.origin !== undefined;
}

/** The parties for which this machine has neither a certificate nor a pin. */
export const uncertified = ({ parties }: ClusterConfig): readonly PartyName[] =>
  partiesOf({ parties: parties.filter((party) => !exists(party.certPath) && !pinOf(party)) });

function certificateFinding(machine: Machine, cluster: ClusterConfig): Finding {
  const install = `certs install ${machine.self}.bundle`;
  if (!machine.hasCaKey()) return open("waits for a bundle from the operator with the CA's key", install);
  const missing = uncertified(cluster);
  if (missing.length === 0) return open('the bundle is not installed', install);
  const others = missing.filter((name) => name !== machine.self);
  return open(`waits for the CSR of ${others.join(', ') || machine.self}`, 'certs sign certs/*.csr');
}

/** Whether the daemon still works with an earlier cluster file. */
export const isBehindFile = (machine: Machine, { clusterHash }: Status): boolean =>
  clusterHash !== undefined && clusterHash !== machine.clusterHash();

function daemonFinding(machine: Machine, status: Status | undefined): Finding {
  if (status === undefined)
    return open('not running', `serve --passphrase-file ${displayPath(machine.options.passphraseFile!)}`);
  return isBehindFile(machine, status) ? open('uses an earlier cluster file', 'reload') : done('running');
}

export function awaitedPeers({ links }: Status, peers?: readonly PartyName[]): string | undefined {
  const absent = links.filter(({ peer, version, up }) => (peers?.includes(peer) ?? true) && !(up && version));
  if (absent.length === 0) return undefined;
  return absent.map(({ peer, problem }) => (problem ? `${peer} (${problem})` : peer)).join(', ');
}

function approversFinding({ approval, keys }: Status, { people, rules }: ApprovalPolicyReport): Finding {
  if (approval === 'policy' && people.length + rules.length > 0)
    return done(people.map(({ name }) => name).join(', ') || 'none, the rules decide');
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
  if (hasRecoveredShares(status))
    return open('recovered from a backup, and not refreshed since', 'refresh --all --again');
  const held = status.keys.filter(({ share }) => share !== 'pending').length + (status.moreKeys ?? 0);
  if (held === 0) return open('none', 'keygen --name treasury --curve secp256k1 --kinds text,ethereum');
  // A party may be meant to hold only other keys, so this leaves the step done.
  const idle = status.links.filter(({ peer }) => !status.keys.some(({ parties }) => parties.includes(peer)));
  const names = status.moreKeys ? '' : idle.map(({ peer }) => peer).join(', ');
  return done(countOf(held, 'key') + (names && `, with no share at ${names}; "Add a party" gives it shares`));
}

export function awaitedBackups({ backups: { keys, missing } }: Status): string | undefined {
  if (keys === 0) return 'a key';
  const parties = [...new Set(missing.flatMap((each) => each.parties))].toSorted();
  return parties.length === 0 ? undefined : `the backups of ${parties.join(', ')}`;
}
