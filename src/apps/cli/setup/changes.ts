/** The changes that `setup` leads: replacing a lost machine, and adding or removing a party. */
import { dirname, join } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { Status } from '../../../signer/api/schemas.js';
import { certifiedKey } from '../../../signer/certificates/files.js';
import { clusterParty, parseCluster, partiesOf } from '../../../signer/config/cluster.js';
import { exists, PUBLIC, putInPlace, readText, removeFile } from '../../../signer/storage/files/files.js';
import { addParty as addConsole, makeEdit } from '../actions/approvals-edit.js';
import { refresh } from '../actions/refresh.js';
import { reshare } from '../actions/reshare.js';
import { warn } from '../backup-warnings.js';
import { correctAddress, withPublicAddress } from './addresses.js';
import { chooseApplications, knownClientsOf } from './applications.js';
import { certify, handOutBundles, type Newcomers } from './authority.js';
import { checkLeavers, receiveBundle } from './bundles.js';
import { awaitedPeers, hasRecoveredShares, keyProblem, lackedKeys, peersWithoutShares } from './checklist.js';
import { awaitBackups, awaitKey, showPolicyHash } from './cluster-steps.js';
import { applyFiles, awaitDaemon } from './daemon.js';
import { type Dialog, wrongAnswer } from './dialog.js';
import type { Change, Machine } from './machine.js';
import type { LostMachine } from './notes.js';
import { askAddress, checkedName, clusterAfter, oneOf, withAddresses, wordsIn } from './parties.js';
import { noteNewCluster } from './safe.js';

export const CORRECT_ADDRESS: readonly [string, Change] = ['Correct an address or a port', correctAddress];
export const INSTALL_BUNDLE: readonly [string, Change] = [
  'Install a bundle from another operator',
  takeBundle,
];

/** The changes by their names in the menu. A machine that only keeps the CA's key does their first half. */
export const changesAt = (machine: Machine): (readonly [string, Change])[] => [
  ['Replace a lost machine', withPublicAddress(replaceMachine)],
  ['Add a party', withPublicAddress(addParty)],
  ['Remove a party', withPublicAddress(removeParty)],
  ...(machine.isParty() ? [INSTALL_BUNDLE] : []),
  ['Print the bundles again', withPublicAddress(handOutAgain)],
  CORRECT_ADDRESS,
  ...(machine.isParty() ? [['Add an application', chooseApplications] as const] : []),
];

const othersOf = (machine: Machine): PartyName[] =>
  partiesOf(machine.cluster()).filter((name) => name !== machine.options.self);

async function replaceMachine(machine: Machine, dialog: Dialog): Promise<void> {
  dialog.explain(
    'If the machine may be stolen, first freeze its keys, and run `ecdsa-mpc certs lock NAME` at every party. ' +
      "If the CA's key was on it, you need a new CA: see docs/operate/incidents.md.",
  );
  const lost = await dialog.ask('Which parties are lost', (answer) => {
    const names = (answer === '' ? [''] : wordsIn(answer)).map((name) => oneOf(name, othersOf(machine)));
    const cluster = machine.cluster();
    if (!isSatisfied(cluster.policy, new Set(partiesOf(cluster).filter((name) => !names.includes(name)))))
      dialog.explain(
        'The other parties are too few for the signing policy of the cluster file. A key with that policy gets no new shares: ' +
          'run `ecdsa-mpc backup recover` on the new machine first, as docs/operate/recovery.md says.',
      );
    return names;
  });
  const { parties, path } = machine.cluster();
  const moved = new Map<PartyName, string>();
  for (const { name, address } of parties.filter((party) => lost.includes(party.name))) {
    const taken = parties
      .filter((party) => party.name !== name)
      .map((party) => moved.get(party.name) ?? party.address);
    const next = await askAddress(dialog, name, taken, address);
    if (next !== address) moved.set(name, next);
  }
  await admit(machine, dialog, { names: lost, clusterText: withAddresses(readText(path), moved) });
  if (machine.isParty()) await replaceShares(machine, dialog, lost);
}

/** The step for the keys. It also finishes a replacement whose leader has stopped before the new shares. */
export async function completeKeys(machine: Machine, dialog: Dialog): Promise<void> {
  const status = await machine.ask('status', {});
  const isLedHere = async (word: string, awaited: (now: Status) => string | undefined): Promise<boolean> => {
    const prompt = `To do that here, type ${word}, or press Enter to go on without: `;
    return (await dialog.waitOrAsk(machine.awaiting(awaited), prompt)) === word;
  };
  if (lackedKeys(status).length > 0) return await awaitKey(machine, dialog);
  const names = peersWithoutShares(status);
  if (names.length > 0) {
    const what = `a holder to give ${names.join(', ')} new shares`;
    if (!(await isLedHere('reshare', (now) => (peersWithoutShares(now).length > 0 ? what : undefined))))
      return;
    await awaitNewcomers(machine, dialog, names);
    return await replaceShares(machine, dialog, names);
  }
  if (!hasRecoveredShares(status))
    return keyProblem(status) === undefined
      ? await awaitKey(machine, dialog)
      : dialog.explain('`ecdsa-mpc status` says what to do about that.');
  if (await isLedHere('refresh', (now) => (hasRecoveredShares(now) ? 'a holder to refresh' : undefined))) {
    await awaitNewcomers(machine, dialog, []);
    await refreshAll(machine, dialog);
  }
}

