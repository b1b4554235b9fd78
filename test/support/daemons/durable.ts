/**
 * Two in-memory daemons for tests of durable requests. alice is the initiator, and bob decides when the test
 * tells him to. The test can roll alice's files back.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { AssembledService } from '#src/apps/serve/assemble-service.js';
import { type Clock, systemClock } from '#src/core/clock.js';
import { Condition } from '#src/core/condition.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { Permission } from '#src/signer/api/client-schemas.js';
import type { CommandResult } from '#src/signer/api/schemas.js';
import type { Decision } from '#src/signer/daemon/approvals/approval-request.js';
import type { OperationName } from '#src/signer/party/operations/table.js';
import type { CallParams, Client } from '#src/signer/service/clients/clients.js';
import { ClientSession } from '#src/signer/service/clients/session.js';
import type { SubmittedRequest } from '#src/signer/service/parts.js';
import type { Service } from '#src/signer/service/service.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import {
  type DaemonSettings,
  type Daemons,
  type DaemonsWithKey,
  nobody,
  type TestDaemon,
} from './daemons.js';
import { assembledAt } from './params.js';

export const APPROVED: Decision = { decision: 'approved', by: 'user' };

export const paramsOf = (message: string, more: object = {}): CallParams => ({
  items: [{ message: Buffer.from(message).toString('base64') }],
  ...more,
});

/** How long a client's call waits before the daemon tells the client to ask again later. */
const ANSWER_MILLIS = 10_000;

export class DurablePair {
  /** How far alice's clock is ahead of the system clock, in milliseconds. */
  ahead = 0;
  /** Whether alice tells her clients immediately to ask again later. */
  isImpatient = false;
  #decision: Decision | undefined;
  readonly #decided = new Condition();
  #clients!: AssembledService;
  readonly #clock: Clock = {
    ...systemClock,
    now: () => new Date(Date.now() + this.ahead),
    millis: () => systemClock.millis() + this.ahead,
    after: (millis, act) => systemClock.after(millis === ANSWER_MILLIS && this.isImpatient ? 0 : millis, act),
  };

  private constructor(
    readonly daemons: Daemons,
    /** The id of the cluster's key. */
    readonly key: string,
    private readonly settings: DaemonSettings,
  ) {}

  /** Starts both daemons. `settings` apply to alice. At first, bob lets every request wait. */
  static async of(shared: DaemonsWithKey, settings: DaemonSettings = {}): Promise<DurablePair> {
    const { daemons, sharing } = await shared.make();
    const pair = new DurablePair(daemons, printId(sharing.keyId), settings);
    await pair.startBob();
    await pair.start();
    return pair;
  }

  get alice(): TestDaemon {
    return this.daemons.at('alice');
  }

  get bob(): TestDaemon {
    return this.daemons.at('bob');
  }

  /** The context that client endpoints need, for alice's current daemon. */
  get context(): AssembledService {
    return this.#clients;
  }

  /** Sets bob's decision on all waiting and future requests. With undefined, bob lets requests wait. */
  decide(decision: Decision | undefined): void {
    this.#decision = decision;
    this.#decided.changed();
  }

  async startBob(policy?: string): Promise<void> {
    await this.daemons.start('bob', {
      ...(policy === undefined ? {} : { policy }),
      approval: async (_request, signal) => {
        await this.#decided.until(() => this.#decision !== undefined, signal);
        return this.#decision!;
      },
    });
  }

  async start(more: DaemonSettings = {}): Promise<void> {
    const clock = this.#clock;
    const alice = await this.daemons.start('alice', { resumes: true, ...this.settings, ...more, clock });
    this.#clients = assembledAt(alice);
  }

  /**
   * Waits until alice's files are synced, and kills her daemon. Then calls `meanwhile`, which may change the
   * files, and starts the daemon again.
   */
  async restart(meanwhile: () => void = () => {}, more?: DaemonSettings): Promise<void> {
    await this.alice.context.synced();
    this.daemons.kill('alice');
    meanwhile();
    await this.start(more);
  }

  /** Submits an API call as alice's operator. */
  ask<N extends OperationName = 'sign'>(
    params: object,
    name = 'sign' as N,
    signal?: AbortSignal,
  ): Promise<SubmittedRequest<N>> {
    return this.#clients.service.ask(name, params, { ...nobody(signal), authorise: (whole) => whole });
  }

  /** Submits a detached API call as alice's operator, and returns the request's id. */
  async detach(params: object, name: OperationName = 'sign'): Promise<string> {
    return (await this.ask({ ...params, detach: true }, name)).id;
  }

  run: Service['run'] = (...asked) => this.#clients.service.run(...asked);

  stateOf(id: string, more: object = {}): Promise<CommandResult<'request-state'>> {
    return this.run('request-state', { id, ...more }, nobody());
  }

  /** Waits until a request reaches its final state. */
  endOf(id: string): Promise<CommandResult<'request-state'>> {
    return this.stateOf(id, { wait: 60_000 });
  }

  addClient(name: string, may: readonly Permission[] = ['sign']): Client {
    return this.alice.clients.add({ name, keys: [this.key], may: [...may] });
  }

  sessionOf({ accessKeyId }: Client): ClientSession {
    return new ClientSession(this.#clients, this.alice.clients.withId(accessKeyId)!);
  }

  /** Returns the records in alice's audit log. If `id` is given, returns only those of that request. */
  records(id?: string): AuditRecord[] {
    const records = this.daemons.linesOf('alice').map((line): AuditRecord => JSON.parse(line));
    return records.filter((record) => id === undefined || ('id' in record && record.id === id));
  }

  /** The number of requests in alice's audit log. */
  get made(): number {
    return this.records().filter(({ event }) => event === 'requested').length;
  }

  /**
   * Truncates alice's audit log just before the first record of this event type. Her daemon must not be
   * running.
   */
  cutLog(event: AuditRecord['event']): void {
    const lines = this.daemons.linesOf('alice');
    const at = lines.findIndex((line) => line.includes(`"event":"${event}"`));
    assert.ok(at > 0, `no record ${event}`);
    writeFileSync(join(this.#folder, AUDIT_FILE), `${lines.slice(0, at).join('\n')}\n`);
  }

  /** Takes a snapshot of alice's journal, and returns a function that restores the snapshot. */
  copyJournal(): () => void {
    const paths = (): string[] =>
      readdirSync(this.#folder)
        .filter((name) => name.startsWith('journal-'))
        .map((name) => join(this.#folder, name));
    const files = paths().map((path) => [path, readFileSync(path)] as const);
    return () => {
      for (const path of paths()) rmSync(path);
      for (const [path, bytes] of files) writeFileSync(path, bytes, { mode: 0o600 });
    };
  }

  get #folder(): string {
    return this.daemons.homes.folderOf('alice');
  }
}
