/**
 * The SDK's transport for the control socket, which is the local socket that the `ecdsa-mpc` commands use.
 * Calls through this socket have the operator's permissions.
 */
import { ask, runCommand } from '../endpoints/control/client.js';
import { resultOfEnded, waitForEnd } from '../endpoints/control/durable.js';
import { detachOperation, requestOperation } from '../endpoints/control/operations.js';
import { type Endpoint, WAIT_AGAIN } from './endpoint.js';
import { PAYMENT_ANSWERS } from './payment-answers.js';

export const socketEndpoint = (socket: string): Endpoint => ({
  publicKey: (key, path, signal) => runCommand({ socket, signal }, 'public-key', { key, path }),
  keys: (after, signal) => runCommand({ socket, signal }, 'keys', { after }),
  sign: ({ key, items, ...requestOptions }, signal) =>
    requestOperation({ socket, signal }, 'sign', { key, items } as never, requestOptions),
  detach: ({ key, items, ...requestOptions }, signal) =>
    detachOperation({ socket, signal }, 'sign', { key, items } as never, requestOptions),
  wait: async (id, signal) =>
    resultOfEnded<'sign'>(await waitForEnd({ socket, signal, hint: WAIT_AGAIN }, id)),
  request: (id, signal) => runCommand({ socket, signal }, 'request-state', { id }),
  requests: (filter, signal) => runCommand({ socket, signal }, 'lasting-requests', filter),
  cancel: (id, reason, signal) => runCommand({ socket, signal }, 'cancel', { id, reason }),
  payments: (command, params, signal) =>
    ask({ socket, signal }, { do: command, ...params }, PAYMENT_ANSWERS[command]),
});
