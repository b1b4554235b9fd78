/**
 * Verifies audit logs: each file by itself, by its chain and the rules of requests, and those of several files and parties
 * together. Needs no passphrase, and works while the daemons run.
 */

import type { PartyName } from '../../core/errors.js';
import { Agreement, type Fault, type Missing, type SignatureCounts } from './agreement.js';
import { Chain, type LogLine, readLog } from './chain.js';
import { type PolicyDifference, PolicyHistory } from './policy-history.js';
import { planReading } from './reading-plan.js';
import type { AuditEventOf, AuditRecord, Head } from './record.js';
import { FORMAT_WITH_IDS } from './recorded-ids.js';
import { RequestTracker } from './request-tracker.js';

export type { Fault, Missing } from './agreement.js';

/** How many requests this party has signed on the word of one decider, or by one rule of the approval policy. */
export interface Approved {
  /** Not known for a request that a file of format 2 or 3 has taken over. */
  readonly by?: AuditEventOf<'decided'>['by'] | undefined;
  readonly rule?: string | undefined;
  /** All rules, where several have allowed each request together. */
  readonly rules?: readonly string[] | undefined;
  readonly count: number;
}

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
  // The next three tell what stands on the word of the log alone.
  readonly approved: readonly Approved[];
  /** Hashes of the approval policies that came into force without approvals that prove it. */
  readonly installed: readonly string[];
  /** Requests of the formats 1 to 3, whose ids cannot be computed again. */
  readonly olderRequests: number;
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
  /** Missing when there are none. They are no faults: operators may install different policies. */
  readonly policyDifferences?: readonly PolicyDifference[] | undefined;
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
  /** Gets each record as it is read. It may be trusted only if the verdict has no faults. */
  readonly visit?: (record: AuditRecord, party: PartyName, file: string) => void;
  /** Logs below this size are compared in memory as a whole. */
  readonly smallBytes?: number;
}

/** With so many faults a file is no log, and is not read further. */
export const MAX_FAULTS = 1000;

/** Verifies the files at `paths`, those of each party from old to new. Throws `FILE` for one that cannot be read. */
export async function verifyLogs(
  paths: readonly string[],
  { heads = [], lost = new Map(), signal, peopleChecker, smallBytes, visit }: VerifyOptions = {},
): Promise<Verdict> {
  const agreement = paths.length > 1 ? new Agreement() : undefined;
  const policies = new PolicyHistory();
  const unseen = new Set(heads);
  const logs: FileReader[] = [];
  const checkers = new Map<PartyName, PeopleChecker | undefined>();
  const checkerOf = (party: PartyName): PeopleChecker | undefined => {
    if (!checkers.has(party)) checkers.set(party, peopleChecker?.());
    return checkers.get(party);
  };
  const plan = await planReading(paths, signal, smallBytes);
  const ends = new Map<string | undefined, FileReader>();
  const unchecked = new Set<FileReader>();
  for (const [step, { index, lines }] of plan.files.entries()) {
    const log = new FileReader(paths[index]!, unseen, agreement, policies, checkerOf);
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
      agreement?.settle(plan.parties, lost, (name) => plan.comesAfter(step, name));
  }
  const unknown = [...unseen].map((head) => ({
    file: paths.length === 1 ? paths[0] : undefined,
    fault: `there is no record with the hash ${head}: the log was rewritten or cut, or the record is in another file`,
  }));
  const parties = [...new Set(logs.flatMap(({ chain }) => chain.party ?? []))];
  agreement?.settle(parties, lost);
  const gaps = logs.flatMap(({ before }) => (before === undefined || ends.has(before.hash) ? [] : [before]));
  const differences = policies.differences();
  return {
    logs: logs.map((log) => log.report()),
    faults: [...logs.flatMap(({ faults }) => faults), ...unknown, ...(agreement?.faults ?? [])],
    missing: [
      ...gaps.filter(({ party, until }) => until > (lost.get(party) ?? '')),
      ...(agreement?.missing(parties) ?? []),
    ].map(({ party, what, until }) => ({ party, what, until })),
    policyDifferences: differences.length > 0 ? differences : undefined,
    signatures: agreement?.signatures,
  };
}

/** A request as a file takes it over, and where. */
interface Carried
  extends Pick<AuditEventOf<'carried'>, 'id' | 'approved' | 'signing' | 'by' | 'rule' | 'rules'> {
  readonly line: number;
}

const goesBack = (before: number, format: number): boolean => before >= FORMAT_WITH_IDS && format < before;
const GOES_BACK = 'goes back to an earlier format, which no daemon does';

