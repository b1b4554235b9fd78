/**
 * `ecdsa-mpc demo`: runs every party of the cluster file as a separate process on this machine, and shows
 * them in one terminal. Each process runs `ecdsa-mpc run --json`, and the display is built from the events
 * that it prints.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { type ErrorCode, exitStatus, MpcError, type PartyName } from '../../../core/errors.js';
import { loadIdentity } from '../../../signer/certificates/identity.js';
import { type ClusterConfig, partiesOf } from '../../../signer/config/cluster.js';
import type { PartyEvent } from '../../../signer/party/events.js';
import { resolveQuorum } from '../../../signer/party/quorum.js';
import { loadCeremonyCluster, participantsOf } from '../ceremony/cluster.js';
import { createDisplay, type DemoDisplay, summary } from '../ceremony/demo-display.js';
import { certifyExample, temporaryExample } from '../example-cluster.js';
import type { DoneEvent } from '../narrator.js';
import { type CeremonyOptions, type CommandContext, isForDevelopers } from '../options.js';
import { printToStandardError } from '../standard-error.js';
import { printLine } from '../ui.js';

/** After one party has failed, the other parties have this many milliseconds to exit by themselves. */
const GRACE_MILLIS = 2_000;

/**
 * The demo interrupts a party with SIGINT, and kills the party if it is still running after this many
 * milliseconds. The time must be short, because `main.ts` ends the `demo` process itself soon after Ctrl-C.
 */
const STOP_MILLIS = 400;

export async function demo(
  options: CeremonyOptions,
  configNamed: boolean,
  { signal }: CommandContext,
): Promise<void> {
  if (options.self !== undefined)
    throw new MpcError('USAGE', 'demo runs all parties, not --self alone', {
      hint: `leave --self out, or run one party: ecdsa-mpc --self ${options.self}`,
    });
  const config =
    configNamed || existsSync(options.config) ? options.config : await exampleInstead(options.config);
  const cluster = await loadChecked(config, options, signal);
  signal.throwIfAborted();
  const names = participantsOf(cluster);
  const display = createDisplay(names, options);
  const processes = names.map((name) => new PartyProcess(name, options, cluster, display));
  const done = await finish(processes, signal).finally(() => display.end());
  if (!options.json) for (const line of summary(done)) printLine(line);
}

/**
 * Creates a temporary example cluster, and returns the path of its cluster file. `missing` is the path of the
 * cluster file that was not found.
 */
async function exampleInstead(missing: string): Promise<string> {
  printToStandardError(
    'info',
    `ecdsa-mpc: this folder has no ${missing}: four example parties run, with temporary certificates`,
  );
  return temporaryExample();
}

/** Loads the cluster file `config`, and checks for problems that would make every party fail. */
async function loadChecked(
  config: string,
  options: CeremonyOptions,
  signal: AbortSignal,
): Promise<ClusterConfig> {
  const cluster = loadCeremonyCluster(config, options);
  resolveQuorum(partiesOf(cluster), cluster.policy, options.quorum, options.receiver);
  await certifyExample(cluster, signal);
  for (const name of participantsOf(cluster)) loadIdentity(cluster, name);
  return cluster;
}

/**
 * Waits until all party processes have exited. If the user has interrupted the demo, throws the signal's
 * abort reason. If parties have failed, throws the error of the party that most likely caused the failures.
 */
async function finish(processes: readonly PartyProcess[], signal: AbortSignal): Promise<DoneEvent[]> {
  const stopAll = () => {
    for (const member of processes) member.stop();
  };
  signal.addEventListener('abort', stopAll);
  let grace: NodeJS.Timeout | undefined;
  await Promise.all(
    processes.map(async (member) => {
      await member.ended;
      if (member.done === undefined) grace ??= setTimeout(stopAll, GRACE_MILLIS);
    }),
  );
  clearTimeout(grace);
  signal.removeEventListener('abort', stopAll);
  if (signal.aborted) throw signal.reason;
  const cause = causeOf(processes.flatMap(({ failure }) => failure ?? []));
  if (cause !== undefined) throw new MpcError(cause.code, `${cause.party}: ${cause.message}`, cause);
  return processes.map(({ done }) => done!);
}

export interface PartyFailure {
  readonly party: PartyName;
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint?: string | undefined;
  readonly culprits: readonly PartyName[];
  /** The time at which the failure became known, by `performance.now()`. */
  readonly at: number;
  /** Whether the demo had already interrupted this party, for example because another party had failed. */
  readonly stopped: boolean;
}

/**
 * Error codes that can be a mere consequence of another party's failure. The later a code is in this list,
 * the more likely it is such a consequence.
 */
const CONSEQUENCE_CODES: readonly ErrorCode[] = [
  'INTERRUPTED',
  'UNREACHABLE',
  'TIMEOUT',
  'PEER_ABORTED',
  'PEER_LEFT',
];

/**
 * Returns the failure that most likely caused the others. If several are equally likely, returns the
 * earliest.
 */
