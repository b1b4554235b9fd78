/**
 * The schemas of the fields in audit records. record.ts defines the records themselves, and lists the
 * numbered formats of the audit log ("format 1" is the oldest).
 */

import { createHash } from 'node:crypto';
import { z } from 'zod';
import { isDisplayText } from '../../../core/display-name.js';
import { MAX_TIME } from '../../../core/time-fields.js';
import { isPartyName, MAX_PARTIES } from '../../../mpc/crypto/access/policy.js';
import { TRANSACTION_STATES } from '../../public-types/sent-transaction.js';

/** The maximum number of signatures, and of approvals, of one request. */
export const MAX_ITEMS = 64;
export const MAX_ROWS = 1_000;

const MAX_REASON = 500;

/**
 * Matches unpaired surrogates, and characters that move the cursor, hide text or reverse text. The pattern
 * lists code points and uses no Unicode character classes. Those classes differ between versions of Node.js,
 * and every version must accept the same logs.
 */
const UNPRINTABLE =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what this is about
  /[\u0000-\u001f\u007f-\u009f\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff\ud800-\udfff]/gu;

export const recordable = (text: string): string => text.slice(0, MAX_REASON).replace(UNPRINTABLE, '?');

const hex = (bytes: number) => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`), 'not its hex');
export const party = z.string().refine(isPartyName, 'not the name of a party');
export const client = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of a client');
export const parties = z
  .array(party)
  .min(1)
  .max(MAX_PARTIES)
  .refine((names) => new Set(names).size === names.length, 'a party is named twice');
export const keyName = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of a key');
export const rule = z.string().refine((text) => isDisplayText(text, 80), 'not the name of a rule');
/** Several rules that allow a request together. */
export const rules = z.array(rule).min(2).max(100);
/** A list of message types, risk flags or client permissions. */
export const words = z.array(z.string().regex(/^[a-z][a-z-]{0,31}$/, 'not a word'));
/**
 * The id of a request. This version makes ids of 32 bytes (see request-id.ts), but old logs can have shorter
 * ones.
 */
export const id = z.string().regex(/^(?:[0-9a-f]{2}){4,32}$/, 'not an id');
export const key = hex(16);
export const epoch = z.int().min(0).max(0xffffffff);
export const digest = hex(32);
export const batchNumber = hex(16);
/** A DER or Schnorr signature, in hex. Only the parties that receive the finished signature record it. */
export const signature = z.string().regex(/^(?:sha256:)?(?:[0-9a-f]{2}){8,72}$/, 'not a signature');

/** The log is not secret. So of a signature that would complete a bearer token, it keeps only the hash. */
export const recordedSignature = (hex: string, isBearer: boolean): string =>
  isBearer ? `sha256:${createHash('sha256').update(hex, 'hex').digest('hex')}` : hex;
export const count = z.int().min(1);
export const time = z.iso.datetime({ precision: 3 });
export const moment = z.int().min(0);
/**
 * Formats a recorded timestamp as an ISO 8601 date. A peer can choose any timestamp, so a time after the year
 * 9999 is clamped to the end of that year.
 */
export const clampedDate = (millis: number): string => new Date(Math.min(millis, MAX_TIME)).toISOString();
export const reason = z
  .string()
  .max(MAX_REASON)
  .refine((text) => text === recordable(text), 'not printable');

/** A base64url string that encodes at most `bytes` bytes. */
const base64url = (bytes: number) =>
  z.string().regex(new RegExp(`^[\\w-]{1,${Math.ceil((bytes * 4) / 3)}}$`), 'not base64url');

/**
 * A signature made with a party's TLS key, and the party's certificate (DER). The cluster's certificate
 * authority issues these certificates directly, so no intermediate certificates are needed.
 */
export const partySignature = z.strictObject({
  party,
  certificate: base64url(12 * 1024),
  signature: base64url(5 * 1024),
});
/**
 * The signatures by which parties confirm that they have passed their final check of a request (the "gate"),
 * and are committed to it. See signer/approvals/gate-records.ts.
 */
export const gateRecords = z.array(partySignature).max(MAX_PARTIES);

/**
 * An approver's approval or rejection, with everything needed to verify it again. See
 * signer/approvals/people/assertion.ts.
 */
export const passkeyApproval = {
  person: z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of an approver'),
  decision: z.enum(['approved', 'rejected']),
  until: moment,
  policy: digest,
  credential: base64url(1023),
  authenticatorData: base64url(512),
  clientData: base64url(1024),
  signature: base64url(512),
};

const { decision: _decision, until: _until, ...assertion } = passkeyApproval;
/**
 * The fields of {@link passkeyApproval} without `decision` and `until`. They prove that an approver froze a
 * key. See signer/approvals/people/freeze.ts.
 */
export const passkeyAssertion = assertion;

/** 16 bytes: the id of a freeze, or a nonce. */
export const shortId = hex(16);

/**
 * An approval or rejection with an optional reason. The passkey's signature also covers the reason of a
 * rejection.
 */
export const passkeyDecision = { ...passkeyApproval, reason: reason.min(1).max(200).optional() };

export { FAILED_STATES } from '../../public-types/request-states.js';

export const transactionHash = z.string().regex(/^0x[0-9a-f]{64}$/, 'not the hash of a transaction');
/**
 * The state of an Ethereum transaction that this party sends. See `SentTransaction` in
 * signer/public-types/sent-transaction.ts.
 */
export const recordedTransaction = z.strictObject({
  hash: transactionHash,
  nonce: z.number().min(0),
  state: z.enum(TRANSACTION_STATES),
  replacedBy: transactionHash.optional(),
});
export const transactionField = recordedTransaction.extend({
  stopped: z.literal(true).optional(),
  behind: z.strictObject({ nonce: z.number(), request: z.string().optional() }).optional(),
  nodeError: z.string().optional(),
});

export const MAX_PREDECESSORS = 64;
/**
 * When a payment must be signed with another transaction nonce, it gets a new request. This field lists the
 * ids of the earlier requests for the same payment, oldest first.
 */
export const predecessorsField = z.array(digest).min(1).max(MAX_PREDECESSORS);

/** The id of a payment, or an idempotency key. */
export const callersId = z.string().regex(/^[ -~]{1,255}$/, 'not printable');

/**
 * What a payment's transaction commits to, without its recipient and amount in the clear. The requester
 * states it, so that the request's id covers it. Each party compares it with the transaction.
 */
export const paymentTermsField = z.strictObject({
  /** The SHA-256 of the chain, `to`, `value` and `data`. Missing for a cancellation. */
  content: digest.exactOptional(),
  /** The gas times its highest price, in wei. For a row of a payment request, that is its fee ceiling. */
  fee: z.string().regex(/^(0|[1-9]\d{0,77})$/),
  /** Missing for a row of a payment request. */
  nonce: z.int().min(0).exactOptional(),
});
export type PaymentTerms = z.output<typeof paymentTermsField>;

/**
 * Marks a signing request as a payment request, which signs nothing
 * (signer/daemon/approvals/payment-rows.ts).
 */
export const paymentRequestField = z.strictObject({
  /** The id of each signer's state folder, in the order of the quorum. */
  folders: z.array(hex(8)).min(1).max(MAX_PARTIES),
  /** The rules that have refused the rows at their submission, for example because of a used-up limit. */
  without: z.array(rule.max(80)).max(1_000),
});
export type PaymentRequestField = z.output<typeof paymentRequestField>;

/** The most senders that a payment names besides `by`. */
export const MAX_OTHER_SENDERS = 8;
export const senderField = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not a name');
export const otherSendersField = z.array(senderField).min(1).max(MAX_OTHER_SENDERS);

/**
 * The initiator's word that a message is the transaction of a payment (see signer/party/payment-fields.ts).
 * The payment's note, and the signed transaction that the message `replaces`, are given by their SHA-256.
 */
const paymentTag = z.strictObject({
  id: callersId,
  batch: batchNumber.optional(),
  by: callersId.optional(),
  alsoBy: otherSendersField.optional(),
  noteHash: digest.optional(),
  replaces: digest.optional(),
  request: digest.optional(),
  terms: paymentTermsField.optional(),
  isAutomatic: z.literal(true).optional(),
});
export type RecordedPaymentTag = z.output<typeof paymentTag>;

/** The fields that describe a request. From format 4 on, request-id.ts computes the id from these fields. */
export const request = {
  id,
  from: party,
  /** The client on whose behalf the initiator makes the request. */
  client: client.optional(),
  operation: z.string().regex(/^[a-z][a-z-]{0,31}$/, 'not the name of an operation'),
  /** The time at which the initiator created the request, in milliseconds since 1970. Missing in format 1. */
  made: moment.optional(),
  key: key.optional(),
  quorum: parties.optional(),
  receivers: parties.optional(),
  /**
   * One text for each message to sign, with the message's type, SHA-256 and length. If a derived key signs,
   * the derivation path follows.
   */
  items: z
    .array(z.string().regex(/^[a-z-]{1,32} [0-9a-f]{64} \d{1,10}( [0-9/]{1,120})?$/, 'not a message'))
    .max(MAX_ROWS)
    .optional(),
  nonce: hex(16).optional(),
  /**
   * Set if any quorum may sign the request. `quorum` and `receivers` are then only the initiator's first
   * proposal. The value is the party that receives the signatures, or `all`.
   */
  receiver: party.optional(),
  noteHash: digest.optional(),
  /** The hash of any further fields that the operation has. */
  details: digest.optional(),
  /** The earlier requests for the same payment. `details` covers this field and the next one. */
  predecessors: predecessorsField.optional(),
  /** Set if the messages are the transactions of payments. It has one entry for each of the `items`. */
  payments: z.array(paymentTag).min(1).max(MAX_ROWS).optional(),
  paymentRequest: paymentRequestField.optional(),
  /** The caller's idempotency key, as the initiator reports it. It is no input of a signing request's id. */
  idempotencyKey: callersId.optional(),
  /** Set if a signature would complete a bearer token. The log then has only the signatures' hashes. */
  isBearer: z.literal(true).optional(),
  /** The claims of the client's OIDC token. They are no input of a signing request's id either. */
  clientClaims: z
    .string()
    .regex(/^[ -~]{1,1000}$/, 'not printable')
    .optional(),
  /**
   * The name of the key at this party, or the name of a new key. Neither this field nor `newName` is an input
   * of the request id.
   */
  keyName: keyName.optional(),
  /** The new name, if the request renames a stored key. */
  newName: keyName.optional(),
  /**
   * Set if the request is part of a batch operation on many keys, which is approved as a whole. `lot` is the
   * id of the batch operation, and `lotProof` is the Merkle proof that the request belongs to it. See
   * batch-merkle-tree.ts.
   */
  lot: digest.optional(),
  lotProof: z.array(digest).max(16).optional(),
  // Format 1 only, where a request had exactly one message.
  messageHash: digest.optional(),
  messageBytes: z.int().min(0).optional(),
};

/** The fields that describe a share that this party is about to erase. */
export const erasure = {
  key,
  epoch,
  /** The id (`shid`) of the sharing that the share belongs to. */
  sharing: digest,
  /**
   * The reason for the erasure:
   *
   * - `replaced`: this party has a share of a newer sharing.
   * - `left`: this party has stopped being a holder of the key.
   * - `deleted`: the key is deleted.
   */
  why: z.enum(['replaced', 'left', 'deleted']),
  /** The id (`shid`) of the newer sharing. */
  successor: digest.optional(),
  /** Who vouches that the share may be erased: other parties, or this party's operator. */
  by: z.enum(['parties', 'operator']),
  /**
   * The parties that vouch for the erasure. They have either proved that they hold a newer share, or agreed
   * that the deleted key's waiting period is over.
   */
  parties: parties.optional(),
};

/**
 * Who decided on a request at this party: the requester (`asker`), the operator (`user`), the daemon's own
 * settings (`rule`), the approval hook (`command`), or the approval policy (`policy`).
 */
export const decider = z.enum(['asker', 'user', 'rule', 'command', 'policy']);

/** The daemon's settings that determine which records its log must contain. */
export const settings = {
  /**
   * How this party decides on requests: by asking the operator (`manual`), by approving automatically
   * (`auto`), by the approval hook (`command`), or by the approval policy (`policy`).
   */
  approval: z.enum(['manual', 'auto', 'command', 'policy']),
  /** Whether the log records the requester's note and the decoded fields of each message. */
  facts: z.boolean(),
};

/**
 * The decoded fields of one message, by name. These are exactly the values that approval rules evaluate. See
 * `DecodedFields` in policy/content/message-type.ts.
 */
export const messageFacts = z.record(
  z.string().regex(/^[a-z][A-Za-z]{0,31}$/, 'not the name of a decoded field'),
  z.union([
    z.string(),
    z.number(),
    z.boolean(),
    z.array(z.string()),
    z.record(z.string(), z.array(z.string())),
  ]),
);

/**
 * A list of derivation paths, in which `m` means the key itself. An entry with `*` is a pattern. See
 * policy/rules/paths.ts.
 */
export const paths = z.array(z.string().regex(/^(m|[0-9/*]{1,120})$/, 'not a path'));

/**
 * Everything that approval rules evaluate about one message, apart from its decoded fields. See
 * `DecodedMessage` in policy/content/message-type.ts.
 */
export const decoded = z.strictObject({
  grave: words.optional(),
  signer: z.string().optional(),
  /**
   * The derivation paths of the keys that sign. Omitted if the only path is the one in the message's entry in
   * `items`.
   */
  paths: paths.optional(),
  change: paths.optional(),
  basicFacts: messageFacts.optional(),
  /**
   * `calls` has one entry for each contract call inside the message, such as each payment of a batch. An
   * entry holds the call's decoded fields, its risk flags (`grave`), and possibly `purse` (see `InnerCall` in
   * policy/content/message-type.ts). Fields that are equal in all calls are stored once, in `shared`.
   */
  shared: messageFacts.optional(),
  calls: z.array(messageFacts).optional(),
});
