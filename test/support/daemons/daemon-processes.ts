/**
 * Runs daemons as users do: each party is a separate process, and the parties connect over TLS. Tests call
 * the daemons through their control sockets.
 */

import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { runCommand } from '#src/apps/endpoints/control/client.js';
import { requestOperation } from '#src/apps/endpoints/control/operations.js';
import type { PartyName } from '#src/core/errors.js';
import type {
  CommandName,
  CommandParams,
  CommandResult,
  OperationResult,
  RequestDescription,
  Status,
} from '#src/signer/api/schemas.js';
import { CONTROL_SOCKET, SETTINGS_FILE } from '#src/signer/config/settings.js';
import type { ErrorEvent, EventSink } from '#src/signer/party/events.js';
import type { OperationName, ParamsOf } from '#src/signer/party/operations/table.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { type AuditVerification, verifyLogs } from '#src/signer/storage/audit/verify.js';
import { NO_BACKUP } from '../backups/settings.js';
import { eventsIn, type PrintedResult } from '../processes/cluster-folder.js';
import { type CommandOptions, type Ended, type Running, startCommand } from '../processes/command.js';
import { runReused } from '../processes/reused-processes.js';
import { isSigned } from '../protocol/signatures.js';
import { openKeystore, PASSPHRASE } from '../storage/stored-keys.js';
import { until } from '../until.js';

/**
 * The running processes. They are killed after the last test, because a failed test can leave daemons
 * running.
 */
const started = new Set<Running>();
after(() => {
  for (const { child } of started) child.kill('SIGKILL');
});

/**
 * The parties of one cluster folder. Each has a state folder, and a daemon that the test can start and stop.
 */
export class DaemonProcesses {
  readonly cwd: string;
  readonly parties: readonly PartyName[];
  readonly #daemons = new Map<PartyName, Running>();
  readonly #launchers = new Map<PartyName, string | undefined>();

  private constructor(cwd: string, parties: readonly PartyName[]) {
    this.cwd = cwd;
    this.parties = parties;
  }

  /**
   * Creates a state folder with these settings for each party. The keystores use a cheap key derivation from
   * the passphrase, to keep the tests fast.
   */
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

  /**
   * Writes the settings that the daemon of `self` reads at its next start. By default it wants no backup.
   * `backup: undefined` leaves that setting out, as a release before 0.8.0 needs it.
   */
  configure(self: PartyName, settings: object): void {
    writeFileSync(join(this.stateOf(self), SETTINGS_FILE), JSON.stringify({ ...NO_BACKUP, ...settings }), {
      mode: 0o600,
    });
  }

  /** Makes all later processes of `self` use another build, which `launcher` starts, or this one again. */
  install(self: PartyName, launcher: string | undefined): void {
    this.#launchers.set(self, launcher);
  }

