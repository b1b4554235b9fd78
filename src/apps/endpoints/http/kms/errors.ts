/**
 * Converts errors to the format that clients of AWS KMS expect. These clients retry after a status of 500 or
 * above, and after a throttling error.
 */
import { HTTPException } from 'hono/http-exception';
import { asMpcError, type ErrorCode, INTERNAL_ERROR_MESSAGE } from '../../../../core/errors.js';

export class KmsError extends Error {
  constructor(
    readonly type: string,
    message: string,
    readonly status = 400,
  ) {
    super(message);
  }
}

/**
 * Returns the retryable error for a request that still waits for approval. `what` names the thing to be
 * approved, such as "the signature".
 */
export const waitsForApproval = (what: string): KmsError =>
  new KmsError('DependencyTimeoutException', `${what} waits for approval: ask again`, 503);

const LATER = { type: 'DependencyTimeoutException', status: 503 };

const TYPES: Partial<Readonly<Record<ErrorCode, { readonly type: string; readonly status?: number }>>> = {
  FORBIDDEN: { type: 'AccessDeniedException' },
  REJECTED: { type: 'AccessDeniedException' },
  USAGE: { type: 'ValidationException' },
  CONTENT: { type: 'ValidationException' },
  // The parties disagree, for example about a key's attributes, or about which key a name refers to.
  DISAGREEMENT: { type: 'KMSInvalidStateException' },
  UNREACHABLE: LATER,
  TIMEOUT: LATER,
  PEER_LEFT: LATER,
  INTERRUPTED: LATER,
};

/** Returns the HTTP status and the body `{"__type", "message"}` of an error response. */
export function describeKmsError(cause: unknown): { readonly status: number; readonly body: object } {
  if (cause instanceof HTTPException) {
    const { status, message } = cause;
    const __type = status === 404 ? 'UnknownOperationException' : 'ValidationException';
    return { status, body: { __type, code: 'USAGE', message } };
  }
  const error = cause instanceof KmsError ? cause : asMpcError(cause);
  const internal = { type: 'KMSInternalException', status: 500 };
  const known = 'type' in error ? error : (TYPES[error.code] ?? internal);
  const status = 'status' in known ? known.status : 400;
  if (known === internal) return { status, body: { __type: known.type, message: INTERNAL_ERROR_MESSAGE } };
  const hint = error instanceof KmsError || error.hint === undefined ? '' : `: ${error.hint}`;
  return { status, body: { __type: known.type, message: error.message + hint } };
}
