/** Real daemons of a release that make payments, and are then upgraded one at a time. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { parseUnits } from 'viem';
import { z } from 'zod';
import { ask } from '#src/apps/endpoints/control/client.js';
import type { CommandName, CommandParams, CommandResult } from '#src/signer/api/schemas.js';
import type { Payment } from '#src/signer/public-types/payment.js';
import { RESERVATION_MILLIS } from '#src/treasury/claims/claims.js';
import { PAYEE, PEOPLE, policyFile } from '../approvals/approvals.js';
import { DaemonProcesses } from '../daemons/daemon-processes.js';
import { type Ledger, TOKEN } from '../network/ledger.js';
import { StandInNode } from '../network/stand-in-node.js';
import { clusterFolders } from '../processes/cluster-folder.js';
import { TORTURE } from '../torture.js';
import { until } from '../until.js';
import { decide, SETTINGS } from './busy-daemons.js';
import { PARTIES } from './release.js';

interface Order {
  readonly amount: string;
  readonly asset?: string;
  readonly to?: string;
  readonly key?: string;
  readonly maxFee?: string;
}

const tokens = [{ chain: 1, address: TOKEN, symbol: 'USDC', decimals: 6 }];
const lists = { payees: [{ address: PAYEE, name: 'Acme Ltd' }] };
export const PAYS = {
  operation: 'sign',
  chain: 1,
  asset: 'ETH',
  function: 'transfer',
  to: '@payees',
  fee: '0.1',
};
/** More than 1 ETH needs two approvers. */
export const RULES = [
  { ...PAYS, name: 'small', amount: '1', approvals: 0 },
  { ...PAYS, name: 'tokens', asset: 'USDC', amount: '100', approvals: 0 },
  { ...PAYS, name: 'cancellations', to: '@own', amount: '1', approvals: 0 },
  { ...PAYS, name: 'large', perDay: '100', feesPerDay: '1', approvals: 2 },
  { name: 'keygen', operation: 'keygen', approvals: 0 },
];

/** Starts the release so that it never claims one payment, and dies before it records another as signed. */
const LAUNCHER = `
import { existsSync } from 'node:fs';
import { Claims } from './dist/daemon/claims/claims.js';
import { AuditLog } from './dist/storage/audit/log.js';
const [{ decide }, { append }] = [Claims.prototype, AuditLog.prototype];
Claims.prototype.decide = function (wishes, ...rest) {
  return wishes.some(({ order }) => order.id === 'unclaimed') ? new Promise(() => {}) : decide.call(this, wishes, ...rest);
};
AuditLog.prototype.append = function (...args) {
  if (args[0].event === 'done' && existsSync('kill')) process.kill(process.pid, 'SIGKILL');
  return append.apply(this, args);
};
await import('./dist/cli/main.js');
`;

const makeFolder = clusterFolders();

export const isIn = (wanted: Payment['state']) => (payment: Payment) => payment.state === wanted;

export class PaymentUpgrade<Id extends string> implements Disposable {
  daemons!: DaemonProcesses;
  #node: StandInNode | undefined;
  readonly #orders: Record<Id, Order>;
  #retries = 0;
  readonly #namesFiles: boolean;

  /** Version 0.5 knows no names of files. */
  constructor(orders: Readonly<Record<Id, Order>>, namesFiles = true) {
    this.#namesFiles = namesFiles;
    this.#orders = { ...orders };
  }

  get ledger(): Ledger {
    return this.#node!.ledger;
  }

