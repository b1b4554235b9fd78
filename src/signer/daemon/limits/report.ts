/**
 * A *report* is a party's signed copy of its stored spend totals. It names the party's state folder, and has
 * the number of the write that stored the totals.
 *
 * A report is a set of lines, each of which is one entry in JSON. Two successive reports differ in few lines,
 * so only those are sent and parsed.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { compiled } from '../../../core/codec.js';
import type { PartyName } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { memoized } from '../../../core/memoized.js';
import { timeField } from '../../../core/time-fields.js';
import { decimal, MAX_DECIMALS } from '../../../policy/content/amount.js';
import {
  endOf,
  entrySchema,
  PERIOD_MILLIS,
  periodOf,
  SLOT_MILLIS,
  type SpendEntry,
  unitsIn,
} from '../../../policy/spending/spend-entries.js';
import type { StoredTotals } from '../../approvals/spending/spending-file.js';
import type { PartyIdentity, PartySignature } from '../../network/party-signature.js';
import type { SignedReport } from './limit-messages.js';
import { labelField } from './quorum-labels.js';

/**
 * A party's entries should fit into this size, and its named parts into the rest of {@link MAX_REPORT_BYTES}.
 */
const ENTRY_BYTES = 512 * 1024;
export const MAX_REPORT_BYTES = 768 * 1024;

export interface Report {
  readonly party: PartyName;
  readonly folder: string;
  /** The time at which the state folder got its id. */
  readonly since: number;
  readonly number: number;
  /** A random id of the process that has made the report. */
  readonly run: string;
  readonly signature: PartySignature;
  /** The entries and named parts, by their lines. */
  readonly lines: ReadonlyMap<string, ReportedEntry>;
  /**
   * Empty if the report comes from its author, or if its signature was verified. Otherwise the report is
   * *unverified*, and these parties have relayed it, in this order. Any of them could have forged the report,
   * and the names before its own.
   */
  readonly via: readonly PartyName[];
}

export interface ReportedEntry {
  readonly entry: SpendEntry;
  /** The entry stops counting at this time, even if its `until` is later. */
  readonly latestEnd: number;
}

export const lineOf = memoized((entry: SpendEntry): string => JSON.stringify(entry));

export function bytesOf(lines: Iterable<string>): number {
  let bytes = 0;
  for (const line of lines) bytes += Buffer.byteLength(line) + 3;
  return bytes;
}

const reportedSchema = entrySchema.extend({
  quorum: z.string().regex(labelField).optional(),
  until: timeField,
  amount: z.string().regex(/^\d{1,90}(\.\d{1,78})?$/),
});

/** Parses a line from a peer. Returns undefined if it is not a valid entry. */
export function entryIn(line: string): SpendEntry | undefined {
  try {
    return compiled(reportedSchema).safeParse(jsonOf(line, 'a report', 'PROTOCOL')).data;
  } catch {
    return undefined;
  }
}

/**
 * Parses the lines of a peer's report, which has arrived at `time`. A line that is `known` keeps its earlier
 * time of arrival. Returns undefined if a line is invalid, or if the report is too large.
 */
export function parseLines(
  lines: readonly string[],
  known: Report['lines'] | undefined,
  time: number,
): Report['lines'] | undefined {
  if (bytesOf(lines) > MAX_REPORT_BYTES) return undefined;
  const parsed = new Map<string, ReportedEntry>();
  for (const line of lines) {
    const entry = known?.get(line)?.entry ?? entryIn(line);
    if (entry === undefined) return undefined;
    // An amount was signed before its report arrived, so it need not count for longer than one period from
    // now.
    const latestEnd = time + SLOT_MILLIS + PERIOD_MILLIS[periodOf(entry)];
    parsed.set(line, known?.get(line) ?? { entry, latestEnd });
  }
  return parsed;
}

/** Returns the hash that the author of a report signs. The order of the lines does not matter. */
export const digestOf = ({
  folder,
  since,
  number,
  run,
  lines,
}: Omit<SignedReport, 'signature' | 'via'>): Uint8Array =>
  createHash('sha256')
    .update(JSON.stringify(['ecdsa-mpc spend report 1', folder, since, number, run, lines.toSorted()]))
    .digest();

/** Maps the digest of each named part to the labels of the quorums that have signed its messages. */
export const quorumsNaming = memoized(({ lines }: Report): ReadonlyMap<string, readonly string[]> => {
  const quorums = new Map<string, string[]>();
  for (const { entry } of lines.values())
    if (entry.digest !== undefined && entry.quorum !== undefined)
      quorums.set(entry.digest, [...new Set(quorums.get(entry.digest)).add(entry.quorum)]);
  return quorums;
});

export const signedFormOf = ({
  folder,
  since,
  number,
  run,
  signature,
  lines,
  via,
}: Report): SignedReport => ({
  folder,
  since,
  number,
  run,
  signature,
  lines: [...lines.keys()],
  via: [...via],
});

/**
 * Merges the entries of each account into longer time slots. A merged entry counts until the latest end of
 * its entries.
 */
function coarsened(entries: readonly SpendEntry[], slotMillis: number): SpendEntry[] {
  const slots = new Map<string, SpendEntry>();
  for (const entry of entries) {
    const { until, amount: _, ...account } = entry;
    const key = JSON.stringify([account, Math.floor(until / slotMillis)]);
    const other = slots.get(key);
    const amount = other && decimal(unitsIn(other) + unitsIn(entry), MAX_DECIMALS);
    slots.set(key, other ? { ...other, until: Math.max(until, other.until), amount: amount! } : entry);
  }
  return [...slots.values()];
}

/**
 * Returns the entries to report. With many rules and quorums, the slots are made longer until the entries fit
 * into a message. Returns undefined if even one slot for each account is too much.
 */
function fitted(entries: readonly SpendEntry[]): readonly SpendEntry[] | undefined {
  const fits = (list: readonly SpendEntry[]): boolean => bytesOf(list.map(lineOf)) <= ENTRY_BYTES;
  if (fits(entries)) return entries;
  return [6, 36, Number.POSITIVE_INFINITY].map((slots) => coarsened(entries, slots * SLOT_MILLIS)).find(fits);
}

/** Signs this party's stored totals. Returns undefined if they are too large for a report. */
export function reportOf(
  { identity: { id: folder, since }, number, entries, parts }: StoredTotals,
  run: string,
  sign: PartyIdentity['sign'],
): Report | undefined {
  const reported = fitted(entries);
  if (reported === undefined) return undefined;
  const lines = new Map(reported.map((entry) => [lineOf(entry), { entry, latestEnd: endOf(entry) }]));
  let bytes = bytesOf(lines.keys());
  for (const entry of parts) {
    bytes += bytesOf([lineOf(entry)]);
    if (bytes <= MAX_REPORT_BYTES) lines.set(lineOf(entry), { entry, latestEnd: endOf(entry) });
  }
  const signature = sign(digestOf({ folder, since, number, run, lines: [...lines.keys()] }));
  return { party: signature.party, folder, since, number, run, signature, lines, via: [] };
}
