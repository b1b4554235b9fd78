/**
 * Import this module first to make node:fs behave as on a file system without hard links, such as FAT and
 * many network mounts.
 */
import { createRequire, syncBuiltinESMExports } from 'node:module';

const fs = createRequire(import.meta.url)('node:fs');
fs.linkSync = (from: string, to: string): never => {
  throw Object.assign(new Error(`EPERM: operation not permitted, link '${from}' -> '${to}'`), {
    code: 'EPERM',
  });
};
syncBuiltinESMExports();
