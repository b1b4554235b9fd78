/**
 * Finds the control socket of a running daemon from its state folder alone. The settings cannot be used for
 * this, because they may have been edited or removed since the daemon started. So a daemon whose socket is
 * not at the default path records the path in the state folder.
 */
import { join, resolve } from 'node:path';
import { exists, folderIdentity, putInPlace, SECRET } from '../../storage/files/files.js';
import { readPrivate } from '../../storage/files/private.js';
import { socketOf } from './socket.js';

const LOCATION_FILE = 'control.path';

const defaultSocket = (folder: string): string => resolve(folder, 'control.sock');

/**
 * Returns the content of the location file. It includes the folder's identity and the socket's change time,
 * so that it does not match in a copy of the folder, or for a later socket at the same path.
 */
const recordOf = (folder: string, socket: string): string =>
  `${socket}\n${folderIdentity(folder)} ${socketOf(socket)?.ctimeNs}\n`;

export function recordSocket(folder: string, socket: string): void {
  if (socket !== defaultSocket(folder))
    putInPlace(join(folder, LOCATION_FILE), recordOf(folder, socket), SECRET);
}

/** Yields the socket paths at which the daemon of a state folder may be listening. Throws `FILE`. */
export function* socketsOf(folder: string): Generator<string> {
  if (exists(defaultSocket(folder))) yield defaultSocket(folder);
  const path = join(folder, LOCATION_FILE);
  if (!exists(path)) return;
  const record = new TextDecoder().decode(readPrivate(path, 1024, 'delete the file'));
  const [socket = ''] = record.split('\n');
  if (record === recordOf(folder, socket)) yield socket;
}
