/**
 * Runs processes in which OpenSSL's arithmetic throws, and WebAssembly is missing. See
 * no-openssl-preload.cts.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const PRELOAD = fileURLToPath(new URL('./no-openssl-preload.cjs', import.meta.url));

export interface WithoutOpenSsl {
  /** The variables to add to the environment of the processes. */
  readonly env: NodeJS.ProcessEnv;
  /** How many processes and worker threads have started, and the functions whose calls were refused. */
  readonly report: () => { readonly processes: number; readonly workers: number; readonly refused: string[] };
}

export function withoutOpenSsl(folder: string): WithoutOpenSsl {
  const log = join(folder, 'no-openssl.log');
  writeFileSync(log, '');
  return {
    env: { NODE_OPTIONS: `--require=${JSON.stringify(PRELOAD)}`, NO_OPENSSL_LOG: log },
    report() {
      const lines = readFileSync(log, 'utf8').split('\n');
      const count = (kind: string): number => lines.filter((line) => line === kind).length;
      const refused = lines.flatMap((line) => /^refused (.*)/.exec(line)?.[1] ?? []);
      return { processes: count('process'), workers: count('worker'), refused: [...new Set(refused)].sort() };
    },
  };
}
