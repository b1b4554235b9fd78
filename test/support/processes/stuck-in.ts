/** Definitions for simulating a stuck party, shared by the tests and stored-primes-launcher.ts. */

/**
 * The environment variable that names the step in which a party stops making progress, while its process
 * stays alive. It works only for a party with stored primes.
 */
export const STUCK_IN = 'ECDSA_MPC_TEST_STUCK_IN';

/** Matches what a party prints with `--json` when `step` of the ceremony begins. */
export const beginOf = (step: string): RegExp => new RegExp(`"event":"step".*"step":"${step}"`);
