/** A child process that takes and releases the locks of folders on its parent's command. */
import { closeSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { MpcError } from '#src/core/errors.js';
import { takeLock } from '#src/signer/storage/keystore/lock.js';

export type Order =
  /** Take the lock at the time `at`, and hold it until the next command. */
  | { readonly take: string; readonly at: number }
  /** Take and release the lock this many times, and try again while it is in use. */
  | { readonly churn: string; readonly times: number };

export interface Report {
  readonly taken: number;
  /** How often another process held the lock at the same time. */
  readonly clashes: number;
  readonly errors: readonly string[];
}

let held: Disposable | undefined;

/** Returns the lock, or the error message if it was refused. */
async function tryToTake(folder: string): Promise<Disposable | string> {
  try {
    return await takeLock(folder);
  } catch (error) {
    return error instanceof MpcError && error.code === 'FILE' ? error.message : `unexpected: ${error}`;
  }
}

async function takeAt(folder: string, time: number): Promise<Report> {
  held?.[Symbol.dispose]();
  held = undefined;
  while (Date.now() < time);
  const outcome = await tryToTake(folder);
  if (typeof outcome === 'string') return { taken: 0, clashes: 0, errors: [outcome] };
  held = outcome;
  return { taken: 1, clashes: 0, errors: [] };
}

async function churn(folder: string, times: number): Promise<Report> {
  const inside = join(folder, 'inside');
  const errors = new Set<string>();
  let [taken, clashes] = [0, 0];
  while (taken < times) {
    const outcome = await tryToTake(folder);
    if (typeof outcome === 'string') {
      errors.add(outcome.replace(/\d+/g, 'N'));
      if (outcome.includes('is in use')) continue;
      break;
    }
    taken += 1;
    try {
      closeSync(openSync(inside, 'wx'));
      rmSync(inside);
    } catch {
      clashes += 1;
    }
    outcome[Symbol.dispose]();
  }
  return { taken, clashes, errors: [...errors] };
}

process.on('message', async (order: Order) => {
  process.send!('take' in order ? await takeAt(order.take, order.at) : await churn(order.churn, order.times));
});
process.send!('ready');
