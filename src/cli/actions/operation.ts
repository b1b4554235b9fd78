/** The action of a command that only runs an operation and reports its result. */
import type { OperationName, OrderOf } from '../../party/operations/table.js';
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';

/** Runs the operation as the party `--self`. Prints the line `done`, or with `--json` the result. */
export async function perform<N extends OperationName>(
  operation: N,
  order: OrderOf<N>,
  done: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const result = await runOperation(operation, order, { self, options, context, emit });
    if (result !== undefined) tellResult(result, [done], options);
  });
}
