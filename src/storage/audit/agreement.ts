/**
 * Compares the logs of several parties. They must tell the same of each request, and each must know the requests that its
 * party took part in. A log that was cut, lost or copied too early lacks some: they are missing, which is not a fault.
 *
 * A request that names no quorum may have attempts with several. Each holder may be proposed another one. The signers of one
 * attempt must agree, no party gives out shares in two attempts, and at most one attempt makes a signature.
 */
import type { PartyName } from '../../core/errors.js';
import { asciiJson } from '../../core/untrusted.js';
import { unpackCalls } from './facts.js';
import type { AuditEventOf, AuditRecord } from './record.js';
import { difference, type Facts, factsOf, presignaturesOf } from './request-tracker.js';

/** What is wrong, and where. Without `file` it concerns all logs. */
export interface Fault {
  readonly file?: string | undefined;
  readonly line?: number;
  readonly fault: string;
}

/** What the log of a party should have, and was not given. */
export interface Missing {
  readonly party: PartyName;
  /** In words. */
  readonly what: string;
  /** Time of the last missing record, ISO 8601. */
  readonly until: string;
}

/** Signatures that the logs tell of. */
export interface SignatureCounts {
  readonly made: number;
  /** Those that the logs of all their signers know. */
  readonly confirmed: number;
  /** Requests for which shares were given out, while no log tells of a signature. */
  readonly undecided: readonly string[];
}

/** Where a record stands. */
export interface Place {
  readonly file: string;
  readonly line: number;
}

/** What became of a request at a party, as its log tells: it ended before the party gave out its share, or after that. */
type Part = 'open' | 'ended' | 'shared' | 'shared, and failed';

/** What the signers tell of one quorum's attempt. */
interface Attempt {
  facts: Facts;
  /** The parties that have given out their shares in it. */
  readonly signers: Set<PartyName>;
}

interface ToldRequest {
  facts: Facts;
  /** Whom the messages pay or name, as far as logs record facts. */
  payees?: Map<string, string>;
  /** Where it is told first. */
  readonly first: Place;
  /** When it is told last. */
  time: string;
  readonly parts: Map<PartyName, Part>;
  /** Of a request that any quorum may sign. Otherwise `facts` tell of the only attempt. */
  attempts?: Attempt[];
  /** Where the log of a signer says that there is a signature, and of which attempt. */
  done?: Place;
  signed?: Attempt | undefined;
  /** Whether a holder was told that others have signed. */
  isSignedByOthers?: boolean;
}

export class Agreement {
  /** The counts of the settled requests. */
  readonly signatures = { made: 0, confirmed: 0, undecided: [] as string[] };
  /** Settled signatures of parties whose logs say that they have not signed. */
  readonly faults: Fault[] = [];
  readonly #gaps = new Map<PartyName, { count: number; id: string; since: string; until: string }>();
  readonly #requests = new Map<string, ToldRequest>();
  /** By presignature, the id of the request that used it. */
  readonly #users = new Map<string, string>();

  /** Notes a record in the log of `party`. Returns in words what it does not agree with. */
  take(record: AuditRecord, party: PartyName, place: Place): string | undefined {
    if (record.event === 'command' || record.event === 'command-signed') {
      const signing = asRequestRecord(record);
      return signing && this.take(signing, party, place);
    }
    // Whoever rejects can name a request that nobody has made.
    if (!('id' in record) || record.event === 'rejection') return undefined;
    const { id, time } = record;
    const told: ToldRequest = this.#requests.get(id) ?? { facts: {}, first: place, time, parts: new Map() };
    this.#requests.set(id, told);
    if ('receiver' in record && record.receiver !== undefined) told.attempts ??= [];
    const facts = comparableFacts(record, told);
    const differs =
      difference(facts, told.facts) ?? takePayees(record, told) ?? takeAttempt(record, party, told);
    told.facts = { ...facts, ...told.facts };
    if (time > told.time) told.time = time;
    const part = partAfter(record, told.parts.get(party));
    told.parts.set(party, part);
    if (record.event === 'done' && record.unneeded && told.facts.operation === 'sign')
      told.isSignedByOthers = true;
    const isDone = hasShared(part) && (record.event === 'done' || record.event === 'signed');
    const twice = isDone ? takeSignature(told, party, place) : undefined;
    if (differs !== undefined)
      return `says of ${id}: ${differs}, as is told from line ${told.first.line} of ${told.first.file} on`;
    if (twice !== undefined) return `tells of a second signature of ${id}: ${twice}`;
    if (record.event !== 'signing') return undefined;
    return presignaturesOf(record)
      .map((presignature) => this.#takeUse(presignature, id))
      .find((fault) => fault !== undefined);
  }

  #takeUse(presignature: string, id: string): string | undefined {
    const user = this.#users.get(presignature) ?? id;
    this.#users.set(presignature, user);
    return user === id
      ? undefined
      : `uses for ${id} the presignature ${presignature}, which ${user} has used`;
  }

