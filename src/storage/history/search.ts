/**
 * Searches the history, the newest request first. Parsing all lines would be slow. So a search looks for the bytes that a
 * matching line must have, and parses only the lines that have them.
 */
import { setImmediate } from 'node:timers/promises';
import { asMpcError, throwIfAborted } from '../../core/errors.js';
import { BlockFile } from '../files/blocks.js';
import { displayPath } from '../files/files.js';
import type { KeyNames } from './ends.js';
import { type AnyLine, type Entry, entryOf, LINE_START, type Line, lineIn, textOf } from './entry.js';
import { type Filter, isKeyId } from './filter.js';
import { unwrittenLines } from './from-logs.js';
import { monthFile, monthOf, monthsIn, newestLine } from './months.js';

export interface SearchOptions {
  /** The state folder. */
  readonly folder: string;
  /** Told once of each cause for which the result may lack requests. */
  readonly warn: (warning: string) => void;
  readonly signal?: AbortSignal | undefined;
  readonly nameOf?: KeyNames | undefined;
}

const NO_FACTS =
  'some requests were not searched by payee, because the audit log lacks their decoded fields: a daemon ' +
  'records these only with "audit": {"facts": true} in its settings, and at most 4 KiB of them for one ' +
  'request';

const LF = 10;
const TIME_BYTES = 24;

/** A matching line has one text of each group. */
type Needles = readonly (readonly string[])[];

const field = (name: keyof Line | 'person', value: string): string => `"${name}":"${value}`;
/** A short needle that begins with a rare letter is found ten times faster than the whole name of a field. */
const flag = (name: 'replacesEarlier' | 'lacksFacts'): string => name.slice(name.search(/[A-Z]/));
const UPDATES = [['Of":"']];
const REPLACES = [[flag('replacesEarlier')]];

/** The requests that match the filter. Throws the reason of the signal. */
export async function* search(filter: Filter, options: SearchOptions): AsyncGenerator<Entry> {
  const warned = new Set<string>();
  const warn = (warning: string): void => {
    if (!warned.has(warning)) options.warn(warning);
    warned.add(warning);
  };
  const source = { ...options, warn };
  const { key, payee } = filter;
  const name = key === undefined || isKeyId(key) ? undefined : key;
  const named = name === undefined ? undefined : await lastNamed(name, source);
  const isMatch = matcherOf(filter, named, warn);
  if (isMatch === undefined) return;
  const keyId = named === undefined ? key : named.key;
  const needles = (): Needles =>
    [
      filter.id && [field('id', filter.id)],
      payee && [`"${payee}"`, ...(warned.has(NO_FACTS) ? [] : [flag('lacksFacts')])],
      filter.person && [field('person', `${filter.person}"`)],
      filter.state && [field('state', `${filter.state}"`)],
      key &&
        [keyId && field('key', keyId), name && field('keyName', `${name}"`)].filter(
          (text) => text !== undefined,
        ),
    ].filter((group) => typeof group === 'object');
  // A request that is done is never made again.
  for await (const line of linesWith(needles, filter, filter.state !== 'done', source))
    if (isMatch(line)) yield entryOf(line);
}

/** Whether a line matches the filter. `named` is the key that last had the name in the filter: without one, nothing can match. */
export function matcherOf(
  filter: Filter,
  named: Pick<Line, 'key'> | undefined,
  warn: SearchOptions['warn'],
): ((line: Omit<Line, 'n'>) => boolean) | undefined {
  const { key, payee } = filter;
  if (key !== undefined && !isKeyId(key) && named === undefined)
    return void warn(
      `no request in the history names a key ${key}: check the name, or give the id of the key`,
    );
  const keyId = named === undefined ? key : named.key;
  let isWarned = false;
  return (line) => {
    const isOfKey =
      key === undefined || line.keyName === key || (keyId !== undefined && line.key?.startsWith(keyId));
    if (!isOfKey || !matches(line, filter)) return false;
    if (payee === undefined || line.payees?.includes(payee)) return true;
    if (line.lacksFacts && !line.hasAllPayees && !isWarned) {
      warn(NO_FACTS);
      isWarned = true;
    }
    return false;
  };
}

/** The newest line of a key with this name. A search by name also finds what that key did under other names. */
async function lastNamed(name: string, source: SearchOptions): Promise<Line | undefined> {
  let unmade: Line | undefined;
  for await (const line of linesWith(() => [[field('keyName', `${name}"`)]], {}, false, source)) {
    if (line.keyName !== name) continue;
    if (line.key !== undefined) return line;
    unmade = line;
  }
  return unmade;
}

const isWithin = (time: string, { since = time, until = time }: Filter): boolean =>
  since <= time && time <= until;

const matches = (line: Entry, filter: Filter): boolean =>
  isWithin(line.time, filter) &&
  line.id.startsWith(filter.id ?? '') &&
  line.state === (filter.state ?? line.state) &&
  (filter.person === undefined || line.people?.some(({ person }) => person === filter.person) === true);

