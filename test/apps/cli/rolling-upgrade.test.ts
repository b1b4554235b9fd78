// Upgrades real daemons of earlier releases one at a time, as docs/operate/upgrading.md says. All the while,
// applications sign through the SDK, and the quorum of each version pays. The tests of a release build on each
// other.
import assert from 'node:assert/strict';
import { verify } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseEther, parseGwei, toHex } from 'viem';
import { connect, type Key, type Service } from '#src/apps/sdk/connect.js';
import { type Answer, linesOf } from '../../interface/product.js';
import { PAYEE, PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import { StandInNode } from '../../support/network/stand-in-node.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';
import { ether, OldCluster, PARTIES, type Party, signing } from '../../support/released/old-cluster.js';
import { REPOSITORY } from '../../support/repository.js';
import { openKeystore, PASSPHRASE } from '../../support/storage/stored-keys.js';
import { either, TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const transfers = {
  operation: 'sign',
  chain: 1,
  asset: 'ETH',
  function: 'transfer',
  to: '@payees',
  fee: '0.01',
};
const POLICY = {
  ...policyFile(),
  rules: [
    { name: 'wages', ...transfers, key: 'payroll', amount: '0.1', approvals: 0 },
    { name: 'payments', ...transfers, perDay: '1', feesPerDay: '1', approvals: 2, consoles: 2 },
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 0 },
    { name: 'changes', operation: 'approvals', approvals: 2 },
    { name: 'keygen', operation: 'keygen', approvals: 0 },
  ],
};

/**
 * The releases to upgrade from, with the name that this version gives to their daemons. 0.4.0 stays, because
 * no fixture has its open JSON-RPC transactions, or its freezes and suspensions that peers have missed. The
 * short form takes only the latest release.
 */
const ORIGINS = [['0.7.0', '0.7'], ...either([], [['0.4.0', '0.3 or 0.4'] as const])] as const;
type Origin = (typeof ORIGINS)[number][0];

/** The amounts of the payments with ids, which are named after the quorum that makes them. */
const WAGES = { 'old quorum': '0.01', 'new quorum': '0.02' };
type Wage = keyof typeof WAGES;

/** The number of texts that each application has to sign whenever a daemon stops. */
const BURST = either(3, 100);
const RETRY_MILLIS = 250;

/** Signs one text after the other, and repeats a call with its idempotency key while the daemon is away. */
class Application {
  signed = 0;
  isAbandoned = false;
  #queue: Promise<void> = Promise.resolve();

  constructor(
    readonly name: string,
    readonly key: Key,
  ) {}

  /** Queues `count` texts, and resolves when the first of them is signed. */
  sign(count: number): Promise<void> {
    const turns = Array.from({ length: count }, () => {
      this.#queue = this.#queue.then(() => this.#signNext());
      // A failure reaches whoever waits for a later text.
      this.#queue.catch(() => {});
      return this.#queue;
    });
    return turns[0]!;
  }

  /** Waits until all queued texts are signed, and a further one. */
  signsAgain(): Promise<void> {
    return this.sign(1);
  }

  async #signNext(): Promise<void> {
    const message = `${this.name} ${this.signed}`;
    for (; ; await sleep(RETRY_MILLIS)) {
      const result = await this.key
        .sign({ kind: 'text', message }, { idempotencyKey: message })
        .catch((error: Answer) => {
          if (!['UNREACHABLE', 'INTERRUPTED'].includes(error.code) || this.isAbandoned) throw error;
        });
      if (result === undefined) continue;
      assert.ok(verify(null, Buffer.from(message), this.key.publicKey, result.compact));
      this.signed += 1;
      return;
    }
  }
}

