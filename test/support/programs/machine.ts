/**
 * Disposable copies of this machine, built from Linux namespaces and an overlay file system. They are for
 * tests that install software, or need their own users and network addresses.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext, TestOptions } from 'node:test';
import { type Running, start } from '../processes/command.js';
import { REPOSITORY } from '../repository.js';

/**
 * A shell script that runs a script on a copy. Its arguments are an empty folder, that script, and the
 * folders to share with the real machine. Changes outside those folders stay in memory. The copy has no
 * network except loopback, and all its processes are killed when the first one exits.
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

/** A value for a test's `skip` option: the reason why this machine cannot create copies, or `false`. */
export const NO_COPY =
  spawnSync('unshare', [...UNSHARE, 'ip', 'link', 'set', 'lo', 'up']).status !== 0 &&
  'copies of this machine need Linux, root, unshare and ip';

/**
 * Runs a Bash script as root on a copy of this machine. Only `folder` and the repository are shared with the
 * real machine.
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
  // The mounts in this folder disappear when the last process exits, so it can be removed then.
  void running.ended.finally(() => rmSync(copy, { recursive: true }));
  return running;
}

type TestBody = (context: TestContext) => Promise<void>;

/**
 * Returns the options and body with which the only test of `file` runs on a copy. So it can use fixed ports
 * and change /etc, and the `program` that it starts reaches nothing but loopback. The file must call `test`
 * itself, because the runner counts a test for the file that declares it.
 */
export function testOnCopy(file: string, program: string, body: TestBody): [TestOptions, TestBody] {
  const isMissing = spawnSync('sh', ['-c', 'command -v "$0"', program]).status !== 0;
  const run: TestBody = async (context) => {
    if (process.env.TEST_IS_ON_COPY) {
      assert.deepEqual(Object.keys(networkInterfaces()), ['lo']);
      return await body(context);
    }
    const script = `unset NODE_TEST_CONTEXT \${!http*} \${!HTTP*}
      TEST_IS_ON_COPY=1 TMPDIR=/run '${process.execPath}' '${file}'`;
    const { status, stdout, stderr } = await onCopy(script, REPOSITORY).ended;
    assert.equal(status, 0, stdout + stderr);
  };
  return [{ skip: isMissing ? `there is no ${program} here` : NO_COPY }, run];
}
