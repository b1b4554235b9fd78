import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { defineJob } from '#src/mpc/protocol/compute/job.js';
import { secretsIn, takeSecrets, wipeSecrets, withSharedSecrets } from '#src/mpc/protocol/compute/secrets.js';
import work from '#src/mpc/protocol/compute/worker.js';

const bytes = (value: number) => new Uint8Array(4).fill(value);

const sample = () => ({
  open: bytes(1),
  secret: bytes(2),
  deep: [{ secret: { p: bytes(3), list: [bytes(4), 5] }, n: 6n }],
  byPeer: new Map([['bob', { secret: bytes(7), none: null }]]),
});

const arithmetic = 'openssl';

test('secrets are the byte arrays under a key of that name, however deep', () => {
  assert.deepEqual(
    secretsIn(sample()).map(([first]) => first),
    [2, 3, 4, 7],
  );
  for (const none of [null, undefined, 1, 'secret', bytes(1), [], new Set([1])])
    assert.deepEqual(secretsIn(none), []);
});

test('a copy has secrets of its own, each alone in its buffer, and shares all else', () => {
  const value = sample();
  const copy = withSharedSecrets(value);
  assert.deepEqual(copy, value);
  assert.equal(copy.open, value.open);
  wipeSecrets(copy);
  assert.deepEqual(value, sample());
  assert.ok(secretsIn(copy).every((secret) => secret.every((byte) => byte === 0)));
  assert.deepEqual(
    secretsIn(copy).map(({ buffer }) => buffer.byteLength),
    [4, 4, 4, 4],
  );
  const pooled = { secret: Buffer.from('pooled') };
  assert.equal(withSharedSecrets(pooled).secret.buffer.byteLength, 6);
});

test('a job gets secrets in memory of its own, when the shared memory is wiped already', async () => {
  const input = withSharedSecrets({ secret: bytes(1) });
  const { module, name } = defineJob(import.meta.url, 'secrets test input', ({ secret }: typeof input) => ({
    isOwn: secret.buffer instanceof ArrayBuffer,
    own: [...secret],
    shared: [...input.secret],
  }));
  const outcome = await work({ module, name, input, flag: Int32Array.of(0), arithmetic });
  assert.deepEqual(outcome, { output: { isOwn: true, own: [1, 1, 1, 1], shared: [0, 0, 0, 0] } });
});

test('an owner of secrets is no plain data: cloning it gives nothing away', () => {
  using secret = Secret.own(bytes(1));
  assert.deepEqual(structuredClone(withSharedSecrets({ secret })), { secret: {} });
});

test('a worker wipes the secrets also of a job that it never begins', async () => {
  const unwanted = Int32Array.of(1);
  const wanted = Int32Array.of(0);
  for (const [flag, code] of [
    [unwanted, 'INTERRUPTED'],
    [wanted, 'BUG'],
  ] as const) {
    const input = { secret: bytes(1) };
    const outcome = await work({
      module: import.meta.url,
      name: 'nobody defined this',
      input,
      flag,
      arithmetic,
    });
    assert.equal('error' in outcome && outcome.error.code, code);
    assert.deepEqual(input.secret, bytes(0));
  }
});

test('the secrets of an output are in shared memory only until they are taken, and no buffer is moved', async () => {
  const made = sample();
  const { module, name } = defineJob(import.meta.url, 'secrets test output', () => made);
  const sent = await work({ module, name, input: null, flag: Int32Array.of(0), arithmetic });
  const taken = takeSecrets(structuredClone(sent));
  assert.deepEqual(taken, { output: sample() });
  assert.ok(secretsIn(taken).every(({ buffer }) => buffer instanceof ArrayBuffer));
  assert.deepEqual(secretsIn([made, sent]), new Array(8).fill(bytes(0)));
});

test('a job is defined once', () => {
  defineJob(import.meta.url, 'secrets test once', () => 1);
  assert.throws(() => defineJob(import.meta.url, 'secrets test once', () => 2), { code: 'BUG' });
});
