/**
 * Finds the control socket of a running daemon, given only the state folder. The control socket is the Unix
 * socket on which the daemon accepts commands.
 *
 * The settings name the socket's path, but they may have been edited or removed since the daemon started. So
 * if the socket is not at the default path, the daemon writes the path to `LOCATION_FILE` in the state
 * folder.
 */
import { join, resolve } from 'node:path';
import { exists, folderIdentity, putInPlace, SECRET } from '../../../signer/storage/files/files.js';
import { readPrivate } from '../../../signer/storage/files/private.js';
import { socketOf } from './socket.js';

const LOCATION_FILE = 'control.path';

const defaultSocket = (folder: string): string => resolve(folder, 'control.sock');

/**
 * Returns the content for `LOCATION_FILE`: the socket's path, the folder's device and inode numbers, and the
 * socket's change time. `socketsOf` ignores the file if these values have changed. That happens if the folder
 * is a copy, or if another socket has been created at the same path.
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
