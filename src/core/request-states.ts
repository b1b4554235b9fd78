/** The states of a request, as users see them: docs/develop/requests.md. This file imports nothing, since the package's types name it. */

/** The ends of a request that has no result, and for which no share has left. */
export const FAILED_STATES = ['rejected', 'cancelled', 'expired', 'failed'] as const;
/** The ends of a request. `undecided`: a partial signature has left, and the request is not known to be done. */
export const END_STATES = ['done', ...FAILED_STATES, 'undecided'] as const;
export const REQUEST_STATES = ['waiting', 'running', ...END_STATES] as const;
