/** `ecdsa-mpc backup create`: backs up the share of a stored key. */
import { withDaemonOrStore } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';
import { backupPlace } from './backup-place.js';

interface CreateOptions extends SharedOptions {
  readonly key?: string;
  readonly to: string;
  readonly out: string;
}

export async function create(options: CreateOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const { key, to, out } = options;
    const order = { key, backup: backupPlace(to, out) };
    const result = await withDaemonOrStore({ self, options, context, emit }, (party) =>
      party.run('backup', order),
    );
    tellResult(
      result,
      [`  Backup${options.verbose ? ` of epoch ${result.epoch}` : ''} written to ${out}`],
      options,
    );
  });
}
