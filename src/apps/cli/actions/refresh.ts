/** `ecdsa-mpc refresh`: replaces the shares of a stored key with new ones. The public key stays the same. */
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printResult } from '../ui.js';
import { backupLines, backupOf } from './backup-destination.js';
import { type BatchOperationOptions, isForAll, performBatchOperation } from './batch-operation.js';

export async function refresh(options: BatchOperationOptions, context: CommandContext): Promise<void> {
  if (isForAll(options)) return await performBatchOperation('refresh-all', () => ({}), options, context);
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const params = { key: options.key, backup: backupOf(options) };
    const result = await runOperation('refresh', params, { self, options, context, emit });
    if (result !== undefined) printResult(result, backupLines(result, options), options);
  });
}
