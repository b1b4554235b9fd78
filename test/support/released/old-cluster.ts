/**
 * Drives a cluster through its public interfaces only. test/apps/cli/upgraded-cluster.test.ts and
 * upgraded-busy-cluster.test.ts start it from test/fixtures/cluster-COMMIT, which an earlier commit has left.
 * rolling-upgrade.test.ts runs two versions.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeFunctionData, erc20Abi, type Hex, hexToBytes, parseEther, serializeTransaction } from 'viem';
import { type Answer, Product, type Reply, type Started } from '../../interface/product.js';
import { type Authenticator, CONSOLES, PAYEE, type SavedPasskey } from '../approvals/approvals.js';
import { freePort } from '../network/ports.js';
import { until } from '../until.js';
import { FIXTURES } from './released-formats.js';
import { restoreState } from './state-folders.js';
import { goBackTo } from './then.js';

export const OLD_CLUSTER = join(FIXTURES, 'cluster-674ad75');
export const PARTIES = ['alice', 'bob', 'charlie'] as const;
export type Party = (typeof PARTIES)[number];

/**
 * The fixture's file outside.json: the data that approvers and applications have kept outside the state
 * folders.
 */
export interface Outside {
  readonly passkeys: Readonly<Record<'ann' | 'bea' | 'cleo' | 'dora', SavedPasskey>>;
  /** The bearer tokens of the client `shop`, and of one that was removed. */
  readonly tokens: Readonly<Record<'shop' | 'removed', string>>;
  /** The answers to `public-key`. */
  readonly keys: Readonly<Record<'treasury' | 'login', Answer>>;
  /** The answer to `approval-policy` at alice. */
  readonly policy: Answer;
  /** All signatures in DER, the oldest first. */
  readonly signatures: readonly string[];
  /** The error code of each of {@link OldCluster.refusals}. */
  readonly refusals: Readonly<Record<string, string>>;
}

const USDC = `0x${'11'.repeat(20)}` as const;
const STRANGER = `0x${'22'.repeat(20)}` as const;
const CHAIN = { type: 'eip1559', chainId: 1, gas: 60_000n, maxFeePerGas: 30_000_000_000n } as const;

const transaction = (fields: {
  to: Hex;
  value?: bigint;
  data?: Hex;
  chainId?: number;
  gas?: bigint;
}): Buffer => Buffer.from(hexToBytes(serializeTransaction({ ...CHAIN, ...fields })));

export const ether = (amount: string, more: object = {}): Buffer =>
  transaction({ to: PAYEE, value: parseEther(amount), ...more });

export const dollars = (amount: bigint, functionName: 'transfer' | 'approve' = 'transfer'): Buffer =>
  transaction({
    to: USDC,
    data: encodeFunctionData({ abi: erc20Abi, functionName, args: [PAYEE, amount * 1_000_000n] }),
  });

/** Returns the parameters of an API call that signs `message` with `key`. */
export const signing = (key: string, message: Buffer | string, quorum = ['alice', 'bob']): object => ({
  key,
  items: [{ message: Buffer.from(message).toString('base64') }],
  quorum,
});

/** Runs the daemons of a built checkout. */
export class OldCluster implements Disposable {
  readonly product: Product;
  readonly #daemons = new Map<Party, Started>();

  constructor(checkout: string) {
    this.product = new Product(checkout);
  }

  stateOf(self: Party): string {
    return join(this.product.folder, 'state', self);
  }

  /** Runs a command that must succeed, and returns its output. */
  async run(line: string): Promise<string> {
    const { status, stdout } = await this.product.output(line);
    assert.equal(status, 0, `${line}: ${stdout}`);
    return stdout;
  }