const refreshAll = ({ options, context }: Machine, dialog: Dialog): Promise<void> =>
  dialog.retrying(() => refresh({ ...options, all: true, again: true }, context));

/** Makes the shares of the lost machines useless, whether or not the new ones have copies from a backup. */
async function replaceShares(machine: Machine, dialog: Dialog, names: readonly PartyName[]): Promise<void> {
  const keys = await machine.keys();
  if (keys.length === 0) return;
  await dialog.retrying(async () => {
    // A party that has recovered all its shares may be needed for the quorum, so it does not count as lost.
    const { staleShares = [] } = await machine.ask('status', {});
    const lacking = names.filter((name) => staleShares.some(({ party }) => party === name));
    // If none lacks a share, their reports may still be on the way. No report covers a key that is to be
    // deleted, so its resharing would fail.
    const except = keys.flatMap(({ keyId, state }) => (state === 'pending-deletion' ? keyId : []));
    const flags = lacking.length > 0 ? { lost: lacking } : { lost: [...names], except };
    await reshare({ ...machine.options, all: true, ...flags }, machine.context);
  });
  const before = new Map(keys.map(({ keyId, epoch }) => [keyId, epoch]));
  // The resharing skips the keys of which the new machines have shares already.
  const skipped = (await machine.keys()).filter(
    ({ keyId, epoch, parties }) =>
      before.get(keyId) === epoch && parties.some((name) => names.includes(name)),
  );
  if (skipped.length > 0) {
    dialog.explain(
      `${countOf(skipped.length, 'key')} got no new shares. If a new machine has recovered its shares from a backup, ` +
        'the copies on the lost machine still work. Say no only if you have replaced the shares in an earlier run.',
    );
    if (await dialog.confirm('Refresh all keys now?')) await refreshAll(machine, dialog);
  }
  await awaitNewBackups(machine, dialog);
  dialog.explain(
    `The lost shares of keys that ${machine.self} does not hold still work. For those, repeat this at another holder.`,
  );
}

async function addParty(machine: Machine, dialog: Dialog): Promise<void> {
  const cluster = machine.cluster();
  const name = await dialog.ask('Name of the new party', async (answer) => {
    if (checkedName(answer) === machine.options.self) throw wrongAnswer(`${answer} is this machine`);
    const isListed = partiesOf(cluster).includes(answer);
    if (isListed && !(await dialog.confirm(`${answer} is listed already. Go on adding it?`)))
      throw wrongAnswer('each party needs a name of its own');
    return answer;
  });
  const taken = cluster.parties.map(({ address }) => address);
  const nextText = partiesOf(cluster).includes(name)
    ? undefined
    : await clusterAfter(dialog, cluster, { add: name, address: await askAddress(dialog, name, taken) });
  await admit(machine, dialog, { names: [name], clusterText: nextText });
  if (!machine.isParty()) return;
  await dialog.retrying(async () => {
    const { people, consoles } = await machine.ask('approval-policy', {});
    if (people.length > 0 && !Object.hasOwn(consoles, name))
      await addConsole({ name }, machine.options, machine.context);
  });
  if (await dialog.confirm(`Give ${name} shares of all keys of ${machine.self}?`))
    await reshareAll(machine, dialog, { add: [name] });
}

/** Certifies the new machines. At a party, waits until they are connected and have the approval policy. */
async function admit(machine: Machine, dialog: Dialog, newcomers: Newcomers): Promise<void> {
  const { names } = newcomers;
  if (!machine.isParty()) {
    await certify(machine, dialog, newcomers);
    await handOutBundles(machine, dialog);
    return dialog.explain(
      'When all have installed their bundles, one party makes the same choice in `ecdsa-mpc setup`, for the shares.',
    );
  }
  const known = new Map<PartyName, LostMachine>();
  for (const name of names) known.set(name, await knownAbout(machine, name));
  await certify(machine, dialog, { ...newcomers, known });
  // Without a certificate here, another machine has signed the CSR, and has handed out the bundles.
  if (names.some((name) => certifiedKey(clusterParty(machine.cluster(), name))))
    await handOutBundles(machine, dialog);
  await awaitDaemon(machine, dialog);
  await awaitNewcomers(machine, dialog, names);
}

