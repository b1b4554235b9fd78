/**
 * The states of a request, as users see them (docs/develop/requests.md). This file has no imports, because
 * the SDK's public types refer to it.
 */

/** The final states of a request that has no result, and for which no partial signature was sent. */
export const FAILED_STATES = ['rejected', 'cancelled', 'expired', 'failed'] as const;
/**
 * All final states of a request. `undecided` means that the outcome is unknown: a partial signature was sent,
 * but the request is not known to have completed.
 */
export const END_STATES = ['done', ...FAILED_STATES, 'undecided'] as const;
export const REQUEST_STATES = ['waiting', 'running', ...END_STATES] as const;
