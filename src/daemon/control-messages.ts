/**
 * What daemons tell each other outside of sessions (docs/security/protocol.md §12). Control messages agree on who wants something
 * and when it begins. What is done is agreed on once more, and checked, by the sessions of the operation.
 */

import { z } from 'zod';
import { receivedApprovalSchema } from '../approvals/assertion.js';
import { gateRecordsSchema } from '../approvals/gate-records.js';
import { firstUse } from '../approvals/people.js';
import { bytesField, compiled, decodeAs, encodeAs, encodePlain, UndecodableError } from '../core/codec.js';
import { asMpcError, MpcError, type PartyName } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import { timeField } from '../core/time-fields.js';
import { legible } from '../core/untrusted.js';
import { isPartyName } from '../crypto/access/policy.js';
import { anyPartiesField, keyIdField, keyNameField, partiesField } from '../party/operations/fields.js';
import { sign } from '../party/operations/sign.js';
import { operationOf, type Request, requestSchema } from '../party/operations/table.js';
import { MAX_PRESIGNATURES } from '../protocol/presign.js';
import { toldOf } from '../protocol/session/blame.js';
import { confirmationSchema } from '../protocol/share-proof.js';
import { MAX_ITEMS } from '../protocol/sign.js';
import { epochField, recordField } from '../protocol/stored-sharing.js';
import { FINAL_ENDS } from '../storage/audit/begun-requests.js';
import { termsSchema } from '../storage/keystore/terms.js';
import { refusalSchema } from './approvals/why-not.js';
import { RECOVERY_SCHEMAS } from './keys/recovery-messages.js';
import { SURVEY_SCHEMAS } from './lots/survey-messages.js';
import { BusyError } from './requests/key-lock.js';
import { END_STATES } from './requests/states.js';
import { STATEMENT_SCHEMAS } from './statements/statement.js';

/** Longest request: a message of 1 MiB, which every approver gets, and the names of all parties. */
export const MAX_REQUEST_BYTES = 1024 * 1024 + 8 * 1024;
const MAX_CONTROL_BYTES = MAX_REQUEST_BYTES + 1024;

/**
 * What a party may have open at another: requests, and bytes of them. Its daemon keeps further requests until the other
 * party has `ended` earlier ones.
 */
export const MAX_OPEN = 24_000;
export const MAX_OPEN_BYTES = 16 * 1024 * 1024;

/** Some open requests: how many they are, and their bytes. */
export interface Load {
  count: number;
  bytes: number;
}

/** Whether a request of so many bytes may be open beside others. */
export const hasRoom = (open: Load, bytes: number): boolean =>
  open.count < MAX_OPEN && open.bytes + bytes <= MAX_OPEN_BYTES;

/**
 * Whether a client that has the requests `own` among those that are `open` may have another one. It gets as much room as stays
 * free: then others find some, however much it asks for.
 */
export const leavesRoom = (own: Load, open: Load, bytes: number): boolean =>
  own.count + 1 < MAX_OPEN - open.count && own.bytes + bytes <= MAX_OPEN_BYTES - open.bytes - bytes;

/** Most requests that one `pending` names. */
export const MAX_PENDING = 1_000;

/** Most attempts at one request. */
export const MAX_ATTEMPTS = 64;

export const MAX_REASON = 300;

/** Longest request for another approval policy: a file of 128 KiB, and the names of all parties. */
const MAX_POLICY_REQUEST_BYTES = 144 * 1024;

/** Most approvals of people for one request: one for each person and console. */
export const MAX_APPROVALS = 64;

/** Most shares that one `backed-up` names. */
export const MAX_BACKED_UP = 1_000;

/** Most keys that one `epochs` names. */
export const MAX_EPOCHS = 1_000;

/** Most presignatures that one `discard` names. */
export const MAX_DISCARDED = 1_024;

/** 32 bytes: nobody can find two requests of one id. */
const id = bytesField(32);
const code = z.string().max(40);
const reason = z.string().max(MAX_REASON);
/** Each attempt at a request has a higher number than the one before. */
const attempt = z.int().min(1);
/** Counts the reservations of a request: an answer to an earlier one is no answer to the next. */
const turn = z.int().min(1);

/** `lasts`: the request outlives the daemons. `toAll`: every holder is asked, since the request waits for people. */
const requestFlags = { lasts: z.boolean().exactOptional(), toAll: z.boolean().exactOptional() };

