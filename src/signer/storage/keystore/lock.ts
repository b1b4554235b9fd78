/**
 * Ensures that only one process at a time uses a folder. The lock is the file `lock.N` with the highest N.
 * The file names the process that holds the lock (in this file, the "holder"). The holder releases the lock
 * by emptying the file.
 *
 * If the lock is released or its holder is gone, a process takes it by creating `lock.N+1`, which only one
 * process can do. So a killed holder leaves nothing for the user to clean up. The new holder then removes the
 * files with lower numbers. No process removes another process's lock while that lock may be in force.
 *
 * If the holder ran on this machine and in this container, its process id shows whether it has exited. For a
 * holder elsewhere, the process id says nothing. Each holder therefore keeps renewing its lock, by updating
 * the file's modification time. A holder elsewhere that stops renewing counts as gone: its container may have
 * been killed, or its machine lost.
 *
 * Like every file-based lock, this one is advisory: it only excludes other ecdsa-mpc processes.
 */
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { invariant, MpcError } from '../../../core/errors.js';
import {
  displayPath,
  exists,
  fileError,
  jsonIn,
  newerVersion,
  renameToFree,
  SECRET,
  writeTemporary,
} from '../files/files.js';
import { readPrivate } from '../files/private.js';

export const LOCK_VERSION = 2;

export const holderSchema = z.strictObject({
  /** Missing in locks of version 0.1.0, which a killed process may have left behind. */
  version: z.literal(LOCK_VERSION).optional(),
  pid: z.int().min(1),
  host: z.string().max(256),
  /**
   * The next three fields come from /proc, if it exists: the machine's boot id, the start time of the
   * process, and its PID namespace.
   */
  boot: z.string().max(64).optional(),
  start: z.string().max(32).optional(),
  namespace: z.string().max(64).optional(),
});
type LockHolder = z.output<typeof holderSchema>;

const MAX_BYTES = 1024;
/**
 * The limit on attempts to take the lock. An attempt is repeated only if another process has changed the lock
 * meanwhile, or if the holder turned out to be gone.
 */
const MAX_TRIES = 1000;
/**
 * The interval at which a holder renews its lock. A holder on another machine or in another container counts
 * as gone once its lock has not changed for {@link SILENT_MILLIS}.
 */
const RENEWAL_MILLIS = 2_000;
const SILENT_MILLIS = 10_000;

const lockName = (number: number): string => `lock.${number}`;

/** Returns the N of `lock.N`, or 0 for any other name. */
const numberOf = (name: string): number => Number(/^lock\.([1-9]\d{0,14})$/.exec(name)?.[1] ?? 0);

/** The numbers of the lock files in a folder, in ascending order. */
const lockNumbers = (folder: string): number[] =>
  fs
    .readdirSync(folder)
    .map(numberOf)
    .filter((number) => number > 0)
    .sort((a, b) => a - b);

/** Returns the result of `read`, or undefined if it throws, as on systems without /proc. */
function fromProc<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/**
 * Returns the start time of a process, in ticks since boot, and whether it is a zombie: it has exited, but
 * its parent has not yet reaped it.
 */
const processFacts = (pid: number): { readonly start: string; readonly ended: boolean } | undefined =>
  fromProc(() => {
    const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The second field is the program's name in parentheses. It may contain spaces and parentheses.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return { start: fields[19] ?? '', ended: ['Z', 'X'].includes(fields[0] ?? '') };
  });

const thisProcess = (): LockHolder => ({
  version: LOCK_VERSION,
  pid: process.pid,
  host: hostname(),
  boot: fromProc(() => fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()),
  start: processFacts(process.pid)?.start,
  namespace: fromProc(() => fs.readlinkSync('/proc/self/ns/pid')),
});

/**
 * Returns the state of the process that `holder` names. It is `unknown` if the process ran on another machine
 * or in another container.
 */
function stateOf(holder: LockHolder): 'running' | 'ended' | 'unknown' {
  const here = thisProcess();
  const isSameHost = holder.host === here.host;
  // The boot id differs, so either this machine has rebooted or the holder is on another machine. The host
  // name does not tell which: a Kubernetes pod keeps its name when it moves. So return `unknown`, and the
  // caller watches whether the lock is renewed.
  if (holder.boot !== undefined && holder.boot !== here.boot) return 'unknown';
  if (holder.namespace === undefined ? !isSameHost : holder.namespace !== here.namespace) return 'unknown';
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    // Any other error means that the process exists, but belongs to another user.
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return 'ended';
  }
  const facts = processFacts(holder.pid);
  if (facts === undefined) return 'running';
  // Compare the start times, because the process id may have been reused.
  const isPidReused = holder.start !== undefined && holder.start !== facts.start;
  return facts.ended || isPidReused ? 'ended' : 'running';
}

/**
 * Returns the holder of the lock at `path`, or undefined if the lock is released or the file is gone. Throws
 * `FILE` if the file is invalid.
 */
function readHolder(path: string): LockHolder | undefined {
  const hint = `delete ${displayPath(path)} if no process uses the folder`;
  const bytes = readPrivate(path, MAX_BYTES, hint);
  if (bytes === undefined || bytes.length === 0) return undefined;
  const json = jsonIn(new TextDecoder().decode(bytes), path) as { version?: unknown } | undefined | null;
  if (Number(json?.version) > LOCK_VERSION) throw newerVersion(path);
  const parsed = holderSchema.safeParse(json);
  if (!parsed.success) throw new MpcError('FILE', `${displayPath(path)} does not say who holds it`, { hint });
  return parsed.data;
}

/**
 * Returns the modification time of the lock at `path`, or undefined if the file is gone. Opens the file,
 * because network file systems would otherwise return a cached time.
 */
