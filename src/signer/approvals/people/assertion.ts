/**
 * Verifies approvals. An approval is an approver's decision on one request, signed with their passkey
 * (WebAuthn Level 3, §7.2). It is self-contained: anyone who has the approval policy can verify it, no matter
 * where and when it was given.
 *
 * This folder has the users of the console, their passkeys, and what they sign with them.
 */
import { createPublicKey, verify } from 'node:crypto';
import { z } from 'zod';
import { concatBytes, equalBytes, fromHex, toHex } from '../../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { signedTimeField } from '../../../core/time-fields.js';
import { hash } from '../../../core/transcript.js';
import { quoted } from '../../../core/untrusted.js';
import { type JsonObject, parseStrictObject } from '../../../policy/content/json.js';
import { sha256, utf8 } from '../../../policy/content/message-type.js';
import type { ApprovalPolicy, Passkey, PasskeySite } from '../../../policy/policy.js';
import { passkeyApproval, passkeyDecision } from '../../storage/audit/record.js';

/**
 * An approval in the form in which it is sent and stored. Binary fields are base64url unless documented
 * otherwise.
 */
export interface PasskeyApproval {
  readonly person: string;
  readonly decision: 'approved' | 'rejected';
  /** The time at which the approval expires, in milliseconds since 1970. */
  readonly until: number;
  /** The `hash` or `paymentHash` of the approval policy under which the approval was given. */
  readonly policy: string;
  /** The id of the passkey. */
  readonly credential: string;
  readonly authenticatorData: string;
  readonly clientData: string;
  readonly signature: string;
  /** The approver's own explanation for a rejection. */
  readonly reason?: string | undefined;
}

/**
 * The schema of an approval. It reuses the field schemas of the audit log, so that the log can record every
 * approval that this schema accepts.
 */
export const passkeyApprovalSchema: z.ZodType<PasskeyApproval> = z.strictObject(passkeyApproval);

/** The schema of an approval, or of a rejection with its reason. */
export const passkeyDecisionSchema: z.ZodType<PasskeyApproval> = z.strictObject(passkeyDecision);

/**
 * This schema and the next are for approvals and rejections that arrive from peers and consoles. They refuse
 * an `until` after the year 9999. The schemas above have no such limit, because version 0.3.0 may have stored
 * later times.
 */
export const receivedApprovalSchema: z.ZodType<PasskeyApproval> = z.strictObject({
  ...passkeyApproval,
  until: signedTimeField,
});
export const receivedDecisionSchema: z.ZodType<PasskeyApproval> = z.strictObject({
  ...passkeyDecision,
  until: signedTimeField,
});

/**
 * An operator can suspend an approver. The end of a suspension is called a *lifting*, and has an id. When a
 * passkey signs an approval, it also signs the ids of the liftings. This proves that the approval was given
 * after them.
 *
 * `LIFTING_ID_BYTES` is the length of one id. `MAX_LIFTINGS` limits the number of ids, so that they fit into
 * `clientData`.
 */
export const LIFTING_ID_BYTES = 6;
export const MAX_LIFTINGS = 64;

/**
 * Returns the challenge that the passkey signs for the request `id`: a 32-byte digest, followed by the ids in
 * `liftings`. All ids are passed in hex.
 */
export function approvalChallenge(
  id: string,
  { decision, until, policy, reason }: Pick<PasskeyApproval, 'decision' | 'until' | 'policy' | 'reason'>,
  liftings: readonly string[] = [],
): Uint8Array {
  const request = fromHex(id);
  const file = fromHex(policy);
  invariant(request?.length === 32 && file?.length === 32, 'an approval names no request or no file');
  const fields = [request, decision, BigInt(until), file];
  const digest =
    reason === undefined ? hash('approval', fields) : hash('approval with reason', [...fields, reason]);
  return concatBytes(digest, fromHex(liftings.join(''))!);
}

/**
 * Returns the lifting ids in the challenge of an approval. Throws `FORBIDDEN` if the client data cannot be
 * parsed.
 */
export function liftingsIn(approval: PasskeyApproval): readonly string[] {
  const { challenge } = readClientData(approval.person, bytesOf(approval, 'clientData'));
  const ids = Buffer.from(typeof challenge === 'string' ? challenge : '', 'base64url').subarray(32);
  return toHex(ids).match(new RegExp(`.{${2 * LIFTING_ID_BYTES}}`, 'g')) ?? [];
}

/** Whether a decision was given under `policy`. Only one on a payment request may name the payment hash. */
export const isGivenUnder = (
  policy: ApprovalPolicy,
  { policy: named }: Pick<PasskeyApproval, 'policy'>,
  isPaymentRequest: boolean,
): boolean => named === policy.hash || (isPaymentRequest && named === policy.paymentHash);

/**
 * Verifies an approval of the request `id`, and returns the party at whose console it was given. The expiry
 * (`until`) is not checked here. Throws `FORBIDDEN` with the reason if the approval is invalid.
 */
export function checkPasskeyApproval(
  policy: ApprovalPolicy,
  id: string,
  approval: PasskeyApproval,
  isPaymentRequest = false,
): PartyName {
  const { person } = approval;
  passkeyOf(policy, approval);
  if (!isGivenUnder(policy, approval, isPaymentRequest))
    throw refused(person, 'has decided under another approval policy');
  if (approval.reason !== undefined && approval.decision !== 'rejected')
    throw refused(person, 'has given a reason, which only a rejection can have');
  return checkAssertion(policy, approval, approvalChallenge(id, approval, liftingsIn(approval)));
}

/** A WebAuthn assertion: the response of a passkey and a browser to a challenge. */
export type Assertion = Pick<PasskeyApproval, 'person' | 'credential' | EncodedField>;

