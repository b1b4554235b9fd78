/** The steps of `setup` that change only this party's settings. */
import { join } from 'node:path';
import { savedPem } from '../../../core/saved-pem.js';
import { quoted } from '../../../core/untrusted.js';
import { recipientFromPem } from '../../../mpc/backup/recipient.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { consoleOrigin } from '../../../signer/approvals/console/console-addresses.js';
import { checkConsole } from '../../../signer/approvals/console/own-console.js';
import { clusterParty, parseListenAddress, partiesOf } from '../../../signer/config/cluster.js';
import { type ConsoleAddress, defaultConsole } from '../../../signer/config/settings.js';
import { listenProblem } from '../../../signer/network/address-checks.js';
import { ownAddressProblem } from '../../../signer/network/own-address.js';
import { exists, PUBLIC, putInPlace, removeFile } from '../../../signer/storage/files/files.js';
import { ChatWebhook } from '../../endpoints/notifications/receiver.js';
import { planBackups, warnOfSameFileSystem, writeBackupSettings } from '../actions/backup-settings.js';
import { setup as setUpBackups } from '../actions/backup-setup.js';
import { planConsole, writeConsole } from '../actions/console-settings.js';
import { add as addNode } from '../actions/nodes.js';
import { connectWebhook } from '../actions/notifications.js';
import { warn } from '../backup-warnings.js';
import { isPacked, unpack } from '../pasted-text.js';
import { editSettings } from '../settings-file.js';
import { printLine } from '../ui.js';
import { type Dialog, type Input, wrongAnswer } from './dialog.js';
import type { Machine } from './machine.js';
import type { Suggestions } from './new-party.js';

/** Checks that the daemon will be able to listen on the address in `answer`. */
async function freeAddress(machine: Machine, answer: string): Promise<string> {
  const parsed = parseListenAddress(answer);
  if (parsed === undefined) throw wrongAnswer(`${quoted(answer)} is not HOST:PORT`);
  // A daemon that runs may hold the port itself.
  const problem = (await machine.status()) ? undefined : await listenProblem(parsed);
  if (problem !== undefined) throw wrongAnswer(`${parsed.address} ${problem}`);
  return parsed.address;
}

export async function chooseListen(machine: Machine, dialog: Dialog): Promise<void> {
  const { host, port } = clusterParty(machine.cluster(), machine.self);
  dialog.explain(
    `The daemon cannot simply listen on its address: ${await ownAddressProblem(machine.cluster(), machine.self)}. ` +
      'That is usual in a cloud, or behind NAT. Give an address of this machine, to which the traffic of the peers is forwarded.',
  );
  const usual = `${host.includes(':') ? '[::]' : '0.0.0.0'}:${port}`;
  const listen = await dialog.ask('Listen for peers on', (answer) => freeAddress(machine, answer), usual);
  editSettings(machine.settingsFile, (text) => setAt(text, ['listen'], listen));
}

export async function chooseConsole(
  machine: Machine,
  dialog: Dialog,
  suggestions: Suggestions,
): Promise<void> {
  const { self, options } = machine;
  const cluster = machine.cluster();
  const { host, port } = machine.settings().listen ?? clusterParty(cluster, self);
  const name = clusterParty(cluster, self).host;
  const usual = /[a-z]\.[a-z]+$/.test(name)
    ? `https://${name}:9443`
    : defaultConsole(partiesOf(cluster), self).origin;
  dialog.explain(
    "Approvers open this party's web console on their phones. All consoles need names under one domain of your own, " +
      'to which the passkeys are bound. An address on localhost works only through an SSH tunnel.',
  );
  const url = await dialog.ask(
    'URL of the console',
    (answer) => consoleOrigin(self, answer),
    suggestions.console ?? usual,
  );
  const tls = url.startsWith('https:') ? await askWebCertificate(machine, dialog, url) : {};
  const plan = (consoleListen: string): ConsoleAddress =>
    planConsole(url, { ...options, ...tls, consoleListen }, cluster);
  const planned = await dialog.ask(
    'The console listens on',
    async (answer) => {
      const chosen = plan(await freeAddress(machine, answer));
      if (chosen.port === port)
        throw wrongAnswer(`the peers use port ${port} of ${host}`, 'choose another port');
      return chosen;
    },
    planConsole(url, { ...options, ...tls }, cluster).address,
  );
  writeConsole(options, planned);
}