function changedAt(path: string): number | undefined {
  let handle: number | undefined;
  try {
    handle = fs.openSync(path, 'r');
    return fs.fstatSync(handle).mtimeMs;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  } finally {
    if (handle !== undefined) fs.closeSync(handle);
  }
}

/** Whether the lock at `path` changes within `millis`. */
async function isRenewed(path: string, millis: number): Promise<boolean> {
  const before = changedAt(path);
  for (const end = performance.now() + millis; performance.now() < end;) {
    await pause(Math.min(500, millis));
    if (changedAt(path) !== before) return true;
  }
  return false;
}

function inUseError(folder: string, path: string, holder: LockHolder): MpcError {
  const user = `${displayPath(folder)} is in use by process ${holder.pid}`;
  if (stateOf(holder) === 'running')
    return new MpcError('FILE', user, { hint: 'wait until that process has ended, or end it' });
  return new MpcError('FILE', `${user} on ${holder.host.replace(/[^ -~]/g, '?')}`, {
    hint: `end that process; if it no longer runs, delete ${displayPath(path)}`,
  });
}

/** The lock of a folder, which this process holds until it is disposed. */
export interface FolderLock extends Disposable {
  /**
   * Throws `FILE` if this process has lost the lock, because another process took it or a user deleted the
   * file.
   */
  check(): void;
}

/** Creates `lock.number` for this process. Returns false if another process was faster. */
function createLockFile(folder: string, number: number): boolean {
  const temporary = writeTemporary(
    join(folder, lockName(number)),
    `${JSON.stringify(thisProcess())}\n`,
    SECRET,
  );
  try {
    renameToFree(temporary, join(folder, lockName(number)));
    return true;
  } catch (error) {
    // ENOENT means that another process has taken the lock, and has erased this temporary file while cleaning
    // up.
    if (['EEXIST', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  } finally {
    fs.rmSync(temporary, { force: true });
  }
}

/**
 * Takes the lock by creating the file with the number `last + 1`. The lock with the number `last` must be
 * free. Returns undefined if another process was faster.
 */
function tryTakeLock(folder: string, last: number): FolderLock | undefined {
  const own = last + 1;
  if (!createLockFile(folder, own)) return undefined;
  const path = join(folder, lockName(own));
  const numbers = lockNumbers(folder);
  const lower = numbers.filter((number) => number < own).map((number) => join(folder, lockName(number)));
  // Creating the file does not prove that this process has the lock, for two reasons:
  //
  // - `last` may be outdated. Suppose that the caller saw `lock.3`. Meanwhile others created `lock.4` and
  //   `lock.5`, and removed `lock.4`. Creating `lock.4` then succeeds, but `lock.5` is the lock.
  // - On a file system without hard links, a new lock file is empty for a moment. So a lock with a lower
  //   number may have looked released, although it is held.
  if (numbers.at(-1) !== own || lower.some((each) => isHeld(each))) {
    fs.rmSync(path, { force: true });
    return undefined;
  }
  for (const each of lower) fs.rmSync(each, { force: true });
  let isRenewing = false;
  const timer = setInterval(() => {
    // Skip this renewal if the last one has not finished. On a hanging disk, each call would block another
    // thread.
    if (isRenewing) return;
    isRenewing = true;
    const now = new Date();
    fs.utimes(path, now, now, () => {
      isRenewing = false;
    });
  }, RENEWAL_MILLIS).unref();
  return {
    check: () => checkHeld(folder, own),
    [Symbol.dispose]: () => {
      clearInterval(timer);
      release(path);
    },
  };
}

function isHeld(path: string): boolean {
  const holder = readHolder(path);
  return holder !== undefined && stateOf(holder) === 'running';
}

function checkHeld(folder: string, own: number): void {
  // A process that takes over the lock first creates the file with the next number, and only then removes
  // this process's file. So check both files.
  if (exists(join(folder, lockName(own))) && !exists(join(folder, lockName(own + 1)))) return;
  throw new MpcError(
    'FILE',
    `${displayPath(folder)} has been taken over by another process, or its lock deleted`,
    { hint: 'nothing was changed: make sure that only one process uses the folder, and start again' },
  );
}

function release(path: string): void {
  try {
    fs.truncateSync(path);
  } catch {
    // Ignore the error, because the lock is released anyway when this process exits.
  }
}

/**
 * Takes the lock of `folder`. Throws `FILE` if a running process holds it.
 *
 * If it is unknown whether the holder is still running, watches the lock for up to `silentMillis`. A holder
 * that does not renew the lock in that time counts as gone.
 */
export async function takeLock(folder: string, silentMillis = SILENT_MILLIS): Promise<FolderLock> {
  /** The number of a lock whose holder did not renew it. */
  let abandoned = 0;
  try {
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      const last = lockNumbers(folder).at(-1) ?? 0;
      const path = join(folder, lockName(last));
      const holder = last === 0 || last === abandoned ? undefined : readHolder(path);
      const state = holder === undefined ? 'ended' : stateOf(holder);
      if (holder === undefined || state === 'ended') {
        const lock = tryTakeLock(folder, last);
        if (lock !== undefined) return lock;
      } else if (state === 'running') throw inUseError(folder, path, holder);
      else if (!(await isRenewed(path, silentMillis))) abandoned = last;
      else if (readHolder(path) !== undefined) throw inUseError(folder, path, holder);
    }
  } catch (error) {
    if (error instanceof MpcError) throw error;
    throw fileError(folder, error, 'FILE', 'free up disk space, and check that this user may write there');
  }
  invariant(false, 'the lock cannot be taken');
}
