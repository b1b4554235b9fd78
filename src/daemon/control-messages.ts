/**
 * The control messages that daemons exchange outside of protocol sessions (docs/security/protocol.md §12).
 * They only coordinate which party requests an operation and when the operation begins. The sessions of the
 * operation do not rely on them: there the parties agree again on what is done, and check it.
 */

import { z } from 'zod';
import { receivedApprovalSchema } from '../approvals/assertion.js';
import { firstUse } from '../approvals/enrolments.js';
import { gateRecordsSchema } from '../approvals/gate-records.js';
import { bytesField, compiled, decodeAs, encodeAs, encodePlain, UndecodableError } from '../core/codec.js';
import { asMpcError, MpcError, type PartyName } from '../core/errors.js';
import { memoized } from '../core/memoized.js';
import { timeField } from '../core/time-fields.js';
import { legible } from '../core/untrusted.js';
import { isPartyName } from '../crypto/access/policy.js';
import { sign } from '../party/operations/sign.js';
import { type OperationRequest, operationOf, requestSchema } from '../party/operations/table.js';
import { anyPartiesField, keyIdField, keyNameField, partiesField } from '../party/request-fields.js';
import { MAX_PRESIGNATURES } from '../protocol/presign.js';
import { toldOf } from '../protocol/session/blame.js';
import { confirmationSchema } from '../protocol/share-proof.js';
import { MAX_ITEMS } from '../protocol/sign.js';
import { epochField, recordField } from '../protocol/stored-sharing.js';
import { FINAL_ENDS } from '../storage/audit/begun-requests.js';
import { attributesSchema } from '../storage/keystore/attributes.js';
import { refusalSchema } from './approvals/refusal.js';
import { SURVEY_SCHEMAS } from './batch-operations/survey-messages.js';
import { BusyError } from './busy-error.js';
import { RECOVERY_SCHEMAS } from './keys/recovery-messages.js';
import { END_STATES } from './requests/states.js';
import { STATEMENT_SCHEMAS } from './statements/statement.js';

/**
 * The maximum size of an encoded request. It allows for a message of 1 MiB, which every approver receives in
 * full, and for the names of all parties.
 */
export const MAX_REQUEST_BYTES = 1024 * 1024 + 8 * 1024;
const MAX_CONTROL_BYTES = MAX_REQUEST_BYTES + 1024;

/**
 * The maximum number and total size of the requests that one party may have open at another. The initiator
 * holds back further requests until the other party has reported, with `ended`, that earlier ones are over.
 */
export const MAX_OPEN = 24_000;
export const MAX_OPEN_BYTES = 16 * 1024 * 1024;

/** The number and total size of a set of open requests. */
export interface RequestLoad {
  count: number;
  bytes: number;
}

/**
 * Whether another request of `bytes` bytes fits within the limits, given the requests that are already
 * `open`.
 */
export const fitsQuota = (open: RequestLoad, bytes: number): boolean =>
  open.count < MAX_OPEN && open.bytes + bytes <= MAX_OPEN_BYTES;

/**
 * Whether a client may open another request. `own` are the client's requests, and `open` are all requests,
 * including the client's. A client may use at most as much capacity as remains free afterwards, so that no
 * client can exhaust the capacity for the others.
 */
export const fitsClientQuota = (own: RequestLoad, open: RequestLoad, bytes: number): boolean =>
  own.count + 1 < MAX_OPEN - open.count && own.bytes + bytes <= MAX_OPEN_BYTES - open.bytes - bytes;

/** The maximum number of request ids in one `pending` message. */
export const MAX_PENDING = 1_000;

/** The maximum number of attempts for one request. */
export const MAX_ATTEMPTS = 64;

export const MAX_REASON = 300;

/**
 * The maximum size of a request to change the approval policy. It allows for a file of 128 KiB and the names
 * of all parties.
 */
const MAX_POLICY_REQUEST_BYTES = 144 * 1024;

/** The maximum number of passkey approvals for one request. Each approver can give one at each console. */
export const MAX_APPROVALS = 64;

/** The maximum number of shares in one `backed-up` message. */
export const MAX_BACKED_UP = 1_000;

/** The maximum number of keys in one `epochs` or `attributes` message. */
export const MAX_EPOCHS = 1_000;

