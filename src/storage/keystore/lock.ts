/**
 * Lets one process at a time use a folder. The lock is the file `lock.N` with the highest N. It names its holder, and is
 * empty once that has released it. A process that finds it released, or its holder gone, takes the lock by making
 * `lock.N+1`, which only one process can do. So a killed holder leaves nothing for the user to clean up, and no process
 * ever removes a lock that may be in force. The highest number never vanishes, only lower ones do.
 *
 * Whether a holder has ended is known from its process id, if it ran on this machine and in this container. Any other
 * holder has to renew its lock, or it counts as gone: a container may have been killed, or its machine lost.
 *
 * Like every lock in a file it is advisory: it keeps apart processes of this program.
 */
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { z } from 'zod';
import { invariant, MpcError } from '../../core/errors.js';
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
  /** Version 0.1.0 wrote none, and its holders do not renew their locks. */
  version: z.literal(LOCK_VERSION).optional(),
  pid: z.int().min(1),
  host: z.string().max(256),
  /** From /proc, if there is one: the boot of the machine, the start of the process, and the scope of its id. */
  boot: z.string().max(64).optional(),
  start: z.string().max(32).optional(),
  namespace: z.string().max(64).optional(),
});
type Holder = z.output<typeof holderSchema>;

const MAX_BYTES = 1024;
/** Each retry means that another process has made progress. */
const MAX_TRIES = 1000;
/** How often a holder renews its lock, and how long a lock must stay as it is before its holder counts as gone. */
const RENEWAL_MILLIS = 2_000;
const SILENT_MILLIS = 10_000;

const lockName = (number: number): string => `lock.${number}`;

/** N of `lock.N`, or 0 for any other name. */
const numberOf = (name: string): number => Number(/^lock\.([1-9]\d{0,14})$/.exec(name)?.[1] ?? 0);

/** The numbers of the lock files in a folder, in ascending order. */
const lockNumbers = (folder: string): number[] =>
  fs
    .readdirSync(folder)
    .map(numberOf)
    .filter((number) => number > 0)
    .sort((a, b) => a - b);

/** What `read` returns, or `undefined` where there is no /proc. */
function fromProc<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** When a process started, in ticks since the boot, and whether it has ended although its parent has not noticed. */
const processFacts = (pid: number): { readonly start: string; readonly ended: boolean } | undefined =>
  fromProc(() => {
    const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The second field is the program's name in parentheses. It may contain spaces and parentheses.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return { start: fields[19] ?? '', ended: ['Z', 'X'].includes(fields[0] ?? '') };
  });

const thisProcess = (): Holder => ({
  version: LOCK_VERSION,
  pid: process.pid,
  host: hostname(),
  boot: fromProc(() => fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()),
  start: processFacts(process.pid)?.start,
  namespace: fromProc(() => fs.readlinkSync('/proc/self/ns/pid')),
});

/** Whether the process that `holder` names still runs. `unknown`: it ran on another machine or in another container. */
function stateOf(holder: Holder): 'running' | 'ended' | 'unknown' {
  const here = thisProcess();
  const isSameHost = holder.host === here.host;
  // A host name does not prove a reboot: a pod keeps its name on another node. It decides only for holders that never renew.
  if (holder.boot !== undefined && holder.boot !== here.boot)
    return isSameHost && holder.version === undefined ? 'ended' : 'unknown';
  if (holder.namespace === undefined ? !isSameHost : holder.namespace !== here.namespace) return 'unknown';
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    // Any other error means that there is such a process, of another user.
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return 'ended';
  }
  const facts = processFacts(holder.pid);
  if (facts === undefined) return 'running';
  // Another process may have the id by now.
  const isOther = holder.start !== undefined && holder.start !== facts.start;
  return facts.ended || isOther ? 'ended' : 'running';
}

