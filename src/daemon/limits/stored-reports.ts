/**
 * Keeps the latest report of each state folder in the cluster, in `spend-reports.json`. What a party has
 * counted thus stays known while it is down, after it has lost its folder, and after its removal.
 *
 * Changes are written with a delay. A crash loses nothing that a limit depends on, because every party sends
 * its report again when it connects, and the signers of a payment always ask each other.
 */
import { z } from 'zod';
import { countsAt, PERIOD_MILLIS } from '../../approvals/spend-entries.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { checkedJson } from '../../storage/files/checked-json.js';
import { jsonIn, newerVersion } from '../../storage/files/files.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { LIMIT_SCHEMAS, MAX_FOLDERS } from './limit-messages.js';
import { entryIn, type Report, type ReportedEntry, signedFormOf } from './report.js';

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

const HINT = 'remove the file; the other parties send their reports again when they connect';

export const isLive = ({ entry, latestEnd }: ReportedEntry, time: number): boolean =>
  time < latestEnd && countsAt(entry, time);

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
        const [entry, latestEnd] = [entryIn(line), latestEnds[at]];
        if (entry === undefined || latestEnd === undefined) throw damaged();
        return [line, { entry, latestEnd }];
      });
      return { ...head, party: head.signature.party, lines: new Map(parsed) };
    });
  }

  get all(): readonly Report[] {
    return this.#reports;
  }

  get ignored(): readonly PartyName[] {
    return this.#ignored;
  }

  find(party: PartyName, folder: string): Report | undefined {
    return this.#reports.find((report) => report.party === party && report.folder === folder);
  }

  /**
   * Keeps `report`, unless a later one of the same folder is known. That one must stay, because it proves
   * that its author runs on an old copy. A party with too many folders displaces only its own oldest report.
   */
  put(report: Report): void {
    const known = this.find(report.party, report.folder);
    if (known !== undefined && known.number > report.number) return;
    const others = this.#reports.filter((each) => each !== known);
    const own = others.filter(({ party }) => party === report.party);
    const displaced = own.length >= MAX_FOLDERS ? own[0] : undefined;
    this.#reports = [...others.filter((each) => each !== displaced), report];
    this.#isSaved = false;
  }

  /**
   * Drops the reports in which nothing counts any more at `time`. A folder of one of `parties` keeps its
   * report until it has been replaced for longer than any period. That report shows that the folder has
   * existed, and which number it has reached.
   */
  prune(time: number, parties: readonly PartyName[]): void {
    const isRecent = ({ party, since }: Report): boolean =>
      parties.includes(party) &&
      !this.#reports.some(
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