export function causeOf(failures: readonly PartyFailure[]): PartyFailure | undefined {
  // The failure with the lowest rank is the most likely cause. A party that the demo has stopped ranks last.
  // A party that names itself as a culprit ranks first (-1), and so does an error code that is not in
  // `CONSEQUENCE_CODES`.
  const rank = ({ party, code, culprits, stopped }: PartyFailure) =>
    stopped ? CONSEQUENCE_CODES.length : culprits.includes(party) ? -1 : CONSEQUENCE_CODES.indexOf(code);
  return [...failures].sort((a, b) => rank(a) - rank(b) || a.at - b.at)[0];
}

/** The process of one party, and its result so far. */
class PartyProcess {
  /** Resolves when the process has exited and all of its output has been read. */
  readonly ended: Promise<void>;
  done: DoneEvent | undefined;
  failure: PartyFailure | undefined;
  #stopped = false;
  #lastStderrLine = '';
  readonly #child: ChildProcess;

  constructor(
    readonly name: PartyName,
    options: CeremonyOptions,
    cluster: ClusterConfig,
    private readonly display: DemoDisplay,
  ) {
    const main = fileURLToPath(new URL('../main.js', import.meta.url));
    // The IPC channel closes when the demo process exits, even if it is killed. That is how the child notices
    // the exit.
    this.#child = spawn(process.execPath, [main, ...partyArguments(name, options, cluster)], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#read(this.#child.stdout!, (line) => this.#onStdoutLine(line));
    this.#read(this.#child.stderr!, (line) => this.#onStderrLine(line, isForDevelopers(options.logLevel)));
    this.ended = new Promise((resolve) => {
      this.#child.once('error', (error) => this.#fail('FILE', `cannot be started: ${error.message}`));
      this.#child.once('close', (status, signal) => {
        this.#close(status, signal);
        resolve();
      });
    });
  }

  /** Interrupts the party's process, and kills it if it does not exit in time. */
  stop(): void {
    if (this.#stopped || this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#stopped = true;
    this.#child.kill('SIGINT');
    const kill = setTimeout(() => this.#child.kill('SIGKILL'), STOP_MILLIS);
    this.#child.once('exit', () => clearTimeout(kill));
  }

  #read(stream: Readable, onLine: (line: string) => void): void {
    createInterface({ input: stream, crlfDelay: Number.POSITIVE_INFINITY }).on('line', onLine);
  }

  /** Handles a line of standard output, which is a JSON event. */
  #onStdoutLine(line: string): void {
    const event: PartyEvent | DoneEvent = JSON.parse(line);
    if (event.event === 'done') this.done = event;
    if (event.event === 'error') this.failure = { ...event, at: performance.now(), stopped: this.#stopped };
    this.display.show(this.name, event, line);
  }

  /**
   * Handles a line of standard error, which is either a log line or part of an error message. Error messages
   * are shown only if `debug` is set, because the party also reports its error as an event on standard
   * output.
   */
  #onStderrLine(line: string, debug: boolean): void {
    if (line.startsWith('{') || debug) this.display.log(line);
    else this.#lastStderrLine = line;
  }

  #close(status: number | null, signal: NodeJS.Signals | null): void {
    // A party that is interrupted early may exit without printing an event.
    if (this.#stopped || status === exitStatus('INTERRUPTED')) this.#fail('INTERRUPTED', 'interrupted');
    else if (signal !== null) this.#fail('PEER_LEFT', `was killed by ${signal}`);
    else if (status !== 0) this.#fail('BUG', `ended with status ${status}: ${this.#lastStderrLine}`);
    else if (this.done === undefined) this.#fail('BUG', 'ended without a result');
    if (this.failure !== undefined) this.done = undefined;
  }

  /** Records a failure that the party has not reported itself. */
  #fail(code: ErrorCode, message: string): void {
    if (this.failure !== undefined) return;
    const { name: party } = this;
    const hint = `run this party by itself to see more: ecdsa-mpc --self ${party} --log-level debug`;
    const at = performance.now();
    this.failure = { party, code, message, hint, culprits: [party], at, stopped: this.#stopped };
    this.display.fail(party, message);
  }
}

function partyArguments(name: PartyName, options: CeremonyOptions, cluster: ClusterConfig): string[] {
  const { message, multiplication, policy, quorum, receiver, backupKey, timeout, connectTimeout } = options;
  // Divide the cores among the parties. More threads than cores would not finish sooner, and each thread has
  // to load and compile the code.
  const threads =
    options.threads ?? Math.max(1, Math.floor(availableParallelism() / participantsOf(cluster).length));
  return [
    ...[`--self=${name}`, '--json', `--config=${cluster.path}`, `--log-level=${options.logLevel}`],
    `--message=${message}`,
    `--threads=${threads}`,
    ...(multiplication === undefined ? [] : [`--multiplication=${multiplication}`]),
    ...(options.arithmetic === undefined ? [] : [`--arithmetic=${options.arithmetic}`]),
    ...(options.settings === undefined ? [] : [`--settings=${options.settings}`]),
    ...(timeout === undefined ? [] : [`--timeout=${timeout}ms`]),
    ...(connectTimeout === undefined ? [] : [`--connect-timeout=${connectTimeout}ms`]),
    ...(policy === undefined ? [] : [`--policy=${policy}`]),
    ...(quorum === undefined ? [] : [`--quorum=${quorum.join(',')}`]),
    ...(receiver === undefined ? [] : [`--receiver=${receiver}`]),
    ...(backupKey === undefined ? [] : [`--backup-key=${backupKey}`]),
  ];
}
