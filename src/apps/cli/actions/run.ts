/**
 * `ecdsa-mpc run`: runs the demo ceremony as one party of the cluster. Together, the parties create a key,
 * sign, back up their shares and refresh them.
 */

import type { PartyName } from '../../../core/errors.js';
import type { TlsKeyLock } from '../../../signer/network/locks.js';
import {
  checkWritable,
  exists,
  leftoversOf,
  PUBLIC,
  readText,
  SECRET,
  setAside,
  writeNewFile,
} from '../../../signer/storage/files/files.js';
import { folderOnDisk } from '../../../signer/storage/files/folder.js';
import { eraseFile } from '../../../signer/storage/files/private.js';
import { loadCeremonyCluster } from '../ceremony/cluster.js';
import { type RunResult, runParty } from '../ceremony/run.js';
import { certifyExample } from '../example-cluster.js';
import { NEXT_STEP_LINE } from '../narrator.js';
import { type CeremonyOptions, type CommandContext, stateFolder } from '../options.js';
import { choosePartyArithmetic, partySetting } from '../party-arithmetic.js';
import { asParty, partyOptions, requireSelf } from '../party-command.js';
import { type OutputSink, printLine } from '../ui.js';

export async function run(options: CeremonyOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options, ', or run all parties on this machine: ecdsa-mpc demo');
  await asParty(self, { ...options, verbose: true }, (emit) => takePart(self, options, context, emit));
  if (!options.json) printLine(`[${self}] ${NEXT_STEP_LINE}`);
}

/** A party of the ceremony seldom has a state folder, and should not wait for the code that reads one. */
async function locksOf(folder: string): Promise<readonly TlsKeyLock[]> {
  return exists(folder)
    ? (await import('../../../signer/party/peer-keys.js')).locksIn(folderOnDisk(folder))
    : [];
}

async function takePart(
  self: PartyName,
  options: CeremonyOptions,
  context: CommandContext,
  emit: OutputSink,
): Promise<void> {
  const cluster = loadCeremonyCluster(options.config, options);
  await choosePartyArithmetic(options, stateFolder(options, self), 'typescript');
  await certifyExample(cluster, context.signal);
  const saving = isSet(process.env.SAVE_BACKUP);
  if (saving) checkWritable(process.cwd());
  const { quorum, receiver, backupKey, threads } = options;
  const result = await runParty({
    ...partyOptions({ self, cluster, emit }, options, context),
    listen: await partySetting(options, stateFolder(options, self), 'listen'),
    locks: await locksOf(stateFolder(options, self)),
    message: options.message,
    threads,
    quorum,
    receiver,
    backupKeyPem:
      backupKey &&
      readText(backupKey, { hint: 'check the name, or create a recovery key: ecdsa-mpc backup keygen' }),
  });
  using _recoveryKey = result.recoveryKeyPem;
  if (saving) emit(saveBackup(self, result));
  emit({ event: 'done', party: self, ...result.done });
}

/**
 * Whether an environment variable is switched on: true for `SAVE_BACKUP=1`, false for `SAVE_BACKUP=0` and
 * `SAVE_BACKUP=`.
 */
const isSet = (variable: string | undefined): boolean => ![undefined, '', '0'].includes(variable);

/**
 * Writes the backup to `backup-NAME.hex`. If the recovery key was created in this run, also writes that key
 * to `backup-NAME.key.pem`.
 *
 * Existing files with these names are renamed, not overwritten: they may hold the only copy of a share from
 * an earlier run. If an earlier run was killed while it wrote these files, its temporary files are erased.
 */
export function saveBackup(
  self: PartyName,
  { backupHex, recoveryKeyPem }: Pick<RunResult, 'backupHex' | 'recoveryKeyPem'>,
) {
  const name = `backup-${self}`;
  const backup = `${name}.hex`;
  const recoveryKey = `${name}.key.pem`;
  for (const path of [backup, recoveryKey]) leftoversOf(path).forEach(eraseFile);
  const earlier = `${name}-until-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`;
  const kept = [
    ...(setAside(backup, `${earlier}.hex`) ? [`${earlier}.hex`] : []),
    ...(setAside(recoveryKey, `${earlier}.key.pem`) ? [`${earlier}.key.pem`] : []),
  ];
  if (recoveryKeyPem !== undefined) writeNewFile(recoveryKey, recoveryKeyPem.bytes, SECRET);
  writeNewFile(backup, backupHex, PUBLIC);
  return {
    event: 'saved',
    party: self,
    backup,
    recoveryKey: recoveryKeyPem && recoveryKey,
    kept: kept.length > 0 ? kept : undefined,
  } as const;
}
