/**
 * Checks again, offline, what the audit log of a party says of people. Each approval must be signed by the passkey of the person,
 * for the id of the recorded request. Where the approval policy decides, each approved request must meet a rule, with enough
 * approvals. docs/operate/audit.md says what a rewritten log can still claim.
 */

import { isForPeopleOnly, isLot, ruleOperationOf } from '../config/operations.js';
import { asMpcError, type PartyName } from '../core/errors.js';
import { isInLot } from '../storage/audit/lot-tree.js';
import type { AuditEventOf, AuditRecord } from '../storage/audit/record.js';
import { RecordedIds } from '../storage/audit/recorded-ids.js';
import { checkPersonalApproval, checkRejection, liftingsIn, type PersonalApproval } from './assertion.js';
import { guardedNames } from './key-names.js';
import { parseAcceptedPolicy } from './parse.js';
import type { ApprovalPolicy, Rule } from './policy.js';
import { type ToldRequest, unmetConditions } from './recorded-conditions.js';
import { faultOfFreeze } from './recorded-freezes.js';
import { judgeApprovals, type RuleJudgement, withNames } from './rules.js';
import { titled } from './wording.js';

/** One approval that was checked again. */
interface Given extends Pick<PersonalApproval, 'person' | 'until' | 'policy'> {
  readonly console: PartyName;
  readonly liftings: readonly string[];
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

interface RecordedDecision extends Pick<AuditEventOf<'decided'>, 'id' | 'by' | 'rule' | 'rules' | 'names'> {
  readonly time: string;
  readonly approvers?: readonly string[];
}

/** An open request. */
interface Open {
  readonly request: ToldRequest['request'];
  readonly given: Given[];
  keyNames: ToldRequest['keyNames'];
  read?: AuditEventOf<'facts'> | undefined;
  /** Whether the approval policy has decided, and whether facts were recorded, all the time since the request came. */
  needsPolicy: boolean;
  hasFacts: boolean;
  rejectedBy?: string;
  isApproved?: boolean;
}

/** What one log has told so far. Its files must come in order. */
export class RecordedApprovals {
  #policy: ApprovalPolicy | undefined;
  readonly #policies = new Map<string, ApprovalPolicy>();
  #settings: Partial<Pick<AuditEventOf<'opened'>, 'approval' | 'facts'>> = {};
  readonly #ids = new RecordedIds();
  readonly #open = new Map<string, Open>();
  /** By approver and party: the latest lifting of a suspension since the daemon's start. A crash may lose the record of a later one. */
  readonly #liftings = new Map<string, Map<PartyName, string>>();
  /** The hash of the last record, and whether all records before it were given. */
  #last: string | undefined;
  #isWhole = false;
  #format = 1;
  #version: string | undefined;

  /** What is wrong with the record, in words. */
  faultOf(record: AuditRecord): string | undefined {
    if (record.event === 'opened' || record.event === 'continued') {
      this.#begin(record);
      this.#format = record.format ?? 1;
      if (record.event === 'opened') this.#version = record.version;
    }
    this.#last = record.hash;
    const open = 'id' in record ? this.#open.get(record.id) : undefined;
    const ofId = this.#ids.faultOf(record, open?.request);
    try {
      const fault = this.#take(record, open);
      return ofId ?? fault;
    } catch (error) {
      return ofId ?? `is ${record.event}, and ${asMpcError(error).message}`;
    }
  }

