import { randomBytes } from '#src/core/bytes.js';
import type { SharingHistory } from '#src/mpc/protocol/key-share.js';

/** Returns a plausible history for a sharing, with random values. */
export const testHistory = (random = randomBytes): SharingHistory => ({
  sid: random(32),
  chainCode: random(32),
  onceWhole: false,
});
