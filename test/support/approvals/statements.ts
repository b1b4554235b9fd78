/** Helpers that deliver statements to a daemon, as a peer would. */
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import type { ApproverFreeze } from '#src/signer/approvals/people/freeze.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import type { Statement } from '#src/signer/daemon/statements/statement.js';
import { digestOf, type UnsignedStatement } from '#src/signer/party/freezes/prohibition-entry.js';
import type { TestDaemon } from '../daemons/daemons.js';

/** Delivers statements from the peer `from`. The daemon has processed them when this function returns. */
export const relay = (from: string, { daemon }: TestDaemon, ...statements: Statement[]): void =>
  void daemon.receive(
    from,
    'statements',
    encodeControl('statements', { statements, first: false, last: false }),
  );

export const relayDecisions = (
  from: string,
  to: TestDaemon,
  id: string,
  ...decisions: PasskeyApproval[]
): void =>
  relay(
    from,
    to,
    ...decisions.map(
      (approval) =>
        ({ type: approval.decision === 'approved' ? 'approval' : 'rejection', id, approval }) as const,
    ),
  );

export const giveFreeze = ({ context }: TestDaemon, freeze: ApproverFreeze): void =>
  context.statements.add({ type: 'freeze', freeze });

export const signedBy = (
  identity: TestDaemon['context']['identity'],
  statement: UnsignedStatement,
): Statement => ({
  ...statement,
  signed: identity.sign(digestOf(statement)),
});
