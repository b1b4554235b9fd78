/**
 * Validates changes of the approval policy. A change is either proposed by a request, or relayed by a peer
 * because this party missed it. A new policy *follows* the policy whose hash it names in its field
 * `previous`.
 *
 * A relayed change comes with *gate records*. A gate record is a party's signature that says that the change
 * passed that party's final check.
 */

import type { PartyName } from '../../../core/errors.js';
import { enrolmentId } from '../../../policy/passkey-id.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { evaluatePolicy } from '../../../policy/rules/rules.js';
import { usersOf } from '../../../policy/users.js';
import { gateDigest, genuineRecords, isCommittedByMajority } from '../../approvals/gate-records.js';
import { checkPasskeyApproval } from '../../approvals/people/assertion.js';
import { refused, timeOf } from '../../party/request-fields.js';
import { describeRequest } from '../validate-request.js';
import { idOfChange } from './change-id.js';
import type { PolicyContext, PolicyState } from './policy-state.js';
import { whyNot } from './refusal.js';
import { contentOf, type PolicyChange, previousOf } from './stored-changes.js';

export class PolicyChanges {
  readonly #context: PolicyContext;
  readonly #state: PolicyState;
  /** For each peer that has relayed a missed change, the request id of that change. */
  readonly #relayedChangeIds = new Map<PartyName, string>();

  constructor(context: PolicyContext, state: PolicyState) {
    this.#context = context;
    this.#state = state;
  }

  /**
   * Throws `CONFIG` or `DISAGREEMENT` unless `text` is a valid policy that follows the policy in force. Each
   * new passkey in `text` must have been used at the consoles of two parties. Otherwise a single party could
   * add its own passkey under an approver's name.
   */
  checkNext(text: string): void {
    const [approver] = this.#unknownPasskeys(this.#state.file.next(text));
    if (approver === undefined) return;
    throw refused(
      `a new passkey of ${approver} was not used at the consoles of two parties, as far as ${this.#context.self} knows`,
    );
  }

  /**
   * Verifies and applies a change that this party missed. Current gate records prove that it is too late to
   * stop the change. So it is applied even if an approver has rejected it, or if one of its approvers is
   * suspended.
   *
   * Returns true if the change was applied. Returns false in two cases:
   *
   * - The change does not follow the policy in force.
   * - Too few gate records are valid, and too few peers have relayed the same change.
   *
   * Throws `UndecodableError`, `CONFIG`, `DISAGREEMENT` or `FORBIDDEN` if the change can never be accepted.
   */
  takeMissed(sender: PartyName, change: PolicyChange): boolean {
    const { self, identity } = this.#context;
    const { file } = this.#state;
    const { from } = change;
    const content = contentOf(change);
    const inForce = this.#state.policy();
    if (previousOf(content.text) !== inForce.hash) return false;
    if (file.hasApplied(describeRequest(from, content).id, content.text))
      throw refused(`the operator of ${self} has undone this change of the approval policy`);
    const id = idOfChange(inForce, change, content);
    const approvals = change.approvals.filter(({ decision }) => decision === 'approved');
    const given = approvals.map((approval) => ({
      person: approval.person,
      console: checkPasskeyApproval(inForce, id, approval),
    }));
    const request = { from, client: content.client ?? undefined, operation: 'approvals', messages: [] };
    const { ofApprovers, suspended } = this.#context.decisions();
    const inputs = { now: new Date(change.at ?? timeOf(content.nonce)), spent: () => '0' };
    const judgement = evaluatePolicy(inForce, request, given, inputs);
    const isApproved = judgement.decision === 'approved';
    const gateRecords = genuineRecords(identity, id, change.gateRecords);
    // At some parties, the operator decides on policy changes, and approvers do not. Such a party accepts its
    // own gate record in place of approvals. The record proves that the party agreed to the change, but was
    // disconnected before it could apply it.
    const hasAgreed =
      !this.#state.decides('approvals') &&
      gateRecords.some(
        (record) => record.party === self && identity.verify(record, gateDigest(id)) === 'current',
      );
    if (!isApproved && !hasAgreed)
      throw refused(`the change of the approval policy is not approved: ${whyNot({ judgement })}`);
    this.#relayedChangeIds.set(sender, id);
    const senders = [...this.#relayedChangeIds.keys()].filter(
      (peer) => this.#relayedChangeIds.get(peer) === id,
    );
    const isOpposed =
      ofApprovers.isStopped(from, id) ||
      (isApproved &&
        evaluatePolicy(inForce, request, given, { ...inputs, suspended }).decision !== 'approved');
    if (!isCommittedByMajority(this.#context, { id, from, isOpposed }, gateRecords, new Set(senders)))
      return false;
    const proof = { ...change, approvals: isApproved ? approvals : [], gateRecords };
    file.change(file.missed(content.text), id, proof, senders.toSorted());
    return true;
  }

  /**
   * Forgets which changes the peers have sent. Called when a different policy comes into force, because those
   * changes follow the policy that has just been replaced.
   */
  forget(): void {
    this.#relayedChangeIds.clear();
  }

  /**
   * Returns the users who have an unconfirmed passkey in the given policy. A passkey is confirmed if it
   * is already in the policy in force, or if this party knows that it was used at two consoles.
   */
  #unknownPasskeys(next: ApprovalPolicy): readonly string[] {
    const old = usersOf(this.#state.policy());
    const known = new Set(
      this.#state.people
        .enrolments()
        .flatMap(({ fingerprint, seenAt }) => (seenAt.length < 2 ? [] : [fingerprint])),
    );
    for (const [person, { passkeys }] of old)
      for (const passkey of passkeys) known.add(enrolmentId(person, passkey));
    return [...usersOf(next)].flatMap(([person, { passkeys }]) =>
      passkeys.every((passkey) => known.has(enrolmentId(person, passkey))) ? [] : [person],
    );
  }
}
