/**
 * Builds the REST API's responses about requests, and maps each error to an HTTP status. "Request" here means
 * a request for an operation, such as signing, which can outlive the HTTP call.
 */

import { asMpcError, type ErrorCode, INTERNAL_ERROR_MESSAGE } from '../../../core/errors.js';
import { isUnknownPayment } from '../../../signer/api/payment-error.js';
import { isEnd } from '../../../signer/daemon/requests/states.js';
import type { ClientRequest } from '../../../signer/service/clients/requests.js';
import { AuthenticationError } from './authenticate.js';
import { type ApiCall, type EndedRequest, fail } from './call.js';

export const requestOf = (call: ApiCall, id: string): ClientRequest =>
  call.get('session').request(id) ?? fail(404, 'no open or recent request of this client has that id');

/**
 * Responds with 200 and the result, or with 202 if the request has not ended yet. If the request has failed,
 * throws its error.
 */
export async function answer(call: ApiCall, request: ClientRequest, millis?: number): Promise<Response> {
  try {
    const result = await call.get('session').answerOrMakeDurable(request, millis);
    if (result === undefined) return accepted(call, request);
    const transaction = call.get('session').transactionOf(request);
    return call.json(transaction === undefined ? result : { ...result, transaction });
  } catch (error) {
    const { state } = request;
    // Setting `ended` adds the request's id and final state to the error response. Do not set it if the error
    // has a `requestId`. Such an error means that the request may still continue.
    if (state !== undefined && isEnd(state) && state !== 'done' && asMpcError(error).requestId === undefined)
      call.set('ended', { request: request.id, state });
    throw error;
  }
}

/** Responds with 202 and the request id, which the client can use to poll for the result. */
export const accepted = (call: ApiCall, { id, state }: ClientRequest): Response =>
  call.json({ request: id, state }, 202);

export async function cancel(call: ApiCall, request: ClientRequest): Promise<Response> {
  try {
    return call.json(await call.get('session').run('cancel', { id: request.id }));
  } catch (error) {
    if (asMpcError(error).code !== 'USAGE') throw error;
    const { id, state } = call.get('session').latest(request);
    const message = `it is too late to cancel the request: its state is ${state}`;
    const hint = `get its result: GET /v1/requests/${id}?wait=30`;
    const transaction = call.get('session').transactionOf({ id });
    return call.json({ code: 'USAGE', message, hint, culprits: [], request: id, state, transaction }, 409);
  }
}

const STATUSES: Partial<Readonly<Record<ErrorCode, number>>> = {
  USAGE: 400,
  CONTENT: 400,
  FORBIDDEN: 403,
  REJECTED: 403,
  DISAGREEMENT: 409,
  UNREACHABLE: 503,
  TIMEOUT: 503,
  PEER_LEFT: 503,
  INTERRUPTED: 503,
};

export function describeHttpError(
  cause: unknown,
  ended?: EndedRequest,
): { readonly status: number; readonly body: object } {
  const error = asMpcError(cause);
  const { code, message, hint, culprits, requestId: request } = error;
  if (code === 'BUG') return { status: 500, body: { code, message: INTERNAL_ERROR_MESSAGE, ...ended } };
  // A cancelled request gets status 409. The usual status for `INTERRUPTED` is 503, which would tell the
  // client to retry the request that it has just cancelled.
  const isWithdrawn = ended?.state === 'cancelled' && code === 'INTERRUPTED';
  const usual = isUnknownPayment(error) ? 404 : (STATUSES[code] ?? 500);
  const status = error instanceof AuthenticationError ? 401 : isWithdrawn ? 409 : usual;
  return { status, body: { code, message, hint, culprits, request, ...ended } };
}
