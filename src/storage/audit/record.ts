/**
 * One line of an audit log: a record as JSON, its fields in the order of the schema. It ends with the hash of the record
 * before it and its own hash.
 *
 *     {"n":2,"time":"2026-11-22T10:02:03.456Z","event":"requested", …,"previous":"<64 hex>","hash":"<64 hex>"}
 *
 * `hash` is H("audit"; previous, the text without `hash`). `previous` of the first record is H("audit start"; 1, party).
 * So each record fixes whose log it is in and all records before it, also those of earlier files. Records hold no secret.
 */

import { z } from 'zod';
import { fromHex, toHex } from '../../core/bytes.js';
import { compiled } from '../../core/codec.js';
import { invariant, type PartyName } from '../../core/errors.js';
import { fieldName, fieldTwice } from '../../core/json.js';
import { hash } from '../../core/transcript.js';
import { isPartyName, MAX_PARTIES } from '../../crypto/access/policy.js';

/**
 * Format of the records that this program writes. `opened` and `continued` name the format of the records after them.
 * Format 1 is that of version 0.1.0, where `opened` names none. Format 2 added `done`, operations of any name, files
 * that continue an earlier one, and approvals of people. Format 3 added every erasure of a share with its reason, void set-ups,
 * suspensions, and the client that decides. Format 4 added all that the id of a request is computed from, several quorums for one id,
 * lasting requests, and final ends.
 */
export const FORMAT_VERSION = 4;

/** Longest line. The longest record holds an approval policy of 128 KiB, and the approvals of its change. */
export const MAX_RECORD_BYTES = 1024 * 1024;

/** Most signatures and approvals of one request. */
const MAX_ITEMS = 64;

/** So many rejections of people are kept for each initiator: as many as it can have requests open here. */
export const MAX_REJECTIONS = 128;

const MAX_REASON = 500;

/**
 * Characters that move the cursor, or hide or reverse text, and halves of surrogate pairs. They are listed by number:
 * Unicode's classes differ between versions of Node.js, and every version must accept the same logs.
 */
const UNPRINTABLE =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what this is about
  /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff\ud800-\udfff]/gu;

const recordable = (text: string): string => text.slice(0, MAX_REASON).replace(UNPRINTABLE, '?');

// Fields

