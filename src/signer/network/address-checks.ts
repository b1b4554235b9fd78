/** Checks an address that an operator has just typed, before anything depends on it. Nothing is dialled. */
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { hostProblem, type ListenAddress } from './listener.js';

export const isResolvable = (host: string): Promise<boolean> =>
  new Promise((resolve) => dns.lookup(host, (error) => resolve(!error)));

/** Listens on the address for a moment. If that fails, returns the rest of a sentence about the address. */
export async function listenProblem({ host, port }: ListenAddress): Promise<string | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen({ host, port, exclusive: true }), 'listening');
    return undefined;
  } catch (error) {
    return hostProblem(error as NodeJS.ErrnoException);
  } finally {
    server.close();
  }
}
