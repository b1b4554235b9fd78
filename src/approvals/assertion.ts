/**
 * A personal approval: what a person has decided on one request, signed by their passkey (WebAuthn Level 3, §7.2). It proves
 * itself: whoever has the approval policy can check it, wherever and whenever it was given.
 */
import { createPublicKey, verify } from 'node:crypto';
import { z } from 'zod';
import { type JsonObject, readObject } from '../content/json.js';
import { sha256, utf8 } from '../content/kind.js';
import { concatBytes, equalBytes, fromHex, toHex } from '../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../core/errors.js';
import { signedTimeField } from '../core/time-fields.js';
import { hash } from '../core/transcript.js';
import { quoted } from '../core/untrusted.js';
import { personalApproval, personalDecision } from '../storage/audit/record.js';
import type { ApprovalPolicy, Passkey } from './policy.js';

/** An approval as it travels and is stored. Texts without another description are base64url. */
export interface PersonalApproval {
  readonly person: string;
  readonly decision: 'approved' | 'rejected';
  /** The approval counts before this time: milliseconds since 1970. */
  readonly until: number;
  /** Hash of the approval policy under which it was given, hex. */
  readonly policy: string;
  /** Id of the passkey. */
  readonly credential: string;
  readonly authenticatorData: string;
  readonly clientData: string;
  readonly signature: string;
  /** Why the person rejects the request, in their own words. */
  readonly reason?: string | undefined;
}

/** As the audit log has it, so that whatever is accepted can be recorded. */
export const personalApprovalSchema: z.ZodType<PersonalApproval> = z.strictObject(personalApproval);

/** An approval, or a rejection with its reason. */
export const personalDecisionSchema: z.ZodType<PersonalApproval> = z.strictObject(personalDecision);

/** The same two as peers and consoles send them. Stored ones may have a later `until`. */
export const receivedApprovalSchema: z.ZodType<PersonalApproval> = z.strictObject({
  ...personalApproval,
  until: signedTimeField,
});
export const receivedDecisionSchema: z.ZodType<PersonalApproval> = z.strictObject({
  ...personalDecision,
  until: signedTimeField,
});

/** The bytes of the id of a lifting in a challenge, and the most ids that fit into the client data. */
export const LIFTING_ID_BYTES = 6;
export const MAX_LIFTINGS = 64;

/** What the passkey signs: 32 bytes, followed by the ids of the lifted suspensions that it covers. All ids are hex. */
export function approvalChallenge(
  id: string,
  { decision, until, policy, reason }: Pick<PersonalApproval, 'decision' | 'until' | 'policy' | 'reason'>,
  liftings: readonly string[] = [],
): Uint8Array {
  const [request, file] = [fromHex(id), fromHex(policy)];
  invariant(request?.length === 32 && file?.length === 32, 'an approval names no request or no file');
  const fields = [request, decision, BigInt(until), file];
  const digest =
    reason === undefined ? hash('approval', fields) : hash('approval with reason', [...fields, reason]);
  return concatBytes(digest, fromHex(liftings.join(''))!);
}

/** The ids of the liftings in the challenge of an approval. Throws `FORBIDDEN` when its client data cannot be read. */
export function liftingsIn(approval: PersonalApproval): readonly string[] {
  const { challenge } = readClientData(approval.person, bytesOf(approval, 'clientData'));
  const ids = Buffer.from(typeof challenge === 'string' ? challenge : '', 'base64url').subarray(32);
  return toHex(ids).match(new RegExp(`.{${2 * LIFTING_ID_BYTES}}`, 'g')) ?? [];
}

/**
 * Checks an approval of the request `id`. Returns the party at whose console it was given. Does not look at `until`.
 * Throws `FORBIDDEN`, which says what is wrong.
 */
export function checkPersonalApproval(
  policy: ApprovalPolicy,
  id: string,
  approval: PersonalApproval,
): PartyName {
  const { person } = approval;
  passkeyOf(policy, approval);
  if (approval.policy !== policy.hash) throw refused(person, 'has decided under another approval policy');
  if (approval.reason !== undefined && approval.decision !== 'rejected')
    throw refused(person, 'has given a reason, which only a rejection can have');
  return checkAssertion(policy, approval, approvalChallenge(id, approval, liftingsIn(approval)));
}

/** What a passkey and a browser have made of a challenge. */
export type Assertion = Pick<PersonalApproval, 'person' | 'credential' | Encoded>;

function passkeyOf({ people }: ApprovalPolicy, { person, credential }: Assertion): Passkey {
  const passkey = people.get(person)?.passkeys.find((each) => each.id === credential);
  if (!people.has(person)) throw refused(person, 'is not named in the approval policy');
  if (passkey === undefined) throw refused(person, 'has no such passkey in the approval policy');
  return passkey;
}

/** Checks that the person has signed `challenge` at a console. Returns and throws as {@link checkPersonalApproval}. */
export function checkAssertion(
  policy: ApprovalPolicy,
  approval: Assertion,
  challenge: Uint8Array,
): PartyName {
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
 * Checks a rejection of the request `id` by the passkeys of this file. A rejection is final: it holds whichever file it names,
 * since the parties put a new one in force at different moments. Returns and throws as {@link checkPersonalApproval}.
 */
export const checkRejection = (policy: ApprovalPolicy, id: string, rejection: PersonalApproval): PartyName =>
  checkPersonalApproval({ ...policy, hash: rejection.policy }, id, rejection);

/** A passkey's signature that does not count. */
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

type Encoded = 'clientData' | 'authenticatorData' | 'signature';

/** Throws `FORBIDDEN` for a text that is not the one encoding of its bytes. */
function bytesOf(approval: Assertion, field: Encoded): Uint8Array {
  const bytes = Buffer.from(approval[field], 'base64url');
  if (bytes.toString('base64url') === approval[field]) return new Uint8Array(bytes);
  throw refused(approval.person, `has sent a ${field} that is not encoded as base64url`);
}

/** What the browser has signed for: purpose, request and page. Returns the party whose page it was. */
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
    return readObject(utf8(bytes) ?? '', 'it');
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw refused(person, 'has sent a clientData that cannot be read');
  }
}

/** Whether an assertion names this domain. Does not check its signature. */
export const isForDomain = ({ authenticatorData }: Assertion, rpId: string): boolean =>
  Buffer.from(authenticatorData, 'base64url')
    .subarray(0, 32)
    .equals(sha256(new TextEncoder().encode(rpId)));

/** WebAuthn §6.1: hash of the rpId (32 bytes), flags, counter (4), and what extensions say. */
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
