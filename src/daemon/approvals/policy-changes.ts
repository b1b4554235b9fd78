/** Checks changes of the approval policy: those that a request proposes, and those that this party has missed. */

import { checkPersonalApproval } from '../../approvals/assertion.js';
import { enrolmentId } from '../../approvals/people.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { type Judgement, judge } from '../../approvals/rules.js';
import { partiesOf } from '../../config/cluster.js';
import { decodeAs } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { refused, timeOf } from '../../party/operations/fields.js';
import { requestSchema } from '../../party/operations/table.js';
import { idOfChange } from './change-id.js';
import type { PolicyChange } from './policy-file.js';
import type { PolicyContext, PolicyState } from './policy-state.js';
import { whyNot } from './why-not.js';

export class PolicyChanges {
  readonly #context: PolicyContext;
  readonly #state: PolicyState;
  /** Which peers have sent a change that this party has missed, by its request. */
  readonly #holders = new Map<string, Set<PartyName>>();

  constructor(context: PolicyContext, state: PolicyState) {
    this.#context = context;
    this.#state = state;
  }

  /**
   * Throws `CONFIG` or `DISAGREEMENT` unless `text` is a sound file that can follow the one in force. New passkeys must have
   * been used at the consoles of two parties.
   */
  checkNext(text: string): void {
    const [stranger] = this.#unknownPasskeys(this.#state.file.next(text));
    if (stranger === undefined) return;
    throw refused(
      `a new passkey of ${stranger} was not used at the consoles of two parties, as far as ${this.#context.self} knows`,
    );
  }

  /**
   * Takes a change that this party has missed. If its approvals still count, and this party knows the passkeys that it brings,
   * it is as good as a request. Otherwise more than half of all parties must hold it: a single peer could bring up what was
   * approved once and never done. Returns whether another file is in force. Throws
   * `UndecodableError`, `CONFIG`, `DISAGREEMENT` or `FORBIDDEN`.
   */
  takeMissed(sender: PartyName, change: PolicyChange): boolean {
    const content = decodeAs(requestSchema, change.request, change.request.length);
    if (content.operation !== 'approvals') throw refused('this request changes no approval policy');
    const id = idOfChange(this.#state.policy(), change, content);
    const inForce = this.#state.policy();
    if (inForce.text === content.text || this.#state.file.hasMade(id)) return false;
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
    const policy = this.#state.file.missed(content.text);
    const now = this.#context.clock.now();
    const isAsGood =
      given.every(({ until }) => until > now.getTime()) &&
      !this.#context.audit.begun(change.from).has(id) &&
      this.#unknownPasskeys(policy).length === 0 &&
      [request, asSent].every(
        (asked) => judgeAt(now, this.#context.statements().suspended, asked).decision === 'approved',
      );
    if (!isAsGood && !this.#isHeldByMost(id, sender)) return false;
    this.#state.file.change(policy, id, change);
    return true;
  }

  /** Another file is in force, so the changes that peers have sent do not follow it. */
  forget(): void {
    this.#holders.clear();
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
    const old = this.#state.policy().people;
    const known = new Set(
      this.#state.people
        .enrolments()
        .flatMap(({ fingerprint, seenAt }) => (seenAt.length < 2 ? [] : [fingerprint])),
    );
    for (const [person, { passkeys }] of old)
      for (const passkey of passkeys) known.add(enrolmentId(person, passkey));
    return [...people].flatMap(([person, { passkeys }]) =>
      passkeys.every((passkey) => known.has(enrolmentId(person, passkey))) ? [] : [person],
    );
  }
}
