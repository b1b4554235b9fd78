/** `ecdsa-mpc setup`: leads the operator through the open steps of the checklist, or through a change. */
import { MpcError } from '../../../core/errors.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { certifyFounders } from './authority.js';
import { requestCertificate } from './bundles.js';
import { type Change, changesAt, completeKeys } from './changes.js';
import {
  checklistOf,
  type Item,
  printChecklist,
  STEPS,
  type StepName,
  TITLES,
  uncertified,
} from './checklist.js';
import { awaitBackups, awaitDaemon, awaitPeers, enrolApprovers, reloadDaemon } from './cluster-steps.js';
import { Dialog } from './dialog.js';
import { chooseChat, chooseConsole, chooseListen, chooseNode, chooseRecoveryKey } from './local-steps.js';
import { Machine } from './machine.js';
import { newParty, type Suggestions } from './new-party.js';
import { fillSafe, printNextSteps } from './safe.js';

const ACTIONS = {
  party: newParty,
  listen: chooseListen,
  console: chooseConsole,
  recovery: chooseRecoveryKey,
  certificate: (machine, dialog) =>
    (machine.hasCaKey() ? certifyFounders : requestCertificate)(machine, dialog),
  daemon: awaitDaemon,
  node: chooseNode,
  chat: chooseChat,
  peers: awaitPeers,
  approvers: enrolApprovers,
  key: completeKeys,
  backups: awaitBackups,
} satisfies Record<StepName, (machine: Machine, dialog: Dialog, suggestions: Suggestions) => Promise<void>>;

export async function setup(options: SharedOptions, context: CommandContext): Promise<void> {
  if (options.self === undefined && options.selfDoubt !== undefined) throw options.selfDoubt;
  const machine = new Machine(options, context);
  const items = await checklistOf(machine);
  if (options.json || !process.stdin.isTTY || !process.stdout.isTTY) return report(options, items);
  const dialog = new Dialog(context.signal);
  let action: Change = completeSteps;
  try {
    printChecklist(items);
    if (await isInService(machine)) action = await chooseAction(machine, dialog, items);
    await action(machine, dialog);
    if (action !== completeSteps)
      dialog.explain(
        `Put the Cluster fingerprint ${machine.clusterHash()} into your safe, in place of the earlier one.`,
      );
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

function chooseAction(machine: Machine, dialog: Dialog, items: readonly Item[]): Promise<Change> {
  const isComplete = items.every(({ done }) => done);
  const first = isComplete ? 'Show what belongs in the safe' : 'Go on with the open steps';
  dialog.heading('What do you want to do?');
  return dialog.choose([[first, completeSteps], ...changesAt(machine)], '1');
}

async function completeSteps(machine: Machine, dialog: Dialog): Promise<void> {
  const suggestions: Suggestions = {};
  // An earlier run may have ended after it changed the settings, and before it told the daemon.
  await reloadDaemon(machine);
  for (const [at, step] of STEPS.entries()) {
    await dialog.retrying(async () => {
      const items = await checklistOf(machine);
      if (items[at]!.done) return;
      dialog.heading(`${TITLES[step]} (step ${at + 1} of ${STEPS.length})`);
      // From here on, the operator depends on the others.
      if (step === 'certificate') printChecklist(items);
      await ACTIONS[step](machine, dialog, suggestions);
    });
    if (!machine.isParty()) return await actAsCa(machine, dialog);
  }
  dialog.heading('Checklist');
  printChecklist(await checklistOf(machine));
  await printNextSteps(machine, dialog);
  await fillSafe(machine, dialog);
}

async function actAsCa(machine: Machine, dialog: Dialog): Promise<void> {
  const isFounding = uncertified(machine.cluster()).length > 0;
  await (isFounding ? certifyFounders : await dialog.choose(changesAt(machine)))(machine, dialog);
  dialog.explain("This folder has the CA's key. Keep it offline, with a copy in a second place.");
}
