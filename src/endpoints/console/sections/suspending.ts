/**
 * Lets an approver suspend another approver, or themselves. The parties ignore the approvals of a suspended
 * approver.
 *
 * The approver who asks signs a challenge with a passkey. This daemon verifies the signature, and then
 * announces the suspension as if its operator had ordered it. The peers do not need the signature, because
 * they accept a suspension from any party.
 */
import { z } from 'zod';
import { checkAssertion } from '../../../approvals/assertion.js';
import { approversOf } from '../../../approvals/checks.js';
import { approverField } from '../../../approvals/enrolments.js';
import type { ApprovalPolicy } from '../../../approvals/policy.js';
import { toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { hash } from '../../../core/transcript.js';
import type { PublicContext } from '../../../daemon/context.js';
import { parse } from '../../../service/parse.js';
import { passkeyAssertion } from '../../../storage/audit/fields.js';
import type { ConsoleCall } from './section.js';

const CHALLENGE_MILLIS = 5 * 60_000;
/**
 * The maximum number of unused challenges that are kept for one approver. At the limit, a new challenge
 * replaces the oldest one. All users who signed in with a link, and not with a passkey, count as one
 * approver.
 */
export const MAX_CHALLENGES = 64;

/**
 * The expiry time of each unused challenge, by nonce. Each approver has a separate map, so that one approver
 * cannot evict the challenges of another.
 */
const challengesOf = memoized((_: PublicContext, _person: string) => new Map<string, number>());

const signedSchema = z
  .strictObject(passkeyAssertion)
  .omit({ policy: true })
  .extend({ nonce: z.string().max(32) });

export interface SuspensionChallenge {
  /** The challenge, in base64url. */
  readonly challenge: string;
  readonly rpId: string;
  readonly nonce: string;
}

const challengeOf = (suspect: string, nonce: string): Uint8Array => hash('suspension', [suspect, nonce]);

function policyOf({ self, policyApprovals }: PublicContext): ApprovalPolicy {
  const { policy } = policyApprovals.file;
  if (policy === undefined) throw new MpcError('USAGE', `${self} has no approval policy`);
  return policy;
}

export function suspensionChallenge({
  service: { context },
  params,
  person = '',
}: ConsoleCall): SuspensionChallenge {
  const suspect = parse(approverField, params.name);
  const { rpId } = policyOf(context);
  const [challenges, nonce] = [challengesOf(context, person), toHex(context.random(16))];
  challenges.set(nonce, context.clock.millis() + CHALLENGE_MILLIS);
  if (challenges.size > MAX_CHALLENGES) challenges.delete(challenges.keys().next().value!);
  return { challenge: Buffer.from(challengeOf(suspect, nonce)).toString('base64url'), rpId, nonce };
}

export async function suspend({
  service: { context },
  params,
  input,
  person: sessionApprover = '',
}: ConsoleCall): Promise<object> {
  const { self, clock, statements } = context;
  const [suspect, signed] = [parse(approverField, params.name), parse(signedSchema, input)];
  const { person, nonce } = signed;
  const policy = policyOf(context);
  const refused = (why: string, hint: string): MpcError =>
    new MpcError('FORBIDDEN', `${suspect} was not suspended: ${why}`, { hint });
  const askOperator = `ask an operator: ecdsa-mpc approvals suspend ${suspect}`;
  const challenges = challengesOf(context, sessionApprover);
  const end = challenges.get(nonce) ?? Number.NEGATIVE_INFINITY;
  challenges.delete(nonce);
  if (end <= clock.millis()) throw refused('the challenge has expired or was already used', 'try again');
  if (checkAssertion(policy, signed, challengeOf(suspect, nonce)) !== self)
    throw refused('the passkey was used at another console', 'try again');
  const { suspended } = statements;
  if (suspended.has(person)) throw refused(`${person} is suspended`, askOperator);
  // Once somebody is suspended, each further suspension must leave enough approvers. Otherwise a thief with
  // ann's passkey could suspend everybody else. Nobody could then suspend ann, or reject the thief's changes.
  if (suspect !== person && suspended.size > 0 && !leavesEnough(policy, new Set([...suspended, suspect])))
    throw refused('another approver is suspended, and too few would be left', askOperator);
  if (!statements.prohibitions.describe(suspect).suspendedBy.includes(self))
    statements.prohibitions.suspend(suspect, true, [], `${person} has asked for it with a passkey`);
  await context.synced();
  return { person: suspect, suspended: true };
}

/**
 * Whether enough approvers remain if those in `suspended` are suspended. Both conditions must hold:
 *
 * - More than half of all approvers remain.
 * - Some rule for policy changes keeps as many approvers as it needs, and at least two.
 */
const leavesEnough = (policy: ApprovalPolicy, suspended: ReadonlySet<string>): boolean =>
  2 * suspended.size < policy.people.size &&
  policy.rules.some(
    (rule) =>
      rule.operation === 'approvals' &&
      approversOf(rule, policy).filter((name) => !suspended.has(name)).length >= Math.max(2, rule.approvals),
  );
