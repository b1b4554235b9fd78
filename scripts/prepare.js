// npm's script `prepare`: builds the clone for `npm install`, `npm ci`, `npm link`, `npm pack` and an install
// from a git URL. npm does not run it for a packed file.
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { isReady, ROOT } from './build-state.js';

const { npm_command, npm_config_global_prefix, _PACOTE_NO_PREPARE_: inSecondNpm } = process.env;

/**
 * For a git URL, npm makes a temporary clone and starts a second npm in it. The second one inherits --global,
 * and so replaces the package's folder by a link to the clone. The first would unpack through that link,
 * delete the clone, and report success. It runs this script in between, which puts the folder back.
 */
function undoGlobalLink() {
  if (inSecondNpm || !npm_config_global_prefix || !/\/_cacache\/tmp\/git-clone[^/]*$/.test(ROOT)) return;
  const folder = join(npm_config_global_prefix, 'lib/node_modules/ecdsa-mpc');
  if (!existsSync(folder) || !lstatSync(folder).isSymbolicLink() || realpathSync(folder) !== ROOT) return;
  unlinkSync(folder);
  mkdirSync(folder);
}

undoGlobalLink();
// `npx ecdsa-mpc` runs this script first and hides its output. The launcher builds then: it shows progress,
// and knows a daemon.
if (npm_command !== 'exec' && !isReady()) {
  const build = ['scripts/alone.js', process.execPath, 'scripts/build.js', '--to-run'];
  process.exitCode = spawnSync(process.execPath, build, { cwd: ROOT, stdio: ['ignore', 2, 2] }).status ?? 130;
}
