/**
 * Runs one-shot commands at several parties, kills some of them at random moments, and inspects their state
 * folders.
 */
import assert from 'node:assert/strict';
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PartyName } from '#src/core/errors.js';
import { isStateFolder, type StoredKey } from '#src/signer/storage/keystore/keystore.js';
import { declineBackups } from '../backups/settings.js';
import { copyFolder } from '../storage/copy-folder.js';
import { contents, openKeystore, PASSPHRASE } from '../storage/stored-keys.js';
import { type Chance, either, TORTURE } from '../torture.js';
import { type CommandOptions, type Ended, type Running, startCommand } from './command.js';
import { KILLED_AT, type Moment } from './killed-at-call.js';
import { runReused } from './reused-processes.js';

const KILLED_AT_CALL = new URL('./killed-at-call.js', import.meta.url).href;

/**
 * The moment at which a process is killed: either at the n-th call that changes its state folder, or some
 * time after its start.
 */
type Kill = { readonly call: number; readonly moment: Moment } | { readonly millis: number };

/** For each command, the approximate maximum number of calls with which it changes the state folder. */
const CALLS: Readonly<Record<string, number>> = {
  ...{ keygen: 55, sign: 40, refresh: 60 },
  ...{ 'backup create': 16, 'backup recover': 32 },
};

const nameOf = ([command, second]: readonly string[]): string =>
  command === 'backup' ? `${command} ${second}` : command!;

/**
 * The exit statuses that are acceptable when a party is killed: success, peer unavailable, interrupted by the
 * user, and killed.
 */
const FAIR_ENDS = [0, 3, 130, null];

/**
 * The choices for how long the other parties keep running after one has been killed. The longest, which only
 * a torture run uses, is enough for them to exit by themselves.
 */
const MILLIS = [0, 0, 0, 100, 100, 100, 500, 500, 500, 1_000, 2_000, ...either([], [25_000])];
/** How long a restarted party may take to connect to the others. */
const MEETING_MILLIS = 15_000;

/** A command that must eventually succeed, whichever parties are killed in the earlier tries. */
export interface Aim {
  /** Returns the arguments for all parties. It is called again for each try. */
  readonly args: () => readonly string[];
  /** Returns extra arguments for one party. */
  readonly own?: (self: PartyName) => readonly string[];
  /** Inspects the state folders after each try with kills. */
  readonly inspect: () => Promise<void>;
  /** Whether a party has nothing more to do. By default this is true if its command has succeeded. */
  readonly isDone?: (ended: Ended) => boolean;
}

const isWell = ({ status }: Ended): boolean => status === 0;
const noMore = (): readonly string[] => [];

interface Process extends Running {
  readonly self: PartyName;
}

/**
 * The running processes, which are killed after the last test. If a failed test left a party running, it
 * would run until its timeout.
 */
const running = new Set<Process>();
after(() => {
  for (const { child } of running) child.kill('SIGKILL');
});

interface Trial {
  readonly victims: ReadonlyMap<PartyName, Kill>;
  readonly own: (self: PartyName) => readonly string[];
}

const allEnded = (processes: readonly Process[]): Promise<Ended[]> =>
  Promise.all(processes.map(({ ended }) => ended));
const wasKilled = ({ child }: Process): boolean => child.signalCode === 'SIGKILL';
const isRunning = ({ child }: Process): boolean => child.exitCode === null && child.signalCode === null;

/** Resolves when one of the processes has failed or been killed, or when all have exited. */
async function failureAmong(processes: readonly Process[]): Promise<void> {
  const failures = processes.map(
    ({ ended }) => new Promise<void>((resolve) => void ended.then(({ status }) => status !== 0 && resolve())),
  );
  await Promise.race([allEnded(processes), ...failures]);
}

/** Waits for `event`, but at most for `millis` milliseconds. */
async function within(millis: number, event: Promise<unknown>): Promise<void> {
  const time = new AbortController();
  const passed = sleep(millis, undefined, { signal: time.signal }).catch(() => {});
  await Promise.race([passed, event]);
  time.abort();
}

const argsOf = (self: PartyName, args: readonly string[]): string[] => [
  ...args,
  `--self=${self}`,
  // A party may have no state folder that could hold the settings.
  '--settings=settings.json',
  '--json',
  '--timeout=5m',
  '--connect-timeout=2m',
];