/** The maximum number of presignatures in one `discard` message. */
export const MAX_DISCARDED = 1_024;

/** A request id. It is a hash of 32 bytes, so that nobody can find two requests with the same id. */
const id = bytesField(32);
const code = z.string().max(40);
const reason = z.string().max(MAX_REASON);
/** The number of an attempt. Each attempt for a request has a higher number than the previous one. */
const attempt = z.int().min(1);
/**
 * Numbers the key reservations of a request, so that a late answer to one reservation is not mistaken for an
 * answer to the next.
 */
const turn = z.int().min(1);

/**
 * `lasts` marks a durable request, which survives restarts of the daemons. `toAll` means that the request
 * goes to every holder, because it waits for approvers.
 */
const requestFlags = { lasts: z.boolean().exactOptional(), toAll: z.boolean().exactOptional() };

/** The bodies of all control messages, by subject. */
export const CONTROL_SCHEMAS = {
  /** Sent on every new connection, and again whenever one of its fields changes. */
  greeting: z.strictObject({
    version: z.string().regex(/^[0-9A-Za-z.+-]{1,40}$/),
    /** The hash of the sender's current approval policy. */
    policy: bytesField(32).nullable(),
    /** Origin of the sender's console. */
    console: z.string().max(300).nullable(),
  }),
  /**
   * Asks the receiver to take part in a request, or proposes another quorum for a request that it already
   * has.
   */
  request: z.strictObject({ content: requestSchema, ...requestFlags }),
  /** The sender's request has become durable. */
  lasting: z.strictObject({ id }),
  /** Says whether the sender approves a request of the receiver. */
  answer: z.strictObject({
    id,
    approved: z.boolean(),
    reason,
    /** If present, the approval is valid only for this quorum. */
    quorum: partiesField.exactOptional(),
    /** Why the sender does not approve. */
    refusal: refusalSchema.exactOptional(),
  }),
  /** The receiver's request is waiting for approvers at the sender. This cancels any earlier `answer`. */
  waits: z.strictObject({ id }),
  /**
   * Some parties have approved the sender's request, but the parties in `by` still need approvals. Every
   * console then asks its approvers for them.
   */
  'approvals-wanted': z.strictObject({ id, by: anyPartiesField }),
  /**
   * The receiver's request has reached a final state at the sender, which will never take part in it again.
   */
  withdrawn: z.strictObject({ id, end: z.enum(FINAL_ENDS), reason }),
  /**
   * The sender has resumed its durable request after a restart, and asks whether the request has already
   * ended at the receiver.
   */
  recall: z.strictObject({ id }),
  /**
   * Completes the answer to `recall`. If the request has ended at the sender, a `withdrawn` message precedes
   * this one.
   */
  recalled: z.strictObject({ id }),
  /** Lists the receiver's durable requests that are still open at the sender. */
  pending: z.strictObject({ ids: z.array(id).max(MAX_PENDING) }),
  /**
   * A policy change that the receiver has missed, with its proof. It is the successor of the approval policy
   * that the receiver's greeting named.
   */
  'policy-change': z.strictObject({
    /** The party that requested the change. */
    from: z.string().refine(isPartyName, 'is not the name of a party'),
    /** The encoded content of the request. */
    request: z.custom<Uint8Array>(
      (value) => value instanceof Uint8Array && value.length <= MAX_POLICY_REQUEST_BYTES,
      'is not a request',
    ),
    approvals: z.array(receivedApprovalSchema).max(MAX_APPROVALS),
    /** Empty if the change was made by version 0.2 or 0.3. */
    gateRecords: gateRecordsSchema,
    /**
     * The time at which the approvals were counted, which matters for rules that apply only at certain hours.
     * Defaults to the time at which the request was created.
     */
    at: timeField.exactOptional(),
  }),
  /** The sender knows no successor of the approval policy `after`, which the receiver's greeting named. */
  'no-policy-change': z.strictObject({ after: bytesField(32) }),
  /** Offers a first approval policy, which the receiver's operator may adopt. `null` withdraws the offer. */
  'policy-offer': z.strictObject({
    text: z
      .string()
      .max(128 * 1024)
      .nullable(),
  }),
  /**
   * An approver has used a new passkey at the sender's console. `invited` is true if the approver used an
   * invitation that is still valid.
   */
  enrolment: firstUse.extend({ proof: receivedApprovalSchema, invited: z.boolean().optional() }),
  /**
   * Starts an attempt for requests that all parties have approved and that can run in one session. If
   * `exclusive` is true, no other operation may use the key at the same time.
   */
  begin: z.strictObject({
    requests: z.array(z.strictObject({ id, attempt })).min(1).max(MAX_ITEMS),
    /** The parties of this attempt. Defaults to the parties that were proposed to the receiver. */
    parties: partiesField.exactOptional(),
    exclusive: z.boolean(),
    presignatures: z.array(bytesField(32)).max(MAX_ITEMS),
    /**
     * Set if the session finishes an earlier attempt for a single request, using the partial signatures that
     * all signers stored during that attempt.
     */
    again: z.literal(true).exactOptional(),
    /**
     * Set if this message is sent together with the request, before any approval. The receiver decides first,
     * and takes part only if it approves immediately.
     */
    early: z.literal(true).exactOptional(),
  }),
  /**
   * The sender has released its only partial signature for this durable request, and can send it again.
   * `presignature` identifies the attempt by its first presignature.
   */
  given: z.strictObject({ id, presignature: bytesField(32) }),
  /**
   * The sender could not begin or finish an attempt, or it cancels an attempt that it began with `early`. If
   * the attempt covers several requests, `id` names the first.
   */
  failed: z.strictObject({ id, attempt: z.int().min(0), code, reason }),
  /**
   * With `on`, asks the receiver to reserve the key of this request: it must start no new operation on the
   * key, and report when its own operations on the key have finished. Without `on`, ends the reservation.
   */
  reserve: z.strictObject({ id, turn, on: z.boolean() }),
  /**
   * The answer to `reserve`:
   *
   * - `reserved`: the sender's own operations on the key have finished.
   * - `busy`: the key is reserved for another request.
   * - `unknown`: the sender has not approved this request.
   */
  reserved: z.strictObject({ id, turn, answer: z.enum(['reserved', 'busy', 'unknown']) }),
  /**
   * The sender's request has ended. `parties` are those of the last proposal or attempt, if the sender still
   * knows them.
   */
  end: z.strictObject({ id, state: z.enum(END_STATES), code, reason, parties: partiesField.exactOptional() }),
  /**
   * The answer to `end`: the request has also ended at the sender, and does not count towards the receiver's
   * quota any more.
   */
  ended: z.strictObject({ id }),
  /**
   * The sender has a verified backup of each listed share. If `anew` is true, the receiver must discard the
   * sender's earlier reports.
   */
  'backed-up': z.strictObject({
    anew: z.boolean(),
    /**
     * Whether the sender backs up new shares: `none` if it has no recovery key, `ready` if it does back them
     * up, and `failing` if its backup folder cannot be used.
     */
    folder: z.enum(['none', 'ready', 'failing']),
    shares: z.array(z.strictObject({ key: keyIdField, shid: bytesField(32) })).max(MAX_BACKED_UP),
  }),
  /**
   * The lowest and the highest epoch of the sender's shares of each key. `held` is null if the sender has no
   * share. The receiver does not reply if `isAnswer` is true.
   */
  epochs: z.strictObject({
    isAnswer: z.boolean(),
    keys: z
      .array(
        z.strictObject({
          key: keyIdField,
          held: z.strictObject({ oldest: epochField, newest: epochField }).nullable(),
          /** The key's name, for a receiver that has no share and therefore does not know the name. */
          name: keyNameField.exactOptional(),
        }),
      )
      .max(MAX_EPOCHS),
  }),
  /**
   * The hash and the version number of the sender's attributes of each key. The receiver does not reply if
   * `isAnswer` is true.
   */
  attributes: z.strictObject({
    isAnswer: z.boolean(),
    keys: z
      .array(z.strictObject({ key: keyIdField, hash: bytesField(32), number: attributesSchema.shape.number }))
      .max(MAX_EPOCHS),
  }),
  /**
   * Asks for proof that a sharing of this key has been confirmed. The sharing must have the epoch `above` or
   * a higher one.
   */
  unconfirmed: z.strictObject({ key: keyIdField, above: epochField }),
  /**
   * The confirmation of a sharing, which proves that all of its parties have stored their shares. On the
   * wire, a confirmation is called `certificate`.
   */
  certificate: z.strictObject({ sharing: recordField, certificate: confirmationSchema }),
  /**
   * By the sender's clock, the waiting period of a deleted key ended at the time `at` (milliseconds since
   * 1970). The sender asks whether the receiver agrees.
   */
  deletion: z.strictObject({ id, key: keyIdField, at: timeField }),
  /** The time of the sender's system clock. */
  time: z.strictObject({ time: timeField, wantsAnswer: z.boolean() }),
  /**
   * The answer to `deletion`:
   *
   * - `agreed`: the waiting period is also over at the sender.
   * - `early`: it is not over yet, according to the sender's clock or key attributes.
   * - `kept`: the sender's key attributes do not mark the key as deleted.
   */
  'deletion-answer': z.strictObject({ id, key: keyIdField, answer: z.enum(['agreed', 'early', 'kept']) }),
  ...STATEMENT_SCHEMAS,
  ...RECOVERY_SCHEMAS,
  ...SURVEY_SCHEMAS,
  /** The sender's disk hangs, or works again. */
  disk: z.strictObject({ stalled: z.boolean() }),
  /** Asks the receiver to help create presignatures now. Only the sender will use them. */
  presign: z.strictObject({
    id,
    key: keyIdField,
    quorum: partiesField,
    count: z.int().min(1).max(MAX_PRESIGNATURES),
  }),
  /**
   * The sender has destroyed these presignatures because its pool has shrunk. The receiver can wipe its parts
   * of them.
   */
  discard: z.strictObject({ presignatures: z.array(bytesField(32)).max(MAX_DISCARDED) }),
} as const;

