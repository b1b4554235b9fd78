/** What clients are not told of an error. */

/** What a client is told of an error of this program. The log says more. */
export const INTERNAL = 'the daemon has failed: its log says more';
