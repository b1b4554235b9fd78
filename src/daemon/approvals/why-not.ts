/** Says in one line why the approval policy does not allow a request. */
import type { Judgement, RuleVerdict } from '../../approvals/rules.js';
import { printable } from '../../core/untrusted.js';

const MAX_REASON = 300;

const OTHER_OPERATION = /^the rule is for [a-z]+$/;

/** How far a rule is from allowing the request. A rule for another operation is furthest. */
const distanceOf = ({ reasons }: RuleVerdict): number =>
  reasons.some((reason) => OTHER_OPERATION.test(reason)) ? Number.MAX_SAFE_INTEGER : reasons.length;

/** The line has room for few rules, so the nearest come first. */
export const whyNot = ({ verdicts }: Judgement): string =>
  printable(
    verdicts
      .toSorted((a, b) => distanceOf(a) - distanceOf(b))
      .map(({ rule, reasons }) => `${rule}: ${reasons.join(', ')}`)
      .join('; '),
    MAX_REASON,
  );
