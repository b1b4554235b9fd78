/**
 * Verifies audit logs. Checks the hash chain and the order of request records in each file, and then compares
 * the files with each other, including those of different parties. Needs no passphrase, and works while the
 * daemons are running.
 *
 * Terms in this file:
 *
 * - A request is *open* until it has ended.
 * - A party's log may consist of several files. A later file *carries over* the open requests and the
 *   approval policy: it repeats them in its first records.
 * - A *format* is a version of the log format. record.ts lists the formats.
 */

import type { PartyName } from '../../../core/errors.js';
import { HashChainChecker, type LogLine, readLog } from './chain.js';
import {
  LogComparison,
  type LogProblem,
  type MissingRecords,
  type SignatureCounts,
} from './log-comparison.js';
import { FORMAT_WITH_IDS, formatOf, hasEarlyBatch, predatesIds } from './old-formats.js';
import { type PolicyDifference, PolicyHistory } from './policy-history.js';
import { planReading } from './reading-plan.js';
import type { AuditEventOf, AuditRecord, LogHead } from './record.js';
import { RequestTracker } from './request-tracker.js';

export type { LogProblem, MissingRecords } from './log-comparison.js';

/**
 * How many signed requests were approved in the same way, for example by the operator, or by one particular
 * rule.
 */
export interface ApprovalCount {
  /** Who approved the requests. Unknown for a request that was carried over into a file of format 2 or 3. */
  readonly by?: AuditEventOf<'decided'>['by'] | undefined;
  readonly rule?: string | undefined;
  /** All rules, if several rules together allowed each request. */
  readonly rules?: readonly string[] | undefined;
  readonly count: number;
}

/** The summary of one file. */
export interface LogReport {
  readonly file: string;
  /** The party that the log belongs to. Unknown if the first line is not a record. */
  readonly party?: string | undefined;
  readonly records: number;
  readonly requests: number;
  readonly signatures: number;
  /**
   * The number of requests with an unknown outcome: another party may have a signature that is not in this
   * log.
   */
  readonly undecided: number;
  // The next three fields report claims of the log that cannot be verified. A forged log could make any of
  // these claims, so the user should compare them with what really happened.
  readonly approved: readonly ApprovalCount[];
  /**
   * The hashes of the approval policies that took effect with no proof that approvers agreed, such as a
   * policy that the operator installed.
   */
  readonly installed: readonly string[];
  /** The number of requests in formats 1 to 3, whose ids cannot be recomputed. */
  readonly olderRequests: number;
  /** The last record. Undefined if it cannot be read, or if the file is empty. */
  readonly head?: LogHead | undefined;
  /**
   * The length of an incomplete last line. The daemon is still writing that line, or was killed while writing
   * it.
   */
  readonly unfinishedBytes: number;
}

export interface AuditVerification {
  readonly logs: readonly LogReport[];
  /** The modifications and contradictions that were found, at most {@link MAX_PROBLEMS} for each file. */
  readonly faults: readonly LogProblem[];
  readonly missing: readonly MissingRecords[];
  /**
   * The differences between the parties' approval policies, if there are any. They are not errors, because
   * operators may install different policies.
   */
  readonly policyDifferences?: readonly PolicyDifference[] | undefined;
  /** Set only if several files were verified. */
  readonly signatures?: SignatureCounts | undefined;
}

/** Checks the records about approvers in the log of one party. Receives the files of that log in order. */
export interface ApproverChecker {
  /** Returns a description of what is wrong with the record, if anything. */
  problemOf(record: AuditRecord): string | undefined;
}

