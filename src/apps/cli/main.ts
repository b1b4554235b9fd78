/**
 * Entry point of `ecdsa-mpc`: runs a command, prints the error if the command fails, and exits. Commands
 * never exit the process themselves. After an interruption such as Ctrl-C, a command has less than a second
 * to stop, unless it has asked for more time.
 *
 * This folder is the command-line interface.
 */

import { chooseArithmetic } from '../../core/arithmetic-choice.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import type { ServiceControl } from '../serve/serve.js';
import { isForDevelopers, type SharedOptions } from './options.js';
import { buildProgram, runProgram } from './program.js';
import { printError } from './ui.js';

/** The time in milliseconds that an interrupted command has to notify its peers and clean up. */
const GRACE_MILLIS = 800;

const interruption = new AbortController();
/** Set when a long-running command, such as `serve`, calls `becomeService`. Such a command is a *service*. */
let service: ServiceControl | undefined;
/** Whether the command is `serve` or another one. Undefined until the command line has been parsed. */
let command: 'serve' | 'other' | undefined;
/**
 * Whether a closed pipe on standard output counts as success. That is so for `history`, which only prints a
 * long list. A program such as `head` may stop reading the list early.
 */
let toleratesClosedPipe = false;
/** Whether the command is `run` or `demo`. These run the demo ceremony, whose output is always verbose. */
let isCeremony = false;
/**
 * Whether a SIGHUP has arrived too early to be handled: the command line is not parsed yet, or the daemon is
 * still starting.
 */
let hasPendingHangUp = false;
const program = buildProgram({
  signal: interruption.signal,
  becomeService: (given) => {
    service = given;
    if (hasPendingHangUp) hangUp();
  },
});

program.hook('preAction', (_program, chosen) => {
  command = chosen.name() === 'serve' ? 'serve' : 'other';
  toleratesClosedPipe = chosen.name() === 'history';
  isCeremony = ['run', 'demo'].includes(chosen.name());
  // A command that acts as a party chooses again, once it knows the party's settings.
  chooseArithmetic(program.opts<SharedOptions>().arithmetic ?? 'openssl');
  if (hasPendingHangUp) hangUp();
});

/**
 * Handles SIGHUP. The signal makes a daemon reload its settings and its cluster file, and it interrupts any
 * other command. If the daemon is still starting, the reload is postponed and not dropped: the daemon may
 * have read the files before they were changed.
 */
function hangUp(): void {
  hasPendingHangUp = service === undefined && command !== 'other';
  if (service !== undefined) service.reload();
  else if (command === 'other') interrupt();
}

function interrupt(): void {
  if (!interruption.signal.aborted) endSoon(new MpcError('INTERRUPTED', 'interrupted'));
  // A service may take a long time to stop. So a second interruption makes it exit at once.
  else if (service !== undefined) process.exit(fail(undefined));
}

function endSoon(reason: MpcError): void {
  interruption.abort(reason);
  setTimeout(() => process.exit(fail(undefined)), service?.stopMillis ?? GRACE_MILLIS);
}

/**
 * Prints the fatal error `cause`, and returns the exit status. After an interruption, prints the
 * interruption's error instead, unless `cause` is that same error with an added hint.
 */
function fail(cause: unknown): number {
  const { aborted, reason } = interruption.signal;
  const hasHint = cause instanceof MpcError && cause.cause === reason && cause.code === reason?.code;
  const error = asMpcError(aborted && !hasHint ? reason : cause);
  const { logLevel, self, verbose } = program.opts<SharedOptions>();
  printError(error, isForDevelopers(logLevel), self, !verbose && !isCeremony);
  return error.exitStatus;
}

async function end(status: number): Promise<void> {
  // Writes to pipes are asynchronous, so flush them before exiting. An ordinary command waits until the
  // program at the other end has read everything. A service waits only for `GRACE_MILLIS`.
  const flushed = Promise.all(
    [process.stdout, process.stderr].map((stream) => new Promise((resolve) => stream.write('', resolve))),
  );
  const late = new Promise((resolve) => service && setTimeout(resolve, GRACE_MILLIS));
  await Promise.race([flushed, late]);
  process.exit(status === 0 && stdoutError !== undefined ? fail(stdoutError) : status);
}

let stdoutError: MpcError | undefined;

function outputFailed({ code }: NodeJS.ErrnoException): void {
  // A service keeps running even if its output fails.
  if (service !== undefined || stdoutError !== undefined) return;
  if (toleratesClosedPipe && code === 'EPIPE') process.exit(0);
  const reason =
    code === 'EPIPE'
      ? 'nobody reads the pipe'
      : code === 'ENOSPC'
        ? 'the disk is full'
        : `the system says ${code}`;
  stdoutError = new MpcError('FILE', `standard output cannot be written: ${reason}`, {
    hint: 'send the output elsewhere; the command may have changed or signed something: check before you repeat it',
  });
  if (!interruption.signal.aborted) endSoon(stdoutError);
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, interrupt);
process.on('SIGHUP', hangUp);
// Ignore SIGUSR1. Otherwise Node.js would start its debugger, and anybody who can reach the debugger's port
// could read all memory.
process.on('SIGUSR1', () => {});
if (process.channel) {
  // This process was started by `demo`, and must exit when its parent does.
  process.on('disconnect', interrupt);
  process.channel.unref();
}
process.stdout.on('error', outputFailed);
// Ignore errors in writing to standard error. Without this listener, such an error would become an uncaught
// exception. Printing that exception to standard error would then fail again.
process.stderr.on('error', () => {});
process.on('uncaughtException', (error) => void end(fail(error)));

void runProgram(program, process.argv.slice(2)).catch(fail).then(end);
