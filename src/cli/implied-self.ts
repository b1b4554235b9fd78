/** Fills in `--self` before a command runs, where the environment or the files of this machine name the party. */
import type { Command } from 'commander';
import { pathOf, sharedFlagsOf } from './command-tree.js';
import type { Evidence } from './find-self.js';
import { SELF_VARIABLE, type SharedOptions } from './options.js';

/** The commands for which not all files may name the party. */
const EVIDENCE: Readonly<Record<string, Evidence>> = {
  // These commands use no state folder that exists, so a state folder may be that of the party who came first.
  run: 'key',
  init: 'key',
  // Without a party, this command writes a first draft.
  'approvals init': 'none',
};

/** Call this function last for `command`: its other hooks may change `--state`. */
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
