/** `ecdsa-mpc refresh`: new shares of a stored key, under the same public key. */
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';
import { backupLines, backupOf, type NewShareOptions } from './backup-place.js';

interface RefreshCommandOptions extends SharedOptions, NewShareOptions {
  readonly key?: string;
}

export async function refresh(options: RefreshCommandOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const order = { key: options.key, backup: backupOf(options) };
    const result = await runOperation('refresh', order, { self, options, context, emit });
    if (result !== undefined) tellResult(result, backupLines(result, options), options);
  });
}
