/**
 * Measures the usage of disks, files and file descriptors. A file whose size cannot be read counts as 0
 * bytes. Other values that cannot be measured are omitted.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ResourceUsage } from '../../../core/usage.js';

const WAIT_MILLIS = 2_000;

/**
 * The measurement that is in progress for each folder. Concurrent callers wait for the same measurement.
 * Otherwise, if a mount hangs, each call would block another worker thread.
 */
const running = new Map<string, Promise<Record<string, ResourceUsage>>>();

/**
 * Measures the bytes and inodes used on the disk of `folder`, and the sizes of the files named in `limits`.
 */
export function folderUsage(
  folder: string,
  limits: Record<string, number> = {},
): Promise<Record<string, ResourceUsage>> {
  const measured =
    running.get(folder) ??
    measure(folder, limits)
      .catch(() => ({}))
      .finally(() => running.delete(folder));
  running.set(folder, measured);
  return Promise.race([measured, sleep(WAIT_MILLIS, {}, { ref: false })]);
}

async function measure(
  folder: string,
  limits: Record<string, number>,
): Promise<Record<string, ResourceUsage>> {
  const { bsize, blocks, bfree, bavail, files, ffree } = await statfs(folder);
  const used = bsize * (blocks - bfree);
  const usage: Record<string, ResourceUsage> = {
    disk: { used, limit: used + bsize * bavail },
    inodes: { used: files - ffree, limit: files },
  };
  for (const [name, limit] of Object.entries(limits))
    usage[name] = { used: (await stat(join(folder, name)).catch(() => undefined))?.size ?? 0, limit };
  return usage;
}

/**
 * Returns the number of open file descriptors and their limit. Works only on Linux, and returns undefined
 * elsewhere.
 */
export function descriptorUsage(): ResourceUsage | undefined {
  try {
    const limit = Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))![1]);
    return { used: readdirSync('/proc/self/fd').length, limit };
  } catch {
    return undefined;
  }
}
