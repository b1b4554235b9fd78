/**
 * Polls for a condition that should soon be true. If the wait times out, the error says what the test was
 * waiting for.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

const LOOK_AGAIN_MILLIS = 5;

/** Calls `look` repeatedly, and returns its first truthy result. Fails if there is none within `seconds`. */
export async function until<T>(
  look: () => T | Promise<T>,
  what: string,
  seconds = 60,
): Promise<NonNullable<T>> {
  // Do not use `performance.now`, because some tests replace it.
  const deadline = process.uptime() + seconds;
  for (;;) {
    const found = await look();
    if (found) return found;
    assert.ok(process.uptime() < deadline, `waited ${seconds} s in vain: ${what}`);
    await sleep(LOOK_AGAIN_MILLIS);
  }
}
