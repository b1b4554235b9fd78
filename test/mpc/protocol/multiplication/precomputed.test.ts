import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { MAX_PRECOMPUTED, Precomputed } from '#src/mpc/protocol/multiplication/precomputed.js';

/** Makes secrets when `finishAll` is called. */
function maker() {
  const made: Secret[] = [];
  const waiting: (() => void)[] = [];
  const make = async (): Promise<Secret> => {
    await new Promise<void>((resolve) => waiting.push(resolve));
    const secret = Secret.random(1);
    made.push(secret);
    return secret;
  };
  const finishAll = async (): Promise<void> => {
    while (waiting.length > 0) {
      for (const resolve of waiting.splice(0)) resolve();
      await new Promise(setImmediate);
    }
  };
  return { made, make, finishAll };
}

const disposedOf = (secrets: readonly Secret[]): boolean[] => secrets.map(({ disposed }) => disposed);

test('each secret is taken once, the oldest first, and then belongs to the caller', async () => {
  const precomputed = new Precomputed();
  const { made, make, finishAll } = maker();
  await Promise.all([precomputed.fill(3, make), finishAll()]);
  assert.equal(precomputed.take(), made[0]);
  assert.equal(precomputed.take(), made[1]);
  precomputed[Symbol.dispose]();
  assert.deepEqual(disposedOf(made), [false, false, true]);
  assert.equal(precomputed.take(), undefined);
});

test('as many secrets are made as are wanted, up to the limit, also when several calls overlap', async () => {
  const precomputed = new Precomputed();
  const { made, make, finishAll } = maker();
  await Promise.all([
    precomputed.fill(2, make),
    precomputed.fill(3, make),
    precomputed.fill(3, make),
    finishAll(),
  ]);
  assert.equal(made.length, 3);
  await precomputed.fill(3, make);
  assert.equal(made.length, 3);
  await Promise.all([precomputed.fill(10 * MAX_PRECOMPUTED, make), finishAll()]);
  assert.equal(made.length, MAX_PRECOMPUTED);
});

test('a secret that cannot be made does not count', async () => {
  const precomputed = new Precomputed();
  const failing = async (): Promise<Secret> => {
    throw new Error('no');
  };
  await assert.rejects(precomputed.fill(2, failing), /no/);
  const { made, make, finishAll } = maker();
  await Promise.all([precomputed.fill(2, make), finishAll()]);
  assert.equal(made.length, 2);
});

test('a secret that is finished after disposal is disposed, and no more are made', async () => {
  const precomputed = new Precomputed();
  const { made, make, finishAll } = maker();
  const filled = precomputed.fill(5, make);
  precomputed[Symbol.dispose]();
  await finishAll();
  await filled;
  assert.deepEqual(disposedOf(made), [true]);
  await precomputed.fill(5, make);
  assert.equal(made.length, 1);
  assert.equal(precomputed.take(), undefined);
});
