/**
 * Set-up, presigning and signing among 2, 3 and 4 parties over one curve and level, by both multiplications: in one
 * process over a network in memory, with as many worker threads as there are cores. Primes are stored ones: finding
 * them is measured apart.
 */
import { availableParallelism } from 'node:os';
import { concatBytes, randomBytes } from '#src/core/bytes.js';
import { allOf } from '#src/crypto/access/policy.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { WorkerPool } from '#src/protocol/compute/pool.js';
import * as jobs from '#src/protocol/multiplication/ot-jobs.js';
import { sharingState } from '#src/protocol/refresh.js';
import { MemoryCluster, type TestParty, testParty } from '#test/support/protocol/memory-network.js';
import {
  keygenAt,
  type MultiplicationName,
  presignAt,
  presignBatchAt,
  quickKey,
  setUpAt,
  signAt,
  testMultiplication,
} from '#test/support/protocol/protocols.js';
import { millis, printTable } from './measure.js';

const NAMES = ['alice', 'bob', 'charlie', 'dave'];
const MESSAGE = new TextEncoder().encode('Hello, MPC World!');
const REPEATS = 5;
/** Set-ups of an ordered pair, and uses of each. */
const PAIR_REPEATS = 5;
const USES = 10;
/** Presignatures made in one session, and about how many are made to measure each size. */
const BATCHES = [1, 8, 64];
const BATCH_USES = { paillier: 8, ot: 64 };

interface Cost {
  readonly cpu: number;
  readonly wall: number;
}

/** What `act` of all parties at once returns, and what it costs: CPU of all threads together, and time. */
async function measured<T>(parties: readonly TestParty[], act: (party: TestParty) => Promise<T>) {
  const start = performance.now();
  const before = process.cpuUsage();
  const results = await Promise.all(parties.map(act));
  const { user, system } = process.cpuUsage(before);
  return { results, cost: { cpu: (user + system) / 1000, wall: performance.now() - start } };
}

const median = (costs: readonly Cost[]): Cost => {
  const middle = (values: number[]) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0;
  return { cpu: middle(costs.map(({ cpu }) => cpu)), wall: middle(costs.map(({ wall }) => wall)) };
};

/** Costs of one n-of-n key of P-256 at level 112. */
async function benchParties(count: number, name: MultiplicationName, pool: WorkerPool) {
  const curve = curveByName('P-256');
  const names = NAMES.slice(0, count);
  const policy = allOf(names);
  const cluster = new MemoryCluster(names);
  const parties = names.map((name) => testParty(cluster, name, { compute: pool.compute }));
  const multiplicationOf = ({ self }: TestParty) => testMultiplication(curve, names.indexOf(self), name);

  const keygen = await measured(parties, (party) => keygenAt(party, curve, policy));
  const setUp = await measured(parties, (party) => setUpAt(party, multiplicationOf(party)));
  const states = new Map(
    keygen.results.map((share, k) => [share.self, sharingState(share, setUp.results[k]!)]),
  );

  const presigning: Cost[] = [];
  const signing: Cost[] = [];
  for (let k = 0; k <= REPEATS; k += 1) {
    const presigned = await measured(parties, (party) =>
      presignAt(party, names, states.get(party.self)!, multiplicationOf(party), `presign ${k}`),
    );
    const signed = await measured(parties, (party) => {
      const presignature = presigned.results[names.indexOf(party.self)]!;
      return signAt(party, presignature, states.get(party.self)!.share, MESSAGE, names, `sign ${k}`);
    });
    // The first time warms up the threads, as the set-up does in a process of its own.
    if (k === 0) continue;
    presigning.push(presigned.cost);
    signing.push(signed.cost);
  }
  for (const state of states.values()) state[Symbol.dispose]();
  return { keygen: keygen.cost, 'set-up': setUp.cost, presign: median(presigning), sign: median(signing) };
}