export interface VerifyLogsOptions {
  /** Creates a checker for each party's log. If omitted, approvers' decisions are not verified. */
  readonly peopleChecker?: (() => ApproverChecker) | undefined;
  /**
   * Hashes (hex) of records, which the user noted earlier when each was the last record of a log. If one of
   * these records is missing, the log was rewritten or truncated.
   */
  readonly heads?: readonly string[] | undefined;
  /**
   * For each party, the time (ISO 8601) up to which its records are known to be lost. These records are not
   * reported as missing.
   */
  readonly lost?: ReadonlyMap<PartyName, string> | undefined;
  readonly signal?: AbortSignal | undefined;
  /**
   * Called with each record as it is read, so before the verification is complete. Trust the records only if
   * the result has no `faults`.
   */
  readonly visit?: (record: AuditRecord, party: PartyName, file: string) => void;
  /**
   * Below this total size of the files, the verifier skips the first pass that limits its memory use
   * (reading-plan.ts).
   */
  readonly smallBytes?: number;
}

/** After this many errors, a file is assumed not to be a log, and is not read any further. */
export const MAX_PROBLEMS = 1000;

/**
 * Verifies the files at `paths`, which must list each party's files from oldest to newest. Throws `FILE` if a
 * file cannot be read.
 */
export async function verifyLogs(
  paths: readonly string[],
  {
    heads = [],
    lost = new Map(),
    signal,
    peopleChecker: approverChecker,
    smallBytes,
    visit,
  }: VerifyLogsOptions = {},
): Promise<AuditVerification> {
  const comparison = paths.length > 1 ? new LogComparison() : undefined;
  const policies = new PolicyHistory();
  const unseenHeads = new Set(heads);
  const logs: LogFileVerifier[] = [];
  const checkers = new Map<PartyName, ApproverChecker | undefined>();
  const checkerOf = (party: PartyName): ApproverChecker | undefined => {
    if (!checkers.has(party)) checkers.set(party, approverChecker?.());
    return checkers.get(party);
  };
  const plan = await planReading(paths, signal, smallBytes);
  const ends = new Map<string | undefined, LogFileVerifier>();
  const unchecked = new Set<LogFileVerifier>();
  for (const [step, { index, lines }] of plan.files.entries()) {
    const log = new LogFileVerifier(paths[index]!, unseenHeads, comparison, policies, checkerOf);
    for await (const line of readLog(paths[index]!, log.chain, signal)) {
      if ((line.number > lines && line.unfinishedBytes === undefined) || !log.read(line)) break;
      if (line.record && log.chain.party) visit?.(line.record, log.chain.party, paths[index]!);
    }
    log.finish();
    logs[index] = log;
    ends.set(log.chain.head?.hash, log);
    for (const each of unchecked.add(log))
      if (each.follows(each.before && ends.get(each.before.hash))) unchecked.delete(each);
    for (const [hash = '', each] of ends) if (!plan.comesAfter(step, hash)) each.leftOpen = undefined;
    if (plan.parties !== undefined)
      comparison?.settle(plan.parties, lost, (name) => plan.comesAfter(step, name));
  }
  const unknown = [...unseenHeads].map((head) => ({
    file: paths.length === 1 ? paths[0] : undefined,
    fault: `there is no record with the hash ${head}: the log was rewritten or cut, or the record is in another file`,
  }));
  const parties = [...new Set(logs.flatMap(({ chain }) => chain.party ?? []))];
  comparison?.settle(parties, lost);
  const gaps = logs.flatMap(({ before }) => (before === undefined || ends.has(before.hash) ? [] : [before]));
  const differences = policies.differences();
  return {
    logs: logs.map((log) => log.report()),
    faults: [...logs.flatMap(({ faults: problems }) => problems), ...unknown, ...(comparison?.faults ?? [])],
    missing: [
      ...gaps.filter(({ party, until }) => until > (lost.get(party) ?? '')),
      ...(comparison?.missing(parties) ?? []),
    ].map(({ party, what, until }) => ({ party, what, until })),
    policyDifferences: differences.length > 0 ? differences : undefined,
    signatures: comparison?.signatures,
  };
}

/** A request as this file carries it over from the previous file. `line` is the line number of its record. */
interface CarriedRequest
  extends Pick<AuditEventOf<'carried'>, 'id' | 'approved' | 'signing' | 'by' | 'rule' | 'rules'> {
  readonly line: number;
}

