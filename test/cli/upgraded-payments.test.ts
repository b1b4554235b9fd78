// Upgrades real daemons of 0.5.0 one at a time, while they have payments in every state. Each payment must be
// paid once. The tests build on each other.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { parseUnits } from 'viem';
import type { Payment } from '#src/core/payment.js';
import { RESERVATION_MILLIS } from '#src/daemon/claims/claims.js';
import { PAYEE, PEOPLE, policyFile } from '../support/approvals/approvals.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { TOKEN } from '../support/network/ledger.js';
import { StandInNode } from '../support/network/stand-in-node.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { decide, SETTINGS } from '../support/released/busy-daemons.js';
import { buildRelease, LACKS_RELEASES } from '../support/released/checkout.js';
import { PARTIES } from '../support/released/release.js';
import { TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

/** The state in which 0.5.0 leaves each payment. More than 1 ETH needs two approvers. */
const ORDERS = {
  paid: { amount: '0.1' },
  rejected: { amount: '2' },
  // These three are sent, and not mined.
  'half sped up': { amount: '3' },
  slow: { amount: '4' },
  regretted: { amount: '5' },
  'half approved': { amount: '6' },
  'small behind': { amount: '0.2' },
  'approved behind': { amount: '7' },
  'large row': { amount: '8' },
  'parked row': { amount: '9', asset: 'USDC' },
  // These two hold up their accounts, so each has its own.
  unclaimed: { amount: '10', key: 'second' },
  'half signed': { amount: '11', key: 'third' },
} as const;
type Id = keyof typeof ORDERS;
const IDS = Object.keys(ORDERS) as Id[];
const orderOf = (id: Id) => ({ id, key: 'treasury', asset: 'ETH', to: PAYEE, ...ORDERS[id] });

const tokens = [{ chain: 1, address: TOKEN, symbol: 'USDC', decimals: 6 }];
const PAYS = { operation: 'sign', chain: 1, asset: 'ETH', function: 'transfer', to: '@payees', fee: '0.1' };
const rules = [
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
Claims.prototype.decide = function (wishes) {
  return wishes.some(({ order }) => order.id === 'unclaimed') ? new Promise(() => {}) : decide.call(this, wishes);
};
AuditLog.prototype.append = function (...args) {
  if (args[0].event === 'done' && existsSync('kill')) process.kill(process.pid, 'SIGKILL');
  return append.apply(this, args);
};
await import('./dist/cli/main.js');
`;

const makeFolder = clusterFolders();

describe('payments that 0.5.0 has left', { skip: LACKS_RELEASES }, () => {
  let node: StandInNode;
  let daemons: DaemonProcesses;
  const old = {} as Record<Id, Payment>;

  const reached = (id: Id, isReached: (payment: Payment) => unknown, self = 'alice'): Promise<Payment> =>
    until(
      async () => {
        const { payment } = await daemons.call(self, 'payment', { id, key: orderOf(id).key });
        return isReached(payment) ? payment : undefined;
      },
      `the payment ${id}`,
      300,
    );
  const isIn = (wanted: Payment['state']) => (payment: Payment) => payment.state === wanted;

  async function pay(self: string, ...ids: [Id, ...Id[]]): Promise<void> {
    const payments = ids.map(orderOf).map(({ key: _, ...order }) => order);
    await daemons.call(self, 'pay', { key: orderOf(ids[0]).key, payments });
  }

  async function ask(...ids: [Id, ...Id[]]): Promise<string> {
    await pay('alice', ...ids);
    return (await reached(ids[0], ({ request }) => request)).request!;
  }

  const askAnn = (request: string) => decide(daemons, 'alice', request, ['ann', PEOPLE.ann]);
  const askBea = (request: string) => decide(daemons, 'bob', request, ['bea', PEOPLE.bea]);
  async function approve(request: string): Promise<void> {
    await askAnn(request);
    await askBea(request);
  }

  const change = async (command: 'speed-up-payment' | 'cancel-payment', id: Id): Promise<string> =>
    (await daemons.call('alice', command, { id, key: 'treasury' })).payment.replacement!.request!;

  before(async () => {
    const release = buildRelease('0.5.0', 'program');
    writeFileSync(join(release, 'faulty.js'), LAUNCHER);
    node = await StandInNode.start();
    const policy = { threshold: 2, of: PARTIES };
    const { cwd } = await makeFolder('upgrade', PARTIES, { multiplication: 'ot', policy, tokens });
    daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ ...SETTINGS, nodes: [node.address] }));
    for (const self of PARTIES)
      daemons.install(self, join(release, self === 'alice' ? 'faulty.js' : 'scripts/ecdsa-mpc.js'));
    await daemons.startAll();
    const text = JSON.stringify({ ...policyFile(), tokens, rules });
    for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text });
    for (const name of ['treasury', 'second', 'third'])
      await daemons.request('alice', 'keygen', { name, curve: 'secp256k1', kinds: ['ethereum'] });

    await pay('bob', 'paid');
    await reached('paid', isIn('paid'));
    await decide(daemons, 'alice', await ask('rejected'), ['ann', PEOPLE.ann], 'paid already');
    await reached('rejected', isIn('failed'));
    node.ledger.isAutomatic = false;
    for (const id of ['half sped up', 'slow', 'regretted'] as const) {
      await approve(await ask(id));
      await reached(id, isIn('sent'));
    }
    await askAnn(await change('speed-up-payment', 'half sped up'));
    await askAnn(await ask('half approved'));
    await pay('charlie', 'half approved');
    await pay('bob', 'small behind');
    await reached('small behind', ({ behind }) => behind, 'bob');
    await approve(await ask('approved behind'));
    await reached('approved behind', ({ behind }) => behind);
    await ask('large row', 'parked row');
    await reached('parked row', ({ nonce, reason }) => nonce === undefined && /file/.test(reason!));
    const unclaimed = await ask('unclaimed');
    await approve(unclaimed);
    const isOpen = async (): Promise<boolean> =>
      (await daemons.requests('alice')).some(({ id }) => id === unclaimed);
    await until(async () => !(await isOpen()), 'the signature');
    const last = await ask('half signed');
    for (const id of IDS) old[id] = await reached(id, () => true);
    const { ended } = daemons.at('alice');
    await askAnn(last);
    writeFileSync(join(cwd, 'kill'), '');
    await askBea(last);
    await ended;

    for (const self of PARTIES) {
      if (self !== 'alice') await daemons.stop(self);
      daemons.install(self, undefined);
      await daemons.start(self);
      // Operators take longer to reach the next party than a signing may hold its nonce.
      if (TORTURE && self === 'alice') await sleep(1.5 * RESERVATION_MILLIS);
    }
    await daemons.linked();
  });
  after(() => node?.[Symbol.dispose]());

  test('a signed payment goes on with its nonce, and needs no further approval', async () => {
    for (const id of ['half sped up', 'slow', 'regretted', 'unclaimed', 'half signed'] as const) {
      const { nonce, request } = await reached(id, isIn('sent'));
      assert.deepEqual([nonce, request], [old[id].nonce, old[id].request], id);
    }
  });

  test('a payment that needs nobody passes those that wait, and a parked row joins the request of its file', async () => {
    assert.equal((await reached('small behind', isIn('sent'), 'bob')).nonce, old['half approved'].nonce);
    const { request } = await reached(
      'large row',
      (each) => each.request && each.request !== old['large row'].request,
    );
    const parked = await reached('parked row', (each) => each.request);
    assert.deepEqual([parked.state, parked.request], ['waiting', request]);
  });

  test('a waiting speed-up keeps its approval, and sent payments can be sped up and cancelled', async () => {
    await askBea(old['half sped up'].replacement!.request!);
    await approve(await change('speed-up-payment', 'slow'));
    await change('cancel-payment', 'regretted');
    for (const id of ['half sped up', 'slow', 'regretted'] as const) {
      const { hash } = await reached(id, ({ replacement }) => replacement?.state === 'sent');
      assert.notEqual(hash, old[id].hash);
      await until(() => node.ledger.pool.some((each) => each.hash === hash), `the replacement of ${id}`);
    }
    node.ledger.isAutomatic = true;
    node.ledger.mine();
  });

  test('an unsigned payment is asked for once more, with a warning, and its old request has ended', async () => {
    for (const id of ['large row', 'approved behind', 'half approved'] as const) {
      const earlier = old[id].request!;
      const { request, nonce } = await reached(id, (each) => each.request && each.request !== earlier);
      assert.equal(nonce, undefined);
      for (const self of ['alice', 'bob']) {
        const listed = async () =>
          new Map(
            (await daemons.call(self, 'requests', { limits: true })).requests.map((each) => [each.id, each]),
          );
        const { paymentWarnings } = await until(
          async () => (await listed()).get(request!),
          `${id} at ${self}`,
        );
        assert.match(
          String(paymentWarnings),
          new RegExp(`"${id}" is also in the request ${earlier.slice(0, 16)}`),
        );
        await until(async () => !(await listed()).has(earlier), `the end of the old request at ${self}`);
      }
      await approve(request!);
      await reached(id, isIn('paid'));
    }
    await reached('parked row', isIn('paid'));
  });

  test('each payment is paid once or has failed, and all parties list it alike', async () => {
    node.ledger.finalise();
    const stateOf = (id: Id) => (id === 'rejected' || id === 'regretted' ? 'failed' : 'paid');
    for (const id of IDS) {
      await pay('charlie', id);
      await reached(id, isIn(stateOf(id)));
    }
    const listAt = async (self: string) =>
      (await daemons.call(self, 'payments', {})).payments
        .map(({ id, state, request, nonce, hash, block, fee }) => ({
          id,
          state,
          request,
          nonce,
          hash,
          block,
          fee,
        }))
        .sort((a, b) => a.id.localeCompare(b.id));
    const list = await listAt('alice');
    assert.equal(list.length, IDS.length);
    for (const self of ['bob', 'charlie'])
      await until(async () => isDeepStrictEqual(await listAt(self), list), `the list of ${self}`);
    const owed = IDS.filter((id) => stateOf(id) === 'paid').map(orderOf);
    assert.deepEqual(
      node.ledger.paid.map(([, units]) => units).sort(),
      owed.map(({ amount, asset }) => parseUnits(amount, asset === 'ETH' ? 18 : 6)).sort(),
    );
  });

  test('the continued audit logs verify', async () => {
    await daemons.atRest();
    await daemons.stopAll();
    const logs = PARTIES.map((self) => `state/${self}/audit.log`);
    const { status, stdout, stderr } = await daemons.run('alice', 'audit', 'verify', ...logs);
    assert.equal(status, 0, stdout + stderr);
  });
});
