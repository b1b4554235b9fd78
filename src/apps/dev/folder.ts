/**
 * The temporary folder of the throw-away cluster that `ecdsa-mpc dev` starts, and the paths in that folder.
 */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { exists, withFile } from '../../signer/storage/files/files.js';
import { checkUnalterable } from '../../signer/storage/files/private.js';
import { MAX_PATH_BYTES } from '../endpoints/control/socket.js';

export const PARTIES = ['alice', 'bob', 'charlie'] as const;
const PREFIX = 'ecdsa-mpc-dev-';

export const configIn = (folder: string): string => join(folder, 'cluster.json');
export const stateIn = (folder: string, party: string): string => join(folder, 'state', party);
export const socketIn = (folder: string, party: string): string =>
  join(stateIn(folder, party), 'control.sock');
export const settingsIn = (folder: string, party: string): string =>
  join(stateIn(folder, party), 'settings.json');

/**
 * Whether daemons can run in a folder below `base`. The paths of their sockets must be short enough, and no
 * other user may be able to replace their files.
 */
function isSuitable(base: string): boolean {
  try {
    if (exists(base)) checkUnalterable(base);
    return Buffer.byteLength(socketIn(join(base, `${PREFIX}XXXXXX`), 'charlie')) <= MAX_PATH_BYTES;
  } catch {
    return false;
  }
}

/**
 * Creates the cluster's folder in TMPDIR, or in /tmp if daemons cannot run in TMPDIR. Throws `FILE` if the
 * folder cannot be created.
 */
export function createFolder(): string {
  const base = [resolve(tmpdir())].find(isSuitable) ?? '/tmp';
  return withFile(base, 'set TMPDIR to a writable folder with a short path', () =>
    mkdtempSync(join(base, PREFIX)),
  );
}
