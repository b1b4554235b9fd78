/** Copies state folders into fixtures, and back. */
import { chmodSync, cpSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Copies the state folder of a stopped daemon. It skips the lock, the sockets and the files in `leftOut`. */
export function saveState(state: string, copy: string, ...leftOut: readonly string[]): void {
  const filter = (path: string): boolean =>
    !/\/lock[^/]*$|\.sock$/.test(path) && !leftOut.some((name) => path.endsWith(name));
  cpSync(state, copy, { recursive: true, filter });
}

/**
 * Replaces a state folder with a saved copy. It sets the file modes again, because Git does not preserve
 * them.
 */
export function restoreState(copy: string, state: string): void {
  rmSync(state, { recursive: true, force: true });
  cpSync(copy, state, { recursive: true });
  for (const name of ['.', ...readdirSync(state, { recursive: true, encoding: 'utf8' })])
    chmodSync(join(state, name), statSync(join(state, name)).isDirectory() ? 0o700 : 0o600);
}
