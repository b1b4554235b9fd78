/**
 * What a daemon knows in advance about the backups of the shares that a request would create. It has that
 * from its own settings and from each holder's own report, never from the request. The protocol decides for
 * itself; these checks only keep people from approving in vain, or unawares.
 */
import type { MpcError, PartyName } from '../../../core/errors.js';
import { leaves } from '../../../mpc/crypto/access/policy.js';
import { sharedKeyError, sharedRecoveryKey } from '../../../mpc/protocol/backup-step.js';
import { undecidedError } from '../../party/backups/party-backups.js';
import { possibleHolders } from '../../party/operations/reshare.js';
import type { OperationRequest } from '../../party/operations/table.js';
import { inForce } from '../../party/sharings.js';
import type { DaemonContext } from '../context.js';
import type { BackupCoverage, BackupFolderState } from './backup-coverage.js';

type CheckContext = Pick<DaemonContext, 'self' | 'store' | 'isUp'>;

/** Returns the error with which the protocol would end for the holders' backups, if that is known. */
export function backupRefusalOf(
  context: CheckContext,
  coverage: BackupCoverage,
  content: OperationRequest,
): MpcError | undefined {
  // A peer that is away may have other settings by now.
  const holders = holdersNeedingBackups(context, content).filter(
    (party) => party === context.self || context.isUp(party),
  );
  const undecided = holders.filter((party) => coverage.folderOf(party) === 'undecided');
  if (undecided.length > 0) return undecidedError(undecided);
  if (content.operation !== 'keygen' && content.operation !== 'import') return undefined;
  const announced = holders.flatMap((party) => {
    const announcement = coverage.recoveryKeyOf(party);
    return announcement === undefined ? [] : [[party, announcement] as const];
  });
  const shared = sharedRecoveryKey(content.policy, new Map(announced));
  return shared && sharedKeyError(shared);
}

function holdersNeedingBackups({ store }: CheckContext, content: OperationRequest): readonly PartyName[] {
  switch (content.operation) {
    case 'keygen':
    case 'import':
      return leaves(content.policy);
    case 'refresh':
      return store.list([content.key]).flatMap((key) => inForce(key).sharing.parties);
    case 'reshare': {
      // No backup may stand in the way of removing a party, nor one that an interrupted resharing has added.
      const holders = leaves(content.policy);
      const possible = store.list([content.sharing.keyId]).flatMap(possibleHolders);
      const involved = [...content.parties, ...content.sharing.parties, ...possible];
      const removes = involved.some((party) => !holders.includes(party));
      return removes || content.lost.length > 0 ? [] : holders;
    }
    default:
      return [];
  }
}

const WARNINGS = {
  declined: (at) => `no backup is wanted at ${at}: a share that is lost there cannot be recovered`,
  undecided: (at) => `backups are not set up at ${at}`,
  failing: (at) => `the backup folder at ${at} cannot be used`,
  unknown: (at) => `no report on backups has come from ${at}, so a share there may get no backup`,
} satisfies Record<Exclude<BackupFolderState, 'ready'> | 'unknown', (at: string) => string>;

/** Tells approvers which of the parties that would get their first share of a key would not back it up. */
export function backupWarningsOf(coverage: BackupCoverage, content: OperationRequest): string[] {
  const holders = [...new Set(newHoldersIn(content))].toSorted();
  return Object.entries(WARNINGS).flatMap(([state, warning]) => {
    const at = holders.filter((party) => (coverage.folderOf(party) ?? 'unknown') === state);
    return at.length === 0 ? [] : warning(at.join(', '));
  });
}

function newHoldersIn(content: OperationRequest): readonly PartyName[] {
  switch (content.operation) {
    case 'keygen':
    case 'import':
      return leaves(content.policy);
    case 'reshare':
      return content.newcomers.map(({ party }) => party);
    case 'reshare-all':
      return content.entries.flatMap(({ resharing }) => resharing?.newcomers ?? []).map(({ party }) => party);
    default:
      return [];
  }
}
