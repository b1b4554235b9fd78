/**
 * Decides on requests by the approval policy: a rule must allow what this party has read in the request, and enough people
 * must have approved it with their passkeys. Every daemon judges by itself, also requests of its own users.
 */

import { changesOf, newWarnings, readingOfChange } from '../../approvals/changes.js';
import type { SumName } from '../../approvals/condition.js';
import { type KeyNames, namesOf } from '../../approvals/key-names.js';
import { type FirstUse, People } from '../../approvals/people.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { storedGroupSchema } from '../../approvals/replacements.js';
import type { Judgement } from '../../approvals/rules.js';
import { type Counted, Spending } from '../../approvals/spending.js';
import { isForPeopleOnly } from '../../config/operations.js';
import { type Catalog, catalogOf } from '../../content/catalog.js';
import { fromHex } from '../../core/bytes.js';
import { boundsOf } from '../../core/clock.js';
import { MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { refused } from '../../party/operations/fields.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { BusyError } from '../requests/key-lock.js';
import { type ApprovalRequest, type Decision, rejecting } from './approval-request.js';
import type { ManualApprovals } from './manual-approvals.js';
import { PolicyChanges } from './policy-changes.js';
import { INSTALL, PolicyFile } from './policy-file.js';
import type { PolicyContext, PolicyState } from './policy-state.js';
import type { PolicyChange } from './stored-changes.js';
import { type Verdict, verdictOf } from './verdict.js';

export type StateFolder = Pick<SecretFolder, 'path' | 'read' | 'replace'>;

/** The requests of one session, which the rules allow together. Their amounts are reserved until this is disposed. */
export interface Admission extends Disposable {
  readonly judgements: readonly Judgement[];
  /** Counts the amounts durably, in place of the reservation. */
  readonly count: () => Counted;
}

export class PolicyApprovals {
  /** Whether the settings say that the approval policy decides. */
  isInForce = false;
  readonly file: PolicyFile;
  readonly people: People;
  /** Called when there is news for peers: another file. */
  changed: () => void = () => {};
  /** Each is called at once when another file is in force. */
  readonly watchers = new Set<() => void>();
  readonly #context: PolicyContext;
  readonly #spending: Spending;
  /** Where requests wait for people. */
  readonly #waiting: ManualApprovals;
  readonly #changes: PolicyChanges;

  /** `folder` is the state folder. Throws `CONFIG` or `FILE` when a file in it cannot be used. */
  constructor(context: PolicyContext, folder: StateFolder, waiting: ManualApprovals) {
    this.#context = context;
    this.file = new PolicyFile(context, folder);
    this.people = new People(context, folder);
    // The file may have been changed while no daemon ran.
    if (this.file.policy !== undefined) this.people.begin(this.file.policy);
    this.#spending = new Spending(
      folder,
      (id) => context.audit.unfinished().get(id)?.hasBegun === false,
      context.journal.table('replacements', storedGroupSchema),
    );
    this.#waiting = waiting;
    const state: PolicyState = {
      file: this.file,
      people: this.people,
      policy: () => this.#policy(),
      decides: (operation) => this.decides(operation),
    };
    this.#changes = new PolicyChanges(context, state);
  }

  /** Whether the approval policy decides on requests for this operation. */
  decides(operation: string): boolean {
    if (this.isInForce || isForPeopleOnly(operation)) return true;
    if (operation !== 'approvals' || !this.file.policy?.people.size) return false;
    // Otherwise one requester could replace the rule by which freezes are lifted.
    const mode = this.#context.approvalMode();
    return mode === 'auto' || mode === 'command';
  }

  hashFor(operation: string): string | undefined {
    return operation === 'approvals' || this.decides(operation) ? this.file.policy?.hash : undefined;
  }

  isBehind(initiator: PartyName): boolean {
    return this.#context.isBehind(initiator);
  }

  /** What the approval policy lists for readers, where it decides. */
  get catalog(): Catalog | undefined {
    const { policy } = this.file;
    return this.isInForce && policy !== undefined ? catalogIn(policy) : undefined;
  }

  /** The sums, for a recovery. */
  get spending(): Pick<Spending, 'spent' | 'inherit' | 'recent'> {
    return this.#spending;
  }

  /** What its lists call addresses. */
  get names(): ApprovalPolicy['names'] | undefined {
    return this.isInForce ? this.file.policy?.names : undefined;
  }

  /** Reads the file again. Throws `CONFIG` or `FILE`, and then the last one stays in force. */
  read(): void {
    if (this.file.read()) this.#begin();
  }

  /** Puts a file in force that the user of this party has chosen. Throws `CONFIG` when there is something wrong with it. */
  install(text: string): ApprovalPolicy {
    const policy = this.file.install(text);
    this.#begin();
    return policy;
  }

  /** Ids of the requests that wait for people. */
  get waiting(): readonly string[] {
    return this.#waiting.waiting;
  }

  isWaiting(id: string): boolean {
    return this.#waiting.isWaiting(id);
  }

  /** Whether people at the consoles have to decide on the request, and not the operator. */
  waitsForPeople({ id }: { readonly id: string }): boolean {
    return this.#waiting.waitsForPolicy(id);
  }

  /** Decides on an open request; see `Approval`. */
  async wait(request: ApprovalRequest, signal: AbortSignal): Promise<Decision> {
    throwIfAborted(signal);
    this.#context.statements().decisions.logged(request.id);
    return (
      this.decisionOn(request) ?? this.#waiting.wait(request, signal, 'policy', this.#awaitsCatchUp(request))
    );
  }

  /** Ends the waiting of a request, unless the verdict is still to wait. After a reload, the policy takes over from the operator. */
  settle(request: ApprovalRequest): void {
    if (this.decides(request.operation) && !this.#waiting.waitsForPolicy(request.id))
      this.#waiting.handOver(request.id);
    const decision = this.#waiting.waitsForPolicy(request.id) ? this.decisionOn(request) : undefined;
    if (decision !== undefined) this.#waiting.decide(request.id, decision);
    else if (this.#waiting.isQuiet(request.id) && !this.#awaitsCatchUp(request))
      this.#waiting.announce(request.id);
  }

  /** Whether only a missed policy change could allow the request. No approver can act on it, so none is notified. */
  #awaitsCatchUp(request: ApprovalRequest): boolean {
    const verdict = this.isBehind(request.from) ? this.verdictOn(request) : undefined;
    return verdict?.is === 'wait' && verdict.until === 'caught up';
  }

  /**
   * Notes that `party` has seen a person use a new passkey. Returns the fingerprint. Throws `FORBIDDEN` when the proof does
   * not hold.
   */
  enrol(party: PartyName, use: FirstUse): string {
    return this.people.addUse(this.#policy(), party, use);
  }

  /** See {@link PolicyChanges.checkNext}. */
  checkNext(text: string): void {
    this.#changes.checkNext(text);
  }

  /** The file `text` as a change of the one in force here, in words. */
  readChange(text: string): ReturnType<typeof readingOfChange> {
    const [before, after] = [this.#policy(), this.file.next(text)];
    const { unnamed } = this.#context.statements().prohibitions;
    return readingOfChange(changesOf(before, after), newWarnings(before, after, unnamed));
  }

  /** What counts for a limit per day of a rule in force, as a decimal number. */
  spent(rule: string, sum: SumName): string {
    return this.#spending.spent(this.#policy(), rule, this.#context.clock.now(), sum);
  }

  /** See {@link Spending.followClock}. */
  followClock(): void {
    const { clock } = this.#context;
    this.#spending.followClock(clock.now().getTime(), boundsOf(clock).settled);
  }

  /** Puts in force what an approved request wants. A peer that was faster may have sent it already. */
  change(id: string, text: string, change: PolicyChange): void {
    if (text === this.file.policy?.text || this.file.hasApplied(id, text)) return;
    this.file.change(this.file.next(text), id, change);
    this.#begin();
  }

  /** See {@link PolicyChanges.takeMissed}. */
  takeMissed(sender: PartyName, change: PolicyChange): void {
    if (this.#changes.takeMissed(sender, change)) this.#begin();
  }

  /** Gathers the inputs of the verdict. Throws `CONFIG` when no approval policy is installed. */
  verdictOn(request: ApprovalRequest): Verdict {
    const policy = this.#policy();
    const spending = this.#spending;
    const now = this.#context.clock.now();
    const { agreed } = boundsOf(this.#context.clock);
    const { decisions, suspended } = this.#context.statements();
    return verdictOf({
      request,
      policy,
      isBehind: this.isBehind(request.from),
      key: this.#namesOf(request),
      approvals: decisions
        .approvalsOf(request.lot ?? request.id)
        .map(({ approval: { person }, console }) => ({ person, console })),
      rejection: decisions.rejectionOf(request.id)?.approval,
      suspended,
      spent: (rule, sum) => spending.spent(policy, rule, now, sum),
      replaced: spending.replacedBy(policy, request.messages, now),
      spentOrReserved:
        spending.hasReservations || agreed < now.getTime()
          ? (rule, sum) => spending.spentOrReserved(policy, rule, new Date(agreed), sum)
          : undefined,
      now,
    });
  }

  /** What each rule says of a request. Throws as {@link verdictOn} does. */
  judge(request: ApprovalRequest): Judgement {
    return this.verdictOn(request).judgement;
  }

  /** The verdict as this party's answer, or nothing while the request waits. A reservation holds up only the session. */
  decisionOn(request: ApprovalRequest): Decision | undefined {
    const by = 'policy';
    if (this.file.policy === undefined)
      return { decision: 'rejected', by, reason: `${this.#context.self} has no approval policy` };
    const verdict = this.verdictOn(request);
    if (verdict.is === 'deny') return rejecting(by, verdict.refusal);
    if (verdict.is === 'wait' && verdict.until !== 'reservation ended') return undefined;
    const decision = 'approved';
    const { rule, rules } = verdict.judgement;
    if (rules.length > 1) return { decision, by, rule, rules: [...rules] };
    const { names } = this.#namesOf(request);
    return names.length === 0 ? { decision, by, rule } : { decision, by, rule, names: [...names] };
  }

  /** Whether this party's approval of the request still stands. One by the policy lapses when the policy no longer decides. */
  upholds(request: ApprovalRequest): boolean {
    return this.decides(request.operation)
      ? this.decisionOn(request)?.decision === 'approved'
      : !this.hasApproved(request.id);
  }

  hasApproved(id: string): boolean {
    return this.#context.audit.unfinished().get(id)?.by === 'policy';
  }

  /** Throws {@link BusyError} unless each request is allowed now, and `DISAGREEMENT` if they exceed a limit only together. */
  admit(requests: readonly ApprovalRequest[]): Admission {
    const judgements = requests.map((request) => {
      const verdict = this.verdictOn(request);
      if (verdict.is !== 'allow')
        throw new BusyError('the approval policy does not allow the request at the moment');
      return verdict.judgement;
    });
    const counts = judgements.flatMap((each, i) =>
      each.counts.map((count) => ({ ...count, id: requests[i]!.id })),
    );
    const policy = this.#policy();
    const { agreed, latest, settled } = boundsOf(this.#context.clock);
    const now = new Date(agreed);
    if (!this.#spending.allows(policy, counts, now))
      throw refused('together the requests of the session would exceed a limit per day');
    const reservation = this.#spending.reserve(policy, counts, now);
    return {
      judgements,
      count: () => {
        using _ended = reservation;
        return this.#spending.count(policy, counts, new Date(latest), settled);
      },
      [Symbol.dispose]: () => reservation[Symbol.dispose](),
    };
  }

  /** Another file is in force. */
  #begin(): void {
    this.people.begin(this.#policy());
    this.#changes.forget();
    this.#context.statements().policyChanged();
    for (const watcher of this.watchers) watcher();
    this.changed();
  }

  #namesOf({ key, operation, name }: ApprovalRequest): KeyNames {
    const keyId = key === undefined ? undefined : fromHex(key);
    return namesOf(keyId && this.#context.store.key(keyId)?.terms, operation, name);
  }

  #policy(): ApprovalPolicy {
    const { policy } = this.file;
    if (policy !== undefined) return policy;
    throw new MpcError('CONFIG', `${this.#context.self} has no approval policy`, {
      hint: INSTALL,
    });
  }
}

/** One object for each file, so that most comparisons take no time. */
const catalogIn = memoized((policy: ApprovalPolicy) => catalogOf(policy));
