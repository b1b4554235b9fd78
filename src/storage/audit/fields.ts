/** The fields that the records of an audit log are made of (record.ts). */

import { z } from 'zod';
import { isDisplayText } from '../../core/display-name.js';
import { TRANSACTION_STATES } from '../../core/sent-transaction.js';
import { MAX_TIME } from '../../core/time-fields.js';
import { isPartyName, MAX_PARTIES } from '../../crypto/access/policy.js';

/** Most signatures and approvals of one request. */
export const MAX_ITEMS = 64;

const MAX_REASON = 500;

/**
 * Characters that move the cursor, or hide or reverse text, and halves of surrogate pairs. They are listed by number:
 * Unicode's classes differ between versions of Node.js, and every version must accept the same logs.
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
/** Kinds of content, grave readings, or rights of a client. */
export const words = z.array(z.string().regex(/^[a-z][a-z-]{0,31}$/, 'not a word'));
/** Of a request. Its initiator has chosen it. */
export const id = z.string().regex(/^(?:[0-9a-f]{2}){4,32}$/, 'not an id');
export const key = hex(16);
export const epoch = z.int().min(0).max(0xffffffff);
export const digest = hex(32);
/** DER, hex. Only receivers have it. */
export const signature = z.string().regex(/^(?:[0-9a-f]{2}){8,72}$/, 'not a signature');
export const count = z.int().min(1);
export const time = z.iso.datetime({ precision: 3 });
export const moment = z.int().min(0);
/** A recorded moment as a date. A peer may have chosen one after the year 9999, which becomes the end of that year. */
export const clampedDate = (millis: number): string => new Date(Math.min(millis, MAX_TIME)).toISOString();
export const reason = z
  .string()
  .max(MAX_REASON)
  .refine((text) => text === recordable(text), 'not printable');

/** At most so many bytes. */
const base64url = (bytes: number) =>
  z.string().regex(new RegExp(`^[\\w-]{1,${Math.ceil((bytes * 4) / 3)}}$`), 'not base64url');

/** A signature with a party's TLS key, and its certificate (DER). The CA issues these directly, so there is no longer chain. */
export const partySignature = z.strictObject({
  party,
  certificate: base64url(12 * 1024),
  signature: base64url(5 * 1024),
});
export const gateRecords = z.array(partySignature).max(MAX_PARTIES);

/** The approval or rejection of a person, with all that it takes to check it again: daemon/approvals/assertion.ts. */
export const personalApproval = {
  person: z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of an approver'),
  decision: z.enum(['approved', 'rejected']),
  until: moment,
  policy: digest,
  credential: base64url(1023),
  authenticatorData: base64url(512),
  clientData: base64url(1024),
  signature: base64url(512),
};

const { decision: _decision, until: _until, ...assertion } = personalApproval;
/** What a person's passkey has signed with, and under which approval policy: approvals/freeze.ts. */
export const personalAssertion = assertion;

/** 16 bytes: the id of a freeze, or a nonce. */
export const shortId = hex(16);

/** A rejection may have a reason, which the passkey has signed, too. */
export const personalDecision = { ...personalApproval, reason: reason.min(1).max(200).optional() };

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
/** The ids of the requests that have asked for the same payment with other nonces, the oldest first. */
export const predecessorsField = z.array(digest).min(1).max(MAX_PREDECESSORS);

/** What a request asks for. From format 4 on, request-id.ts computes the id from these fields. */
export const request = {
  id,
  from: party,
  /** The client in whose name its party asks. */
  client: client.optional(),
  operation: z.string().regex(/^[a-z][a-z-]{0,31}$/, 'not the name of an operation'),
  /** When its initiator made it, milliseconds since 1970. In format 1 requests named no time. */
  made: moment.optional(),
  key: key.optional(),
  quorum: parties.optional(),
  receivers: parties.optional(),
  /** Of each message to sign: kind, SHA-256, length, and the path of a derived key. */
  items: z
    .array(z.string().regex(/^[a-z-]{1,32} [0-9a-f]{64} \d{1,10}( [0-9/]{1,120})?$/, 'not a message'))
    .max(MAX_ITEMS)
    .optional(),
  nonce: hex(16).optional(),
  /** Set when any quorum may sign: one party, or `all`. Then `quorum` and `receivers` are the first proposal. */
  receiver: party.optional(),
  noteHash: digest.optional(),
  details: digest.optional(),
  /** `details` is their hash. */
  predecessors: predecessorsField.optional(),
  /** The name of the key at this party, or the name of a new key. Both names are outside the id. */
  keyName: keyName.optional(),
  /** The name that the request gives a stored key. */
  newName: keyName.optional(),
  /** The lot whose approval serves the request, and the hashes that lead from the id to that lot: lot-tree.ts. */
  lot: digest.optional(),
  lotProof: z.array(digest).max(16).optional(),
  // In format 1 there was one message.
  messageHash: digest.optional(),
  messageBytes: z.int().min(0).optional(),
};

/** A share that this party is about to erase. */
export const erasure = {
  key,
  epoch,
  /** The shid of its sharing. */
  sharing: digest,
  /** This party has a share of a newer sharing; others hold the key; or the key is deleted. */
  why: z.enum(['replaced', 'left', 'deleted']),
  /** The shid of the newer sharing. */
  successor: digest.optional(),
  /** On whose word. */
  by: z.enum(['parties', 'operator']),
  /** Who has proved a share of the newer sharing, or agrees that the days of a deleted key are over. */
  parties: parties.optional(),
};

export const decider = z.enum(['asker', 'user', 'rule', 'command', 'policy']);

/** The settings that say what a log must hold. */
export const settings = {
  /** The approval mode. */
  approval: z.enum(['manual', 'auto', 'command', 'policy']),
  /** Whether notes and facts are recorded. */
  facts: z.boolean(),
};

/** The facts of one message by their names, exactly as rules judge them: content/kind.ts. */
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

/** The path of a derived key, or `m` for the key itself. With `*`, a pattern: approvals/paths.ts. */
export const paths = z.array(z.string().regex(/^(m|[0-9/*]{1,120})$/, 'not a path'));

/** What rules judge of one message beside its facts: `Reading` in content/kind.ts. */
export const reading = z.strictObject({
  grave: words.optional(),
  signer: z.string().optional(),
  /** The keys that sign, unless that is only the key which the item names. */
  paths: paths.optional(),
  change: paths.optional(),
  basicFacts: messageFacts.optional(),
  /** The facts of each inner call, with its `grave` and `purse`. What all calls have alike stands in `shared`. */
  shared: messageFacts.optional(),
  calls: z.array(messageFacts).optional(),
});
