/** Prints events, results and errors, as text or JSON. */

import { inspect } from 'node:util';
import type { MpcError, PartyName } from '../core/errors.js';
import { asciiJson, folded, terminalSafe, WIDTH } from '../core/untrusted.js';
import type { PartyEvent } from '../party/events.js';
import { withPolicyWords } from './brief.js';
import { type DoneEvent, Narrator } from './narrator.js';
import { printToStandardError } from './standard-error.js';
import { withSelf } from './with-self.js';

export { askerOf, type DoneEvent, Narrator, noteLines, STEP_TITLES, voidBackups } from './narrator.js';

/** One line on standard output, made safe for terminals. */
export const printLine = (line: string): void => {
  process.stdout.write(`${terminalSafe(line)}\n`);
};

/** Prints a line that may hold words of others, folded, so that they cannot choose where a terminal breaks it. */
export const printFolded = (line: string, begin = ''): void => {
  const indent = /^ */.exec(line)![0];
  folded(line.trimStart(), `${indent}${begin}`, `${indent}  > `).forEach(printLine);
};

/** One line of JSON on standard output. */
export const printJson = (value: object): void => {
  process.stdout.write(`${asciiJson(value)}\n`);
};

/** The last lines of a program that fails: what, and what to do; with `debug`, details for developers follow. */
export function printError(error: MpcError, debug: boolean, self?: PartyName, isBrief = false): void {
  const hint =
    error.hint ??
    (error.code === 'BUG'
      ? 'run the command again with --log-level debug, and report its output'
      : undefined);
  // Errors with these statuses involve peers, and may quote their words. The message is folded, also in a file that somebody
  // reads later: a terminal would break the line where a peer wants, and so draw false lines.
  const width = error.exitStatus === 3 || error.exitStatus === 4 ? WIDTH : Number.POSITIVE_INFINITY;
  const lines = folded(
    terminalSafe(isBrief ? withPolicyWords(error.message) : error.message),
    'ecdsa-mpc: ',
    '  > ',
    width,
  );
  if (hint !== undefined) lines.push(`hint: ${terminalSafe(withSelf(hint, self))}`);
  if (debug) lines.push(inspect(error, { depth: 4 }));
  printToStandardError('error', lines.join('\n'));
}

/** The most bytes that may wait for the reader of an output. */
const MAX_UNREAD = 1024 * 1024;

/** Whether `output` is read. A log collector may stop reading, and what a daemon tells it must not fill the memory then. */
export const isRead = ({ writableLength }: Pick<NodeJS.WriteStream, 'writableLength'>): boolean =>
  writableLength < MAX_UNREAD;

/**
 * Prints the result of an operation: as JSON, or as `lines` for people. The result must not be lost: if standard output
 * cannot be written, the result goes to standard error.
 */
export function tellResult(
  result: { readonly party: PartyName; readonly [field: string]: unknown },
  lines: readonly string[],
  { json }: { readonly json?: boolean },
): void {
  const told = json ? [asciiJson(result)] : lines.map((line) => `[${result.party}] ${terminalSafe(line)}`);
  const text = told.map((line) => `${line}\n`).join('');
  process.stdout.write(text, (error) => {
    if (error) process.stderr.write(text);
  });
}

/** Prints events, and the result of the ceremony. */
export type OutputSink = (event: PartyEvent | DoneEvent) => void;

/** Prints each event as one JSON object a line. */
export const jsonSink: OutputSink = printJson;

/** A step shows its progress after so many milliseconds. */
const PATIENCE_MILLIS = 1_000;

/** Prints events as text. On a terminal, a long step has a progress line that is overwritten. */
export function humanSink(
  party: PartyName,
  output: Output = process.stdout,
  narrator = new Narrator(party),
): OutputSink {
  let stepBegan = Date.now();
  let passing = false;
  return (event) => {
    if (event.event === 'step' || event.event === 'connected') stepBegan = Date.now();
    if (passing) output.write('\r\u001b[K');
    passing =
      output.isTTY === true && event.event === 'progress' && Date.now() - stepBegan >= PATIENCE_MILLIS;
    if (passing && event.event === 'progress') output.write(`[${party}]   ${progressText(event)}`);
    for (const line of narrator.lines(event)) output.write(`${line}\n`);
  };
}

/** The part of a stream that is used here. */
interface Output {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

/** `safe primes 1/2` */
export const progressText = (event: Extract<PartyEvent, { event: 'progress' }>): string =>
  terminalSafe(event.total > 1 ? `${event.stage} ${event.done}/${event.total}` : event.stage);
