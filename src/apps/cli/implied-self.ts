/**
 * Fills in `--self` before a command runs, if the environment or the files on this machine identify the
 * party.
 */
import type { Command } from 'commander';
import { pathOf, sharedFlagsOf } from './command-tree.js';
import type { Evidence } from './find-self.js';
import { SELF_VARIABLE, type SharedOptions } from './options.js';

/** Which files may identify the party, by command (see {@link Evidence}). All other commands use `all`. */
const EVIDENCE: Readonly<Record<string, Evidence>> = {
  // For these commands, a state folder must not overrule the TLS keys. They use no existing state folder, and
  // one that is here may belong to another party.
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
