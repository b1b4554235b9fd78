/** Builds what a daemon asks of the treasury. */
import { Claims } from '../daemon/claims/claims.js';
import type { DaemonContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { Extension } from '../daemon/extension.js';
import { confirmPaymentIds, paymentIdProblems } from '../service/describe/payment-id-problems.js';
import { stopSending } from '../service/ethereum/stop-sending.js';
import { transactionsOf } from '../service/ethereum/transaction-store.js';
import { plannedBudgetWarnings } from '../service/ledger/budget-warnings.js';
import { paymentWarningsOf } from '../service/ledger/warnings.js';

export function treasuryExtension(context: DaemonContext, daemon: Daemon): Extension {
  const claims = new Claims(context);
  const view = { context, daemon };
  return {
    claims,
    reports: {
      warningsOf: (shown) => paymentWarningsOf(daemon, context, shown),
      budgetWarnings: (policy, uses, ahead) => plannedBudgetWarnings(view, policy, uses, ahead),
      idProblems: () => paymentIdProblems(context, claims.copies),
      confirmIds: (params) => confirmPaymentIds(context, claims, params),
    },
    transactions: {
      ofRequest: (id) => transactionsOf(context).describe(id),
      problems: () => [...transactionsOf(context).problems.values()],
      stopSending: (id, tooLate) => stopSending(view, id, tooLate),
    },
  };
}
