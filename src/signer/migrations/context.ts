/** The interface of the steps that convert the journal. */
import type { ApprovalPolicy } from '../../policy/policy.js';
import type { SecretFolder } from '../storage/files/folder.js';
import type { Journal } from '../storage/journal/journal.js';
import type { Keystore } from '../storage/keystore/keystore.js';

export interface JournalContext {
  /** The open key store, which holds the lock of the state folder. */
  readonly store: Keystore;
  /** The plain files of the state folder. */
  readonly folder: SecretFolder;
  readonly journal: Journal;
  /** The approval policy. It is read at the first call. */
  readonly policy: () => ApprovalPolicy | undefined;
  /** The approval mode of the last daemon, if the audit log has it. It is read at the first call. */
  readonly approvalMode: () => string | undefined;
}

/**
 * Converts values in the journal's tables. The changes of all steps are written together, so a step must
 * neither sync the journal nor write a file. See `Journal.upgrade`.
 */
export type JournalStep = (context: JournalContext) => void;
