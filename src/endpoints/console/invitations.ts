/**
 * Invitations: links with which an approver enrols a passkey. Each party issues its own, and an approver needs two. If one
 * invitation opened a second console, its party alone could enrol a passkey under any name.
 */
import { z } from 'zod';
import { consoleAt, consoleMismatch } from '../../approvals/own-console.js';
import { type Enrolment, enrolmentId, firstUse } from '../../approvals/people.js';
import type { ApprovalPolicy, Passkey, Site } from '../../approvals/policy.js';
import type { Settings } from '../../config/settings.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { APPROVAL_COMMANDS } from '../../service/approval-schemas.js';
import { parse } from '../../service/parse.js';
import type { CommandResult } from '../../service/schemas.js';
import type { Service } from '../../service/service.js';
import { challengeFor, checkOwnName, policyOf } from './challenge.js';
import type { Invitation, Sessions } from './sessions.js';

/** Where new passkeys are created: at the new addresses while the consoles move to another domain. */
const enrolmentSite = (policy: ApprovalPolicy): Site =>
  policy.next === undefined || policy.next.rpId === policy.rpId ? policy : policy.next;

/** A sign-in link, or an invitation. Throws `USAGE` or `CONFIG` for an invitation that could not work. */
export function consoleLink(
  settings: Settings,
  { self, policyApprovals }: Service['context'],
  sessions: Sessions,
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
  /** The approver's passkeys in the policy, and those that are not in it yet. */
  readonly passkeys: readonly Passkey[];
  readonly enrolments: readonly Enrolment[];
  /** Whether the policy has the passkey of `used`. */
  readonly isActive: boolean;
}

/**
 * Enrols a passkey in a session. `holder` is the approver who has signed in; an operator's sign-in link has none. Whoever holds
 * such a link chooses the name, so the link counts as an invitation only for a name that no approver has.
 */
export function enrolInSession(
  { context: { self, policyApprovals }, daemon }: Service,
  order: unknown,
  holder: string | undefined,
): CommandResult<'enrol'> {
  const { person, passkey, proof } = parse(APPROVAL_COMMANDS.enrol.order, order);
  checkOwnName(person, holder);
  const invited = !policyOf(policyApprovals).people.has(person);
  const fingerprint = daemon.exchange.enrol({ person, passkey, proof, invited });
  return { event: 'enrolled', party: self, person, fingerprint };
}

const stepSchema = firstUse.omit({ person: true }).partial().extend({ secret: z.string() });

/** Answers a secret alone with an {@link InvitationView}, a passkey with its challenge, and enrols a passkey with its proof. */
export function followInvitation({ context, daemon }: Service, sessions: Sessions, order: unknown): object {
  const { secret, passkey, proof } = parse(stepSchema, order);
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
