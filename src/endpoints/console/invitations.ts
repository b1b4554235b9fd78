/**
 * An invitation is a link with which an approver enrols a passkey. Each party issues its own invitations, and
 * an approver needs two. If one invitation also worked at a second console, the issuing party alone could
 * enrol a passkey under any name.
 */
import { z } from 'zod';
import { type Enrolment, enrolmentId, firstUse } from '../../approvals/enrolments.js';
import { consoleAt, consoleMismatch } from '../../approvals/own-console.js';
import type { ApprovalPolicy, Passkey, PasskeySite } from '../../approvals/policy.js';
import type { Settings } from '../../config/settings.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { APPROVAL_COMMANDS } from '../../service/approval-schemas.js';
import { parse } from '../../service/parse.js';
import type { CommandResult } from '../../service/schemas.js';
import type { Service } from '../../service/service.js';
import { challengeFor, checkOwnName, policyOf } from './challenge.js';
import type { ConsoleSessions, Invitation } from './sessions.js';

/**
 * Returns the domain and consoles at which new passkeys are created. While the consoles are moving to another
 * domain, these are the new ones.
 */
const enrolmentSite = (policy: ApprovalPolicy): PasskeySite =>
  policy.next === undefined || policy.next.rpId === policy.rpId ? policy : policy.next;

/**
 * Creates a sign-in link, or an invitation for the approver `invited`. Throws `USAGE` or `CONFIG` if the
 * invitation could not work.
 */
export function consoleLink(
  settings: Settings,
  { self, policyApprovals }: Service['context'],
  sessions: ConsoleSessions,
  invited: string | undefined,
): string {
  if (invited === undefined)
    return `${(consoleAt(settings, self, policyApprovals.file.policy) ?? settings.console)!.origin}/#${sessions.link()}`;
  const site = enrolmentSite(policyOf(policyApprovals));
  const address = consoleAt(settings, self, site);
  if (address !== undefined) return `${address.origin}/#/invitation/${sessions.invite(invited)}`;
  const hint = `add it: ecdsa-mpc approvals add-party ${self}`;
  throw (
    consoleMismatch(settings, self, site) ??
    new MpcError('USAGE', `the approval policy has no console of ${self}`, { hint })
  );
}

export interface InvitationView extends Invitation {
  readonly party: PartyName;
  readonly otherParties: readonly PartyName[];
  readonly rpId: string;
  /**
   * `passkeys` are the approver's passkeys in the policy. `enrolments` are the new passkeys that are not in
   * the policy yet.
   */
  readonly passkeys: readonly Passkey[];
  readonly enrolments: readonly Enrolment[];
  /** Whether the policy contains the passkey that was enrolled with this invitation (`used`). */
  readonly isActive: boolean;
}

/**
 * Enrols a passkey from within a console session. `holder` is the approver who has signed in, or undefined if
 * an operator's sign-in link opened the session. The user of such a link can choose any name, so the
 * enrolment counts as invited only if no approver has that name yet.
 */
export function enrolInSession(
  { context: { self, policyApprovals }, daemon }: Service,
  input: unknown,
  holder: string | undefined,
): CommandResult<'enrol'> {
  const { person, passkey, proof } = parse(APPROVAL_COMMANDS.enrol.params, input);
  checkOwnName(person, holder);
  const invited = !policyOf(policyApprovals).people.has(person);
  const fingerprint = daemon.exchange.enrol({ person, passkey, proof, invited });
  return { event: 'enrolled', party: self, person, fingerprint };
}

const stepSchema = firstUse.omit({ person: true }).partial().extend({ secret: z.string() });

/**
 * Handles one step of an invitation. The step depends on the fields of the call:
 *
 * - With only the secret, returns an {@link InvitationView}.
 * - With a passkey, returns the challenge that the passkey must sign.
 * - With a passkey and its proof, enrols the passkey and returns the updated view.
 */
export function followInvitation(
  { context, daemon }: Service,
  sessions: ConsoleSessions,
  input: unknown,
): object {
  const { secret, passkey, proof } = parse(stepSchema, input);
  const invitation = sessions.invitation(secret);
  const { person } = invitation;
  const { self, policyApprovals } = context;
  const policy = policyOf(policyApprovals);
  const { rpId, consoles } = enrolmentSite(policy);
  if (passkey !== undefined) {
    if (invitation.used !== undefined)
      throw new MpcError('FORBIDDEN', 'this invitation has been used', {
        hint: 'ask an operator for a new one',
      });
    if (proof === undefined) return { ...challengeFor(context, { person, passkey }), rpId };
    invitation.used = daemon.exchange.enrol({ person, passkey, proof, invited: true });
  }
  const passkeys = policy.people.get(person)?.passkeys ?? [];
  return {
    ...invitation,
    party: self,
    otherParties: [...consoles.keys()].filter((party) => party !== self),
    rpId,
    passkeys,
    enrolments: policyApprovals.people.enrolments(rpId).filter((each) => each.person === person),
    isActive: passkeys.some((each) => enrolmentId(person, each) === invitation.used),
  } satisfies InvitationView;
}
