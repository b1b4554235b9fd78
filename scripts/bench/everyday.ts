/**
 * Two common workloads: occasional single signatures, and durable payments over HTTPS under a daily limit.
 *
 * The key is 2 of 3 on secp256k1, and the pool is full at the start and at the end. A limit costs eight
 * messages for each signing session, which concurrent payments share. A budget uses the same messages; its
 * cost is the ratio between two clusters that differ only in it.
 */
import { randomUUID } from 'node:crypto';
import { MAX_POOL_SIZE } from '#src/signer/daemon/presignatures/demand.js';
import { policyWith } from '#test/support/approvals/people.js';
import { Daemons, type Setting, type SteadyLoad } from './daemons.js';
import { duration, printTable, type Row } from './measure.js';
import { inTurns, Samples } from './samples.js';
import { loadAt, STEADY_MILLIS, TURNS, WALLET } from './service.js';

export const PAYEE = '35'.repeat(20);

/** An unsigned payment of 1 ETH. Each has its own nonce, so that each counts toward the limit. */
export const unsignedPayment = (index: number): Uint8Array =>
  Buffer.from(
    `02f30183${(0x100000 + index).toString(16)}843b9aca008506fc23ac0082520894${PAYEE}880de0b6b3a764000080c0`,
    'hex',
  );

/** A cluster whose rules allow payments within a daily limit. */
export const LIMITED: Setting = {
  ...WALLET,
  https: true,
  policy: policyWith(
    { name: 'keys', operation: 'keygen', approvals: 0 },
    {
      name: 'payments',
      operation: 'sign',
      kind: 'ethereum',
      chain: 1,
      asset: 'ETH',
      function: 'transfer',
      to: `0x${PAYEE}`,
      amount: '2',
      perDay: '1000000',
      fee: '0.01',
      feesPerDay: '10000',
      approvals: 0,
    },
  ),
};

/** Creates the key, lets `daemons` send durable payments over HTTPS, and warms them up. */
export async function prepareLimited(daemons: Daemons): Promise<void> {
  await daemons.keygen(WALLET.curve, ['ethereum']);
  const { key } = await daemons.clientOverHttps();
  let count = 0;
  daemons.send = () => key.sign({ message: unsignedPayment(count++) }, { idempotencyKey: randomUUID() });
  await daemons.signFor(2 * STEADY_MILLIS, loadAt());
}

interface Workload {
  readonly name: string;
  readonly setting: Setting;
  /** Creates the key, and warms the daemons up. */
  readonly prepare: (daemons: Daemons) => Promise<void>;
  readonly measure: (daemons: Daemons) => Promise<SteadyLoad>;
}

export const WORKLOADS: readonly Workload[] = [
  {
    name: 'a signature every 0.4 s',
    setting: WALLET,
    async prepare(daemons) {
      await daemons.keygen(WALLET.curve);
      await daemons.signFor(STEADY_MILLIS, 1);
      daemons.gap = 400;
    },
    measure: (daemons) => daemons.steady(3 * STEADY_MILLIS, 1),
  },
  {
    name: `durable payments over HTTPS under a daily limit, ${loadAt()} at a time`,
    setting: LIMITED,
    prepare: prepareLimited,
    measure: (daemons) => daemons.steady(2 * STEADY_MILLIS, loadAt()),
  },
];

/** Compares two clusters that differ only in a budget. They take turns. */
async function compareBudget(): Promise<void> {
  const budgets = [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], perMonth: '100000000' }];
  // A pool that changes its size would move the cost of presignatures from one sample to another.
  const setting = { ...LIMITED, presignatures: MAX_POOL_SIZE.ot };
  await using plain = await Daemons.start(setting);
  await using capped = await Daemons.start({
    ...setting,
    policy: JSON.stringify({ ...JSON.parse(LIMITED.policy!), budgets }),
  });
  const [both, samples] = [[plain, capped] as const, new Samples()];
  for (const daemons of both) await prepareLimited(daemons);
  const cpuOf = async (daemons: Daemons): Promise<number> => {
    await daemons.refilled();
    const before = daemons.cpu;
    await daemons.sign(4 * loadAt(), loadAt());
    await daemons.refilled();
    return (daemons.cpu - before) / (4 * loadAt());
  };
  for (let turn = 0; turn < 5 * TURNS; turn += 1)
    samples.add(`${loadAt()} at a time`, await inTurns(turn, (which) => cpuOf(both[which])));
  samples.print('CPU of a payment under a daily limit', duration, ['without a budget', 'with one']);
}

export async function benchEveryday(): Promise<void> {
  const rows: Row[] = [];
  for (const { name, setting, prepare, measure } of WORKLOADS) {
    await using daemons = await Daemons.start(setting);
    await prepare(daemons);
    const { cpu, mainThread } = await measure(daemons);
    rows.push([name, duration(cpu), duration(mainThread)]);
  }
  printTable(
    'Everyday workloads',
    ['workload', 'CPU of a signature', 'of it in the busiest main thread'],
    rows,
  );
  await compareBudget();
}
