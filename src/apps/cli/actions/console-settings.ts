/**
 * Validates and writes the console settings, for `ecdsa-mpc console setup` and for the console flags of
 * `init`.
 */
import { resolve } from 'node:path';
import { MpcError } from '../../../core/errors.js';
import { removeAt, setAt } from '../../../policy/authoring/json-edits.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import { APPROVALS_FILE } from '../../../policy/policy.js';
import { consoleOrigin } from '../../../signer/approvals/console/console-addresses.js';
import { checkConsole, consoleAt } from '../../../signer/approvals/console/own-console.js';
import { readPolicyText } from '../../../signer/approvals/policy-text.js';
import { type ClusterConfig, partiesOf } from '../../../signer/config/cluster.js';
import { consoleSchema } from '../../../signer/config/endpoint-settings.js';
import { type ConsoleAddress, defaultConsole, SETTINGS_FILE } from '../../../signer/config/settings.js';
import { exists } from '../../../signer/storage/files/files.js';
import type { SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { editSettings } from '../settings-file.js';
import { printJson, printLine } from '../ui.js';
import { inStateFolder } from './approvals-drafts.js';

export interface ConsoleOptions extends SharedOptions {
  readonly consoleCert?: string;
  readonly consoleKey?: string;
  readonly consoleListen?: string;
}

/**
 * Returns the console settings that the flags describe, without writing anything. Throws `USAGE`, `CONFIG` or
 * `FILE` if a console with these settings could not work.
 */
export function planConsole(
  url: string | undefined,
  options: ConsoleOptions,
  cluster: ClusterConfig,
): ConsoleAddress {
  const self = requireSelf(options);
  const { consoleCert: cert, consoleKey: key, consoleListen } = options;
  const usual = defaultConsole(partiesOf(cluster), self);
  const origin = url === undefined ? undefined : consoleOrigin(self, url);
  const { protocol, hostname, port } = new URL(origin ?? usual.origin);
  // `direct` is the listening address if browsers connect to the daemon without an HTTPS proxy in between.
  const direct = `${hostname === 'localhost' ? '127.0.0.1' : '0.0.0.0'}:${port || (cert ? 443 : 80)}`;
  const address = consoleListen ?? (cert || protocol === 'http:' ? direct : usual.address);
  const { data, error } = consoleSchema(resolve()).safeParse({ address, origin, cert, key, signIn: true });
  if (error !== undefined)
    throw new MpcError('USAGE', `the console at ${JSON.stringify(address)} ${error.issues[0]!.message}`, {
      hint: 'check --console-cert, --console-key and --console-listen',
    });
  checkConsole(self, data);
  if (data.port < 1024)
    process.stderr.write(
      `warning: port ${data.port} needs a privilege that the systemd unit does not grant: use one such as 9443\n`,
    );
  return data;
}

const fieldsOf = ({ address, origin, signIn, tls }: ConsoleAddress): object => ({
  address,
  origin,
  signIn,
  ...tls,
});

export function writeConsole(options: SharedOptions, planned: ConsoleAddress, former?: ConsoleAddress): void {
  editSettings(options.settings ?? inStateFolder(options, SETTINGS_FILE), (before) => {
    const text = setAt(before, ['console'], fieldsOf(planned));
    const both = setAt(text, ['formerConsole'], former ? fieldsOf(former) : {});
    return former ? both : removeAt(both, ['formerConsole']);
  });
  if (options.json) return;
  const proxy = planned.origin.startsWith('https:') && !planned.tls ? ' for your HTTPS proxy' : '';
  printLine(`the console will be at ${planned.origin}, listening on ${planned.address}${proxy}`);
}

/** Writes the settings of the console, and returns the former console if approvers still need it. */
export function changeConsole(options: SharedOptions, planned: ConsoleAddress): ConsoleAddress | undefined {
  const self = requireSelf(options);
  const { settings } = readFiles(options, self);
  const file = inStateFolder(options, APPROVALS_FILE);
  const policy = exists(file) ? parseAcceptedPolicy(readPolicyText(file), file) : undefined;
  // Approvers may still use the console's old URL, which is in the approval policy. If the URL changes, keep
  // the old one as the setting `formerConsole`, so that the daemon serves both.
  const inUse = policy?.people.size ? consoleAt(settings, self, policy) : undefined;
  const former = inUse?.origin === planned.origin ? undefined : inUse;
  if (former?.port === planned.port)
    throw new MpcError('USAGE', `approvers still need port ${former.port} for ${former.origin}`, {
      hint: 'choose another port in the URL, or with --console-listen',
    });
  writeConsole(options, planned, former);
  return former;
}

export function setup(url: string | undefined, options: ConsoleOptions): void {
  const self = requireSelf(options);
  const planned = planConsole(url, options, readFiles(options, self).cluster);
  const former = changeConsole(options, planned);
  const event = { event: 'console-setup', party: self, origin: planned.origin, former: former?.origin };
  if (options.json) printJson(event);
  else
    printLine(
      `${former ? `${former.origin} keeps working until \`approvals move-consoles --finish\`; ` : ''}restart the daemon now`,
    );
}
