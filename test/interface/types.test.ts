/** Checks that an application which uses the types as the manual shows them still compiles. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { application, assertCompiles } from '../support/programs/typescript.js';
import { REPOSITORY } from '../support/repository.js';
import { TORTURE } from '../support/torture.js';

test('the sample application compiles against the current types', async (context) => {
  const cwd = application(context);
  copyFileSync(join(REPOSITORY, 'test/fixtures/consumer.mts.txt'), join(cwd, 'consumer.mts'));
  const args = '--noEmit --module nodenext consumer.mts';
  await assertCompiles(cwd, 'current', args);
  if (TORTURE) await assertCompiles(cwd, '5', args);
});