const goesBack = (before: number, format: number): boolean => before >= FORMAT_WITH_IDS && format < before;
const GOES_BACK = 'goes back to an earlier format, which no daemon does';

class LogFileVerifier {
  readonly faults: LogProblem[] = [];
  readonly chain = new HashChainChecker();
  /** The last record of the previous file, if this file continues one. */
  before: (MissingRecords & LogHead) | undefined;
  /**
   * The requests that are open at the end of this file. Kept only while a later file may still carry them
   * over.
   */
  leftOpen: RequestTracker['unfinished'] | undefined;
  #requests = new RequestTracker();
  #atEnd!: Pick<RequestTracker, 'signatures' | 'undecided' | 'approvalPolicy'>;
  #records = 0;
  #requested = 0;
  #olderRequests = 0;
  #unfinishedBytes = 0;
  readonly #approved = new Map<string, ApprovalCount>();
  readonly #installed: string[] = [];
  /** The format at the start of this file. `#format` is the format of the latest record. */
  #firstFormat: number | undefined;
  #format = 1;
  /**
   * Whether an approval policy is in force. Only a policy names approvers, so without one they cannot have
   * approved a policy change.
   */
  #hasPolicy = false;
  /**
   * Whether the daemon's setting `approval` may let the operator accept a policy change without approvers.
   */
  #mayOperatorDecide = false;
  /**
   * The hash of the approval policy that this file claims to carry over from the previous file. `#carried`
   * lists the requests that it claims to carry over.
   */
  #carriedPolicy: string | undefined;
  readonly #carried: CarriedRequest[] = [];

  constructor(
    private readonly file: string,
    /** The hashes from the option `heads` that have not been found in any log so far. */
    private readonly unseen: Set<string>,
    private readonly agreement: LogComparison | undefined,
    private readonly policies: PolicyHistory,
    private readonly checkerOf: (party: PartyName) => ApproverChecker | undefined,
  ) {}

  /** Processes one line. Returns false if reading should stop. */
  read({ number, record, fault: problem, unfinishedBytes = 0 }: LogLine): boolean {
    this.#unfinishedBytes = unfinishedBytes;
    this.#add(number, problem);
    if (record !== undefined) this.#take(number, record, problem === undefined);
    if (this.faults.length < MAX_PROBLEMS) return true;
    this.#add(number, 'is the last that was read: there are too many errors');
    return false;
  }

