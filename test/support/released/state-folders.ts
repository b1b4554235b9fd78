/** Copies state folders into fixtures, and back. */
import { chmodSync, cpSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Copies the state folder of a daemon that has ended, without its lock and sockets, and without the files
 * `leftOut`.
 */
export function saveState(state: string, copy: string, ...leftOut: readonly string[]): void {
  const filter = (path: string): boolean =>
    !/\/lock[^/]*$|\.sock$/.test(path) && !leftOut.some((name) => path.endsWith(name));
  cpSync(state, copy, { recursive: true, filter });
}

/** Puts a copy in the place of a state folder. Git keeps no modes that matter here. */
export function restoreState(copy: string, state: string): void {
  rmSync(state, { recursive: true, force: true });
  cpSync(copy, state, { recursive: true });
  for (const name of ['.', ...readdirSync(state, { recursive: true, encoding: 'utf8' })])
    chmodSync(join(state, name), statSync(join(state, name)).isDirectory() ? 0o700 : 0o600);
}
