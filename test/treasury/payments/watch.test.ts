// Tests the checks of nodes and balances: what they show, what the chat hears, and how many calls they take.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { accountLines } from '#src/apps/cli/status-accounts.js';
import { PAYMENTS } from '#src/apps/endpoints/console/sections/payments.js';
import { Metrics } from '#src/apps/endpoints/metrics.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { status } from '#src/signer/api/status-schemas.js';
import { HttpNode } from '#src/treasury/nodes/node.js';
import { Nodes } from '#src/treasury/nodes/nodes.js';
import { type AccountWatch, type NodeChecks, WATCH_MILLIS } from '#src/treasury/payments/watch.js';
import { PaymentConsoles } from '../../support/approvals/payment-consoles.js';
import { DaemonsWithKey, nobody } from '../../support/daemons/daemons.js';
import { PayingDaemons, paymentsPolicy } from '../../support/daemons/payments.js';
import { ETHER, GWEI, Ledger } from '../../support/network/ledger.js';
import { StandInNode } from '../../support/network/stand-in-node.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const [MINUTE, HOUR] = [60_000, 3_600_000];
/** The most that a payment of the coin may cost at the ledger's usual fees. */
const FEE = 21_000n * 21n * GWEI;

/** What the metrics need of a daemon besides its nodes and accounts. */
const EMPTY = {
  ...{ links: [], operations: [], presignatures: [], allKeys: [], version: '', party: 'alice' },
  ...{ waitingHere: 0, requests: 0, damaged: 0, frozen: 0, isDiskStalled: false },
  ...{ backups: { complete: 0 }, approvalPolicy: { otherAt: [] }, audit: { n: 0 } },
};

/** A party that watches the ledger. `blocks` has the block of each of its nodes, or undefined if it is dead. */
async function start(funds = { coin: ETHER, token: 0n }) {
  const consoles = await PaymentConsoles.start(shared);
  const { cluster } = consoles;
  cluster.ledger.funds = funds;
  // The ledger gets no blocks by itself.
  cluster.ledger.client = 'anvil/v1.0.0';
  const nodes = { blocks: [100] as (number | undefined)[], failures: 0, checks: 0 };
  const checks: NodeChecks = {
    failuresOf: () => nodes.failures,
    async health(chain) {
      nodes.checks += 1;
      return nodes.blocks.map((block, at) => ({
        ...{ number: at + 1, chain, url: 'https://node.example.com/*', inUse: at === 0, block },
        problem: block === undefined ? 'cannot be reached (ECONNREFUSED)' : undefined,
      }));
    },
  };
  const begin = (): AccountWatch =>
    cluster
      .at('alice')
      .payments.watch(checks, (found) => consoles.notifications.get('alice')!.onFinding(found));
  const party = {
    ...{ cluster, nodes, posts: consoles.posts, watch: begin() },
    async restart(): Promise<void> {
      await consoles.restart('alice');
      party.watch = begin();
    },
    /** Returns the events that the chat gets meanwhile. */
    async hears(millis: number): Promise<string[]> {
      const before = consoles.posts.length;
      await cluster.passQuickly(millis);
      await cluster.pass(5_000);
      return consoles.posts.slice(before).map(({ event }) => event);
    },
  };
  return party;
}

test('the chat hears once of low gas and once of its end, also across restarts', async () => {
  const party = await start({ coin: 10n * FEE - 1n, token: 0n });
  assert.deepEqual(await party.hears(2 * WATCH_MILLIS), ['gas-low']);
  assert.match(
    party.posts[0]!.text,
    /^Gas is running out at `alice`\nKey: `treasury`\nChain: `Ethereum`\nAddress: `0x\w{40}`\nBalance: `0.0044\d+ ETH`\n.*: `9`/,
  );
  const accounts = status.shape.accounts.parse(party.watch.accounts);
  assert.match(
    accountLines({ accounts } as never).join('\n'),
    /^Balance,treasury on Ethereum: 0.0044\d+ ETH, 0 USDC\nLow gas,treasury has gas for 9 more payments: send ETH to 0x/,
  );
  await party.restart();
  assert.deepEqual(await party.hears(MINUTE), []);
  party.cluster.ledger.funds.coin += 1n;
  await party.restart();
  assert.deepEqual(await party.hears(2 * WATCH_MILLIS), ['gas-restored']);
});

