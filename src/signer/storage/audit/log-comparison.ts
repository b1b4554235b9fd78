/**
 * Compares the audit logs of several parties. All logs must describe each request in the same way, and each
 * log must contain the requests in which its party took part. A log that was truncated, lost or copied too
 * early lacks some requests. These requests are reported as missing, not as errors.
 *
 * A party *releases* its partial signature when it gives it out, which cannot be undone.
 *
 * If a request names no quorum, the initiator may try several quorums in turn. Each try is an "attempt". The
 * logs may then name different quorums for the request, but these rules must hold:
 *
 * - The logs of the signers of one attempt must agree with each other.
 * - No party may release partial signatures in two attempts.
 * - At most one attempt may produce a signature.
 */
import type { PartyName } from '../../../core/errors.js';
import { asciiJson } from '../../../core/untrusted.js';
import { unpackCalls } from './facts.js';
import type { AuditEventOf, AuditRecord } from './record.js';
import { type ComparedFields, comparedFieldsOf, difference, presignaturesOf } from './request-tracker.js';

/** An error in a log, and its location. If `file` is undefined, the error concerns all logs. */
export interface LogProblem {
  readonly file?: string | undefined;
  readonly line?: number;
  readonly fault: string;
}

/** Records that a party's log should contain, but that are not in the supplied files. */
export interface MissingRecords {
  readonly party: PartyName;
  /** A description of the missing records. */
  readonly what: string;
  /** Time of the last missing record, ISO 8601. */
  readonly until: string;
}

export interface SignatureCounts {
  readonly made: number;
  /** The number of signatures that appear in the logs of all their signers. */
  readonly confirmed: number;
  /**
   * The ids of the requests with an unknown outcome: partial signatures were released, but no log records a
   * signature.
   */
  readonly undecided: readonly string[];
}

export interface RecordLocation {
  readonly file: string;
  readonly line: number;
}

/**
 * The progress of a request at one party, according to that party's log:
 *
 * - `open`: the party has not released its partial signature, and has not recorded a refusal or a failure.
 * - `ended`: the request ended before the party released its partial signature.
 * - `shared`: the party released its partial signature.
 * - `shared, and failed`: the party released its partial signature, and then recorded a failure.
 */
type PartyProgress = 'open' | 'ended' | 'shared' | 'shared, and failed';

/** One quorum's attempt to sign a request, as the logs of its signers describe it. */
interface LoggedAttempt {
  facts: ComparedFields;
  /** The parties that released their partial signatures in this attempt. */
  readonly signers: Set<PartyName>;
}

interface LoggedRequest {
  facts: ComparedFields;
  /**
   * The recipients of all messages (see {@link RECIPIENT_FIELDS}). Set only if the logs record decoded
   * fields.
   */
  payees?: Map<string, string>;
  /** The location of the first record that mentions the request. */
  readonly first: RecordLocation;
  /** The time of the latest record that mentions the request. */
  time: string;
  readonly parts: Map<PartyName, PartyProgress>;
  /**
   * The attempts to sign the request. Set only if the request names no quorum. Otherwise there is exactly one
   * attempt, and `facts` describes it.
   */
  attempts?: LoggedAttempt[];
  /**
   * `done` is the location of the record in which a signer reports the signature. `signed` is the attempt
   * that produced the signature.
   */
  done?: RecordLocation;
  signed?: LoggedAttempt | undefined;
  /** Whether some holder was told that the request was signed without its help. */
  isSignedByOthers?: boolean;
  /** A payment request is done without any signature of its own. */
  isPaymentRequest?: boolean;
}

/** Collects the records of all logs, and finds contradictions and gaps between the logs. */
export class LogComparison {
  /** The counts for the requests that {@link settle} has evaluated. */
  readonly signatures = { made: 0, confirmed: 0, undecided: [] as string[] };
  /**
   * The errors that {@link settle} has found. Example: alice's log says that alice and bob made a signature,
   * but bob's log says that bob did not take part.
   */
  readonly faults: LogProblem[] = [];
  readonly #gaps = new Map<PartyName, { count: number; id: string; since: string; until: string }>();
  readonly #requests = new Map<string, LoggedRequest>();
  readonly #requestByPresignature = new Map<string, string>();