  /** Judges and forgets the requests and presignatures, except those that later records may name. `parties` are those with logs. */
  settle(
    parties: readonly PartyName[],
    lost: ReadonlyMap<PartyName, string>,
    comesLater?: (name: string) => boolean,
  ): void {
    for (const presignature of this.#users.keys())
      if (!comesLater?.(presignature)) this.#users.delete(presignature);
    for (const [id, told] of this.#requests) {
      if (comesLater?.(id)) continue;
      this.#requests.delete(id);
      this.#judge(id, told);
      for (const party of parties)
        if (lacks(told, party) && told.time > (lost.get(party) ?? '')) this.#noteGap(party, id, told.time);
    }
  }

  #judge(id: string, told: ToldRequest): void {
    if (told.done === undefined) {
      if (isShared(told) && mayBeSigned(told)) this.signatures.undecided.push(id);
      return;
    }
    this.signatures.made += 1;
    if (signersOf(told).every((name) => hasSigned(told, name))) this.signatures.confirmed += 1;
    for (const name of signersOf(told)) {
      const denial = denialOf(told, name);
      if (denial !== undefined)
        this.faults.push({
          ...told.done,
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

  /** The settled requests that the logs of these parties lack, although the parties took part. */
  missing(parties: readonly PartyName[]): Missing[] {
    return parties.flatMap((party) => {
      const gap = this.#gaps.get(party);
      if (gap === undefined) return [];
      const { count, id, since, until } = gap;
      const what = `${count} ${count === 1 ? 'request' : 'requests'} that other logs mention, the first one ${id} at ${since}`;
      return [{ party, what, until }];
    });
  }
}

/** A signing without daemons has no request. Its first presignature, which all signers record, serves as the id. */
function asRequestRecord(
  record: AuditRecord & { event: 'command' | 'command-signed' },
): AuditRecord | undefined {
  if (record.event === 'command-signed') return { ...record, event: 'done', id: record.presignature };
  const { presignatures: [id] = [], key = '', epoch = 0, parties: quorum, receivers = [] } = record;
  return id === undefined ? undefined : { ...record, event: 'signing', id, key, epoch, quorum, receivers };
}

/**
 * What all logs must tell alike. Apart from signing, an epoch is that in which a party finished. A party that ended before
 * it could tell the others finishes again with them, and another refresh may have come in between.
 */
function comparableFacts(record: AuditRecord, { attempts }: ToldRequest): Facts {
  const facts = factsOf(record);
  if (record.event !== 'signing') delete facts.epoch;
  if (attempts === undefined && record.event !== 'proposed') return facts;
  const { quorum: _quorum, receivers: _receivers, presignatures: _used, epoch: _epoch, ...common } = facts;
  return common;
}

/** The facts that every party reads alike. Assets, amounts and hosts depend on each party's lists. */
const PAYEES = ['to', 'contract', 'names'];
/** With these readings, lists also say who is paid: which argument of a call, and which output is no change. */
const BY_LISTS = ['calls', 'other-scripts'];

/** The messages of a record and their inner calls, each with its title. Other lists may find another number of calls. */
const partsOf = ({ facts, readings }: AuditRecord & { event: 'facts' }) =>
  facts.flatMap((each, at) => {
    const title = `message ${at + 1}`;
    const calls = unpackCalls(readings?.[at]) ?? [];
    return [
      { title, facts: each, grave: readings?.[at]?.grave ?? [] },
      ...calls.map((call, index) => ({ ...call, title: `call ${index + 1} of ${calls.length} in ${title}` })),
    ];
  });

/** Notes the payees in a record of facts. Returns the first that another log tells otherwise. */
function takePayees(record: AuditRecord, told: ToldRequest): string | undefined {
  if (record.event !== 'facts' || (record.omitted !== undefined && !record.onlyArguments)) return undefined;
  told.payees ??= new Map();
  for (const { title, facts, grave } of partsOf(record))
    for (const name of PAYEES) {
      if (facts[name] === undefined || (name === 'to' && grave.some((each) => BY_LISTS.includes(each))))
        continue;
      const [what, value] = [`"${name}" of ${title} is`, asciiJson(facts[name])];
      const before = told.payees.get(what) ?? value;
      if (before !== value) return `${what} ${value}, and not ${before}`;
      told.payees.set(what, value);
    }
  return undefined;
}

/** Notes in which attempt `party` gives out its share. Returns the first fact that is told otherwise of that attempt. */
function takeAttempt(record: AuditRecord, party: PartyName, { attempts }: ToldRequest): string | undefined {
  if (attempts === undefined || !isSharing(record)) return undefined;
  const facts = factsOf(record);
  const isSame = ({ facts: { quorum, presignatures }, signers }: Attempt): boolean =>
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

/** Notes that the attempt of `party` has made a signature. Returns in words which other attempt has, too. */
function takeSignature(told: ToldRequest, party: PartyName, place: Place): string | undefined {
  const { done, signed } = told;
  const attempt = told.attempts?.find(({ signers }) => signers.has(party));
  if (done !== undefined && signed !== undefined && signed !== attempt)
    return `by ${attempt?.facts.quorum}, while line ${done.line} of ${done.file} tells of one by ${signed.facts.quorum}`;
  told.done = place;
  told.signed = attempt;
  return undefined;
}

const isSharing = (record: AuditRecord): record is AuditRecord & AuditEventOf<'signing' | 'carried'> =>
  record.event === 'signing' || (record.event === 'carried' && record.signing);

const isUnneeded = (record: AuditRecord): boolean => 'unneeded' in record && record.unneeded === true;

function partAfter(record: AuditRecord, before: Part | undefined): Part {
  if (isSharing(record)) return 'shared';
  const isRejected = record.event === 'decided' && record.decision === 'rejected';
  if (isRejected || record.event === 'failed') return hasShared(before) ? 'shared, and failed' : 'ended';
  if (hasShared(before)) return before;
  return isUnneeded(record) ? 'ended' : 'open';
}

const hasShared = (part: Part | undefined): part is 'shared' | 'shared, and failed' =>
  part === 'shared' || part === 'shared, and failed';

const isShared = ({ parts }: ToldRequest): boolean => [...parts.values()].some(hasShared);

const namesIn = (list: string | undefined): readonly PartyName[] => list?.split(',') ?? [];

/** The facts of each attempt. */
const attemptsOf = (told: ToldRequest): readonly Facts[] =>
  (told.attempts ?? [told]).map(({ facts }) => facts);

/** The quorum that has made the signature. */
const signersOf = (told: ToldRequest): readonly PartyName[] => namesIn((told.signed ?? told).facts.quorum);

/** Whether the log of `party` says that its share is in the signature. */
const hasSigned = ({ parts, signed }: ToldRequest, party: PartyName): boolean =>
  signed?.signers.has(party) ?? hasShared(parts.get(party));

/** How the log of a party in the quorum contradicts the signature. */
function denialOf(told: ToldRequest, party: PartyName): string | undefined {
  const part = told.parts.get(party);
  if (part === 'ended') return `which ended before ${party} signed`;
  return hasShared(part) && !hasSigned(told, party) ? `for which ${party} signed with others` : undefined;
}

/** Whether a receiver may have a signature: not if all their logs say that they have none. */
const mayBeSigned = (told: ToldRequest): boolean =>
  attemptsOf(told).some(
    ({ receivers }) => !receivers?.split(',').every((name) => told.parts.get(name) === 'shared, and failed'),
  );

/**
 * Whether the log of `party` lacks what it must know of a request. An initiator records its request before others hear of it, and its
 * share before it tells holders that they were not needed. No share leaves before all signers have recorded their approval.
 */
function lacks(told: ToldRequest, party: PartyName): boolean {
  const part = told.parts.get(party);
  const isInitiator = told.facts.from === party;
  if (told.done !== undefined && signersOf(told).includes(party))
    return part === undefined || part === 'open';
  if (told.isSignedByOthers && isInitiator) return !hasShared(part);
  if (part !== undefined) return false;
  const isSigner = attemptsOf(told).some(({ quorum }) => namesIn(quorum).includes(party));
  return isInitiator || (isSigner && isShared(told));
}
