/** Lets a test store rows as an earlier version did, and convert them. */
import { z } from 'zod';
import type { DaemonContext } from '#src/signer/daemon/context.js';
import type { JournalContext } from '#src/signer/migrations/context.js';
import { JOURNAL_STEPS } from '#src/signer/migrations/journal/steps.js';
import type { Journal, JournalTable } from '#src/signer/storage/journal/journal.js';

const anyValue = z.custom<object>(() => true);

/** Returns a table that takes rows of any shape. */
export const rawTable = (journal: Pick<Journal, 'table'>, name: string): JournalTable<object> =>
  journal.table(name, anyValue);

/** Runs all steps on the journal of a running daemon, which sees the result after its restart. */
export function convertRowsAt({ store, journal, policyApprovals }: DaemonContext): void {
  const context = {
    store,
    journal,
    policy: () => policyApprovals.file.policy,
    approvalMode: () => policyApprovals.mode,
  } as JournalContext;
  for (const step of JOURNAL_STEPS) step(context);
}
