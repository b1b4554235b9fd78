/**
 * The SDK's transport for the control socket, which is the local socket that the `ecdsa-mpc` commands use.
 * Calls through this socket have the operator's permissions.
 */
import { ask, runCommand } from '../endpoints/control/client.js';
import { resultOfEnded, waitForEnd } from '../endpoints/control/durable.js';
import { detachOperation, requestOperation } from '../endpoints/control/operations.js';
import { type Endpoint, WAIT_AGAIN } from './endpoint.js';
import { PAYMENT_ANSWERS } from './payment-answers.js';

/** An aborted call rejects with the signal's own reason, as it does over HTTPS. */
const abortable = <T>(signal: AbortSignal | undefined, call: Promise<T>): Promise<T> =>
  call.catch((cause: unknown) => {
    signal?.throwIfAborted();
    throw cause;
  });

export const socketEndpoint = (socket: string): Endpoint => ({
  publicKey: (key, path, signal) =>
    abortable(signal, runCommand({ socket, signal }, 'public-key', { key, path })),
  keys: (after, signal) => abortable(signal, runCommand({ socket, signal }, 'keys', { after })),
  sign: ({ key, items, ...requestOptions }, signal) =>
    requestOperation({ socket, signal }, 'sign', { key, items } as never, requestOptions),
  detach: ({ key, items, ...requestOptions }, signal) =>
    detachOperation({ socket, signal }, 'sign', { key, items } as never, requestOptions),
  wait: async (id, signal) =>
    resultOfEnded<'sign'>(await waitForEnd({ socket, signal, hint: WAIT_AGAIN }, id)),
  request: (id, signal) => abortable(signal, runCommand({ socket, signal }, 'request-state', { id })),
  requests: (filter, signal) => abortable(signal, runCommand({ socket, signal }, 'lasting-requests', filter)),
  cancel: (id, reason, signal) => abortable(signal, runCommand({ socket, signal }, 'cancel', { id, reason })),
  payments: (command, params, signal) =>
    abortable(signal, ask({ socket, signal }, { do: command, ...params }, PAYMENT_ANSWERS[command])),
});
