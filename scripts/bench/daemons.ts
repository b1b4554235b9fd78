/**
 * Runs a cluster of daemons on this machine, and generates load through the first daemon's control socket,
 * with one request for each signature. The daemons have the settings that `init` writes, except that they
 * approve automatically or by an approval policy, and want no backup. Linux only, because their CPU time,
 * memory and open files are read from /proc.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type * as Sdk from '#src/apps/sdk/connect.js';
import { randomBytes } from '#src/core/bytes.js';
import type { CurveName } from '#src/mpc/crypto/curve/curve.js';
import type { NodeAddress } from '#src/signer/config/node-list.js';
import { freePorts } from '#src/signer/network/free-ports.js';
import { type Running, start } from '#test/support/processes/command.js';
import type { MultiplicationName } from '#test/support/protocol/protocols.js';
import { clusterFileOf, delayLinks, launcherOf, makeCluster } from './cluster.js';
import { cpuOfMainThread, cpuOfProcess, memoryOfProcess, middle, QUICK, ROOT } from './measure.js';

/** The longest wait for a full pool of presignatures. */
const REFILL_MILLIS = 20_000;

/**
 * The initial period of a steady load that is not measured, because it still uses up the presignature pool.
 */
const LEAD_MILLIS = QUICK ? 200 : 3_000;

/** How long a client waits after a rejected request. */
const REFUSED_MILLIS = 50;

/**
 * The size of a message. It is not 32 bytes, because on secp256k1 the daemons reject a message that could be
 * a hash.
 */
const MESSAGE_BYTES = 48;

export const PASSPHRASE = 'a passphrase for a bench';

export interface Setting {
  readonly signers: number;
  readonly parties: number;
  readonly multiplication: MultiplicationName;
  readonly curve: CurveName;
  /** The size of the presignature pool. If omitted, the daemons use their default. */
  readonly presignatures?: number | undefined;
  /** The round-trip time between any two parties, in milliseconds. By default no delay is added. */
  readonly delay?: number;
  /** The text of an approval policy. Without one, the daemons approve everything. */
  readonly policy?: string;
  /** Whether the first daemon serves HTTPS. */
  readonly https?: boolean;
  /** The Ethereum nodes of all daemons. */
  readonly nodes?: readonly NodeAddress[];
  /** The flags with which Node.js runs the daemons. */
  readonly nodeFlags?: readonly string[];
}

/** The measurements for a series of signatures. */
export interface Load {
  readonly perSecond: number;
  /** The median time from a request to its answer, milliseconds. */
  readonly time: number;
  /** The total CPU time of all daemons for one signature, in milliseconds. */
  readonly cpu: number;
}

export interface SteadyLoad extends Load {
  /** The part of `cpu` that the busiest main thread has used. */
  readonly mainThread: number;
}

/** Times in milliseconds. `cpu` is the total of all daemons. */
export interface Effort {
  readonly time: number;
  readonly cpu: number;
}

export interface HttpsClient {
  readonly url: string;
  readonly secretAccessKey: string;
  readonly ca: string;
  readonly key: Sdk.Key;
}

/** The times at which a request was sent and answered. */
type Span = readonly [began: number, ended: number];

const medianTime = (spans: readonly Span[]): number => middle(spans.map(([began, ended]) => ended - began));

interface Pool {
  readonly ready: number;
  readonly wanted: number;
}

type Answer = Readonly<Record<string, unknown>>;

/**
 * Makes a call on a control socket, and returns the result event. Throws if the daemon answers with an error.
 */
function ask(path: string, params: object): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path }).setEncoding('utf8').on('error', reject);
    let text = '';
    socket.on('data', (part: string) => {
      text += part;
      if (!part.endsWith('\n')) return;
      const events = text.trimEnd().split('\n').slice(-2);
      const [last = {}, end = {}] = events.map((event): Answer => JSON.parse(event));
      const refusal = [last, end].find(({ event }) => event === 'error');
      if (refusal === undefined && end.event !== 'end') return;
      socket.destroy();
      if (refusal === undefined) resolve(last);
      else reject(new Error(`${refusal.code}: ${refusal.message}`));
    });
    socket.on('close', () => reject(new Error('the daemon disconnected')));
    socket.write(`${JSON.stringify(params)}\n`);
  });
}

/** Runs a command of `party`, with these options of Node.js. */
type Run = (party: string, args: readonly string[], nodeOptions?: readonly string[]) => Running;

