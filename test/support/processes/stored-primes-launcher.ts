/**
 * Starts the command as scripts/ecdsa-mpc.js does, but the party of this process takes stored safe primes
 * instead of searching its own, which is most of a ceremony's time. For tests only: the primes are public.
 */

import { useStoredPrimes } from './stored-primes-job.js';
import { beginOf, STUCK_IN } from './stuck-in.js';

useStoredPrimes(process.argv);

// Set by ../shortcuts.ts.
if (process.env.ECDSA_MPC_TEST_OPEN_TRANSFERS !== undefined) await import('../shortcuts.js');

if (process.argv.includes('serve')) await import('../network/openapi.js');

// A party that is alive and never gets on with its work, from the beginning of a step: no job of it ever
// ends.
const stuckIn = process.env[STUCK_IN];
if (stuckIn !== undefined) {
  const { Piscina } = await import('piscina');
  const begin = beginOf(stuckIn);
  const write = process.stdout.write.bind(process.stdout);
  const watched = (text: string, ...rest: []) => {
    if (begin.test(text)) Piscina.prototype.run = () => new Promise(() => {});
    return write(text, ...rest);
  };
  process.stdout.write = watched as typeof process.stdout.write;
}

await import('#src/cli/main.js');
