/**
 * Fits the decoded fields of a request into an audit record. A record holds at most 4 KiB of them. If there
 * are more, it also holds the number of omitted values and a hash of all values.
 *
 * Each message has an entry in `facts` (its decoded fields) and one in `decodings` (everything else that
 * rules evaluate).
 */
import { asciiJson } from '../../core/untrusted.js';
import type { AuditEventOf } from './record.js';
import { hashOfContent } from './request-id.js';

/** The maximum combined size of `facts` and `decodings` in a record, in bytes. */
export const MAX_FACT_BYTES = 4096;

type RecordedFactsFields = Pick<
  AuditEventOf<'facts'>,
  'facts' | 'readings' | 'omitted' | 'onlyArguments' | 'factsHash'
>;
export type MessageFacts = RecordedFactsFields['facts'][number];
export type RecordedDecoding = NonNullable<RecordedFactsFields['readings']>[number];

/**
 * Packs the inner calls of a message for its entry in `decodings`. The calls of a batch usually have the same
 * chain, account and token, so fields that are equal in all calls are stored once, in `shared`.
 */
export function packCalls(calls: readonly MessageFacts[]): Pick<RecordedDecoding, 'shared' | 'calls'> {
  const [first = {}] = calls;
  const isShared = (name: string): boolean => {
    const text = JSON.stringify(first[name]);
    return calls.every((call) => JSON.stringify(call[name]) === text);
  };
  const names = new Set(calls.length < 2 ? [] : Object.keys(first).filter(isShared));
  return {
    shared: names.size === 0 ? undefined : pick(first, (name) => names.has(name)),
    calls: calls.map((call) => pick(call, (name) => !names.has(name))),
  };
}

export interface RecordedCall {
  readonly facts: MessageFacts;
  readonly grave: string[];
  readonly purse?: number | undefined;
}

/** Reverses {@link packCalls}: returns the inner calls, each with all its decoded fields. */
export const unpackCalls = ({ shared, calls }: RecordedDecoding = {}): RecordedCall[] | undefined =>
  calls?.map((call) => {
    const { grave: riskFlags, purse, ...facts } = { ...shared, ...call };
    return {
      facts,
      grave: Array.isArray(riskFlags) ? riskFlags : [],
      purse: typeof purse === 'number' ? purse : undefined,
    };
  });

const pick = (facts: MessageFacts, isWanted: (name: string) => boolean): MessageFacts =>
  Object.fromEntries(Object.entries(facts).filter(([name]) => isWanted(name)));

const withoutArguments = (facts: MessageFacts): MessageFacts => pick(facts, (name) => name !== 'arguments');

/** Counts the primitive values in `json`. Each entry of a list counts separately. */
const countOf = (json: unknown): number =>
  typeof json === 'object' && json !== null
    ? Object.values(json).reduce((sum: number, each) => sum + countOf(each), 0)
    : Number(json !== undefined);

/** Tracks how many bytes of a record are still free. */
class ByteBudget {
  constructor(private bytes: number) {}

  /** Reserves space for a value, given as the JSON that it adds. Returns false if the value does not fit. */
  tryReserve(json: unknown): boolean {
    const bytes = asciiJson(json).length + 1;
    if (bytes > this.bytes) return false;
    this.bytes -= bytes;
    return true;
  }
}

/** All decoded fields of a message or call, and the subset of them that is recorded. */
type FullAndKeptFacts = readonly [whole: MessageFacts, kept: MessageFacts];

/**
 * Returns as much of `facts` and `decodings` as fits into a record. A value is either recorded in full or
 * omitted. Space is assigned in this order:
 *
 * - risk flags
 * - the amounts and change paths of PSBTs
 * - the decoded fields of the messages
 * - their inner calls
 * - the rest of `decodings`
 * - call arguments
 */
