/** Waits for what must come soon, so that a test that waits in vain says for what. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

const LOOK_AGAIN_MILLIS = 5;

/**
 * Calls `look` again and again, and returns its first truthy result. Fails after so many seconds without one.
 */
export async function until<T>(
  look: () => T | Promise<T>,
  what: string,
  seconds = 60,
): Promise<NonNullable<T>> {
  // Not `performance.now`, which some tests replace.
  const deadline = process.uptime() + seconds;
  for (;;) {
    const found = await look();
    if (found) return found;
    assert.ok(process.uptime() < deadline, `waited ${seconds} s in vain: ${what}`);
    await sleep(LOOK_AGAIN_MILLIS);
  }
}
