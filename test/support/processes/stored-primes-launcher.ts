/**
 * Starts ecdsa-mpc as scripts/ecdsa-mpc.js does, except that the party uses stored safe primes. The search
 * for primes would take most of a ceremony's time. For tests only, because the primes are public.
 */

import { useStoredPrimes } from './stored-primes-job.js';
import { beginOf, STUCK_IN } from './stuck-in.js';

useStoredPrimes(process.argv);

await import('./inherited-shortcuts.js');

if (process.argv.includes('serve')) await import('../network/openapi.js');

// Simulates a party that stays alive but makes no progress. From the start of the given step, none of its
// jobs ever finishes.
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

await import('#src/apps/cli/main.js');
