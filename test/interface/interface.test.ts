/**
 * Checks backward compatibility. For the same script, the current version must produce everything that each
 * recorded release produced.
 */
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { SHORT_PROOFS } from '../support/backups/short-proofs.js';
import { command, REPOSITORY } from '../support/processes/command.js';
import { OPEN_TRANSFERS } from '../support/processes/open-transfers-env.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { TORTURE } from '../support/torture.js';
import { CORRECTIONS } from './corrections.js';
import { runScript } from './script.js';
import { differences, FIXTURES, steady, tokensOf, transcriptOf } from './transcript.js';

reuseProcesses();
// The processes of the real launcher must take the same shortcuts as the reused ones.
if (!TORTURE) process.env.NODE_OPTIONS = `${OPEN_TRANSFERS.NODE_OPTIONS} ${SHORT_PROOFS}`;

/** Further optional arguments at the end of a command break no earlier call. */
const NEW_OPTIONAL_ARGUMENT = /\.usage was "(.*)", and is "\1( \[(\.\.\.)?\])+"$/;

/** The only trace of short proofs. The backups of cli/released-files verify only with the real number. */
const FEWER_INSTANCES = /^backup inspect .*\binstances was 256, and is 64$/;

test('keeps every command, flag, field, event, error code and exit status of the recorded releases', async () => {
  const today = await runScript(REPOSITORY, command);
  const files = readdirSync(FIXTURES).filter((name) => /^interface.*\.jsonl$/.test(name));
  for (const file of new Set([...Object.keys(CORRECTIONS), ...files])) {
    const recorded = transcriptOf(readFileSync(new URL(file, FIXTURES), 'utf8'));
    const corrections = CORRECTIONS[file] ?? [];
    const found = differences(recorded, steady(today, tokensOf(recorded))).filter(
      (each) => !NEW_OPTIONAL_ARGUMENT.test(each) && (TORTURE || !FEWER_INSTANCES.test(each)),
    );
    const breaks = found.filter((each) => !corrections.some(({ difference }) => difference.test(each)));
    const needless = corrections.filter(({ difference }) => !found.some((each) => difference.test(each)));
    assert.deepEqual({ file, breaks, needless }, { file, breaks: [], needless: [] });
  }
});
