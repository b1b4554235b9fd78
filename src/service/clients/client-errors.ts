/** Hides the details of internal errors from clients. */

/** The message that a client gets for a bug in ecdsa-mpc. The details are only in the daemon's log. */
export const INTERNAL = 'the daemon has failed: its log says more';
