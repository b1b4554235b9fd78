/** Opens the TCP port of an endpoint. */
import type { Server } from 'node:net';
import { MpcError } from '../../../core/errors.js';

export interface EndpointAddress {
  readonly host: string;
  readonly port: number;
  readonly address: string;
}

/** Throws `PORT` if `server` cannot listen. `setting` is the field of the settings that has the address. */
export async function listenAt(server: Server, address: EndpointAddress, setting: string): Promise<void> {
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host: address.host, port: address.port, exclusive: true }, resolve);
    });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new MpcError('PORT', `this daemon cannot listen on ${address.address} (${code})`, {
      hint: `end the process that listens there, or change \`${setting}\` in the settings`,
      cause,
    });
  }
  server.removeAllListeners('error');
  server.on('error', () => {});
}