  #begin({ event, n, previous }: AuditRecord): void {
    if (event === 'opened' || previous !== this.#last) this.#liftings.clear();
    if (previous === this.#last) return;
    this.#version = undefined;
    this.#isWhole = event === 'opened' && n === 1;
    this.#open.clear();
    this.#policy = undefined;
    this.#settings = {};
  }

  #take(record: AuditRecord, open: Open | undefined): string | undefined {
    switch (record.event) {
      case 'continued':
        // What is in force comes next.
        this.#policy = undefined;
        return undefined;
      case 'opened':
      case 'settings':
        this.#settings = record;
        for (const each of this.#open.values()) {
          each.needsPolicy &&= this.#decidesByPolicy();
          each.hasFacts &&= record.facts === true;
        }
        return undefined;
      case 'requested':
        this.#open.set(record.id, {
          request: record,
          given: [],
          keyNames: [record.keyName],
          needsPolicy: this.#decidesByPolicy(),
          hasFacts: this.#settings.facts === true,
        });
        return undefined;
      case 'carried': {
        const before = open ?? { keyNames: undefined, needsPolicy: false, hasFacts: false };
        this.#open.set(record.id, { ...before, request: record, given: [], isApproved: record.approved });
        return undefined;
      }
      case 'facts':
        if (open !== undefined) open.read = record;
        return undefined;
      case 'terms':
      case 'holders':
        for (const each of this.#open.values())
          if (each.request.key === record.key) each.keyNames &&= [...each.keyNames, record.name];
        return undefined;
      case 'approval':
        return this.#faultOfApproval(record, open);
      case 'rejection':
        return this.#faultOfRejection(record);
      case 'decided':
        if (record.decision === 'approved') {
          if (open !== undefined) open.isApproved = true;
          return this.#faultOfLot(open) ?? this.#faultOfDecision(record, open);
        }
        this.#open.delete(record.id);
        return undefined;
      case 'signing':
      case 'committed':
        return open && hasId(open) ? this.#faultOfGate(record, open) : undefined;
      case 'suspension':
        return void this.#noteLifting(record);
      case 'freeze':
      case 'unfreeze':
        return faultOfFreeze(this.#policy, record);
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

  #noteLifting({ person, by, lifting, ignored = [] }: AuditEventOf<'suspension'>): void {
    const liftings = this.#liftings.get(person) ?? new Map<PartyName, string>();
    if (lifting !== undefined) this.#liftings.set(person, liftings.set(by, lifting));
    for (const party of ignored) liftings.delete(party);
  }

  /** A log that has an approval policy and names no approval mode is judged by that policy. */
  #decidesByPolicy(): boolean {
    const { approval } = this.#settings;
    return approval === undefined ? this.#policy !== undefined : approval === 'policy';
  }

  /** A daemon checks a rejection by a file of its own, which need not be the one that the rejection names. */
  #isRejection(id: string, decided: PersonalApproval): boolean {
    return (
      decided.decision === 'rejected' && [...this.#policies.values()].some((each) => holds(each, id, decided))
    );
  }

  /** Throws `FORBIDDEN` when the approval does not hold. */
  #faultOfApproval(
    { id, ...approval }: AuditEventOf<'approval'>,
    open: Open | undefined,
  ): string | undefined {
    const { person, until, policy: hash } = approval;
    if (this.#isRejection(id, approval)) {
      if (open !== undefined) open.rejectedBy = person;
      return undefined;
    }
    const policy = this.#policies.get(hash);
    // Otherwise the file may stand in an earlier part of the log, which was not given. The approval does not count any more.
    if (policy === undefined)
      return this.#isWhole
        ? `has a decision of ${person} that no approval policy of the log proves`
        : undefined;
    const console = checkPersonalApproval(policy, id, approval);
    open?.given.push({ person, until, policy: hash, console, liftings: liftingsIn(approval) });
    return undefined;
  }

