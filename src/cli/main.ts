/**
 * Entry point of `ecdsa-mpc`: runs a command, prints its error, and ends the process. No other code ends the process. After
 * an interruption a command has less than a second, unless it asks for more.
 */

import { asMpcError, MpcError } from '../core/errors.js';
import type { ServiceControl } from '../endpoints/serve.js';
import { isForDevelopers, type SharedOptions } from './options.js';
import { buildProgram, runProgram } from './program.js';
import { printError } from './ui.js';

/** Time for an interrupted command to tell its peers and clean up, milliseconds. */
const GRACE_MILLIS = 800;

const interruption = new AbortController();
/** Set by a command that runs as a service. */
let service: ServiceControl | undefined;
/** The kind of the command, once the command line is parsed. */
let command: 'serve' | 'other' | undefined;
/** Whether the command only prints a long list, whose reader may leave early, as `head` does. */
let mayLoseReader = false;
/** The ceremony has no short output. */
let isCeremony = false;
/** A SIGHUP has come, and waits until the command is known or the service has started. */
let isHungUp = false;
const program = buildProgram({
  signal: interruption.signal,
  becomeService: (given) => {
    service = given;
    if (isHungUp) hangUp();
  },
});

program.hook('preAction', (_program, chosen) => {
  command = chosen.name() === 'serve' ? 'serve' : 'other';
  mayLoseReader = chosen.name() === 'history';
  isCeremony = ['run', 'demo'].includes(chosen.name());
  if (isHungUp) hangUp();
});

/** SIGHUP has a daemon read its files again, which may have changed since its start read them. SIGHUP ends other commands. */
function hangUp(): void {
  isHungUp = service === undefined && command !== 'other';
  if (service !== undefined) service.reload();
  else if (command === 'other') interrupt();
}

function interrupt(): void {
  if (!interruption.signal.aborted) endSoon(new MpcError('INTERRUPTED', 'interrupted'));
  // A service has more time, and can be interrupted again.
  else if (service !== undefined) process.exit(fail(undefined));
}

function endSoon(reason: MpcError): void {
  interruption.abort(reason);
  setTimeout(() => process.exit(fail(undefined)), service?.stopMillis ?? GRACE_MILLIS);
}

/** Prints the error that ends the program: after an interruption, the interruption, which a command may have given a hint. Returns the exit status. */
function fail(cause: unknown): number {
  const { aborted, reason } = interruption.signal;
  const hasHint = cause instanceof MpcError && cause.cause === reason && cause.code === reason?.code;
  const error = asMpcError(aborted && !hasHint ? reason : cause);
  const { logLevel, self, verbose } = program.opts<SharedOptions>();
  printError(error, isForDevelopers(logLevel), self, !verbose && !isCeremony);
  return error.exitStatus;
}

async function end(status: number): Promise<void> {
  // Pipes are asynchronous: flush them before the process ends. Their reader may take its time, unless this is a service.
  const flushed = Promise.all(
    [process.stdout, process.stderr].map((stream) => new Promise((resolve) => stream.write('', resolve))),
  );
  const late = new Promise((resolve) => service && setTimeout(resolve, GRACE_MILLIS));
  await Promise.race([flushed, late]);
  process.exit(status === 0 && unwritten !== undefined ? fail(unwritten) : status);
}

/** Why standard output could not be written. */
let unwritten: MpcError | undefined;

function outputFailed({ code }: NodeJS.ErrnoException): void {
  // A service goes on without its output.
  if (service !== undefined || unwritten !== undefined) return;
  if (mayLoseReader && code === 'EPIPE') process.exit(0);
  const reason =
    code === 'EPIPE'
      ? 'nobody reads the pipe'
      : code === 'ENOSPC'
        ? 'the disk is full'
        : `the system says ${code}`;
  unwritten = new MpcError('FILE', `standard output cannot be written: ${reason}`, {
    hint: 'send the output elsewhere; the command may have changed or signed something: check before you repeat it',
  });
  if (!interruption.signal.aborted) endSoon(unwritten);
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, interrupt);
process.on('SIGHUP', hangUp);
// Otherwise Node.js starts its debugger, and everybody who reaches its port can read all memory.
process.on('SIGUSR1', () => {});
if (process.channel) {
  // Started by `demo`: this party ends when the parent process does.
  process.on('disconnect', interrupt);
  process.channel.unref();
}
process.stdout.on('error', outputFailed);
// A failure of standard error cannot be reported. Without a listener, reporting it would cause the next one.
process.stderr.on('error', () => {});
process.on('uncaughtException', (error) => void end(fail(error)));

void runProgram(program, process.argv.slice(2)).catch(fail).then(end);
