/** `ecdsa-mpc backup create`: backs up this party's share of one key, or of all keys. */
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { fromHex, randomBytes, toHex } from '../../../core/bytes.js';
import { type ErrorCode, MpcError, type PartyName } from '../../../core/errors.js';
import { withHint } from '../../../core/with-hint.js';
import { verifyBackup } from '../../../mpc/backup/backup.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { inlineCompute } from '../../../mpc/protocol/compute/inline.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import type { KeyDescription } from '../../../signer/api/schemas.js';
import { loadCluster } from '../../../signer/config/cluster.js';
import { type BackupSettings, loadSetting } from '../../../signer/config/settings.js';
import { defaultBackupFolder, freeBackupFile } from '../../../signer/party/backups/backup-folder.js';
import { manifestName } from '../../../signer/party/backups/manifest-file.js';
import { validManifest } from '../../../signer/party/backups/manifests.js';
import { readRecipientText } from '../../../signer/party/backups/recipient-text.js';
import { readBackup } from '../../../signer/party/recovery/files.js';
import { checkWritable, displayPath, exists, makeFolder } from '../../../signer/storage/files/files.js';
import { warn } from '../backup-warnings.js';
import { keyLabel } from '../brief.js';
import { withDaemonOrStore } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { settingsSource } from '../party-files.js';
import type { PartyKeys } from '../party-keys.js';
import { printJson, printLine, printResult } from '../ui.js';
import { backupDestination } from './backup-destination.js';
import { firstOf } from './backup-files.js';

interface BackupCreateOptions extends SharedOptions {
  readonly key?: string;
  readonly all?: boolean;
  readonly to?: string;
  readonly out?: string;
  readonly folder?: string;
}

/**
 * The destination of backups. `to` is the public recovery key as text, which is how the daemon expects it.
 * `recipient` is the fingerprint of that key. `folder` is an absolute path.
 */
interface BackupFolderTarget {
  readonly to: string;
  readonly recipient: string;
  readonly folder: string;
}

/**
 * The codes of errors that affect only the key being backed up. After such an error, the command continues
 * with the other keys.
 */
const PER_KEY_ERROR_CODES: ReadonlySet<ErrorCode> = new Set(['FILE', 'BACKUP', 'USAGE']);

export async function create(options: BackupCreateOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const { key, all, out } = options;
    const settings = (): BackupSettings | undefined => loadSetting(settingsSource(options, self), 'backup');
    const to = options.to ?? settings()?.to ?? missing('--to', 'backup.to');
    if (!all && out !== undefined) {
      const params = { key, backup: backupDestination(to, out) };
      const result = await withDaemonOrStore({ self, options, context, emit }, (party) =>
        party.run('backup', params),
      );
      return printResult(
        result,
        [`  Backup${options.verbose ? ` of epoch ${result.epoch}` : ''} written to ${out}`],
        options,
      );
    }
    const folder = resolve(options.folder ?? out ?? configuredFolder(options, self));
    const text = readRecipientText(to);
    const target = { to: text, recipient: fingerprint(recipientFromText(text)), folder };
    makeFolder(folder);
    checkWritable(folder);
    await withDaemonOrStore({ self, options, context, emit: () => {} }, async (party) => {
      const only = all ? undefined : (await party.findKey(key, undefined)).keyId;
      await backUpAll(party, self, target, only, options);
    });
  });
}

function configuredFolder(options: SharedOptions, self: PartyName): string {
  const source = { ...settingsSource(options, self), replacesRecoveryKey: true };
  const { folder } = loadSetting(source, 'backup') ?? missing('--out', 'backup.folder');
  if (folder !== undefined && !exists(folder) && !options.json)
    warn(
      `the backup folder ${displayPath(folder)} is missing, and will be created: if it belongs on another disk, mount that and repeat the command`,
    );
  return folder ?? defaultBackupFolder(loadCluster(options.config), self);
}

function missing(flag: string, setting: string): never {
  throw new MpcError('USAGE', `${flag} is missing, and the settings have no \`${setting}\``, {
    hint: 'give --to and --out, or run `ecdsa-mpc backup setup FILE`; `ecdsa-mpc backup keygen` creates a recovery key',
  });
}

/**
 * Backs up all keys, or only the key with the id `only`. Throws `BACKUP` if any key could not be backed up.
 */
