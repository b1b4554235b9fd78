// What a clone lacks before its program can run: packages, or a build of its present sources. Only reads, and
// uses nothing that has to be installed first. The launcher asks at every start.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = dirname(dirname(fileURLToPath(import.meta.url)));

/** The console's page is compiled by itself, after the rest. */
export const PAGE = 'src/apps/endpoints/console/page';
/** The compiler writes these records last: that of the program, and that of the page. */
export const RECORDS = ['dist/.tsbuildinfo', 'dist/.page.tsbuildinfo'];
/** Holds the {@link fingerprint} of the last build by scripts/build.js. */
export const STAMP = 'dist/.stamp';

const has = (path) => existsSync(join(ROOT, path));
const read = (path) => readFileSync(join(ROOT, path), 'utf8');
const changedAt = (path) => statSync(join(ROOT, path)).mtimeMs;

/**
 * Whether the packages of package-lock.json are installed: those of run time, and with `tools` those of
 * development, too.
 */
export function hasPackages({ tools }) {
  // npm writes this file last.
  if (!has('node_modules/.package-lock.json')) return false;
  const compiler = `node_modules/@typescript/typescript-${process.platform}-${process.arch}`;
  return Object.entries(JSON.parse(read('package-lock.json')).packages).every(([path, locked]) => {
    const optional = (locked.optional || locked.devOptional) && path !== compiler;
    if (path === '' || optional || (locked.dev && !tools)) return true;
    const manifest = `${path}/package.json`;
    return has(manifest) && JSON.parse(read(manifest)).version === locked.version;
  });
}

/** The files that the compiler reads. Hidden ones are those of editors. */
const sources = () => [
  'tsconfig.json',
  ...readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
    .map((name) => `src/${name}`)
    .filter((path) => /(\/[^./][^/]*\.c?ts|\/tsconfig\.json)$/.test(path))
    .sort(),
];

/** SHA-256 of the sources, and of the compiler's records of them. */
export function fingerprint() {
  const hash = createHash('sha256');
  for (const path of sources()) hash.update(`${path}\0${read(path)}\0`);
  // Only the hashes of the compiled files: a later check of the types changes the rest of a record.
  for (const text of RECORDS.map(read)) hash.update(/"fileInfos":\[[^\]]*\]/.exec(text)?.[0] ?? text);
  return hash.digest('hex');
}

/** Whether there is a build, of whatever sources. */
export const isBuilt = () => has('dist/apps/cli/main.js');

/** Whether the build is that of the present sources. */
export function isCurrent() {
  if (!isBuilt() || !RECORDS.every(has)) return false;
  // The times also know of a build by `tsc` alone. The stamp also holds in a copy, whose times mean nothing.
  const [program, page] = RECORDS.map(changedAt);
  if (sources().every((path) => changedAt(path) <= (path.startsWith(`${PAGE}/`) ? page : program)))
    return true;
  return has(STAMP) && read(STAMP) === fingerprint();
}

export const isReady = () => isCurrent() && hasPackages({ tools: false });
