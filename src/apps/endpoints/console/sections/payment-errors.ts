/** Words the errors of payments for the console, which has buttons in place of flags, commands and fields. */
import { MpcError } from '../../../../core/errors.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { withInvoiceNumbers } from '../../../../treasury/ledger/invoice-numbers.js';
import { Overlap } from '../../../../treasury/payments/refusals.js';

/** Matches a flag, a command, a field or a page of the manual. */
const FOR_OPERATORS = /`|(^|\s)--[a-z]|ecdsa-mpc [a-z]|docs\//;

const HINTS: Readonly<Partial<Record<MpcError['code'], string>>> = {
  DISAGREEMENT: 'leave this payment out. If it has failed, open it in Payments, and tap Retry',
  REJECTED: 'send fewer payments at once, or ask an approver to change the rules',
};

export function hintForConsole(error: Pick<MpcError, 'code' | 'hint'>): string | undefined {
  const { code, hint } = error;
  if (error instanceof Overlap)
    return 'open that payment or its file in Payments, and replace or cancel it there';
  return hint === undefined || !FOR_OPERATORS.test(hint) ? hint : (HINTS[code] ?? 'ask an operator');
}

export const withConsoleErrors =
  <T>(route: (call: ConsoleCall) => Promise<T>) =>
  (call: ConsoleCall): Promise<T> =>
    route(call).catch((error: unknown) => {
      if (!(error instanceof MpcError) || error.code === 'BUG') throw error;
      const message = withInvoiceNumbers(call.service.daemon, error.message);
      throw new MpcError(error.code, message, { hint: hintForConsole(error) });
    });
