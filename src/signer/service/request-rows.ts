/** Describes how far an open payment request has got, for the console and the chat. */
import type { PublicContext } from '../daemon/context.js';
import { paymentsOf } from '../daemon/history/earlier-requests.js';
import type { RowState } from '../daemon/history/row-states.js';

/** Returns the states in the order of the request's messages, or none for any other request. */
export function rowStatesOf({ audit, rowStates }: PublicContext, id: string): RowState[] {
  const request = audit.unfinished().get(id)?.request;
  return request?.paymentRequest ? rowStates.of(id, paymentsOf(request)) : [];
}
