/** Hides the details of internal errors from clients. */

/** The message that a client gets for a bug in ecdsa-mpc. The details are only in the daemon's log. */
export const INTERNAL_ERROR_MESSAGE = 'the daemon has failed: its log says more';
