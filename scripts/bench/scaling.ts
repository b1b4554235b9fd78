/**
 * Measures the gain from a second core, a second initiator and a second cluster. It needs two cores and
 * `taskset`.
 *
 * Each initiator gets 64 requests at a time, for a 2-of-3 key on secp256k1. To estimate the rate of parties
 * on separate machines, take the lowest of these bounds:
 *
 * - Each signer needs half the CPU of a signature, and can spread that over its cores.
 * - One main thread handles requests, peer connections and the log, so more than about three cores do not
 *   help. More initiators gain up to 50 %, and only if they use all three quorums evenly.
 * - An initiator gets 128 presignatures in about 3.5 round trips.
 *
 * Clusters share nothing, so their rates add up.
 */
import { readFileSync } from 'node:fs';
import { Daemons } from './daemons.js';
import { duration, printTable, type Row, rounded } from './measure.js';
import { STEADY_MILLIS, WALLET } from './service.js';

/** The number of concurrent requests at each initiator. */
const AT_A_TIME = 64;

/** The cores on which this process may run. */
function ownCores(): string[] {
  const [, list = ''] = /Cpus_allowed_list:\s*(\S+)/.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  return list.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => String(first + i));
  });
}

async function rowOf(name: string, ...clusters: readonly Daemons[]): Promise<Row> {
  const loads = await Promise.all(
    clusters.map((each) => each.steady(STEADY_MILLIS, AT_A_TIME * each.requesters.length)),
  );
  return [
    name,
    rounded(loads.reduce((sum, { perSecond }) => sum + perSecond, 0)),
    duration(Math.max(...loads.map(({ cpu }) => cpu))),
    duration(Math.max(...loads.map(({ mainThread }) => mainThread))),
  ];
}

export async function benchScaling(): Promise<void> {
  const [first, second] = ownCores();
  if (first === undefined || second === undefined)
    return console.log('\nThe benchmark of scaling needs two cores.');
  await using one = await Daemons.start(WALLET);
  await using other = await Daemons.start(WALLET);
  for (const daemons of [one, other]) {
    await daemons.keygen(WALLET.curve);
    await daemons.signFor(2 * STEADY_MILLIS, AT_A_TIME);
  }
  one.pin(first);
  other.pin(second);
  const rows = [await rowOf('one core', one)];
  const twoClusters = await rowOf('two clusters, a core for each', one, other);
  one.pin(`${first},${second}`);
  rows.push(await rowOf('two cores', one));
  one.requesters = ['alice', 'bob'];
  // Warm up the initiator code at the second party, too.
  await one.signFor(STEADY_MILLIS, 2 * AT_A_TIME);
  rows.push(await rowOf('two cores, two initiators', one), twoClusters);
  printTable(
    'Scaling',
    ['', 'signatures a second', 'CPU of a signature', 'of it in the busiest main thread'],
    rows,
  );
}
