/** Says in one line why the approval policy does not allow a request. */
import type { Judgement } from '../../approvals/rules.js';
import { printable } from '../../core/untrusted.js';

const MAX_REASON = 300;

export const whyNot = ({ verdicts }: Judgement): string =>
  printable(verdicts.map(({ rule, reasons }) => `${rule}: ${reasons.join(', ')}`).join('; '), MAX_REASON);