export class Daemons implements AsyncDisposable {
  readonly #root: string;
  readonly #cwd: string;
  readonly run: Run;
  readonly #daemons: readonly Running[];
  readonly #links: AsyncDisposable;
  /** The id of the key that signs. */
  #key: unknown;
  /** The parties at which the clients request signatures. */
  requesters: readonly string[] = ['alice'];
  /** Returns the next message to sign. */
  message = (): Uint8Array => randomBytes(MESSAGE_BYTES);
  /** Requests one signature. */
  send = (party: string | undefined): Promise<unknown> =>
    this.ask(
      { do: 'sign', key: this.#key, items: [{ message: Buffer.from(this.message()).toString('base64') }] },
      party,
    );
  /** How long a client pauses after each signature, in milliseconds. */
  gap = 0;

  private constructor(
    root: string,
    cwd: string,
    daemons: readonly Running[],
    links: AsyncDisposable,
    run: Run,
  ) {
    this.run = run;
    this.#links = links;
    this.#root = root;
    this.#cwd = cwd;
    this.#daemons = daemons;
  }

  /** Starts the daemons of the version in the folder `root`. They have no key yet. */
  static async start(setting: Setting, root = ROOT): Promise<Daemons> {
    const { signers, parties, multiplication, presignatures, policy, nodes, delay = 0 } = setting;
    const of = ['alice', 'bob', 'charlie', 'dave'].slice(0, parties);
    const cwd = await makeCluster({ multiplication, policy: { threshold: signers, of } }, parties);
    const write = (name: string, text: string) => writeFileSync(join(cwd, name), text, { mode: 0o600 });
    write('passphrase', PASSPHRASE);
    const links = await delayLinks(cwd, delay);
    const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(cwd, 'passphrase') };
    const run: Run = (party, args, nodeOptions = []) =>
      start(
        process.execPath,
        [...nodeOptions, launcherOf(root), '--config', clusterFileOf(party), '--self', party, ...args],
        { cwd, env },
      );
    // Versions before 0.8.0 lack this option, and take shares without it.
    const { stdout: help } = await run('alice', ['init', '--help']).ended;
    const init = help.includes('--no-backup') ? ['init', '--no-backup'] : ['init'];
    await Promise.all(of.map((party) => run(party, init).ended));
    const ports = await freePorts('127.0.0.1', parties + 1);
    for (const [i, party] of of.entries()) {
      const name = join('state', party, 'settings.json');
      const settings = JSON.parse(readFileSync(join(cwd, name), 'utf8'));
      settings.console.address = `127.0.0.1:${ports[i]}`;
      if (setting.https && i === 0) settings.api = { address: `127.0.0.1:${ports[parties]}` };
      write(
        name,
        JSON.stringify({
          ...settings,
          approval: policy === undefined ? 'auto' : 'policy',
          presignatures,
          nodes,
        }),
      );
    }
    const running = of.map((party) => run(party, ['--json', 'serve'], setting.nodeFlags));
    const daemons = new Daemons(root, cwd, running, links, run);
    try {
      await Promise.all(running.map(({ prints }) => prints(/"event":"serving"/)));
      for (const party of policy === undefined ? [] : of)
        await daemons.ask({ do: 'install-approvals', text: policy }, party);
    } catch (error) {
      await daemons[Symbol.asyncDispose]();
      throw error;
    }
    // Discard all further output, because a run of an hour produces hundreds of megabytes.
    for (const { child } of running) child.stdout?.removeAllListeners('data').resume();
    return daemons;
  }