  /**
   * Creates and starts a 2-of-3 cluster with an approval policy. `more` adds fields to cluster.json, to
   * each party's settings, and to alice's `api`.
   */
  async install(
    policy: object,
    more: Partial<Record<Party | 'cluster' | 'api', object>> = {},
  ): Promise<void> {
    const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
    const parties = [];
    for (const name of PARTIES)
      parties.push({ name, address: await address(), cert: `certs/${name}.pem`, key: `certs/${name}.key` });
    this.product.write('cluster.json', {
      ca_cert: 'certs/ca.pem',
      policy: { threshold: 2, of: PARTIES },
      parties,
      ...more.cluster,
    });
    await this.run('certs');
    for (const self of PARTIES) {
      if (!existsSync(this.stateOf(self))) await this.run(`init --self ${self}`);
      const api = self === 'alice' ? { address: await address(), ...more.api } : undefined;
      this.product.write(`state/${self}/settings.json`, {
        approval: 'policy',
        presignatures: 0,
        api,
        ...more[self],
      });
    }
    await this.start();
    for (const self of PARTIES) await this.call(self, 'install-approvals', { text: JSON.stringify(policy) });
    await this.untilAll('status', ({ approvalPolicy }) => approvalPolicy.otherAt.length === 0);
  }

  /** Adds a client at alice that may sign with the key `treasury`, and returns its bearer token. */
  async addClient(name: string): Promise<string> {
    const added = await this.call('alice', 'add-client', { name, keys: ['treasury'], may: ['sign'] });
    return `${added.accessKeyId}.${added.secretAccessKey}`;
  }

  /**
   * Restores the files of a fixture, and sets the clock back to the fixture's date. Only the ports and the
   * TLS certificates are new.
   */
  async restore(fixture: string): Promise<void> {
    const { product } = this;
    for (const self of PARTIES) restoreState(join(fixture, self), this.stateOf(self));
    product.write('cluster.json', readFileSync(join(fixture, 'cluster.json'), 'utf8'));
    for (const file of ['cluster.json', 'state/alice/settings.json']) {
      const [first, ...rest] = product.read(file).split(/(?<=127\.0\.0\.1:)\d+/);
      let text = first!;
      for (const part of rest) text += `${await freePort()}${part}`;
      product.write(file, text);
    }
    await goBackTo(join(fixture, 'alice', 'audit.log'), product.folder);
  }

  async start(): Promise<void> {
    await Promise.all(PARTIES.map((self) => this.startOne(self)));
    await this.untilAll('status', ({ links }) => links.every(({ up }: Answer) => up));
  }

  /** Starts the daemon of `self`, by default from this cluster's checkout, and waits until it serves. */
  async startOne(self: Party, checkout?: string): Promise<void> {
    const started = this.product.start(`serve --self ${self} --json --timeout 10m`, {}, checkout);
    this.#daemons.set(self, started);
    const { child, output } = started;
    await until(() => child.exitCode !== null || output.stdout.includes('"serving"'), 'a daemon', 300);
    assert.equal(child.exitCode, null, output.stdout + output.stderr);
  }

  async stopOne(self: Party): Promise<void> {
    const { child, status } = this.#daemons.get(self)!;
    this.#daemons.delete(self);
    child.kill('SIGTERM');
    assert.equal(await status, 0);
  }

  async stop(): Promise<void> {
    await this.atRest();
    await this.interrupt();
  }