  /**
   * Adds a record from the log of `party`. If it contradicts an earlier record, returns a description of the
   * contradiction.
   */
  take(record: AuditRecord, party: PartyName, place: RecordLocation): string | undefined {
    if (record.event === 'command' || record.event === 'command-signed') {
      const signing = asRequestRecord(record);
      return signing && this.take(signing, party, place);
    }
    // Skip `rejection` records, because an approver can reject a request that nobody has made.
    if (!('id' in record) || record.event === 'rejection') return undefined;
    const { id, time } = record;
    const logged: LoggedRequest = this.#requests.get(id) ?? {
      facts: {},
      first: place,
      time,
      parts: new Map(),
    };
    this.#requests.set(id, logged);
    if ('receiver' in record && record.receiver !== undefined) logged.attempts ??= [];
    const facts = comparableFacts(record, logged);
    const differs =
      difference(facts, logged.facts) ?? takePayees(record, logged) ?? takeAttempt(record, party, logged);
    logged.facts = { ...facts, ...logged.facts };
    if (time > logged.time) logged.time = time;
    const part = progressAfter(record, logged.parts.get(party));
    logged.parts.set(party, part);
    if ('paymentRequest' in record && record.paymentRequest) logged.isPaymentRequest = true;
    if (record.event === 'done' && record.unneeded && logged.facts.operation === 'sign')
      logged.isSignedByOthers = true;
    const isDone = hasReleasedPartial(part) && (record.event === 'done' || record.event === 'signed');
    const secondSignature = isDone ? takeSignature(logged, party, place) : undefined;
    if (differs !== undefined)
      return `says of ${id}: ${differs}, as is told from line ${logged.first.line} of ${logged.first.file} on`;
    if (secondSignature !== undefined) return `tells of a second signature of ${id}: ${secondSignature}`;
    if (record.event !== 'signing') return undefined;
    return presignaturesOf(record)
      .map((presignature) => this.#takeUse(presignature, id))
      .find((problem) => problem !== undefined);
  }

  #takeUse(presignature: string, id: string): string | undefined {
    const firstRequestId = this.#requestByPresignature.get(presignature) ?? id;
    this.#requestByPresignature.set(presignature, firstRequestId);
    return firstRequestId === id
      ? undefined
      : `uses for ${id} the presignature ${presignature}, which ${firstRequestId} has used`;
  }

  /**
   * Evaluates the requests collected so far, and then drops them and their presignatures from memory.
   *
   * - `parties` lists the parties whose logs were supplied.
   * - `lost` gives, for each party, the time up to which its records are known to be lost.
   * - `comesLater` says whether later records may still mention a request id or a presignature. If so, that
   *   request or presignature stays in memory for a later call.
   */
  settle(
    parties: readonly PartyName[],
    lost: ReadonlyMap<PartyName, string>,
    comesLater?: (name: string) => boolean,
  ): void {
    for (const presignature of this.#requestByPresignature.keys())
      if (!comesLater?.(presignature)) this.#requestByPresignature.delete(presignature);
    for (const [id, logged] of this.#requests) {
      if (comesLater?.(id)) continue;
      this.#requests.delete(id);
      this.#evaluate(id, logged);
      for (const party of parties)
        if (lacksRecords(logged, party) && logged.time > (lost.get(party) ?? ''))
          this.#noteGap(party, id, logged.time);
    }
  }

  #evaluate(id: string, logged: LoggedRequest): void {
    if (logged.done === undefined) {
      if (hasAnyPartyReleased(logged) && mayBeSigned(logged)) this.signatures.undecided.push(id);
      return;
    }
    this.signatures.made += 1;
    if (signersOf(logged).every((name) => hasSigned(logged, name))) this.signatures.confirmed += 1;
    for (const name of signersOf(logged)) {
      const denial = contradictionOf(logged, name);
      if (denial !== undefined)
        this.faults.push({
          ...logged.done,
          fault: `tells of a signature of ${id}, ${denial}, as the log of ${name} says`,
        });
    }
  }

  #noteGap(party: PartyName, id: string, time: string): void {
    const gap = this.#gaps.get(party) ?? { count: 0, id, since: time, until: time };
    this.#gaps.set(party, gap);
    gap.count += 1;
    if (time < gap.since) [gap.id, gap.since] = [id, time];
    if (time > gap.until) gap.until = time;
  }

  /**
   * Describes, for each of `parties`, the requests in which the party took part but which are not in its log.
   * Covers only the requests that {@link settle} has evaluated.
   */
  missing(parties: readonly PartyName[]): MissingRecords[] {
    return parties.flatMap((party) => {
      const gap = this.#gaps.get(party);
      if (gap === undefined) return [];
      const { count, id, since, until } = gap;
      const what = `${count} ${count === 1 ? 'request' : 'requests'} that other logs mention, the first one ${id} at ${since}`;
      return [{ party, what, until }];
    });
  }
}

