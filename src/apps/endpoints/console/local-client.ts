/** Calls a console on this machine as its page does. The approvers of `startCluster()` use it. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { type ErrorDescription, MpcError } from '../../../core/errors.js';

/**
 * Posts to a route of the console, and throws the console's error. It does not use `fetch`, which an
 * application's tests often replace.
 */
export async function callLocalConsole<T>(
  { host, port }: URL,
  path: string,
  body: object,
  session?: string,
): Promise<T> {
  const headers = { host, ...(session !== undefined && { authorization: `Bearer ${session}` }) };
  const call = request({ host: '127.0.0.1', port, path, method: 'POST', headers, agent: false });
  const [response] = (await once(call.end(JSON.stringify(body)), 'response').catch((cause) => {
    throw new MpcError('UNREACHABLE', `the console at ${host} does not answer`, { cause });
  })) as [IncomingMessage];
  const answer = await json(response);
  if (response.statusCode === 200) return answer as T;
  const { code, message, hint } = answer as ErrorDescription;
  throw new MpcError(code, message, { hint });
}
