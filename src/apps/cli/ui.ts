/** Prints events, results and errors, as text or JSON. */

import { inspect } from 'node:util';
import { type Clock, systemClock } from '../../core/clock.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import { asciiJson, folded, terminalSafe, WIDTH } from '../../core/untrusted.js';
import { policyWords } from '../../mpc/crypto/access/policy-words.js';
import type { PartyEvent } from '../../signer/party/events.js';
import { type DoneEvent, Narrator } from './narrator.js';
import { printToStandardError } from './standard-error.js';
import { PLAIN_MILLIS, progressText, StepTimer, stillWorkingLine, TERMINAL_MILLIS } from './step-timer.js';
import { withSelf } from './with-self.js';

/** Prints one line on standard output, made safe for terminals. */
export const printLine = (line: string): void => {
  process.stdout.write(`${terminalSafe(line)}\n`);
};

/**
 * Prints a line that may contain untrusted text. Wraps a long line, and begins each continuation with `>`. If
 * the terminal wrapped the line instead, an attacker could pad the text so that its end starts a new line and
 * looks like real output.
 */
export const printFolded = (line: string, begin = ''): void => {
  const indent = /^ */.exec(line)![0];
  folded(line.trimStart(), `${indent}${begin}`, `${indent}  > `).forEach(printLine);
};

export const printJson = (value: object): void => {
  process.stdout.write(`${asciiJson(value)}\n`);
};

/**
 * Prints the error of a failed command, and a hint on what to do. With `debug`, details for developers
 * follow.
 */
export function printError(error: MpcError, debug: boolean, self?: PartyName, isBrief = false): void {
  const hint =
    error.hint ??
    (error.code === 'BUG'
      ? 'run the command again with --log-level debug, and report its output'
      : undefined);
  // Errors with exit status 3 or 4 involve peers, and may quote text from a peer. Break such a message into
  // short lines, for the reason given at `printFolded`. Do this even if the output goes to a file, because
  // the file may later be shown on a terminal.
  const width = error.exitStatus === 3 || error.exitStatus === 4 ? WIDTH : Number.POSITIVE_INFINITY;
  const lines = folded(
    terminalSafe(isBrief ? policyWords(error.message) : error.message),
    'ecdsa-mpc: ',
    '  > ',
    width,
  );
  if (hint !== undefined) lines.push(`hint: ${terminalSafe(withSelf(hint, self))}`);
  if (debug) lines.push(inspect(error, { depth: 4 }));
  printToStandardError('error', lines.join('\n'));
}

/** The maximum number of bytes that may be buffered for an output stream. */
const MAX_UNREAD = 1024 * 1024;

/**
 * Whether the consumer of a stream is keeping up. If a log collector stops reading, the daemon must drop its
 * output instead of filling the memory with it.
 */
export const isBeingConsumed = ({ writableLength }: Pick<NodeJS.WriteStream, 'writableLength'>): boolean =>
  writableLength < MAX_UNREAD;

/**
 * Prints the result of an operation, as JSON or as the human-readable `lines`. If standard output cannot be
 * written, the result goes to standard error, so that it is not lost.
 */
export function printResult(
  result: { readonly party: PartyName; readonly [field: string]: unknown },
  lines: readonly string[],
  { json }: { readonly json?: boolean },
): void {
  const outputLines = json
    ? [asciiJson(result)]
    : lines.map((line) => `[${result.party}] ${terminalSafe(line)}`);
  const text = outputLines.map((line) => `${line}\n`).join('');
  process.stdout.write(text, (error) => {
    if (error) process.stderr.write(text);
  });
}

/** A function that prints events. The result of the demo ceremony (`DoneEvent`) counts as an event too. */
export type OutputSink = (event: PartyEvent | DoneEvent) => void;

export const jsonSink: OutputSink = printJson;

/** A step shows its progress only after it has run for this many milliseconds. */
const PROGRESS_DELAY_MILLIS = 1_000;

/**
 * Prints events as text. On a terminal, a long step has a progress line that is overwritten. Otherwise a very
 * long step of the ceremony prints a line from time to time.
 */
export function humanSink(
  party: PartyName,
  output: TextStream = process.stdout,
  narrator = new Narrator(party),
  clock: Clock = systemClock,
): OutputSink {
  let stepBegan = clock.millis();
  let hasProgressLine = false;
  const setProgressLine = (text?: string): void => {
    if (hasProgressLine) output.write('\r\u001b[K');
    hasProgressLine = text !== undefined;
    if (hasProgressLine) output.write(`[${party}]   ${text}`);
  };
  const timer = output.isTTY
    ? new StepTimer(TERMINAL_MILLIS, setProgressLine, clock)
    : new StepTimer(PLAIN_MILLIS, (status) => output.write(`${stillWorkingLine(party, status)}\n`), clock);
  return (event) => {
    timer.follow(event);
    if (event.event === 'step' || event.event === 'connected') stepBegan = clock.millis();
    const isDue = output.isTTY === true && clock.millis() - stepBegan >= PROGRESS_DELAY_MILLIS;
    setProgressLine(isDue && event.event === 'progress' ? progressText(event) : undefined);
    for (const line of narrator.lines(event)) output.write(`${line}\n`);
  };
}

/** The part of a stream that is used here. */
interface TextStream {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

/** Writes to standard output, and waits for it to drain if the consumer is slow. */
export async function printPiece(text: string): Promise<void> {
  if (!process.stdout.write(text)) await new Promise((resolve) => process.stdout.once('drain', resolve));
}
