/**
 * The nonces of challenges that only this daemon verifies: those of a suspension and of a payment. A nonce
 * works once, so a signature over it cannot be replayed. A restart forgets all nonces.
 */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import { memoized } from '../../../core/memoized.js';
import type { PublicContext } from '../../daemon/context.js';
import { passkeyAssertion } from '../../storage/audit/fields.js';

/**
 * How long the daemon accepts a challenge. The page may have fetched it minutes before the tap, and the
 * passkey's prompt then waits for up to five minutes.
 */
export const CHALLENGE_MILLIS = 10 * 60_000;
/**
 * The maximum number of unused challenges that are kept for one approver. At the limit, a new challenge
 * replaces the oldest one. All users who signed in with a link, and not with a passkey, count as one
 * approver.
 */
export const MAX_CHALLENGES = 64;

export interface NonceChallenge {
  /** The challenge, in base64url. */
  readonly challenge: string;
  readonly rpId: string;
  readonly nonce: string;
}

/** A passkey's answer to a {@link NonceChallenge}. */
export const signedNonceSchema = z
  .strictObject(passkeyAssertion)
  .omit({ policy: true })
  .extend({ nonce: z.string().max(32) });

/**
 * The expiry time of each unused challenge, by nonce. Each approver has a separate map, so that one approver
 * cannot evict the challenges of another.
 */
const challengesOf = memoized((_: PublicContext, _person: string) => new Map<string, number>());

/** Creates a nonce for the sessions of `person`. */
export function newNonce(context: PublicContext, person = ''): string {
  const challenges = challengesOf(context, person);
  const nonce = toHex(context.random(16));
  challenges.set(nonce, context.clock.millis() + CHALLENGE_MILLIS);
  if (challenges.size > MAX_CHALLENGES) challenges.delete(challenges.keys().next().value!);
  return nonce;
}

/** Uses up a nonce. Returns false if it is unknown, has expired, or was used before. */
export function useNonce(context: PublicContext, nonce: string, person = ''): boolean {
  const challenges = challengesOf(context, person);
  const end = challenges.get(nonce) ?? Number.NEGATIVE_INFINITY;
  challenges.delete(nonce);
  return context.clock.millis() < end;
}
