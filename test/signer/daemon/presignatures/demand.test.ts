// Tests the size of presignature pools, and how many batches are created in parallel.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { Semaphore } from '#src/core/condition.js';
import {
  MAX_EXTRA_PRESIGNATURES,
  MAX_POOL_SIZE,
  MIN_POOL_SIZE,
  PoolDemand,
} from '#src/signer/daemon/presignatures/demand.js';
import { MAX_BATCH_SIZE, PipelineDepth } from '#src/signer/daemon/presignatures/pipeline-depth.js';
import { PresignaturePool } from '#src/signer/daemon/presignatures/pool.js';
import { TestClock } from '../../../support/daemons/clock.js';

const quorum = ['alice', 'bob'];

test('rare signatures keep a pool small, and a steady load keeps it large', () => {
  const demand = new PoolDemand();
  let now = 0;
  const load = (count: number, pause: number): number => {
    for (const end = now + 600_000; now < end; now += pause) {
      demand.add(count, now, MAX_POOL_SIZE.ot);
      demand.shrink(now);
    }
    return demand.size;
  };
  assert.deepEqual([load(1, 3_000), load(50, 1_000), load(2, 1_000), load(1, 3_000)], [4, 128, 32, 4]);
});

test('a hundred busy keys share the capacity of a few large pools, and idle pools give it back', () => {
  const clock = new TestClock();
  using pool = new PresignaturePool(clock);
  const kinds = Array.from({ length: 100 }, () => ({ keyId: randomBytes(16), quorum }));
  for (const kind of kinds) {
    pool.want(kind);
    pool.used(kind, 500, MAX_POOL_SIZE.ot);
  }
  const sizes = pool.levels().map(({ wanted }) => wanted);
  assert.ok(sizes.reduce((sum, size) => sum + size) <= 100 * MIN_POOL_SIZE + MAX_EXTRA_PRESIGNATURES);
  assert.deepEqual([sizes[0], sizes[99]], [128, 4]);
  clock.pass(60_000);
  pool.shrink(() => {});
  pool.used(kinds[99]!, 500, MAX_POOL_SIZE.ot);
  assert.deepEqual([pool.size(kinds[0]!, undefined), pool.size(kinds[99]!, undefined)], [64, 128]);
});

test('batches run in parallel only if network latency is a significant part of their duration', () => {
  const pipelineDepthAt = (
    roundTrip: number | undefined,
    millis: number,
    multiplication: 'ot' | 'paillier' = 'ot',
  ): number => {
    const pipelineDepth = new PipelineDepth('alice', {
      cluster: { multiplication },
      roundTripTo: () => roundTrip,
    });
    pipelineDepth.took(MAX_BATCH_SIZE, millis);
    pipelineDepth.took(1, 10);
    return pipelineDepth.of(quorum);
  };
  assert.deepEqual(
    [
      pipelineDepthAt(undefined, 200),
      pipelineDepthAt(2, 200),
      pipelineDepthAt(80, 500),
      pipelineDepthAt(300, 1_300),
    ],
    [1, 1, 4, 4],
  );
  assert.deepEqual(
    [pipelineDepthAt(80, 1_000), pipelineDepthAt(80, 5_000), pipelineDepthAt(80, 500, 'paillier')],
    [3, 1, 1],
  );
});

test('a resized semaphore admits as many holders as its new size allows', async () => {
  const turns = new Semaphore(1);
  const inside: Disposable[] = [];
  for (let i = 0; i < 4; i += 1)
    void turns.enter(new AbortController().signal).then((place) => inside.push(place));
  const after = async (act: () => void): Promise<number> => {
    act();
    await new Promise(setImmediate);
    return inside.length;
  };
  const leave = () => inside.pop()![Symbol.dispose]();
  const counts: number[] = [];
  for (const act of [() => {}, () => turns.resize(3), () => turns.resize(1), leave, leave, leave, leave])
    counts.push(await after(act));
  assert.deepEqual(counts, [1, 3, 3, 2, 1, 1, 0]);
  assert.ok(turns.isUnused);
});
