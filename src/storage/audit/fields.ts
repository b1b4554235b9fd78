/** The schemas of the fields in audit records. The records themselves are defined in record.ts. */

import { z } from 'zod';
import { isDisplayText } from '../../core/display-name.js';
import { TRANSACTION_STATES } from '../../core/sent-transaction.js';
import { MAX_TIME } from '../../core/time-fields.js';
import { isPartyName, MAX_PARTIES } from '../../crypto/access/policy.js';

/** The maximum number of signatures, and of approvals, of one request. */
export const MAX_ITEMS = 64;

const MAX_REASON = 500;

/**
 * Matches characters that move the cursor or hide or reverse text, and unpaired surrogates. They are listed
 * by code point, because Unicode character classes differ between versions of Node.js, and every version must
 * accept the same logs.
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
/** The id of a request, which its initiator chose. */
export const id = z.string().regex(/^(?:[0-9a-f]{2}){4,32}$/, 'not an id');
export const key = hex(16);
export const epoch = z.int().min(0).max(0xffffffff);
export const digest = hex(32);
/** A DER or Schnorr signature, in hex. Only the logs of receivers contain it. */
export const signature = z.string().regex(/^(?:[0-9a-f]{2}){8,72}$/, 'not a signature');
export const count = z.int().min(1);
export const time = z.iso.datetime({ precision: 3 });
export const moment = z.int().min(0);
/**
 * Formats a recorded timestamp as an ISO 8601 date. A peer may have chosen a time after the year 9999, which
 * is clamped to the end of that year.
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
 * A signature made with a party's TLS key, and the party's certificate (DER). The CA issues these
 * certificates directly, so no intermediate certificates are needed.
 */
export const partySignature = z.strictObject({
  party,
  certificate: base64url(12 * 1024),
  signature: base64url(5 * 1024),
});
export const gateRecords = z.array(partySignature).max(MAX_PARTIES);

/**
 * An approver's approval or rejection, with everything needed to verify it again. See
 * daemon/approvals/assertion.ts.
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
 * A passkey's signature, with the approver and the hash of the approval policy under which it was made. See
 * approvals/freeze.ts.
 */
export const passkeyAssertion = assertion;

/** 16 bytes: the id of a freeze, or a nonce. */
export const shortId = hex(16);

/**
 * An approval or rejection with an optional reason. The passkey's signature also covers the reason of a
 * rejection.
 */
export const passkeyDecision = { ...passkeyApproval, reason: reason.min(1).max(200).optional() };

export { FAILED_STATES } from '../../core/request-states.js';

const transactionHash = z.string().regex(/^0x[0-9a-f]{64}$/, 'not the hash of a transaction');
/** See `SentTransaction`. */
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
/** The ids of earlier requests for the same payment with other transaction nonces, oldest first. */
export const predecessorsField = z.array(digest).min(1).max(MAX_PREDECESSORS);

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
   * One line for each message to sign: its message type, SHA-256 and length, and the path if a derived key
   * signs.
   */
  items: z
    .array(z.string().regex(/^[a-z-]{1,32} [0-9a-f]{64} \d{1,10}( [0-9/]{1,120})?$/, 'not a message'))
    .max(MAX_ITEMS)
    .optional(),
  nonce: hex(16).optional(),
  /**
   * Set if any quorum may sign. Names the party that receives the signatures, or is `all`. `quorum` and
   * `receivers` are then only the first proposal.
   */
  receiver: party.optional(),
  noteHash: digest.optional(),
  details: digest.optional(),
  /** If this field is set, `details` is the hash of these ids. */
  predecessors: predecessorsField.optional(),
  /**
   * The name of the key at this party, or the name of a new key. The id covers neither this field nor
   * `newName`.
   */
  keyName: keyName.optional(),
  /** The new name, if the request renames a stored key. */
  newName: keyName.optional(),
  /**
   * The id of the batch operation whose approval covers the request. `lotProof` is the Merkle proof that the
   * request belongs to it. See batch-merkle-tree.ts.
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
   * The reason for the erasure. `replaced`: this party has a share of a newer sharing. `left`: only other
   * parties hold the key. `deleted`: the key is deleted.
   */
  why: z.enum(['replaced', 'left', 'deleted']),
  /** The id (`shid`) of the newer sharing. */
  successor: digest.optional(),
  /** Whether the erasure relies on other parties or on the operator. */
  by: z.enum(['parties', 'operator']),
  /**
   * The parties that proved that they hold a share of the newer sharing, or that agree that the waiting
   * period of a deleted key is over.
   */
  parties: parties.optional(),
};

export const decider = z.enum(['asker', 'user', 'rule', 'command', 'policy']);

/** The settings that determine which records a log must contain. */
export const settings = {
  /** The approval mode. */
  approval: z.enum(['manual', 'auto', 'command', 'policy']),
  /** Whether notes and decoded fields are recorded. */
  facts: z.boolean(),
};

/** The decoded fields of one message by name, exactly as rules evaluate them. See content/message-type.ts. */
export const messageFacts = z.record(
  z.string().regex(/^[a-z][A-Za-z]{0,31}$/, 'not the name of a fact'),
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
 * approvals/paths.ts.
 */
export const paths = z.array(z.string().regex(/^(m|[0-9/*]{1,120})$/, 'not a path'));

/**
 * Everything that rules evaluate about one message, apart from its decoded fields. See `Reading` in
 * content/message-type.ts.
 */
export const decoded = z.strictObject({
  grave: words.optional(),
  signer: z.string().optional(),
  /** The paths of the keys that sign. Omitted if only the key that the item names signs. */
  paths: paths.optional(),
  change: paths.optional(),
  basicFacts: messageFacts.optional(),
  /**
   * `calls` holds the decoded fields of each inner call, with its `grave` and `purse`. Fields that are equal
   * in all calls are stored once, in `shared`.
   */
  shared: messageFacts.optional(),
  calls: z.array(messageFacts).optional(),
});
