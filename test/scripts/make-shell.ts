/** Runs lines of shell that call `make`, as in a terminal of a built clone. */
import assert from 'node:assert/strict';
import { delimiter, join } from 'node:path';
import { type Running, start, withoutMachineCas } from '../support/processes/command.js';

/** The variables that an outer make, npm or test runner has set. */
const OUTER = /^(MAKE.*|MFLAGS|MESSAGE|POLICY|CONFIG|ARGS|SEEDS?|SIZE|REF|npm_.*|TORTURE|NODE_TEST_CONTEXT)$/;

/** Starts a line in a process group of its own. `make` skips the build, which other tests are using. */
export function shell(line: string, cwd: string): Running {
  const inherited = Object.entries(withoutMachineCas()).filter(([name]) => !OUTER.test(name));
  const PATH = `${join(cwd, 'node_modules/.bin')}${delimiter}${process.env.PATH}`;
  const script = `make() { command make --old-file=build "$@"; }\n${line}`;
  return start('sh', ['-c', script], {
    cwd,
    env: { ...Object.fromEntries(inherited), PATH },
    detached: true,
  });
}

/** Runs a line that must succeed, and returns its standard output. */
export async function outputOf(line: string, cwd: string): Promise<string> {
  const { status, stdout, stderr } = await shell(line, cwd).ended;
  assert.equal(status, 0, `${line}\n${stdout}${stderr}`);
  return stdout;
}
