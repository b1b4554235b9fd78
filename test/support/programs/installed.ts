/**
 * Installs the tools and contracts that only tests need. Each folder of test/programs has its own lock file,
 * and is installed by the first test that needs it. So merely building the project downloads none of them.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { REPOSITORY } from '../repository.js';
import { NPM_ENVIRONMENT } from './npm.js';

/**
 * `.` has Foundry and solc, `hardhat` has Hardhat 2 and 3, `contracts` has the contracts of Uniswap, Safe and
 * others, `kubernetes` has the types of its API, `solana` has Solana's libraries and LiteSVM, and
 * `typescript` has TypeScript 5.
 */
type Folder = '.' | 'contracts' | 'hardhat' | 'kubernetes' | 'solana' | 'typescript';

const ready = new Set<Folder>();

/**
 * Returns the path of a folder of test/programs, after making sure that its `node_modules` matches its lock
 * file.
 */
export function installed(folder: Folder): string {
  const cwd = join(REPOSITORY, 'test/programs', folder);
  if (ready.has(folder)) return cwd;
  // Test files run in parallel, so take a lock. The first one installs, and the others wait and then find the
  // stamp file. Which optional packages npm installs depends on the version of Node.js.
  const stamp = `node_modules/.stamp-${process.version}`;
  const install = `cmp -s package-lock.json ${stamp} ||
    { npm ci --ignore-scripts --no-audit --no-fund --loglevel=error && cp package-lock.json ${stamp}; }`;
  execFileSync(process.execPath, [join(REPOSITORY, 'scripts/alone.js'), 'sh', '-c', install], {
    cwd,
    env: NPM_ENVIRONMENT,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  ready.add(folder);
  return cwd;
}

/** Returns the path of one of Foundry's native executables. */
export function foundryProgram(name: 'anvil' | 'cast' | 'forge'): string {
  const system = `${process.platform}-${process.arch === 'x64' ? 'amd64' : process.arch}`;
  return join(installed('.'), `node_modules/@foundry-rs/${name}-${system}/bin/${name}`);
}
