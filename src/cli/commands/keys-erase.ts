/** `ecdsa-mpc keys forget` and `keys erase`: the commands by which an operator has this party erase its last share of a key. */
import { Command } from 'commander';
import type { PartyName } from '../../core/errors.js';
import type { CommandResult } from '../../service/schemas.js';
import { findDaemon, requireDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { printJson, printLine } from '../ui.js';
import { programVersion } from '../version.js';

export function forgetCommand(context: CommandContext): Command {
  return new Command('forget')
    .summary("erase this party's share of a key that others hold now")
    .description(
      'Erase the share of a key that got other holders while this party was away. Another party must prove that all of ' +
        'them have their new shares. Both daemons must run.',
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action((key: string, _options, self: Command) =>
      forget(key, self.optsWithGlobals<SharedOptions>(), context),
    );
}

async function forget(key: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const socket = await requireDaemon(options, requireSelf(options));
  const { runCommand } = await import('../../doors/control/client.js');
  const forgotten = await runCommand({ socket, signal: context.signal }, 'forget', { key });
  if (options.json) printJson(forgotten);
  else
    printLine(`✓ Forgotten: others hold the key ${forgotten.keyId} now, and this party has erased its share`);
}

export function eraseCommand(context: CommandContext): Command {
  return new Command('erase')
    .summary("erase this party's share of a deleted key whose days of waiting are over")
    .description(
      'Erase the share of a key that all parties have agreed to delete. The days of waiting must be over by the clock of ' +
        'this machine: see that its date is right. A daemon needs this command only if its peers do not agree. Works with and without a running daemon.',
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action((key: string, _options, self: Command) =>
      erase(key, self.optsWithGlobals<SharedOptions>(), context),
    );
}

async function erase(key: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const socket = await findDaemon(options, self);
  const { runCommand } = await import('../../doors/control/client.js');
  const erased =
    socket === undefined
      ? await eraseStored(key, self, options, context)
      : await runCommand({ socket, signal: context.signal }, 'erase', { key });
  if (options.json) printJson(erased);
  else printLine(`✓ Erased: this party has no share of the key ${erased.keyId} any more`);
}

async function eraseStored(
  key: string,
  self: PartyName,
  options: SharedOptions,
  context: CommandContext,
): Promise<CommandResult<'erase'>> {
  const [{ checkDue, chooseKey }, { CommandLog }, { KeyRing }, { printId }] = await Promise.all([
    import('../../party/choose-key.js'),
    import('../../party/key-log.js'),
    import('../../party/key-ring.js'),
    import('../../protocol/key-share.js'),
  ]);
  return await withStore(options, { self, tellsDue: false, ...context }, async (store) => {
    const stored = chooseKey(store, key);
    checkDue(stored, new Date());
    using log = new CommandLog(store, programVersion(), () => {});
    new KeyRing(store, log).erase(stored.keyId, 'operator');
    return { event: 'erased', party: self, keyId: printId(stored.keyId) };
  });
}
