/** The steps of `setup` for the addresses on which this party listens: for its peers, and for approvers. */
import { parseJson } from '../../../core/json-file.js';
import { quoted } from '../../../core/untrusted.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { consoleOrigin } from '../../../signer/approvals/console/console-addresses.js';
import { checkConsole, consoleMismatch } from '../../../signer/approvals/console/own-console.js';
import { clusterParty, parseListenAddress, partiesOf } from '../../../signer/config/cluster.js';
import { defaultConsole } from '../../../signer/config/settings.js';
import { listenProblem } from '../../../signer/network/address-checks.js';
import { formatAddress } from '../../../signer/network/listener.js';
import { ownAddressProblem } from '../../../signer/network/own-address.js';
import { displayPath, exists, readText } from '../../../signer/storage/files/files.js';
import { changeConsole, planConsole } from '../actions/console-settings.js';
import { editSettings } from '../settings-file.js';
import { printLine } from '../ui.js';
import { type Dialog, wrongAnswer } from './dialog.js';
import { done, type Finding, open } from './finding.js';
import type { Machine } from './machine.js';
import { note, notesOf } from './notes.js';

/** Who connects to each address of the daemon, in the words of an error. */
const USERS = { listen: 'the peers use', console: 'the console uses', api: 'the API uses' } as const;
type Listener = keyof typeof USERS;

/** Checks that the daemon will be able to open `listener` on the address in `answer`. */
export async function freeAddress(machine: Machine, listener: Listener, answer: string): Promise<string> {
  const parsed = parseListenAddress(answer);
  if (parsed === undefined) throw wrongAnswer(`${quoted(answer)} is not HOST:PORT`);
  const { listen = clusterParty(machine.cluster(), machine.self), console, api } = machine.settings();
  const present = { listen, console, api };
  const other = (Object.keys(USERS) as Listener[]).find(
    (each) => each !== listener && present[each]?.port === parsed.port,
  );
  if (other !== undefined) throw wrongAnswer(`${USERS[other]} port ${parsed.port}`, 'choose another port');
  const status = await machine.status();
  const used =
    listener === 'listen' && status ? parseListenAddress(status.listen ?? status.address) : present[listener];
  // A daemon that runs holds the port itself.
  const problem = await listenProblem(status && used?.port === parsed.port ? { ...parsed, port: 0 } : parsed);
  if (problem !== undefined) throw wrongAnswer(`${parsed.address} ${problem}`);
  return parsed.address;
}

/** Says why the peers could not reach this party's daemon, as far as this machine can tell. */
async function whyUnreachable(machine: Machine): Promise<string | undefined> {
  const { listen } = machine.settings();
  if (listen === undefined) return await ownAddressProblem(machine.cluster(), machine.self);
  // The port is not tried, because a daemon that is starting may hold it.
  const problem = await listenProblem({ ...listen, port: 0 });
  return problem && `the setting listen, ${listen.address}, ${problem}`;
}

export async function listenFinding(machine: Machine): Promise<Finding> {
  const problem = await whyUnreachable(machine);
  if (problem !== undefined)
    return { done: false, text: problem, command: `set "listen" in ${displayPath(machine.settingsFile)}` };
  const { listen } = machine.settings();
  const { address } = clusterParty(machine.cluster(), machine.self);
  return done(`${address}${listen ? `, listening on ${listen.address}` : ''}`);
}

export async function chooseListen(machine: Machine, dialog: Dialog): Promise<void> {
  const { host, port } = clusterParty(machine.cluster(), machine.self);
  const problem = await whyUnreachable(machine);
  if (problem !== undefined)
    dialog.explain(
      `The daemon cannot simply listen on its address: ${problem}. That is usual in a cloud, or behind NAT.`,
    );
  dialog.explain('Give an address of this machine, to which the traffic of the peers is forwarded.');
  const anyHost = host.includes(':') ? '::' : '0.0.0.0';
  const usual = formatAddress({
    host: problem ? anyHost : (machine.settings().listen?.host ?? anyHost),
    port,
  });
  const listen = await dialog.ask(
    'Listen for peers on',
    (answer) => freeAddress(machine, 'listen', answer),
    usual,
  );
  editSettings(machine.settingsFile, (text) => setAt(text, ['listen'], listen));
}