/** Defines the tests of an upgrade from the release `origin`, whose daemons this version calls `old`. */
function testUpgrade(origin: Origin, old: string): void {
  let cluster: OldCluster;
  let applications: Record<Party, Application>;
  /** The id of the request of an `eth_sendTransaction` call, and its sender. */
  let payment: { readonly id: string; readonly from: string };
  let node: StandInNode;
  /** 0.4.0 has no payments with ids. */
  const paysWages = origin !== '0.4.0';

  /** The hashes of the transactions that the node has got from the sender of `payment`. */
  const sent = (): string[] => [
    ...new Set(
      node.ledger.offered
        .filter(({ from }) => from.toLowerCase() === payment.from.toLowerCase())
        .map(({ hash }) => hash),
    ),
  ];

  /** Submits or repeats a payment at `self`, and waits until that party shows it as paid. */
  async function pay(self: Party, id: Wage): Promise<void> {
    if (!paysWages) return;
    const key = 'payroll';
    await cluster.call(self, 'pay', { key, payments: [{ id, asset: 'ETH', to: PAYEE, amount: WAGES[id] }] });
    const isPaid = async (): Promise<boolean> => {
      const { state, reason } = (await cluster.call(self, 'payment', { key, id })).payment;
      assert.notEqual(state, 'failed', reason);
      node.ledger.finalise();
      return state === 'paid';
    };
    await until(isPaid, `${self} shows "${id}" as paid`, 300);
  }

  const sdkAt = (self: Party): Promise<Service> =>
    connect({ socket: join(cluster.stateOf(self), 'control.sock') });

  /** Runs a command of this version, and returns all that it prints. */
  async function run(line: string, expected = 0): Promise<string> {
    const { output, status } = cluster.product.start(line, {}, REPOSITORY);
    assert.equal(await status, expected, output.stdout + output.stderr);
    return output.stdout + output.stderr;
  }

  async function stopUnderLoad(self: Party): Promise<void> {
    const first = Object.values(applications).map((application) => application.sign(BURST));
    await Promise.race(first);
    await cluster.stopOne(self);
  }

  async function upgrade(self: Party): Promise<void> {
    await stopUnderLoad(self);
    await cluster.startOne(self, REPOSITORY);
  }

  /** Waits until the status of `self` shows these versions of its peers. */
  async function shows(self: Party, ...versions: string[]): Promise<void> {
    const shown = async () =>
      (await cluster.call(self, 'status')).links.map(({ version }: Answer) => version);
    await until(async () => (await shown()).join() === versions.join(), `${self} shows ${versions}`, 300);
  }

  const suspendedIn = ({ people }: Answer): string =>
    people.flatMap(({ name, suspended }: Answer) => (suspended ? name : [])).join();
  const freezesIn = ({ keys }: Answer): string | undefined =>
    keys
      .find(({ name }: Answer) => name === 'cold')
      .frozen?.operators.toSorted()
      .join();

  before(async () => {
    // A build blocks this process, so none may run while daemons wait for its answers.
    const release = buildRelease(origin, 'program');
    node = await StandInNode.start();
    cluster = new OldCluster(release);
    // These keystores have a cheap key derivation, which each start would otherwise spend a second on.
    cluster.product.write('passphrase', PASSPHRASE);
    for (const party of either(PARTIES.slice(), []))
      (await openKeystore(cluster.stateOf(party), { party }))[Symbol.dispose]();
    const nodes = [node.address];
    const peers = paysWages ? { bob: { nodes }, charlie: { nodes } } : {};
    await cluster.install(POLICY, { cluster: { multiplication: 'ot' }, api: { nodes }, ...peers });
    for (const name of ['treasury', 'payroll'])
      await cluster.call('alice', 'keygen', { name, curve: 'secp256k1', kinds: ['ethereum'] });
    for (const name of ['notes', 'cold'])
      await cluster.call('alice', 'keygen', { name, curve: 'Ed25519', kinds: ['text'] });
    await cluster.atRest();
    await cluster.call('bob', 'freeze', { key: 'cold' });
    await cluster.call('charlie', 'suspend', { person: 'cleo', on: true });

    const { ethereum: from } = await cluster.call('alice', 'public-key', { key: 'treasury' });
    const fees = { gas: '0x5208', maxFeePerGas: toHex(parseGwei('30')), maxPriorityFeePerGas: '0x1' };
    const params = [{ from, to: PAYEE, value: toHex(parseEther('0.7')), nonce: '0x0', ...fees }];
    const call = { jsonrpc: '2.0', id: 1, method: 'eth_sendTransaction', params };
    // The call is cut off when alice stops.
    cluster.fetchAsClient(await cluster.addClient('shop'), '/v1/ethereum/1', call).catch(() => {});
    const { id, decision } = await cluster.approve('alice', 'ann', PEOPLE.ann);
    assert.equal(decision, 'waiting');
    payment = { id, from };

    const application = async (self: Party): Promise<Application> =>
      new Application(`the application at ${self}`, await (await sdkAt(self)).key('notes'));
    applications = {
      alice: await application('alice'),
      bob: await application('bob'),
      charlie: await application('charlie'),
    };
  });

  after(() => {
    for (const application of Object.values(applications ?? {})) application.isAbandoned = true;
    cluster?.[Symbol.dispose]();
    node?.[Symbol.dispose]();
  });

  if (TORTURE)
    test(`${origin} still starts after a failed start of this version`, async () => {
      await stopUnderLoad('alice');
      const squatter = createServer().listen(cluster.apiPort, '127.0.0.1');
      await once(squatter, 'listening');
      assert.match(await run('serve --self alice', 2).finally(() => squatter.close()), /EADDRINUSE/);
      await cluster.startOne('alice');
      await applications.alice.signsAgain();
    });

  test('the old quorum signs and pays while alice is alone, and her commands name the parties that they miss', async () => {
    await upgrade('alice');
    await applications.charlie.signsAgain();
    await applications.bob.signsAgain();
    await pay('charlie', 'old quorum');
    await shows('alice', old, old);
    await until(
      async () =>
        /upgrade ecdsa-mpc here/.test((await cluster.run('status --self bob')).replace(/\s+/g, ' ')),
      'the old bob asks for his upgrade',
      300,
    );
    const named = `bob (version ${old}), charlie (version ${old})`;
    for (const command of [
      'status',
      'keys freeze cold',
      ...either([], ['approvals suspend cleo', 'approvals show']),
    ])
      assert.ok(
        (await run(`${command} --self alice`)).includes(`because of their version: ${named}`),
        command,
      );
    for (const limit of ['timeout', 'connectTimeout']) {
      const { message } = await cluster.try('alice', 'sign', { ...signing('notes', limit), [limit]: 300 });
      assert.ok(message.includes(`bob (version ${old})`), message);
    }
    const { parties } = await cluster.call('alice', 'waits-for', { id: payment.id });
    assert.ok(parties.some(({ otherVersion }: Answer) => otherVersion === old));
  });

  test("the new quorum signs and pays once bob is upgraded, and the payment needs only bea's approval", async () => {
    await upgrade('bob');
    await applications.alice.signsAgain();
    await applications.bob.signsAgain();
    await shows('bob', (await cluster.call('alice', 'status')).version, old);
    assert.equal((await cluster.approve('bob', 'cleo', PEOPLE.cleo, payment.id)).decision, 'waiting');
    assert.deepEqual(sent(), []);
    assert.equal((await cluster.approve('bob', 'bea', PEOPLE.bea, payment.id)).decision, 'approved');
    await until(() => sent().length > 0, 'the node gets the payment', 300);
    await pay('alice', 'old quorum');
    await pay('alice', 'new quorum');
  });

  test('all parties have the freezes and suspensions from before and during the upgrade', async () => {
    await cluster.call('charlie', 'suspend', { person: 'bea', on: true });
    await upgrade('charlie');
    for (const self of PARTIES) await applications[self].signsAgain();
    const { version } = await cluster.call('alice', 'status');
    for (const self of PARTIES) await shows(self, version, version);
    await cluster.untilAll('approval-policy', (policy) => suspendedIn(policy) === 'bea,cleo');
    await cluster.untilAll('keys', (keys) => freezesIn(keys) === 'alice,bob');
    assert.match(
      (await cluster.try('charlie', 'sign', signing('cold', 'hello', ['bob', 'charlie']))).message,
      /frozen/,
    );
  });

  test('each payment is made once, although it is repeated at a party that has missed it', async () => {
    await pay('charlie', 'new quorum');
    const amounts = ['0.7', ...(paysWages ? Object.values(WAGES) : [])];
    assert.deepEqual(
      node.ledger.paid.map(([, wei]) => wei).sort(),
      amounts.map((amount) => parseEther(amount)).sort(),
    );
  });

  test('the payment counts for the limit at a party that has missed it', async () => {
    const excessive = signing('treasury', ether('0.31', { nonce: 1 }), ['bob', 'charlie']);
    assert.match(
      (await cluster.try('charlie', 'sign', { ...excessive, timeout: 120_000 })).message,
      /24 hours|per day|daily/,
    );
  });

  test('the request from before the upgrade has its signature and the hash of its transaction', async () => {
    const service = await sdkAt('alice');
    const { state, transaction } = await service.request(payment.id);
    assert.deepEqual([state, transaction?.hash], ['done', sent()[0]]);
    assert.equal((await service.wait(payment.id)).length, 1);
    assert.equal((await service.requests({ key: 'treasury' })).length, 1);
    await assert.rejects(service.cancel(payment.id), { code: 'USAGE' });
  });

  test('the audit logs verify across the upgrade, with one signature for each request', async () => {
    await cluster.stop();
    const logs = PARTIES.map((self) => `state/${self}/audit.log`).join(' ');
    const { signatures } = linesOf(await run(`audit verify ${logs} --self alice --json`)).at(-1);
    const made = PARTIES.reduce((sum, self) => sum + applications[self].signed, node.ledger.paid.length);
    assert.deepEqual([signatures, sent().length], [{ made, confirmed: made, undecided: [] }, 1]);
  });
}

for (const [origin, old] of ORIGINS)
  describe(
    `an upgrade from ${origin}, one party at a time`,
    { skip: LACKS_RELEASES, timeout: 1_200_000 },
    () => testUpgrade(origin, old),
  );
