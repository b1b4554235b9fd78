/**
 * Finds a running daemon from its state folder alone: the settings may have been edited or removed since its start. A daemon whose
 * control socket is elsewhere records the path in the state folder.
 */
import { join, resolve } from 'node:path';
import { exists, folderIdentity, putInPlace, SECRET } from '../../storage/files/files.js';
import { readPrivate } from '../../storage/files/private.js';
import { socketOf } from './socket.js';

const LOCATION_FILE = 'control.path';

const defaultSocket = (folder: string): string => resolve(folder, 'control.sock');

/** The record is valid neither in a copy of the folder, nor for a later socket at the same path. */
const recordOf = (folder: string, socket: string): string =>
  `${socket}\n${folderIdentity(folder)} ${socketOf(socket)?.ctimeNs}\n`;

export function recordSocket(folder: string, socket: string): void {
  if (socket !== defaultSocket(folder))
    putInPlace(join(folder, LOCATION_FILE), recordOf(folder, socket), SECRET);
}

/** The sockets at which the daemon of a state folder may listen. Throws `FILE`. */
export function* socketsOf(folder: string): Generator<string> {
  if (exists(defaultSocket(folder))) yield defaultSocket(folder);
  const path = join(folder, LOCATION_FILE);
  if (!exists(path)) return;
  const record = new TextDecoder().decode(readPrivate(path, 1024, 'delete the file'));
  const [socket = ''] = record.split('\n');
  if (record === recordOf(folder, socket)) yield socket;
}
