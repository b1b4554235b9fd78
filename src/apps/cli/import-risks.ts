/** What an import may leave behind in the key file, and what the user is asked and told because of that. */

import { MpcError } from '../../core/errors.js';
import type { CurveName } from '../../mpc/crypto/curve/curve.js';
import { Answers } from './answers.js';
import type { PrivateKeyFile } from './private-key-file.js';

export interface ImportRisks extends Pick<PrivateKeyFile, 'strandsCoins'> {
  readonly isSeed: boolean;
  /** Whether the key is a wallet's, whose path and address type the file does not show. */
  readonly isExtended: boolean;
}

const OTHER_SCHEME =
  'the addresses of this key need ECDSA, and a key on BIP-340 signs only for Taproot. Leave out --curve, ' +
  'because the parties will refuse the same key on a second curve';

const SEED_WARNING =
  'only the one key of this seed is imported. Keys that a wallet derives from the seed do not come along, and an export gives no seed back';

/** `isNamedSeed` says that the user has declared the file's hex digits a seed. */
export const risksOf = (file: PrivateKeyFile, curve: CurveName, isNamedSeed: boolean): ImportRisks => ({
  strandsCoins: file.strandsCoins ?? (file.isForEcdsa && curve === 'BIP-340' ? OTHER_SCHEME : undefined),
  isSeed: isNamedSeed || file.isSeed === true,
  isExtended: file.chainCode !== undefined,
});

/** Shows the risks. If coins may be stranded, throws `USAGE` unless the user confirms, or has done so. */
export async function confirmImport(risks: ImportRisks, yes: boolean, signal: AbortSignal): Promise<void> {
  const { strandsCoins, isSeed } = risks;
  if (isSeed) process.stderr.write(`warning: ${SEED_WARNING}\n`);
  if (strandsCoins === undefined) return;
  // A script that does not expect the question would wait for ever, or lose a line of its input.
  if (!yes && !process.stdin.isTTY)
    throw new MpcError('USAGE', strandsCoins, {
      hint: 'nothing was imported; to import this key anyway, add --yes',
    });
  process.stderr.write(`warning: ${strandsCoins}\n`);
  if (yes) return;
  using answers = new Answers(signal);
  if ((await answers.ask('Type "yes" to import it anyway: ')) === 'yes') return;
  throw new MpcError('USAGE', 'the import is not confirmed; nothing was imported', {
    hint: 'type "yes", or add --yes',
  });
}

/** The last line of an import. It advises to destroy only a file that the parties can replace. */
export function importedLine(file: string, { strandsCoins, isSeed, isExtended }: ImportRisks): string {
  const keep = `✓ Imported. Keep ${file} offline: it still signs alone, and`;
  if (strandsCoins !== undefined) return `${keep} may be the only way to reach the wallet's coins`;
  if (isSeed) return `${keep} the parties cannot give its seed back`;
  const addresses = isExtended ? "`ecdsa-mpc keys --derive 0/0` shows the wallet's first address, and " : '';
  return `✓ Imported. Once ${addresses}all shares have backups off their machines, destroy ${file} and every other copy`;
}
