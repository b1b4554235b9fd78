/**
 * Three daemons for the interface script. At alice the operator decides on requests, at bob an approval hook
 * decides, and charlie approves automatically.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { freeFourDigitPort, freePort } from '../support/network/ports.js';
import { until } from '../support/until.js';
import { type Answer, linesOf, type Product, type Started } from './product.js';
import { PATIENT, writeCluster } from './without-daemons.js';

const PARTIES = ['alice', 'bob', 'charlie'] as const;
type Party = (typeof PARTIES)[number];

/**
 * bob's approval hook. It saves its input, rejects the message "no", and delays the message "slow" until the
 * file `go` exists.
 */
const APPROVE = `#!/bin/sh
cat > ../../program.json
if grep -q '"message":"bm8="' ../../program.json; then echo not this; exit 1; fi
if grep -q '"message":"c2xvdw=="' ../../program.json; then until [ -e ../../go ] || [ ! -e ../../approve ]; do sleep 0.1; done; fi
`;
const NOTIFY = '#!/bin/sh\ncat > ../../told.new && mv ../../told.new ../../told.json\n';

export const eventually = <T>(look: () => T | Promise<T>, what: string): Promise<NonNullable<T>> =>
  until(look, what, 300);

export class Daemons {
  readonly #started = new Map<Party, Started>();

  private constructor(
    readonly product: Product,
    readonly ports: Readonly<Record<'api' | 'monitor' | 'console', number>>,
  ) {}

  static async start(product: Product): Promise<Daemons> {
    const daemons = new Daemons(product, {
      api: await freePort(),
      monitor: await freePort(),
      // The transcripts record the length of an approval policy, which names the console's port.
      console: await freeFourDigitPort(),
    });
    await writeCluster(product, 'cluster.json', PARTIES);
    await product.run('certs');
    await product.run('backup keygen --type p256');
    product.write('approve', APPROVE, 0o700);
    product.write('notify', NOTIFY, 0o700);
    for (const self of PARTIES) {
      await product.run(`init --self ${self}`);
      daemons.#configure(self);
      daemons.#serve(self);
    }
    await daemons.#linked();
    return daemons;
  }

  #serve(self: Party): void {
    this.#started.set(self, this.product.start(`serve --self ${self} --json ${PATIENT}`));
  }

  async #linked(): Promise<void> {
    for (const self of PARTIES) await eventually(() => this.#count(self, 'serving'), `${self} serves`);
    const isLinked = async (self: Party) =>
      (await this.status(self)).links.every(({ up, version }: Answer) => up && version);
    for (const self of PARTIES) await eventually(() => isLinked(self), `${self} is linked`);
  }

  /** Stops charlie's daemon while `step` runs. */
  async withoutCharlie(step: () => Promise<unknown>): Promise<void> {
    const { child, status } = this.#started.get('charlie')!;
    child.kill('SIGTERM');
    await status;
    const isMissed = async (self: Party) => (await this.status(self)).links.some(({ up }: Answer) => !up);
    for (const self of ['alice', 'bob'] as const)
      await eventually(() => isMissed(self), `${self} misses charlie`);
    await step();
    this.#serve('charlie');
    await this.settled(this.#linked());
  }

  #configure(self: Party, changes: object = {}): void {
    const address = (endpoint: keyof Daemons['ports']) => ({ address: `127.0.0.1:${this.ports[endpoint]}` });
    const approveAlso = ['digests', 'reshare', 'import', 'delete'];
    const own = {
      alice: {
        notify: ['../../notify'],
        backup: { to: '../../recovery.pub.pem' },
        api: address('api'),
        monitor: address('monitor'),
        console: address('console'),
      },
      bob: { approval: { command: ['../../approve'], input: 'messages', timeout: '10m' }, approveAlso },
      charlie: { approval: 'auto', approveAlso },
    }[self];
    this.product.write(`state/${self}/settings.json`, {
      presignatures: 0,
      backup: { to: null },
      ...own,
      ...changes,
    });
  }

  #count(self: Party, event: string): number {
    return this.#started.get(self)!.output.stdout.split(`"event":"${event}"`).length - 1;
  }

  async reload(self: Party, changes: object): Promise<void> {
    const before = this.#count(self, 'reloaded');
    this.#configure(self, changes);
    this.#started.get(self)!.child.kill('SIGHUP');
    await eventually(() => this.#count(self, 'reloaded') > before, `${self} reads its settings`);
  }

  async status(self: Party): Promise<Answer> {
    return (await this.product.ask(self, { do: 'status' }))[0];
  }

  /** Waits for `step`, and then until all parties are idle. */
  async settled<T>(step: Promise<T>): Promise<T> {
    const result = await step;
    for (const self of PARTIES)
      await eventually(async () => {
        const { requests, operations, reservations } = await this.status(self);
        return requests + operations.length + reservations.length === 0;
      }, `${self} is at rest`);
    return result;
  }

  run(line: string): Promise<Answer> {
    return this.settled(this.product.run(`${line} --self alice`));
  }

  call(params: object, name?: string): Promise<Answer> {
    return this.settled(this.product.call('alice', params, name));
  }

  /** Records the most recent input of bob's approval hook. */
  noteHookInput(name: string): void {
    this.product.note(`approval program: ${name}`, linesOf(this.product.read('program.json')));
  }

  /**
   * Starts a request with `ask`. Once the request waits for a decision at alice, calls `decide` with its id.
   */
  async deciding(ask: () => Promise<unknown>, decide: (id: string) => Promise<unknown>): Promise<void> {
    const file = join(this.product.folder, 'told.json');
    rmSync(file, { force: true });
    const asked = ask();
    await eventually(() => existsSync(file), 'a request waits at alice');
    await decide(JSON.parse(this.product.read('told.json')).id);
    await this.settled(asked);
  }

  async stop(): Promise<void> {
    for (const [self, { child, output, status }] of this.#started) {
      child.kill('SIGTERM');
      const code = await status;
      this.product.note(`serve --self ${self}`, self === 'alice' ? linesOf(output.stdout) : [], code, false);
    }
  }
}
