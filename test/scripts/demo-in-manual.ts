/** Compares the output of a demo with the final lines that the manual shows. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../support/processes/command.js';

/** Checks that a demo's output contains the lines from the manual. The key and the signature may differ. */
export function assertAsInManual(stdout: string): void {
  const page = readFileSync(join(REPOSITORY, 'docs/start/ceremony.md'), 'utf8');
  const [, shown = ''] = /^```\n(All 4 parties .*?)^ *…$/ms.exec(page)!;
  const withoutLongHex = (text: string) => text.replace(/[0-9a-f]{100,}/g, '…');
  assert.ok(withoutLongHex(stdout).includes(withoutLongHex(shown)), stdout);
}
