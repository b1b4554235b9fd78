/** The step of `setup` that has the daemon started, or restarted after a change of its files. */
import { fileURLToPath } from 'node:url';
import { MpcError } from '../../../core/errors.js';
import type { Status } from '../../../signer/api/schemas.js';
import { clusterParty } from '../../../signer/config/cluster.js';
import { listenProblem } from '../../../signer/network/address-checks.js';
import { displayPath } from '../../../signer/storage/files/files.js';
import { warn } from '../backup-warnings.js';
import { printLine } from '../ui.js';
import type { Dialog } from './dialog.js';
import { done, type Finding, open } from './finding.js';
import type { Machine } from './machine.js';

const SERVICE_SCRIPT = fileURLToPath(new URL('../../../../scripts/service.sh', import.meta.url));

const whyRestart = async (machine: Machine): Promise<string | undefined> =>
  (await machine.ask('restart-needed', {})).reason;

export async function daemonFinding(machine: Machine, status: Status | undefined): Promise<Finding> {
  if (status === undefined)
    return open('not running', `serve --passphrase-file ${displayPath(machine.options.passphraseFile!)}`);
  const reason = await whyRestart(machine);
  if (reason !== undefined)
    return { done: false, text: `needs a restart: ${reason}`, command: restartCommand(machine) };
  const { clusterHash = machine.clusterHash() } = status;
  return clusterHash === machine.clusterHash()
    ? done('running')
    : open('uses an earlier cluster file', 'reload');
}

const restartCommand = ({ self }: Machine): string => `sudo systemctl restart ecdsa-mpc@${self}`;

export async function awaitDaemon(machine: Machine, dialog: Dialog): Promise<void> {
  if (await machine.status()) return await applyFiles(machine, dialog);
  const { self } = machine;
  const passphrase = displayPath(machine.options.passphraseFile!);
  const { listen = clusterParty(machine.cluster(), self), console, api } = machine.settings();
  for (const each of [listen, console, api]) {
    const problem = each && (await listenProblem(each));
    if (problem)
      warn(`${each.address} ${problem}; to correct it, press Ctrl-C, and run \`ecdsa-mpc setup\` again`);
  }
  dialog.explain(
    `Copy the content of the file ${passphrase} into a password manager. Then start the daemon in a second terminal, from your own account:`,
  );
  printLine(`  sudo bash ${SERVICE_SCRIPT} ${self}`);
  dialog.explain('Without systemd, run in this folder:');
  printLine(`  ecdsa-mpc serve --passphrase-file ${passphrase}`);
  await dialog.waitFor(machine.awaiting(() => undefined));
}

/** Makes a running daemon use the present files, by a reload, or by having the operator restart it. */
export async function applyFiles(machine: Machine, dialog: Dialog): Promise<void> {
  const before = await machine.status();
  if (before === undefined) return;
  if ((await whyRestart(machine)) === undefined) return void (await machine.ask('reload', {}));
  dialog.explain('Restart the daemon in a second terminal, so that it uses the changed files:');
  printLine(`  ${restartCommand(machine)}`);
  await dialog.waitFor(machine.awaiting(({ since }) => (since === before.since ? 'the restart' : undefined)));
}

/** Reloads a running daemon, unless it needs a restart, which the step for the daemon asks for. */
export async function reloadDaemon(machine: Machine): Promise<void> {
  if ((await machine.status()) === undefined) return;
  try {
    if ((await whyRestart(machine)) === undefined) await machine.ask('reload', {});
  } catch (error) {
    if (!(error instanceof MpcError && error.code !== 'INTERRUPTED')) throw error;
    warn(`the daemon has not taken its changed files: ${error.message}`);
  }
}
