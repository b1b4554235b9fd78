/**
 * The path of a daemon's control socket, and whether a daemon answers there.
 *
 * Everybody who can connect to the socket can command the daemon. So it stands in a folder that only its user may enter,
 * and is closed to others from the moment when it is made. The socket of the ssh-agent may be open to a group.
 */
import { connect, type Server } from 'node:net';
import { dirname } from 'node:path';
import { MpcError } from '../../core/errors.js';
import { displayPath, exists, fileError } from '../../storage/files/files.js';
import {
  checkPrivateFolder,
  checkSharedFolder,
  removeSocket,
  type SocketFile,
  shareWithGroup,
  socketAt,
} from '../../storage/files/private.js';

/** Largest request, bytes: a message to sign in base64, and some fields. */
export const MAX_REQUEST_BYTES = 3 * 1024 * 1024;

/** Longest path of a socket, bytes: sockaddr_un has 108 on Linux and 104 elsewhere, with a zero at the end. */
export const MAX_PATH_BYTES = process.platform === 'linux' ? 107 : 103;

export const OTHER_PATH_HINT = 'name another path in the settings';

/** Whether the path is short enough for a socket. */
const fits = (path: string): boolean => Buffer.byteLength(path) <= MAX_PATH_BYTES;

/** Throws `FILE` unless a socket at `path` could be reached by this user and the members of `group`, and by nobody else. */
export function checkPlace(path: string, group?: string): void {
  if (!fits(path))
    throw new MpcError(
      'FILE',
      `the name of the socket, ${displayPath(path)}, has more than ${MAX_PATH_BYTES} bytes`,
      { hint: `${OTHER_PATH_HINT}: the system allows no longer ones` },
    );
  const folder = dirname(path);
  if (group === undefined) {
    checkPrivateFolder(folder);
    return;
  }
  checkSharedFolder(folder);
}

/**
 * The socket at `path`, or `undefined` when nothing is there. Throws `FILE` if it is something else, or if another user
 * could have put it there.
 */
export function socketOf(path: string, group?: string): SocketFile | undefined {
  if (!fits(path) || !exists(dirname(path))) return undefined;
  const socket = socketAt(path, OTHER_PATH_HINT);
  if (socket !== undefined) checkPlace(path, group);
  return socket;
}

/** Why connecting to a socket failed: its daemon has ended, or has too many clients. */
export function judgeConnect(path: string, { code }: NodeJS.ErrnoException): 'left behind' | 'busy' {
  switch (code) {
    // A daemon that ends resets the connections that it has not accepted yet.
    case 'ECONNRESET':
    case 'ECONNREFUSED':
    case 'ENOENT':
      return 'left behind';
    case 'EAGAIN':
      return 'busy';
    case 'EACCES':
    case 'EPERM':
      throw fileError(path, { code }, 'FILE', 'run as the user that the daemon runs as');
    default:
      throw new MpcError('FILE', `${displayPath(path)} is a socket of another type (${code})`, {
        hint: OTHER_PATH_HINT,
      });
  }
}

/**
 * Has `server` listen at `path`, where a daemon may have left a socket behind. The caller holds the lock of the party's state
 * folder, so that no two daemons start at once. Throws `FILE` when a daemon answers there, when anything but a socket stands
 * there, or when users could reach it who are not members of `group`.
 */
export async function listenAlone(server: Server, path: string, group?: string): Promise<void> {
  checkPlace(path, group);
  const found = socketOf(path, group);
  if (found !== undefined) {
    if (await isAnswered(path)) throw runningAlready(path);
    removeSocket(path, found, OTHER_PATH_HINT);
  }
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      // Node.js makes the socket within this call, so it is never open to others.
      const umask = process.umask(0o177);
      try {
        server.listen({ path }, resolve);
      } finally {
        process.umask(umask);
      }
    });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') throw runningAlready(path);
    throw fileError(path, error, 'FILE', OTHER_PATH_HINT);
  }
  server.removeAllListeners('error');
  if (group === undefined) return;
  try {
    shareWithGroup(path, group);
  } catch (error) {
    server.close();
    throw error;
  }
}

const runningAlready = (path: string): MpcError =>
  new MpcError('FILE', `a daemon of this party is running already: it answers at ${displayPath(path)}`, {
    hint: `use that daemon, or end it first; or ${OTHER_PATH_HINT}`,
  });

/** Whether a daemon answers at the socket at `path`. Throws `FILE` when it cannot be a daemon's. */
export async function isAnswered(path: string): Promise<boolean> {
  const error = await connectError(path);
  return error === undefined || judgeConnect(path, error) === 'busy';
}

/** Connects and disconnects. Returns the system's error if that fails. */
function connectError(path: string): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    socket.once('connect', () => {
      socket.destroy();
      resolve(undefined);
    });
    socket.once('error', resolve);
  });
}
