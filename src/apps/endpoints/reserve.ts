/**
 * Tries out the endpoints of a daemon before it starts. An endpoint can serve only once the daemon has
 * written to its state folder, and a previous version may then refuse that folder.
 */
import { createServer, type Server } from 'node:net';
import type { Settings } from '../../signer/config/settings.js';
import { consoleIdentity } from '../../signer/network/console-identity.js';
import type { PublicStore } from '../../signer/storage/keystore/keystore.js';
import { listenExclusively } from './control/socket.js';
import { listenAt } from './http/listen.js';
import { readToken } from './http/token.js';

const placeholder = (): Server => createServer((socket) => socket.destroy());

/**
 * Reads the files of all endpoints, creates and removes their sockets, and holds their ports until the result
 * is disposed. Throws the `PORT` or `FILE` that opening the endpoints would throw.
 */
export async function reserveEndpoints(settings: Settings, store: PublicStore): Promise<Disposable> {
  const { control, monitor, sshAgent, pkcs11 } = settings;
  if (monitor?.token !== undefined) readToken(monitor.token);
  for (const address of [settings.console, settings.formerConsole]) if (address) consoleIdentity(address);
  if (pkcs11) {
    const { Pkcs11Token } = await import('./pkcs11/token.js');
    new Pkcs11Token(store, pkcs11, () => {});
  }
  // Sockets are not held, because commands take a control socket for a running daemon.
  for (const local of [{ socket: control, group: undefined }, sshAgent, pkcs11]) {
    if (local === undefined) continue;
    const server = placeholder();
    await listenExclusively(server, local.socket, local.group);
    server.close();
  }
  const servers: Server[] = [];
  const release = (): void => {
    for (const server of servers.splice(0)) server.close();
  };
  try {
    for (const setting of ['monitor', 'api', 'console', 'formerConsole'] as const) {
      const address = settings[setting];
      if (address === undefined) continue;
      const server = placeholder();
      await listenAt(server, address, setting);
      servers.push(server);
    }
  } catch (error) {
    release();
    throw error;
  }
  return { [Symbol.dispose]: release };
}
