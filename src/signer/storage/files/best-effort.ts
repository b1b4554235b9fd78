/**
 * Best-effort reading of files whose content is useful but not essential. These functions never throw,
 * because operators may move old files away or restrict their permissions.
 */
import { statSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';

/** Calls `take` with each line of a file. Resolves to true if the whole file could be read. */
export async function forEachLine(path: string, take: (line: string) => void): Promise<boolean> {
  try {
    for await (const line of (await open(path)).readLines()) take(line);
    return true;
  } catch {
    return false;
  }
}

/**
 * Resolves to a file's modification time in milliseconds since 1970, or to undefined if it cannot be read.
 */
export const writtenAt = (path: string): Promise<number | undefined> =>
  stat(path).then(
    ({ mtimeMs }) => mtimeMs,
    () => undefined,
  );

/** The synchronous version of {@link writtenAt}. */
export function writtenAtSync(path: string): number | undefined {
  try {
    return statSync(path).mtimeMs;
  } catch {
    return undefined;
  }
}
