/** `ecdsa-mpc backup verify` for a backup of the wallet library. */

import { equalBytes, toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { savedHex, savedText } from '../../../core/saved-text.js';
import type { Expected, VerifiedAgainst } from '../../../mpc/backup/backup.js';
import { NENC } from '../../../mpc/backup/hpke.js';
import { fingerprint, recipientFromPem } from '../../../mpc/backup/recipient.js';
import type { Curve } from '../../../mpc/crypto/curve/curve.js';
import { verifiedClaims } from '../../../mpc/library/backup-claims.js';
import type { Claim } from '../../../mpc/library/backup-proofs.js';
import { isRecoveryPublicKey, recipientOf } from '../../../mpc/library/recovery-key.js';
import { inFile } from '../../../signer/party/recovery/files.js';
import { libraryBackupIn } from '../../../signer/party/recovery/library-file.js';
import { isPlainFile, readBytes } from '../../../signer/storage/files/files.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

interface LibraryOptions extends SharedOptions {
  readonly recoveryKey?: readonly string[];
}

/** Returns the library's backup if that is the only one of `files`. A pipe could not be read again. */
export function onlyLibraryBackup([file, ...others]: readonly string[]): Uint8Array | undefined {
  return others.length === 0 && isPlainFile(file!) ? libraryBackupIn(readBytes(file!)) : undefined;
}

export async function verifyLibraryBackup(
  backup: Uint8Array,
  options: LibraryOptions,
  expectationOn: (curve: Curve) => Expected,
): Promise<void> {
  const demanded = options.recoveryKey && (await Promise.all(options.recoveryKey.map(fingerprintOfOption)));
  const claims = await verifiedClaims(backup, {});
  const newest = claims[0]!;
  const against = compare(newest, expectationOn(newest.sharing.curve));
  const named = recoveryKeyOf(newest);
  if (demanded && !demanded.includes(named.recoveryKey))
    throw new MpcError(
      'BACKUP',
      `the backup is encrypted to the recovery key SHA-256 ${named.recoveryKey}, not to SHA-256 ${demanded.join(' or ')}`,
      { hint: `give the public recovery key that ${newest.holder} has named last` },
    );

  // After a change of the recovery key that was cut off, the holders may still use an older sharing.
  const earlier = claims
    .filter(({ recoveryKey }) => !equalBytes(recoveryKey, newest.recoveryKey))
    .map((claim) => ({ epoch: claim.sharing.epoch, ...recoveryKeyOf(claim) }));
  const { holder: party, sharing } = newest;
  const { epoch } = sharing;
  const publicKey = toHex(sharing.publicKey.toUncompressed());
  if (options.json)
    return printJson({
      verified: true,
      against,
      ...named,
      party,
      publicKey,
      epoch,
      label: 'library',
      earlier,
    });
  printLine(`✓ The library's backup opens to ${party}'s share of the key ${publicKey} (epoch ${epoch})`);
  printLine(
    `  checked against: ${against === 'itself' ? "itself only; name the wallet's key with --public-key" : against}`,
  );
  printLine(`  it opens with the recovery key SHA-256 ${named.recoveryKey}`);
  printLine(`  that key in hex: ${named.recoveryPublicKey}`);
  for (const each of earlier)
    printLine(
      `  warning: a change of the recovery key was cut off, and epoch ${each.epoch} opens only with ${each.recoveryPublicKey}`,
    );
}

function compare({ holder, sharing }: Claim, { shareOf, publicKey, publicShare }: Expected): VerifiedAgainst {
  const refusal = (message: string): MpcError =>
    new MpcError('BACKUP', message, {
      hint: 'check the option, and that this is the backup of the right wallet',
    });
  if (shareOf !== undefined && shareOf !== holder)
    throw refusal(`the backup is of another party: ${holder}, not ${shareOf}`);
  if (publicKey && !equalBytes(publicKey.toUncompressed(), sharing.publicKey.toUncompressed()))
    throw refusal('the backup is of another key than --public-key, which must be the root key');
  if (publicShare && !publicShare.equals(sharing.publicShares.get(holder)!))
    throw refusal('the backup is of another share than --public-share');
  if (publicShare) return 'public share';
  return publicKey ? 'public key' : 'itself';
}

const recoveryKeyOf = ({ recoveryKey }: Claim): { recoveryKey: string; recoveryPublicKey: string } => ({
  recoveryKey: fingerprint(recipientOf(recoveryKey)),
  recoveryPublicKey: toHex(recoveryKey),
});

/** The option is the hex of a public recovery key, or a file with its hex, its bytes or its PEM. */
async function fingerprintOfOption(hexOrFile: string): Promise<string> {
  const given = savedHex(hexOrFile);
  if (given && !isPlainFile(hexOrFile)) return fingerprintOfPoint(given);
  const saved = readBytes(hexOrFile);
  return await inFile(hexOrFile, () => {
    const text = savedText(saved);
    const point = savedHex(text) ?? (saved.length === NENC ? saved : undefined);
    return point ? fingerprintOfPoint(point) : fingerprint(recipientFromPem(text));
  });
}

/** The error does not quote the bytes, which may be the private key. */
function fingerprintOfPoint(point: Uint8Array): string {
  if (isRecoveryPublicKey(point)) return fingerprint(recipientOf(point));
  throw new MpcError('USAGE', '--recovery-key is not a public key of P-256 in 65 bytes', {
    hint: 'give the 130 hex digits of what the function recoveryPublicKey returns, never the private key',
  });
}
