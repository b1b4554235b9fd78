/** `ecdsa-mpc backup verify` for the library's backups. */
import type { Mutant } from '../mutant.js';

const CHECKS = {
  party: 'shareOf !== undefined && shareOf !== holder',
  'public key': 'publicKey && !equalBytes(publicKey.toUncompressed(), sharing.publicKey.toUncompressed())',
  'public share': 'publicShare && !publicShare.equals(sharing.publicShares.get(holder))',
  'recovery key': 'demanded && !demanded.includes(named.recoveryKey)',
};

export const mutants: readonly Mutant[] = Object.entries(CHECKS).map(([what, condition]) => ({
  name: `verify accepts a backup of the library with another ${what}`,
  file: 'apps/cli/actions/backup-verify-library',
  edits: [[condition, 'false']],
  test: 'apps/cli/backup-library',
  named: 'verify compares with the options',
}));