/**
 * Converts the record of a command that signs without a daemon into the equivalent record of a request. A
 * command has no request id. Its first presignature serves as the id, because all signers record the same
 * presignatures.
 */
function asRequestRecord(
  record: AuditRecord & { event: 'command' | 'command-signed' },
): AuditRecord | undefined {
  if (record.event === 'command-signed') return { ...record, event: 'done', id: record.presignature };
  const { presignatures: [id] = [], key = '', epoch = 0, parties: quorum, receivers = [] } = record;
  return id === undefined ? undefined : { ...record, event: 'signing', id, key, epoch, quorum, receivers };
}

/**
 * Returns the fields of a record that must be equal in all logs.
 *
 * The epoch is compared only in `signing` records, because honest parties can finish one request in different
 * epochs. For example, alice finishes a request, but exits before she can notify bob. A refresh then raises
 * the epoch, and bob finishes the request only after that.
 */
function comparableFacts(record: AuditRecord, { attempts }: LoggedRequest): ComparedFields {
  const facts = comparedFieldsOf(record);
  if (record.event !== 'signing') delete facts.epoch;
  if (attempts === undefined && record.event !== 'proposed') return facts;
  const { quorum: _quorum, receivers: _receivers, presignatures: _used, epoch: _epoch, ...common } = facts;
  return common;
}

/**
 * The decoded fields that must be equal at every party. Assets, amounts and hosts are not compared, because
 * honest parties can differ in them. Each party decodes them with its own configuration, such as its list of
 * tokens.
 */
const RECIPIENT_FIELDS = ['to', 'contract', 'names'];
/**
 * If a message has one of these risk flags, its recipient is not compared. The recipient then depends on each
 * party's own configuration, which determines:
 *
 * - which argument of a contract call is the recipient
 * - which output of a Bitcoin transaction is a payment, and which is change
 */
const LIST_DEPENDENT_FLAGS = ['calls', 'other-scripts'];

/**
 * Returns the messages of a record and the contract calls inside them. Each gets a title, such as "call 2 of
 * 3 in message 1". Only entries with equal titles are compared. So calls are not compared if two parties,
 * with different configurations, find different numbers of calls in a message.
 */
const messagesAndCallsOf = ({ facts, readings: decodings }: AuditRecord & { event: 'facts' }) =>
  facts.flatMap((each, at) => {
    const title = `message ${at + 1}`;
    const calls = unpackCalls(decodings?.[at]) ?? [];
    return [
      { title, facts: each, grave: decodings?.[at]?.grave ?? [] },
      ...calls.map((call, index) => ({ ...call, title: `call ${index + 1} of ${calls.length} in ${title}` })),
    ];
  });

/**
 * Stores the recipients from a `facts` record. Describes the first recipient that differs from an earlier
 * record, if there is one.
 */
function takePayees(record: AuditRecord, logged: LoggedRequest): string | undefined {
  if (record.event !== 'facts' || (record.omitted !== undefined && !record.onlyArguments)) return undefined;
  logged.payees ??= new Map();
  for (const { title, facts, grave: riskFlags } of messagesAndCallsOf(record))
    for (const name of RECIPIENT_FIELDS) {
      if (
        facts[name] === undefined ||
        (name === 'to' && riskFlags.some((each) => LIST_DEPENDENT_FLAGS.includes(each)))
      )
        continue;
      const what = `"${name}" of ${title} is`;
      const value = asciiJson(facts[name]);
      const before = logged.payees.get(what) ?? value;
      if (before !== value) return `${what} ${value}, and not ${before}`;
      logged.payees.set(what, value);
    }
  return undefined;
}

/**
 * Stores the attempt in which `party` releases its partial signature. Describes the first field that differs
 * from the other records of that attempt, if there is one.
 */
function takeAttempt(record: AuditRecord, party: PartyName, { attempts }: LoggedRequest): string | undefined {
  if (attempts === undefined || !releasesPartialSignature(record)) return undefined;
  const facts = comparedFieldsOf(record);
  const isSame = ({ facts: { quorum, presignatures }, signers }: LoggedAttempt): boolean =>
    signers.has(party) ||
    quorum === facts.quorum ||
    (presignatures !== undefined && presignatures === facts.presignatures);
  const attempt = attempts.find(isSame) ?? { facts, signers: new Set() };
  if (attempt.signers.size === 0) attempts.push(attempt);
  attempt.signers.add(party);
  const differs = difference(facts, attempt.facts);
  attempt.facts = { ...facts, ...attempt.facts };
  return differs ?? (record.quorum?.includes(party) ? undefined : `quorum ${facts.quorum} without ${party}`);
}