  #faultOfRejection(rejection: AuditEventOf<'rejection'>): string | undefined {
    const { id, person } = rejection;
    return this.#isRejection(id, rejection)
      ? undefined
      : `has a rejection of ${id} that no passkey of ${person} in the approval policy has signed`;
  }

  /** A request may use the approval of a lot only if that lot names it, and stands approved. */
  #faultOfLot(open: Open | undefined): string | undefined {
    if (open?.request.lot === undefined) return undefined;
    const { id, from, operation, lot: lotId, lotProof = [] } = open.request;
    const lot = this.#open.get(lotId);
    if (!lot?.isApproved || lot.rejectedBy !== undefined)
      return `approves ${id} by the batch ${lotId}, which is not approved, or has ended`;
    const { request } = lot;
    const isOfKind = isLot(request.operation) && ruleOperationOf(request.operation) === operation;
    return isOfKind && request.from === from && hasId(lot) && isInLot(id, lotProof, request.items?.[0])
      ? undefined
      : `approves ${id} by the batch ${lotId}, which does not name it`;
  }

  /** A gate record that names a rule is judged like a decision, by the approvals of the approvers that it names. */
  #faultOfGate(record: AuditRecord & { event: 'signing' | 'committed' }, open: Open): string | undefined {
    const { event, id, rule, approvers = [] } = record;
    if (event === 'signing' && open.rejectedBy !== undefined)
      return `signs ${id}, which ${open.rejectedBy} has rejected`;
    if (rule === undefined) return undefined;
    const given = this.#open.get(open.request.lot ?? id)?.given ?? [];
    const unproved = approvers.find((name) => !given.some(({ person }) => person === name));
    if (unproved !== undefined) return `names ${unproved} as an approver of ${id}, without an approval`;
    const covers = ({ person, liftings }: Given): boolean =>
      [...(this.#liftings.get(person)?.values() ?? [])].every((lifting) => liftings.includes(lifting));
    const voided = approvers.find((name) => !given.some((each) => each.person === name && covers(each)));
    if (voided !== undefined)
      return `counts an approval of ${id} that the lifting of ${voided}'s suspension has voided`;
    return this.#faultOfDecision({ ...record, by: 'policy', approvers }, open);
  }

  #faultOfDecision(
    { id, by, rule: name, rules: together, names, time, approvers }: RecordedDecision,
    open: Open | undefined,
  ): string | undefined {
    if (by !== 'policy')
      return open && (open.needsPolicy || isForPeopleOnly(open.request.operation)) && hasId(open)
        ? `approves ${id} by ${by}, while the approval policy decides`
        : undefined;
    const policy = this.#policy;
    const rules = (together ?? [name]).flatMap(
      (each) => policy?.rules.find((rule) => rule.name === each) ?? [],
    );
    if (policy === undefined || rules.length < (together?.length ?? 1))
      return `approves ${id} by a rule that the approval policy does not have`;
    if (rules[0]!.name !== name) return `approves ${id} by a rule that is not the first of its rules`;
    const { from = '', operation = rules[0]!.operation } = open?.request ?? {};
    const other = rules.find((rule) => ruleOperationOf(operation) !== rule.operation);
    if (other !== undefined) return `approves ${id} by "${other.name}", which is not a rule for ${operation}`;
    const unmet =
      open && hasId(open)
        ? unmetConditions(rules, policy, toldOf(open, this.#format, this.#version), Date.parse(time))
        : [];
    if (unmet.length > 0) {
      const named = rules.map((rule) => titled(rule.name)).join(' and ');
      return `approves ${id} by ${named}, which ${together ? 'do' : 'does'} not allow it: ${unmet.join(', ')}`;
    }
    const given = this.#open.get(open?.request.lot ?? id)?.given ?? [];
    const counted = given
      .filter((each) => each.policy === policy.hash && each.until > Date.parse(time))
      .filter(({ person }) => approvers?.includes(person) ?? true);
    const judgeBy = (each: Rule): RuleJudgement =>
      judgeApprovals(each, { policy, request: { from }, given: counted });
    for (const rule of rules) {
      const own = judgeBy(rule);
      const guarded = guardedNames(policy, rule, names);
      const { state, reasons } = guarded.length === 0 ? own : withNames(own, guarded, policy, judgeBy);
      if (state !== 'allows')
        return `approves ${id} without the approvals that its rule needs; ${titled(rule.name)}: ${reasons.join(', ')}`;
    }
    return undefined;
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
    if (policy.hash !== hash) return `has an approval policy whose hash is not ${hash}`;
    if (request === undefined || before === undefined) return undefined;
    if (policy.previous !== before.hash)
      return 'has an approval policy that does not follow the one before it';
    // The report lists such a policy as installed.
    const isByOperator =
      this.#settings.approval === 'manual' || (!this.#decidesByPolicy() && before.people.size === 0);
    if (isByOperator && approvals.length === 0) return undefined;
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

/** Whether the request is of format 4 or later. Earlier formats tell too little for some checks. */
const hasId = ({ request }: Open): boolean => request.nonce !== undefined;

/** A request without a note and without facts has no record of them. */
const toldOf = (
  { request, keyNames, hasFacts, read }: Open,
  format: number,
  version: string | undefined,
): ToldRequest => ({
  format,
  version,
  request,
  keyNames,
  read: hasFacts ? (read ?? { facts: [] }) : undefined,
});