/** CPU of one presignature per party, by the number that a session makes. */
async function benchBatches(count: number, name: MultiplicationName, pool: WorkerPool): Promise<string[]> {
  const curve = curveByName('P-256');
  const names = NAMES.slice(0, count);
  const states = await quickKey(curve, allOf(names), names, { multiplication: name });
  const cluster = new MemoryCluster(names);
  const parties = names.map((party) => testParty(cluster, party, { compute: pool.compute }));
  const costs: string[] = [];
  for (const batch of BATCHES) {
    const samples: Cost[] = [];
    // About as many presignatures for each size. The first batch warms up the threads.
    for (let k = 0; k <= Math.max(1, BATCH_USES[name] / batch); k += 1) {
      const { results, cost } = await measured(parties, (party) => {
        const multiplication = testMultiplication(curve, names.indexOf(party.self), name);
        const operation = `presign ${batch} ${k}`;
        return presignBatchAt(party, names, states.get(party.self)!, multiplication, operation, batch);
      });
      for (const presignature of results.flat()) presignature[Symbol.dispose]();
      if (k > 0) samples.push(cost);
    }
    costs.push(millis(median(samples).cpu / count / batch));
  }
  for (const state of states.values()) state[Symbol.dispose]();
  return costs;
}

/** CPU of one ordered pair, by jobs as parties run them: base transfers, and a use. */
async function benchPair(pool: WorkerPool): Promise<void> {
  const rows: string[][] = [];
  for (const curve of (['P-256', 'secp256k1'] as const).map(curveByName)) {
    const cpu = {
      'base transfers': [] as number[],
      open: [] as number[],
      respond: [] as number[],
      finish: [] as number[],
    };
    const timed = async <T>(samples: number[], act: () => Promise<T>): Promise<T> => {
      const before = process.cpuUsage();
      const result = await act();
      const { user, system } = process.cpuUsage(before);
      samples.push((user + system) / 1000);
      return result;
    };
    const { compute } = pool;
    for (let k = 0; k < PAIR_REPEATS; k += 1) {
      const context = { sid: randomBytes(32), step: 'bench', curve: curve.name, receiver: 'r', sender: 's' };
      const sids = [context.sid];
      const { asReceiver, asSender } = await timed(cpu['base transfers'], async () => {
        const { points, secret } = await compute(jobs.choose, { context });
        const made = await compute(jobs.transfer, { context, points });
        const { A, secret: asReceiver } = made!;
        const received = await compute(jobs.receive, { context, points, A, secret });
        return { asReceiver, asSender: received!.secret };
      });
      for (let use = 0; use < USES; use += 1) {
        const a = concatBytes(...[0, 1].map(() => curve.scalarBytes(curve.randomScalar(randomBytes))));
        const opened = await timed(cpu.open, () => compute(jobs.open, { context, sids, secret: asReceiver }));
        const { extension } = opened;
        const answer = await timed(cpu.respond, () =>
          compute(jobs.respond, { context, sids, extension, secret: { ...asSender, a } }),
        );
        const { corrections } = answer!;
        await timed(cpu.finish, () =>
          compute(jobs.finish, { context, sids, corrections, secret: opened.secret }),
        );
      }
    }
    const middle = (samples: number[]) => samples.sort((x, y) => x - y)[Math.floor(samples.length / 2)] ?? 0;
    const costs = Object.values(cpu).map(middle);
    const [, ...use] = costs;
    rows.push([curve.name, ...[...costs, use.reduce((sum, cost) => sum + cost)].map(millis)]);
  }
  printTable('One ordered pair by oblivious transfer, CPU of both sides', [
    ['', 'base transfers', 'open', 'respond', 'finish', 'a use'],
    ...rows,
  ]);
}

export async function benchProtocols(): Promise<void> {
  const pool = new WorkerPool();
  try {
    const rows: string[][] = [];
    for (const count of [2, 3, 4]) {
      const [paillier, ot] = [
        await benchParties(count, 'paillier', pool),
        await benchParties(count, 'ot', pool),
      ];
      for (const step of ['keygen', 'set-up', 'presign', 'sign'] as const) {
        const costs = [paillier[step], ot[step]].flatMap(({ cpu, wall }) => [
          millis(cpu / count),
          millis(wall),
        ]);
        rows.push([`${step}, ${count}-of-${count}`, ...costs]);
      }
    }
    printTable(
      `Protocols, P-256, level 112, all parties in one process on ${availableParallelism()} cores: CPU per party, and time`,
      [['', 'paillier: CPU', 'time', 'ot: CPU', 'time'], ...rows],
    );
    const batches: string[][] = [];
    for (const name of ['paillier', 'ot'] as const)
      for (const count of [2, 4])
        batches.push([`${name}, ${count} signers`, ...(await benchBatches(count, name, pool))]);
    printTable('One presignature of a batch, CPU per party', [
      ['', ...BATCHES.map((batch) => `batch of ${batch}`)],
      ...batches,
    ]);
    await benchPair(pool);
  } finally {
    await pool.close();
  }
}
