/** Hooks that let a test intervene at a daemon's gate. */
import type { CountedSpend } from '#src/approvals/spending.js';
import type { TestDaemon } from './daemons.js';

/**
 * Calls `instead` when the gate would add the amounts to the spend totals, just before it writes its audit
 * records.
 */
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

/** Calls `act` once, after the next attempt has passed its checks and before its session starts. */
export function atSessionStart({ context }: TestDaemon, act: () => unknown): void {
  const { during } = context;
  const once: typeof during = async (...given) => {
    Object.assign(context, { during });
    await act();
    return await during(...given);
  };
  Object.assign(context, { during: once });
}
