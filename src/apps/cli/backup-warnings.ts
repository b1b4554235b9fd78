/** Warnings about missing backups, for `status` and for the commands that create shares. */

import { MpcError } from '../../core/errors.js';
import { terminalSafe } from '../../core/untrusted.js';
import type { CommandParams, CommandResult, Status } from '../../signer/api/schemas.js';
import type { OperationName } from '../../signer/party/operations/table.js';
import { withSelf } from './with-self.js';

type BackupStatusReport = Status['backups'];

/** The operations that give a party new shares. */
export const SHARE_CREATING_OPERATIONS: ReadonlySet<string> = new Set<OperationName>([
  'keygen',
  'import',
  'refresh',
  'reshare',
  'refresh-all',
  'reshare-all',
]);

export const warn = (text: string): void => void process.stderr.write(`warning: ${terminalSafe(text)}\n`);

function missingWords({ parties, withoutCopies = [] }: BackupStatusReport['missing'][number]): string {
  const own = parties.filter((party) => !withoutCopies.includes(party)).join(', ');
  const copies = withoutCopies.length > 0 ? `the peers' copies of ${withoutCopies.join(', ')}` : '';
  return [own, copies].filter(Boolean).join('; ');
}

function missingText({ keys, complete, missing }: BackupStatusReport, maxNamedKeys = missing.length): string {
  const named = missing
    .slice(0, maxNamedKeys)
    .map((each) => `${each.name ?? each.key} (${missingWords(each)})`);
  const more = keys - complete - named.length;
  return `${named.join(', ')}${more > 0 ? `, and ${more} more` : ''}`;
}

/**
 * Returns the lines that `status` prints about backups. The lines name at most `maxNamedKeys` of the keys
 * that lack a backup.
 */
export function backupStatusLines(backups: BackupStatusReport, maxNamedKeys?: number): string[] {
  const { keys, missing, problems = [], hints = [] } = backups;
  const coverage =
    missing.length > 0
      ? `MISSING for ${missingText(backups, maxNamedKeys)}`
      : `all shares of ${keys === 1 ? 'the key' : `the ${keys} keys`} have a backup`;
  return [...(keys === 0 ? [] : [coverage]), ...problems, ...hints];
}

/**
 * Warns on standard error if an operation has created shares that have no backup. Only the operation's key is
 * checked. After a batch operation, such as `refresh-all`, all keys are checked.
 */
export async function warnOfMissingBackups(
  operation: string,
  result: { readonly party: string; readonly keyId?: string | undefined },
  ask: (params: CommandParams<'backup-status'>) => Promise<CommandResult<'backup-status'>>,
): Promise<void> {
  if (!SHARE_CREATING_OPERATIONS.has(operation)) return;
  try {
    const { backups } = await ask({ key: result.keyId });
    const { missing, problems = [], hints = [] } = backups;
    for (const problem of problems) warn(problem);
    if (missing.length === 0) return;
    warn(`backups are MISSING for ${missingText(backups)}`);
    for (const hint of hints) process.stderr.write(`  hint: ${terminalSafe(withSelf(hint, result.party))}\n`);
  } catch (error) {
    // The operation has succeeded, so a failure to check its backups is only a warning. The error code
    // `USAGE` needs no warning at all. It means that this party no longer holds the key, for example because
    // a resharing has removed the party.
    if (!(error instanceof MpcError)) throw error;
    if (error.code !== 'USAGE') warn(`the backups could not be checked: ${error.message}`);
  }
}