async function backUpAll(
  party: PartyKeys,
  self: PartyName,
  target: BackupFolderTarget,
  only: string | undefined,
  { json }: SharedOptions,
): Promise<void> {
  const listed = await listKeys(party);
  const keys = listed.keys.filter(({ keyId }) => only === undefined || keyId === only);
  const left: { keyId?: string; name?: string | undefined; reason: string }[] =
    only === undefined ? listed.damaged.map((reason) => ({ reason })) : [];
  const [made, present]: [string[], string[]] = [[], []];
  const say = (line: string): void => (json ? undefined : printLine(line));
  for (const { reason } of left) say(`✗ ${reason}`);
  for (const [at, key] of keys.entries()) {
    const { keyId, name } = key;
    const step = `${at + 1}/${keys.length} ${keyLabel(key)}`;
    if (hasManifest(self, key, target) && (await hasBackup(self, key, target))) {
      present.push(keyId);
      say(`✓ ${step}: has its backup already`);
      continue;
    }
    try {
      const file = unusedBackupPath(self, key, target);
      const result = await party.run('backup', { key: keyId, backup: { to: target.to, file } });
      if (result.epoch === key.epoch && !hasManifest(self, key, target))
        throw new MpcError('BACKUP', `${displayPath(manifestFile(self, key, target))} could not be updated`, {
          hint: 'see why: ecdsa-mpc status',
        });
      made.push(keyId);
      if (json) printJson({ ...result, event: 'key-backed-up', done: at + 1, total: keys.length });
      say(`✓ ${step}: ${displayPath(file)}`);
    } catch (error) {
      if (!(error instanceof MpcError && PER_KEY_ERROR_CODES.has(error.code))) throw error;
      const reason = withHint(error);
      left.push({ keyId, name, reason });
      say(`✗ ${step}: ${reason}`);
    }
  }
  const { folder } = target;
  const total = made.length + present.length + left.length;
  if (json)
    printJson({ event: 'result', party: self, command: 'backup create', folder, made, present, left });
  say(
    `${total - left.length} of ${total} ${total === 1 ? 'key has' : 'keys have'} a verified backup in ${displayPath(folder)}; ${made.length} made now`,
  );
  if (left.length === 0) return;
  const names = left.map(({ keyId, name }) => (keyId ? keyLabel({ keyId, name }) : 'a damaged key'));
  throw new MpcError('BACKUP', `no backup was made of ${firstOf(names, 20)}`, {
    hint: 'remove the causes above, and repeat the command: it creates only the backups that are missing',
  });
}

async function listKeys(party: PartyKeys): Promise<{ keys: KeyDescription[]; damaged: readonly string[] }> {
  const keys: KeyDescription[] = [];
  for (;;) {
    const page = await party.run('keys', { after: keys.at(-1)?.keyId });
    keys.push(...page.keys);
    if (page.moreKeys === undefined) return { keys, damaged: page.damagedKeys ?? [] };
  }
}

/**
 * Whether the target folder holds a backup of the current share of `key`, encrypted to the target's recovery
 * key. The file is read, and its proof is verified.
 *
 * If the folder has a valid manifest, the backup must also belong to the manifest's sharing. A restored key
 * is exempt from this until the other holders have verified its attributes (`key.awaitsTerms`).
 */
async function hasBackup(self: PartyName, key: KeyDescription, target: BackupFolderTarget): Promise<boolean> {
  const { epoch, backups } = key;
  const { recipient, folder } = target;
  const manifestSharing = validManifest(manifestFile(self, key, target))?.sharing;
  for (const each of backups) {
    if (each.void || each.epoch !== epoch || each.recipient !== recipient || dirname(each.file) !== folder)
      continue;
    try {
      const backup = readBackup(each.file);
      const { subject } = backup;
      const isOwn = subject.label === each.label && toHex(subject.keyId) === key.keyId;
      const isCurrent =
        manifestSharing === undefined || key.awaitsTerms === true || isSameSharing(manifestSharing, subject);
      if (!isOwn || !isCurrent || fingerprint(backup.recipient) !== recipient) continue;
      await verifyBackup(inlineCompute(randomBytes), backup, { shareOf: self });
      return true;
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
    }
  }
  return false;
}

const manifestFile = (self: PartyName, { keyId }: KeyDescription, { folder }: BackupFolderTarget): string =>
  join(folder, manifestName(self, fromHex(keyId)!));

/**
 * Whether the folder holds a manifest with the key's current epoch and attributes. Also true if
 * `key.awaitsTerms` is set (see {@link hasBackup}).
 */
function hasManifest(self: PartyName, key: KeyDescription, target: BackupFolderTarget): boolean {
  const { sharing, attributes } = validManifest(manifestFile(self, key, target)) ?? {};
  const found = [sharing?.epoch, attributes?.name ?? undefined, attributes?.kinds, attributes?.state];
  return key.awaitsTerms ?? isDeepStrictEqual(found, [key.epoch, key.name, key.kinds, key.state]);
}

/**
 * Returns an unused path for a backup, with a file name similar to those of the daemon's automatic backups.
 */
const unusedBackupPath = (
  self: PartyName,
  { keyId, epoch }: KeyDescription,
  { recipient, folder }: BackupFolderTarget,
): string =>
  freeBackupFile(folder, `${self}-${keyId.slice(0, 8)}-epoch-${epoch}-to-${recipient.slice(0, 8)}`);
