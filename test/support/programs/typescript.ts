/** An application in TypeScript that has installed the SDK and its peer libraries. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { start } from '../processes/command.js';
import { REPOSITORY } from '../repository.js';
import { installed } from './installed.js';

/** Creates the folder of a new application. The folder is deleted after the test. */
export function application(context: TestContext): string {
  const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-test-'));
  context.after(() => rmSync(cwd, { recursive: true }));
  const [ours, theirs] = [join(REPOSITORY, 'node_modules'), join(cwd, 'node_modules')];
  mkdirSync(theirs);
  for (const name of readdirSync(ours)) symlinkSync(join(ours, name), join(theirs, name));
  symlinkSync(REPOSITORY, join(theirs, 'ecdsa-mpc'));
  return cwd;
}

/** Compiles strictly, with the project's compiler or with TypeScript 5. */
export async function assertCompiles(cwd: string, compiler: 'current' | '5', args: string): Promise<void> {
  const tsc = join(compiler === '5' ? installed('typescript') : REPOSITORY, 'node_modules/.bin/tsc');
  const all = `--strict --skipLibCheck --target es2022 --types node ${args}`.split(' ');
  const { status, stdout } = await start(tsc, all, { cwd }).ended;
  // With the module resolution node10, any application that imports viem also compiles the sources of viem's
  // dependency ox. Those have a type error, so ignore errors in ox.
  const isOnlyInOx = args.includes('node10') && /^(\S*\/node_modules\/ox\/.*\n)+$/.test(stdout);
  if (!isOnlyInOx) assert.equal(status, 0, stdout);
}