function askWebCertificate(
  { self }: Machine,
  dialog: Dialog,
  origin: string,
): Promise<{ consoleCert?: string; consoleKey?: string }> {
  const file = (path: string): string => {
    if (!exists(path))
      throw wrongAnswer(`${quoted(path, 200)} does not exist`, 'copy the file there, and answer again');
    return path;
  };
  dialog.explain('If an HTTPS proxy on this machine has the web certificate, type proxy.');
  return dialog.ask(
    'File with the web certificate and its chain',
    async (answer) => {
      if (answer === 'proxy') return {};
      const tls = { cert: file(answer), key: await dialog.ask('File with its key', file, 'web.key') };
      checkConsole(self, { origin, tls });
      return { consoleCert: tls.cert, consoleKey: tls.key };
    },
    'web.pem',
  );
}

export async function chooseRecoveryKey(machine: Machine, dialog: Dialog): Promise<void> {
  const { self, options, context } = machine;
  dialog.explain(
    'Backups are encrypted to a recovery key. If you have none, create it on an offline computer, which prints the text to paste. ' +
      'Keep the private key there. A bare Enter skips this step.',
  );
  printLine(`  ecdsa-mpc backup keygen --type p256 --out recovery-${self}`);
  const pasted = join(machine.folder, `pasted-recovery-${self}.pub.pem`);
  await dialog.paste('the public recovery key', async (input) => {
    if (input.text === '') return warn(`without backups, the keys are lost once too many machines are lost`);
    const pem = pastedRecoveryKey(input);
    if (pem !== undefined) putInPlace(pasted, pem, PUBLIC);
    try {
      const file = pem === undefined ? input.file! : pasted;
      const plan = await planBackups(file, options, machine.cluster(), self);
      await dialog.compare(
        'Recovery key',
        plan.recipient,
        'Has `backup keygen` printed the same?',
        'get the public key again from the computer that has the private one',
      );
      if (await machine.status()) return await setUpBackups(file, options, context);
      writeBackupSettings(plan, () => {});
      warnOfSameFileSystem(plan);
    } finally {
      if (pem !== undefined) removeFile(pasted);
    }
  });
}

/** Returns undefined for an ordinary file, which may be a list of trustees that names further files. */
function pastedRecoveryKey({ text, file }: Input): string | undefined {
  if (file !== undefined && !isPacked(text)) return undefined;
  if (text.includes('PRIVATE KEY'))
    throw wrongAnswer(
      'that is a private key, which must never be on this machine',
      'create a new recovery key, and paste the text that `backup keygen` prints',
    );
  const isPem = text.includes('BEGIN PUBLIC KEY');
  const pem = isPem ? savedPem(text) : unpack(text, 'recovery key')[0].content;
  recipientFromPem(pem);
  return pem;
}

export async function chooseNode({ options, context }: Machine, dialog: Dialog): Promise<void> {
  dialog.explain(
    "For payments, each party reads the chain through its own Ethereum node, yours or a provider's. A bare Enter skips this step.",
  );
  await dialog.askSecret('URL of the node', (url) =>
    url === '' ? undefined : addNode(url, options, context),
  );
}

export async function chooseChat({ options, context }: Machine, dialog: Dialog): Promise<void> {
  dialog.explain(
    'Create an incoming webhook in Slack, Mattermost, Teams, Google Chat or Discord. Requests for approval are posted there. ' +
      'A bare Enter skips this step.',
  );
  await dialog.askSecret('URL of the webhook', (url) =>
    url === '' ? undefined : connectWebhook(() => new ChatWebhook(url, 'the input'), options, context),
  );
}
