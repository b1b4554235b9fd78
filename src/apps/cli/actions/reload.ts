/** `ecdsa-mpc reload`: makes the running daemon reload its configuration. */
import { runCommand } from '../../endpoints/control/client.js';
import { warn } from '../backup-warnings.js';
import { whenDaemonIsUp } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { printJson, printLine } from '../ui.js';

export async function reload(options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const result = await whenDaemonIsUp({ self, options, context }, (socket) =>
    runCommand({ socket, signal: context.signal }, 'reload', {}),
  );
  if (options.json) return printJson(result);
  result.warnings?.forEach(warn);
  printLine(`✓ The daemon of ${self} has reloaded its configuration`);
}
