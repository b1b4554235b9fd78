/** Copies of this machine, for tests that install something, or need users and addresses of their own. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { REPOSITORY, type Running, start } from '../processes/command.js';

/**
 * Takes an empty folder, a script, and the folders that the copy shares with this machine. What changes
 * elsewhere stays in memory. There is no network but loopback, and all processes end with the first one.
 */
const COPY = `
set -eu
copy=$1 script=$2; shift 2
mount -t tmpfs copy "$copy"
mkdir "$copy/changes" "$copy/work" "$copy/root"
mount -t overlay copy -o "lowerdir=/,upperdir=$copy/changes,workdir=$copy/work" "$copy/root"
mount -t proc proc "$copy/root/proc"
mount --rbind /dev "$copy/root/dev"
mount -t tmpfs run "$copy/root/run"
for folder; do mkdir -p "$copy/root$folder"; mount --bind "$folder" "$copy/root$folder"; done
ip link set lo up
cd /
exec chroot "$copy/root" bash -euo pipefail -c "$script"`;

const UNSHARE = ['--mount', '--net', '--pid', '--fork', '--kill-child'];

/** For the option `skip` of a test: why there can be no copy, or `false`. */
export const NO_COPY =
  spawnSync('unshare', [...UNSHARE, 'ip', 'link', 'set', 'lo', 'up']).status !== 0 &&
  'copies of this machine need Linux, root, unshare and ip';

/**
 * Runs a Bash script as root on a copy of this machine, which shares only `folder` and the repository with
 * it.
 */
export function onCopy(script: string, folder: string): Running {
  const copy = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-copy-'));
  const running = start('unshare', [
    ...UNSHARE,
    'bash',
    '-c',
    COPY,
    'bash',
    copy,
    script,
    REPOSITORY,
    folder,
  ]);
  // What was mounted there has gone with the last process.
  void running.ended.finally(() => rmSync(copy, { recursive: true }));
  return running;
}
