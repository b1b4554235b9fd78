/** Hooks that let a test intervene at a daemon's gate. */

import { randomUUID } from 'node:crypto';
import type { CountedSpend } from '#src/signer/approvals/spending/spending.js';
import type { SigningSession } from '#src/signer/daemon/limits/cluster-limits.js';
import type { TestDaemon } from './daemons.js';

export const NOTHING_COUNTED: CountedSpend = { recorded() {}, takeBack() {}, ended() {} };

/** Returns a new session of alice and bob, for tests that admit requests themselves. */
export const newSession = (): SigningSession => ({
  id: randomUUID(),
  initiator: 'alice',
  signers: ['alice', 'bob'],
});

/**
 * Calls `instead` when the gate would add the amounts to the spend totals, just before it writes its audit
 * records.
 */
export function atCounting(
  { context: { policyApprovals } }: TestDaemon,
  instead: (count: () => CountedSpend) => CountedSpend,
): void {
  const admit = policyApprovals.admit.bind(policyApprovals);
  policyApprovals.admit = (...given) => {
    const admission = admit(...given);
    const confirm = admission.confirm.bind(admission);
    admission.confirm = () => {
      const count = confirm();
      return () => instead(() => count() ?? NOTHING_COUNTED);
    };
    return admission;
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
