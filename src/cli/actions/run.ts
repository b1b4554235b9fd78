/** `ecdsa-mpc run`: runs the whole ceremony as one party of the cluster, together with the other parties. */

import { loadCluster } from '../../config/cluster.js';
import type { PartyName } from '../../core/errors.js';
import {
  checkWritable,
  leftoversOf,
  PUBLIC,
  readText,
  SECRET,
  setAside,
  writeNewFile,
} from '../../storage/files/files.js';
import { eraseFile } from '../../storage/files/private.js';
import { type RunResult, runParty } from '../ceremony/run.js';
import { certifyExample } from '../example-cluster.js';
import type { CeremonyOptions, CommandContext } from '../options.js';
import { asParty, partyOptions, requireSelf } from '../party-command.js';
import type { OutputSink } from '../ui.js';

export async function run(options: CeremonyOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options, ', or run all parties on this machine: ecdsa-mpc demo');
  await asParty(self, { ...options, verbose: true }, (emit) => takePart(self, options, context, emit));
}

async function takePart(
  self: PartyName,
  options: CeremonyOptions,
  context: CommandContext,
  emit: OutputSink,
): Promise<void> {
  const cluster = loadCluster(options.config, options);
  await certifyExample(cluster, context.signal);
  const saving = isSet(process.env.SAVE_BACKUP);
  if (saving) checkWritable(process.cwd());
  const { quorum, receiver, backupKey, threads } = options;
  const result = await runParty({
    ...partyOptions({ self, cluster, emit }, options, context),
    message: options.message,
    threads,
    quorum,
    receiver,
    backupKeyPem: backupKey && readText(backupKey),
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
 * Writes `backup-NAME.hex`, and also `backup-NAME.key.pem` if the recovery key was created in this run.
 * Existing files of these names are renamed, not overwritten, because they may be the only remaining copy of
 * another key's share. Also erases temporary files that a killed process has left behind.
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
