/**
 * Protects files and folders that hold a user's secrets. A secret file is refused if other users can read it,
 * if it is a symbolic link, or if it is larger than expected. The functions below make some exceptions for
 * Kubernetes volumes. Erasing a file overwrites it, as far as software can do that.
 */
import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { MpcError } from '../../../core/errors.js';
import { printable } from '../../../core/untrusted.js';
import {
  displayPath,
  exists,
  fileError,
  READ_HINT,
  readBounded,
  readText,
  syncFolder,
  withFile,
} from './files.js';

// Masks for the permission bits of the group and of other users. They are 0 on Windows, which has no such
// bits.
const GROUP_OTHER_BITS = process.platform === 'win32' ? 0 : 0o077;
const GROUP_OTHER_WRITE_BITS = process.platform === 'win32' ? 0 : 0o022;
const GROUP_READ = 0o040;
/**
 * The sticky bit. In a folder that has it, such as /tmp, users can rename and remove only their own files.
 */
const STICKY = 0o1000;

/**
 * Whether anyone but the owner may read or write the file, given by path or descriptor.
 *
 * There is one exception: if root owns the file and this process is not root, the file's group may read it.
 * Kubernetes mounts secrets that way, and the process cannot change the mode.
 */
export function isOpenToOthers(file: string | number): boolean {
  const { mode, uid } = typeof file === 'number' ? fs.fstatSync(file) : fs.statSync(file);
  return (mode & (isProvidedByRoot(uid) ? GROUP_OTHER_BITS & ~GROUP_READ : GROUP_OTHER_BITS)) !== 0;
}

/** Whether the file's owner `uid` is root, while this process is not root. */
const isProvidedByRoot = (uid: number): boolean => uid === 0 && process.getuid?.() !== 0;

/**
 * Whether `folder` is a Kubernetes Secret or ConfigMap volume. Such a folder belongs to root, and its files
 * are reached through the symbolic link `..data`, which also belongs to root.
 *
 * These volumes need special treatment. Their mode lets everyone write, but nobody can, because they are
 * mounted read-only.
 */
function isKubernetesVolume(folder: string): boolean {
  if (fs.statSync(folder).uid !== 0 || !exists(join(folder, '..data'))) return false;
  const data = fs.lstatSync(join(folder, '..data'));
  return data.isSymbolicLink() && data.uid === 0;
}

