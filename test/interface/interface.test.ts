/**
 * Checks backward compatibility. For the same script, the current version must produce everything that each
 * recorded release produced.
 */
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { command, REPOSITORY } from '../support/processes/command.js';
import { OPEN_TRANSFERS } from '../support/processes/open-transfers-env.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { CORRECTIONS } from './corrections.js';
import { runScript } from './script.js';
import { differences, FIXTURES, steady, tokensOf, transcriptOf } from './transcript.js';

reuseProcesses();
// The parties that the real launcher starts must make the same base transfers as the reused processes.
Object.assign(process.env, OPEN_TRANSFERS);

/** Further optional arguments at the end of a command break no earlier call. */
const NEW_OPTIONAL_ARGUMENT = /\.usage was "(.*)", and is "\1( \[(\.\.\.)?\])+"$/;

test('keeps every command, flag, field, event, error code and exit status of the recorded releases', async () => {
  const today = await runScript(REPOSITORY, command);
  const files = readdirSync(FIXTURES).filter((name) => /^interface.*\.jsonl$/.test(name));
  for (const file of new Set([...Object.keys(CORRECTIONS), ...files])) {
    const recorded = transcriptOf(readFileSync(new URL(file, FIXTURES), 'utf8'));
    const corrections = CORRECTIONS[file] ?? [];
    const found = differences(recorded, steady(today, tokensOf(recorded))).filter(
      (each) => !NEW_OPTIONAL_ARGUMENT.test(each),
    );
    const breaks = found.filter((each) => !corrections.some(({ difference }) => difference.test(each)));
    const needless = corrections.filter(({ difference }) => !found.some((each) => difference.test(each)));
    assert.deepEqual({ file, breaks, needless }, { file, breaks: [], needless: [] });
  }
});
