/**
 * Checks again, offline, what the audit log of a party says of people: that each approval was signed by the passkey of the
 * person, and that enough of them stand before each request that the approval policy has approved. Whether the request
 * itself fitted the rule cannot be checked any more: the log has no messages, only their hashes.
 */

import { asMpcError, type PartyName } from '../core/errors.js';
import type { AuditRecord } from '../storage/audit/record.js';
import { checkPersonalApproval, checkRejection, type PersonalApproval } from './assertion.js';
import { guardedNames } from './key-names.js';
import { parseAcceptedPolicy } from './parse.js';
import type { ApprovalPolicy, Rule } from './policy.js';
import { judgeApprovals, type RuleJudgement, withNames } from './rules.js';

/** One approval that was checked again. */
interface Given extends Pick<PersonalApproval, 'person' | 'until' | 'policy'> {
  readonly console: PartyName;
}

function holds(policy: ApprovalPolicy, id: string, rejection: PersonalApproval): boolean {
  try {
    checkRejection(policy, id, rejection);
    return true;
  } catch (error) {
    if (asMpcError(error).code === 'FORBIDDEN') return false;
    throw error;
  }
}

/** What one log has told so far. Its files must come in order. */
export class RecordedApprovals {
  #policy: ApprovalPolicy | undefined;
  readonly #policies = new Map<string, ApprovalPolicy>();
  /** The open requests, by their ids: who has asked for what, and who has approved. */
  readonly #open = new Map<
    string,
    { readonly from: PartyName; readonly operation: string; readonly given: Given[] }
  >();

  /** What is wrong with the record, in words. */
  faultOf(record: AuditRecord): string | undefined {
    try {
      return this.#take(record);
    } catch (error) {
      return `is ${record.event}, and ${asMpcError(error).message}`;
    }
  }

  #take(record: AuditRecord): string | undefined {
    switch (record.event) {
      case 'continued':
        // What is in force comes next. Perhaps an earlier file was not given, or the clock by which files are named was wrong.
        this.#policy = undefined;
        return undefined;
      case 'requested':
      case 'carried':
        this.#open.set(record.id, { from: record.from, operation: record.operation, given: [] });
        return undefined;
      case 'approval':
        this.#check(record);
        return undefined;
      case 'decided':
        return record.decision === 'approved' && record.by === 'policy'
          ? this.#faultOfDecision(record)
          : undefined;
      case 'approval-policy':
        return this.#faultOfPolicy(record);
      case 'done':
      case 'failed':
      case 'undecided':
        this.#open.delete(record.id);
        return undefined;
      default:
        return undefined;
    }
  }

  /** Throws `FORBIDDEN` when the approval does not hold. */
  #check({ id, ...approval }: AuditRecord & { event: 'approval' }): void {
    const { person, decision, until, policy: hash } = approval;
    const policy = this.#policies.get(hash);
    // The file stands in an earlier part of the log, which was not given. The approval does not count any more.
    if (policy === undefined) return;
    // A daemon checks a rejection by a file of its own, which need not be the one that the rejection names.
    if (decision === 'rejected' && [...this.#policies.values()].some((each) => holds(each, id, approval)))
      return;
    const console = checkPersonalApproval(policy, id, approval);
    this.#open.get(id)?.given.push({ person, until, policy: hash, console });
  }

  #faultOfDecision({ id, rule: name, names, time }: AuditRecord & { event: 'decided' }): string | undefined {
    const policy = this.#policy;
    const rule = policy?.rules.find((each) => each.name === name);
    if (policy === undefined || rule === undefined)
      return `approves ${id} by a rule that the approval policy does not have`;
    const { from = '', operation = rule.operation, given = [] } = this.#open.get(id) ?? {};
    if (operation !== rule.operation) return `approves ${id} by "${name}", which is no rule for ${operation}`;
    const counted = given.filter((each) => each.policy === policy.hash && each.until > Date.parse(time));
    const judgeBy = (each: Rule): RuleJudgement =>
      judgeApprovals(each, { policy, request: { from }, given: counted });
    const own = judgeBy(rule);
    const guarded = guardedNames(policy, rule, names);
    const { state, reasons } = guarded.length === 0 ? own : withNames(own, guarded, policy, judgeBy);
    return state === 'allows'
      ? undefined
      : `approves ${id} without the approvals that its rule needs; "${name}": ${reasons.join(', ')}`;
  }

  #faultOfPolicy({
    policy: hash,
    text,
    request,
    from = '',
    approvals = [],
  }: AuditRecord & { event: 'approval-policy' }) {
    const before = this.#policy;
    const policy = parseAcceptedPolicy(text, 'the approval policy');
    this.#policy = policy;
    this.#policies.set(policy.hash, policy);
    if (policy.hash !== hash) return `has an approval policy of another hash than ${hash}`;
    if (request === undefined || before === undefined) return undefined;
    if (policy.previous !== before.hash)
      return 'has an approval policy that does not follow the one before it';
    const given = approvals
      .filter(({ decision }) => decision === 'approved')
      .map((approval) => ({
        person: approval.person,
        console: checkPersonalApproval(before, request, approval),
      }));
    const isAllowed = before.rules.some(
      (rule) =>
        rule.operation === 'approvals' &&
        judgeApprovals(rule, { policy: before, request: { from }, given }).state === 'allows',
    );
    return isAllowed ? undefined : 'changes the approval policy without enough approvals';
  }
}
