/** Lets the operating system pick free ports, for parties that run on one machine. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { MpcError } from '../../core/errors.js';

/**
 * Returns `count` free ports of `host`. All ports are held open until the last one is found, so that the
 * system cannot return the same port twice. Throws `USAGE` if it is not possible to listen on `host`.
 */
export async function freePorts(host: string, count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, host));
  try {
    await Promise.all(servers.map((server) => once(server, 'listening')));
    return servers.map((server) => (server.address() as AddressInfo).port);
  } catch (cause) {
    throw new MpcError('USAGE', `the parties cannot listen on ${host}`, {
      hint: 'name a cluster file with other addresses with --config',
      cause,
    });
  } finally {
    for (const server of servers) server.close();
  }
}
