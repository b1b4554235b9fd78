/**
 * Daemons as their users run them: a process of each party over TLS, reached through their control sockets.
 */

import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { CONTROL_SOCKET, SETTINGS_FILE } from '#src/config/settings.js';
import type { PartyName } from '#src/core/errors.js';
import { runCommand } from '#src/endpoints/control/client.js';
import { requestOperation } from '#src/endpoints/control/operations.js';
import type { ErrorEvent, EventSink } from '#src/party/events.js';
import type { OperationName, ParamsOf } from '#src/party/operations/table.js';
import type {
  CommandName,
  CommandParams,
  CommandResult,
  OperationResult,
  RequestDescription,
  Status,
} from '#src/service/schemas.js';
import { AUDIT_FILE } from '#src/storage/audit/log.js';
import type { AuditRecord } from '#src/storage/audit/record.js';
import { type AuditVerification, verifyLogs } from '#src/storage/audit/verify.js';
import { eventsIn, type PrintedResult } from '../processes/cluster-folder.js';
import { type CommandOptions, type Ended, type Running, startCommand } from '../processes/command.js';
import { runReused } from '../processes/reused-processes.js';
import { isSigned } from '../protocol/signatures.js';
import { openKeystore, PASSPHRASE } from '../storage/stored-keys.js';
import { until } from '../until.js';

/** Daemons that a failed test has left running would go on for ever. */
const started = new Set<Running>();
after(() => {
  for (const { child } of started) child.kill('SIGKILL');
});

/** Parties of one cluster folder, each with a state folder, whose daemons come and go. */
export class DaemonProcesses {
  readonly cwd: string;
  readonly parties: readonly PartyName[];
  readonly #daemons = new Map<PartyName, Running>();
  readonly #launchers = new Map<PartyName, string>();

  private constructor(cwd: string, parties: readonly PartyName[]) {
    this.cwd = cwd;
    this.parties = parties;
  }

  /** Makes state folders with these settings, whose keys take little time to make of the passphrase. */
  static async prepare(
    cwd: string,
    parties: readonly PartyName[],
    settings: (self: PartyName) => object,
  ): Promise<DaemonProcesses> {
    const daemons = new DaemonProcesses(cwd, parties);
    writeFileSync(join(cwd, 'passphrase'), `${PASSPHRASE}\n`, { mode: 0o600 });
    for (const self of parties) {
      (await openKeystore(daemons.stateOf(self), { party: self }))[Symbol.dispose]();
      daemons.configure(self, settings(self));
    }
    return daemons;
  }

  stateOf(self: PartyName): string {
    return join(this.cwd, 'state', self);
  }

  socketOf(self: PartyName): string {
    return join(this.stateOf(self), CONTROL_SOCKET);
  }

  /** Settings for the next start of the daemon of `self`. */
  configure(self: PartyName, settings: object): void {
    writeFileSync(join(this.stateOf(self), SETTINGS_FILE), JSON.stringify(settings), { mode: 0o600 });
  }

  /** Has `self` run another build from now on: the one that this launcher starts. */
  install(self: PartyName, launcher: string): void {
    this.#launchers.set(self, launcher);
  }

