/**
 * Keeps the latest report of each state folder in the cluster, in `spend-reports.json`. What a party has
 * counted thus stays known while it is down, after it has lost its folder, and after its removal.
 *
 * A report whose signature cannot be verified any more is kept as well, as the word of the parties that have
 * passed it on. Otherwise replacing machines or certificates would reset the limits.
 *
 * Changes are written with a delay. A crash loses nothing that a limit depends on, because every party sends
 * its report again when it connects, and the signers of a payment always ask each other.
 */
import { z } from 'zod';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { countsAt, PERIOD_MILLIS } from '../../../policy/spending/spend-entries.js';
import { checkedJson } from '../../storage/files/checked-json.js';
import { jsonIn, newerVersion } from '../../storage/files/files.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { LIMIT_SCHEMAS, MAX_FOLDERS } from './limit-messages.js';
import {
  bytesOf,
  entryIn,
  MAX_REPORT_BYTES,
  type Report,
  type ReportedEntry,
  signedFormOf,
} from './report.js';

export const REPORTS_FILE = 'spend-reports.json';
const MAX_REPORTS_BYTES = 256 * 1024 * 1024;
const VERSION = 1;

export const reportsSchema = z.strictObject({
  version: z.literal(VERSION),
  /** `latestEnds[i]` is the time after which `lines[i]` does not count any more. */
  reports: z.array(LIMIT_SCHEMAS.report.extend({ latestEnds: z.array(z.int()) })),
  /** The parties whose reports and reservations this party's operator has chosen to ignore. */
  ignored: z.array(z.string()),
});

const HINT =
  'remove the file; the other parties send their reports again when they connect. If you ignore a party, repeat `approvals ignore-totals`';

export const isLive = ({ entry, latestEnd }: ReportedEntry, time: number): boolean =>
  time < latestEnd && countsAt(entry, time);

/** The quota for the unverified reports from one peer. At most 64 fit, however small they are. */
const UNVERIFIED_BYTES = 4 * MAX_REPORT_BYTES;
const roomFor = ({ lines }: Report): number => Math.max(bytesOf(lines.keys()), UNVERIFIED_BYTES / 64);

const isVerified = ({ via }: Report): boolean => via.length === 0;

/**
 * Whether `one` makes `other` redundant: it is at least as new, and each party that relayed it also relayed
 * `other`.
 */
const supersedes = (one: Report, other: Report): boolean =>
  one.party === other.party &&
  one.folder === other.folder &&
  one.number >= other.number &&
  one.via.every((party) => other.via.includes(party));

export class StoredReports {
  readonly #folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>;
  /** The reports in the order in which they have arrived. */
  #reports: readonly Report[] = [];
  #ignored: readonly PartyName[] = [];
  #isSaved = true;

  /** Throws `FILE` if the file cannot be used. */
  constructor(folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>) {
    this.#folder = folder;
    const bytes = folder.read(REPORTS_FILE, MAX_REPORTS_BYTES, HINT);
    if (bytes === undefined) return;
    const path = `${folder.path}/${REPORTS_FILE}`;
    const damaged = (): MpcError => new MpcError('FILE', `${path} is damaged`, { hint: HINT });
    const json = jsonIn(new TextDecoder().decode(bytes), path);
    if (Number((json as { version?: unknown } | undefined)?.version) > VERSION) throw newerVersion(path);
    const { data: file } = reportsSchema.safeParse(json);
    if (file === undefined) throw damaged();
    this.#ignored = file.ignored;
    this.#reports = file.reports.map(({ lines, latestEnds, ...head }) => {
      const parsed = lines.map((line, at): [string, ReportedEntry] => {
        const entry = entryIn(line);
        const latestEnd = latestEnds[at];
        if (entry === undefined || latestEnd === undefined) throw damaged();
        return [line, { entry, latestEnd }];
      });
      return { ...head, party: head.signature.party, lines: new Map(parsed) };
    });
  }

  get all(): readonly Report[] {
    return this.#reports;
  }

  /** Only these reports show that a state folder has existed, and which number it has reached. */
  get verified(): Report[] {
    return this.#reports.filter(isVerified);
  }

  get ignored(): readonly PartyName[] {
    return this.#ignored;
  }

  /** Whether the author of the report is ignored, or a party that has passed it on. */
  isIgnored({ party, via }: Report): boolean {
    return this.#ignored.some((name) => name === party || via.includes(name));
  }

  /** Returns the verified report of a folder. */
  find(party: PartyName, folder: string): Report | undefined {
    return this.#reports.find((each) => each.party === party && each.folder === folder && isVerified(each));
  }

  /**
   * Stores `report`, unless a later one of the same folder is known. The later one must stay, as proof that
   * its author now runs on an old copy. A party with too many folders evicts only its own oldest report.
   */
  put(report: Report): void {
    if (report.number < (this.find(report.party, report.folder)?.number ?? 0)) return;
    const others = this.#reports.filter((each) => !supersedes(report, each));
    const own = others.filter((each) => each.party === report.party && isVerified(each));
    const displaced = own.length >= MAX_FOLDERS ? own[0] : undefined;
    this.#reports = [...others.filter((each) => each !== displaced), report];
    this.#isSaved = false;
  }

  /**
   * Stores an unverified report, and returns whether it is new. If the sender's quota is full, its reports
   * with the most relayers are evicted first. A third party's forgeries thus cannot evict a report that the
   * sender has verified.
   */
  putUnverified(report: Report): boolean {
    if (this.#reports.some((each) => supersedes(each, report))) return false;
    const all = [...this.#reports.filter((each) => !supersedes(report, each)), report];
    const ofPeer = all.filter(({ via }) => via.at(-1) === report.via.at(-1)).reverse();
    let room = UNVERIFIED_BYTES;
    const displaced = ofPeer
      .sort((a, b) => a.via.length - b.via.length)
      .filter((each) => {
        room -= roomFor(each);
        return room < 0;
      });
    this.#reports = all.filter((each) => !displaced.includes(each));
    this.#isSaved = false;
    return true;
  }

  /**
   * Drops the reports whose entries have all expired at `time`. The verified reports of `parties` stay until
   * a month after their state folder was replaced, because they are needed to detect an old copy of it.
   */
  prune(time: number, parties: readonly PartyName[]): void {
    const { verified } = this;
    const isRecent = ({ party, since, via }: Report): boolean =>
      via.length === 0 &&
      parties.includes(party) &&
      !verified.some(
        (each) => each.party === party && each.since > since && each.since + PERIOD_MILLIS.month < time,
      );
    const kept = this.#reports.filter(
      (report) => isRecent(report) || [...report.lines.values()].some((line) => isLive(line, time)),
    );
    if (kept.length === this.#reports.length) return;
    this.#reports = kept;
    this.#isSaved = false;
  }

  /** Throws `FILE`, and changes nothing, if the file cannot be written. */
  setIgnored(ignored: readonly PartyName[]): void {
    this.#write(ignored);
    this.#ignored = ignored;
  }

  /** Writes the file if it has changed. Throws `FILE` if that fails. */
  save(): void {
    if (!this.#isSaved) this.#write(this.#ignored);
  }

  #write(ignored: readonly PartyName[]): void {
    const reports = this.#reports.map((report) => ({
      ...signedFormOf(report),
      latestEnds: Array.from(report.lines.values(), ({ latestEnd }) => latestEnd),
    }));
    const file = { version: VERSION, reports, ignored } as const;
    this.#folder.replace(
      REPORTS_FILE,
      checkedJson<unknown>(REPORTS_FILE, reportsSchema, MAX_REPORTS_BYTES, file),
    );
    this.#isSaved = true;
  }
}