const hex = (bytes: number) => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`), 'not its hex');
const party = z.string().refine(isPartyName, 'not the name of a party');
const client = z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of a client');
const parties = z
  .array(party)
  .min(1)
  .max(MAX_PARTIES)
  .refine((names) => new Set(names).size === names.length, 'a party is named twice');
/** Of a request. Its initiator has chosen it. */
const id = z.string().regex(/^(?:[0-9a-f]{2}){4,32}$/, 'not an id');
const key = hex(16);
const epoch = z.int().min(0).max(0xffffffff);
const digest = hex(32);
/** DER, hex. Only receivers have it. */
const signature = z.string().regex(/^(?:[0-9a-f]{2}){8,72}$/, 'not a signature');
const count = z.int().min(1);
const time = z.iso.datetime({ precision: 3 });
const moment = z.int().min(0);
const reason = z
  .string()
  .max(MAX_REASON)
  .refine((text) => text === recordable(text), 'not printable');

/** At most so many bytes. */
const base64url = (bytes: number) =>
  z.string().regex(new RegExp(`^[\\w-]{1,${Math.ceil((bytes * 4) / 3)}}$`), 'not base64url');

/** The approval or rejection of a person, with all that it takes to check it again: daemon/approvals/assertion.ts. */
export const personalApproval = {
  person: z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of a person'),
  decision: z.enum(['approved', 'rejected']),
  until: moment,
  policy: digest,
  credential: base64url(1023),
  authenticatorData: base64url(512),
  clientData: base64url(1024),
  signature: base64url(512),
};

/** A rejection may have a reason, which the passkey has signed, too. */
export const personalDecision = { ...personalApproval, reason: reason.min(1).max(200).optional() };

/** The ends of a request that has no result, and for which no share has left. */
export const FAILED_STATES = ['rejected', 'cancelled', 'expired', 'failed'] as const;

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
  // In format 1 there was one message.
  messageHash: digest.optional(),
  messageBytes: z.int().min(0).optional(),
};

/** A share that this party is about to erase. */
const erasure = {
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

const decider = z.enum(['asker', 'user', 'rule', 'command', 'policy']);

const record = <E extends string, Shape extends z.ZodRawShape>(event: E, shape: Shape) =>
  z.strictObject({
    n: count,
    time,
    event: z.literal(event),
    ...shape,
    previous: digest,
    hash: digest,
  });

export const recordSchema = z.discriminatedUnion('event', [
  /** The daemon has started. The first record of a log. */
  record('opened', {
    party,
    version: z.string().regex(/^[0-9A-Za-z.+-]{1,64}$/),
    format: z.int().min(2).max(FORMAT_VERSION).optional(),
  }),
  /** The daemon has stopped in good order. */
  record('closed', {}),
  /** The user of this party or a peer has made a request. */
  record('requested', request),
  /** The request outlives the daemons. */
  record('lasting', { id }),
  /** This party decides on the request again: for another quorum, or after a restart. */
  record('proposed', { id, quorum: parties.optional(), receivers: parties.optional() }),
  /** This party takes part in it, or does not. */
  record('decided', {
    id,
    decision: z.enum(['approved', 'rejected']),
    by: decider,
    /** The client of this party that has decided in the place of the user. */
    client: client.optional(),
    /** Of the approval policy. */
    rule: z
      .string()
      .regex(/^[ -~]{1,80}$/, 'not the name of a rule')
      .optional(),
    /** The names that the key takes or gives up, where the approval policy allows the request. */
    names: z
      .array(z.string().regex(/^[a-z][a-z0-9-]{0,39}$/, 'not the name of a key'))
      .max(2)
      .optional(),
    reason: reason.optional(),
  }),
  /** A person has decided on the request, and this party has checked it. */
  record('approval', { id, ...personalDecision }),
  /** A person has rejected a request that is not open here, and this party has checked it. */
  record('rejection', { ...request, ...personalDecision }),
  /**
   * The approval policy that is in force from now on. Without `request` it was installed by hand. Otherwise that request has
   * changed it, with these approvals.
   */
  record('approval-policy', {
    /** The hash of the file. */
    policy: digest,
    text: z
      .string()
      .max(128 * 1024)
      .regex(/^[\t\n\r -~]*$/, 'not ASCII'),
    request: digest.optional(),
    /** Who has asked for it. */
    from: party.optional(),
    approvals: z.array(z.strictObject(personalApproval)).max(MAX_ITEMS).optional(),
  }),
  /**
   * The party `by` has suspended a person, or has lifted that. When this party lifts it, the suspensions by all parties end here,
   * and later ones of those `ignored` do not count.
   */
  record('suspension', {
    person: personalApproval.person,
    by: party,
    suspended: z.boolean(),
    ignored: parties.optional(),
    reason: reason.optional(),
  }),
  /** This party is about to send its shares of the signatures. From here on the request counts as used. */
  record('signing', {
    id,
    key,
    epoch,
    quorum: parties,
    receivers: parties,
    digests: z.array(digest).max(MAX_ITEMS).optional(),
    /** The names of the presignatures, one for each digest. */
    presignatures: z.array(digest).max(MAX_ITEMS).optional(),
    // In format 1 there was one signature.
    messageHash: digest.optional(),
    presignature: digest.optional(),
  }),
  /** The request has succeeded: with which key, and in which epoch. `unneeded`: without this party, as its initiator says. */
  record('done', {
    id,
    key: key.optional(),
    epoch: epoch.optional(),
    signatures: z.array(signature).max(MAX_ITEMS).optional(),
    unneeded: z.literal(true).optional(),
  }),
  // In format 1 each operation had a record of its own for that.
  record('signed', { id, signature: signature.optional() }),
  record('refreshed', { id, key, epoch }),
  record('generated', { id, key }),
  /** The request has ended without a result. With `state` the end is final. Without, the initiator may ask again. */
  record('failed', {
    id,
    code: z.string().regex(/^[A-Z][A-Z_]{0,31}$/),
    reason,
    state: z.enum(FAILED_STATES).optional(),
  }),
  /**
   * This party has given out its share, and cannot know whether a receiver has the signature. It counts as signed. `unneeded`:
   * other parties have given out theirs, as the initiator says.
   */
  record('undecided', { id, reason, unneeded: z.literal(true).optional() }),
  /** This party is about to back up its share to the recovery key with this fingerprint. */
  record('backup', { key, epoch, recipient: digest }),
  /** This party is about to erase a share of a key, and has another one. */
  record('share-erased', erasure),
  /** This party is about to erase its last share of a key. In format 2 the key was deleted, and the record has only `key`. */
  record('erased', { ...z.strictObject(erasure).partial().shape, key }),
  /** A check of the oblivious transfers of `peer` has failed. The set-up is never used again, even if it is not `erased`. */
  record('setup-void', { key, setup: digest, peer: party, erased: z.boolean() }),
  /** The pool has got presignatures. `by` had asked for them. */
  record('presigned', { key, epoch, quorum: parties, count, by: party }),
  /** The rest of a line that a crash had cut off was removed. Nothing was done because of it. */
  record('repaired', { bytes: count }),
  /**
   * The first record of a file that continues an earlier one, whose last record it follows. The approval policy, void set-ups that
   * are not erased, `carried` requests with their approvals, and `begun` come next: all that the daemon has to know of the earlier files.
   */
  record('continued', {
    party,
    format: z.int().min(2).max(FORMAT_VERSION),
  }),
  /** A request of an earlier file that had not ended there. */
  record('carried', {
    ...request,
    approved: z.boolean(),
    signing: z.boolean(),
    by: decider.optional(),
    lasts: z.literal(true).optional(),
  }),
  /**
   * Requests of one initiator in earlier files that must not begin again: half of the id, when it was made, and its end unless
   * that is `done`. All that were made until `forgotten` count as begun, too. Both times in milliseconds since 1970.
   */
  record('begun', {
    from: party,
    forgotten: moment,
    requests: z.array(z.string().regex(/^[0-9a-f]{8,32} \d{1,15}( [a-z]{1,12})?$/)).max(500),
    /** The latest rejections of people, which the initiator may have missed. */
    rejections: z
      .array(z.strictObject({ id, ...personalDecision }))
      .max(MAX_REJECTIONS)
      .optional(),
  }),
]);

/** For writing: the compiled schema of one event is faster than that of the union. */
const SCHEMA_OF_EVENT = new Map(recordSchema.options.map((schema) => [schema.shape.event.value, schema]));

export type AuditRecord = z.output<typeof recordSchema>;

type WithoutChain<R> = R extends unknown ? Omit<R, 'n' | 'time' | 'previous' | 'hash'> : never;
/** A record before it has a place in a log. */
export type AuditEvent = WithoutChain<AuditRecord>;
export type AuditEventOf<E extends AuditEvent['event']> = Extract<AuditEvent, { event: E }>;

/** The last record of a log: its number, or 0 when there is none, and its hash in hex. */
export interface Head {
  readonly n: number;
  readonly hash: string;
}

/** The head of an empty log of `party`. */
export const startOf = (party: PartyName): Head => ({ n: 0, hash: toHex(hash('audit start', [1n, party])) });

/** How the text of a record ends. Without its hash it ends with a brace alone. */
const ending = (digest: string): string => `,"hash":"${digest}"}`;
const NO_HASH = '0'.repeat(64);

/** The hash of the record whose text is `text`. The hash in that text is ignored. */
const hashOf = (text: string, previous: string): string =>
  toHex(hash('audit', [fromHex(previous)!, `${text.slice(0, -ending(NO_HASH).length)}}`]));

/** The record of `event` that follows `head`, also as a line without its newline, and the new head. */
export function recordLine(
  event: AuditEvent,
  head: Head,
  time: Date,
): { record: AuditRecord; line: Uint8Array; head: Head } {
  const printed =
    'reason' in event && event.reason !== undefined ? { ...event, reason: recordable(event.reason) } : event;
  const n = head.n + 1;
  // An event that is carried into the next file may still have its old place.
  const place = { n, time: time.toISOString(), previous: head.hash, hash: NO_HASH };
  const schema: z.ZodType<AuditRecord> = SCHEMA_OF_EVENT.get(event.event) ?? recordSchema;
  const parsed = compiled(schema).safeParse(Object.assign({}, printed, place));
  invariant(parsed.success, `not an event of the audit log: ${parsed.error && problemOf(parsed.error)}`);
  const record = parsed.data;
  const text = JSON.stringify(record);
  record.hash = hashOf(text, head.hash);
  const line = Buffer.from(text.slice(0, -ending(NO_HASH).length) + ending(record.hash));
  return { record, line, head: { n, hash: record.hash } };
}

const problemOf = (error: z.ZodError | undefined): string => {
  const issue = error?.issues[0];
  return recordable(`${issue?.path.join('.') || 'record'}: ${issue?.message ?? 'does not fit'}`).slice(
    0,
    200,
  );
};

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** What {@link readRecord} says of a record that begins a format which this program does not know. */
export const NEWER = 'was written by a newer version of ecdsa-mpc';

/** The record in a line without its newline, or why there is none. Does not check its place in the log. */
export function readRecord(line: Uint8Array): AuditRecord | string {
  const read = parse(line);
  if (read === undefined) return 'is no record: not JSON of such a shape';
  const { text, json, parsed } = read;
  if (isNewer(text, json)) return NEWER;
  if (!parsed.success) return `is no record: ${problemOf(parsed.error)}`;
  const { data } = parsed;
  if (JSON.stringify(data) !== text) {
    const twice = fieldTwice(text);
    const what = twice === undefined ? '' : `: the field ${recordable(fieldName(twice))} stands twice`;
    return `is no record as this program writes it${what}`;
  }
  return hashOf(text, data.previous) === data.hash ? data : 'has another hash than it says: it was changed';
}

/** The text of a line, its JSON, and what zod says of it. `undefined` when it is not even JSON. */
function parse(line: Uint8Array) {
  try {
    const text = decoder.decode(line);
    const json: unknown = JSON.parse(text);
    return { text, json, parsed: compiled(recordSchema).safeParse(json) };
  } catch {
    // zod itself throws at a length that cannot be compared, such as {"length":{"toString":1}} for a list.
    return undefined;
  }
}

/** Whether a line is an unchanged record that begins a later format. */
function isNewer(text: string, json: unknown): boolean {
  const { event, format, previous, hash } = (json ?? {}) as Readonly<Record<string, unknown>>;
  return (
    (event === 'opened' || event === 'continued') &&
    Number(format) > FORMAT_VERSION &&
    digest.safeParse(previous).success &&
    hashOf(text, String(previous)) === hash
  );
}
