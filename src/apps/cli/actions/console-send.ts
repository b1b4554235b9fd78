/** `ecdsa-mpc console allow-send`: chooses the keys from which approvers can send at this console. */

import { asMpcError, MpcError } from '../../../core/errors.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { isKeyName } from '../../../policy/key-attributes.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { readFiles } from '../party-files.js';
import { editSettings } from '../settings-file.js';
import { printJson, printLine } from '../ui.js';

type SendOptions = SharedOptions & { readonly off?: boolean };

export async function allowSend(
  key: string | undefined,
  options: SendOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const { path, console: served, consoleSend = [] } = readFiles(options, self).settings;
  if (path === undefined || served === undefined)
    throw new MpcError('USAGE', `the settings of ${self} have no console`, {
      hint: 'run `ecdsa-mpc console setup`; if the daemon reads another settings file, name it with --settings',
    });
  if (key === undefined && options.off)
    throw new MpcError('USAGE', '--off needs a key', { hint: 'run: ecdsa-mpc console allow-send KEY --off' });
  const keys = key === undefined ? consoleSend : await changed(consoleSend, key, options, context);
  if (key !== undefined) {
    const undo = editSettings(path, (text) => setAt(text, ['consoleSend'], keys));
    await askDaemon('reload', {}, options, context).catch((error: unknown) => {
      undo();
      throw error;
    });
  }
  if (options.json) return printJson({ event: 'console-send', party: self, keys });
  if (keys.length === 0) return printLine(`Send is off at the console of ${self}`);
  printLine(`Send is on at the console of ${self} for ${keys.join(', ')}`);
  printLine(
    'A rule that needs no approvals lets any one approver or clerk pay there, unless the rule names a client.',
  );
}

/** Returns the new list. An entry may name the same key in another way, so the keys' ids are compared. */
async function changed(
  entries: readonly string[],
  key: string,
  options: SendOptions,
  context: CommandContext,
): Promise<string[]> {
  const describe = (key: string) => askDaemon('public-key', { key }, options, context);
  // An entry must be removable after its key has been renamed or deleted.
  const idOf = (entry: string): Promise<string> =>
    describe(entry).then(
      ({ keyId }) => keyId,
      (error: unknown) => (asMpcError(error).code === 'USAGE' ? entry : Promise.reject(error)),
    );
  const id = await idOf(key);
  const others: string[] = [];
  for (const entry of entries) if ((await idOf(entry)) !== id) others.push(entry);
  if (options.off && others.length < entries.length) return others;
  // A mistyped name must not look as if Send had been turned off, so this throws for an unknown key.
  const { ethereum } = await describe(key);
  if (options.off) return others;
  if (ethereum === undefined)
    throw new MpcError('USAGE', `the key ${key} has no Ethereum address`, {
      hint: 'name a key that signs Ethereum transactions: `ecdsa-mpc keys` lists the keys',
    });
  return [...others, isKeyName(key) ? key : id];
}
