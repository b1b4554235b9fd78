/** What people have decided on the open requests. This party takes no peer's word for a decision: it checks each one. */

import { checkPersonalApproval, checkRejection, type PersonalApproval } from '../../approvals/assertion.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { MAX_APPROVALS } from '../control-messages.js';
import type { ApprovalRequest } from './approval-request.js';
import type { PolicyContext, PolicyState } from './policy-state.js';

/** An approval is for a request that people have in mind. */
const MAX_APPROVAL_MILLIS = 31 * 24 * 3_600_000;

/** An approval that this party has checked. */
export interface CheckedApproval {
  readonly approval: PersonalApproval;
  /** The party at whose console it was given. */
  readonly console: PartyName;
}

/** What is known of an open request. */
export interface Open {
  /** Approvals, by person and console. */
  readonly given: Map<string, CheckedApproval>;
  /** By person. They stand apart, so that no approval takes their place. */
  rejections?: Map<string, CheckedApproval>;
  /** How many approvals each person has given, also those that have expired. */
  counts?: Map<string, number>;
  /** Whether the request changes the approval policy. */
  readonly isChange: boolean;
  /** The file that was in force when it came. */
  readonly policy: ApprovalPolicy | undefined;
  /** Set from when this party has read it and decides by the policy. */
  request?: ApprovalRequest;
}

export class OpenDecisions {
  readonly #context: PolicyContext;
  readonly #state: PolicyState;
  readonly #open = new Map<string, Open>();

  constructor(context: PolicyContext, state: PolicyState) {
    this.#context = context;
    this.#state = state;
  }

  /** From now on decisions of people on this request are taken, until the result is disposed. */
  open(id: string, operation: string | undefined): Disposable {
    const open: Open = {
      given: new Map(),
      isChange: operation === 'approvals',
      policy: this.#state.file.policy,
    };
    this.#open.set(id, open);
    return {
      [Symbol.dispose]: () => {
        if (this.#open.get(id) === open) this.#open.delete(id);
      },
    };
  }

  find(id: string): Open | undefined {
    return this.#open.get(id);
  }

  /** Throws `USAGE` when no request of that id is open. */
  of(id: string): Open {
    const open = this.#open.get(id);
    if (open !== undefined) return open;
    throw new MpcError('USAGE', 'there is no open request of that id', {
      hint: 'list the open requests: ecdsa-mpc requests',
    });
  }

  /** This party has read the open request, and decides on it by the policy. The approvals so far go to the audit log. */
  read(request: ApprovalRequest): Open {
    const open = this.of(request.id);
    open.request = request;
    for (const each of open.given.values()) this.#record(request.id, each);
    return open;
  }

  /** The approvals of a request that were checked here. */
  given(id: string): readonly CheckedApproval[] {
    return [...(this.#open.get(id)?.given.values() ?? [])];
  }

  /** A rejection of a request that was checked here, and counts. */
  rejection(id: string): CheckedApproval | undefined {
    const open = this.#open.get(id);
    return (
      open && [...(open.rejections?.values() ?? [])].find(({ approval }) => this.#mayReject(open, approval))
    );
  }

  /** Takes a person's decision on an open request. Returns whether it is new. Throws `FORBIDDEN` for one that does not count. */
  add(id: string, approval: PersonalApproval): boolean {
    const open = this.of(id);
    if (approval.decision === 'rejected') return this.#addRejection(id, open, approval);
    const isKnown = [...open.given.values()].some((each) => each.approval.signature === approval.signature);
    // The end may be in the log already while the session closes.
    const isOver = open.request !== undefined && !this.#context.audit.unfinished().has(id);
    if (isKnown || isOver) return false;
    const millis = approval.until - this.#context.clock.now().getTime();
    if (millis <= 0) throw uncounted(approval, 'it has expired');
    if (millis > MAX_APPROVAL_MILLIS) throw uncounted(approval, 'it would count for more than 31 days');
    const checked = { approval, console: checkPersonalApproval(this.#state.policy(), id, approval) };
    const { person, decision } = approval;
    const name = `${person} ${checked.console}`;
    // As long as one counts, others of the same would only fill the log.
    if (this.#counts(open.given.get(name))) return false;
    if (open.given.size >= MAX_APPROVALS && !open.given.has(name))
      throw uncounted(approval, `the request has ${MAX_APPROVALS} approvals already`);
    // A peer with one passkey could fill the log with approvals that expire at once.
    open.counts ??= new Map();
    const count = open.counts.get(person) ?? 0;
    if (count >= MAX_APPROVALS) throw uncounted(approval, `they have approved the request ${count} times`);
    open.counts.set(person, count + 1);
    open.given.set(name, checked);
    const { self, emit } = this.#context;
    emit({ event: 'approval', party: self, id, person, console: checked.console, decision });
    if (open.request !== undefined) this.#record(id, checked);
    return true;
  }

  #counts(checked: CheckedApproval | undefined): boolean {
    return (
      checked !== undefined && isGivenUnder(this.#state.policy(), checked.approval, this.#context.clock.now())
    );
  }

  /** Takes a rejection, whatever time it names and whoever decides at this party. Returns whether it is new. */
  #addRejection(id: string, open: Open, approval: PersonalApproval): boolean {
    const { self, emit, audit } = this.#context;
    const { person, decision } = approval;
    // The person may have been removed while the rejection was on its way.
    const policy = open.policy?.hash === approval.policy ? open.policy : this.#state.policy();
    const checked = { approval, console: checkRejection(policy, id, approval) };
    if (!this.#mayReject(open, approval))
      throw new MpcError(
        'FORBIDDEN',
        `${person} is suspended, and cannot reject a change of the approval policy`,
      );
    open.rejections ??= new Map();
    if (open.rejections.has(person)) return false;
    open.rejections.set(person, checked);
    emit({ event: 'approval', party: self, id, person, console: checked.console, decision });
    if (audit.unfinished().has(id)) this.#record(id, checked);
    return true;
  }

  /** A suspended person could otherwise keep every file out that does not name that person. */
  #mayReject({ isChange }: Open, { person }: PersonalApproval): boolean {
    return !isChange || !this.#state.people.suspended.has(person);
  }

  /** The log has the decisions already that were given before a restart. */
  #record(id: string, { approval }: CheckedApproval): void {
    const { audit, record } = this.#context;
    const isLogged = audit
      .unfinished()
      .get(id)
      ?.approvals.some(({ signature }) => signature === approval.signature);
    if (!isLogged) record({ event: 'approval', id, ...approval });
  }
}

/** Whether an approval was given under this file, and its time is not over. */
export const isGivenUnder = ({ hash }: ApprovalPolicy, approval: PersonalApproval, now: Date): boolean =>
  approval.policy === hash && approval.until > now.getTime();

const uncounted = ({ person }: PersonalApproval, why: string): MpcError =>
  new MpcError('FORBIDDEN', `the approval of ${person} does not count: ${why}`);