export type ControlSubject = keyof typeof CONTROL_SCHEMAS;
export type ControlBody<S extends ControlSubject> = z.output<(typeof CONTROL_SCHEMAS)[S]>;
export type ControlMessage = {
  [S in ControlSubject]: { readonly subject: S; readonly body: ControlBody<S> };
}[ControlSubject];

/**
 * Returns the schema of a `request` body for one operation. Encoding with the union of all operations would
 * be slow, because some of their schemas have codecs.
 */
const requestBody = memoized((content: z.ZodType) => z.strictObject({ content, ...requestFlags }));
const signBody = z.strictObject({ content: sign.request, ...requestFlags });

export function encodeControl<S extends ControlSubject>(subject: S, body: ControlBody<S>): Uint8Array {
  const message = { subject, body } as ControlMessage;
  switch (message.subject) {
    // Every request causes these four messages, so they use the faster encoder.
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

/**
 * Decodes a control message. Throws {@link UndecodableError} if the subject is unknown or the body is
 * invalid.
 */
export function decodeControl(subject: string, bytes: Uint8Array): ControlMessage {
  if (!Object.hasOwn(CONTROL_SCHEMAS, subject))
    throw new UndecodableError('a control message of an unknown subject');
  const body = decodeAs<z.ZodType>(
    compiled(CONTROL_SCHEMAS[subject as ControlSubject]),
    bytes,
    MAX_CONTROL_BYTES,
  );
  return { subject, body } as ControlMessage;
}

export const encodeRequest = (content: OperationRequest): Uint8Array =>
  content.operation === 'sign'
    ? encodePlain(sign.request, content)
    : encodeAs(operationOf(content.operation).request, content);

/** Converts a local error into the code and reason that are sent to a peer. */
export function failureForPeer(cause: unknown): Pick<ControlBody<'failed'>, 'code' | 'reason'> {
  const error = asMpcError(cause);
  return { code: error instanceof BusyError ? 'BUSY' : error.code, reason: toldOf(error, MAX_REASON) };
}

/** Converts a failure that `peer` has reported into a local error. */
export function errorFromPeer(
  peer: PartyName,
  { code, reason }: Pick<ControlBody<'failed'>, 'code' | 'reason'>,
): MpcError {
  const what = `${peer} could not take part: ${legible(reason, MAX_REASON)}`;
  if (code === 'BUSY') return new BusyError(what, [peer]);
  const isKnown = code === 'NOT_ALONE' || code === 'PEER_LEFT';
  return new MpcError(isKnown ? code : 'PEER_ABORTED', what, { culprits: [peer] });
}
