/** Freezes by approvers, and liftings of those freezes, signed with the test passkeys. */

import { randomBytes, toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import {
  type ApproverFreeze,
  type FreezeLifting,
  type FreezeName,
  freezeChallenge,
  requestIdOf,
} from '#src/signer/approvals/people/freeze.js';
import { freezesOf } from '#src/signer/party/freezes/freezes.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import type { TestDaemon } from '../daemons/daemons.js';
import { gateRecordsOf } from '../daemons/identity.js';
import { PEOPLE } from './approvals.js';
import { relay } from './decisions.js';
import { decisionAt, originOf } from './people.js';

type Approver = keyof typeof PEOPLE;

/** Returns a freeze of a key, signed by `person` at the console with this origin. */
export function signedFreeze(
  person: Approver,
  signed: Pick<ApproverFreeze, 'key' | 'policy'> & { readonly id?: string },
  origin: string,
  rpId = 'localhost',
): ApproverFreeze {
  const { key, policy, id = toHex(randomBytes(16)) } = signed;
  const challenge = Buffer.from(freezeChallenge({ key, policy, id })).toString('base64url');
  const decided = { person, decision: 'approved', until: 0, policy } as const;
  const made = PEOPLE[person].approve(policy, decided, { origin, rpId, clientData: { challenge } });
  const { decision: _decision, until: _until, reason: _reason, ...assertion } = made;
  return { key, id, ...assertion };
}

/** Returns a freeze that `person` has signed at this daemon's console, under the daemon's approval policy. */
export const freezeAt = (daemon: TestDaemon, person: Approver, key: string): ApproverFreeze =>
  signedFreeze(person, { key, policy: daemon.context.policyApprovals.file.policy!.hash }, originOf(daemon));

/**
 * Returns a lifting that alice has requested. The first approver in `people` approves it at alice's console,
 * and the second at bob's.
 */
export function liftingOf(
  daemon: TestDaemon,
  { key, person, id }: FreezeName,
  decided: Partial<PasskeyApproval> = {},
  people: readonly Approver[] = ['bea', 'cleo'],
): FreezeLifting {
  const nonce = toHex(newNonce({ clock: systemClock, random: randomBytes }));
  const asked = { key, person, id, from: 'alice', nonce, client: null, noteHash: null, approvals: [] };
  const approvals = people.map((each, at) =>
    decisionAt({ ...daemon, self: at === 0 ? 'alice' : 'bob' }, each, requestIdOf(asked), decided),
  );
  return { ...asked, approvals, gateRecords: gateRecordsOf(requestIdOf(asked), 'alice', 'bob') };
}

export const isFrozen = ({ keystore }: TestDaemon, key: string): boolean => freezesOf(keystore).isFrozen(key);

/** Delivers these freezes to the daemon, as decisions from `peer`. */
export const relayFreezes = (daemon: TestDaemon, peer: string, ...freezes: ApproverFreeze[]): void =>
  relay(peer, daemon, ...freezes.map((freeze) => ({ type: 'freeze', freeze }) as const));
