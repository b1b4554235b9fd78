import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

test('with the condition `browser`, the shares of 0.6.0 sign and refresh on both curves', () => {
  const inBrowser = (...args: string[]): string =>
    execFileSync(process.execPath, ['--conditions=browser', ...args], {
      cwd: fileURLToPath(new URL('.', import.meta.url)),
      env: { ...process.env, NODE_TEST_CONTEXT: undefined },
      encoding: 'utf8',
    });
  const resolved = inBrowser(
    '--input-type=module',
    '--eval',
    "console.log(import.meta.resolve('#platform'))",
  );
  assert.match(resolved, /portable\.js$/m);
  const tests = ['--test-reporter=tap', '--test-name-pattern=sign and refresh: 2 of', 'shares.test.js'];
  assert.match(inBrowser(...tests), /^# pass 2$/m);
});
