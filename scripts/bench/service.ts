/**
 * A whole service under load: the daemons of a key on this machine, two of which sign for three, or four for four. A program
 * asks through the control socket of one of them, one request for each signature; all approve by themselves. Linux only, as it
 * reads the CPU, memory and open files of the daemons from /proc.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { randomBytes } from '#src/core/bytes.js';
import { type Running, start } from '#test/support/processes/command.js';
import { makeCluster } from './ceremony.js';
import { middle, millis, printTable } from './measure.js';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Signers and parties. */
export const POLICIES = [
  [2, 3],
  [4, 4],
] as const;
type PolicyOf = (typeof POLICIES)[number];

/** How many requests are open at a time. */
export const AT_A_TIME = [1, 8, 64] as const;

/** Presignatures that are kept ready: the most that every version can. */
const READY = 64;

/** The first signatures are not measured. Node.js goes on compiling the program for some thousands more. */
const FIRST = 300;

/** How often a ready pool is used up: that takes a moment only. */
const READY_TIMES = 7;

/** The longest wait for a full pool. */
const REFILL_MILLIS = 20_000;

/** How long the daemons sign without a ready pool. */
const SUSTAINED_MILLIS = 10_000;
const MINUTE_MILLIS = 60_000;

/** After a refusal a client waits a moment. */
const REFUSED_MILLIS = 50;

/** What some signatures took. */
export interface Load {
  readonly perSecond: number;
  /** Of one signature, milliseconds. */
  readonly median: number;
  /** Of all daemons for one signature, milliseconds. */
  readonly cpu: number;
  readonly refused: number;
}

type Answer = Readonly<Record<string, unknown>>;

/** The last event of the answer to an order. Throws when the daemon refuses it. */
function ask(path: string, order: object): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path }).setEncoding('utf8').on('error', reject);
    let text = '';
    socket.on('data', (part: string) => {
      text += part;
      if (!text.endsWith('\n')) return;
      const events = text.trimEnd().split('\n').slice(-2);
      const [last = {}, end = {}] = events.map((event): Answer => JSON.parse(event));
      const refusal = [last, end].find(({ event }) => event === 'error');
      if (refusal === undefined && end.event !== 'end') return;
      socket.destroy();
      if (refusal === undefined) resolve(last);
      else reject(new Error(`${refusal.code}: ${refusal.message}`));
    });
    socket.on('close', () => reject(new Error('the daemon has gone')));
    socket.write(`${JSON.stringify(order)}\n`);
  });
}

/** The daemons of a key. */
export class Service {
  readonly #cwd: string;
  readonly #daemons: readonly Running[];

  private constructor(cwd: string, daemons: readonly Running[]) {
    this.#cwd = cwd;
    this.#daemons = daemons;
  }

