/**
 * Verifies audit logs: each file by itself, by its chain and the rules of requests, and those of several files and parties
 * together. Needs no passphrase, and works while the daemons run.
 */
import type { PartyName } from '../../core/errors.js';
import { Agreement, type Fault, type Missing, type SignatureCounts } from './agreement.js';
import { Chain, type LogLine, readLog } from './chain.js';
import type { AuditRecord, Head } from './record.js';
import { RequestTracker } from './request-tracker.js';

export type { Fault, Missing } from './agreement.js';

/** What one file holds. */
export interface LogReport {
  readonly file: string;
  /** Whose log it is. Unknown when the first line is no record. */
  readonly party?: string | undefined;
  readonly records: number;
  readonly requests: number;
  readonly signatures: number;
  /** Requests that ended while another party may have a signature that this log does not know. */
  readonly undecided: number;
  /** The last record. `undefined` when it cannot be read, or there is none. */
  readonly head?: Head | undefined;
  /** Bytes of a last line without end: it is being written, or its writer was killed. */
  readonly unfinishedBytes: number;
}

export interface Verdict {
  readonly logs: readonly LogReport[];
  /** What was changed, or contradicts itself. At most {@link MAX_FAULTS} of one file. */
  readonly faults: readonly Fault[];
  readonly missing: readonly Missing[];
  /** Where there are several files. */
  readonly signatures?: SignatureCounts | undefined;
}

/** Checks what the log of one party says of people. Its files come in order. */
export interface PeopleChecker {
  /** What is wrong with the record, in words. */
  faultOf(record: AuditRecord): string | undefined;
}

export interface VerifyOptions {
  /** Makes the checker for another log. Default: approvals of people are not checked again. */
  readonly peopleChecker?: (() => PeopleChecker) | undefined;
  /** Hashes of heads that were noted earlier, hex. */
  readonly heads?: readonly string[] | undefined;
  /** By party, until when its records are known to be lost, ISO 8601. They are not missing. */
  readonly lost?: ReadonlyMap<PartyName, string> | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** With so many faults a file is no log, and is not read further. */
export const MAX_FAULTS = 1000;

/** Verifies the files at `paths`, those of each party from old to new. Throws `FILE` for one that cannot be read. */
export async function verifyLogs(
  paths: readonly string[],
  { heads = [], lost = new Map(), signal, peopleChecker }: VerifyOptions = {},
): Promise<Verdict> {
  const agreement = paths.length > 1 ? new Agreement() : undefined;
  const unseen = new Set(heads);
  const logs: FileReader[] = [];
  const checkers = new Map<PartyName, PeopleChecker | undefined>();
  const checkerOf = (party: PartyName): PeopleChecker | undefined => {
    if (!checkers.has(party)) checkers.set(party, peopleChecker?.());
    return checkers.get(party);
  };
  for (const path of paths) {
    const log = new FileReader(path, unseen, agreement, checkerOf);
    for await (const line of readLog(path, log.chain, signal)) if (!log.read(line)) break;
    logs.push(log);
  }
  const unknown = [...unseen].map((head) => ({
    file: paths.length === 1 ? paths[0] : undefined,
    fault: `there is no record with the hash ${head}: the log was rewritten or cut, or the record is in another file`,
  }));
  const parties = [...new Set(logs.flatMap(({ chain }) => chain.party ?? []))];
  const ends = new Set(logs.map(({ chain }) => chain.head?.hash));
  const gaps = logs.flatMap(({ before }) => (before === undefined || ends.has(before.hash) ? [] : [before]));
  return {
    logs: logs.map((log) => log.report()),
    faults: [...logs.flatMap(({ faults }) => faults), ...unknown, ...(agreement?.faults() ?? [])],
    missing: [
      ...gaps.filter(({ party, until }) => until > (lost.get(party) ?? '')),
      ...(agreement?.missing(parties, lost) ?? []),
    ].map(({ party, what, until }) => ({ party, what, until })),
    signatures: agreement?.signatures(),
  };
}

/** Reads one of the files. */
class FileReader {
  readonly faults: Fault[] = [];
  readonly chain = new Chain();
  /** The last record of the file before, if there is one. */
  before: (Missing & Head) | undefined;
  readonly #requests = new RequestTracker();
  #records = 0;
  #requested = 0;
  #unfinishedBytes = 0;

  constructor(
    private readonly file: string,
    /** Heads that no log has contained so far. */
    private readonly unseen: Set<string>,
    private readonly agreement: Agreement | undefined,
    private readonly checkerOf: (party: PartyName) => PeopleChecker | undefined,
  ) {}

  /** Returns whether to go on. */
  read({ number, record, fault, unfinishedBytes = 0 }: LogLine): boolean {
    this.#unfinishedBytes = unfinishedBytes;
    this.#add(number, fault);
    if (record !== undefined) this.#take(number, record, fault === undefined);
    if (this.faults.length < MAX_FAULTS) return true;
    this.#add(number, 'is the last that was read: there are too many faults');
    return false;
  }

  #take(line: number, record: AuditRecord, isInPlace: boolean): void {
    this.unseen.delete(record.hash);
    this.#records += 1;
    if (record.event === 'requested') this.#requested += 1;
    if (
      record.event === 'continued' &&
      this.#records === 1 &&
      this.faults.every((each) => each.line === line)
    ) {
      const [n, hash] = [record.n - 1, record.previous];
      this.unseen.delete(hash);
      const what = `the file that ends with record ${n}, before ${this.file}`;
      this.before = { n, hash, party: record.party, what, until: record.time };
    }
    const fault = this.#requests.faultOf(record);
    this.#requests.take(record);
    // A record in the wrong place is one fault. Its consequences are not reported as well.
    if (isInPlace) this.#add(line, fault);
    const { party } = this.chain;
    if (party === undefined || fault !== undefined) return;
    this.#add(line, this.checkerOf(party)?.faultOf(record));
    this.#add(line, this.agreement?.take(record, party, { file: this.file, line }));
  }

  #add(line: number, fault: string | undefined): void {
    if (fault !== undefined) this.faults.push({ file: this.file, line, fault });
  }

  report(): LogReport {
    const { signatures, undecided } = this.#requests;
    return {
      file: this.file,
      party: this.chain.party,
      records: this.#records,
      requests: this.#requested,
      signatures,
      undecided,
      head: this.chain.head,
      unfinishedBytes: this.#unfinishedBytes,
    };
  }
}
