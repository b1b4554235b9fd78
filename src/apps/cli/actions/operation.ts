/**
 * The shared implementation of commands that only run one operation and report its result.
 *
 * This folder implements the commands, and `src/apps/cli/commands` declares their flags and help. A file here
 * is imported only when its command runs, which keeps start-up fast.
 */
import type { OperationName, ParamsOf } from '../../../signer/party/operations/table.js';
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printResult } from '../ui.js';

/**
 * Runs the operation as the party that `--self` names. On success, prints the message in `done`. With
 * `--json`, prints the operation's result instead.
 */
export async function perform<N extends OperationName>(
  operation: N,
  params: ParamsOf<N>,
  done: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const result = await runOperation(operation, params, { self, options, context, emit });
    if (result !== undefined) printResult(result, [done], options);
  });
}