/**
 * Stores that the attempt of `party` produced a signature. If another attempt also produced one, returns a
 * description of both.
 */
function takeSignature(logged: LoggedRequest, party: PartyName, place: RecordLocation): string | undefined {
  const { done, signed } = logged;
  const attempt = logged.attempts?.find(({ signers }) => signers.has(party));
  if (done !== undefined && signed !== undefined && signed !== attempt)
    return `by ${attempt?.facts.quorum}, while line ${done.line} of ${done.file} tells of one by ${signed.facts.quorum}`;
  logged.done = place;
  logged.signed = attempt;
  return undefined;
}

const releasesPartialSignature = (
  record: AuditRecord,
): record is AuditRecord & AuditEventOf<'signing' | 'carried'> =>
  record.event === 'signing' || (record.event === 'carried' && record.signing);

const isUnneeded = (record: AuditRecord): boolean => 'unneeded' in record && record.unneeded === true;

function progressAfter(record: AuditRecord, before: PartyProgress | undefined): PartyProgress {
  if (releasesPartialSignature(record)) return 'shared';
  const isRejected = record.event === 'decided' && record.decision === 'rejected';
  if (isRejected || record.event === 'failed')
    return hasReleasedPartial(before) ? 'shared, and failed' : 'ended';
  if (hasReleasedPartial(before)) return before;
  return isUnneeded(record) ? 'ended' : 'open';
}

const hasReleasedPartial = (part: PartyProgress | undefined): part is 'shared' | 'shared, and failed' =>
  part === 'shared' || part === 'shared, and failed';

const hasAnyPartyReleased = ({ parts }: LoggedRequest): boolean =>
  [...parts.values()].some(hasReleasedPartial);

const namesIn = (list: string | undefined): readonly PartyName[] => list?.split(',') ?? [];

const attemptsOf = (logged: LoggedRequest): readonly ComparedFields[] =>
  (logged.attempts ?? [logged]).map(({ facts }) => facts);

/** Returns the quorum that produced the signature. */
const signersOf = (logged: LoggedRequest): readonly PartyName[] =>
  namesIn((logged.signed ?? logged).facts.quorum);

/** Whether the log of `party` says that the party contributed its partial signature to the signature. */
const hasSigned = ({ parts, signed }: LoggedRequest, party: PartyName): boolean =>
  signed?.signers.has(party) ?? hasReleasedPartial(parts.get(party));

/**
 * Describes how the log of `party` contradicts the recorded signature, or returns undefined if it does not.
 * `party` must be in the quorum that produced the signature.
 */
function contradictionOf(logged: LoggedRequest, party: PartyName): string | undefined {
  const part = logged.parts.get(party);
  if (part === 'ended') return `which ended before ${party} signed`;
  return hasReleasedPartial(part) && !hasSigned(logged, party)
    ? `for which ${party} signed with others`
    : undefined;
}

/**
 * Whether the signature may exist. False only if all its intended receivers have logged that signing failed.
 */
const mayBeSigned = (logged: LoggedRequest): boolean =>
  attemptsOf(logged).some(
    ({ receivers }) =>
      !receivers?.split(',').every((name) => logged.parts.get(name) === 'shared, and failed'),
  );

/**
 * Whether the log of `party` lacks records that it must have for a request. The other logs can prove this,
 * because a party writes these records before its peers can act on them:
 *
 * - An initiator records its request before it sends the request to other parties.
 * - An initiator records that it has signed before it tells the remaining holders that they are not needed.
 * - All signers record their approval before any partial signature is released.
 */
function lacksRecords(logged: LoggedRequest, party: PartyName): boolean {
  const part = logged.parts.get(party);
  const isInitiator = logged.facts.from === party;
  if (logged.done !== undefined && signersOf(logged).includes(party))
    return part === undefined || part === 'open';
  if (logged.isSignedByOthers && isInitiator && !logged.isPaymentRequest) return !hasReleasedPartial(part);
  if (part !== undefined) return false;
  const isSigner = attemptsOf(logged).some(({ quorum }) => namesIn(quorum).includes(party));
  return isInitiator || (isSigner && hasAnyPartyReleased(logged));
}
