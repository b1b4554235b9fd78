/** What a test and the launcher with stored primes both know of a party that gets stuck. */

/**
 * In the environment of a party with stored primes: the step in which its work stops for ever, while it stays
 * alive.
 */
export const STUCK_IN = 'ECDSA_MPC_TEST_STUCK_IN';

/** Matches what a party prints with `--json` when `step` of the ceremony begins. */
export const beginOf = (step: string): RegExp => new RegExp(`"event":"step".*"step":"${step}"`);