/** Reads one of the files. */
class FileReader {
  readonly faults: Fault[] = [];
  readonly chain = new Chain();
  /** The last record of the file before, if there is one. */
  before: (Missing & Head) | undefined;
  /** The requests that are open at the end, while a file may still take them over. */
  leftOpen: RequestTracker['unfinished'] | undefined;
  #requests = new RequestTracker();
  #atEnd!: Pick<RequestTracker, 'signatures' | 'undecided' | 'approvalPolicy'>;
  #records = 0;
  #requested = 0;
  #olderRequests = 0;
  #unfinishedBytes = 0;
  readonly #approved = new Map<string, Approved>();
  readonly #installed: string[] = [];
  /** The format of the first record, and that of the latest. */
  #firstFormat: number | undefined;
  #format = 1;
  /** Whether an approval policy is in force whose people can prove a change. */
  #hasPolicy = false;
  /** Whether the approval mode may leave a policy change to the operator. */
  #mayOperatorDecide = false;
  /** What the file claims to take over from the one before. */
  #carriedPolicy: string | undefined;
  readonly #carried: Carried[] = [];

  constructor(
    private readonly file: string,
    /** Heads that no log has contained so far. */
    private readonly unseen: Set<string>,
    private readonly agreement: Agreement | undefined,
    private readonly policies: PolicyHistory,
    private readonly checkerOf: (party: PartyName) => PeopleChecker | undefined,
  ) {}

  /** Returns whether to go on. */
  read({ number, record, fault, unfinishedBytes = 0 }: LogLine): boolean {
    this.#unfinishedBytes = unfinishedBytes;
    this.#add(number, fault);
    if (record !== undefined) this.#take(number, record, fault === undefined);
    if (this.faults.length < MAX_FAULTS) return true;
    this.#add(number, 'is the last that was read: there are too many errors');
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
    if (isInPlace && fault === undefined) this.#note(line, record);
    this.#requests.take(record);
    // A record in the wrong place is one fault. Its consequences are not reported as well.
    if (isInPlace) this.#add(line, fault);
    const { party } = this.chain;
    if (party === undefined || fault !== undefined) return;
    this.policies.take(party, record);
    this.#add(line, this.checkerOf(party)?.faultOf(record));
    this.#add(line, this.agreement?.take(record, party, { file: this.file, line }));
  }

  /** Notes what the report or {@link follows} needs of a record that the requests have not taken yet. */
  #note(line: number, record: AuditRecord): void {
    if (record.event === 'opened' || record.event === 'settings')
      this.#mayOperatorDecide = (record.approval ?? 'policy') !== 'policy';
    else if (record.event === 'continued') this.#mayOperatorDecide = true;
    switch (record.event) {
      case 'opened':
      case 'continued': {
        const { format = 1 } = record;
        if (goesBack(this.#format, format)) this.#add(line, GOES_BACK);
        this.#firstFormat ??= format;
        this.#format = format;
        if (record.event === 'continued') this.#hasPolicy = false;
        break;
      }
      case 'requested':
        if (record.nonce === undefined) this.#olderRequests += 1;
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
        const isTied = nonce !== undefined || this.#format < FORMAT_WITH_IDS;
        const isByOperator = this.#mayOperatorDecide && !record.approvals?.length;
        const isProved = this.#hasPolicy && request !== undefined && isTied && !isByOperator;
        if (this.before !== undefined && this.#records === 2) this.#carriedPolicy = policy;
        else if (!isProved && policy !== this.#requests.approvalPolicy) this.#installed.push(policy);
        this.#hasPolicy = true;
      }
    }
  }

  /** Keeps of the requests only what the report and the next file need. */
  finish(): void {
    const { signatures, undecided, approvalPolicy, unfinished } = this.#requests;
    this.#atEnd = { signatures, undecided, approvalPolicy };
    this.leftOpen = unfinished;
    this.#requests = new RequestTracker();
  }

  /** Checks what this file has taken over from `earlier`, which ends where this one begins. False if that file is missing. */
  follows(earlier: FileReader | undefined): boolean {
    if (this.before !== undefined && earlier === undefined) return false;
    if (earlier && goesBack(earlier.#format, this.#firstFormat ?? earlier.#format)) this.#add(1, GOES_BACK);
    const requests = earlier === undefined ? undefined : earlier.#atEnd;
    if (this.#carriedPolicy !== undefined && this.#carriedPolicy !== requests?.approvalPolicy)
      this.#installed.unshift(this.#carriedPolicy);
    for (const { line, id, approved, signing, by, rule, rules } of this.#carried.splice(0)) {
      if (this.faults.length >= MAX_FAULTS) break;
      const open = earlier?.leftOpen?.get(id);
      const isSame = open?.isApproved === approved && open.hasBegun === signing;
      const isSameDecider =
        JSON.stringify([by, rule, rules]) === JSON.stringify([open?.by, open?.rule, open?.rules]);
      // Formats 2 and 3 do not carry who has decided.
      if (!isSame || (open.request.nonce !== undefined && !isSameDecider))
        this.#add(line, `takes over ${id} in a state in which no earlier file has left it`);
    }
    return true;
  }

  #add(line: number, fault: string | undefined): void {
    if (fault !== undefined) this.faults.push({ file: this.file, line, fault });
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
