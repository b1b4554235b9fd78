/** Checks that a program which follows the manual keeps working: the script must give all that is recorded. */
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { SHORT_PROOFS } from '../support/backups/short-proofs.js';
import { command } from '../support/processes/command.js';
import { OPEN_TRANSFERS } from '../support/processes/open-transfers-env.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { REPOSITORY } from '../support/repository.js';
import { TORTURE } from '../support/torture.js';
import { runScript } from './script.js';
import { differences, steady, TRANSCRIPT, tokensOf, transcriptOf } from './transcript.js';

reuseProcesses();
// The processes of the real launcher must take the same shortcuts as the reused ones.
if (!TORTURE) process.env.NODE_OPTIONS = `${OPEN_TRANSFERS.NODE_OPTIONS} ${SHORT_PROOFS}`;

/** Further optional arguments at the end of a command break no earlier call. */
const NEW_OPTIONAL_ARGUMENT = /\.usage was "(.*)", and is "\1( \[(\.\.\.)?\])+"$/;

/** The only trace of short proofs. The backups of cli/released-files verify only with the real number. */
const FEWER_INSTANCES = /^backup inspect .*\binstances was 256, and is 64$/;

test('keeps every recorded command, flag, field, event, error code and exit status', async () => {
  const recorded = transcriptOf(readFileSync(TRANSCRIPT, 'utf8'));
  const today = steady(await runScript(REPOSITORY, command), tokensOf(recorded));
  const breaks = differences(recorded, today).filter(
    (each) => !NEW_OPTIONAL_ARGUMENT.test(each) && (TORTURE || !FEWER_INSTANCES.test(each)),
  );
  assert.deepEqual(breaks, []);
});