/** At least the lines that have the needles and lie within the times, the newest first. */
async function* linesWith(
  needles: () => Needles,
  times: Filter,
  skipsReplaced: boolean,
  source: SearchOptions,
): AsyncGenerator<Line> {
  const newest = newestLine(source.folder, () => {});
  /** For requests with several lines, what tells the newest line. */
  const latest = new Map<string, string>();
  /** The updates of requests whose own lines are still to come. */
  const updates = new Map<string, string[]>();
  for (const { block, path, isLater } of blocksOf(newest, times, source)) {
    await setImmediate();
    throwIfAborted(source.signal);
    // Another program may have written the JSON anew, with spaces.
    const isAsWritten = /\{"version":\d,"time":"/.test(block.toString('latin1', 0, 2 * LINE_START.length));
    for (const text of textsWith(block, isAsWritten ? UPDATES : [], {}).reverse()) {
      const id = /"updateOf":\s*"(\w+)"/.exec(text)?.[1];
      if (id !== undefined) updates.set(id, [...(updates.get(id) ?? []), text]);
    }
    const linesOf = function* (wanted: Needles, within: Filter): Generator<Line> {
      if (isLater) return;
      for (const text of textsWith(block, isAsWritten ? wanted : [], within).reverse()) {
        const line = lineIn(text);
        // A daemon may have written lines since this search has read their records in the audit log.
        if (line !== undefined && 'id' in line && line.n <= (newest?.n ?? 0)) yield line;
        // The daemon may be writing the last line.
        if (line === undefined && /\w/.test(text) && text.endsWith('\n'))
          source.warn(`${displayPath(path)} has damaged lines, which were passed over`);
      }
    };
    if (skipsReplaced)
      for (const { id, record, replacesEarlier } of linesOf(REPLACES, {}))
        if (replacesEarlier && !latest.has(id)) latest.set(id, record[1]);
    for (const line of linesOf(needles(), times))
      if ((latest.get(line.id) ?? line.record[1]) === line.record[1])
        yield updated(line, updates.get(line.id));
    if (updates.size > 0)
      for (const [, id] of block.toString('latin1').matchAll(/"id":"(\w+)"/g)) updates.delete(id!);
  }
}

/** The line with the newest state of its transaction. Updates that only the audit log has are the newest, and have the number 0. */
function updated(line: Line, texts: readonly string[] | undefined): Line {
  if (texts === undefined) return line;
  const place = ({ n }: AnyLine): number => n || Number.MAX_SAFE_INTEGER;
  const [newest] = texts
    .flatMap((text) => lineIn(text) ?? [])
    .sort((one, other) => place(other) - place(one));
  return { ...line, transaction: newest?.transaction };
}

/** Blocks of lines, the newest first: what only the audit log tells so far, and then the files of the months. Of later months only updates count. */
function* blocksOf(
  newest: AnyLine | undefined,
  { since, until }: Filter,
  { folder, warn, nameOf }: SearchOptions,
): Generator<{ readonly block: Buffer; readonly path: string; readonly isLater?: boolean }> {
  const unreadable = (error: unknown): void => warn(`${asMpcError(error).message}, and was passed over`);
  const months = monthsIn(folder, unreadable).filter((month) =>
    isWithin(month, { since: since && monthOf(since) }),
  );
  try {
    for (const lines of unwrittenLines(folder, newest, nameOf)) {
      const texts = lines.map((line) => textOf({ ...line, n: 0 }));
      yield { block: Buffer.from(texts.join('')), path: folder };
    }
  } catch (error) {
    unreadable(error);
  }
  for (const month of months) {
    const [path, isLater] = [monthFile(folder, month), month > monthOf(until ?? month)];
    try {
      using file = new BlockFile(path);
      for (const block of file.backwards()) yield { block, path, isLater };
    } catch (error) {
      unreadable(error);
    }
  }
}

/** The lines of a block that have the needles, and whose times are not plainly outside those of the filter. */
function textsWith(block: Buffer, needles: Needles, times: Filter): string[] {
  const groups = needles.map((group) => group.map((text) => ({ bytes: Buffer.from(text), at: -1 })));
  const hasTimes = times.since !== undefined || times.until !== undefined;
  const texts: string[] = [];
  for (let start = 0; start < block.length; ) {
    // No line matches before the place where the rarest group stands next.
    let furthest = start;
    for (const group of groups) {
      let nearest = block.length;
      for (const needle of group) {
        if (needle.at < start) needle.at = block.indexOf(needle.bytes, start);
        if (needle.at < 0) needle.at = block.length;
        nearest = Math.min(nearest, needle.at);
      }
      if (nearest === block.length) return texts;
      furthest = Math.max(furthest, nearest);
    }
    const end = block.indexOf(LF, start) + 1 || block.length;
    if (furthest >= end) start = block.lastIndexOf(LF, furthest) + 1;
    else {
      if (!hasTimes || mayBeWithin(block, start, times)) texts.push(block.toString('utf8', start, end));
      start = end;
    }
  }
  return texts;
}

function mayBeWithin(block: Buffer, start: number, times: Filter): boolean {
  const head = block.toString('latin1', start, start + LINE_START.length + TIME_BYTES);
  return !head.startsWith(LINE_START) || isWithin(head.slice(LINE_START.length), times);
}
