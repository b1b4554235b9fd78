/** The subcommands of `ecdsa-mpc keys` that change a key or erase a share. */

import { MpcError } from '../../../core/errors.js';
import type { MessageTypeName } from '../../../policy/content/content.js';
import { askDaemon } from '../daemon.js';
import { withDaemonOrStore } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { printJson, printLine } from '../ui.js';
import { withSelf } from '../with-self.js';
import { perform } from './operation.js';

interface AttributesOptions extends SharedOptions {
  readonly name?: string;
  readonly kinds?: readonly MessageTypeName[];
}

interface DeleteOptions extends SharedOptions {
  readonly days?: number;
}

export async function changeAttributes(
  key: string,
  options: AttributesOptions,
  context: CommandContext,
): Promise<void> {
  const { name, kinds } = options;
  if (name === undefined && kinds === undefined)
    throw new MpcError('USAGE', 'keys terms has nothing to change', { hint: 'give --name or --kinds' });
  await perform(
    'terms',
    { key, name, kinds: kinds && [...kinds] },
    '✓ Key attributes changed',
    options,
    context,
  );
}

export async function deleteKey(key: string, options: DeleteOptions, context: CommandContext): Promise<void> {
  const done = `✓ To be deleted: \`ecdsa-mpc keys\` shows the date, and \`ecdsa-mpc keys enable ${key}\` cancels the deletion`;
  await perform('delete', { key, days: options.days }, withSelf(done, options.self), options, context);
}

export async function forget(key: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const forgotten = await askDaemon('forget', { key }, options, context);
  if (options.json) printJson(forgotten);
  else
    printLine(`✓ Forgotten: others hold the key ${forgotten.keyId} now, and this party has erased its share`);
}

export async function erase(key: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const erased = await withDaemonOrStore({ self, options, context, tellsDue: false }, (party) =>
    party.run('erase', { key }),
  );
  if (options.json) printJson(erased);
  else printLine(`✓ Erased: this party has no share of the key ${erased.keyId} any more`);
}
