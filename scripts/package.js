// `make package`: writes ecdsa-mpc-VERSION.tgz, which npm installs without a network and without building
// anything, and prints its SHA-256. `node scripts/package.js FOLDER` writes it there. It holds what
// package.json lists, and the packages that are needed at run time, as package-lock.json pins them. The
// optional ones are native code, and stay out. So do the files of a package that nothing loads.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const target = resolve(process.argv[2] ?? root);
const description = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const { devDependencies: _tools, scripts: _scripts, ...installed } = description;
/**
 * The paths that an entry of `files` names. Examples are listed by file: trying one leaves keys in its
 * folder.
 */
function pathsOf(entry) {
  const [parent, ending] = entry.split('/*');
  if (ending === undefined) return [entry];
  return readdirSync(join(root, parent))
    .filter((name) => name.endsWith(ending))
    .map((name) => join(parent, name));
}
const listed = description.files.filter((name) => !name.startsWith('!')).flatMap(pathsOf);

/**
 * What packages ship without ever loading it: a folder of tests, examples or documentation at their top,
 * changelogs, TypeScript sources and source maps. Licences and type declarations stay.
 */
const UNUSED = [
  /(?:^|\/)node_modules\/(?:@[^/]+\/)?[^@/][^/]*\/(?:tests?|benchmarks?|examples|docs)$/,
  /(?<!\.d)\.ts$/,
  /\.map$/,
  /\/(?:changelog|history)\.md$/i,
];

/** A package without a licence file may have its licence in its README. */
const isSpareReadme = (path) =>
  /\/readme\.md$/i.test(path) &&
  existsSync(path) &&
  readdirSync(dirname(path)).some((name) => /^licen[cs]e/i.test(name));

const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-package-'));
const npm = (...args) =>
  execFileSync('npm', [...args, '--ignore-scripts', '--loglevel=error'], {
    cwd: folder,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
try {
  for (const name of ['README.md', 'LICENSE', 'package.json', 'package-lock.json', ...listed])
    cpSync(join(root, name), join(folder, name), { recursive: true });
  npm('ci', '--omit=dev', '--omit=optional', '--prefer-offline', '--no-audit', '--no-fund');
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(installed, null, 2)}\n`);
  for (const name of readdirSync(join(folder, 'node_modules'), { recursive: true })) {
    const path = `node_modules/${name}`;
    if (UNUSED.some((pattern) => pattern.test(path)) || isSpareReadme(join(folder, path)))
      rmSync(join(folder, path), { recursive: true, force: true });
  }
  // npm packs the modes, which depend on the umask of whoever builds.
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true }))
    if (entry.isFile()) chmodSync(join(entry.parentPath, entry.name), 0o644);
  for (const script of pathsOf('examples/*.sh')) chmodSync(join(folder, script), 0o755);
  const [{ filename }] = JSON.parse(npm('pack', '--json', `--pack-destination=${target}`));
  const hash = createHash('sha256')
    .update(readFileSync(join(target, filename)))
    .digest('hex');
  console.log(`${hash}  ${filename}`);
} finally {
  rmSync(folder, { recursive: true });
}