  /** Stops the daemons as systemd does, without waiting for open requests. */
  async interrupt(): Promise<void> {
    for (const self of this.#daemons.keys()) await this.stopOne(self);
  }

  /** Makes a call on the control socket of `self`, and returns the result or the error. */
  async try(self: Party, name: string, params: object = {}): Promise<Answer> {
    return (await this.product.ask(self, { do: name, ...params })).findLast(({ event }) => event !== 'end');
  }

  async call(self: Party, name: string, params: object = {}): Promise<Answer> {
    const answer = await this.try(self, name, params);
    assert.notEqual(answer.event, 'error', `${name} at ${self}: ${answer.message}`);
    return answer;
  }

  /** Waits until every party's answer to the command `name` satisfies `isWanted`. */
  async untilAll(name: string, isWanted: (answer: Answer) => boolean): Promise<void> {
    for (const self of PARTIES)
      await until(async () => isWanted(await this.call(self, name)), `${isWanted} at ${self}`, 300);
  }

  atRest(): Promise<void> {
    return this.untilAll('requests', ({ requests }) => requests.length === 0);
  }

  get apiPort(): number {
    return Number(JSON.parse(this.product.read('state/alice/settings.json')).api.address.split(':')[1]);
  }

  /** Calls alice's API as a client. Without a `body`, the method is GET. */
  fetchAsClient(token: string, path: string, body?: object): Promise<Reply> {
    const options = { headers: { authorization: `Bearer ${token}` }, ca: this.product.read('certs/ca.pem') };
    return this.product.fetch(this.apiPort, path, { ...options, body });
  }

  /** Requests a signature from alice over HTTPS as a client, and returns the response. */
  async askAsClient(token: string, body: object, waits = true): Promise<Answer> {
    let reply = await this.fetchAsClient(token, '/v1/sign', body);
    while (waits && reply.status === 202)
      reply = await this.fetchAsClient(token, `/v1/requests/${JSON.parse(reply.text).request}?wait=30s`);
    return JSON.parse(reply.text);
  }

  /**
   * Approves a request as `person`, at the console of `self`. The request is `wanted`, or by default the only
   * open one. Returns the daemon's answer.
   */
  async approve(self: Party, person: string, authenticator: Authenticator, wanted?: string): Promise<Answer> {
    const { hash: policy } = await this.call(self, 'approval-policy');
    const decided = { person, decision: 'approved', until: Date.now() + 3_600_000, policy } as const;
    return await until(async () => {
      const { requests } = await this.call(self, 'requests');
      const id = wanted ?? requests.find(({ state }: Answer) => state === 'waiting')?.id;
      const approval = id && authenticator.approve(id, decided, { origin: CONSOLES[self] });
      const answer = id && (await this.try(self, 'give-approval', { id, approval }));
      // Retry, because the daemon lists a request shortly before it accepts decisions on that request.
      return answer?.message !== 'there is no open request of that id' && answer;
    }, `a request waits at ${self}`);
  }

  /**
   * Makes a series of API calls that the rules, the spend totals or the client permissions must reject.
   * Assumes that 0.8 ETH of the daily limit has been spent. Returns the error code of each call.
   */
  async refusals({ shop, removed }: Outside['tokens']): Promise<Record<string, string>> {
    const pay = (message: Buffer) => () => this.askAsClient(shop, signing('treasury', message));
    const calls = {
      'more than the day has left': pay(ether('0.3')),
      'the same through charlie, whom only the sum of bob stops': () =>
        this.try('charlie', 'sign', signing('treasury', ether('0.3'), ['bob', 'charlie'])),
      'another payee': pay(ether('0.1', { to: STRANGER })),
      'another chain': pay(ether('0.1', { chainId: 10 })),
      'a higher fee': pay(ether('0.1', { gas: 1_000_000n })),
      'more dollars than people may approve': pay(dollars(5_001n)),
      'an allowance in the place of a transfer': pay(dollars(1n, 'approve')),
      'a text that another party asks for': () => this.try('bob', 'sign', signing('login', 'hello')),
      'an operation without a rule': () => this.try('alice', 'delete', { key: 'login' }),
      'a key that the client was not given': () => this.askAsClient(shop, signing('login', 'hello')),
      'a client that was removed': () => this.askAsClient(removed, signing('treasury', ether('0.1'))),
    };
    const codes: Record<string, string> = {};
    for (const [what, ask] of Object.entries(calls)) {
      const answer = await ask();
      assert.ok(answer.code, `${what}: ${JSON.stringify(answer)}`);
      codes[what] = answer.code;
    }
    await this.atRest();
    return codes;
  }

  [Symbol.dispose](): void {
    this.product[Symbol.dispose]();
  }
}