test('slightly lower fees do not end the warning, and a top-up that somebody looks at does', async () => {
  const { cluster, hears, watch } = await start({ coin: 9n * FEE, token: 0n });
  assert.deepEqual(await hears(MINUTE), ['gas-low']);
  cluster.ledger.baseFee = 7n * GWEI;
  assert.deepEqual([await hears(45 * MINUTE), watch.accounts[0]!.isGasLow], [[], false]);
  cluster.ledger.funds.coin += FEE;
  await cluster.run('alice', 'balances', {});
  assert.deepEqual(await hears(5_000), ['gas-restored']);
});

test('an unused key needs no gas, and one with a token needs that of token transfers', async () => {
  const { cluster, hears, watch } = await start({ coin: 0n, token: 0n });
  assert.deepEqual([await hears(MINUTE), watch.accounts[0]!.paymentsLeft], [[], undefined]);
  cluster.ledger.funds = { coin: 20n * FEE, token: 1n };
  assert.deepEqual(await hears(WATCH_MILLIS), ['gas-low']);
});

test('a payment that uses up the gas is followed by the warning', async () => {
  const { cluster, hears, posts } = await start();
  await hears(MINUTE);
  await cluster.pay('alice', 'invoice', '0.999');
  await cluster.reaches('alice', 'invoice', 'paid');
  await hears(20_000);
  assert.equal(posts.at(-1)!.event, 'gas-low');
});

test('a top-up ends the back-off of a payment that waits for it', async () => {
  const { cluster, hears } = await start({ coin: 6n * ETHER, token: 0n });
  const { request } = await cluster.pay('alice', 'invoice', '5');
  cluster.ledger.funds.coin = ETHER;
  cluster.approve(request!);
  await hears(30 * MINUTE);
  const tries = (): number => cluster.ledger.calls.filter((each) => each === 'eth_estimateGas').length;
  for (const before = tries(); tries() === before;) await cluster.passQuickly(5_000);
  cluster.ledger.funds.coin = 6n * ETHER;
  await cluster.run('alice', 'balances', {});
  await cluster.pass(20_000);
  assert.equal(cluster.ledger.paid.length, 1);
});

