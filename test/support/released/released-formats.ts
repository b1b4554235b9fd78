/**
 * Formats that are part of a release may change only together with their version. test/fixtures/NAME-N.txt
 * describes version N of a format, one line for each field. While no release has a version of a format, it
 * may change.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../processes/command.js';

const read = (...path: string[]): string => readFileSync(join(REPOSITORY, ...path), 'utf8');
export const FIXTURES = join(REPOSITORY, 'test', 'fixtures');

/** The version that this program has, and whether it is released: then it has a date in CHANGELOG.md. */
export const RELEASE: string = JSON.parse(read('package.json')).version;
const isReleased = /^## (\S+) - \d{4}-\d\d-\d\d$/m.exec(read('CHANGELOG.md'))?.[1] === RELEASE;

/**
 * Before a release, `RECORD_FORMATS=1 node scripts/test.js released` writes the fixtures that are new in it.
 */
export const IS_RECORDING = process.env.RECORD_FORMATS === '1' && !isReleased;

/**
 * Throws when the format `name`, as `description` has it, differs from the last release and its version does
 * not.
 */
export function checkFormat(name: string, version: number, description: string): void {
  const path = join(FIXTURES, `${name}-${version}.txt`);
  const title = `Version ${version} of ${name}, first released in version ${RELEASE}`;
  const fixture = existsSync(path) ? readFileSync(path, 'utf8') : undefined;
  const mayChange = !isReleased && (fixture === undefined || fixture.startsWith(`${title}\n`));
  if (mayChange) {
    if (IS_RECORDING) writeFileSync(path, `${title}\n\n${description}\n`);
    return;
  }
  assert.ok(
    fixture,
    `release ${RELEASE} has no version ${version} of ${name}: begin the next release in package.json and CHANGELOG.md`,
  );
  const [released, , ...lines] = fixture.trimEnd().split('\n');
  assert.equal(description, lines.join('\n'), `no longer "${released}": raise the version of ${name}`);
}
