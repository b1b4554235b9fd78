/** Bundles a module for browsers, with the Vite of examples/wallet. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Returns the minified bundle of `export NAMES from FILE`. `example` is a copy of the example that has its
 * packages. In the format `iife`, the exports become the global `bundled`.
 */
export async function bundle(example: string, file: string, names = '*', format = 'iife'): Promise<string> {
  const { build } = await import(createRequire(join(example, 'package.json')).resolve('vite'));
  const root = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-bundle-'));
  try {
    const entry = join(root, 'entry.js');
    writeFileSync(entry, `export ${names} from ${JSON.stringify(file)};`);
    const lib = { entry, name: 'bundled', fileName: 'bundled', formats: [format] };
    const [{ output }] = await build({
      root,
      configFile: false,
      logLevel: 'error',
      build: { write: false, lib },
    });
    return output.map(({ code }: { code: string }) => code).join('\n');
  } finally {
    rmSync(root, { recursive: true });
  }
}