  #take(line: number, record: AuditRecord, followsChain: boolean): void {
    this.unseen.delete(record.hash);
    this.#records += 1;
    if (record.event === 'requested') this.#requested += 1;
    if (
      record.event === 'continued' &&
      this.#records === 1 &&
      this.faults.every((each) => each.line === line)
    ) {
      const n = record.n - 1;
      const hash = record.previous;
      this.unseen.delete(hash);
      const what = `the file that ends with record ${n}, before ${this.file}`;
      this.before = { n, hash, party: record.party, what, until: record.time };
    }
    const problem = this.#requests.problemOf(record);
    if (followsChain && problem === undefined) this.#note(line, record);
    this.#requests.take(record);
    // If the record breaks the hash chain, that error has already been reported. Do not also report that the
    // record is out of order, which is only a consequence.
    if (followsChain) this.#add(line, problem);
    const { party } = this.chain;
    if (party === undefined || problem !== undefined) return;
    this.policies.take(party, record);
    this.#add(line, this.checkerOf(party)?.problemOf(record));
    this.#add(line, this.agreement?.take(record, party, { file: this.file, line }));
  }

  /**
   * Collects data from a record, for the report and for {@link follows}. Call it before
   * `#requests.take(record)`.
   */
  #note(line: number, record: AuditRecord): void {
    if (record.event === 'opened' || record.event === 'settings')
      this.#mayOperatorDecide = (record.approval ?? 'policy') !== 'policy';
    else if (record.event === 'continued') this.#mayOperatorDecide = true;
    if (hasEarlyBatch(record, this.#format))
      this.#add(line, `names the batch of a payment, which format ${this.#format} does not have`);
    switch (record.event) {
      case 'opened':
      case 'continued': {
        const format = formatOf(record);
        if (goesBack(this.#format, format)) this.#add(line, GOES_BACK);
        this.#firstFormat ??= format;
        this.#format = format;
        if (record.event === 'continued') this.#hasPolicy = false;
        break;
      }
      case 'requested':
        if (predatesIds(record)) this.#olderRequests += 1;
        break;
      case 'carried': {
        const { id, approved, signing, by, rule, rules } = record;
        this.#carried.push({ line, id, approved, signing, by, rule, rules });
        break;
      }
      case 'signing': {
        const open = this.#requests.unfinished.get(record.id);
        const by = open?.by;
        const { rule, rules } = (record.rule === undefined && open) || record;
        const name = JSON.stringify([by, rule, rules]);
        const count = (this.#approved.get(name)?.count ?? 0) + 1;
        this.#approved.set(name, rules === undefined ? { by, rule, count } : { by, rule, rules, count });
        break;
      }
      case 'approval-policy': {
        const { policy, request, nonce } = record;
        // A new policy counts as proved if approvers accepted a request for it under an earlier policy. From
        // format 4 on, the record must also have the `nonce`, which links that request to this policy text.
        const isBoundToText = nonce !== undefined || this.#format < FORMAT_WITH_IDS;
        const isByOperator = this.#mayOperatorDecide && !record.approvals?.length;
        const isProved = this.#hasPolicy && request !== undefined && isBoundToText && !isByOperator;
        if (this.before !== undefined && this.#records === 2) this.#carriedPolicy = policy;
        else if (!isProved && policy !== this.#requests.approvalPolicy) this.#installed.push(policy);
        this.#hasPolicy = true;
      }
    }
  }

  /** Frees the request tracker, and keeps only the data that the report and the next file need. */
  finish(): void {
    const { signatures, undecided, approvalPolicy, unfinished } = this.#requests;
    this.#atEnd = { signatures, undecided, approvalPolicy };
    this.leftOpen = unfinished;
    this.#requests = new RequestTracker();
  }

  /**
   * Checks that this file carries over the state in which the previous file (`earlier`) has ended. Adds
   * mismatches to `faults`. Returns false if the check must wait, because the previous file has not been
   * read.
   */
  follows(earlier: LogFileVerifier | undefined): boolean {
    if (this.before !== undefined && earlier === undefined) return false;
    if (earlier && goesBack(earlier.#format, this.#firstFormat ?? earlier.#format)) this.#add(1, GOES_BACK);
    const requests = earlier === undefined ? undefined : earlier.#atEnd;
    if (this.#carriedPolicy !== undefined && this.#carriedPolicy !== requests?.approvalPolicy)
      this.#installed.unshift(this.#carriedPolicy);
    for (const { line, id, approved, signing, by, rule, rules } of this.#carried.splice(0)) {
      if (this.faults.length >= MAX_PROBLEMS) break;
      const open = earlier?.leftOpen?.get(id);
      const isSame = open?.isApproved === approved && (open.commitState === 'partial-released') === signing;
      const isSameDecider =
        JSON.stringify([by, rule, rules]) === JSON.stringify([open?.by, open?.rule, open?.rules]);
      if (!isSame || (!predatesIds(open.request) && !isSameDecider))
        this.#add(line, `takes over ${id} in a state in which no earlier file has left it`);
    }
    return true;
  }

  #add(line: number, problem: string | undefined): void {
    if (problem !== undefined) this.faults.push({ file: this.file, line, fault: problem });
  }

  report(): LogReport {
    const { signatures, undecided } = this.#atEnd;
    return {
      file: this.file,
      party: this.chain.party,
      records: this.#records,
      requests: this.#requested,
      signatures,
      undecided,
      approved: [...this.#approved.values()],
      installed: this.#installed,
      olderRequests: this.#olderRequests,
      head: this.chain.head,
      unfinishedBytes: this.#unfinishedBytes,
    };
  }
}
