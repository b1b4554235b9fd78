/**
 * Decides which new passkeys a command takes for an approver, and which first policy of a peer is fit to be shown to the
 * operator. No party alone can pass off a passkey: two parties must vouch for each.
 */
import { MpcError, type PartyName } from '../core/errors.js';
import { readApprovalPolicy } from './flaws.js';
import { enrolmentId } from './people.js';
import type { ApprovalPolicy, Passkey } from './policy.js';

/** A new passkey, as a daemon lists it. */
export interface Enrolled {
  readonly person: string;
  readonly passkey: Passkey;
  readonly fingerprint: string;
  readonly offeredAt: PartyName;
  readonly confirmedAt: readonly PartyName[];
  readonly invited?: boolean | undefined;
}

const isConfirmed = ({ confirmedAt }: Enrolled): boolean => confirmedAt.length > 0;

const confirmedOf = (name: string, enrolments: readonly Enrolled[]): readonly Enrolled[] =>
  enrolments.filter((each) => each.person === name && isConfirmed(each));

/** A name stands for a passkey only if it has no other new one, and operators have invited it. */
const isBeyondDoubt = (ofOneName: readonly Enrolled[]): boolean =>
  ofOneName.length < 2 && ofOneName.every(({ invited }) => invited);

/**
 * The new passkeys of `name` that two parties have seen: those whose fingerprints begin as one of `chosen`, or else the one that
 * the name stands for. Throws `USAGE` if the name has new passkeys, and stands for none of them.
 */
export function passkeysOf(
  name: string,
  enrolments: readonly Enrolled[],
  chosen: readonly string[],
): readonly Enrolled[] {
  const all = confirmedOf(name, enrolments);
  const named = all.filter(({ fingerprint }) => chosen.some((digits) => fingerprint.startsWith(digits)));
  if (named.length > 0) return named;
  if (isBeyondDoubt(all)) return all;
  const doubt =
    all.length > 1
      ? `${all.length} new passkeys have the name ${name}: ${all.map(({ fingerprint }) => fingerprint).join(', ')}`
      : `the new passkey of ${name} may be somebody else's: it has no invitation on record, or a proposal with it was rejected`;
  throw new MpcError('USAGE', doubt, {
    hint: `ask ${name} which fingerprint the console has shown, and add --passkey FINGERPRINT; if ${name} has not enrolled, two operators first run \`ecdsa-mpc console --invite ${name}\``,
  });
}

/**
 * The passkeys that a draft takes without their names: those that operators have invited to be the first approvers. There are
 * none once the policy in force has `approvers`.
 */
export function firstApprovers(
  approvers: readonly unknown[],
  enrolments: readonly Enrolled[],
): readonly Enrolled[] {
  if (approvers.length > 0) return [];
  return enrolments.filter(
    (each) => isConfirmed(each) && isBeyondDoubt(confirmedOf(each.person, enrolments)),
  );
}

/** Throws `USAGE` unless each of the fingerprints that the operator has named is among `taken`. */
export function checkChosen(chosen: readonly string[], taken: readonly Enrolled[]): void {
  const missing = chosen.find((digits) => !taken.some(({ fingerprint }) => fingerprint.startsWith(digits)));
  if (missing !== undefined)
    throw new MpcError('USAGE', `no new passkey of these approvers has the fingerprint ${missing}`, {
      hint: 'compare the fingerprint once more; the passkey must have been used at the consoles of two parties',
    });
}

/** Each passkey of a policy by its fingerprint, with its person. */
export const fingerprintsIn = ({ people }: ApprovalPolicy): ReadonlyMap<string, string> =>
  new Map(
    [...people].flatMap(([person, { passkeys }]) =>
      passkeys.map((each) => [enrolmentId(person, each), person]),
    ),
  );

/** What a peer has told of its approval policy. */
export interface Offer {
  readonly peer: PartyName;
  /** The text that the peer offers. */
  readonly text?: string | undefined;
  /** The hash of the policy in force there. */
  readonly hash?: string | undefined;
}

/** The offered policies that the operator may adopt, each once, and why the others are not fit. */
export function sortOffers(
  offers: readonly Offer[],
  enrolments: readonly Enrolled[],
): { readonly fit: readonly ApprovalPolicy[]; readonly doubts: readonly string[] } {
  const seen = new Set(enrolments.filter(isConfirmed).map(({ fingerprint }) => fingerprint));
  const fit = new Map<string, ApprovalPolicy>();
  const doubts: string[] = [];
  for (const { peer, text } of offers) {
    if (text === undefined) continue;
    try {
      const policy = readApprovalPolicy(text, `the approval policy of ${peer}`);
      // Daemons forget enrolments once a policy has them. Then the operators who have adopted it vouch for its passkeys.
      const isVouched = offers.filter(({ hash }) => hash === policy.hash).length >= 2;
      const [, stranger] = [...fingerprintsIn(policy)].find(([each]) => !seen.has(each)) ?? [];
      if (policy.people.size === 0) doubts.push(`the approval policy of ${peer} has no approvers`);
      else if (stranger === undefined || isVouched) fit.set(policy.hash, policy);
      else doubts.push(`${peer} offers a policy with a passkey of ${stranger} that no second party has seen`);
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      doubts.push(error.message);
    }
  }
  return { fit: [...fit.values()], doubts };
}
