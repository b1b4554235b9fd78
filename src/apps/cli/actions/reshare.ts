/** `ecdsa-mpc reshare`: changes the holders or the signing policy of a key. The public key stays the same. */

import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import type { HolderChanges } from '../../../signer/party/operations/holder-changes.js';
import { runOperation } from '../daemon-or-store.js';
import { type CommandContext, parseJson } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printResult } from '../ui.js';
import { backupLines, backupOf } from './backup-destination.js';
import { type BatchOperationOptions, isForAll, performBatchOperation } from './batch-operation.js';

interface ReshareOptions extends BatchOperationOptions {
  readonly policy?: string;
  readonly lost?: string[];
  readonly replace?: string[];
  readonly add?: string[];
  readonly remove?: string[];
}

export async function reshare(options: ReshareOptions, context: CommandContext): Promise<void> {
  if (isForAll(options))
    return await performBatchOperation('reshare-all', () => changesOf(options), options, context);
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const params = { key: options.key, ...changesOf(options), backup: backupOf(options) };
    const result = await runOperation('reshare', params, { self, options, context, emit });
    if (result !== undefined) printResult(result, backupLines(result, options), options);
  });
}

const changesOf = ({ policy, lost, replace, add, remove }: ReshareOptions): HolderChanges => ({
  policy: policy && parseJson(policy),
  lost,
  replace: replace?.map(pairOf),
  add,
  remove,
});

/**
 * Parses a value of --replace, which has the form `OLD=NEW`. A single name means that the party is replaced
 * by a new machine with the same name.
 */
function pairOf(text: string): [string, string] {
  const [old = '', next = old, ...rest] = text.split(/[=:]/);
  if (old !== '' && next !== '' && rest.length === 0) return [old, next];
  throw new MpcError('USAGE', `--replace ${quoted(text)} does not name a holder and its successor`, {
    hint: 'write for example --replace dave=erin',
  });
}