/** The parts of a policy that an assertion is verified against. */
export interface Signers extends PasskeySite {
  readonly people: ReadonlyMap<string, { readonly passkeys: readonly Passkey[] }>;
}

function passkeyOf({ people }: Signers, { person, credential }: Assertion): Passkey {
  const passkey = people.get(person)?.passkeys.find((each) => each.id === credential);
  if (!people.has(person)) throw refused(person, 'is not named in the approval policy');
  if (passkey === undefined) throw refused(person, 'has no such passkey in the approval policy');
  return passkey;
}

/**
 * Verifies that the approver has signed `challenge` at a console, and returns the party of that console.
 * Throws `FORBIDDEN` otherwise.
 */
export function checkAssertion(policy: Signers, approval: Assertion, challenge: Uint8Array): PartyName {
  const { rpId, consoles } = policy;
  const { person } = approval;
  const passkey = passkeyOf(policy, approval);
  const clientData = bytesOf(approval, 'clientData');
  const authenticatorData = bytesOf(approval, 'authenticatorData');
  const party = checkClientData(person, challenge, clientData, consoles);
  checkAuthenticatorData(person, authenticatorData, rpId);
  const signed = concatBytes(authenticatorData, sha256(clientData));
  const key = createPublicKey({ key: Buffer.from(passkey.key, 'base64url'), type: 'spki', format: 'der' });
  const digest = passkey.algorithm === ED25519 ? null : 'sha256';
  if (!verify(digest, signed, key, bytesOf(approval, 'signature')))
    throw refused(person, 'has not signed this decision: the signature does not fit the passkey');
  return party;
}

/**
 * Verifies a rejection of the request `id` against the passkeys in `policy`. Returns the party at whose
 * console it was given, or throws `FORBIDDEN`.
 *
 * Unlike an approval, a rejection may have been given under any policy. The parties activate a new policy at
 * different moments, and a rejection must count at all of them.
 */
export const checkRejection = (policy: ApprovalPolicy, id: string, rejection: PasskeyApproval): PartyName =>
  checkPasskeyApproval({ ...policy, hash: rejection.policy }, id, rejection);

export class InvalidAssertion extends MpcError {
  constructor(
    person: string,
    readonly problem: string,
    what = 'approval',
  ) {
    super('FORBIDDEN', `the ${what} of ${person} does not count: ${person} ${problem}`);
  }
}

const refused = (person: string, problem: string): MpcError => new InvalidAssertion(person, problem);

type EncodedField = 'clientData' | 'authenticatorData' | 'signature';

/** Decodes a base64url field. Throws `FORBIDDEN` if the encoding is not canonical. */
function bytesOf(approval: Assertion, field: EncodedField): Uint8Array {
  const bytes = Buffer.from(approval[field], 'base64url');
  if (bytes.toString('base64url') === approval[field]) return new Uint8Array(bytes);
  throw refused(approval.person, `has sent a ${field} that is not encoded as base64url`);
}

/**
 * Checks the client data that the browser has produced: the type of operation, the challenge and the origin.
 * Returns the party whose console has that origin.
 */
function checkClientData(
  person: string,
  wanted: Uint8Array,
  bytes: Uint8Array,
  consoles: ApprovalPolicy['consoles'],
): PartyName {
  const { type, challenge, origin, crossOrigin, topOrigin } = readClientData(person, bytes);
  if (type !== 'webauthn.get') throw refused(person, 'has used the passkey for something else');
  if (challenge !== Buffer.from(wanted).toString('base64url'))
    throw refused(person, 'has signed another request, decision or time');
  if ((crossOrigin ?? false) !== false || topOrigin !== undefined)
    throw refused(person, 'was asked by a page inside the page of another server');
  for (const [party, known] of consoles) if (known === origin) return party;
  throw refused(person, `was asked by ${quoted(String(origin), 100)}, which is not a console`);
}

function readClientData(person: string, bytes: Uint8Array): JsonObject {
  try {
    return parseStrictObject(utf8(bytes) ?? '', 'it');
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw refused(person, 'has sent a clientData that cannot be read');
  }
}

/** Whether the passkey has signed this assertion for the domain `rpId`. The signature is not verified. */
export const isForDomain = ({ authenticatorData }: Assertion, rpId: string): boolean =>
  Buffer.from(authenticatorData, 'base64url')
    .subarray(0, 32)
    .equals(sha256(new TextEncoder().encode(rpId)));

/**
 * Checks the authenticator data (WebAuthn §6.1), which consists of the hash of the `rpId` (32 bytes), the
 * flags (1 byte), a counter (4 bytes) and optional extension data.
 */
function checkAuthenticatorData(person: string, data: Uint8Array, rpId: string): void {
  const flags = data[32] ?? 0;
  const has = (flag: number): boolean => (flags & flag) !== 0;
  if (has(FLAG.attested) || (has(FLAG.extensions) ? data.length <= 37 : data.length !== 37))
    throw refused(person, 'has sent an authenticatorData that cannot be read');
  if (!equalBytes(data.subarray(0, 32), sha256(new TextEncoder().encode(rpId))))
    throw refused(person, `has used a passkey for a domain other than ${rpId}`);
  if (!has(FLAG.present)) throw refused(person, 'has not touched the passkey');
  if (!has(FLAG.verified)) throw refused(person, 'was not verified by fingerprint, face or PIN');
  if (has(FLAG.backedUp) && !has(FLAG.canBackUp))
    throw refused(person, 'has used a passkey that contradicts itself: it is backed up and cannot be');
}

const FLAG = {
  present: 0x01,
  verified: 0x04,
  canBackUp: 0x08,
  backedUp: 0x10,
  attested: 0x40,
  extensions: 0x80,
} as const;

const ED25519 = -8;
