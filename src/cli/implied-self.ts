/**
 * Fills in `--self` before a command runs, if the environment or the files on this machine identify the
 * party.
 */
import type { Command } from 'commander';
import { pathOf, sharedFlagsOf } from './command-tree.js';
import type { Evidence } from './find-self.js';
import { SELF_VARIABLE, type SharedOptions } from './options.js';

/** The commands for which only some files, or none, may identify the party. */
const EVIDENCE: Readonly<Record<string, Evidence>> = {
  // These commands do not use an existing state folder. One that exists may belong to another party that was
  // set up earlier on this machine.
  run: 'key',
  init: 'key',
  // Without a party, this command writes a starter draft, so no party is implied from files.
  'approvals init': 'none',
};

/**
 * Adds the hook that fills in `--self`. Call this after adding the other hooks of `command`, because they may
 * change `--state`.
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