  /** Stops the daemons, and keeps their state folders. */
  async stop(): Promise<void> {
    for (const { child } of this.#daemons) child.kill();
    await Promise.all(this.#daemons.map(({ ended }) => ended));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.#links[Symbol.asyncDispose]();
    rmSync(this.#cwd, { recursive: true });
  }

  stateFolderOf(party: string): string {
    return join(this.#cwd, 'state', party);
  }

  /** Makes a call on the control socket of `party`, and returns the result event. */
  ask(params: object, party = 'alice'): Promise<Answer> {
    return ask(join(this.stateFolderOf(party), 'control.sock'), params);
  }

  /**
   * Creates a key, which later signatures use. With `ot` and two signers, the pairwise setup is left to the
   * first signature.
   */
  async keygen(curve: CurveName, kinds?: readonly string[]): Promise<Effort> {
    const [began, cpu] = [performance.now(), this.cpu];
    this.#key = (await this.ask({ do: 'keygen', curve, kinds })).keyId;
    return { time: performance.now() - began, cpu: this.cpu - cpu };
  }

  /** Adds a client of the newest key. Returns what it needs to connect, and its SDK handle for that key. */
  async clientOverHttps(): Promise<HttpsClient> {
    const read = (name: string): string => readFileSync(join(this.#cwd, name), 'utf8');
    const client = await this.ask({ do: 'add-client', name: 'bench', keys: [this.#key], may: ['sign'] });
    const access = {
      url: `https://${JSON.parse(read('state/alice/settings.json')).api.address}`,
      accessKeyId: String(client.accessKeyId),
      secretAccessKey: String(client.secretAccessKey),
      ca: read('certs/rootCA.pem'),
    };
    // An SDK reads only the answers of its own version.
    const sdk: typeof Sdk = createRequire(join(this.#root, 'package.json'))('ecdsa-mpc');
    return { ...access, key: await (await sdk.connect(access)).key(String(this.#key)) };
  }

  /** Waits until the pool of presignatures is full, but no longer than {@link REFILL_MILLIS}. */
  async refilled(): Promise<void> {
    const end = performance.now() + REFILL_MILLIS;
    while (performance.now() < end) {
      const states = await Promise.all(this.requesters.map((party) => this.ask({ do: 'status' }, party)));
      const pools = states.flatMap(({ presignatures }) => presignatures as readonly Pool[]);
      if (pools.every(({ ready, wanted }) => ready >= wanted)) return;
      await pause(500);
    }
  }

  /** The total CPU time of all daemons so far, in milliseconds. */
  get cpu(): number {
    return this.#daemons.reduce((sum, { child }) => sum + cpuOfProcess(child.pid!), 0);
  }

  /** The CPU time of each daemon's main thread so far, in milliseconds. */
  get mainThreads(): number[] {
    return this.#daemons.map(({ child }) => cpuOfMainThread(child.pid!));
  }

  /** Restricts all daemons to these cores, such as `0,1`. */
  pin(cores: string): void {
    for (const { child } of this.#daemons)
      execFileSync('taskset', ['-a', '-p', '-c', cores, String(child.pid)]);
  }

  /** Each daemon's resident memory in MB, and its number of open files. */
  get sizes(): { readonly memory: readonly number[]; readonly files: readonly number[] } {
    const pids = this.#daemons.map(({ child }) => child.pid!);
    return {
      memory: pids.map(memoryOfProcess),
      files: pids.map((pid) => readdirSync(`/proc/${pid}/fd`).length),
    };
  }

  /** Requests `count` signatures, with `atATime` concurrent requests. */
  sign(count: number, atATime: number): Promise<Load> {
    let left = count;
    return this.#load(atATime, () => left-- > 0);
  }

  /** Keeps `atATime` concurrent requests running for `millis`, and then waits for the last answers. */
  signFor(millis: number, atATime: number): Promise<Load> {
    const end = performance.now() + millis;
    return this.#load(atATime, () => performance.now() < end);
  }

  /**
   * Returns the median latency of `count` single requests. Before each, the daemons are idle and have a
   * presignature ready.
   */
  async lone(count: number): Promise<number> {
    const times: number[] = [];
    for (let turn = 0; turn < count; turn += 1) {
      await this.refilled();
      times.push((await this.sign(1, 1)).time);
    }
    return middle(times);
  }

  /**
   * Measures a sustained load, without the advantage of an initially full presignature pool. Throughput and
   * latency are measured for `millis` after {@link LEAD_MILLIS}. CPU time is measured from a full pool until
   * the pool is full again, so it includes the cost of each signature's presignature.
   */
  async steady(millis: number, atATime: number): Promise<SteadyLoad> {
    await this.refilled();
    const [from, cpu, mainThreads] = [performance.now() + LEAD_MILLIS, this.cpu, this.mainThreads];
    const spans = await this.#request(atATime, () => performance.now() < from + millis);
    await this.refilled();
    // Answers arrive in bursts, so counting whole requests would be imprecise. Count each request by the
    // fraction of its duration that lies within the measured period.
    const parts = spans.map(
      ([began, ended]) => (Math.min(ended, from + millis) - Math.max(began, from)) / (ended - began),
    );
    const signed = parts.reduce((sum, part) => sum + Math.max(part, 0), 0);
    return {
      perSecond: (1000 * signed) / millis,
      time: medianTime(spans.filter(([, ended]) => ended > from)),
      mainThread: Math.max(...this.mainThreads.map((each, i) => each - mainThreads[i]!)) / spans.length,
      cpu: (this.cpu - cpu) / spans.length,
    };
  }

  async #load(atATime: number, goesOn: () => boolean): Promise<Load> {
    const [began, cpu] = [performance.now(), this.cpu];
    const spans = await this.#request(atATime, goesOn);
    const seconds = (performance.now() - began) / 1000;
    return {
      perSecond: spans.length / seconds,
      time: medianTime(spans),
      cpu: (this.cpu - cpu) / spans.length,
    };
  }

  async #request(atATime: number, goesOn: () => boolean): Promise<Span[]> {
    const spans: Span[] = [];
    const refusals: unknown[] = [];
    const client = async (_: unknown, index: number): Promise<void> => {
      while (goesOn()) {
        const began = performance.now();
        try {
          await this.send(this.requesters[index % this.requesters.length]);
          spans.push([began, performance.now()]);
          if (this.gap > 0) await pause(this.gap);
        } catch (error) {
          refusals.push(error);
          await pause(REFUSED_MILLIS);
        }
      }
    };
    await Promise.all(Array.from({ length: atATime }, client));
    if (spans.length === 0) throw new Error(`the daemons have signed nothing: ${refusals[0]}`);
    if (refusals.length > 0) console.log(`${refusals.length} requests were refused: ${refusals[0]}`);
    return spans;
  }
}
