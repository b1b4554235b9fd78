// Installs the packages of a clone and compiles it, as far as either is needed. Make, npm and the launcher
// all build through this script, and run it under scripts/alone.js. Nothing goes to standard output, which
// belongs to the program.
//   node scripts/build.js              the program, and all tools of development
//   node scripts/build.js --to-run     nothing, if the program can run
//   node scripts/build.js --check      also checks the types of what it compiles
import { spawn } from 'node:child_process';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  fingerprint,
  hasPackages,
  isBuilt,
  isCurrent,
  isReady,
  PAGE,
  RECORDS,
  ROOT,
  STAMP,
} from './build-state.js';

/**
 * An npm around this script hands its options on in the environment. These flags undo those that are not
 * meant for the clone.
 */
const IN_THE_CLONE = [
  ...['--global=false', '--location=project', '--dry-run=false', '--package-lock-only=false'],
  ...['--package-lock', '--bin-links', '--install-strategy=hoisted', '--include=optional'],
  ...['--no-audit', '--no-fund', '--loglevel=error'],
];
const { npm_config_allow_scripts: _allowed, npm_config_include: _included, ...env } = process.env;

let child;
let interrupted = false;
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    interrupted = true;
    child?.kill(signal);
  });

/** Runs a command in the clone, and tells whether it has succeeded. */
const succeeds = (command, ...args) =>
  new Promise((resolve) => {
    child = spawn(command, args, { cwd: ROOT, env, stdio: ['ignore', 2, 2] });
    child.on('error', (error) => console.error(`ecdsa-mpc: cannot run ${command}: ${error.message}`));
    child.on('close', (status) => resolve(status === 0 && !interrupted));
  });

function fail(message, hint) {
  if (interrupted) process.exit(130);
  console.error(`ecdsa-mpc: ${message}\nhint: ${hint}`);
  process.exit(2);
}

async function npm(...args) {
  if (!(await succeeds('npm', ...args, '--ignore-scripts', ...IN_THE_CLONE)))
    fail(
      'the packages could not be installed',
      'npm must reach its registry; a machine without network takes the file of `make package`',
    );
}

async function compile() {
  console.error(`ecdsa-mpc: compiling the sources in ${ROOT}`);
  // The compiler does not emit declarations that are sources themselves.
  cpSync(join(ROOT, 'src/apps/sdk/commonjs'), join(ROOT, 'dist/apps/sdk/commonjs'), { recursive: true });
  const compiler = join(ROOT, 'node_modules/typescript/bin/tsc');
  // Each thread of the compiler would infer the same types again for the declarations.
  const mode = process.argv.includes('--check') ? [] : ['--noCheck', '--singleThreaded'];
  if (await succeeds(process.execPath, compiler, '-b', PAGE, ...mode, ...(isBuilt() ? [] : ['--force'])))
    return writeFileSync(join(ROOT, STAMP), fingerprint());
  // The compiler writes its records for faulty sources, too.
  for (const record of RECORDS) rmSync(join(ROOT, record), { force: true });
  fail('the sources could not be compiled', 'fix the errors above, or check out another commit');
}

const toRun = process.argv.includes('--to-run');
if (!(toRun && isReady())) {
  const installing = !hasPackages({ tools: true });
  if (installing) {
    console.error(`ecdsa-mpc: installing the packages of package-lock.json in ${ROOT}; this takes a minute`);
    await npm('ci', '--include=dev', '--prefer-offline');
  }
  if (!isCurrent()) await compile();
  // npm sets this variable for --omit=dev, too: the tools were not asked for.
  if (toRun && installing && env.NODE_ENV === 'production') await npm('prune', '--omit=dev', '--no-save');
}
