/**
 * What `approvals setup` decides on the way to the first approval policy: which passkeys are a person's, and which text of a
 * peer is fit to be shown to the operator. No party alone can pass off a passkey: two parties must vouch for each.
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
}

const isConfirmed = ({ confirmedAt }: Enrolled): boolean => confirmedAt.length > 0;

/**
 * The new passkeys of `name` that two parties have seen. Anybody with links to two consoles can enrol under any name. So of
 * several passkeys only those count whose fingerprints begin as one of `chosen`. Throws `USAGE` when that leaves none.
 */
export function passkeysOf(
  name: string,
  enrolments: readonly Enrolled[],
  chosen: readonly string[],
): readonly Enrolled[] {
  const all = enrolments.filter((each) => each.person === name && isConfirmed(each));
  const named = all.filter(({ fingerprint }) => chosen.some((digits) => fingerprint.startsWith(digits)));
  if (named.length > 0) return named;
  if (all.length < 2) return all;
  const fingerprints = all.map(({ fingerprint }) => fingerprint).join(', ');
  throw new MpcError('USAGE', `${all.length} new passkeys have the name ${name}: ${fingerprints}`, {
    hint: `ask ${name} which fingerprint the console has shown, and add --passkey FINGERPRINT`,
  });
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
