/**
 * Compares the CPU time of a payment with an id to that of a durable signature of a transaction. Both use one
 * cluster, one client and one rule, and take turns.
 *
 * A row is the median of seven samples, and its ratio the median of the single ratios. The CPU of the mock
 * node is not counted, and neither is the later check that a block is final.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { MAX_POOL_SIZE } from '#src/signer/daemon/presignatures/demand.js';
import { CONSOLES, PEOPLE } from '#test/support/approvals/approvals.js';
import { manyPayees, payeeAt } from '#test/support/approvals/many-payees.js';
import { StandInNode } from '#test/support/network/stand-in-node.js';
import { Daemons, type HttpsClient, type Setting } from './daemons.js';
import { LIMITED, PAYEE, unsignedPayment } from './everyday.js';
import { measureKeptIds } from './kept-ids.js';
import { bytesIn, duration, middle, printTable, QUICK, type Row, rounded } from './measure.js';
import { type Both, inTurns, Samples } from './samples.js';
import { FAR, loadAt, WALLET } from './service.js';

/** The size of a sample. It is a count, so that a busy machine does not change what a sample contains. */
const countAt = (atATime: number): number => (atATime === 1 ? 32 : 256) / (QUICK ? 8 : 1);

const WARM_UP_TURNS = QUICK ? 1 : 3;

/** Single ratios differ by a tenth, so this benchmark takes more samples than the others. */
const TURNS = QUICK ? 1 : 7;

interface Way {
  readonly name: string;
  readonly send: () => Promise<unknown>;
}

/**
 * For one transaction: the CPU time of all daemons in milliseconds, their calls to the node, and the bytes
 * that the requester adds to its audit log and history.
 */
type Cost = Readonly<Record<'cpu' | 'calls' | 'logs', number>>;

const pay = ({ key }: HttpsClient, amount: string): Promise<unknown> =>
  key.pay({ id: randomUUID(), amount, asset: 'ETH', to: `0x${PAYEE}` });

/**
 * The durable signature comes first, because the ratios refer to it. The rule allows 2 ETH in one request, so
 * the amount decides how many concurrent payments can share one.
 */
function waysOf(client: HttpsClient): Way[] {
  let count = 0;
  return [
    {
      name: 'a durable signature',
      send: () => client.key.sign({ message: unsignedPayment(count++) }, { idempotencyKey: randomUUID() }),
    },
    { name: 'a payment of 0.1 ETH, until it is paid', send: () => pay(client, '0.1') },
    { name: 'a payment of 1 ETH, until it is paid', send: () => pay(client, '1') },
  ];
}

/** Measures from a full pool until the pool is full again, so that the presignatures are included. */
async function costOf(daemons: Daemons, { ledger }: StandInNode, way: Way, atATime: number): Promise<Cost> {
  const logged = (): number => bytesIn(daemons.stateFolderOf('alice'), /^(audit|history)/);
  const [count, cpu, calls, logs] = [countAt(atATime), daemons.cpu, ledger.calls.length, logged()];
  daemons.send = way.send;
  await daemons.sign(count, atATime);
  await daemons.refilled();
  return {
    cpu: (daemons.cpu - cpu) / count,
    calls: (ledger.calls.length - calls) / count,
    logs: (logged() - logs) / count,
  };
}

async function measureCpu(): Promise<void> {
  using node = await StandInNode.start();
  // A pool that changes its size would move the cost of presignatures from one sample to another.
  const presignatures = MAX_POOL_SIZE.ot;
  await using daemons = await Daemons.start({ ...LIMITED, presignatures, nodes: [node.address] });
  await daemons.keygen(WALLET.curve, ['ethereum']);
  const all = waysOf(await daemons.clientOverHttps());
  for (let turn = 0; turn < WARM_UP_TURNS; turn += 1)
    for (const way of all) await costOf(daemons, node, way, loadAt());
  const rows: Row[] = [];
  for (const atATime of [loadAt(), 1]) {
    // A lone payment shares nothing, whatever its amount.
    const ways = atATime === 1 ? all.slice(0, 2) : all;
    const samples = new Map(ways.map((way): [Way, Cost[]] => [way, []]));
    // Every second turn has the reverse order, because Node.js keeps optimising the daemons' code.
    for (let turn = 0; turn < TURNS; turn += 1)
      for (const way of turn % 2 === 0 ? ways : ways.toReversed())
        samples.get(way)!.push(await costOf(daemons, node, way, atATime));
    const baseline = samples.get(ways[0]!)!;
    for (const [{ name }, costs] of samples) {
      const ratios = costs.map(({ cpu }, turn) => cpu / baseline[turn]!.cpu);
      rows.push([
        name,
        String(atATime),
        duration(middle(costs.map(({ cpu }) => cpu))),
        middle(ratios).toFixed(2),
        costs === baseline ? '' : `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`,
        rounded(middle(costs.map(({ calls }) => calls))),
        `${rounded(middle(costs.map(({ logs }) => logs)) / 1000)} kB`,
      ]);
    }
  }
  const heading = ['call', 'at a time', 'CPU', 'ratio', 'single ratios', 'calls to the node', 'logs'];
  printTable('Payments', heading, rows);
}

