/** Programs keep working: today's product gives all that the recorded release gave for the same script. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { command, REPOSITORY } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { CORRECTIONS } from './corrections.js';
import { runScript } from './script.js';
import { differences, FIXTURE, steady, tokensOf, transcriptOf } from './transcript.js';

reuseProcesses();

test('no command, flag, field, event, code or exit status of the recorded release is missing or differs', async () => {
  const recorded = transcriptOf(readFileSync(FIXTURE, 'utf8'));
  const found = differences(recorded, steady(await runScript(REPOSITORY, command), tokensOf(recorded)));
  const breaks = found.filter((each) => !CORRECTIONS.some(({ difference }) => difference.test(each)));
  assert.deepEqual(breaks, []);
  const needless = CORRECTIONS.filter(({ difference }) => !found.some((each) => difference.test(each)));
  assert.deepEqual(needless, []);
});
