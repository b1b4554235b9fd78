#!/usr/bin/env node
// The command `ecdsa-mpc`. This file is committed, while the program that it starts is built. In a clone it
// builds the program first, if the build is missing or older than the sources. An installed package has no
// sources, and never builds or downloads. Nor does a daemon.
import { accessSync, constants, existsSync } from 'node:fs';

const args = process.argv.slice(2);
const serves = args.some((word, at) => word === 'serve' && !['--message', 'help'].includes(args[at - 1]));

// A SIGHUP is kept for a daemon, whose program takes a while to load. Without a listener it would end the
// process.
let hasPendingHangUp = false;
const keepHangUp = () => {
  hasPendingHangUp = true;
};
if (serves) process.on('SIGHUP', keepHangUp);
// Otherwise Node.js starts its debugger.
process.on('SIGUSR1', () => {});

const MAKE_BUILD = 'run `make build` in the repository (or `npm ci`), then try again';

function refuse(message, hint) {
  console.error(`ecdsa-mpc: ${message}\nhint: ${hint}`);
  process.exit(2);
}

/** Why this process must not build, if it must not. */
function obstacle(root) {
  if (serves && !args.includes('--help')) return 'a daemon builds nothing';
  try {
    accessSync(root, constants.W_OK);
    return undefined;
  } catch {
    return `${root} cannot be written`;
  }
}

async function buildClone() {
  const { isBuilt, isReady, ROOT } = await import('./build-state.js');
  if (isReady()) return;
  const reason = obstacle(ROOT);
  if (reason === undefined) {
    const { spawnSync } = await import('node:child_process');
    const build = ['scripts/alone.js', process.execPath, 'scripts/build.js', '--to-run'];
    const { status } = spawnSync(process.execPath, build, { cwd: ROOT, stdio: ['ignore', 2, 2] });
    if (status !== 0) process.exit(status ?? 130);
  } else if (isBuilt())
    console.error(
      `ecdsa-mpc: the build is out of date and runs as it is, since ${reason}; \`make build\` renews it`,
    );
  else refuse(`the program has not been built yet, and ${reason}`, MAKE_BUILD);
}

if (Number.parseInt(process.versions.node, 10) < 26)
  refuse(
    `Node.js ${process.versions.node} is too old`,
    'install Node.js 26 or later; see docs/operate/upgrading.md',
  );

const isClone = ['./build-state.js', '../src', '../tsconfig.json', '../package-lock.json'].every((path) =>
  existsSync(new URL(path, import.meta.url)),
);
if (isClone) await buildClone();

try {
  await import('../dist/apps/cli/main.js');
  process.off('SIGHUP', keepHangUp);
  if (hasPendingHangUp) process.emit('SIGHUP');
} catch (error) {
  if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error;
  refuse(
    'the program has not been built yet',
    import.meta.url.endsWith('/node_modules/ecdsa-mpc/scripts/ecdsa-mpc.js')
      ? 'npm builds a git URL by a script: uninstall the package and install it with --ignore-scripts=false, or install the file of `make package`, which needs no script'
      : MAKE_BUILD,
  );
}