/** A cluster, with the call that it is measured by. */
interface Contestant {
  readonly setting: Setting;
  readonly root?: string;
  readonly wayOf: (client: HttpsClient) => Way;
}

const plainAt = (root: string): Contestant => ({
  setting: LIMITED,
  root,
  wayOf: (client) => waysOf(client).at(-1)!,
});

/** A cluster whose rule pays a list of `count` payees, each with a hold that has ended. */
function withPayees(count: number): Contestant {
  const policy = { ...JSON.parse(LIMITED.policy!), lists: { payees: manyPayees(count) } };
  policy.rules[1].to = '@payees';
  // Each cluster pays 100 payees from all over its list, so that only the length of the list differs.
  const names = Array.from({ length: 100 }, (_, at) => payeeAt((at * count) / 100).name);
  let sent = 0;
  return {
    setting: { ...LIMITED, policy: JSON.stringify(policy) },
    wayOf: ({ key }) => ({
      name: 'by name',
      send: () => key.pay({ id: randomUUID(), amount: '0.1', asset: 'ETH', to: names[sent++ % 100]! }),
    }),
  };
}

/** Measures the CPU time of a payment in two clusters, which take turns. */
async function contest(contestants: Both<Contestant>): Promise<Samples> {
  await using running = new AsyncDisposableStack();
  const costs: ((atATime: number) => Promise<Cost>)[] = [];
  for (const { setting, root, wayOf } of contestants) {
    const node = running.use(await StandInNode.start());
    const presignatures = MAX_POOL_SIZE.ot;
    const daemons = running.use(
      await Daemons.start({ ...setting, presignatures, nodes: [node.address] }, root),
    );
    await daemons.keygen(WALLET.curve, ['ethereum']);
    const way = wayOf(await daemons.clientOverHttps());
    costs.push((atATime) => costOf(daemons, node, way, atATime));
  }
  const samples = new Samples();
  for (const atATime of [loadAt(), 1])
    for (let turn = atATime === 1 ? -1 : -WARM_UP_TURNS; turn < TURNS; turn += 1) {
      const cpus = await inTurns(turn, async (which) => (await costs[which]!(atATime)).cpu);
      if (turn >= 0) samples.add(`${atATime} at a time`, cpus);
    }
  return samples;
}

export async function comparePayments([earlier, present]: Both<string>): Promise<void> {
  const samples = await contest([plainAt(earlier), plainAt(present)]);
  samples.print('CPU of a payment of 1 ETH, until it is paid: a ratio below 1 is a gain');
}

export async function comparePayees([earlier, present]: Both<string>): Promise<void> {
  const samples = await contest([
    { ...withPayees(5_000), root: earlier },
    { ...withPayees(5_000), root: present },
  ]);
  samples.print('CPU of a payment to one of 5,000 payees, until it is paid: a ratio below 1 is a gain');
}

export async function benchPayees(): Promise<void> {
  const samples = await contest([withPayees(100), withPayees(5_000)]);
  samples.print('CPU of a payment by name, until it is paid', duration, ['100 payees', '5,000 payees']);
}

/** Measures the time from the last approval of a payment until the node has its transaction. */
async function measureApproved(): Promise<void> {
  using node = await StandInNode.start();
  const policy = JSON.parse(LIMITED.policy!);
  policy.rules[1].approvals = 2;
  const setting = { ...LIMITED, policy: JSON.stringify(policy), delay: FAR, nodes: [node.address] };
  await using daemons = await Daemons.start(setting);
  await daemons.keygen(WALLET.curve, ['ethereum']);
  const { hash } = await daemons.ask({ do: 'approval-policy' });
  const times: number[] = [];
  // The first payment makes the pairwise setup.
  for (let turn = 0; turn <= TURNS; turn += 1) {
    const order = { id: randomUUID(), amount: '1', asset: 'ETH', to: `0x${PAYEE}` };
    const [{ request: id }] = (await daemons.ask({ do: 'pay', payments: [order] })).payments as [
      { request: string },
    ];
    for (const [person, party] of [
      ['ann', 'alice'],
      ['bea', 'bob'],
    ] as const) {
      await pause(1_000);
      const decision = {
        person,
        decision: 'approved',
        until: Date.now() + 60_000,
        policy: String(hash),
      } as const;
      const approval = PEOPLE[person].approve(id, decision, { origin: CONSOLES[party] });
      times[turn] = performance.now();
      await daemons.ask({ do: 'give-approval', id, approval }, party);
    }
    while (node.ledger.offered.length <= turn) await pause(5);
    times[turn] = performance.now() - times[turn]!;
  }
  const row = [
    'from the last approval to the node',
    duration(middle(times.slice(1))),
    duration(Math.max(...times.slice(1))),
  ];
  printTable(`An approved payment, with round trips of ${FAR} ms`, ['', 'median', 'slowest'], [row]);
}

export async function benchLedger(): Promise<void> {
  using node = await StandInNode.start();
  await using daemons = await Daemons.start({ ...LIMITED, nodes: [node.address] });
  await daemons.keygen(WALLET.curve, ['ethereum']);
  await pay(await daemons.clientOverHttps(), '1');
  await measureKeptIds(daemons);
}

export async function benchPayments(): Promise<void> {
  await measureApproved();
  await measureCpu();
}
