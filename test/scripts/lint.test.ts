// `make check` refuses a missing `await`, which could let a partial signature leave before the gate has run.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { REPOSITORY } from '../support/repository.js';

const GATE = `
export type Gate = (signing?: string) => Promise<void>;
export interface Context { readonly gate: Gate; readonly isAllowed: () => Promise<boolean> }
`;

/** The lines that end with "wrong" must be reported, and no others. */
const CALLS = `import type { Context } from './gate.js';
export async function sign(context: Context, { gate }: Pick<Context, 'gate'>, later?: Context['gate']) {
  context.gate(); // wrong
  gate('digest'); // wrong
  later?.(); // wrong
  [1, 2].map(() => gate()); // wrong
  if (context.isAllowed()) await gate(); // wrong
  await context.gate();
  void gate();
}
`;

test('the linter of `make check` reports each call whose promise is dropped', (t) => {
  const { scripts } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  assert.match(scripts.check, /&& oxlint src test /);

  const folder = mkdtempSync(join(tmpdir(), 'lint-'));
  t.after(() => rmSync(folder, { recursive: true }));
  copyFileSync(join(REPOSITORY, '.oxlintrc.json'), join(folder, '.oxlintrc.json'));
  symlinkSync(join(REPOSITORY, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'tsconfig.json'), '{ "compilerOptions": { "strict": true, "types": [] } }');
  writeFileSync(join(folder, 'gate.ts'), GATE);
  writeFileSync(join(folder, 'calls.ts'), CALLS);

  const oxlint = join(REPOSITORY, 'node_modules/oxlint/bin/oxlint');
  const { status, stdout } = spawnSync(process.execPath, [oxlint, '--format=unix', 'calls.ts'], {
    cwd: folder,
    encoding: 'utf8',
  });
  const reported = [...stdout.matchAll(/^calls\.ts:(\d+):/gm)].map(([, line]) => Number(line));
  const wrong = CALLS.split('\n').flatMap((line, at) => (line.endsWith('// wrong') ? at + 1 : []));
  assert.deepEqual([status, reported.toSorted()], [1, wrong], stdout);
});
