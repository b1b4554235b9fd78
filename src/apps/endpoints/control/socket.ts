/**
 * Creates and checks the Unix sockets of a daemon, and detects whether a daemon is listening on one.
 *
 * The main socket is the control socket. Anyone who can connect to it can send commands to the daemon. So
 * this socket is in a folder that only the daemon's user can enter. In addition, the socket file gives other
 * users no permissions, from the moment it is created. Other sockets, such as the ssh-agent's, can be shared
 * with a Unix group.
 */
import { connect, type Server } from 'node:net';
import { dirname } from 'node:path';
import { MpcError } from '../../../core/errors.js';
import { MAX_QUOTED_POLICY_BYTES } from '../../../policy/size.js';
import { displayPath, exists, fileError } from '../../../signer/storage/files/files.js';
import {
  checkPrivateFolder,
  checkSharedFolder,
  removeSocket,
  type SocketFile,
  shareWithGroup,
  socketAt,
} from '../../../signer/storage/files/private.js';

/**
 * The maximum size of a request. The largest is a dry run, with a draft policy and a message in base64.
 */
export const MAX_REQUEST_BYTES = MAX_QUOTED_POLICY_BYTES + 2 * 1024 * 1024;

/**
 * The maximum length of a socket path. `sockaddr_un` holds 108 bytes on Linux and 104 elsewhere, including
 * the terminating zero.
 */
export const MAX_PATH_BYTES = process.platform === 'linux' ? 107 : 103;

const OTHER_PATH_HINT = 'name another path in the settings';

/** Whether the path is short enough for a socket. */
const fits = (path: string): boolean => Buffer.byteLength(path) <= MAX_PATH_BYTES;

/**
 * Checks that `path` is a safe location for a socket. Throws `FILE` if the path is too long, or if the
 * folder's permissions are too wide. Only this user and the members of the Unix group `group` may have
 * access.
 */
export function checkSocketPath(path: string, group?: string): void {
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
 * Returns the socket file at `path`, or undefined if no file exists there. Throws `FILE` if the file is not a
 * socket, or if another user could have created it.
 */
export function socketOf(path: string, group?: string): SocketFile | undefined {
  if (!fits(path) || !exists(dirname(path))) return undefined;
  const socket = socketAt(path, OTHER_PATH_HINT);
  if (socket !== undefined) checkSocketPath(path, group);
  return socket;
}

/**
 * Classifies a failure to connect to a socket. `left behind` means that the daemon has exited. `busy` means
 * that the daemon has too many clients. Throws `FILE` for any other failure.
 */
export function classifyConnectError(path: string, { code }: NodeJS.ErrnoException): 'left behind' | 'busy' {
  switch (code) {
    // When a daemon exits, the connections that it has not yet accepted are reset.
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
 * Makes `server` listen at `path`, after removing any stale socket of an earlier daemon. The caller must hold
 * the lock on the party's state folder, so that two daemons cannot start at once.
 *
 * Throws `FILE` in these cases:
 *
 * - A daemon is already listening at `path`.
 * - `path` exists and is not a socket.
 * - Other users could access the socket, apart from the members of `group`.
 */
export async function listenExclusively(server: Server, path: string, group?: string): Promise<void> {
  checkSocketPath(path, group);
  const found = socketOf(path, group);
  if (found !== undefined) {
    if (await isListening(path)) throw runningAlready(path);
    removeSocket(path, found, OTHER_PATH_HINT);
  }
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      // Node.js creates the socket file synchronously in `listen`, so with this umask other users never have
      // access to it.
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

/**
 * Whether a daemon is listening on the socket at `path`. Throws `FILE` if the socket is not accessible or has
 * the wrong type.
 */
export async function isListening(path: string): Promise<boolean> {
  const error = await connectError(path);
  return error === undefined || classifyConnectError(path, error) === 'busy';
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
