/** `ecdsa-mpc reshare`: other holders of a key, under the same public key. */
import { runOperation } from '../daemon-or-store.js';
import { type CommandContext, parseJson, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { tellResult } from '../ui.js';
import { backupLines, backupOf, type NewShareOptions } from './backup-place.js';

interface ReshareOptions extends SharedOptions, NewShareOptions {
  readonly key?: string;
  readonly policy?: string;
  readonly lost?: string;
}

export async function reshare(options: ReshareOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { key, policy, lost } = options;
  await asParty(self, options, async (emit) => {
    const order = {
      key,
      policy: policy && parseJson(policy),
      lost: lost?.split(','),
      backup: backupOf(options),
    };
    const result = await runOperation('reshare', order, { self, options, context, emit });
    if (result !== undefined) tellResult(result, backupLines(result, options), options);
  });
}