const describeKill = (kill: Kill | undefined): string => (kill ? ` (${Object.values(kill).join(' ')})` : '');

export class KilledParties {
  readonly #cwd: string;
  readonly #chance: Chance;
  /** How long each command takes if no party is killed, in milliseconds. */
  readonly #millis = new Map<string, number>();
  #copies = 0;
  /** The number of processes killed so far. */
  kills = 0;
  /** One line for each run: the command, which parties were killed at what moment, and the exit statuses. */
  readonly history: string[] = [];

  constructor(cwd: string, chance: Chance) {
    this.#cwd = cwd;
    this.#chance = chance;
    writeFileSync(join(cwd, 'passphrase'), `${PASSPHRASE}\n`, { mode: 0o600 });
    declineBackups(join(cwd, 'settings.json'));
  }

  stateOf(self: PartyName): string {
    return join(this.#cwd, 'state', self);
  }

  /**
   * Deletes a party's state folder. In most cases it then creates an empty keystore with a cheap key
   * derivation. Otherwise it leaves no folder, so that the next command must create one.
   */
  async renewState(self: PartyName): Promise<void> {
    rmSync(this.stateOf(self), { recursive: true, force: true });
    if (this.#chance.between(0, 4) > 0)
      (await openKeystore(this.stateOf(self), { party: self }))[Symbol.dispose]();
  }

  /**
   * Returns the keys in a state folder. It reads a copy, because opening a keystore cleans up after a crash,
   * and that cleanup must be left to the next command.
   */
  async keysOf(self: PartyName): Promise<readonly StoredKey[]> {
    if (!isStateFolder(this.stateOf(self))) return [];
    const copy = join(this.#cwd, `copy-${this.#copies++}`);
    copyFolder(this.stateOf(self), copy);
    using keystore = await openKeystore(copy, { party: self, create: false });
    assert.deepEqual(keystore.faults, []);
    // Reads every share, and checks it against its public share.
    contents(keystore);
    const keys = keystore.keys();
    rmSync(copy, { recursive: true });
    return keys;
  }

  /**
   * Throws if a state folder is locked, or contains any file other than those of its keys and the keystore's
   * own files, such as the audit log.
   */
  async assertTidy(self: PartyName): Promise<void> {
    const folder = this.stateOf(self);
    const names = readdirSync(folder);
    const locks = names.filter((name) => name.startsWith('lock.'));
    assert.deepEqual(
      locks.map((name) => statSync(join(folder, name)).size),
      [0],
      names.join(' '),
    );
    const needed = (await this.keysOf(self)).reduce(
      (sum, { sharings }) => sum + 1 + sharings.reduce((files, { setups }) => files + 1 + setups.length, 0),
      0,
    );
    const found = names.filter(
      (name) =>
        !['keystore.json', 'audit.log', 'last-write', 'losses'].includes(name) && !locks.includes(name),
    );
    assert.equal(found.length, needed, names.join(' '));
  }

  /**
   * Runs a command at `parties` one or more times while killing some of them. Then runs it once more without
   * kills, and asserts that it succeeds.
   */
  async insist(parties: readonly PartyName[], aim: Aim): Promise<Ended[]> {
    const { args, own = noMore, inspect, isDone = isWell } = aim;
    for (let tries = this.#tries(parties); tries > 0; tries--) {
      const now = args();
      const victims = this.#victims(parties, nameOf(now));
      const ended = await this.#run(parties, now, { victims, own });
      for (const each of ended) assert.ok(FAIR_ENDS.includes(each.status) || isDone(each), each.stderr);
      this.kills += parties.filter((self, at) => victims.has(self) && ended[at]!.status === null).length;
      await inspect();
    }
    const now = args();
    const start = performance.now();
    const ended = await this.#runWithoutKills(parties, now, own);
    // The short form reuses processes, so its times say nothing about a new process.
    if (TORTURE) this.#millis.set(nameOf(now), performance.now() - start);
    for (const [at, each] of ended.entries())
      assert.ok(isDone(each), `${parties[at]}: ${now.join(' ')}: ${each.stderr}`);
    return ended;
  }

  /** Runs a command at all of `parties` together, and asserts that it succeeds. */
  async together(parties: readonly PartyName[], ...args: readonly string[]): Promise<Ended[]> {
    const ended = await this.#runWithoutKills(parties, args);
    for (const { status, stderr } of ended) assert.equal(status, 0, stderr);
    return ended;
  }

  /**
   * Returns the number of tries with kills. A command that one party runs alone is cheap, so it gets more
   * tries.
   */
  #tries(parties: readonly PartyName[]): number {
    if (!TORTURE) return 1;
    return parties.length === 1 ? this.#chance.between(4, 12) : this.#chance.between(1, 6);
  }

  /** Chooses the parties to kill, and the moment for each. */
  #victims(parties: readonly PartyName[], command: string): ReadonlyMap<PartyName, Kill> {
    const chance = this.#chance;
    const victims = chance.shuffle(parties).slice(0, chance.between(1, parties.length + 1));
    return new Map(victims.map((self) => [self, this.#kill(command)]));
  }

  #kill(command: string): Kill {
    const chance = this.#chance;
    if (chance.between(0, 3) === 0) return { millis: chance.between(0, this.#millis.get(command) ?? 3_000) };
    const moment = chance.pick<Moment>(['before', 'writing', 'after']);
    return { call: chance.between(0, CALLS[command]!), moment };
  }

  /**
   * Runs a command at `parties`. Once one of them has failed or been killed, the others are stopped after a
   * random delay.
   */
  async #run(
    parties: readonly PartyName[],
    args: readonly string[],
    { victims, own }: Trial,
  ): Promise<Ended[]> {
    const launch = (self: PartyName, kill?: Kill) => this.#start(self, [...args, ...own(self)], kill);
    const processes = parties.map((self) => launch(self, victims.get(self)));
    const all = allEnded(processes);
    await failureAmong(processes);
    const isRestarted = processes.some(isRunning) && this.#chance.between(0, 5) === 0;
    const again = isRestarted ? processes.filter(wasKilled).map(({ self }) => launch(self)) : [];
    // There are three possible outcomes: the restarted parties connect to the others, the others notice the
    // restart and fail, or the others have already succeeded.
    if (again.length > 0)
      await within(MEETING_MILLIS, failureAmong([...processes.filter(isRunning), ...again]));
    const millis = this.#chance.pick(MILLIS);
    await within(millis, allEnded([...processes, ...again]));
    for (const { self, child } of processes) child.kill(victims.has(self) ? 'SIGKILL' : 'SIGINT');
    for (const { child, ended } of again) {
      child.kill('SIGINT');
      const { status, stderr } = await ended;
      assert.ok(FAIR_ENDS.includes(status), stderr);
    }
    const ended = await all;
    const ends = processes.map(
      ({ self }, at) => `${self}${describeKill(victims.get(self))} ${ended[at]!.status}`,
    );
    const more = again.length > 0 ? `, ${again.map(({ self }) => self).join()} started again` : '';
    this.history.push(`${args.join(' ')}: ${ends.join(', ')}${more}, within ${millis} ms`);
    return ended;
  }

  async #runWithoutKills(
    parties: readonly PartyName[],
    args: readonly string[],
    own: Trial['own'] = noMore,
  ): Promise<Ended[]> {
    const ended = await Promise.all(
      parties.map((self) => {
        const all = [...args, ...own(self)];
        return runReused(argsOf(self, all), this.#options()) ?? this.#start(self, all).ended;
      }),
    );
    const ends = parties.map((self, at) => `${self} ${ended[at]!.status}`);
    this.history.push(`${args.join(' ')}: ${ends.join(', ')}`);
    return ended;
  }

  #options(kill?: Kill): CommandOptions {
    const env: NodeJS.ProcessEnv = {
      ...process.env,
      ECDSA_MPC_PASSPHRASE_FILE: join(this.#cwd, 'passphrase'),
      ...(kill &&
        'call' in kill && {
          NODE_OPTIONS: `--import=${KILLED_AT_CALL}`,
          [KILLED_AT]: `${kill.call} ${kill.moment}`,
        }),
    };
    return { cwd: this.#cwd, env, storedPrimes: true };
  }

  #start(self: PartyName, args: readonly string[], kill?: Kill): Process {
    const started = { self, ...startCommand(argsOf(self, args), this.#options(kill)) };
    running.add(started);
    const timer =
      kill && 'millis' in kill ? setTimeout(() => started.child.kill('SIGKILL'), kill.millis) : undefined;
    void started.ended.finally(() => {
      running.delete(started);
      clearTimeout(timer);
    });
    return started;
  }
}
