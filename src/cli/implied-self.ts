/**
 * Fills in `--self` before a command runs, if the environment or the files on this machine identify the
 * party.
 */
import type { Command } from 'commander';
import { pathOf, sharedFlagsOf } from './command-tree.js';
import type { Evidence } from './find-self.js';
import { SELF_VARIABLE, type SharedOptions } from './options.js';

/** The commands that do not use the default, `all`, to identify the party by files. See {@link Evidence}. */
const EVIDENCE: Readonly<Record<string, Evidence>> = {
  // These commands do not use an existing state folder. So such a folder must not overrule the TLS keys: it
  // may belong to another party that was set up earlier on this machine.
  run: 'key',
  init: 'key',
  // Without a party, this command writes a first draft of the approval policy. A user who leaves out `--self`
  // may want exactly that, so files on this machine must not supply a party.
  'approvals init': 'none',
};

/**
 * Adds the Commander hook that fills in `--self`. Call this function after adding the other hooks of
 * `command`. Those hooks may change `--state`, and the search for the party depends on `--state`.
 */
export function implySelf(program: Command, command: Command): void {
  command.hook('preAction', async (_command, chosen) => {
    const options = program.opts<SharedOptions>();
    if (chosen !== command || options.self !== undefined || !sharedFlagsOf(command).includes('--self'))
      return;
    const { findSelf } = await import('./find-self.js');
    const found = findSelf(options, process.env[SELF_VARIABLE], EVIDENCE[pathOf(command)] ?? 'all');
    if (typeof found === 'string')
      program.setOptionValue('self', found).setOptionValue('isSelfImplied', true);
    else program.setOptionValue('selfDoubt', found);
  });
}