/** Whether nobody can write to `folder`, whatever its mode says. Kubernetes mounts its volumes like this. */
function isMountedReadOnly(folder: string): boolean {
  try {
    fs.accessSync(folder, fs.constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS';
  }
}

/** Returns the hint for a secret file that other users can access (see {@link isOpenToOthers}). */
export const permissionsHint = (path: string): string =>
  isKubernetesVolume(dirname(path))
    ? 'give the volume `defaultMode: 0440`, and the pod an `fsGroup` and a user other than root'
    : `run: chmod 600 ${displayPath(path)}`;

/**
 * Returns the hint for a file that belongs to another user. If this process runs as root, the hint does not
 * suggest `chown`. After a `chown` to root, that user's daemon could not read the file.
 */
function ownerHint(shown: string, owner: number, user: number): string {
  const asOwner = `run the command as that user: sudo -u '#${owner}' ecdsa-mpc …`;
  return user === 0 ? asOwner : `${asOwner}, or make it yours: sudo chown -R ${user} ${shown}`;
}

/**
 * Throws `FILE` unless the file or folder with these `stats` belongs to this user, and no other user can
 * access it.
 */
export function checkOwnerOnly(path: string, stats: fs.Stats): void {
  const user = process.getuid?.();
  const belongsToOtherUser = user !== undefined && stats.uid !== user;
  if (!belongsToOtherUser && (stats.mode & GROUP_OTHER_BITS) === 0) return;
  const shown = displayPath(path);
  if (belongsToOtherUser)
    throw new MpcError('FILE', `${shown} belongs to another user (id ${stats.uid})`, {
      hint: ownerHint(shown, stats.uid, user),
    });
  throw new MpcError('FILE', `${shown} is open to other users`, {
    hint: `run: chmod ${stats.isDirectory() ? 700 : 600} ${shown}`,
  });
}

/** Throws `FILE` unless `path` is a folder that belongs to this user, and that no other user can access. */
export function checkPrivateFolder(path: string): void {
  const stats = withFile(path, READ_HINT, () => fs.statSync(path));
  if (!stats.isDirectory())
    throw new MpcError('FILE', `${displayPath(path)} is not a folder`, { hint: 'name another folder' });
  checkOwnerOnly(path, stats);
}

/**
 * Throws `FILE` unless `path` is a regular file that belongs to this user or to root, and that other users
 * cannot access (see {@link isOpenToOthers}). A symbolic link is accepted only in a Kubernetes volume.
 */
export function checkPrivateFile(path: string, hint: string): void {
  const isMounted = withFile(
    path,
    hint,
    () => fs.lstatSync(path).isSymbolicLink() && isKubernetesVolume(dirname(path)),
  );
  if (isMounted) checkUnalterable(path);
  const stats = withFile(path, hint, () => (isMounted ? fs.statSync(path) : fs.lstatSync(path)));
  if (!stats.isFile()) throw new MpcError('FILE', `${displayPath(path)} is not a plain file`, { hint });
  if (!isMounted && !isProvidedByRoot(stats.uid)) checkOwnerOnly(path, stats);
  else if (isOpenToOthers(path))
    throw new MpcError('FILE', `${displayPath(path)} is open to other users`, {
      hint: permissionsHint(path),
    });
}

/**
 * Throws `FILE` if anyone but this user and root can change the file at `path`, or any folder or symbolic
 * link that leads to it. Use it for files that are not secret but that ecdsa-mpc trusts, such as
 * configuration.
 */
export const checkUnalterable = (path: string): void =>
  withFile(path, READ_HINT, () => {
    // Throws for dangling and circular symbolic links.
    fs.realpathSync(path);
    checkPathComponents(resolve(path));
  });

function checkPathComponents(path: string): void {
  const stats = fs.lstatSync(path);
  checkWriters(path, stats);
  const folder = dirname(path);
  if (stats.isSymbolicLink()) checkPathComponents(resolve(fs.realpathSync(folder), fs.readlinkSync(path)));
  if (folder !== path) checkPathComponents(folder);
}

function checkWriters(path: string, stats: fs.Stats): void {
  const shown = displayPath(path);
  const user = process.getuid?.();
  if (user !== undefined && stats.uid !== user && stats.uid !== 0)
    throw new MpcError('FILE', `${shown} belongs to another user (id ${stats.uid}), who can change it`, {
      hint: ownerHint(shown, stats.uid, user),
    });
  // Ignore the mode of a symbolic link: only the permissions of its folder determine who can replace it. A
  // sticky folder is safe too, because other users cannot replace entries that they do not own.
  if (stats.isSymbolicLink() || (stats.isDirectory() && (stats.mode & STICKY) !== 0)) return;
  if (
    (stats.mode & GROUP_OTHER_WRITE_BITS) !== 0 &&
    !(stats.isDirectory() && isKubernetesVolume(path) && isMountedReadOnly(path))
  )
    throw new MpcError('FILE', `${shown} can be changed by other users`, {
      hint: `run: chmod go-w ${shown}`,
    });
}

/** The permission bits that let the group or other users enter a folder. */
const ENTER = 0o011;

/** Throws `FILE` unless other users can enter the folder, but cannot change its content. */
export function checkSharedFolder(path: string): void {
  checkUnalterable(path);
  if ((fs.statSync(path).mode & ENTER) !== 0) return;
  throw new MpcError('FILE', `no other user can enter ${displayPath(path)}`, {
    hint: 'name a socket in a folder that the members of its group can enter',
  });
}

/**
 * Lets the members of a group use the socket at `path`. `group` is the group's name in /etc/group, or its
 * number. Throws `FILE` on failure.
 */
export function shareWithGroup(path: string, group: string): void {
  const groups = readText('/etc/group').split('\n');
  const [, , id = group] = groups.find((line) => line.startsWith(`${group}:`))?.split(':') ?? [];
  if (!/^\d+$/.test(id))
    throw new MpcError('FILE', `there is no group ${printable(group)}`, {
      hint: 'name an existing group, or give its number',
    });
  withFile(path, 'make the user of the daemon a member of that group', () => {
    fs.chownSync(path, fs.lstatSync(path).uid, Number(id));
    fs.chmodSync(path, 0o660);
  });
}

/** The identity of a socket file. It distinguishes the socket from a later one with the same name. */
export interface SocketFile {
  readonly dev: bigint;
  readonly ino: bigint;
  readonly ctimeNs: bigint;
}

/**
 * Returns the identity of the Unix socket at `path`, or undefined if nothing is there. Throws `FILE` with
 * `hint` if the path is not a socket.
 */
export function socketAt(path: string, hint: string): SocketFile | undefined {
  const stats = withFile(path, hint, () => fs.lstatSync(path, { bigint: true, throwIfNoEntry: false }));
  if (stats === undefined || stats.isSocket()) return stats;
  throw new MpcError('FILE', `${displayPath(path)} is not a socket`, { hint });
}

/**
 * Removes the socket at `path`. Throws `FILE` if another process has meanwhile created its own socket there,
 * or if the removal fails.
 */
export function removeSocket(path: string, socket: SocketFile, hint: string): void {
  const currentSocket = socketAt(path, hint);
  if (currentSocket === undefined) return;
  if (
    currentSocket.dev !== socket.dev ||
    currentSocket.ino !== socket.ino ||
    currentSocket.ctimeNs !== socket.ctimeNs
  )
    throw new MpcError('FILE', `${displayPath(path)} has just been taken by another process`, { hint });
  withFile(path, 'see that this user may delete there', () => fs.unlinkSync(path));
}

/**
 * Reads a regular file of at most `maxBytes`. Returns undefined if it does not exist. Throws `FILE` if it
 * cannot be read, belongs to another user, or is accessible to other users.
 */
export function readPrivate(path: string, maxBytes: number, hint: string): Uint8Array | undefined {
  let handle: number | undefined;
  try {
    // These flags refuse a symbolic link, and avoid blocking if the path is a named pipe.
    handle = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
    const stats = fs.fstatSync(handle);
    if (!stats.isFile()) throw new MpcError('FILE', `${displayPath(path)} is not a plain file`, { hint });
    checkOwnerOnly(path, stats);
    const bytes = stats.size > maxBytes ? undefined : readBounded(handle, stats.size);
    if (bytes !== undefined) return bytes;
    throw new MpcError('FILE', `${displayPath(path)} is longer than any such file`, { hint });
  } catch (error) {
    if (error instanceof MpcError) throw error;
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw fileError(path, error, 'FILE', hint);
  } finally {
    if (handle !== undefined) fs.closeSync(handle);
  }
}

/**
 * Overwrites the file at `path`, if there is one, and removes it. Throws `FILE` on failure.
 *
 * This destroys the old bytes only if the file system writes in place on a magnetic disk. In the following
 * places, the old bytes survive for an unknown time, and only the encryption of the file protects them:
 *
 * - on flash storage (SSDs, cards)
 * - on copy-on-write file systems (btrfs, ZFS, APFS)
 * - in the data journal of a file system
 * - in snapshots and backups of the disk
 */
export const eraseFile = (path: string): void =>
  withFile(path, 'see that this user may write and delete there', () => {
    const stats = fs.lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined) return;
    // Do not overwrite a symbolic link or a file with other hard links. The same content is then also
    // reachable under another name, where it must stay intact.
    if (stats.isFile() && stats.nlink === 1) overwrite(path, stats.size);
    fs.unlinkSync(path);
    syncFolder(dirname(path));
  });

/**
 * Overwrites a file with zeros. Ignores failures, such as on a full copy-on-write disk, so that the file is
 * still removed.
 */
function overwrite(path: string, size: number): void {
  let handle: number | undefined;
  try {
    handle = fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_NOFOLLOW);
    fs.writeFileSync(handle, new Uint8Array(size));
    fs.fsyncSync(handle);
  } catch {
    return;
  } finally {
    if (handle !== undefined) fs.closeSync(handle);
  }
}