  /** Starts the daemons of the version in the folder `root`, and has them make a key and the first signatures. */
  static async start([threshold, count]: PolicyOf, root = ROOT): Promise<Service> {
    const of = ['alice', 'bob', 'charlie', 'dave'].slice(0, count);
    const cwd = await makeCluster({ multiplication: 'ot', policy: { threshold, of } }, count);
    writeFileSync(join(cwd, 'passphrase'), 'a passphrase for a bench', { mode: 0o600 });
    const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(cwd, 'passphrase') };
    const run = (...args: string[]): Running =>
      start(process.execPath, [join(root, 'scripts/ecdsa-mpc.js'), ...args], { cwd, env });
    for (const party of of) await run('--self', party, 'init').ended;
    const daemons = of.map((party) => {
      const settings = JSON.stringify({ approval: 'auto', presignatures: READY });
      writeFileSync(join(cwd, `${party}.json`), settings, { mode: 0o600 });
      return run('--self', party, '--json', 'serve', '--settings', join(cwd, `${party}.json`));
    });
    const service = new Service(cwd, daemons);
    try {
      await Promise.all(daemons.map(({ prints }) => prints(/"event":"serving"/)));
      // What they print from now on is read, and not kept: an hour has hundreds of megabytes.
      for (const { child } of daemons) child.stdout?.removeAllListeners('data').resume();
      await service.#ask({ do: 'keygen' });
      let left = FIRST;
      await service.load(1, () => left-- > 0);
      return service;
    } catch (error) {
      await service.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    for (const { child } of this.#daemons) child.kill();
    await Promise.all(this.#daemons.map(({ ended }) => ended));
    rmSync(this.#cwd, { recursive: true });
  }

  #ask(order: object): Promise<Answer> {
    return ask(join(this.#cwd, 'state', 'alice', 'control.sock'), order);
  }

  async sign(): Promise<void> {
    const message = Buffer.from(randomBytes(32)).toString('base64');
    await this.#ask({ do: 'sign', items: [{ message }] });
  }

  /** Waits until all presignatures that are kept ready have been made, but no longer than {@link REFILL_MILLIS}. */
  async refilled(): Promise<void> {
    const end = performance.now() + REFILL_MILLIS;
    while (performance.now() < end && (await this.#ready()) < READY) await pause(200);
  }

  async #ready(): Promise<number> {
    const { presignatures } = await this.#ask({ do: 'status' });
    return (presignatures as readonly { readonly ready: number }[])[0]?.ready ?? 0;
  }

  /** CPU of all daemons for one presignature, milliseconds, while they refill the pool after a burst. */
  async cpuOfPresignature(): Promise<number> {
    await this.loadReady(READY);
    const [cpu, ready] = [this.cpu, await this.#ready()];
    await this.refilled();
    return (this.cpu - cpu) / ((await this.#ready()) - ready);
  }

  /** CPU of all daemons so far, milliseconds. */
  get cpu(): number {
    const ticks = this.#facts('stat').map((text) => {
      const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
      return Number(fields[11]) + Number(fields[12]);
    });
    return 10 * ticks.reduce((sum, each) => sum + each, 0);
  }

  /** Resident memory of each daemon, MB, and its open files. */
  get sizes(): { readonly memory: readonly number[]; readonly files: readonly number[] } {
    const kilobytes = this.#facts('status').map((text) => Number(/VmRSS:\s*(\d+)/.exec(text)?.[1]));
    const files = this.#daemons.map(({ child }) => readdirSync(`/proc/${child.pid}/fd`).length);
    return { memory: kilobytes.map((each) => Math.round(each / 1000)), files };
  }

  #facts(name: string): string[] {
    return this.#daemons.map(({ child }) => readFileSync(`/proc/${child.pid}/${name}`, 'utf8'));
  }

  /** Signs with so many requests at a time, as long as `goesOn` says before each. */
  async load(atATime: number, goesOn: () => boolean): Promise<Load> {
    const times: number[] = [];
    let refused = 0;
    const client = async (): Promise<void> => {
      while (goesOn()) {
        const began = performance.now();
        try {
          await this.sign();
          times.push(performance.now() - began);
        } catch {
          refused += 1;
          await pause(REFUSED_MILLIS);
        }
      }
    };
    const [began, cpu] = [performance.now(), this.cpu];
    await Promise.all(Array.from({ length: atATime }, client));
    const seconds = (performance.now() - began) / 1000;
    const median = middle(times);
    return { perSecond: times.length / seconds, median, cpu: (this.cpu - cpu) / times.length, refused };
  }

  /** Uses up a ready pool. */
  loadReady(atATime: number): Promise<Load> {
    let left = READY;
    return this.load(atATime, () => left-- > 0);
  }

  loadSustained(atATime: number, millis = SUSTAINED_MILLIS): Promise<Load> {
    const end = performance.now() + millis;
    return this.load(atATime, () => performance.now() < end);
  }
}

/** So many samples of each service. The services take turns, and all are idle before each sample. */
async function inTurns<T>(
  services: readonly Service[],
  times: number,
  sample: (service: Service) => Promise<T>,
): Promise<T[][]> {
  const samples = services.map((): T[] => []);
  for (let turn = 0; turn < times; turn += 1)
    for (const [i, service] of services.entries()) {
      for (const each of services) await each.refilled();
      samples[i]!.push(await sample(service));
    }
  return samples;
}

/** A row of the table. */
interface Case {
  readonly name: string;
  readonly atATime: number;
  readonly times: number;
  readonly load: (service: Service) => Promise<Load>;
}

const ready = (name: string, atATime: number): Case => ({
  name,
  atATime,
  times: READY_TIMES,
  load: (service) => service.loadReady(atATime),
});

const sustained = (name: string, atATime: number, millis?: number): Case => ({
  name,
  atATime,
  times: 1,
  load: (service) => service.loadSustained(atATime, millis),
});

/** In this order: the first two find daemons that have just started, the others daemons that have worked for a minute. */
const CASES = [
  ready('just started', 64),
  sustained('first minute', 32, MINUTE_MILLIS),
  ...AT_A_TIME.map((count) => ready('pool ready', count)),
  ...AT_A_TIME.map((count) => sustained('sustained', count)),
];

/** The middle of each figure, and all refusals. */
const summaryOf = (loads: readonly Load[]): Load => ({
  perSecond: middle(loads.map(({ perSecond }) => perSecond)),
  median: middle(loads.map(({ median }) => median)),
  cpu: middle(loads.map(({ cpu }) => cpu)),
  refused: loads.reduce((sum, { refused }) => sum + refused, 0),
});

/** What a version has done in a case. */
export interface Measured extends Load, Pick<Case, 'name' | 'atATime'> {
  readonly version: string;
}

/** Measures all cases, and prints their table. `roots` are the folders of the versions, by their names. */
export async function measureServices(
  policy: PolicyOf,
  roots: Readonly<Record<string, string>>,
): Promise<readonly Measured[]> {
  const versions = Object.keys(roots);
  const services: Service[] = [];
  try {
    for (const root of Object.values(roots)) services.push(await Service.start(policy, root));
    const measured: Measured[] = [];
    for (const { name, atATime, times, load } of CASES)
      for (const [i, loads] of (await inTurns(services, times, load)).entries())
        measured.push({ name, atATime, version: versions[i]!, ...summaryOf(loads) });
    const presigning = await inTurns(services, READY_TIMES, (service) => service.cpuOfPresignature());
    printTable(`Signatures of daemons, ${policy.join(' of ')}`, [
      ['', 'per second', 'median', 'CPU of each', 'refused'],
      ...measured.map(rowOf),
      ...presigning.map((cpus, i) => [
        `a presignature: ${versions[i]}`,
        '',
        '',
        millis(middle(cpus.filter(Number.isFinite))),
      ]),
    ]);
    return measured;
  } finally {
    for (const service of services) await service.stop();
  }
}

const rowOf = ({ name, atATime, version, perSecond, median, cpu, refused }: Measured): readonly string[] => [
  `${name}, ${atATime} at a time: ${version}`,
  perSecond.toPrecision(3),
  millis(median),
  millis(cpu),
  `${refused}`,
];

export async function benchService(): Promise<void> {
  for (const policy of POLICIES) await measureServices(policy, { now: ROOT });
}

/** Signs for `MINUTES`, an hour by default, and prints what memory and files the daemons hold. */
export async function benchLeaks(): Promise<void> {
  const minutes = Number(process.env.MINUTES ?? 60);
  const service = await Service.start(POLICIES[0]);
  try {
    console.log('\nminute   signatures per second   refused   memory of each daemon, MB   open files');
    for (let minute = 1; minute <= minutes; minute += 1) {
      const { perSecond, refused } = await service.loadSustained(32, MINUTE_MILLIS);
      const { memory, files } = service.sizes;
      console.log(
        `${minute}   ${perSecond.toPrecision(3)}   ${refused}   ${memory.join(' ')}   ${files.join(' ')}`,
      );
    }
  } finally {
    await service.stop();
  }
}