  /** Starts any command of `self`, which goes through its daemon if that is up. */
  command(self: PartyName, ...args: readonly string[]): Running {
    const running = startCommand([`--self=${self}`, ...args], this.#optionsOf(self));
    started.add(running);
    void running.ended.finally(() => started.delete(running));
    return running;
  }

  /** Runs a command of `self` to its end. */
  run(self: PartyName, ...args: readonly string[]): Promise<Ended> {
    return runReused([`--self=${self}`, ...args], this.#optionsOf(self)) ?? this.command(self, ...args).ended;
  }

  #optionsOf(self: PartyName): CommandOptions {
    const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(this.cwd, 'passphrase') };
    return { cwd: this.cwd, env, storedPrimes: true, launcher: this.#launchers.get(self) };
  }

  /** Starts the daemon of `self`; resolves when it serves. */
  async start(self: PartyName, ...args: readonly string[]): Promise<void> {
    assert.ok(!this.#daemons.has(self), `the daemon of ${self} runs already`);
    const running = this.command(self, 'serve', '--json', '--timeout=5m', ...args);
    this.#daemons.set(self, running);
    void running.ended.finally(() => {
      if (this.#daemons.get(self) === running) this.#daemons.delete(self);
    });
    await running.prints(/"event":"serving"/);
  }

  /** Starts those that do not run, with further arguments of each, and waits until all are linked. */
  async startAll(more: (self: PartyName) => readonly string[] = () => []): Promise<void> {
    const missing = this.parties.filter((self) => !this.#daemons.has(self));
    await Promise.all(missing.map((self) => this.start(self, ...more(self))));
    await this.linked();
  }

  /** The process of a daemon that runs. */
  at(self: PartyName): Running {
    const running = this.#daemons.get(self);
    assert.ok(running, `no daemon of ${self} runs`);
    return running;
  }

  /** Ends the daemon of `self` at once, as the loss of its machine would. */
  async kill(self: PartyName): Promise<void> {
    const { child, ended } = this.at(self);
    child.kill('SIGKILL');
    await ended;
  }

  /** Ends the daemon of `self` well; how it ended. */
  async stop(self: PartyName): Promise<Ended> {
    const { child, ended } = this.at(self);
    child.kill('SIGTERM');
    return await ended;
  }

  async stopAll(): Promise<Ended[]> {
    return await Promise.all([...this.#daemons.keys()].map((self) => this.stop(self)));
  }

  /** Has the daemon of `self` carry out a command. Throws the error that it answers with. */
  order<N extends CommandName>(
    self: PartyName,
    name: N,
    params: CommandParams<N>,
  ): Promise<CommandResult<N>> {
    return runCommand({ socket: this.socketOf(self) }, name, params);
  }

  /** The same for an operation, of whose progress `emit` hears. */
  request<N extends OperationName>(
    self: PartyName,
    name: N,
    params: ParamsOf<N>,
    emit?: EventSink,
  ): Promise<OperationResult> {
    return requestOperation({ socket: this.socketOf(self), emit }, name, params);
  }

  status(self: PartyName): Promise<Status> {
    return this.order(self, 'status', {});
  }

  /** What has not ended at `self`. */
  async requests(self: PartyName): Promise<readonly RequestDescription[]> {
    return (await this.order(self, 'requests', {})).requests;
  }

  /** Waits until `self` has a link to each daemon that runs; by default, until all have. */
  async linked(...some: readonly PartyName[]): Promise<void> {
    for (const self of some.length > 0 ? some : this.#daemons.keys())
      await until(async () => {
        const { links } = await this.status(self);
        return links.every((link) => link.up || !this.#daemons.has(link.peer));
      }, `${self} is linked to all daemons`);
  }

  /** Waits for a request that needs the decision of `self`. */
  waiting(self: PartyName): Promise<RequestDescription> {
    return until(
      async () => (await this.requests(self)).find(({ state, from }) => state === 'waiting' && from !== self),
      `a request waits for the decision of ${self}`,
    );
  }

  /** Has all of `parties` approve what waits there. */
  async approve(parties: readonly PartyName[]): Promise<void> {
    for (const self of parties) {
      const { id } = await this.waiting(self);
      await this.order(self, 'approve', { id });
    }
  }

  /** Waits until nothing is under way at any daemon that runs. */
  async atRest(): Promise<void> {
    for (const self of this.#daemons.keys())
      await until(async () => (await this.requests(self)).length === 0, `all requests at ${self} have ended`);
  }

  /** The records of the audit log of `self`. */
  records(self: PartyName): AuditRecord[] {
    return readFileSync(this.#logOf(self), 'utf8')
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line));
  }

  /** What the audit logs of all parties say together. */
  verifyLogs(): Promise<AuditVerification> {
    return verifyLogs(this.parties.map((self) => this.#logOf(self)).filter(existsSync));
  }

  #logOf(self: PartyName): string {
    return join(this.stateOf(self), AUDIT_FILE);
  }
}

/** The result of a process with `--json`, which must have ended well. */
export function resultIn({ status, stdout, stderr }: Ended): PrintedResult {
  assert.equal(status, 0, stderr);
  const last = eventsIn(stdout).at(-1);
  assert.ok(last?.event === 'result', stdout);
  return last;
}

/** The error that a process with `--json` must have ended with. */
export function errorIn({ stdout, stderr }: Ended): ErrorEvent {
  const last = eventsIn(stdout).at(-1);
  assert.ok(last?.event === 'error', stdout + stderr);
  return last;
}

/** Checks by OpenSSL that the result of a daemon or a command holds a signature of `message`, in DER. */
export function assertSigned(result: OperationResult | PrintedResult, message: string): void {
  const [signature] = result.signatures ?? [];
  const der = signature && ('der' in signature ? signature.der : signature.signature);
  assert.ok(der !== undefined && isSigned(result as PrintedResult, message, der), message);
}
