/** The two settings that `approvals setup` changes, so that nobody needs an editor. The rest of the file stays as it is. */

import { setAt } from '../../approvals/json-edits.js';
import { partiesOf } from '../../config/cluster.js';
import { SETTINGS_FILE, usualConsole } from '../../config/settings.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import { displayPath } from '../../storage/files/files.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { editSettings } from '../settings-file.js';
import { inStateFolder } from './approvals-drafts.js';

/** Sets one field of the settings. Returns the name of the file, for people. */
function writeSetting(options: SharedOptions, field: string, value: unknown): string {
  const { path } = readFiles(options, requireSelf(options)).settings;
  const file = path ?? inStateFolder(options, SETTINGS_FILE);
  editSettings(file, (text) => setAt(text, [field], value));
  return displayPath(file);
}

/** Throws `USAGE` unless the daemon serves a console. A daemon opens its endpoints only when it starts. */
export async function requireConsole(options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  if ((await askDaemon('offered-approvals', { peer: self }, options, context)).console !== undefined) return;
  const { cluster, settings } = readFiles(options, self);
  const { address } = usualConsole(partiesOf(cluster), self);
  const file = settings.console
    ? 'the settings'
    : writeSetting(options, 'console', { address, signIn: true });
  throw new MpcError('USAGE', `the daemon of ${self} serves no console where approvers could enrol`, {
    hint: `a console is in ${file} now: restart the daemon, and run this command again`,
  });
}

/** Has the daemon decide by its approval policy, now and after a restart. Throws `CONFIG` when that fails. */
export async function letPolicyDecide(options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const decides = async (): Promise<boolean> =>
    (await askDaemon('status', {}, options, context)).approval === 'policy';
  if (await decides()) return;
  let why = 'the daemon reads another settings file';
  try {
    writeSetting(options, 'approval', 'policy');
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
