/** Steps in at a daemon's gate. */
import type { CountedSpend } from '#src/approvals/spending.js';
import type { TestDaemon } from './daemons.js';

/** Runs `instead` where the gate would count the amounts, just before its records. */
export function atCounting(
  { context: { policyApprovals } }: TestDaemon,
  instead: (count: () => CountedSpend) => CountedSpend,
): void {
  const admit = policyApprovals.admit.bind(policyApprovals);
  policyApprovals.admit = (requests) => {
    const admission = admit(requests);
    return { ...admission, count: () => instead(admission.count) };
  };
}

/** Calls `act` once, when the next attempt has passed the checks before its session. */
export function atSessionStart({ context }: TestDaemon, act: () => unknown): void {
  const { during } = context;
  const once: typeof during = async (...given) => {
    Object.assign(context, { during });
    await act();
    return await during(...given);
  };
  Object.assign(context, { during: once });
}
