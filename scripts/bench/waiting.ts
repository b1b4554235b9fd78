/**
 * Measures the effect of many payments that wait for approvers: on the daemons' memory, and on the speed of
 * signatures that need no approval.
 *
 * The payments wait at all three daemons. Signatures are measured for ten seconds in each mode, and then the
 * memory. The time of the list is the median of three `requests` calls, which briefly take more memory.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { policyWith } from '#test/support/approvals/people.js';
import { Daemons, type Setting } from './daemons.js';
import { duration, middle, printTable, QUICK, type Row, rounded } from './measure.js';

export const SETTING: Setting = {
  signers: 2,
  parties: 3,
  multiplication: 'ot',
  curve: 'P-256',
  policy: policyWith(
    { name: 'keys', operation: 'keygen', approvals: 0 },
    { name: 'free', operation: 'sign', kind: 'bytes', approvals: 0 },
    { name: 'payments', operation: 'sign', kind: 'ethereum', approvals: 2 },
  ),
};

export const COUNTS = QUICK ? [0, 100] : [0, 2_500, 5_000, 10_000];
const MILLIS = QUICK ? 1_000 : 10_000;

/** An unsigned payment of 1 ETH. */
const PAYMENT = Buffer.from(
  `02f00107843b9aca008506fc23ac0082520894${'35'.repeat(20)}880de0b6b3a764000080c0`,
  'hex',
).toString('base64');

/** Creates the key for the payments, and warms the daemons up. */
export async function prepare(daemons: Daemons): Promise<void> {
  await daemons.ask({ do: 'keygen', name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
  for (const atATime of [1, 64]) await daemons.signFor(MILLIS, atATime);
}

/** Submits payments until `count` of them are waiting. */
export async function fillTo(daemons: Daemons, count: number): Promise<void> {
  const waiting = async (): Promise<number> =>
    Number((await daemons.ask({ do: 'status' }, 'bob')).waitingHere);
  const params = { do: 'sign', key: 'treasury', items: [{ message: PAYMENT }], detach: true };
  let made = await waiting();
  const client = async (): Promise<void> => {
    while (made < count) await daemons.ask({ ...params, note: `invoice ${++made}` });
  };
  await Promise.all(Array.from({ length: 32 }, client));
  while ((await waiting()) !== count) await pause(200);
}

export async function benchWaiting(): Promise<void> {
  await using daemons = await Daemons.start(SETTING);
  await daemons.keygen(SETTING.curve);
  await prepare(daemons);
  const rows: Row[] = [];
  for (const count of COUNTS) {
    await fillTo(daemons, count);
    const [row, rush] = [await daemons.signFor(MILLIS, 1), await daemons.signFor(MILLIS, 64)];
    const memory = daemons.sizes.memory.slice(0, 2);
    const lists: number[] = [];
    for (let turn = 0; turn < 3; turn += 1) {
      const began = performance.now();
      await daemons.ask({ do: 'requests' });
      lists.push(performance.now() - began);
    }
    rows.push([
      count.toLocaleString('en-US'),
      ...memory.map((megabytes) => `${megabytes} MB`),
      ...[row, rush].map(({ perSecond }) => `${rounded(perSecond)} a second`),
      duration(row.cpu),
      duration(middle(lists)),
    ]);
  }
  printTable(
    'Waiting requests',
    [
      'waiting',
      'memory of the initiator',
      'memory of a peer',
      'other signatures, one after the other',
      '64 at a time',
      'CPU of a signature',
      'list of all',
    ],
    rows,
  );
}