async function knownAbout(machine: Machine, name: PartyName): Promise<LostMachine> {
  const { consoles } = await machine.ask('approval-policy', {});
  const clients = await knownClientsOf(machine, name);
  return { console: consoles[name], clients: clients.length > 0 ? clients : undefined };
}

async function awaitNewcomers(machine: Machine, dialog: Dialog, names: readonly PartyName[]): Promise<void> {
  if (names.length > 0) showPolicyHash(machine, dialog);
  // A party that still accepts a stolen key would send its part of the new share to the thief.
  while (!(await dialog.confirm('Has every operator installed their bundle?')))
    dialog.explain('Wait for them: until then, a party may still accept the lost machine.');
  await dialog.waitFor(
    machine.awaiting((status) => {
      const { hash, otherAt } = status.approvalPolicy;
      const behind = names.filter((name) => hash !== undefined && otherAt.includes(name));
      return (
        awaitedPeers(status, names) ??
        (behind.length > 0 ? `${behind.join(', ')} to take the approval policy` : undefined)
      );
    }),
  );
}

type HolderFlags = Pick<Parameters<typeof reshare>[0], 'lost' | 'add' | 'remove'>;

async function reshareAll(machine: Machine, dialog: Dialog, flags: HolderFlags): Promise<void> {
  if ((await machine.ask('status', {})).keys.length === 0) return;
  await dialog.retrying(() => reshare({ ...machine.options, all: true, ...flags }, machine.context));
  await awaitNewBackups(machine, dialog);
}

async function awaitNewBackups(machine: Machine, dialog: Dialog): Promise<void> {
  await awaitBackups(machine, dialog);
  dialog.explain("All earlier backups are superseded. Copy every party's backup folder off site again.");
}

async function removeParty(machine: Machine, dialog: Dialog): Promise<void> {
  const name = await dialog.ask('Which party leaves', (answer) => oneOf(answer, othersOf(machine)));
  // This comes first, because it fails if too few parties would be left.
  const nextText = await clusterAfter(dialog, machine.cluster(), { remove: name });
  const next = parseCluster(nextText, machine.options.config, { withoutHosts: true });
  const needed = partiesOf(next).filter(
    (party) => !isSatisfied(next.policy, new Set(partiesOf(next).filter((other) => other !== party))),
  );
  if (needed.length > 0) warn(`afterwards, nobody can sign while ${needed.join(' or ')} is down`);
  if (machine.isParty()) await release(machine, dialog, name);
  else if (!(await dialog.confirm(`Has a party reshared all keys without ${name}?`)))
    throw wrongAnswer('nothing was changed', 'first choose "Remove a party" in `ecdsa-mpc setup` at a party');
  const { certPath } = clusterParty(machine.cluster(), name);
  // With its CSR, `certs sign certs/*.csr` would fail. With its certificate, a later party of that name
  // would get the old key.
  for (const file of [
    certPath,
    join(dirname(certPath), `${name}.csr`),
    join(machine.folder, `${name}.bundle`),
  ])
    if (exists(file)) removeFile(file);
  putInPlace(machine.options.config, nextText, PUBLIC);
  await handOutBundles(machine, dialog);
  if (!machine.isParty()) return;
  dialog.explain(`Stop the daemon of ${name} when all have installed their bundles.`);
  await awaitDaemon(machine, dialog);
}

/** Takes the party's shares, its payment ids and its console away from it. */
async function release(machine: Machine, dialog: Dialog, name: PartyName): Promise<void> {
  const { options, context } = machine;
  const isLost = !(await dialog.confirm(`Is the machine of ${name} still running, and trusted?`));
  if (!isLost)
    while (!(await dialog.confirm(`Are the payments that wait at ${name} finished or cancelled?`)))
      dialog.explain(`See them there with \`ecdsa-mpc payments --state waiting\`.`);
  await reshareAll(machine, dialog, { remove: [name], ...(isLost && { lost: [name] }) });
  await dialog.retrying(async () => {
    const { people, consoles } = await machine.ask('approval-policy', {});
    if (people.length > 0 && Object.hasOwn(consoles, name))
      await makeEdit({ edit: 'remove-party', name }, options, context);
  });
  await dialog.retrying(() => checkLeavers(machine, dialog, [name]));
}

async function handOutAgain(machine: Machine, dialog: Dialog): Promise<void> {
  await handOutBundles(machine, dialog);
  if (machine.isParty()) await awaitDaemon(machine, dialog);
}

export async function takeBundle(machine: Machine, dialog: Dialog): Promise<void> {
  await receiveBundle(machine, dialog);
  await applyFiles(machine, dialog);
  showPolicyHash(machine, dialog);
  noteNewCluster(machine, dialog);
}
