/**
 * `ecdsa-mpc backup verify`: verifies that backups contain the shares that they claim to contain. The command
 * needs no secret.
 */

import { randomBytes, toHex } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { savedHex, unwrapped } from '../../../core/saved-text.js';
import { type Expected, type VerifiedAgainst, verifyBackup } from '../../../mpc/backup/backup.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { fingerprint } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import { quorumOf } from '../../../mpc/backup/whole-key.js';
import type { Curve, Point } from '../../../mpc/crypto/curve/curve.js';
import { groupNameOf, publicKeyFromPem } from '../../../mpc/crypto/curve/pem.js';
import { compressed } from '../../../mpc/crypto/curve/public-key.js';
import { inlineCompute } from '../../../mpc/protocol/compute/inline.js';
import type { ClaimedSharing } from '../../../mpc/protocol/key-share.js';
import { readRecipientText } from '../../../signer/party/backups/recipient-text.js';
import {
  type ConfigurationResult,
  type DrillJob,
  type DrillResult,
  runDrill,
} from '../../../signer/party/recovery/drill.js';
import {
  describeRecoveryKey,
  distinctRecoveryKeys,
  recoveryKeyOfBackup,
} from '../../../signer/party/recovery/drill-recovery-keys.js';
import { inFile, labelOf, listed, readBackup } from '../../../signer/party/recovery/files.js';
import { readPem } from '../../../signer/storage/files/files.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { areFolders, onlyBackups, printOutcome } from './backup-files.js';
import { onlyLibraryBackup, verifyLibraryBackup } from './backup-verify-library.js';

interface BackupVerifyOptions extends SharedOptions {
  readonly publicKey?: string;
  readonly shareOf?: PartyName;
  readonly publicShare?: string;
  /** The files of the public recovery keys, or of trustees, to which the backups must be encrypted. */
  readonly recoveryKey?: readonly string[];
}

export async function verify(paths: readonly string[], options: BackupVerifyOptions): Promise<void> {
  const files = onlyBackups(paths);
  const ofLibrary = onlyLibraryBackup(files);
  if (ofLibrary) return await verifyLibraryBackup(ofLibrary, options, (curve) => expectation(curve, options));
  const several = files.length > 1;
  const hasFolders = areFolders(files);
  if ((several || hasFolders) && (options.shareOf ?? options.publicShare) !== undefined)
    throw new MpcError('USAGE', '--share-of and --public-share are for one backup', {
      hint: 'compare several with --public-key',
    });
  const recoveryKeys = options.recoveryKey && (await Promise.all(options.recoveryKey.map(fingerprintIn)));
  if (hasFolders) {
    const { json, publicKey: wanted } = options;
    return await verifyFolders(files, {
      json,
      recoveryKeys,
      isWanted: wanted === undefined ? undefined : (sharing) => isKey(sharing, wanted),
    });
  }
  const verifyFile = async (file: string) => {
    const backup = readBackup(file);
    checkRecoveryKey(backup, recoveryKeys);
    const expected = expectation(backup.subject.curve, options);
    return { backup, against: await verifyBackup(inlineCompute(randomBytes), backup, expected) };
  };
  const verified: Awaited<ReturnType<typeof verifyFile>>[] = [];
  for (const file of files)
    verified.push(await (several ? inFile(file, () => verifyFile(file)) : verifyFile(file)));

  const [{ backup, against }] = verified as [(typeof verified)[number]];
  const note = `checked against: ${AGAINST[against]}`;
  if (!several) {
    const named = recoveryKeyOfBackup(backup);
    printOutcome(backup, options, { verified: true, against, ...named }, note);
    return options.json ? undefined : printLine(`  it opens with ${describeRecoveryKey(named)}`);
  }
  const named = distinctRecoveryKeys(verified.map((each) => recoveryKeyOfBackup(each.backup)));
  const quorum = quorumOf(verified.map((each) => each.backup));
  const { publicKey, epoch } = backup.subject;
  const hex = toHex(publicKey.toUncompressed());
  if (options.json)
    return printJson({ verified: true, against, quorum, publicKey: hex, epoch, recoveryKeys: named });
  printLine(`✓ Together the backups rebuild the key ${hex} (epoch ${epoch}): ${quorum.join(' + ')}`);
  printLine(`  ${note}`);
  for (const each of named)
    printLine(`  the backup of ${each.party} opens with ${describeRecoveryKey(each)}`);
}

async function fingerprintIn(file: string): Promise<string> {
  const text = readRecipientText(file);
  return fingerprint(await inFile(file, () => recipientFromText(text)));
}

/** Throws `BACKUP` unless the backup is encrypted to one of the `demanded` recovery keys, if there are any. */
function checkRecoveryKey(backup: Backup, demanded: readonly string[] | undefined): void {
  const named = recoveryKeyOfBackup(backup);
  if (demanded === undefined || demanded.includes(named.recoveryKey)) return;
  throw new MpcError(
    'BACKUP',
    `the backup is encrypted to ${describeRecoveryKey(named)}, not to SHA-256 ${demanded.join(' or ')}`,
    { hint: `check which key is right; to change it, run \`ecdsa-mpc backup setup\` at ${named.party}` },
  );
}

const AGAINST: Readonly<Record<VerifiedAgainst, string>> = {
  itself: "itself only; name the cluster's key with --public-key",
  'public key': 'public key',
  'public share': 'public share of the party',
};

/**
 * Returns the values from the options that the backup must match: the public key, the party, and the public
 * share (the curve point that corresponds to the party's secret share).
 */