/** The bodies of all control messages, by subject. */
export const CONTROL_SCHEMAS = {
  /** First control message on every new link; again when something in it has changed. */
  greeting: z.strictObject({
    version: z.string().regex(/^[0-9A-Za-z.+-]{1,40}$/),
    /** Hash of the approval policy in force. */
    policy: bytesField(32).nullable(),
    /** Origin of the sender's console. */
    console: z.string().max(300).nullable(),
  }),
  /** Asks the receiver to take part, or proposes another quorum to it. */
  request: z.strictObject({ content: requestSchema, ...requestFlags }),
  /** The sender's request has become a lasting one. */
  lasting: z.strictObject({ id }),
  /** Whether the sender takes part in a request of the receiver. */
  answer: z.strictObject({
    id,
    approved: z.boolean(),
    reason,
    /** The only quorum that the approval is for. */
    quorum: partiesField.exactOptional(),
    /** Why the sender does not approve. */
    refusal: refusalSchema.exactOptional(),
  }),
  /** The receiver's request waits for approvers at the sender. An earlier `answer` no longer holds. */
  waits: z.strictObject({ id }),
  /** Some parties have approved the sender's request, and these still need approvals. Every console asks for them. */
  'approvals-wanted': z.strictObject({ id, by: anyPartiesField }),
  /** The receiver's request has ended at the sender for ever. */
  withdrawn: z.strictObject({ id, end: z.enum(FINAL_ENDS), reason }),
  /** The sender has resumed its lasting request. Has the request ended at the receiver? */
  recall: z.strictObject({ id }),
  /** The sender has answered `recall`: with `withdrawn` before this message, if the request has ended there. */
  recalled: z.strictObject({ id }),
  /** These lasting requests of the receiver are open at the sender. */
  pending: z.strictObject({ ids: z.array(id).max(MAX_PENDING) }),
  /** The change of the approval policy that follows the one in the receiver's greeting, with what proves it. */
  'policy-change': z.strictObject({
    /** The party that has asked for the change. */
    from: z.string().refine(isPartyName, 'is not the name of a party'),
    /** The encoded content of the request. */
    request: z.custom<Uint8Array>(
      (value) => value instanceof Uint8Array && value.length <= MAX_POLICY_REQUEST_BYTES,
      'is not a request',
    ),
    approvals: z.array(receivedApprovalSchema).max(MAX_APPROVALS),
    /** Empty for a change that version 0.2 or 0.3 has made. */
    gateRecords: gateRecordsSchema,
    /** When the approvals were counted, for rules with hours. Default: when the request was made. */
    at: timeField.exactOptional(),
  }),
  /** The sender has no change that follows this policy, which the receiver's greeting has named. */
  'no-policy-change': z.strictObject({ after: bytesField(32) }),
  /** A first approval policy, which the receiver's operator may adopt. `null` takes the offer back. */
  'policy-offer': z.strictObject({
    text: z
      .string()
      .max(128 * 1024)
      .nullable(),
  }),
  /** A person has used a new passkey at the sender's console; `invited`: by an invitation that still stands. */
  enrolment: firstUse.extend({ proof: receivedApprovalSchema, invited: z.boolean().optional() }),
  /**
   * All have approved these requests, which one session can serve: begin this attempt at each now, alone on their key
   * (`exclusive`) or side by side with others.
   */
  begin: z.strictObject({
    requests: z.array(z.strictObject({ id, attempt })).min(1).max(MAX_ITEMS),
    /** The parties of this attempt. Default: those of the receiver's proposal. */
    parties: partiesField.exactOptional(),
    exclusive: z.boolean(),
    presignatures: z.array(bytesField(32)).max(MAX_ITEMS),
    /** The session finishes an earlier attempt at one request, with the partial signatures that all signers have stored in it. */
    again: z.literal(true).exactOptional(),
    /** The message comes with its request. The receiver decides first, and takes part only if it approves at once. */
    early: z.literal(true).exactOptional(),
  }),
  /** The sender has given its one partial signature for this lasting request, in the attempt with this first presignature. It can send it again. */
  given: z.strictObject({ id, presignature: bytesField(32) }),
  /** The sender could not begin, or not finish, an attempt, or calls off an early one; of several requests, the first is named. */
  failed: z.strictObject({ id, attempt: z.int().min(0), code, reason }),
  /** Start nothing new on the key of this request, and report when your own operations on it are over. Or go on. */
  reserve: z.strictObject({ id, turn, on: z.boolean() }),
  /**
   * The sender's operations on the key are over. Or the key is reserved for another request (`busy`), or this request is not
   * approved here (`unknown`).
   */
  reserved: z.strictObject({ id, turn, answer: z.enum(['reserved', 'busy', 'unknown']) }),
  /** The sender's request has ended. `parties` are those of the last proposal or attempt, if the sender still knows them. */
  end: z.strictObject({ id, state: z.enum(END_STATES), code, reason, parties: partiesField.exactOptional() }),
  /** The request is over at the sender, too, and takes no room there any more. */
  ended: z.strictObject({ id }),
  /** The sender has a verified backup of each of these shares of its own. `anew`: what it told before does not count. */
  'backed-up': z.strictObject({
    anew: z.boolean(),
    /** Whether the sender backs up new shares: it has no recovery key, it does, or its folder cannot be used. */
    folder: z.enum(['none', 'ready', 'failing']),
    shares: z.array(z.strictObject({ key: keyIdField, shid: bytesField(32) })).max(MAX_BACKED_UP),
  }),
  /** The lowest and the highest epoch of the sender's shares of each key; `null`: it has none. An answer is not answered. */
  epochs: z.strictObject({
    isAnswer: z.boolean(),
    keys: z
      .array(
        z.strictObject({
          key: keyIdField,
          held: z.strictObject({ oldest: epochField, newest: epochField }).nullable(),
          /** For a receiver that has no share, and so no name. */
          name: keyNameField.exactOptional(),
        }),
      )
      .max(MAX_EPOCHS),
  }),
  /** The hash and the number of the sender's attributes of each key. An answer is not answered. */
  attributes: z.strictObject({
    isAnswer: z.boolean(),
    keys: z
      .array(z.strictObject({ key: keyIdField, hash: bytesField(32), number: termsSchema.shape.number }))
      .max(MAX_EPOCHS),
  }),
  /** The sender asks who can prove that a sharing of this key has been confirmed, of the epoch `above` or a higher one. */
  unconfirmed: z.strictObject({ key: keyIdField, above: epochField }),
  /** The confirmation of a sharing: all of its parties have stored their shares. Its name on the wire is `certificate`. */
  certificate: z.strictObject({ sharing: recordField, certificate: confirmationSchema }),
  /** The days of a deleted key ended `at` this time, milliseconds since 1970, by the sender's clock. Does the receiver agree? */
  deletion: z.strictObject({ id, key: keyIdField, at: timeField }),
  /** The time of the sender's system clock. */
  time: z.strictObject({ time: timeField, wantsAnswer: z.boolean() }),
  /** The sender agrees. Or it is too `early` by its own clock or terms, or its terms say that the key is `kept`. */
  'deletion-answer': z.strictObject({ id, key: keyIdField, answer: z.enum(['agreed', 'early', 'kept']) }),
  ...STATEMENT_SCHEMAS,
  ...RECOVERY_SCHEMAS,
  ...SURVEY_SCHEMAS,
  /** The sender's disk hangs, or works again. */
  disk: z.strictObject({ stalled: z.boolean() }),
  /** Make presignatures now, for the sender to use. */
  presign: z.strictObject({
    id,
    key: keyIdField,
    quorum: partiesField,
    count: z.int().min(1).max(MAX_PRESIGNATURES),
  }),
  /** The sender has destroyed these presignatures of its own: its pool has shrunk. */
  discard: z.strictObject({ presignatures: z.array(bytesField(32)).max(MAX_DISCARDED) }),
} as const;

