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
import { TEST_NETWORKS } from '../../core/bitcoin-networks.js';
import { fromHex, toHex } from '../../core/bytes.js';
import { compiled } from '../../core/codec.js';
import { invariant, type PartyName } from '../../core/errors.js';
import { fieldName, fieldTwice } from '../../core/json.js';
import { hash } from '../../core/transcript.js';
import { asciiJson } from '../../core/untrusted.js';
import {
  client,
  count,
  decider,
  digest,
  epoch,
  erasure,
  FAILED_STATES,
  gateRecords,
  id,
  key,
  keyName,
  MAX_ITEMS,
  messageFacts,
  moment,
  parties,
  party,
  paths,
  personalApproval,
  personalAssertion,
  personalDecision,
  reading,
  reason,
  recordable,
  recordedTransaction,
  request,
  rule,
  rules,
  settings,
  shortId,
  signature,
  time,
  words,
} from './fields.js';

export { FAILED_STATES, personalApproval, personalDecision, request } from './fields.js';

/**
 * Format of the records that this program writes. `opened` and `continued` name the format of the records after them.
 * Format 1 is that of version 0.1.0, where `opened` names none. Format 2 added `done`, operations of any name, files
 * that continue an earlier one, and approvals of people. Format 3 added every erasure of a share with its reason, void set-ups,
 * suspensions, and the client that decides. Format 4 added all that the id of a request is computed from, several quorums for one id,
 * lasting requests, final ends, settings, facts, the terms and holders of keys, and clients. Format 5 added a gate record for every
 * operation, with the rule and the approvers that counted, commands without a daemon, predecessors, and sent transactions.
 */
export const FORMAT_VERSION = 5;

/** Longest line. The longest record holds an approval policy of 128 KiB, and the approvals of its change. */
export const MAX_RECORD_BYTES = 1024 * 1024;

/** So many rejections of people are kept for each initiator: as many as it can have requests open here. */
export const MAX_REJECTIONS = 128;

const record = <E extends string, Shape extends z.ZodRawShape>(event: E, shape: Shape) =>
  z.strictObject({
    n: count,
    time,
    event: z.literal(event),
    ...shape,
    previous: digest,
    hash: digest,
  });

/** What allowed a request at the gate, if the approval policy decided. */
const verdict = {
  rule: rule.optional(),
  rules: rules.optional(),
  approvers: z.array(personalApproval.person).max(MAX_ITEMS).optional(),
};

