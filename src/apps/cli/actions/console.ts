/** `ecdsa-mpc console`: prints a sign-in link for the console of this party's daemon. */
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

export async function link(
  options: SharedOptions & { readonly invite?: string },
  context: CommandContext,
): Promise<void> {
  const opened = await askDaemon('console', { person: options.invite }, options, context);
  if (options.json) printJson(opened);
  else printLine(opened.link);
}
