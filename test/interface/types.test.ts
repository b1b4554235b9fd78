/**
 * Applications keep compiling: test/fixtures/consumer-*.mts.txt each compiled against the types of one
 * release.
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

test('each recorded release has a consumer of its types', () => {
  for (const name of fixtures.filter((each) => /^interface.*\.jsonl$/.test(each)))
    assert.ok(consumers.includes(`consumer-${/-(.+)\.jsonl/.exec(name)?.[1] ?? '674ad75'}.mts`), name);
});

test('the consumer of each release compiles', async (context) => {
  const cwd = application(context);
  for (const name of consumers) copyFileSync(new URL(`${name}.txt`, FIXTURES), join(cwd, name));
  const args = `--noEmit --module nodenext ${consumers.join(' ')}`;
  await assertCompiles(cwd, 'current', args);
  if (TORTURE) await assertCompiles(cwd, '5', args);
});
