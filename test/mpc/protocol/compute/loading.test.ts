/**
 * Worker threads must start fast. Instead of the time, this checks which packages they load before their
 * first job.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { packagesIn } from '../../../support/processes/loaded-packages.js';

const HOOKS = import.meta.resolve('../../../support/processes/loaded-modules.js');

/** The packages that a process loads with the module at `path`, relative to src. */
function packagesOf(path: string): string[] {
  const module = import.meta.resolve(`#src/${path}`);
  const args = ['--import', HOOKS, '--import', module, '-e', ''];
  return packagesIn(execFileSync(process.execPath, args, { encoding: 'utf8' }));
}

const CURVES = ['@noble/curves', '@noble/hashes'];

test('a thread reads no messages or files, and loads nothing for that', () => {
  assert.deepEqual(packagesOf('mpc/protocol/compute/worker.js'), []);
  assert.deepEqual(packagesOf('mpc/protocol/multiplication/prime-jobs.js'), ['bigint-crypto-utils']);
  assert.deepEqual(packagesOf('mpc/protocol/multiplication/ot-jobs.js'), CURVES);
  assert.deepEqual(packagesOf('mpc/backup/pve-jobs.js'), CURVES);
  assert.deepEqual(packagesOf('mpc/protocol/point-jobs.js'), CURVES);
  // Positive control: the packages that it would load otherwise.
  const files = packagesOf('mpc/backup/backup-file.js');
  for (const name of ['zod', 'cborg']) assert.ok(files.includes(name), name);
});

test('each job names the module that defines it, so that a new thread finds it', () => {
  const folder = new URL('..', import.meta.resolve('#src/mpc/protocol/key-share.js'));
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.js'),
  );
  const named = files.flatMap((file) => {
    const text = readFileSync(new URL(file, folder), 'utf8');
    if (!/= defineJob\(/.test(text)) return [];
    return [[text.match(/'#src\/[^']+'/g), [`'#src/mpc/${file}'`]]];
  });
  assert.ok(named.length > 0);
  for (const [found, own] of named) assert.deepEqual(found, own);
});
