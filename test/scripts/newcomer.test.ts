// Tests the first steps that the README suggests to a newcomer. The demo runs only in a torture run.
// package.test.ts runs a demo in both normal and torture runs, and apps/dev/guided-tour.test.ts takes the tour.
import assert from 'node:assert/strict';
import fs, { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { type Ended, start } from '../support/processes/command.js';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
import { REPOSITORY } from '../support/repository.js';
import { TORTURE } from '../support/torture.js';
import { assertAsInManual } from './demo-in-manual.js';

/** Runs make, without the environment variables that an outer make has set. */
const make = (...targets: readonly string[]): Promise<Ended> => {
  const { MAKEFLAGS: _flags, MFLAGS: _older, MAKELEVEL: _level, ...env } = process.env;
  return start('make', targets, { cwd: REPOSITORY, env }).ended;
};

test('`make build certs` and the alias make the command available', async () => {
  const page = readFileSync(join(REPOSITORY, 'docs/start/install.md'), 'utf8');
  const [, alias = ''] = /^make build certs\nalias ecdsa-mpc="(.*)"$/m.exec(page)!;
  const { status, stdout, stderr } = await make('build', 'certs');
  assert.deepEqual([status, stderr], [0, '']);
  assert.match(stdout, /^(kept|made) certs\/rootCA\.pem/);
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  const asked = await start('bash', ['-c', `${alias} --version`], { cwd: REPOSITORY }).ended;
  assert.equal(asked.stdout, `${version}\n`);
});

if (TORTURE)
  test('`make demo` ends with the output that the manual shows', async () => {
    const { status, stdout, stderr } = await make('demo', 'ARGS=--timeout=10m');
    assert.equal(status, 0, stderr);
    assertAsInManual(stdout);
  });

test('`make trial` installs anvil once, only if there is none, and also runs if that fails', async (context) => {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'ecdsa-mpc trial '));
  context.after(() => fs.rmSync(cwd, { recursive: true }));
  for (const path of ['Makefile', 'scripts/alone.js', 'package.json', 'scripts/anvil'])
    fs.cpSync(join(REPOSITORY, path), join(cwd, path), {
      recursive: true,
      filter: (source) => !source.endsWith('node_modules'),
    });
  const { MAKEFLAGS: _flags, MFLAGS: _older, MAKELEVEL: _level, ...env } = NPM_ENVIRONMENT;
  const folders = env.PATH!.split(delimiter).filter((each) => !fs.existsSync(join(each, 'anvil')));
  /** Runs the target with these scripts on the path. The program only shows which anvil it would find. */
  const trial = async (scripts: Record<string, string> = {}): Promise<[string, boolean]> => {
    const bin = fs.mkdtempSync(join(cwd, 'bin'));
    for (const [name, text] of Object.entries(scripts))
      fs.writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    const args = ['--old-file=build', 'trial', "PROGRAM=sh -c 'anvil --version || echo none'"];
    const PATH = [bin, ...folders].join(delimiter);
    const { status, stdout, stderr } = await start('make', args, { cwd, env: { ...env, PATH } }).ended;
    assert.equal(status, 0, stderr);
    return [stdout.split(/[-\n]/)[0]!, stderr.includes('installing anvil')];
  };
  assert.deepEqual(await trial({ anvil: 'echo mine' }), ['mine', false]);
  assert.deepEqual(await trial({ npm: 'exit 1' }), ['none', true]);
  // This is what npm does on a platform without a build.
  assert.deepEqual(await trial({ npm: 'mkdir node_modules' }), ['none', true]);
  assert.deepEqual(await trial(), ['anvil Version: 1.7.1', true]);
  assert.deepEqual(await trial(), ['anvil Version: 1.7.1', false]);
});
