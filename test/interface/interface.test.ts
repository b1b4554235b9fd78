/** Programs keep working: today's product gives all that each recorded release gave for the same script. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { command, REPOSITORY } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { CORRECTIONS } from './corrections.js';
import { runScript } from './script.js';
import { differences, FIXTURES, steady, tokensOf, transcriptOf } from './transcript.js';

reuseProcesses();

test('no command, flag, field, event, code or exit status of the recorded release is missing or differs', async () => {
  const today = await runScript(REPOSITORY, command);
  const files = readdirSync(FIXTURES).filter((name) => /^interface.*\.jsonl$/.test(name));
  for (const file of new Set([...Object.keys(CORRECTIONS), ...files])) {
    const recorded = transcriptOf(readFileSync(new URL(file, FIXTURES), 'utf8'));
    const corrections = CORRECTIONS[file] ?? [];
    const found = differences(recorded, steady(today, tokensOf(recorded)));
    const breaks = found.filter((each) => !corrections.some(({ difference }) => difference.test(each)));
    const needless = corrections.filter(({ difference }) => !found.some((each) => difference.test(each)));
    assert.deepEqual({ file, breaks, needless }, { file, breaks: [], needless: [] });
  }
});