  /** Starts a command as `self`. The command goes through the party's daemon if that daemon is running. */
  command(self: PartyName, ...args: readonly string[]): Running {
    const running = startCommand([`--self=${self}`, ...args], this.#optionsOf(self));
    started.add(running);
    void running.ended.finally(() => started.delete(running));
    return running;
  }

  /** Runs a command as `self`, and waits until it exits. */
  run(self: PartyName, ...args: readonly string[]): Promise<Ended> {
    return runReused([`--self=${self}`, ...args], this.#optionsOf(self)) ?? this.command(self, ...args).ended;
  }

  #optionsOf(self: PartyName): CommandOptions {
    const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(this.cwd, 'passphrase') };
    return { cwd: this.cwd, env, storedPrimes: true, launcher: this.#launchers.get(self) };
  }

  /** Starts the daemon of `self`, and waits until it accepts calls. */
  async start(self: PartyName, ...args: readonly string[]): Promise<void> {
    assert.ok(!this.#daemons.has(self), `the daemon of ${self} runs already`);
    const running = this.command(self, 'serve', '--json', '--timeout=5m', ...args);
    this.#daemons.set(self, running);
    void running.ended.finally(() => {
      if (this.#daemons.get(self) === running) this.#daemons.delete(self);
    });
    await running.prints(/"event":"serving"/);
  }

  /**
   * Starts all daemons that are not running, and waits until they are connected to each other. `more` returns
   * extra arguments for each daemon.
   */
  async startAll(more: (self: PartyName) => readonly string[] = () => []): Promise<void> {
    const missing = this.parties.filter((self) => !this.#daemons.has(self));
    await Promise.all(missing.map((self) => this.start(self, ...more(self))));
    await this.linked();
  }

  /** Returns the process of a running daemon. */
  at(self: PartyName): Running {
    const running = this.#daemons.get(self);
    assert.ok(running, `no daemon of ${self} runs`);
    return running;
  }

  /** Kills the daemon of `self` without warning, as if its machine had failed. */
  async kill(self: PartyName): Promise<void> {
    const { child, ended } = this.at(self);
    child.kill('SIGKILL');
    await ended;
  }

  /** Stops the daemon of `self` gracefully, and returns its exit status and output. */
  async stop(self: PartyName): Promise<Ended> {
    const { child, ended } = this.at(self);
    child.kill('SIGTERM');
    return await ended;
  }

  async stopAll(): Promise<Ended[]> {
    return await Promise.all([...this.#daemons.keys()].map((self) => this.stop(self)));
  }

  /** Runs a command through the control socket of `self`. Throws if the daemon answers with an error. */
  call<N extends CommandName>(self: PartyName, name: N, params: CommandParams<N>): Promise<CommandResult<N>> {
    return runCommand({ socket: this.socketOf(self) }, name, params);
  }

  /** Requests an operation through the control socket of `self`. `emit` receives the progress events. */
  request<N extends OperationName>(
    self: PartyName,
    name: N,
    params: ParamsOf<N>,
    emit?: EventSink,
  ): Promise<OperationResult> {
    return requestOperation({ socket: this.socketOf(self), emit }, name, params);
  }

  status(self: PartyName): Promise<Status> {
    return this.call(self, 'status', {});
  }

  /** Returns the open requests at `self`. */
  async requests(self: PartyName): Promise<readonly RequestDescription[]> {
    return (await this.call(self, 'requests', {})).requests;
  }

  /**
   * Waits until each of the given parties is connected to all running daemons. By default, waits for all
   * running parties.
   */
  async linked(...some: readonly PartyName[]): Promise<void> {
    for (const self of some.length > 0 ? some : this.#daemons.keys())
      await until(async () => {
        const { links } = await this.status(self);
        return links.every((link) => link.up || !this.#daemons.has(link.peer));
      }, `${self} is linked to all daemons`);
  }

  /** Waits until a peer's request needs a decision at `self`, and returns that request. */
  waiting(self: PartyName): Promise<RequestDescription> {
    return until(
      async () => (await this.requests(self)).find(({ state, from }) => state === 'waiting' && from !== self),
      `a request waits for the decision of ${self}`,
    );
  }

  /** Approves the waiting request at each of `parties`. */
  async approve(parties: readonly PartyName[]): Promise<void> {
    for (const self of parties) {
      const { id } = await this.waiting(self);
      await this.call(self, 'approve', { id });
    }
  }

  /** Waits until no running daemon has an open request. */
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

  /** Verifies the audit logs of all parties together. */
  verifyLogs(): Promise<AuditVerification> {
    return verifyLogs(this.parties.map((self) => this.#logOf(self)).filter(existsSync));
  }

  #logOf(self: PartyName): string {
    return join(this.stateOf(self), AUDIT_FILE);
  }
}

/** Returns the result that a process with `--json` has printed. Asserts that the process has succeeded. */
export function resultIn({ status, stdout, stderr }: Ended): PrintedResult {
  assert.equal(status, 0, stderr);
  const last = eventsIn(stdout).at(-1);
  assert.ok(last?.event === 'result', stdout);
  return last;
}

/** Returns the error that a process with `--json` has printed. Asserts that this was its last event. */
export function errorIn({ stdout, stderr }: Ended): ErrorEvent {
  const last = eventsIn(stdout).at(-1);
  assert.ok(last?.event === 'error', stdout + stderr);
  return last;
}

/** Uses OpenSSL to check that the result of a daemon or a command contains a DER signature of `message`. */
export function assertSigned(result: OperationResult | PrintedResult, message: string): void {
  const [signature] = result.signatures ?? [];
  const der = signature && ('der' in signature ? signature.der : signature.signature);
  assert.ok(der !== undefined && isSigned(result as PrintedResult, message, der), message);
}