/** Asks where to listen if this party's address has changed from `before`, and the settings do not fit. */
export async function followOwnAddress(machine: Machine, dialog: Dialog, before: string): Promise<void> {
  const { address, port } = clusterParty(machine.cluster(), machine.self);
  if (address === before) return;
  const { listen } = machine.settings();
  const isLeftBehind =
    listen !== undefined && listen.port !== port && parseListenAddress(before)?.port !== port;
  if (isLeftBehind || (await whyUnreachable(machine)) !== undefined) await chooseListen(machine, dialog);
}

/** A party that has its certificate has decided on its console, even if it has kept the default. */
export function consoleFinding(machine: Machine, isCertified: boolean): Finding {
  const settings = machine.settings();
  const policy = machine.policy();
  const command = 'console setup URL --console-cert web.pem --console-key web.key';
  const mismatch = policy?.people.size ? consoleMismatch(settings, machine.self, policy) : undefined;
  if (mismatch !== undefined) return open(mismatch.message, command);
  if (!isCertified && !hasChosenConsole(machine)) return open('no address for approvers yet', command);
  if (settings.console !== undefined) checkConsole(machine.self, settings.console);
  return done(settings.console?.origin ?? 'none');
}

/** `init` gives every party a console on localhost. Only a chosen one has its `origin` written out. */
function hasChosenConsole({ settingsFile }: Machine): boolean {
  const json = parseJson(readText(settingsFile), settingsFile) as { console?: { origin?: string } };
  return json.console?.origin !== undefined;
}

function usualOrigin(machine: Machine): string {
  const { self } = machine;
  const cluster = machine.cluster();
  const { host } = clusterParty(cluster, self);
  const policy = machine.policy();
  const expected = policy?.people.size ? policy.consoles.get(self) : notesOf(machine).console;
  if (expected !== undefined) return expected;
  if (hasChosenConsole(machine)) return machine.settings().console!.origin;
  return /[a-z]\.[a-z]+$/.test(host)
    ? `https://${host}:9443`
    : defaultConsole(partiesOf(cluster), self).origin;
}

export async function chooseConsole(
  machine: Machine,
  dialog: Dialog,
  usual = usualOrigin(machine),
): Promise<void> {
  const { self, options } = machine;
  const cluster = machine.cluster();
  dialog.explain(
    "Approvers open this party's web console on their phones. All consoles need names under one domain of your own, " +
      'to which the passkeys are bound. An address on localhost works only through an SSH tunnel.',
  );
  const url = await dialog.ask('URL of the console', (answer) => consoleOrigin(self, answer), usual);
  const tls = url.startsWith('https:') ? await askWebCertificate(machine, dialog, url) : {};
  const former = await dialog.ask(
    'The console listens on',
    async (answer) => {
      const consoleListen = await freeAddress(machine, 'console', answer);
      return changeConsole(options, planConsole(url, { ...options, ...tls, consoleListen }, cluster));
    },
    planConsole(url, { ...options, ...tls }, cluster).address,
  );
  note(machine, { console: undefined });
  if (former === undefined) return;
  dialog.explain(
    `The approval policy names ${former.origin}, which keeps working. To move there, have these two changes approved. ` +
      'If the domain changes, all consoles must move, and the approvers enrol again: see docs/deploy/console.md.',
  );
  printLine(`  ecdsa-mpc approvals move-consoles ${self}=${url}`);
  printLine('  ecdsa-mpc approvals move-consoles --finish');
}

function askWebCertificate(
  machine: Machine,
  dialog: Dialog,
  origin: string,
): Promise<{ consoleCert?: string; consoleKey?: string }> {
  const { cert = 'web.pem', key = 'web.key' } = machine.settings().console?.tls ?? {};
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
      const tls = { cert: file(answer), key: await dialog.ask('File with its key', file, key) };
      checkConsole(machine.self, { origin, tls });
      return { consoleCert: tls.cert, consoleKey: tls.key };
    },
    cert,
  );
}