/** The holder of the lock at `path`, or `undefined` when it is released or gone. Throws `FILE` when it names none. */
function readHolder(path: string): Holder | undefined {
  const hint = `delete ${displayPath(path)} if no process uses the folder`;
  const bytes = readPrivate(path, MAX_BYTES, hint);
  if (bytes === undefined || bytes.length === 0) return undefined;
  const json = jsonIn(new TextDecoder().decode(bytes), path) as { version?: unknown } | undefined | null;
  if (Number(json?.version) > LOCK_VERSION) throw newerVersion(path);
  const parsed = holderSchema.safeParse(json);
  if (!parsed.success) throw new MpcError('FILE', `${displayPath(path)} does not say who holds it`, { hint });
  return parsed.data;
}

/** When the lock at `path` was changed, or `undefined` when it is gone. Opens it: network file systems cache the time. */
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
  for (const end = performance.now() + millis; performance.now() < end; ) {
    await pause(Math.min(500, millis));
    if (changedAt(path) !== before) return true;
  }
  return false;
}

function inUse(folder: string, path: string, holder: Holder): MpcError {
  const user = `${displayPath(folder)} is in use by process ${holder.pid}`;
  if (stateOf(holder) === 'running')
    return new MpcError('FILE', user, { hint: 'wait until that process has ended, or end it' });
  return new MpcError('FILE', `${user} on ${holder.host.replace(/[^ -~]/g, '?')}`, {
    hint: `end that process; if it no longer runs, delete ${displayPath(path)}`,
  });
}

/** The lock of a folder, which this process holds until it is disposed. */
export interface Lock extends Disposable {
  /** Throws `FILE` when another process has taken the lock although this one runs, or when a user has deleted it. */
  check(): void;
}

/** Makes `lock.number` for this process. False when another process was faster. */
function make(folder: string, number: number): boolean {
  const temporary = writeTemporary(
    join(folder, lockName(number)),
    `${JSON.stringify(thisProcess())}\n`,
    SECRET,
  );
  try {
    renameToFree(temporary, join(folder, lockName(number)));
    return true;
  } catch (error) {
    // ENOENT: the holder of the lock has erased the temporary file as a leftover.
    if (['EEXIST', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '')) return false;
    throw error;
  } finally {
    fs.rmSync(temporary, { force: true });
  }
}

/** Takes the lock after `last`, which is free. Returns `undefined` when another process was faster. */
function take(folder: string, last: number): Lock | undefined {
  const own = last + 1;
  if (!make(folder, own)) return undefined;
  const path = join(folder, lockName(own));
  const numbers = lockNumbers(folder);
  const lower = numbers.filter((number) => number < own).map((number) => join(folder, lockName(number)));
  // Since the first look others may have taken and released this very number, and taken higher ones. And without hard
  // links a lock is empty for a moment before it names its holder.
  if (numbers.at(-1) !== own || lower.some((each) => isHeld(each))) {
    fs.rmSync(path, { force: true });
    return undefined;
  }
  for (const each of lower) fs.rmSync(each, { force: true });
  let isRenewing = false;
  const timer = setInterval(() => {
    // On a hanging disk, each further call would block another thread.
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
  // Whoever takes the lock makes the next number before this one goes.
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
    // The lock ends with this process.
  }
}

/**
 * Takes the lock of `folder`. Throws `FILE` when a running process holds it. Waits for `silentMillis` when it cannot tell
 * whether the holder still runs.
 */
export async function takeLock(folder: string, silentMillis = SILENT_MILLIS): Promise<Lock> {
  /** The lock whose holder did not renew it. */
  let abandoned = 0;
  try {
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      const last = lockNumbers(folder).at(-1) ?? 0;
      const path = join(folder, lockName(last));
      const holder = last === 0 || last === abandoned ? undefined : readHolder(path);
      const state = holder === undefined ? 'ended' : stateOf(holder);
      if (holder === undefined || state === 'ended') {
        const lock = take(folder, last);
        if (lock !== undefined) return lock;
      } else if (state === 'running' || holder.version === undefined) throw inUse(folder, path, holder);
      else if (!(await isRenewed(path, silentMillis))) abandoned = last;
      else if (readHolder(path) !== undefined) throw inUse(folder, path, holder);
    }
  } catch (error) {
    if (error instanceof MpcError) throw error;
    throw fileError(folder, error, 'FILE', 'free up disk space, and check that this user may write there');
  }
  invariant(false, 'the lock cannot be taken');
}
