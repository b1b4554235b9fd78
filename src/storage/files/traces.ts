/** Reads what is good to know and not worth a failure, while the daemon goes on. Operators move old files away, or close them. */
import { statSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';

/** Hands each line of a file to `take`. Tells whether the whole file could be read. */
export async function forEachLine(path: string, take: (line: string) => void): Promise<boolean> {
  try {
    for await (const line of (await open(path)).readLines()) take(line);
    return true;
  } catch {
    return false;
  }
}

/** When a file was last written, milliseconds since 1970; `undefined` when that is not known. */
export const writtenAt = (path: string): Promise<number | undefined> =>
  stat(path).then(
    ({ mtimeMs }) => mtimeMs,
    () => undefined,
  );

/** The same without waiting. */
export function writtenAtSync(path: string): number | undefined {
  try {
    return statSync(path).mtimeMs;
  } catch {
    return undefined;
  }
}