export const recordSchema = z.discriminatedUnion('event', [
  /** The daemon has started. The first record of a log. */
  record('opened', {
    party,
    version: z.string().regex(/^[0-9A-Za-z.+-]{1,64}$/),
    format: z.int().min(2).max(FORMAT_VERSION).optional(),
    // A command without a daemon has no settings.
    ...z.strictObject(settings).partial().shape,
  }),
  /** The settings from now on. */
  record('settings', settings),
  /** The daemon has stopped in good order. */
  record('closed', {}),
  /** The user of this party or a peer has made a request. */
  record('requested', request),
  /** What this party has read in the request: facts.ts. A later record replaces this one. */
  record('facts', {
    id,
    /** The asker's own word, exactly. */
    note: z.string().min(1).max(1000).optional(),
    /** One entry for each of `items`. */
    facts: z.array(messageFacts).max(MAX_ITEMS),
    readings: z.array(reading).max(MAX_ITEMS).optional(),
    /** How many values have found no room, whether all those are arguments, and SHA-256 of all facts and readings. */
    omitted: count.optional(),
    onlyArguments: z.literal(true).optional(),
    factsHash: digest.optional(),
  }),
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
    rule: rule.optional(),
    /** With `rule` as the first. */
    rules: rules.optional(),
    /** The names that the key takes or gives up, where the approval policy allows the request. */
    names: z.array(keyName).max(2).optional(),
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
      .regex(/^[\t\n\r -~\xa0-\uffff]*$/, 'not printable'),
    request: digest.optional(),
    /** Who has asked for it. */
    from: party.optional(),
    approvals: z.array(z.strictObject(personalApproval)).max(MAX_ITEMS).optional(),
    gateRecords: gateRecords.optional(),
    /** The peers that have sent the change, if this party had missed it. */
    parties: parties.optional(),
    // With these, `request` can be computed from the text. A change that version 0.2 has made lacks them.
    nonce: request.nonce,
    client: request.client,
    noteHash: request.noteHash,
  }),
  /**
   * The party `by` has suspended a person, or has lifted that. When this party lifts it, the suspensions by all parties end here,
   * and later ones of those `ignored` do not count.
   */
  record('suspension', {
    person: personalApproval.person,
    by: party,
    suspended: z.boolean(),
    /** The id of the latest lifting by that party. From now on only approvals count that cover it. */
    lifting: z
      .string()
      .regex(/^[0-9a-f]{12}$/)
      .optional(),
    ignored: parties.optional(),
    reason: reason.optional(),
  }),
  /** This party is about to send its partial signatures. From here on the request counts as used. */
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
    ...verdict,
  }),
  /** This party has passed the gate of an operation other than signing. From here on the request may take effect. */
  record('committed', { id, ...verdict }),
  /** A command without a daemon has passed its gate. The last five fields are those of a signing. */
  record('command', {
    operation: request.operation,
    rulesApplied: z.literal(false),
    parties,
    key: key.optional(),
    items: request.items,
    epoch: epoch.optional(),
    receivers: parties.optional(),
    digests: z.array(digest).max(MAX_ITEMS).optional(),
    presignatures: z.array(digest).max(MAX_ITEMS).optional(),
  }),
  /** The signing of the command with this first presignature has succeeded. */
  record('command-signed', {
    presignature: digest,
    signatures: z.array(signature).max(MAX_ITEMS).optional(),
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
   * This party has passed the gate, and cannot know whether the request has taken effect. A signing counts as signed. `unneeded`:
   * only other parties have passed theirs, as the initiator says.
   */
  record('undecided', { id, reason, unneeded: z.literal(true).optional() }),
  /** The transaction that this party sends for a request has a new state. */
  record('transaction', { request: id, transaction: recordedTransaction }),
  /** All holders have confirmed their shares of a new key, or of a key that was reshared. This party is one of them. */
  record('holders', {
    key,
    origin: z.enum(['keygen', 'import', 'reshare']),
    name: keyName.optional(),
    kinds: words,
    /** The Bitcoin network of the key, unless that is the main one. */
    network: z.enum(TEST_NETWORKS).optional(),
    epoch,
    holders: parties,
    /** Which of them can sign together. */
    policy: z.string().regex(/^[ -~]+$/, 'not a policy'),
  }),
  /** This party is about to store new terms of a key. */
  record('terms', {
    key,
    name: keyName.optional(),
    /** The name that the key gives up. */
    formerName: keyName.optional(),
    kinds: words,
    state: words.element,
    deletedAt: z.iso.datetime().optional(),
    /** This party has recovered the key, and takes the word of these holders. */
    parties: parties.optional(),
  }),
  /** The operator has added a client with these keys and rights, or has removed one. */
  record('client-added', { client, keys: z.array(key), kinds: words, may: words, path: paths.optional() }),
  record('client-removed', { client }),
  /** This party is about to back up its share to the recovery key with this fingerprint. */
  record('backup', { key, epoch, recipient: digest }),
  /** This party is about to erase a share of a key, and has another one. */
  record('share-erased', erasure),
  /** This party is about to erase its last share of a key. In format 2 the key was deleted, and the record has only `key`. */
  record('erased', { ...z.strictObject(erasure).partial().shape, key }),
  /** A check of the oblivious transfers of `peer` has failed. The set-up is never used again, even if it is not `erased`. */
  record('setup-void', { key, setup: digest, peer: party, erased: z.boolean() }),
  /**
   * The key is frozen here. A person's freeze has its id, and all that it takes to check it again. `parties`: this party cannot
   * check it, and takes the word of these holders.
   */
  record('freeze', {
    key,
    by: z.enum(['operator', 'person']),
    freeze: shortId.optional(),
    ...z.strictObject(personalAssertion).partial().shape,
    parties: parties.optional(),
  }),
  /**
   * The operator has lifted their freeze, or people have lifted that of `person` by a request. `parties`: this party has taken no
   * part, and these have told of it.
   */
  record('unfreeze', {
    key,
    by: z.enum(['operator', 'people']),
    freeze: shortId.optional(),
    person: personalApproval.person.optional(),
    request: digest.optional(),
    from: party.optional(),
    nonce: shortId.optional(),
    client: client.optional(),
    noteHash: digest.optional(),
    approvals: z.array(z.strictObject(personalApproval)).max(MAX_ITEMS).optional(),
    gateRecords: gateRecords.optional(),
    parties: parties.optional(),
  }),
  /** The pool has got presignatures. `by` had asked for them. */
  record('presigned', { key, epoch, quorum: parties, count, by: party }),
  /** The rest of a line that a crash had cut off was removed. Nothing was done because of it. */
  record('repaired', { bytes: count }),
  /**
   * The first record of a file that continues an earlier one, whose last record it follows. The approval policy, the settings,
   * void set-ups that are not erased, `carried` requests with their facts and approvals, and `begun` come next: all that the daemon has to
   * know of the earlier files.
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
    rule: rule.optional(),
    rules: rules.optional(),
    lasts: z.literal(true).optional(),
    committed: z.literal(true).optional(),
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

/** Facts and notes are exact texts of others. Escapes keep the file safe to show on a terminal. */
const textOf = (record: AuditRecord): string =>
  record.event === 'facts' ? asciiJson(record) : JSON.stringify(record);

/** How the text of a record ends. Without its hash it ends with a brace alone. */
const ending = (digest: string): string => `,"hash":"${digest}"}`;
const NO_HASH = '0'.repeat(64);

/** The hash of the record whose text is `text`. The hash in that text is ignored. */
const hashOf = (text: string, previous: string): string =>
  toHex(hash('audit', [fromHex(previous)!, `${text.slice(0, -ending(NO_HASH).length)}}`]));

/** The record of `event` that follows `head`, also as a line without its newline, and the new head. Throws `BUG` if no reader would accept it. */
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
  const text = textOf(record);
  record.hash = hashOf(text, head.hash);
  const line = Buffer.from(text.slice(0, -ending(NO_HASH).length) + ending(record.hash));
  invariant(line.length <= MAX_RECORD_BYTES, `audit log: the record ${record.event} is too long`);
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
  if (textOf(data) !== text) {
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
