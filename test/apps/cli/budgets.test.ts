// Tests what users type and see of budgets, with a throw-away cluster and a real node.
import assert from 'node:assert/strict';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Address } from 'viem';
import { type Cluster, startCluster } from '#src/apps/dev/testing.js';
import { connect } from '#src/apps/sdk/connect.js';
import { Chain } from '../../support/chain/chain.js';
import { PAYEE, TOKENS } from '../../support/corpus/ethereum.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

reuseProcesses();

const SHOP = 'GZXLnbRHdqWc9ZAFikCcfJHuFvUEAnVhieLx6kTvqUhf';
const STORE = 'bc1p5cyxnuxmeuwuvkwfem96lqzszd02n6xdcjrs20cac6yqjjwudpxqkedrcr';
const OFFICE = `0x${'38'.repeat(20)}`;
const ETH = { chain: 7, asset: 'ETH' };
const sign = { operation: 'sign', to: '@payees', approvals: 0 };
let chain: Chain;
let cluster: Cluster;

before(async () => {
  chain = await Chain.start(7);
  cluster = await startCluster({
    keys: ['secp256k1', 'solana'],
    nodes: [chain.node.url],
    chains: [{ chain: 7, name: 'Our Chain', coin: 'ETH' }],
    tokens: [TOKENS[0]!, { ...TOKENS[0]!, chain: 8453 }],
    lists: {
      payees: [
        { address: PAYEE, name: 'Acme Ltd' },
        { address: `0x${'37'.repeat(20)}`, name: 'Bolt' },
        { address: SHOP, name: 'Shop' },
        { address: STORE, name: 'Cold store' },
      ],
    },
    rules: [
      { name: 'small', ...sign, ...ETH, amount: '1', perDay: '10' },
      { name: 'large', ...sign, ...ETH, to: 'Acme Ltd', amount: '20', perDay: '5', approvals: 1 },
      { name: 'rent', ...sign, ...ETH, to: OFFICE, perDay: '2' },
      { name: 'invoices', ...sign, chain: 8453, asset: 'USDC', fee: '0.001', approvals: 2 },
      { name: 'sol', ...sign, chain: 'solana', asset: 'SOL', amount: '1', fee: '0.001' },
      { name: 'btc', ...sign, asset: 'BTC', perDay: '1', fee: '0.001' },
      { name: 'changes', operation: 'approvals', approvals: 1 },
    ],
    budgets: [{ name: 'ether', assets: [ETH], key: 'secp256k1', perMonth: '4' }],
  });
  const { stdout } = await run('balances', '--key=secp256k1', '--json');
  await chain.node.fund(JSON.parse(stdout).address as Address, 10n ** 20n);
  assert.equal((await run(...pay('1', 'first'), '--chain=our-chain')).status, 0);
});
after(() => Promise.all([cluster.stop(), chain.node.stop()]));

/** Runs a command, and joins the lines that it has folded. */
async function runIn(cwd: string, args: string[]) {
  const { status, stdout, stderr } = await command(args, { cwd });
  const unfolded = (text: string): string => text.replace(/\n +> */g, ' ').replace(/(?<=\S) +/g, ' ');
  return { status, stdout: unfolded(stdout), stderr: unfolded(stderr) };
}
const run = (...args: string[]) => runIn(cluster.folder, [...args, '--self=alice']);
const pay = (amount: string, id: string, to = 'Acme Ltd'): string[] => [
  'pay',
  amount,
  'ETH',
  `--to=${to}`,
  `--id=${id}`,
];

function fileOf(payee: string, ...amounts: string[]): string {
  const rows = amounts.map((amount, at) => `row-${at},${payee},${amount},ETH,Our Chain`);
  writeFileSync(join(cluster.folder, 'rows.csv'), ['id,to,amount,asset,chain', ...rows].join('\n'));
  return '--file=rows.csv';
}

test('`approvals show` says what is left of a budget', async () => {
  assert.match(
    (await run('approvals', 'show')).stderr,
    /^budget "ether", 4 ETH per month: 1 ETH used, 3 ETH left/m,
  );
  const [{ budget, period, used, left }] = JSON.parse(
    (await run('approvals', 'show', '--json')).stdout,
  ).budgets;
  assert.deepEqual([budget, period, used, left], ['ether', 'month', '1', '3']);
});

test('every dry run says what a budget would be charged, and what would be left', async () => {
  const says = /^ {2}budget "ether" would be charged 0\.5 ETH, leaving 2\.5 of 4 this month$/m;
  assert.match((await run(...pay('0.5', 'dry'), '--dry-run')).stdout, says);
  const planned = JSON.parse((await run(...pay('0.5', 'dry'), '--dry-run', '--json')).stdout);
  const { transaction } = planned.requests[0].payments[0];
  const signing = ['sign', '--dry-run', '--key=secp256k1', '--kind=ethereum', `--message=${transaction}`];
  assert.match((await run(...signing)).stdout, says);
  const { stdout } = await run('pay', fileOf('Bolt', '1', '0.75'), '--dry-run');
  assert.match(stdout, /charged 1 ETH, leaving 2 of 4.*charged 0\.75 ETH, leaving 1\.25 of 4/s);

  const service = await connect({ url: cluster.url, secret: cluster.secret });
  const key = await service.key('secp256k1');
  const { requests } = await key.dryRunPayment({ id: 'dry', amount: '2', asset: 'ETH', to: 'Acme Ltd' });
  assert.deepEqual(requests[0]!.verdict.budgets, [
    { budget: 'ether', period: 'month', unit: 'ETH', limit: '4', amount: '2', left: '1' },
  ]);
});