function expectation(curve: Curve, { publicKey, shareOf, publicShare }: BackupVerifyOptions): Expected {
  return {
    publicKey: publicKey === undefined ? undefined : readPublicKey(curve, publicKey),
    shareOf,
    publicShare:
      publicShare === undefined ? undefined : (pointOfHex(curve, publicShare) ?? throwNotAPoint(curve)),
  };
}

/**
 * Whether the sharing belongs to the public key in `fileOrHex`. A public key on another curve gives false and
 * no error, because the backup folders may hold keys on several curves.
 */
function isKey({ curve, publicKey }: ClaimedSharing, fileOrHex: string): boolean {
  try {
    const point = readPublicKey(curve, fileOrHex);
    return point.curve === curve && point.equals(publicKey);
  } catch (error) {
    if (error instanceof MpcError && error.code === 'USAGE') return false;
    throw error;
  }
}

function readPublicKey(curve: Curve, fileOrHex: string): Point {
  if (/^(?:0x)?[0-9a-f]{64,}$/i.test(unwrapped(fileOrHex)))
    return pointOfHex(curve, fileOrHex) ?? throwNotAPoint(curve);
  const text = readPem(fileOrHex);
  if (savedHex(text) !== undefined) return pointOfHex(curve, text) ?? throwNotAPoint(curve);
  const { point } = publicKeyFromPem(text);
  return point.curve.name === groupNameOf(curve.name) ? curve.point(point.toBytes())! : point;
}

function throwNotAPoint(curve: Curve): never {
  throw new MpcError(
    'USAGE',
    `the public key or share is not the hex of a point of ${curve.name}, the curve of the backup`,
    {
      hint: `copy the value as the parties print it: ${curve.name === 'Ed25519' ? '64 hex digits' : '04 and 128 hex digits, or 02 or 03 and 64'}`,
    },
  );
}

/**
 * Parses a point from hex, either in the compressed form of 33 bytes or in the form that the commands print.
 * Returns undefined if the point is invalid.
 */
function pointOfHex(curve: Curve, hex: string): Point | undefined {
  const bytes = Buffer.from(savedHex(hex) ?? []);
  if (bytes.length === 33) return curve.point(bytes);
  const point = curve.point(compressed(bytes));
  return point !== undefined && bytes.equals(point.toUncompressed()) ? point : undefined;
}

/** Runs the restore drill and prints its results. Throws `BACKUP` if it fails. */
export async function verifyFolders(
  folders: readonly string[],
  {
    json,
    isWanted,
    recoveryKeys: demanded,
  }: Pick<DrillJob, 'isWanted' | 'recoveryKeys'> & { readonly json?: boolean | undefined },
): Promise<void> {
  const say = (line: string): void => (json ? undefined : printLine(line));
  const onKey = (verdict: DrillResult): void => {
    const {
      rebuilds,
      needed,
      parties,
      epoch,
      reason,
      warnings,
      earlier,
      sharedRecoveryKey: shared,
    } = verdict;
    if (rebuilds)
      say(`✓ ${labelOf(verdict)}: the backups of ${parties!.join(', ')} rebuild it (epoch ${epoch})`);
    else say(needed ? `✗ ${labelOf(verdict)}: ${reason}` : `- ${labelOf(verdict)}: skipped, ${reason}`);
    if (shared !== undefined)
      say(
        `✗ ${labelOf(verdict)}: one recovery key (SHA-256 ${shared.fingerprint}) opens the shares of ${shared.holders.join(', ')}, so its owner has the whole key`,
      );
    if (earlier !== undefined)
      say(`  the newest epoch that a quorum has is epoch ${earlier.epoch}, of ${earlier.parties.join(', ')}`);
    for (const warning of warnings) say(`  warning: ${warning}`);
  };
  const { keys, damaged, configurations, commands, rebuilt, error } = await runDrill(folders, {
    isWanted,
    recoveryKeys: demanded,
    onKey,
  });
  const needed = keys.filter((key) => key.needed);
  const recoveryKeys = distinctRecoveryKeys(keys.flatMap((key) => key.recoveryKeys ?? []));
  for (const each of recoveryKeys) say(`Backups of ${each.party} open with ${describeRecoveryKey(each)}`);
  for (const line of [...configurationLines(configurations), ...peerCopyLines(keys)]) say(line);
  if (commands.length > 0)
    say('If you have no newer copies, recover the earlier epochs, one party on each machine:');
  for (const command of commands) say(`  ${command}`);
  for (const { file, reason } of damaged) say(`✗ ${file}: ${reason}`);
  say(`These folders rebuild ${rebuilt.size} of ${needed.length} ${needed.length === 1 ? 'key' : 'keys'}`);
  if (json)
    printJson({ verified: error === undefined, keys, recoveryKeys, damaged, configurations, commands });
  if (error !== undefined) throw error;
}

function peerCopyLines(keys: readonly DrillResult[]): string[] {
  return [...new Set(keys.flatMap(({ fromPeers = [] }) => fromPeers))].toSorted().map((party) => {
    const labels = keys.filter(({ fromPeers }) => fromPeers?.includes(party)).map(labelOf);
    return `warning: ${party} would come back only from a peer's copy, and so without its configuration and key attributes, for ${listed(labels)}`;
  });
}

function configurationLines(configurations: readonly ConfigurationResult[]): string[] {
  return configurations.flatMap(({ party, restores, encrypted, warning, reason }) => {
    if (!restores)
      return `warning: the configuration of ${party} is missing, so a recovery needs other files: ${reason}`;
    const form = encrypted ? 'encrypted' : 'from before version 0.8, and not encrypted';
    return [
      `✓ the configuration of ${party} is there (${form}; \`backup recover --check\` shows it)`,
      ...(warning === undefined ? [] : [`  warning: ${warning}`]),
    ];
  });
}
