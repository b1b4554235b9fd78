/**
 * The users of the console: the approvers in `people`, and the viewers and clerks in `viewers`. Whatever
 * decides on requests, freezes or suspensions looks only at `people`, so viewers and clerks never count.
 */
import { MpcError } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import { didYouMean } from '../core/similar.js';
import { quoted } from '../core/untrusted.js';
import type { ApprovalPolicy, Passkey, Viewer } from './policy.js';

export type Role = 'approver' | Viewer['role'];

export interface ConsoleUser {
  readonly role: Role;
  readonly passkeys: readonly Passkey[];
}

/** Everybody who can sign in, by name, with the approvers first. */
export const usersOf = memoized(
  ({ people, viewers }: ApprovalPolicy): ReadonlyMap<string, ConsoleUser> =>
    new Map<string, ConsoleUser>([
      ...Array.from(people, ([name, { passkeys }]) => [name, { role: 'approver', passkeys }] as const),
      ...viewers,
    ]),
);

export const userOf = (policy: ApprovalPolicy | undefined, name: string): ConsoleUser | undefined =>
  policy && usersOf(policy).get(name);

export const fieldOfRole = (role: Role): 'people' | 'viewers' => (role === 'approver' ? 'people' : 'viewers');

export const ABILITIES: Readonly<Record<Viewer['role'], string>> = {
  viewer: 'can read and export at the consoles, and cannot send or approve',
  clerk: 'can read, export and send payments at the consoles, and cannot approve',
};

/** Throws `USAGE` unless `name` can send payments at a console. */
export function checkSender(policy: ApprovalPolicy | undefined, name: string): void {
  const senders = [...(policy ? usersOf(policy) : [])].flatMap(([each, { role }]) =>
    role === 'viewer' ? [] : each,
  );
  if (!senders.includes(name))
    throw new MpcError('USAGE', `the sender ${quoted(name, 40)} is neither an approver nor a clerk`, {
      hint: `${didYouMean(name, senders)}see who can send: ecdsa-mpc approvals show`,
    });
}

/**
 * Whether a user may speed up or cancel a payment. A clerk changes only their own payments, because
 * cancelling somebody else's would amount to a rejection.
 */
export const mayChangePayment = (
  policy: ApprovalPolicy,
  person: string,
  { by }: { readonly by?: string | undefined },
): boolean => policy.people.has(person) || by === person;