export type Subject = keyof typeof CONTROL_SCHEMAS;
export type ControlBody<S extends Subject> = z.output<(typeof CONTROL_SCHEMAS)[S]>;
export type ControlMessage = {
  [S in Subject]: { readonly subject: S; readonly body: ControlBody<S> };
}[Subject];

/** The body of `request` for one operation. The union of all is slow to encode, because some have codecs. */
const requestBody = memoized((content: z.ZodType) => z.strictObject({ content, ...requestFlags }));
const signBody = z.strictObject({ content: sign.request, ...requestFlags });

export function encodeControl<S extends Subject>(subject: S, body: ControlBody<S>): Uint8Array {
  const message = { subject, body } as ControlMessage;
  switch (message.subject) {
    // Every request has these messages.
    case 'answer':
    case 'begin':
    case 'end':
    case 'ended':
      return encodePlain<typeof message.body>(CONTROL_SCHEMAS[message.subject], message.body);
    case 'request': {
      const { content } = message.body;
      return content.operation === 'sign'
        ? encodePlain(signBody, { ...message.body, content })
        : encodeAs(requestBody(operationOf(content.operation).request), message.body);
    }
    default:
      return encodeAs<z.ZodType>(CONTROL_SCHEMAS[subject], body);
  }
}

/** The control message in `bytes`. Throws {@link UndecodableError}. */
export function decodeControl(subject: string, bytes: Uint8Array): ControlMessage {
  if (!Object.hasOwn(CONTROL_SCHEMAS, subject))
    throw new UndecodableError('a control message of an unknown subject');
  const body = decodeAs<z.ZodType>(compiled(CONTROL_SCHEMAS[subject as Subject]), bytes, MAX_CONTROL_BYTES);
  return { subject, body } as ControlMessage;
}

export const encodeRequest = (content: Request): Uint8Array =>
  content.operation === 'sign'
    ? encodePlain(sign.request, content)
    : encodeAs(operationOf(content.operation).request, content);

/** What a peer is told of a failure here. */
export function failureToTell(cause: unknown): Pick<ControlBody<'failed'>, 'code' | 'reason'> {
  const error = asMpcError(cause);
  return { code: error instanceof BusyError ? 'BUSY' : error.code, reason: toldOf(error, MAX_REASON) };
}

/** The failure that `peer` has told. */
export function failureAt(
  peer: PartyName,
  { code, reason }: Pick<ControlBody<'failed'>, 'code' | 'reason'>,
): MpcError {
  const what = `${peer} could not take part: ${legible(reason, MAX_REASON)}`;
  if (code === 'BUSY') return new BusyError(what, [peer]);
  const isKnown = code === 'NOT_ALONE' || code === 'PEER_LEFT';
  return new MpcError(isKnown ? code : 'PEER_ABORTED', what, { culprits: [peer] });
}
