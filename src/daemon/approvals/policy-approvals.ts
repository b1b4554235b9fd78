/**
 * Decides on requests by the approval policy: a rule must allow what this party has read in the request, and enough people
 * must have approved it with their passkeys. Every daemon judges by itself, also requests of its own users, and takes no
 * peer's word for an approval: it checks each one.
 */

import { checkPersonalApproval, checkRejection, type PersonalApproval } from '../../approvals/assertion.js';
import { changesOf, newWarnings } from '../../approvals/changes.js';
import { type KeyNames, namesOf } from '../../approvals/key-names.js';
import { enrolmentId, type FirstUse, People } from '../../approvals/people.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { type Judgement, judge } from '../../approvals/rules.js';
import { type Counted, NOTHING_COUNTED, Spending } from '../../approvals/spending.js';
import type { Followed } from '../../approvals/suspensions.js';
import { type ClusterConfig, partiesOf } from '../../config/cluster.js';
import type { Field, Token } from '../../content/kind.js';
import { fromHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { decodeAs } from '../../core/codec.js';
import { invariant, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { printable, quoted } from '../../core/untrusted.js';
import { refused, timeOf } from '../../party/operations/fields.js';
import { requestSchema } from '../../party/operations/table.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { encodeRequest, MAX_APPROVALS } from '../control-messages.js';
import type { ValidRequest } from '../requests/validate-request.js';
import type { ApprovalRequest, Decision } from './approval-request.js';
import { idOfChange } from './change-id.js';
import type { ManualApprovals } from './manual-approvals.js';
import { INSTALL, type PolicyChange, PolicyFile, type PolicyFileContext } from './policy-file.js';

/** How often waiting requests are judged again, since rules know the time of day and what was signed in 24 hours. */
const JUDGE_MILLIS = 60_000;

/** An approval is for a request that people have in mind. */
const MAX_APPROVAL_MILLIS = 31 * 24 * 3_600_000;

const MAX_REASON = 300;

interface PolicyContext extends PolicyFileContext {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly clock: Clock;
}

export type StateFolder = Pick<SecretFolder, 'path' | 'read' | 'replace'>;

/** An approval that this party has checked. */
export interface CheckedApproval {
  readonly approval: PersonalApproval;
  /** The party at whose console it was given. */
  readonly console: PartyName;
}

/** What is known of an open request. */
interface Open {
  /** Approvals, by person and console. */
  readonly given: Map<string, CheckedApproval>;
  /** By person. They stand apart, so that no approval takes their place. */
  readonly rejections: Map<string, CheckedApproval>;
  /** Whether the request changes the approval policy. */
  readonly isChange: boolean;
  /** The file that was in force when it came. */
  readonly policy: ApprovalPolicy | undefined;
  /** The tokens with which the request is read. */
  readonly tokens: readonly Token[] | undefined;
  /** Set from when this party has read it and decides by the policy. */
  request?: ApprovalRequest;
}

export class PolicyApprovals {
  /** Whether the settings say that the approval policy decides. */
  isInForce = false;
  readonly file: PolicyFile;
  readonly people: People;
  /** Called when there is news for peers: another file, or other people who are suspended. */
  changed: () => void = () => {};
  readonly #context: PolicyContext;
  readonly #spending: Spending;
  /** Where requests wait for people. */
  readonly #waiting: ManualApprovals;
  readonly #open = new Map<string, Open>();
  /** Which peers have sent a change that this party has missed, by its request. */
  readonly #holders = new Map<string, Set<PartyName>>();
  #timer: Disposable | undefined;

  /** `folder` is the state folder. Throws `CONFIG` or `FILE` when a file in it cannot be used. */
  constructor(context: PolicyContext, folder: StateFolder, waiting: ManualApprovals) {
    this.#context = context;
    this.file = new PolicyFile(context, folder);
    this.people = new People(context, folder);
    // The file may have been changed while no daemon ran.
    if (this.file.policy !== undefined) this.people.begin(this.file.policy);
    this.#spending = new Spending(folder);
    this.#waiting = waiting;
  }

  /** The tokens that the approval policy lists, where it decides. */
  get tokens(): readonly Token[] | undefined {
    return this.isInForce ? this.file.policy?.tokens : undefined;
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

  /**
   * Suspends a person here and at all peers. Or lets the approvals count again here, also after later suspensions by the peers
   * `ignored`. Throws `USAGE` for a stranger.
   */
  suspend(person: string, isOn: boolean, ignored: readonly PartyName[] = []): void {
    if (!this.#policy().people.has(person))
      throw new MpcError('USAGE', `the approval policy names nobody called ${quoted(person, 40)}`, {
        hint: 'list its people: ecdsa-mpc approvals show',
      });
    try {
      this.people.suspend(person, isOn, ignored);
    } finally {
      // The suspension, or its end, holds until this daemon ends, also if the disk has failed.
      this.#judgeAgain();
      this.changed();
    }
  }

  /** Takes the list of whom `peer` suspends; see {@link People.follow}. */
  follow(peer: PartyName, list: readonly string[], room: number): Followed {
    const followed = this.people.follow(this.#policy(), peer, list, room);
    if (followed.records.length > 0) this.#judgeAgain();
    return followed;
  }

  /** From now on decisions of people on this request are taken, until the result is disposed. */
  open(id: string, operation?: string): Disposable {
    const open: Open = {
      given: new Map(),
      rejections: new Map(),
      isChange: operation === 'approvals',
      policy: this.file.policy,
      tokens: this.tokens,
    };
    this.#open.set(id, open);
    return {
      [Symbol.dispose]: () => {
        if (this.#open.get(id) === open) this.#open.delete(id);
      },
    };
  }

  /** Ids of the requests that wait for people. */
  get waiting(): readonly string[] {
    return this.#waiting.waiting;
  }

  /** The approvals of a request that were checked here. */
  given(id: string): readonly CheckedApproval[] {
    return [...(this.#open.get(id)?.given.values() ?? [])];
  }

  /** A rejection of a request that was checked here, and counts. */
  rejection(id: string): CheckedApproval | undefined {
    const open = this.#open.get(id);
    return open && [...open.rejections.values()].find(({ approval }) => this.#mayReject(open, approval));
  }

  /** Whether the open request `id` changes the approval policy. */
  isChange(id: string): boolean {
    return this.#of(id).isChange;
  }

  /** Decides on an open request; see `Approval`. */
  async wait(request: ApprovalRequest, signal: AbortSignal): Promise<Decision> {
    throwIfAborted(signal);
    const open = this.#of(request.id);
    open.request = request;
    for (const each of open.given.values()) this.#record(request.id, each);
    const decision = this.#decide(open, request);
    if (decision !== undefined) return decision;
    this.#timer ??= this.#context.clock.after(JUDGE_MILLIS, () => this.#judgeLater());
    return await this.#waiting.wait(request, signal, 'policy');
  }

  /**
   * Takes a person's decision on an open request, and judges that request again. Returns whether it is new. Throws
   * `FORBIDDEN` for one that does not count.
   */
  add(id: string, approval: PersonalApproval): boolean {
    const open = this.#of(id);
    if (approval.decision === 'rejected') return this.#addRejection(id, open, approval);
    const isKnown = [...open.given.values()].some((each) => each.approval.signature === approval.signature);
    // The end may be in the log already while the session closes.
    const isOver = open.request !== undefined && !this.#context.audit.unfinished().has(id);
    if (isKnown || isOver) return false;
    const millis = approval.until - this.#context.clock.now().getTime();
    if (millis <= 0) throw uncounted(approval, 'it has expired');
    if (millis > MAX_APPROVAL_MILLIS) throw uncounted(approval, 'it would count for more than 31 days');
    const checked = { approval, console: checkPersonalApproval(this.#policy(), id, approval) };
    const { person, decision } = approval;
    const name = `${person} ${checked.console}`;
    // As long as one counts, others of the same would only fill the log.
    if (this.#counts(open.given.get(name))) return false;
    if (open.given.size >= MAX_APPROVALS && !open.given.has(name))
      throw uncounted(approval, `the request has ${MAX_APPROVALS} approvals already`);
    open.given.set(name, checked);
    const { self, emit } = this.#context;
    emit({ event: 'approval', party: self, id, person, console: checked.console, decision });
    if (open.request === undefined) return true;
    this.#record(id, checked);
    this.#judgeAgain();
    return true;
  }

  /**
   * Notes that `party` has seen a person use a new passkey. Returns the fingerprint. Throws `FORBIDDEN` when the proof does
   * not hold.
   */
  enrol(party: PartyName, use: FirstUse): string {
    return this.people.addUse(this.#policy(), party, use);
  }

  /**
   * Throws `CONFIG` or `DISAGREEMENT` unless `text` is a sound file that can follow the one in force. New passkeys must have
   * been used at the consoles of two parties.
   */
  checkNext(text: string): void {
    const [stranger] = this.#unknownPasskeys(this.file.next(text));
    if (stranger === undefined) return;
    throw refused(
      `a new passkey of ${stranger} was not used at the consoles of two parties, as far as ${this.#context.self} knows`,
    );
  }

  changes(text: string): readonly Field[] {
    return changesOf(this.#policy(), this.file.next(text));
  }

  warnings(text: string): readonly string[] {
    return newWarnings(this.#policy(), this.file.next(text), this.#context.cluster.policy);
  }

  /** Puts in force what an approved request wants. A peer that was faster may have sent it already. */
  change({ id, from, content }: ValidRequest): void {
    invariant(content.operation === 'approvals', 'another operation changes the approval policy');
    const policy = this.file.next(content.text);
    if (policy === this.file.policy) return;
    const approvals = this.given(id).map(({ approval }) => approval);
    this.file.change(policy, id, { from, request: encodeRequest(content), approvals });
    this.#begin();
  }

  /**
   * Takes a change that this party has missed. If its approvals still count, and this party knows the passkeys that it brings,
   * it is as good as a request. Otherwise more than half of all parties must hold it: a single peer could bring up what was
   * approved once and never done. Throws `UndecodableError`, `CONFIG`, `DISAGREEMENT` or `FORBIDDEN`.
   */
  takeMissed(sender: PartyName, change: PolicyChange): void {
    const content = decodeAs(requestSchema, change.request, change.request.length);
    if (content.operation !== 'approvals') throw refused('this request changes no approval policy');
    const id = idOfChange(this.#policy(), change, content);
    const inForce = this.#policy();
    if (inForce.text === content.text || this.file.hasMade(id)) return;
    const given = change.approvals
      .filter(({ decision }) => decision === 'approved')
      .map((approval) => ({
        person: approval.person,
        console: checkPersonalApproval(inForce, id, approval),
        until: approval.until,
      }));
    const request = {
      from: change.from,
      client: content.client ?? undefined,
      operation: 'approvals',
      messages: [],
    };
    // Only the link says who asks. A rule for one party must not serve another one that names it.
    const asSent = sender === change.from ? request : { ...request, from: sender, client: undefined };
    const judgeAt = (now: Date, suspended?: ReadonlySet<string>, asked = request): Judgement =>
      judge(inForce, asked, given, { now, suspended, spent: () => '0' });
    const then = judgeAt(new Date(timeOf(content.nonce)));
    if (then.decision !== 'approved')
      throw refused(`the change of the approval policy is not approved: ${whyNot(then)}`);
    // Reading the file takes longer than all that comes before.
    const policy = this.file.missed(content.text);
    const now = this.#context.clock.now();
    const isAsGood =
      given.every(({ until }) => until > now.getTime()) &&
      !this.#context.audit.begun(change.from).has(id) &&
      this.#unknownPasskeys(policy).length === 0 &&
      [request, asSent].every((asked) => judgeAt(now, this.people.suspended, asked).decision === 'approved');
    if (!isAsGood && !this.#isHeldByMost(id, sender)) return;
    this.file.change(policy, id, change);
    this.#begin();
  }

  /** How a request stands. Throws `CONFIG` when no approval policy is installed. */
  judge(request: ApprovalRequest): Judgement {
    const policy = this.#policy();
    const now = this.#context.clock.now();
    const given = this.given(request.id)
      .filter(({ approval }) => isGivenUnder(policy, approval, now))
      .map(({ approval: { person }, console }) => ({ person, console }));
    return judge(policy, { ...request, ...this.#namesOf(request) }, given, {
      now,
      spent: (rule) => this.#spending.spent(policy, rule, now),
      suspended: this.people.suspended,
    });
  }

  /**
   * Judges approved requests once more, before this party acts on them: file, time and sums may have changed. Before its
   * shares of signatures leave (`isSigning`), the amounts are counted for the limits per day, all or none. Throws
   * `DISAGREEMENT` unless all requests are still allowed.
   */
  confirm(requests: readonly ApprovalRequest[], isSigning = false): Counted {
    for (const { id } of requests) {
      const rejection = this.rejection(id);
      if (rejection !== undefined) throw refused(`${rejection.approval.person} has rejected the request`);
    }
    if (!this.isInForce) return NOTHING_COUNTED;
    const counts = requests.flatMap((request) => {
      if (this.#isMisread(this.#of(request.id))) throw refused(MISREAD);
      const judgement = this.judge(request);
      if (judgement.decision !== 'approved') throw notAnyMore(whyNot(judgement));
      return judgement.count ?? [];
    });
    const [policy, now] = [this.#policy(), this.#context.clock.now()];
    // Also before the session: then the requests that fit can run again without the others.
    if (!this.#spending.allows(policy, counts, now))
      throw notAnyMore('the amount would exceed a limit per day');
    return isSigning ? this.#spending.count(policy, counts, now) : NOTHING_COUNTED;
  }

  [Symbol.dispose](): void {
    this.#timer?.[Symbol.dispose]();
  }

  /** Another file is in force. */
  #begin(): void {
    this.people.begin(this.#policy());
    this.#holders.clear();
    this.#judgeAgain();
    this.changed();
  }

  #namesOf({ key, operation, name }: ApprovalRequest): KeyNames {
    const keyId = key === undefined ? undefined : fromHex(key);
    return namesOf(keyId && this.#context.store.key(keyId)?.terms, operation, name);
  }

  /** Notes that `sender` holds the change that the request `id` has made. */
  #isHeldByMost(id: string, sender: PartyName): boolean {
    const { length } = partiesOf(this.#context.cluster);
    const holders = this.#holders.get(id) ?? new Set();
    this.#holders.set(id, holders.add(sender));
    return holders.size >= Math.min(length - 1, Math.floor(length / 2) + 1);
  }

  /** The people to whom a file gives passkeys that this party has not seen at two consoles. */
  #unknownPasskeys({ people }: ApprovalPolicy): readonly string[] {
    const old = this.#policy().people;
    const known = new Set(
      this.people.enrolments().flatMap(({ fingerprint, seenAt }) => (seenAt.length < 2 ? [] : [fingerprint])),
    );
    for (const [person, { passkeys }] of old)
      for (const passkey of passkeys) known.add(enrolmentId(person, passkey));
    return [...people].flatMap(([person, { passkeys }]) =>
      passkeys.every((passkey) => known.has(enrolmentId(person, passkey))) ? [] : [person],
    );
  }

  #of(id: string): Open {
    const open = this.#open.get(id);
    if (open !== undefined) return open;
    throw new MpcError('USAGE', 'there is no open request of that id', {
      hint: 'list the open requests: ecdsa-mpc requests',
    });
  }

  #policy(): ApprovalPolicy {
    const { policy } = this.file;
    if (policy !== undefined) return policy;
    throw new MpcError('CONFIG', `${this.#context.self} has no approval policy`, {
      hint: INSTALL,
    });
  }

  /** What the rules say now; `undefined` while people can still approve it. */
  #decide(open: Open, request: ApprovalRequest): Decision | undefined {
    const by = 'policy';
    if (this.file.policy === undefined)
      return { decision: 'rejected', by, reason: `${this.#context.self} has no approval policy` };
    // The exchange ends it.
    if (this.rejection(request.id) !== undefined) return undefined;
    if (this.#isMisread(open)) return { decision: 'rejected', by, reason: MISREAD };
    const judgement = this.judge(request);
    const { decision, rule } = judgement;
    if (decision === 'waiting') return undefined;
    if (decision === 'rejected') return { decision, by, reason: whyNot(judgement) };
    const { names } = this.#namesOf(request);
    return names.length === 0 ? { decision, by, rule } : { decision, by, rule, names: [...names] };
  }

  /** Whether the facts of a request may be others by now. */
  #isMisread({ tokens }: Open): boolean {
    return JSON.stringify(tokens) !== JSON.stringify(this.tokens);
  }

  #counts(checked: CheckedApproval | undefined): boolean {
    return checked !== undefined && isGivenUnder(this.#policy(), checked.approval, this.#context.clock.now());
  }

  /** Takes a rejection, whatever time it names and whoever decides at this party. Returns whether it is new. */
  #addRejection(id: string, open: Open, approval: PersonalApproval): boolean {
    const { self, emit, audit } = this.#context;
    const { person, decision } = approval;
    // The person may have been removed while the rejection was on its way.
    const policy = open.policy?.hash === approval.policy ? open.policy : this.#policy();
    const checked = { approval, console: checkRejection(policy, id, approval) };
    if (!this.#mayReject(open, approval))
      throw new MpcError(
        'FORBIDDEN',
        `${person} is suspended, and cannot reject a change of the approval policy`,
      );
    if (open.rejections.has(person)) return false;
    open.rejections.set(person, checked);
    emit({ event: 'approval', party: self, id, person, console: checked.console, decision });
    if (audit.unfinished().has(id)) this.#record(id, checked);
    return true;
  }

  /** A suspended person could otherwise keep every file out that does not name that person. */
  #mayReject({ isChange }: Open, { person }: PersonalApproval): boolean {
    return !isChange || !this.people.suspended.has(person);
  }

  /** Judges all requests that wait. */
  #judgeAgain(): void {
    const waiting = new Set(this.#waiting.waiting);
    for (const [id, open] of [...this.#open]) {
      if (open.request === undefined || !waiting.has(id)) continue;
      const decision = this.#decide(open, open.request);
      if (decision !== undefined) this.#waiting.decide(id, decision);
    }
  }

  #judgeLater(): void {
    this.#timer = undefined;
    this.#judgeAgain();
    if (this.#waiting.waiting.length > 0)
      this.#timer = this.#context.clock.after(JUDGE_MILLIS, () => this.#judgeLater());
  }

  #record(id: string, { approval }: CheckedApproval): void {
    this.#context.record({ event: 'approval', id, ...approval });
  }
}

const MISREAD = 'the list of tokens has changed since the request was read: ask again';

const isGivenUnder = ({ hash }: ApprovalPolicy, approval: PersonalApproval, now: Date): boolean =>
  approval.policy === hash && approval.until > now.getTime();

const notAnyMore = (why: string): MpcError =>
  new MpcError('DISAGREEMENT', `the approval policy does not allow the request any more: ${why}`, {
    hint: 'ask again',
  });

const uncounted = ({ person }: PersonalApproval, why: string): MpcError =>
  new MpcError('FORBIDDEN', `the approval of ${person} does not count: ${why}`);

/** Why no rule allows a request. */
export const whyNot = ({ verdicts }: Judgement): string =>
  printable(verdicts.map(({ rule, reasons }) => `${rule}: ${reasons.join(', ')}`).join('; '), MAX_REASON);
