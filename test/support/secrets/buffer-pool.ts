/** Looks for secrets in the pool from which Node.js takes small buffers. Nothing wipes that pool. */
import assert from 'node:assert/strict';

const currentPool = (): Buffer => Buffer.from(Buffer.from('00', 'hex').buffer);

/** Asserts that `act` leaves no copy of `secret` in the pool. */
export function assertNotPooled(secret: Uint8Array, act: () => unknown): void {
  // A full pool is replaced, so the copy can be in either.
  const before = currentPool();
  act();
  for (const pool of [before, currentPool()]) {
    assert.ok(pool.length > secret.length);
    assert.ok(!pool.includes(secret as Buffer));
  }
}
