/**
 * Checks and changes this party's settings for `approvals setup`: the address of the console, and the setting
 * `approval`.
 */

import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { checkConsole, consoleAt, consoleMismatch } from '../../../signer/approvals/console/own-console.js';
import { loadCluster, partiesOf } from '../../../signer/config/cluster.js';
import { SETTINGS_FILE } from '../../../signer/config/settings.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { editSettings } from '../settings-file.js';
import { inStateFolder } from './approvals-drafts.js';

/**
 * Returns the console URLs that this party and its connected peers report, by party name. The URL is
 * undefined for a party that has no working console.
 */
export async function reportedConsoles(
  options: SharedOptions,
  context: CommandContext,
): Promise<ReadonlyMap<PartyName, string | undefined>> {
  const { party, links } = await askDaemon('status', {}, options, context);
  const consoles = new Map<PartyName, string | undefined>();
  // A peer sends its software version and its console URL in the same message. So if the version is known,
  // the peer has already reported its console.
  for (const peer of partiesOf(loadCluster(options.config)))
    if (peer === party || links.some((link) => link.peer === peer && link.version !== undefined))
      consoles.set(peer, (await askDaemon('offered-approvals', { peer }, options, context)).console);
  return consoles;
}

/**
 * Throws unless passkeys can work at this party's console. If `policy` is given, the console must also have
 * the address that the policy names. Checks nothing if the policy names no console for this party.
 */
export async function requireConsole(
  options: SharedOptions,
  context: CommandContext,
  policy?: ApprovalPolicy,
): Promise<void> {
  const self = requireSelf(options);
  if (policy?.consoles.has(self) === false) return;
  const { settings } = readFiles(options, self);
  const served = (await askDaemon('offered-approvals', { peer: self }, options, context)).console;
  // The daemon may use another settings file than this command. So if `settings` has no console, accept the
  // one that the daemon serves, unless the policy names another address.
  if (!settings.console && served !== undefined && served === (policy?.consoles.get(self) ?? served)) return;
  const mismatch = consoleMismatch(settings, self, policy);
  if (mismatch !== undefined) throw mismatch;
  const own = consoleAt(settings, self, policy) ?? settings.console;
  if (own !== undefined) checkConsole(self, own);
  if (
    own === undefined ||
    served === undefined ||
    ![own.origin, policy?.next?.consoles.get(self)].includes(served)
  )
    throw new MpcError(
      'USAGE',
      `the daemon of ${self} serves no console${own ? ` at ${own.origin} yet` : ''}`,
      {
        hint: `${own ? '' : 'run `ecdsa-mpc console setup URL`, '}restart the daemon, and run this command again`,
      },
    );
  if (policy && !own.signIn && policy.rpId !== 'localhost')
    process.stderr.write(`warning: approvers cannot sign in at ${own.origin}: set console.signIn to true\n`);
}

/**
 * Sets `"approval": "policy"` in the settings file, and reloads the daemon. The approval policy then decides
 * on requests, both now and after a restart. Throws `CONFIG` if this fails.
 */
export async function letPolicyDecide(options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const decides = async (): Promise<boolean> =>
    (await askDaemon('status', {}, options, context)).approval === 'policy';
  if (await decides()) return;
  let why = 'the daemon reads another settings file';
  try {
    const file = readFiles(options, self).settings.path ?? inStateFolder(options, SETTINGS_FILE);
    editSettings(file, (text) => setAt(text, ['approval'], 'policy'));
    await askDaemon('reload', {}, options, context);
    if (await decides()) return;
  } catch (error) {
    why = asMpcError(error).message;
  }
  throw new MpcError(
    'CONFIG',
    `the approval policy is installed at ${self}, and does not decide yet: ${why}`,
    {
      hint: 'write "approval": "policy" into the settings of the daemon, and reload it',
    },
  );
}
