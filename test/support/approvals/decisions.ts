/** Helpers that deliver decisions to a daemon, as a peer would. */
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import type { ApproverFreeze } from '#src/signer/approvals/people/freeze.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import type { SignedDecision } from '#src/signer/daemon/decisions/decision-messages.js';
import { digestOf, type UnsignedDecision } from '#src/signer/party/freezes/prohibition-entry.js';
import type { TestDaemon } from '../daemons/daemons.js';

/** Delivers decisions from the peer `from`. The daemon has processed them when this function returns. */
export const relay = (from: string, { daemon }: TestDaemon, ...decisions: SignedDecision[]): void =>
  void daemon.receive(
    from,
    'decisions',
    encodeControl('decisions', { decisions, first: false, last: false }),
  );

export const relayDecisions = (
  from: string,
  to: TestDaemon,
  id: string,
  ...approvals: PasskeyApproval[]
): void =>
  relay(
    from,
    to,
    ...approvals.map(
      (approval) =>
        ({ type: approval.decision === 'approved' ? 'approval' : 'rejection', id, approval }) as const,
    ),
  );

export const giveFreeze = ({ context }: TestDaemon, freeze: ApproverFreeze): void =>
  context.decisions.add({ type: 'freeze', freeze });

export const signedBy = (
  identity: TestDaemon['context']['identity'],
  decision: UnsignedDecision,
): SignedDecision => ({
  ...decision,
  signed: identity.sign(digestOf(decision)),
});
