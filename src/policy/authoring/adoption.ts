/**
 * Decides which newly enrolled passkeys a command adds to the approval policy. Also decides which approval
 * policies the operator may adopt, of those that peers offer during the first setup.
 *
 * Two parties must vouch for each passkey, so that no single party can enrol its own passkey under an
 * approver's name. The approver creates the passkey at the console of one party (`offeredAt`). The passkey is
 * *confirmed* once the approver has also used it at the console of another party (`confirmedAt`). It is
 * *invited* if it came with an invitation at each of these parties.
 */
import { MpcError, type PartyName } from '../../core/errors.js';
import { enrolmentId } from '../passkey-id.js';
import type { ApprovalPolicy, Passkey } from '../policy.js';
import { usersOf } from '../users.js';
import { readApprovalPolicy } from './flaws.js';

/** A newly enrolled passkey, as a daemon lists it. */
export interface EnrolledPasskey {
  readonly person: string;
  readonly passkey: Passkey;
  readonly fingerprint: string;
  readonly offeredAt: PartyName;
  readonly confirmedAt: readonly PartyName[];
  readonly invited?: boolean | undefined;
}

const isConfirmed = ({ confirmedAt }: EnrolledPasskey): boolean => confirmedAt.length > 0;

const confirmedOf = (name: string, enrolments: readonly EnrolledPasskey[]): readonly EnrolledPasskey[] =>
  enrolments.filter((each) => each.person === name && isConfirmed(each));

/**
 * Whether the approver's name alone is enough to choose a passkey. This is the case if the approver has at
 * most one new passkey, and that passkey is invited.
 */
const isUnambiguous = (ofOneName: readonly EnrolledPasskey[]): boolean =>
  ofOneName.length < 2 && ofOneName.every(({ invited }) => invited);

/**
 * Selects among the new, confirmed passkeys of the approver `name`. `chosen` holds the fingerprint prefixes
 * that the operator has given.
 *
 * If some passkeys match a prefix, returns those passkeys. Otherwise:
 *
 * - Returns an empty list if the approver has no new passkey.
 * - Returns the approver's only new passkey if it is invited.
 * - Throws `USAGE` if there are several new passkeys, or if the only one is not invited.
 */
export function passkeysOf(
  name: string,
  enrolments: readonly EnrolledPasskey[],
  chosen: readonly string[],
): readonly EnrolledPasskey[] {
  const all = confirmedOf(name, enrolments);
  const named = all.filter(({ fingerprint }) => chosen.some((digits) => fingerprint.startsWith(digits)));
  if (named.length > 0) return named;
  if (isUnambiguous(all)) return all;
  const doubt =
    all.length > 1
      ? `${all.length} new passkeys have the name ${name}: ${all.map(({ fingerprint }) => fingerprint).join(', ')}`
      : `the new passkey of ${name} may be somebody else's: it has no invitation on record, or a proposal with it was rejected`;
  throw new MpcError('USAGE', doubt, {
    hint: `ask ${name} which fingerprint the console has shown, and add --passkey FINGERPRINT; if ${name} has not enrolled, two operators first run \`ecdsa-mpc console --invite ${name}\``,
  });
}

/**
 * Returns the passkeys that are added automatically to a draft of the first policy with approvers. Each such
 * passkey is confirmed, invited, and the only new passkey of its approver. Returns an empty list if the
 * policy in force already has `approvers`.
 */
export function firstApprovers(
  approvers: readonly unknown[],
  enrolments: readonly EnrolledPasskey[],
): readonly EnrolledPasskey[] {
  if (approvers.length > 0) return [];
  return enrolments.filter(
    (each) => isConfirmed(each) && isUnambiguous(confirmedOf(each.person, enrolments)),
  );
}

/** Throws `USAGE` unless each fingerprint prefix that the operator has given matches a passkey in `taken`. */
export function checkChosen(chosen: readonly string[], taken: readonly EnrolledPasskey[]): void {
  const missing = chosen.find((digits) => !taken.some(({ fingerprint }) => fingerprint.startsWith(digits)));
  if (missing !== undefined)
    throw new MpcError('USAGE', `no new passkey of these approvers has the fingerprint ${missing}`, {
      hint: 'compare the fingerprint once more; the passkey must have been used at the consoles of two parties',
    });
}

/** Maps the fingerprint of each passkey in a policy to the name of its owner. */
export const fingerprintsIn = (policy: ApprovalPolicy): ReadonlyMap<string, string> =>
  new Map(
    [...usersOf(policy)].flatMap(([person, { passkeys }]) =>
      passkeys.map((each) => [enrolmentId(person, each), person]),
    ),
  );

/** A peer's report about its approval policy. */
export interface PolicyOffer {
  readonly peer: PartyName;
  /** The text of the policy that the peer offers. */
  readonly text?: string | undefined;
  /** The hash of the policy that is in force at the peer. */
  readonly hash?: string | undefined;
}

/**
 * Splits the offers into the policies that the operator may adopt (`fit`, without duplicates) and the reasons
 * why the other offers were rejected (`doubts`). A policy needs no enrolments if it is in force at as many
 * peers as `witnesses` says.
 */
export function classifyOffers(
  offers: readonly PolicyOffer[],
  enrolments: readonly EnrolledPasskey[],
  witnesses = 2,
): { readonly fit: readonly ApprovalPolicy[]; readonly doubts: readonly string[] } {
  const seen = new Set(enrolments.filter(isConfirmed).map(({ fingerprint }) => fingerprint));
  const fit = new Map<string, ApprovalPolicy>();
  const doubts: string[] = [];
  for (const { peer, text } of offers) {
    if (text === undefined) continue;
    try {
      const policy = readApprovalPolicy(text, `the approval policy of ${peer}`);
      // Accept a policy that is in force at two peers, even if `enrolments` lacks its passkeys. The operators
      // of these two peers have vouched for the passkeys. The enrolments may well be gone: a daemon deletes
      // an enrolment once its policy contains the passkey.
      const isVouched = offers.filter(({ hash }) => hash === policy.hash).length >= witnesses;
      const [, unknown] = [...fingerprintsIn(policy)].find(([each]) => !seen.has(each)) ?? [];
      if (policy.people.size === 0) doubts.push(`the approval policy of ${peer} has no approvers`);
      else if (unknown === undefined || isVouched) fit.set(policy.hash, policy);
      else doubts.push(`${peer} offers a policy with a passkey of ${unknown} that no second party has seen`);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      doubts.push(error.message);
    }
  }
  return { fit: [...fit.values()], doubts };
}
