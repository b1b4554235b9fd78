/** Builds released versions from the history of this repository, so that tests can run the real programs. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { REPOSITORY } from '../repository.js';

export const COMMITS = {
  '0.1.0': 'a8502e1',
  '0.2.1': '674ad75',
  '0.3.0': '9091e883',
  '0.4.0': '2a68cda1',
  '0.5.0': '08ee9585',
  '0.6.0': 'bbb2c36e',
  '0.7.0': 'af81d13f',
} as const;
export type Release = keyof typeof COMMITS;

const isInHistory = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: REPOSITORY }).status === 0;

/** The reason to skip a test that needs {@link buildRelease}, or false. */
export const LACKS_RELEASES =
  !Object.values(COMMITS).every(isInHistory) && 'the history lacks the releases: run git fetch --unshallow';

/**
 * Returns a temporary folder with the program of `version`, or only its library. It has no console page. It
 * uses this clone's packages, which include those of the releases in the same versions.
 */
export function buildRelease(version: Release, part: 'program' | 'library'): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'mpc-release-')));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const paths = ['package.json', 'tsconfig.json', 'src', 'scripts/ecdsa-mpc.js'];
  const input = execFileSync('git', ['archive', COMMITS[version], ...paths], {
    cwd: REPOSITORY,
    maxBuffer: 2 ** 26,
  });
  execFileSync('tar', ['-x', '-C', folder], { input });
  // Without declarations, and before the packages are linked, the compiler has little to read.
  const off = { composite: false, declaration: false, declarationMap: false, sourceMap: false };
  const compilerOptions = { ...off, tsBuildInfoFile: null, noCheck: true, types: [] };
  const files = part === 'program' ? {} : { include: ['src/library/protocol/protocol.ts'] };
  writeFileSync(
    join(folder, 'build.json'),
    JSON.stringify({ extends: './tsconfig.json', compilerOptions, ...files }),
  );
  const compiler = join(REPOSITORY, 'node_modules/typescript/bin/tsc');
  const built = spawnSync(process.execPath, [compiler, '-p', 'build.json', '--singleThreaded'], {
    cwd: folder,
    encoding: 'utf8',
  });
  assert.equal(built.status, 0, built.stdout + built.stderr);
  symlinkSync(join(REPOSITORY, 'node_modules'), join(folder, 'node_modules'));
  return folder;
}
