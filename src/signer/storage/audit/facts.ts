/**
 * Fits the decoded data of a request's messages into one audit record. The record has two lists, with one
 * entry per message:
 *
 * - `facts`: the decoded fields, such as recipient and amount.
 * - `readings`: everything else that approval rules evaluate, such as risk flags and inner calls. An inner
 *   call is a contract call inside a message, such as one payment of a batch.
 *
 * The two lists together may take at most 4 KiB, or 1 KiB for each payment. If some values do not fit, they
 * are omitted. The record then says how many values are missing, and holds a hash of the complete lists.
 */
import { asciiJson } from '../../../core/untrusted.js';
import type { AuditEventOf } from './record.js';
import { hashOfContent } from './request-id.js';

/** The maximum combined size of `facts` and `readings` in a record, in bytes. */
export const MAX_FACT_BYTES = 4096;
/** A request of many payments may take this much for each, so that the history has every one of them. */
const BYTES_PER_PAYMENT = 1024;

type RecordedFactsFields = Pick<
  AuditEventOf<'facts'>,
  'facts' | 'readings' | 'omitted' | 'onlyArguments' | 'factsHash'
>;
export type MessageFacts = RecordedFactsFields['facts'][number];
export type RecordedDecoding = NonNullable<RecordedFactsFields['readings']>[number];

/**
 * Packs the inner calls of a message for the message's entry in `readings`. The calls of a batch usually have
 * the same chain, account and token, so fields that are equal in all calls are stored once, in `shared`.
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

  /**
   * Reserves the space that `json` takes when it is serialized, plus a comma. Returns false if that does not
   * fit.
   */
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
 * Returns as much of the decoded data as fits into a record. `all` becomes the field `facts`, and `read`
 * becomes the field `readings`. A value is either recorded in full or omitted. Space is assigned in this
 * order:
 *
 * - risk flags
 * - for Bitcoin transactions (PSBTs): the amounts, and the derivation paths of the change outputs
 * - the decoded fields of the messages
 * - the inner calls of the messages
 * - the rest of `readings`
 * - the arguments of contract calls
 */
export function boundedFacts(
  all: readonly MessageFacts[],
  read: readonly RecordedDecoding[] = [],
  payments = 0,
): RecordedFactsFields {
  const most = Math.max(MAX_FACT_BYTES, payments * BYTES_PER_PAYMENT);
  const whole = countOf(read) === 0 ? undefined : [...read];
  const text = asciiJson(all) + (whole === undefined ? '' : asciiJson(whole));
  if (text.length <= most) return { facts: [...all], readings: whole };
  const empty = asciiJson(all.map(() => ({}))).length;
  const budget = new ByteBudget(most - (whole === undefined ? empty : 2 * empty));
  const decodings = whole?.map(
    ({ grave: riskFlags }): RecordedDecoding =>
      riskFlags && budget.tryReserve({ grave: riskFlags }) ? { grave: riskFlags } : {},
  );
  // For a Bitcoin transaction, the amounts and the derivation paths of the change outputs get space before
  // the recipients do. The recipients can be looked up on the blockchain later, but the paths cannot.
  const first = all.map((message, at) =>
    read[at]?.change
      ? keepFacts(
          pick(message, (name) => ['asset', 'amount', 'fee'].includes(name)),
          budget,
        )
      : {},
  );
  for (const [at, kept] of decodings?.entries() ?? []) {
    const { change } = read[at]!;
    if (change !== undefined) Object.assign(kept, keepFacts({ change }, budget));
  }
  const facts = first.map((kept, at) =>
    Object.assign(
      kept,
      keepFacts(
        pick(all[at]!, (name) => name !== 'arguments' && !Object.hasOwn(kept, name)),
        budget,
      ),
    ),
  );
  const pairs = [
    ...all.map((message, at): FullAndKeptFacts => [message, facts[at]!]),
    ...(decodings ?? []).flatMap((kept, at) => keepCalls(read[at]!, kept, budget)),
    ...(decodings ?? []).flatMap((kept, at) => keepRest(read[at]!, kept, budget)),
  ];
  const countOmitted = (): number => countOf([all, whole]) - countOf([facts, decodings]);
  const onlyArguments = countOmitted() === countOf(pairs.map(([each]) => each.arguments)) || undefined;
  for (const pair of pairs) keepArguments(pair, budget);
  const omitted = countOmitted();
  // The count can be 0 although something was dropped, because empty lists contain no values.
  if (omitted === 0) return { facts, readings: decodings };
  return { facts, readings: decodings, omitted, onlyArguments, factsHash: hashOfContent(text) };
}

/**
 * Returns the decoded fields that fit into `budget`. Single values get space before lists do, so that a list
 * of a thousand recipients cannot push out the amount.
 */
function keepFacts(message: MessageFacts, budget: ByteBudget): MessageFacts {
  const kept: MessageFacts = {};
  const entries = Object.entries(message);
  for (const [name, value] of entries)
    if (!Array.isArray(value) && budget.tryReserve({ [name]: value })) kept[name] = value;
  for (const [name, value] of entries) {
    if (!Array.isArray(value)) continue;
    const list: string[] = [];
    for (const entry of value)
      if (budget.tryReserve(list.length === 0 ? { [name]: [entry] } : entry)) list.push(entry);
    if (list.length > 0 || (value.length === 0 && budget.tryReserve({ [name]: [] }))) kept[name] = list;
  }
  return kept;
}

/**
 * Copies inner calls into `kept` until one does not fit completely. That last call may be copied in part.
 * Later calls are left out, because a gap would shift their positions. Arguments are left to
 * {@link keepArguments}.
 */
function keepCalls(
  { shared, calls }: RecordedDecoding,
  kept: RecordedDecoding,
  budget: ByteBudget,
): FullAndKeptFacts[] {
  const common = shared && withoutArguments(shared);
  if (calls === undefined || !budget.tryReserve({ shared: common, calls: [] })) return [];
  const pairs: FullAndKeptFacts[] = [];
  for (const call of calls) {
    const wanted = withoutArguments(call);
    const isWhole = budget.tryReserve(wanted);
    const part = isWhole ? wanted : budget.tryReserve({}) ? keepFacts(wanted, budget) : {};
    if (isWhole || part.to !== undefined) pairs.push([call, part]);
    if (!isWhole) break;
  }
  if (pairs.length === 0) return [];
  Object.assign(kept, { shared: common, calls: pairs.map(([, part]) => part) });
  return shared && common ? [[shared, common], ...pairs] : pairs;
}

function keepRest(whole: RecordedDecoding, kept: RecordedDecoding, budget: ByteBudget): FullAndKeptFacts[] {
  const { signer, paths, basicFacts } = whole;
  const rest = { signer, paths, basicFacts: basicFacts && withoutArguments(basicFacts) };
  if (countOf(rest) === 0 || !budget.tryReserve(rest)) return [];
  Object.assign(kept, rest);
  return basicFacts && rest.basicFacts ? [[basicFacts, rest.basicFacts]] : [];
}

/**
 * Copies a contract call's arguments from `whole` to `kept`, as far as `budget` allows. Each argument is
 * copied with all its values, or not at all.
 */
function keepArguments([whole, kept]: FullAndKeptFacts, budget: ByteBudget): void {
  const entries: [string, string[]][] = [];
  for (const [name, values] of Object.entries(whole.arguments ?? {})) {
    const entry = Object.fromEntries([[name, values]]);
    if (budget.tryReserve(entries.length === 0 ? { arguments: entry } : entry)) entries.push([name, values]);
  }
  if (entries.length > 0) kept.arguments = Object.fromEntries(entries);
}
