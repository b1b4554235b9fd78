/** One line of the history: all that a party knows of a request that has ended. Lines are JSON in ASCII. */

import { z } from 'zod';
import { compiled } from '../../core/codec.js';
import { jsonOf } from '../../core/json.js';
import { END_STATES } from '../../core/request-states.js';
import { asciiJson } from '../../core/untrusted.js';
import { recordedTransaction } from '../audit/fields.js';
import { MAX_BLOCK_BYTES } from '../files/blocks.js';

export const HISTORY_VERSION = 2;
/** Version 2 has only added updates, so the lines of requests still have version 1. */
export const LINE_VERSION = 1;

export { END_STATES };
export type EndState = (typeof END_STATES)[number];

const time = z.string().length(24);
const text = z.string().optional();
const texts = z.array(z.string()).optional();
const facts = z.record(z.string(), z.unknown());
const flag = z.literal(true).optional();

/** An ended request, as users get it. */
export const entrySchema = z.strictObject({
  /** When the request ended here, and when it came. */
  time,
  since: time,
  id: z.string(),
  from: z.string(),
  client: text,
  operation: z.string(),
  key: text,
  keyName: text,
  /** The id of the lot whose approval has served the request. `people` are those who have decided on that lot. */
  lot: text,
  state: z.enum(END_STATES),
  code: text,
  reason: text,
  /** The parties that have signed, or were asked to. */
  quorum: texts,
  receivers: texts,
  /** Other parties have carried out the request without this one. */
  unneeded: flag,
  /** Who has decided for this party, as the audit log names it, and by which rule. */
  by: text,
  rule: text,
  /** All rules, where several have allowed the request together. */
  rules: texts,
  people: z
    .array(
      z.strictObject({ person: z.string(), decision: z.enum(['approved', 'rejected']), time, reason: text }),
    )
    .optional(),
  note: text,
  messages: z
    .array(
      z.strictObject({
        kind: z.string(),
        /** SHA-256, hex. */
        hash: z.string(),
        bytes: z.number(),
        path: text,
        facts: facts.optional(),
        grave: texts,
        /** The calls inside the message, such as the payments of a batch. */
        calls: z.array(z.strictObject({ facts, grave: z.array(z.string()) })).optional(),
      }),
    )
    .optional(),
  /** The audit log lacks facts of the messages: it records none, or had no room for all. */
  lacksFacts: flag,
  /** DER, hex. Only receivers have them. */
  signatures: texts,
  /** What has become of the transaction that this party has sent. It is stored in updates. */
  transaction: recordedTransaction.optional(),
});
export type Entry = z.output<typeof entrySchema>;

export const lineSchema = z.strictObject({
  version: z.literal(LINE_VERSION),
  ...entrySchema.shape,
  /** The payees of all messages and their calls in lower case, so that a search need not parse a line. */
  payees: texts,
  /** Only arguments had no room, so `payees` has all. */
  hasAllPayees: flag,
  /** This line replaces earlier lines of its id: the request had ended here, and was made again. */
  replacesEarlier: flag,
  /** Number and first digits of the hash of the audit record that has ended the request. */
  record: z.tuple([z.number(), z.string().min(16)]),
  /** The place of the line among all lines, from 1. Times cannot tell it: clocks jump. */
  n: z.number(),
});
export type Line = z.output<typeof lineSchema>;

/** A line with a new state of the transaction of an earlier request. */
const updateSchema = z.strictObject({
  version: z.literal(HISTORY_VERSION),
  time,
  updateOf: z.string(),
  transaction: recordedTransaction,
  record: lineSchema.shape.record,
  n: z.number(),
});
export type Update = z.output<typeof updateSchema>;

export const anyLineSchema = z.discriminatedUnion('version', [lineSchema, updateSchema]);
export type AnyLine = Line | Update;

/** How the line of a request begins, up to its time. */
export const LINE_START = `{"version":${LINE_VERSION},"time":"`;

export const textOf = (line: AnyLine): string => `${asciiJson(line)}\n`;

/** The text of a line, or `undefined` if readers would take it for a damaged one. */
export function checkedTextOf(line: AnyLine): string | undefined {
  const text = textOf(line);
  return text.length < MAX_BLOCK_BYTES && compiled(anyLineSchema).safeParse(line).success ? text : undefined;
}

/** The line in `text`, or `undefined` for a damaged one. */
export function lineIn(text: string): AnyLine | undefined {
  try {
    // A byte order mark may stand before the brace.
    const json = jsonOf(text.slice(Math.max(0, text.indexOf('{'))), 'the history', 'FILE');
    return compiled(anyLineSchema).safeParse(json).data;
  } catch {
    return undefined;
  }
}

export function entryOf(line: Line): Entry {
  const {
    version: _version,
    payees: _payees,
    hasAllPayees: _all,
    replacesEarlier: _again,
    record: _record,
    n: _n,
    ...entry
  } = line;
  return entry;
}
