/** Checks changes of the approval policy: those that a request proposes, and those that this party has missed. */

import { checkPersonalApproval } from '../../approvals/assertion.js';
import { gateDigest, genuineRecords, isCommittedByMajority } from '../../approvals/gate-records.js';
import { enrolmentId } from '../../approvals/people.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { judge } from '../../approvals/rules.js';
import type { PartyName } from '../../core/errors.js';
import { refused, timeOf } from '../../party/operations/fields.js';
import { describeRequest } from '../requests/validate-request.js';
import { idOfChange } from './change-id.js';
import type { PolicyContext, PolicyState } from './policy-state.js';
import { contentOf, type PolicyChange, previousOf } from './stored-changes.js';
import { whyNot } from './why-not.js';

export class PolicyChanges {
  readonly #context: PolicyContext;
  readonly #state: PolicyState;
  /** By peer: the request id of the successor that it has sent. */
  readonly #sent = new Map<PartyName, string>();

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
   * Takes a change that this party has missed. Its gate records outrank a rejection or suspension held here. Returns false for a
   * change of another file, and for one that more peers must confirm. Throws `UndecodableError`, `CONFIG`, `DISAGREEMENT` or
   * `FORBIDDEN` for one that is refused for good.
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
      console: checkPersonalApproval(inForce, id, approval),
    }));
    const request = { from, client: content.client ?? undefined, operation: 'approvals', messages: [] };
    const judgement = judge(inForce, request, given, {
      now: new Date(change.at ?? timeOf(content.nonce)),
      spent: () => '0',
    });
    const isApproved = judgement.decision === 'approved';
    const gateRecords = genuineRecords(identity, id, change.gateRecords);
    // Where the operator decides, this party's own record shows that it had agreed, and was then cut off.
    const hasAgreed =
      !this.#state.decides('approvals') &&
      gateRecords.some(
        (record) => record.party === self && identity.verify(record, gateDigest(id)) === 'current',
      );
    if (!isApproved && !hasAgreed)
      throw refused(`the change of the approval policy is not approved: ${whyNot(judgement)}`);
    this.#sent.set(sender, id);
    const senders = [...this.#sent.keys()].filter((peer) => this.#sent.get(peer) === id);
    if (!isCommittedByMajority(this.#context, { id, from }, gateRecords, new Set(senders))) return false;
    const proof = { ...change, approvals: isApproved ? approvals : [], gateRecords };
    file.change(file.missed(content.text), id, proof, senders.toSorted());
    return true;
  }

  /** Another file is in force, so the changes that peers have sent do not follow it. */
  forget(): void {
    this.#sent.clear();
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
