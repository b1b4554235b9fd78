/**
 * Computes a request's progress under each rule that still waits for approvals. A rule can require approvals
 * at the consoles of several parties. So the result also lists the other consoles at which an approval would
 * help.
 */

import type { PartyName } from '../../../core/errors.js';
import { approversOf, consolesOf } from '../../../policy/checks.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { areIndependent, type RuleRequest } from '../../../policy/rules/rules.js';
import { excludesAsSender } from '../../../policy/rules/senders.js';
import type { CommandResult } from '../../../signer/api/schemas.js';

export interface RuleProgress {
  readonly rule: string;
  readonly given: number;
  readonly needed: number;
  /** The approvers who can give the missing approvals. */
  readonly people: readonly string[];
  /** Who is missing, in words. It is set for a rule with `including`, where not all of `people` will do. */
  readonly reason?: string | undefined;
  /**
   * The other consoles at which an approval would help. Empty unless an approval must come from another
   * console. The origins come from the approval policy in force.
   */
  readonly elsewhere: readonly { readonly party: PartyName; readonly origin: string }[];
}

/**
 * Returns the progress of each waiting rule, starting with the rule that needs the fewest further approvals.
 */
export function progressOf(
  policy: ApprovalPolicy,
  { from, parties, senders }: Pick<RuleRequest, 'from' | 'parties' | 'senders'>,
  { party: self, verdicts, given }: Pick<CommandResult<'explain'>, 'party' | 'verdicts' | 'given'>,
): RuleProgress[] {
  const all = verdicts.flatMap(({ rule: name, state, missing }): RuleProgress[] => {
    const rule = state === 'waits' ? policy.rules.find((each) => each.name === name) : undefined;
    if (rule === undefined) return [];
    // Count only the approvers that the rule names. Leave out an approver who operates the requesting party
    // (`asks` lists the parties that an approver operates).
    const counted = given.filter(
      ({ person }) =>
        approversOf(rule, policy).includes(person) &&
        !policy.people.get(person)?.asks.includes(from) &&
        !excludesAsSender(rule, { senders }, person),
    );
    const used = new Set(counted.map((each) => each.console));
    const needed = rule.approvals;
    const consoles = consolesOf(rule);
    // An approval at the console of `party` helps in two cases:
    //
    // - The rule needs approvals at more consoles. The local console (`self`) has one already, and the
    //   console of `party` has none.
    // - Enough approvers and consoles have taken part, but too few approvals are *independent*. Two approvals
    //   are independent if they differ in both approver and console.
    const isWanted = (party: PartyName): boolean =>
      used.size < consoles
        ? used.has(self) && !used.has(party)
        : missing === undefined && !areIndependent(rule, policy, counted);
    const elsewhere = Array.from(policy.consoles, ([party, origin]) => ({ party, origin })).filter(
      ({ party }) => party !== self && (parties?.includes(party) ?? true) && isWanted(party),
    );
    // Omit a rule that has all its approvals and only waits for another rule.
    if (missing === undefined && used.size >= consoles && elsewhere.length === 0) return [];
    const { approvals = 0, people = [] } = missing ?? {};
    const progress = { rule: name, given: needed - approvals, needed, people, elsewhere };
    return [rule.including === undefined ? progress : { ...progress, reason: missing?.reason }];
  });
  return all.sort((a, b) => a.needed - a.given - (b.needed - b.given));
}
