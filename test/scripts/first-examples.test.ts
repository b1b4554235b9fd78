// Runs the examples of `make help` and of docs/start/ceremony.md, in a folder that is like a built clone.
//
// A ceremony costs ten CPU seconds, so the examples run only until a party listens for its peers. It has
// checked all its options by then. In the long form, the example of `make help` runs to its end. The targets
// that take minutes or hours are only expanded here; help-examples.test.ts runs their examples.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { allMutants } from '../mutation/mutant.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { LAUNCHER } from '../support/processes/command.js';
import { Transcript } from '../support/programs/transcript.js';
import { REPOSITORY } from '../support/repository.js';
import { either, TORTURE } from '../support/torture.js';
import { outputOf, shell } from './make-shell.js';

const read = (path: string): string => fs.readFileSync(join(REPOSITORY, path), 'utf8');
const matches = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, match]) => match!);

// The clone's own cluster file, but with free ports, and in the short form with the cheap multiplication.
const { parties, ...fields }: { parties: { name: string }[] } = JSON.parse(read('cluster.json'));
const names = parties.map(({ name }) => name);
const { cwd } = await clusterFolders()('clone', names, {
  ...fields,
  ...either({ multiplication: 'ot' }, {}),
});
const bin = join(cwd, 'node_modules/.bin');
fs.mkdirSync(bin, { recursive: true });
fs.symlinkSync(LAUNCHER, join(bin, 'ecdsa-mpc'));
for (const name of ['Makefile', 'scripts']) fs.symlinkSync(join(REPOSITORY, name), join(cwd, name));

async function assertStarts(line: string): Promise<void> {
  const running = shell(line, cwd);
  await running.prints(/Listening on /).catch((error: Error) => assert.fail(`${line}: ${error.message}`));
  process.kill(-running.child.pid!, 'SIGTERM');
  await running.ended;
}

const help = await outputOf('make help', cwd);
const VARIABLE = /\b([A-Z_]+=(?:"[^"]*"|\w[\w.]*))/g;

test('`make help` lists every target, and each takes the variables of its line', async () => {
  const lines = matches(help, /^make (.+)$/gm);
  const targetOf = (line: string): string => line.split(' ')[0]!;
  const declared = matches(read('Makefile'), /^([a-z][a-z%-]*):/gm).filter((name) => name !== 'help');
  assert.deepEqual(
    lines.map(targetOf).sort(),
    [...new Set(declared)].map((name) => name.replace('%', 'alice')).sort(),
  );
  for (const line of lines) {
    const plain = await outputOf(`make --dry-run ${targetOf(line)}`, cwd);
    for (const variable of matches(line, VARIABLE)) {
      const recipe = await outputOf(`make --dry-run ${targetOf(line)} ${variable}`, cwd);
      const isExported = recipe.includes(`"$${variable.split('=')[0]}"`);
      assert.ok(recipe !== plain || isExported, `${targetOf(line)} ignores ${variable}`);
    }
  }
  const [word] = matches(help, /^make mutate .*ARGS=(\w+)/gm);
  assert.ok((await allMutants()).some(({ name }) => name.includes(word!)));
});

test('the ceremony takes the options that `make help` shows', async () => {
  const variables = matches(matches(help, /^with (.+)$/gm).join(), VARIABLE);
  assert.ok(variables.length >= 4);
  const line = `make demo ${variables.join(' ')}`;
  if (!TORTURE) return await assertStarts(line);
  assert.match(await outputOf(line, cwd), /^All 4 parties have finished$/m);
  for (const name of names) assert.ok(fs.existsSync(join(cwd, `backup-${name}.hex`)), name);
});

test('every command of docs/start/ceremony.md starts a ceremony', async () => {
  const page = new Transcript('docs/start/ceremony.md');
  const inBlocks = page.blocks('').flatMap((block) => block.trim().split('\n'));
  const inText = matches(page.text, /`((?:make|npx|ecdsa-mpc) [^`]+)`/g);
  const commands = new Set([...inBlocks, ...inText]);
  // The last line of the ceremony names this command.
  assert.ok(commands.delete('ecdsa-mpc setup'));
  assert.ok(commands.size >= 9);
  for (const command of commands) await assertStarts(command);
});
