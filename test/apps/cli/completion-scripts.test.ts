// Tests the content of the `completion` scripts. `test/apps/cli/completion.test.ts` runs them in real shells.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command, Option } from 'commander';
import { completionScript } from '#src/apps/cli/completion/scripts.js';

const program = new Command('ecdsa-mpc');
program
  .command('fruit')
  .command('peel')
  .addOption(new Option('--tool <name>').choices(['knife', 'spoon']));

for (const shell of ['bash', 'zsh', 'fish'] as const)
  test(`the script for ${shell} has nested commands, options and choices`, () => {
    const script = completionScript(program, shell);
    for (const word of ['fruit', 'peel', 'tool', 'knife', 'spoon']) assert.ok(script.includes(word), word);
  });