export function boundedFacts(
  all: readonly MessageFacts[],
  read: readonly RecordedDecoding[] = [],
): RecordedFactsFields {
  const whole = countOf(read) === 0 ? undefined : [...read];
  const text = asciiJson(all) + (whole === undefined ? '' : asciiJson(whole));
  if (text.length <= MAX_FACT_BYTES) return { facts: [...all], readings: whole };
  const empty = asciiJson(all.map(() => ({}))).length;
  const quota = new ByteBudget(MAX_FACT_BYTES - (whole === undefined ? empty : 2 * empty));
  const decodings = whole?.map(
    ({ grave: riskFlags }): RecordedDecoding =>
      riskFlags && quota.tryReserve({ grave: riskFlags }) ? { grave: riskFlags } : {},
  );
  // Amounts and change paths come before recipients, because the blockchain shows the recipients of a
  // transaction, but not the paths of its change.
  const first = all.map((message, at) =>
    read[at]?.change
      ? keepFacts(
          pick(message, (name) => ['asset', 'amount', 'fee'].includes(name)),
          quota,
        )
      : {},
  );
  for (const [at, kept] of decodings?.entries() ?? []) {
    const { change } = read[at]!;
    if (change !== undefined) Object.assign(kept, keepFacts({ change }, quota));
  }
  const facts = first.map((kept, at) =>
    Object.assign(
      kept,
      keepFacts(
        pick(all[at]!, (name) => name !== 'arguments' && !Object.hasOwn(kept, name)),
        quota,
      ),
    ),
  );
  const pairs = [
    ...all.map((message, at): FullAndKeptFacts => [message, facts[at]!]),
    ...(decodings ?? []).flatMap((kept, at) => keepCalls(read[at]!, kept, quota)),
    ...(decodings ?? []).flatMap((kept, at) => keepRest(read[at]!, kept, quota)),
  ];
  const lacking = (): number => countOf([all, whole]) - countOf([facts, decodings]);
  const onlyArguments = lacking() === countOf(pairs.map(([each]) => each.arguments)) || undefined;
  for (const pair of pairs) keepArguments(pair, quota);
  const omitted = lacking();
  // The count can be 0 although something was dropped, because empty lists contain no values.
  if (omitted === 0) return { facts, readings: decodings };
  return { facts, readings: decodings, omitted, onlyArguments, factsHash: hashOfContent(text) };
}

/**
 * Returns the decoded fields that fit into the quota. Single values come before lists, so that a thousand
 * recipients cannot displace the amount.
 */
function keepFacts(message: MessageFacts, quota: ByteBudget): MessageFacts {
  const kept: MessageFacts = {};
  const entries = Object.entries(message);
  for (const [name, value] of entries)
    if (!Array.isArray(value) && quota.tryReserve({ [name]: value })) kept[name] = value;
  for (const [name, value] of entries) {
    if (!Array.isArray(value)) continue;
    const list: string[] = [];
    for (const entry of value)
      if (quota.tryReserve(list.length === 0 ? { [name]: [entry] } : entry)) list.push(entry);
    if (list.length > 0 || (value.length === 0 && quota.tryReserve({ [name]: [] }))) kept[name] = list;
  }
  return kept;
}

/**
 * Keeps the inner calls from the first one on, without gaps, so that each call keeps its position. Only the
 * last call that is kept may lack decoded fields.
 */
function keepCalls(
  { shared, calls }: RecordedDecoding,
  kept: RecordedDecoding,
  quota: ByteBudget,
): FullAndKeptFacts[] {
  const common = shared && withoutArguments(shared);
  if (calls === undefined || !quota.tryReserve({ shared: common, calls: [] })) return [];
  const pairs: FullAndKeptFacts[] = [];
  for (const call of calls) {
    const wanted = withoutArguments(call);
    const isWhole = quota.tryReserve(wanted);
    const part = isWhole ? wanted : quota.tryReserve({}) ? keepFacts(wanted, quota) : {};
    if (isWhole || part.to !== undefined) pairs.push([call, part]);
    if (!isWhole) break;
  }
  if (pairs.length === 0) return [];
  Object.assign(kept, { shared: common, calls: pairs.map(([, part]) => part) });
  return shared && common ? [[shared, common], ...pairs] : pairs;
}

function keepRest(whole: RecordedDecoding, kept: RecordedDecoding, quota: ByteBudget): FullAndKeptFacts[] {
  const { signer, paths, basicFacts } = whole;
  const rest = { signer, paths, basicFacts: basicFacts && withoutArguments(basicFacts) };
  if (countOf(rest) === 0 || !quota.tryReserve(rest)) return [];
  Object.assign(kept, rest);
  return basicFacts && rest.basicFacts ? [[basicFacts, rest.basicFacts]] : [];
}

/** An argument is kept with all its values, or not at all. */
function keepArguments([whole, kept]: FullAndKeptFacts, quota: ByteBudget): void {
  const entries: [string, string[]][] = [];
  for (const [name, values] of Object.entries(whole.arguments ?? {})) {
    const entry = Object.fromEntries([[name, values]]);
    if (quota.tryReserve(entries.length === 0 ? { arguments: entry } : entry)) entries.push([name, values]);
  }
  if (entries.length > 0) kept.arguments = Object.fromEntries(entries);
}
