/**
 * Checks that a released format changes only together with its version number. test/fixtures/NAME-N.txt
 * describes version N of a format, with one line for each field. A format version may still change as long as
 * no release includes it.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../repository.js';

const read = (...path: string[]): string => readFileSync(join(REPOSITORY, ...path), 'utf8');
export const FIXTURES = join(REPOSITORY, 'test', 'fixtures');

/** The current version of ecdsa-mpc. It counts as released once it has a date in CHANGELOG.md. */
export const RELEASE: string = JSON.parse(read('package.json')).version;
const isReleased = /^## (\S+) - \d{4}-\d\d-\d\d$/m.exec(read('CHANGELOG.md'))?.[1] === RELEASE;

/** Before a release, `RECORD_FORMATS=1 node scripts/test.js released` writes that release's new fixtures. */
export const IS_RECORDING = process.env.RECORD_FORMATS === '1' && !isReleased;

/** Throws if `description` differs from the released description of this version of the format `name`. */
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
