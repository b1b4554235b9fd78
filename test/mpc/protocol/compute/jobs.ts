/** Jobs for the tests of this folder. Worker threads import this module, too. */
import { threadId } from 'node:worker_threads';
import { MpcError } from '#src/core/errors.js';
import { defineJob } from '#src/mpc/protocol/compute/job.js';
import type { JobContext } from '#src/mpc/protocol/session/run.js';

/** A job of this module. */
const job = <I, O>(name: string, run: (input: I, context: JobContext) => O | Promise<O>) =>
  defineJob<I, O>(import.meta.url, `test ${name}`, run);

export const double = job('double', ({ x }: { readonly x: bigint }) => ({ y: 2n * x }));

/** Waits until `count` jobs run at the same time, each in a thread of its own. */
export const meet = job('meet', ({ here, count }: { readonly here: Int32Array; readonly count: number }) => {
  Atomics.add(here, 0, 1);
  while (Atomics.load(here, 0) < count) Atomics.wait(here, 0, Atomics.load(here, 0), 5);
  return threadId;
});

export const someRandom = job('some random', (length: number, { random }) => random(length));

let held: Uint8Array | undefined;

/** Returns the sum of its secrets. Keeps a reference to one of them, to see later whether it was wiped. */
export const sumSecret = job('sum secret', (input: { readonly key: { readonly secret: Uint8Array } }) => {
  held = input.key.secret;
  return held.reduce((sum, byte) => sum + byte, 0);
});

/** The secret that {@link sumSecret} kept in this thread, as it is now. */
export const leftover = job('leftover', (_: null) => [...(held ?? [])]);

export const failWithSecret = job('fail with secret', (input: { readonly secret: Uint8Array }) => {
  held = input.secret;
  throw new MpcError('PROTOCOL', 'bob broke it', { hint: 'try again', culprits: ['bob'] });
});

/** Returns a secret that is a part of a larger buffer, and one from its input. */
export const makeSecret = job('make secret', (input: { readonly secret: Uint8Array }) => {
  const buffer = new Uint8Array(64).fill(7);
  held = buffer;
  return { made: { secret: buffer.subarray(8, 16) }, secret: [input.secret], public: buffer.slice(0, 4) };
});

export const fail = job('fail', (what: 'range' | 'text') => {
  if (what === 'range') throw new RangeError('out of range');
  throw 'a text';
});

/** Signals that it runs, continues until it is aborted, and then leaves `mark` in its thread. */
export const untilAborted = job(
  'until aborted',
  ({ mark, running }: { readonly mark: string; readonly running?: Int32Array }, { aborted }) => {
    if (running) Atomics.store(running, 0, 1);
    while (!aborted()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    marks.push(mark);
    return { secret: new Uint8Array(4).fill(9) };
  },
);

const marks: string[] = [];

export const marksLeft = job('marks left', (_: null) => marks);

/** Signals that it runs, and never checks whether it is aborted. */
export const forever = job('forever', (running: Int32Array | null) => {
  if (running) Atomics.store(running, 0, 1);
  for (;;) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
});

export const waitBriefly = job('wait briefly', async (_: null, { aborted }) => {
  while (!aborted()) await new Promise(setImmediate);
});

export const crash = job('crash', (_: null) => process.exit(3));

export const returnFunction = job('return function', (_: null) => () => 1);
