/** Warns of the first payment to a payee's new address, because a forged invoice asks for such a change. */
import { titled } from '../../policy/wording.js';
import type { AddressChange } from '../../signer/daemon/approvals/former-payees.js';
import type { DaemonView } from '../../signer/service/parts.js';
import { indexesOf } from './indexes.js';

/** A payment that needs nobody ends the warning only for senders. Else a small one could hide the change. */
export type Reader = 'sender' | 'approver';

/** Returns the change that has given a payee the address `to`, if nothing has been paid there since. */
export function unpaidChangeTo(
  { daemon, context }: DaemonView,
  to: string,
  reader: Reader,
): AddressChange | undefined {
  const address = to.toLowerCase();
  const change = context.formerPayees.changeTo(address);
  const name = context.policyApprovals.file.policy?.names.get(address)?.name;
  if (change === undefined || name === undefined) return undefined;
  const paidAt = indexesOf(daemon, context).ledger.lastPaidAt(address, reader === 'approver');
  return paidAt >= change.since ? undefined : { ...change, name };
}

export const addressWarningsOf = (
  view: DaemonView,
  payments: readonly { readonly to: string }[],
  reader: Reader,
): string[] =>
  [...new Set(payments.map(({ to }) => to.toLowerCase()))].flatMap((to) => {
    const change = unpaidChangeTo(view, to, reader);
    return change === undefined
      ? []
      : `the address of ${titled(change.name)} has changed from ${change.old} to ${to}: before the first payment, confirm that with the payee, on a phone number that you already had`;
  });
