/** `ecdsa-mpc setup`: leads the operator through the open steps of the checklist, or through a change. */
import { MpcError } from '../../../core/errors.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printFolded, printJson, printLine } from '../ui.js';
import { chooseApplications } from './applications.js';
import { certifyFounders } from './authority.js';
import { requestCertificate } from './bundles.js';
import { CORRECT_ADDRESS, changesAt, INSTALL_BUNDLE } from './changes.js';
import { chooseChat } from './chat.js';
import {
  checklistOf,
  findingOf,
  type Item,
  isCertified,
  printChecklist,
  STEPS,
  type StepName,
  titleOf,
  uncertified,
} from './checklist.js';
import { awaitBackups, enrolApprovers } from './cluster-steps.js';
import { awaitDaemon, reloadDaemon } from './daemon.js';
import { Dialog } from './dialog.js';
import { chooseConsole, chooseListen } from './listeners.js';
import { type Change, Machine } from './machine.js';
import { newParty } from './new-party.js';
import { chooseNode } from './nodes.js';
import { awaitPeers } from './peers.js';
import { chooseRecoveryKey } from './recovery-key.js';
import { removePrivateKeys } from './restore.js';
import { fillSafe, printNextSteps } from './safe.js';
import { completeKeys } from './shares.js';

const ACTIONS: Readonly<Record<StepName, Change>> = {
  party: newParty,
  listen: chooseListen,
  console: async (machine, dialog) => {
    await chooseConsole(machine, dialog);
    await reloadDaemon(machine);
  },
  recovery: chooseRecoveryKey,
  certificate: (machine, dialog) =>
    (machine.hasCaKey() ? certifyFounders : requestCertificate)(machine, dialog),
  daemon: awaitDaemon,
  chat: chooseChat,
  peers: awaitPeers,
  approvers: enrolApprovers,
  node: chooseNode,
  key: completeKeys,
  backups: async (machine, dialog) => {
    await awaitBackups(machine, dialog);
    await removePrivateKeys(machine, dialog);
  },
  applications: chooseApplications,
};

export async function setup(options: SharedOptions, context: CommandContext): Promise<void> {
  if (options.self === undefined && options.selfDoubt !== undefined) throw options.selfDoubt;
  const machine = new Machine(options, context);
  const items = await checklistOf(machine);
  if (options.json || !process.stdin.isTTY || !process.stdout.isTTY) return report(options, items);
  const dialog = new Dialog(context.signal);
  let action: Change = completeSteps;
  try {
    printChecklist(items);
    if (machine.isParty()) action = await chooseAction(machine, dialog, items);
    await action(machine, dialog);
  } catch (cause) {
    if (!(cause instanceof MpcError && cause.code === 'INTERRUPTED')) throw cause;
    const hint = `to go on, run \`ecdsa-mpc setup\` again${action === completeSteps ? '' : ', and make the same choice'}`;
    throw new MpcError(cause.code, cause.message, { hint, cause });
  }
}

function report({ json, self }: SharedOptions, steps: readonly Item[]): void {
  const next = steps.find(({ done }) => !done)?.command;
  if (json) printJson({ event: 'setup', party: self, steps, next });
  else {
    printChecklist(steps);
    printLine(next === undefined ? 'All steps are done.' : `next: ${next}`);
    if (next !== undefined) printLine('On a terminal, `ecdsa-mpc setup` leads through the open steps.');
  }
}

/** A party in service may lack a node or a peer. That must not keep its operator from making a change. */
async function isInService(machine: Machine): Promise<boolean> {
  const status = await machine.status();
  if (status === undefined) return false;
  return status.keys.length > 0 || (await machine.ask('approval-policy', {})).people.length > 0;
}

async function chooseAction(machine: Machine, dialog: Dialog, items: readonly Item[]): Promise<Change> {
  const isComplete = items.every(({ done }) => done);
  const first = isComplete ? 'Show what belongs in the safe' : 'Go on with the open steps';
  const changes = (await isInService(machine)) ? changesAt(machine) : earlyChanges(machine);
  dialog.heading('What do you want to do?');
  return await dialog.choose([[first, completeSteps], ...changes], '1');
}

/** The changes that may be needed before the daemon can connect to its peers. The open steps follow them. */
function earlyChanges(machine: Machine): (readonly [string, Change])[] {
  const changes = [CORRECT_ADDRESS, ...(isCertified(machine, undefined) ? [INSTALL_BUNDLE] : [])];
  return changes.map(([text, change]) => [
    text,
    async (_machine, dialog) => {
      await change(machine, dialog);
      await completeSteps(machine, dialog);
    },
  ]);
}

async function completeSteps(machine: Machine, dialog: Dialog): Promise<void> {
  // A party in service has decided on the optional steps, and finds them in the menu.
  const offersUnused = !(await isInService(machine));
  const isResumed = machine.hasCluster();
  // An earlier run may have ended after it changed the settings, and before it told the daemon.
  await reloadDaemon(machine);
  const complete = (step: StepName): Promise<void> =>
    dialog.retrying(async () => {
      const { done, unused, text } = await findingOf(machine, step, await machine.status());
      if (done && !(unused && offersUnused)) return;
      dialog.heading(`${titleOf(step)} (step ${STEPS.indexOf(step) + 1} of ${STEPS.length})`);
      // From here on, the operator depends on the others.
      if (step === 'certificate') printChecklist(await checklistOf(machine));
      else if (machine.isParty()) printFolded(`(${text})`);
      await ACTIONS[step](machine, dialog);
    });
  for (const step of STEPS) {
    await complete(step);
    if (!machine.isParty()) return await actAsCa(machine, dialog, isResumed);
    // Only the peers can tell whether one of them has the same recovery key.
    if (step === 'peers') await complete('recovery');
  }
  dialog.heading('Checklist');
  printChecklist(await checklistOf(machine));
  await printNextSteps(machine, dialog);
  await fillSafe(machine, dialog);
}

async function actAsCa(machine: Machine, dialog: Dialog, isResumed: boolean): Promise<void> {
  const isFounding = uncertified(machine.cluster()).length > 0;
  if (isFounding && isResumed) {
    const choices = [['Go on with the certificates', undefined], CORRECT_ADDRESS] as const;
    await (await dialog.choose<Change | undefined>(choices, '1'))?.(machine, dialog);
  }
  await (isFounding ? certifyFounders : await dialog.choose(changesAt(machine)))(machine, dialog);
  dialog.explain("This folder has the CA's key. Keep it offline, with a copy in a second place.");
}