test('the chat hears once that no node works and once that one does, however they flap', async () => {
  const party = await start();
  const { nodes, hears } = party;
  const fail = (): void =>
    void Object.assign(nodes, { blocks: [undefined, undefined], failures: nodes.failures + 1 });
  nodes.blocks = [undefined, 100];
  assert.deepEqual(await hears(2 * MINUTE), []);
  fail();
  assert.deepEqual(await hears(10_000), [], 'a short failure is no news');
  nodes.blocks = [100, 100];
  assert.deepEqual(await hears(2 * MINUTE), []);
  fail();
  assert.deepEqual(await hears(MINUTE), ['nodes-down']);
  assert.match(party.posts[0]!.text, /Reason: `node 1 cannot be reached \(ECONNREFUSED\); node 2 /);
  assert.doesNotMatch(JSON.stringify(party.posts), /node\.example/);
  await party.restart();
  nodes.checks = 0;
  assert.deepEqual(await hears(HOUR), []);
  assert.ok(nodes.checks < 50, `${nodes.checks}`);
  const events: string[] = [];
  for (let flaps = 0; flaps < 4; flaps += 1) {
    nodes.blocks = [100, 100];
    events.push(...(await hears(6 * MINUTE)));
    fail();
    events.push(...(await hears(2 * MINUTE)));
  }
  assert.deepEqual(events, ['nodes-restored', 'nodes-down']);
  nodes.blocks = [100, 100];
  assert.deepEqual(await hears(HOUR + 2 * WATCH_MILLIS), ['nodes-restored']);
});

test('a node that has stopped at a block is shown as failing', async () => {
  const { nodes, hears, watch } = await start();
  nodes.blocks = [100, 101];
  await hears(MINUTE);
  nodes.blocks = [100, 150];
  await hears(WATCH_MILLIS);
  assert.deepEqual(accountLines({ nodes: status.shape.nodes.parse(watch.nodes) } as never), [
    ['Node', '1 for Ethereum (https://node.example.com/*) has stopped at block 100, while another is at 150'],
    ['Node', '2 for Ethereum (https://node.example.com/*) works, at block 150'],
  ]);
  const problemsAt = (...blocks: number[]) =>
    watch
      .sawNodes(watch.nodes.map((node, at) => ({ ...node, block: blocks[at], problem: undefined })))
      .map(({ problem }) => problem);
  assert.deepEqual(problemsAt(100, 160), ['has stopped at block 100, while another is at 150', undefined]);
  nodes.blocks = [160, 160];
  assert.deepEqual(problemsAt(160, 160), [undefined, undefined]);
  await hears(5_000);
  assert.equal(watch.nodes[0]!.problem, undefined);
});

test('an only node that has stopped at an old block does not work, unless it is for developers', async () => {
  const party = await start();
  const { cluster, nodes, hears } = party;
  const { ledger } = cluster;
  assert.deepEqual(await hears(WATCH_MILLIS + 2 * MINUTE), []);
  ledger.client = 'Geth/v1.17.12';
  assert.deepEqual(await hears(WATCH_MILLIS), ['nodes-down']);
  assert.match(party.posts[0]!.text, /Reason: `node 1 has stopped at block 100`/);
  await party.restart();
  assert.deepEqual(await hears(WATCH_MILLIS + 2 * MINUTE), []);
  const latest = (): object => ({
    number: '0x65',
    timestamp: `0x${Math.floor(cluster.clock.now().getTime() / 1_000).toString(16)}`,
  });
  const fresh = Object.assign(new Ledger(), { answer: latest });
  ledger.divert = (method, [block]) =>
    method === 'eth_getBlockByNumber' && block === '0x65' ? fresh : undefined;
  nodes.blocks = [101];
  assert.deepEqual(await hears(2 * MINUTE), ['nodes-restored']);
});

test('an idle daemon makes at most 2,000 calls a day, with two nodes, an open console and Prometheus', async (t) => {
  using node = await StandInNode.start();
  const policy = JSON.parse(paymentsPolicy());
  const dai = { chain: 1, address: `0x${'71'.repeat(20)}`, symbol: 'DAI', decimals: 6 };
  const tokens = [...policy.tokens, dai];
  const cluster = await PayingDaemons.start(shared, { policy: JSON.stringify({ ...policy, tokens }) });
  const { ledger } = node;
  const sixes = Object.assign(new Ledger(), { answer: () => `0x${'6'.padStart(64, '0')}` });
  ledger.divert = (_, [call]) => ((call as { to?: string })?.to === dai.address ? sixes : undefined);
  const {
    payments,
    context: { service },
  } = cluster.at('alice');
  const url = `${node.address.url}/secret-api-key`;
  const nodes = new Nodes(
    [url, `${url}-2`].map((url) => ({ chain: 1, url })),
    service.context,
  );
  cluster.ownNodes.set('alice', nodes.of(1) as never);
  // The clock must stand still while a call is on a socket.
  const open = new Set<Promise<unknown>>();
  for (const method of ['callRaw', 'probe'] as const) {
    const original = HttpNode.prototype[method] as (...given: unknown[]) => Promise<unknown>;
    t.mock.method(HttpNode.prototype, method, function (this: HttpNode, ...given: unknown[]) {
      const call: Promise<unknown> = original.apply(this, given).finally(() => open.delete(call));
      open.add(call);
      return call;
    });
  }
  const watch = payments.watch(nodes, () => {});
  const metrics = new Metrics(() => ({ ...EMPTY, nodes: watch.nodes, accounts: watch.accounts }) as never);
  const [, balances] = PAYMENTS.routes['GET /balances/:key']!;
  const call = { service, params: { key: 'treasury' }, person: undefined, user: nobody(), check() {} };
  let scraped = '';
  for (let step = 0; step < 2 * 24 * 60; step += 1) {
    cluster.clock.pass(30_000);
    ledger.mine();
    await balances({ ...call, input: step === 0 ? {} : { again: '' } });
    do {
      await Promise.all(open);
      await new Promise(setImmediate);
    } while (open.size > 0);
    if (step % 10 === 0) scraped = await metrics.text();
  }
  t.diagnostic(`${ledger.calls.length} calls`);
  assert.ok(ledger.calls.length > 1_000 && ledger.calls.length <= 2_000, `${ledger.calls.length}`);
  assert.equal(scraped.match(/^ecdsa_mpc_(balance\{|node_up.* 1$)/gm)?.length, 3 + 2);
  assert.doesNotMatch(JSON.stringify([scraped, watch.nodes]), /secret/);
});
