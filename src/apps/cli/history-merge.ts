/**
 * Implements `history --merge`: verifies the audit logs of several parties, and merges them into one history
 * of requests. The code calls this merged history the ledger.
 */

import { MpcError, type PartyName } from '../../core/errors.js';
import { loadCluster, partiesOf } from '../../signer/config/cluster.js';
import { ClusterCheck, logFilesOf } from '../../signer/storage/history/log-set.js';
import type { MergedHistory } from '../../signer/storage/history/merged-history.js';
import { locationOf, verifyFiles } from './actions/audit.js';

/**
 * Verifies audit logs, and reads them into `ledger`. `given` has the paths of log files, or of folders with
 * log files. Returns notes that tell the user which logs were merged and what is missing. Throws `FILE` if
 * the logs are invalid or belong to several clusters.
 */
export async function readLedger(
  ledger: MergedHistory,
  given: readonly string[],
  config: string,
  signal: AbortSignal,
): Promise<string[]> {
  const { paths, heads } = await logFilesOf(given);
  const cluster = new ClusterCheck();
  const {
    logs,
    faults: problems,
    missing,
  } = await verifyFiles(paths, {
    heads,
    signal,
    visit(record, party, file) {
      cluster.take(file, record);
      ledger.take(party, record);
    },
  });
  cluster.check();
  if (problems[0] !== undefined)
    throw new MpcError(
      'FILE',
      `the audit logs do not verify: ${locationOf(problems[0])}${problems[0].fault}`,
      {
        hint: 'keep the files as they are, and list all problems: ecdsa-mpc audit verify FILE...',
      },
    );
  ledger.finish();
  const parties = [...new Set(logs.flatMap(({ party }) => party ?? []))].sort();
  const absent = [...new Set([...ledger.parties, ...configuredParties(config)])].filter(
    (party) => !parties.includes(party),
  );
  return [
    `this history is merged from the verified logs of ${parties.join(', ')}`,
    ...(absent.length > 0 ? [`it may be partial: the logs of ${absent.sort().join(', ')} are missing`] : []),
    ...missing.map(({ party, what }) => `missing in the log of ${party}: ${what}`),
    ...(ledger.hasCommandSignatures
      ? ['signatures made without daemons are not listed; see `ecdsa-mpc audit show`']
      : []),
  ];
}

/**
 * Returns the parties of the cluster file. Returns an empty list if the file cannot be loaded, because an
 * auditor may have only the logs.
 */
function configuredParties(config: string): readonly PartyName[] {
  try {
    return partiesOf(loadCluster(config));
  } catch {
    return [];
  }
}
