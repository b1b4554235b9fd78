/**
 * The states of a request, as users see them (docs/develop/requests.md). The SDK's public types refer to this
 * file. It has no imports, so that those types do not depend on further internal files.
 */

/**
 * The final states in which a request has certainly failed: it has no result, and no partial signature was
 * sent.
 */
export const FAILED_STATES = ['rejected', 'cancelled', 'expired', 'failed'] as const;
/**
 * All final states of a request. `undecided` means that the outcome is unknown: a partial signature was sent,
 * but the request is not known to have completed.
 */
export const END_STATES = ['done', ...FAILED_STATES, 'undecided'] as const;
export const REQUEST_STATES = ['waiting', 'running', ...END_STATES] as const;