  /** Starts the daemons of the build in the folder `release`, and generates the keys of all orders. */
  async start(release: string, rules: readonly object[]): Promise<void> {
    writeFileSync(join(release, 'faulty.js'), LAUNCHER);
    this.#node = await StandInNode.start();
    const [policy, nodes] = [{ threshold: 2, of: PARTIES }, [this.#node.address]];
    const { cwd } = await makeFolder(basename(release), PARTIES, { multiplication: 'ot', policy, tokens });
    this.daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
      ...SETTINGS,
      nodes,
      backup: undefined,
    }));
    for (const self of PARTIES)
      this.daemons.install(self, join(release, self === 'alice' ? 'faulty.js' : 'scripts/ecdsa-mpc.js'));
    await this.daemons.startAll();
    await this.installRules(rules);
    for (const name of new Set(Object.keys(this.#orders).map((id) => this.#orderOf(id as Id).key)))
      await this.daemons.request('alice', 'keygen', { name, curve: 'secp256k1', kinds: ['ethereum'] });
  }

  /** alice comes last, so that her peers judge her open requests by the new rules before she can react. */
  async installRules(rules: readonly object[], parties: readonly string[] = PARTIES): Promise<void> {
    const { hash: previous = null } = await this.daemons.call('alice', 'approval-policy', {});
    const text = JSON.stringify({ ...policyFile(), previous, tokens, rules, lists });
    for (const self of parties.toReversed()) await this.daemons.call(self, 'install-approvals', { text });
  }

  /** Approves `request`, which kills alice while she signs it. Then upgrades each party. */
  async upgradeWhileSigning(request: string): Promise<void> {
    const { daemons } = this;
    const { ended } = daemons.at('alice');
    await this.askAnn(request);
    writeFileSync(join(daemons.cwd, 'kill'), '');
    await this.askBea(request);
    await ended;
    for (const self of PARTIES) {
      if (self !== 'alice') await daemons.stop(self);
      daemons.install(self, undefined);
      await daemons.start(self);
      // Operators take longer to reach the next party than a signing may hold its nonce.
      if (TORTURE && self === 'alice') await sleep(1.5 * RESERVATION_MILLIS);
    }
    await daemons.linked();
  }

  /** Takes the payments of a release as they are, although the present schema requires their `batch`. */
  async call<N extends CommandName>(
    self: string,
    name: N,
    params: CommandParams<N>,
  ): Promise<CommandResult<N>> {
    const result = z.custom<CommandResult<N>>((event) => /^payments?$/.test(Object(event).event));
    return await ask({ socket: this.daemons.socketOf(self) }, { do: name, ...params }, result);
  }

  async reached(id: Id, isReached: (payment: Payment) => unknown, self = 'alice'): Promise<Payment> {
    let payment: Payment | undefined;
    const look = async (): Promise<Payment | undefined> => {
      ({ payment } = await this.call(self, 'payment', { id, key: this.#orderOf(id).key }));
      return isReached(payment) ? payment : undefined;
    };
    return await until(look, `the payment ${id}`, 300).catch((cause: unknown) => {
      throw new Error(`${self} shows ${JSON.stringify(payment)}`, { cause });
    });
  }

  /** Several payments are a file, which has the name of the first. */
  callOf(...ids: [Id, ...Id[]]) {
    const payments = ids.map((id) => this.#orderOf(id)).map(({ key: _, ...order }) => order);
    return {
      key: this.#orderOf(ids[0]).key,
      payments,
      ...(ids.length > 1 && this.#namesFiles && { file: `${ids[0]}.csv` }),
    };
  }

  async pay(self: string, ...ids: [Id, ...Id[]]): Promise<Payment[]> {
    return (await this.call(self, 'pay', this.callOf(...ids))).payments;
  }

  /** Changes the order from now on. */
  correct(id: Id, order: Order): void {
    this.#orders[id] = order;
  }

  /** Submits the payments again, and retries those that have failed, as `pay --retry` does. */
  async retry(self: string, ...ids: [Id, ...Id[]]): Promise<Payment[]> {
    const call = this.callOf(...ids);
    const { retry, earlier } = await this.daemons.call(self, 'pay-dry-run', { ...call, retry: true });
    const { payments } = await this.call(self, 'pay', { ...call, retry });
    this.#retries += earlier.length;
    return payments;
  }

  /** Submits the payments at alice in one call, and returns the request of the first. */
  async ask(...ids: [Id, ...Id[]]): Promise<string> {
    await this.pay('alice', ...ids);
    return (await this.reached(ids[0], ({ request }) => request)).request!;
  }

  /** With a `reason`, ann rejects the request. */
  askAnn(request: string, reason?: string): Promise<string> {
    return decide(this.daemons, 'alice', request, ['ann', PEOPLE.ann], reason);
  }

  askBea(request: string): Promise<string> {
    return decide(this.daemons, 'bob', request, ['bea', PEOPLE.bea]);
  }

  async approve(request: string): Promise<void> {
    await this.askAnn(request);
    await this.askBea(request);
  }

  /** Returns the request of the replacement. */
  async change(command: 'speed-up-payment' | 'cancel-payment', id: Id, fees: object = {}): Promise<string> {
    const { payment } = await this.call('alice', command, { id, key: 'treasury', ...fees });
    return payment.replacement!.request!;
  }

  /**
   * Repeats each order at charlie. Then all parties must agree, and the chain must show the others once. The
   * `retried` ones were paid under another id.
   */
  async assertPaidExcept(failed: readonly Id[], retried: readonly Id[] = []): Promise<void> {
    const ids = Object.keys(this.#orders) as Id[];
    this.ledger.finalise();
    for (const id of ids) {
      await this.pay('charlie', id);
      await this.reached(id, isIn(failed.includes(id) ? 'failed' : 'paid'));
    }
    const listAt = async (self: string) =>
      (await this.daemons.call(self, 'payments', {})).payments
        .sort((a, b) => a.id.localeCompare(b.id) || a.batch.localeCompare(b.batch))
        .map(({ id, batch, state, request, nonce, hash, block, fee }) => [
          id,
          batch,
          state,
          request,
          nonce,
          hash,
          block,
          fee,
        ]);
    const list = await listAt('alice');
    assert.equal(list.length, ids.length + this.#retries);
    for (const self of ['bob', 'charlie'])
      await until(async () => isDeepStrictEqual(await listAt(self), list), `the list of ${self}`);
    const owed = ids
      .filter((id) => !failed.includes(id) && !retried.includes(id))
      .map((id) => this.#orderOf(id));
    assert.deepEqual(
      this.ledger.paid.map(([, units]) => units).sort(),
      owed.map(({ amount, asset }) => parseUnits(amount, asset === 'ETH' ? 18 : 6)).sort(),
    );
  }

  async stopAndVerifyLogs(): Promise<void> {
    await this.daemons.atRest();
    await this.daemons.stopAll();
    const logs = PARTIES.map((self) => `state/${self}/audit.log`);
    const { status, stdout, stderr } = await this.daemons.run('alice', 'audit', 'verify', ...logs);
    assert.equal(status, 0, stdout + stderr);
  }

  #orderOf(id: Id) {
    const order: Order = this.#orders[id];
    return { id, key: 'treasury', asset: 'ETH', to: PAYEE, ...order };
  }

  [Symbol.dispose](): void {
    this.#node?.[Symbol.dispose]();
  }
}
