/**
 * Checks that existing applications still compile. Each file test/fixtures/consumer-*.mts.txt was written
 * against the types of one release, and must compile against the current types.
 */
import assert from 'node:assert/strict';
import { copyFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { application, assertCompiles } from '../support/programs/typescript.js';
import { TORTURE } from '../support/torture.js';
import { FIXTURES } from './transcript.js';

const fixtures = readdirSync(FIXTURES);
const consumers = fixtures.flatMap((name) => /^(consumer-.+)\.txt$/.exec(name)?.[1] ?? []);

test('each recorded release has a sample application that uses its types', () => {
  for (const name of fixtures.filter((each) => /^interface.*\.jsonl$/.test(each)))
    assert.ok(consumers.includes(`consumer-${/-(.+)\.jsonl/.exec(name)?.[1] ?? '674ad75'}.mts`), name);
});

test('the sample application of each release compiles against the current types', async (context) => {
  const cwd = application(context);
  for (const name of consumers) copyFileSync(new URL(`${name}.txt`, FIXTURES), join(cwd, name));
  const args = `--noEmit --module nodenext ${consumers.join(' ')}`;
  await assertCompiles(cwd, 'current', args);
  if (TORTURE) await assertCompiles(cwd, '5', args);
});
