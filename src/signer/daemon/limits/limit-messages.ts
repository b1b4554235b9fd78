/** The messages with which daemons enforce a limit together (docs/security/protocol.md §12). */
import { z } from 'zod';
import { timeField } from '../../../core/time-fields.js';
import { folderIdField } from '../../approvals/spending/spending-file.js';
import { party, partySignature } from '../../storage/audit/fields.js';

/** The maximum number of state folders of one party whose reports are kept. */
export const MAX_FOLDERS = 8;

/** The maximum number of parties through which an unverified report is passed on. */
export const MAX_RELAYERS = 8;

/** Entries travel as lines of JSON (see report.ts). No report of the permitted size has this many. */
const lines = z.array(z.string().max(4_096)).max(32_768);

const reportHead = {
  since: timeField,
  number: z.int().min(0),
  run: folderIdField,
  signature: partySignature,
};

const reportSchema = z.strictObject({
  ...reportHead,
  folder: folderIdField,
  lines,
  /** The parties through which the sender has got the report, if it could not verify it. Not signed. */
  via: z.array(party).max(MAX_RELAYERS),
});
export type SignedReport = z.output<typeof reportSchema>;

const sessionSchema = z.strictObject({
  /** The first request of the session, and the number of its attempt. */
  id: z.string().max(100),
  /** The label under which the sender will count the session. */
  quorum: z.string().max(4_096),
  /** Whether the limits allow the session, as the sender sees it. */
  state: z.enum(['asking', 'allowed', 'refused']),
  /** The amounts that are reserved and not counted yet. */
  reserved: lines,
});
export type ListedSession = z.output<typeof sessionSchema>;

export const LIMIT_SCHEMAS = {
  /**
   * The sender's whole state as far as limits are concerned. Each message replaces the one before. One
   * message can thus be a report, a question, an answer and a verdict at once.
   */
  limits: z.strictObject({
    /** The id of the sender's state folder, or null if the sender applies no rules. */
    folder: folderIdField.nullable(),
    /**
     * The sender's report, if it has changed. `add` and `remove` are the differences to the report with the
     * number `base`. If `base` is null, `add` is the whole report.
     */
    report: z.strictObject({ ...reportHead, base: z.int().nullable(), add: lines, remove: lines }).nullable(),
    /** The sender's running sessions that count against a limit. */
    sessions: z.array(sessionSchema).max(1_024),
    /** The number of the sender's latest question. The receiver answers whenever this number changes. */
    asked: z.int(),
    /** The number of the receiver's latest question that had arrived when this message was made. */
    answered: z.int(),
  }),
  /**
   * Sent on each new connection: the verified reports that the sender has. The receiver relays those that are
   * newer.
   */
  'reports-held': z.strictObject({
    held: z
      .array(z.strictObject({ party: z.string().max(32), folder: folderIdField, number: z.int() }))
      .max(4_096),
  }),
  /** A report of another party, or of the receiver itself. Its signature names its author. */
  report: reportSchema,
} as const;

export type LimitsMessage = z.output<typeof LIMIT_SCHEMAS.limits>;
export type HeldReports = z.output<(typeof LIMIT_SCHEMAS)['reports-held']>;