test('`pay` warns if waiting payments need the same budget', async () => {
  const says = /warning: with this request, waiting payments need 3\.5 ETH/;
  await run(...pay('2', 'early'), '--detach');
  assert.match((await run(...pay('1.5', 'late'), '--dry-run')).stdout, says);
  assert.match((await run(...pay('1.5', 'late'), '--detach')).stderr, says);
  for (const id of ['early', 'late']) assert.equal((await run('payments', 'cancel', id)).status, 0);
});

test('a denial by a limit or a budget begins with its cause', async () => {
  for (const [amount, to, cause] of [
    ['2.5', OFFICE, "Over today's limit: 2 ETH left"],
    ['3.5', 'Acme Ltd', `Over this month's budget "ether": 3 ETH left`],
  ] as const) {
    const dry = await run(...pay(amount, `big-${amount}`, to), '--dry-run');
    assert.ok(dry.stdout.startsWith(cause) && !dry.stdout.includes('would be charged'), dry.stdout);
    for (const [{ status, stderr }, subject] of [
      [dry, `payment "big-${amount}": `],
      [await run(...pay(amount, `big-${amount}`, to)), ''],
      [await run('pay', fileOf(to, amount)), 'rows.csv, row 2: '],
    ] as const) {
      assert.equal(status, 4);
      assert.ok(stderr.includes(`ecdsa-mpc: ${subject}`) && stderr.includes(`: ${cause}`), stderr);
    }
  }
  const together = await run('pay', fileOf('Bolt', '1', '0.9', '0.85', '0.5'), '--dry-run');
  assert.match(together.stdout, /^Over this month's budget/);
  assert.match(
    together.stderr,
    /^ecdsa-mpc: payment .*, after the other payments: Over this month's budget "ether": 0\.25 ETH left/,
  );
});

test('`approvals check` tries a payment, with the totals of a daemon or without one', async () => {
  const elsewhere = temporaryFolder();
  after(elsewhere.remove);
  const policy = join(elsewhere.folder, 'draft.json');
  cpSync(join(cluster.folder, 'state/alice/approvals.json'), policy);
  const check = ['approvals', 'check', policy];
  const alone = (...args: string[]) => runIn(elsewhere.folder, [...check, ...args]);
  const ether = ['0.5', 'eth', '--to=acme ltd', '--chain=our-chain'];
  assert.match(
    (await run(...check, ...ether)).stdout,
    /"small" applies.*charged 0\.5 ETH, leaving 2\.5 .*fee of 0\.000021 ETH/s,
  );
  assert.match((await alone(...ether)).stdout, /leaving 3\.5 .*no limit or budget has been used/s);
  assert.doesNotMatch((await alone(...ether, '--key=other')).stdout, /would be charged/);
  for (const [status, says, ...args] of [
    [
      0,
      /pay 250 USDC to .*Acme Ltd.* on Base.*wait for approvers.*"invoices" applies/s,
      '250',
      'USDC',
      '--to=Acme Ltd',
      '--chain=base',
    ],
    [4, /^The recipient 0x3636\w+ is not /m, '250', 'USDC', `--to=0x${'36'.repeat(20)}`, '--chain=base'],
    [0, /"sol" applies/, '1', 'SOL', '--to=Shop'],
    [0, /"btc" applies/, '1', 'BTC', '--to=Cold store'],
    [4, /^Over today's limit: 1 BTC left, (?!.*Over today)/ms, '1.1', 'BTC', '--to=Cold store'],
    [2, /"USDC" is on several chains/, '250', 'USDC', '--to=Acme Ltd'],
    [2, /"Shop" has no address on Bitcoin/, '1', 'BTC', '--to=Shop'],
    [2, /more than the 8 decimal places/, '0.000000001', 'BTC', '--to=Cold store'],
    [2, /needs an amount, an asset and --to/, '1', 'BTC'],
    [2, /--message is for a message/, '1', 'SOL', '--to=Shop', '--message=hi'],
  ] as const)
    for (const ended of [await alone(...args), ...(status === 0 ? [await run(...check, ...args)] : [])]) {
      assert.equal(ended.status, status, ended.stderr);
      assert.match(ended.stdout + ended.stderr, says);
    }
});

test('`approvals add-budget` proposes a budget', async () => {
  const add = (...args: string[]) => run('approvals', 'add-budget', 'Acme', '--asset=USDC', ...args);
  for (const [says, ...args] of [
    [/the budget has no limit/, '--chain=base'],
    [/--month-zone needs --per-month/, '--per-day=1', '--month-zone=UTC'],
    [/write digits with a decimal point/, '--per-month=20,000'],
    [/ambiguous: write 20000, or 20\.0000/, '--per-month=20.000'],
    [/no chain "bose".*did you mean base/s, '--per-month=1', '--chain=bose'],
  ] as const) {
    const { status, stderr } = await add(...args);
    assert.equal(status, 2);
    assert.match(stderr, says);
  }
  const limits = ['--per-day=5000', '--per-month=20000', '--month-zone=Europe/Berlin'];
  const adding = add('--chain=ethereum,Base', '--to=Acme Ltd', '--key=secp256k1', ...limits);
  await cluster.approve((await cluster.nextRequest()).id, 'ann');
  assert.equal((await adding).status, 0);
  const { budgets } = JSON.parse(readFileSync(join(cluster.folder, 'state/alice/approvals.json'), 'utf8'));
  assert.deepEqual(budgets[1], {
    name: 'Acme',
    assets: [1, 8453].map((id) => ({ chain: id, asset: 'USDC' })),
    to: ['Acme Ltd'],
    key: ['secp256k1'],
    perDay: '5000',
    perMonth: '20000',
    monthZone: 'Europe/Berlin',
  });
  const removed = await run('approvals', 'remove-token', 'USDC', '--chain=base');
  assert.match(removed.stderr, /"invoices" names USDC/);
});
