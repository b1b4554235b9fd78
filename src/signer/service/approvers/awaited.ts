/**
 * Finds the approvers that each unfinished request is waiting for at this console. Evaluating the approval
 * policy is slow, so each result is cached until its inputs change or it gets too old.
 */
import { setImmediate } from 'node:timers/promises';
import { asMpcError } from '../../../core/errors.js';
import { approversOf } from '../../../policy/checks.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import type { PolicyEvaluation } from '../../../policy/rules/rules.js';
import { excludedSenders } from '../../../policy/rules/senders.js';
import type { PublicContext } from '../../daemon/context.js';
import { approvalRequest, type ValidRequest } from '../../daemon/validate-request.js';
import type { ListedRequest } from '../open-requests.js';
import { awaitsApprovers } from '../open-requests.js';

/**
 * The maximum age of a cached result. Time alone can make a result outdated, because approvals expire and the
 * amounts left under limits change.
 */
const KEEP_MILLIS = 30_000;
/**
 * After this many milliseconds of evaluation, the loop yields to the event loop, so that the daemon can do
 * other work.
 */
const TURN_MILLIS = 10;

interface CachedApprovers {
  /** The inputs of the evaluation, joined into one string. The result is outdated if they change. */
  readonly grounds: string;
  readonly until: number;
  readonly people: ReadonlySet<string>;
}

export class AwaitedApprovers {
  readonly #context: PublicContext;
  readonly #answers = new WeakMap<ValidRequest, CachedApprovers>();

  constructor(context: PublicContext) {
    this.#context = context;
  }

  /** Returns, by request id, the approvers whose approval at this console would advance the request. */
  async of(requests: readonly ListedRequest[]): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
    const { clock, policyApprovals, decisions } = this.#context;
    const common = [policyApprovals.file.policy?.hash, decisions.changes].join();
    const all = new Map<string, ReadonlySet<string>>();
    let turn = clock.millis();
    for (const listed of requests) {
      const { valid } = listed;
      if (clock.millis() - turn > TURN_MILLIS) {
        await setImmediate();
        turn = clock.millis();
      }
      if (valid === undefined || !awaitsApprovers(this.#context, listed)) continue;
      const grounds = `${common} ${decisions.ofApprovers.approvalsOf(valid.id).length}`;
      let answer = this.#answers.get(valid);
      if (answer?.grounds !== grounds || answer.until <= turn) {
        answer = { grounds, until: turn + KEEP_MILLIS, people: this.#evaluate(valid) };
        this.#answers.set(valid, answer);
      }
      all.set(valid.id, answer.people);
    }
    return all;
  }

  #evaluate(valid: ValidRequest): ReadonlySet<string> {
    const { self, policyApprovals, decisions } = this.#context;
    const { policy } = policyApprovals.file;
    if (policy === undefined) return new Set();
    const people = new Set<string>();
    try {
      const request = approvalRequest(valid);
      const judgement = policyApprovals.judge(request);
      for (const person of judgement.decision === 'approved'
        ? furtherApprovers(policy, judgement)
        : judgement.people)
        if (!decisions.suspended.has(person)) people.add(person);
      for (const sender of excludedSenders(policy, request, judgement)) people.delete(sender);
    } catch (error) {
      // Ignore the error, so that one damaged key does not hide the requests for other keys.
      if (asMpcError(error).code === 'BUG') throw error;
    }
    for (const { approval, console } of decisions.ofApprovers.approvalsOf(valid.id))
      if (console === self) people.delete(approval.person);
    return people;
  }
}

/**
 * Returns the approvers to ask when this party's rules already allow the request, but a peer still needs
 * approvals. If further rules of this party are waiting for approvals, returns their approvers. Otherwise
 * returns all approvers.
 */
function furtherApprovers(policy: ApprovalPolicy, { verdicts }: PolicyEvaluation): readonly string[] {
  const waiting = policy.rules.filter(({ name }) =>
    verdicts.some(({ rule, state }) => rule === name && state === 'waits'),
  );
  return waiting.length === 0
    ? [...policy.people.keys()]
    : waiting.flatMap((rule) => approversOf(rule, policy));
}
