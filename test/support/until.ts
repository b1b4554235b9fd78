/**
 * Polls for a condition that should soon be true. If the wait times out, the error says what the test was
 * waiting for.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { either } from './torture.js';

const LOOK_AGAIN_MILLIS = 5;
/**
 * A slow look, such as a call to a daemon, takes CPU time from the work that the test waits for. So the pause
 * is ten times as long as the look, up to this limit.
 */
const LONGEST_PAUSE_MILLIS = either(50, LOOK_AGAIN_MILLIS);

/** Calls `look` repeatedly, and returns its first truthy result. Fails if there is none within `seconds`. */
export async function until<T>(
  look: () => T | Promise<T>,
  what: string,
  seconds = 60,
): Promise<NonNullable<T>> {
  // Do not use `performance.now`, because some tests replace it.
  const deadline = process.uptime() + seconds;
  for (;;) {
    const begun = process.uptime();
    const looked = look();
    const found = await looked;
    if (found) return found;
    assert.ok(process.uptime() < deadline, `waited ${seconds} s in vain: ${what}`);
    const millis = looked instanceof Promise ? 1000 * (process.uptime() - begun) : 0;
    await sleep(Math.min(LONGEST_PAUSE_MILLIS, Math.max(LOOK_AGAIN_MILLIS, Math.round(10 * millis))));
  }
}
