/** Says in one line why the approval policy does not allow a request. */
import type { Judgement } from '../../approvals/rules.js';
import { printable } from '../../core/untrusted.js';

const MAX_REASON = 300;

/** The line has room for few rules, so the nearest come first. */
export const whyNot = ({ nearest }: Judgement): string =>
  printable(nearest.map(({ rule, reasons }) => `${rule}: ${reasons.join(', ')}`).join('; '), MAX_REASON);
