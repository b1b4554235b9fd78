// Tests the stock of safe primes. It hands out each prime once, in pairs of different primes, and wipes every
// prime that it does not hand out.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import type { Compute } from '#src/mpc/protocol/session/run.js';
import { PrimeStock } from '#src/signer/party/primes.js';

const { signal } = new AbortController();
const settled = () => new Promise(setImmediate);

/** Returns a stock in which the test controls when each search ends. */
function stockOf() {
  const searches: PromiseWithResolvers[] = [];
  const compute: Compute = <_, O>() => {
    const search = {} as PromiseWithResolvers;
    const promise = new Promise((resolve, reject) => Object.assign(search, { resolve, reject }));
    searches.push(search);
    return promise as Promise<O>;
  };
  const stock = new PrimeStock(compute, 112, signal);
  return {
    stock,
    searches,
    found: (k: number, value = k + 1) => {
      const prime = new Uint8Array(4).fill(value);
      searches[k]!.resolve({ secret: { prime } });
      return prime;
    },
  };
}

interface PromiseWithResolvers {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

const wiped = new Uint8Array(4);

test('returns primes in the order of their searches, and starts new searches when it runs out', async () => {
  const { stock, searches, found } = stockOf();
  stock.prepare(3);
  for (const k of [2, 0, 1]) found(k);
  const [first, second] = await stock.take(signal);
  assert.deepEqual([first.bytes[0], second.bytes[0]], [1, 2]);
  const taking = stock.take(signal);
  await settled();
  assert.equal(searches.length, 4);
  found(3);
  const [third, fourth] = await taking;
  assert.deepEqual([third.bytes[0], fourth.bytes[0]], [3, 4]);
  for (const prime of [first, second, third, fourth]) prime.dispose();
});

test('never returns two equal primes together, and wipes the duplicate', async () => {
  const { stock, found } = stockOf();
  stock.prepare(3);
  const [, twin] = [found(0, 7), found(1, 7), found(2, 8)];
  const [first, second] = await stock.take(signal);
  assert.deepEqual([first.bytes[0], second.bytes[0]], [7, 8]);
  assert.deepEqual(twin, wiped);
  for (const prime of [first, second]) prime.dispose();
});

test('the first prime is wiped when the search for the second fails', async () => {
  const live = Secret.live;
  const { stock, searches, found } = stockOf();
  stock.prepare(2);
  const first = found(0);
  searches[1]!.reject(new MpcError('INTERRUPTED', 'no time'));
  await assert.rejects(stock.take(signal), { code: 'INTERRUPTED', message: 'no time' });
  assert.deepEqual(first, wiped);
  assert.equal(Secret.live, live);
});

test('an aborted caller stops waiting, and the primes that it would have got are wiped', async () => {
  const live = Secret.live;
  const { stock, found } = stockOf();
  stock.prepare(2);
  const giveUp = new AbortController();
  const first = found(0);
  const taking = stock.take(giveUp.signal);
  await settled();
  giveUp.abort(new MpcError('TIMEOUT', 'too late'));
  await assert.rejects(taking, { code: 'TIMEOUT' });
  const second = found(1);
  await settled();
  assert.deepEqual([first, second], [wiped, wiped]);
  assert.equal(Secret.live, live);
});

test('disposing of the stock wipes the unused primes, even those that are found later', async () => {
  const live = Secret.live;
  const { stock, found } = stockOf();
  stock.prepare(2);
  const early = found(0);
  await settled();
  stock[Symbol.dispose]();
  const late = found(1);
  await settled();
  assert.deepEqual([early, late], [wiped, wiped]);
  assert.equal(Secret.live, live);
});
