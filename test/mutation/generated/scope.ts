/**
 * The sources that get generated mutants, and the tests that may kill them. Both lists hold beginnings of
 * paths.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { REPOSITORY } from '../../support/processes/command.js';
import { type Generated, generate } from './generate.js';

const SOURCES = [
  'protocol/',
  'party/backups/',
  'party/recovery/files',
  'party/recovery/one-backup',
  'party/recovery/shares',
  'daemon/keys/recovery',
  'cli/actions/backup-files',
  'cli/actions/backup-open',
  'cli/actions/backup-recover',
  'cli/actions/backup-trustees',
];

const TESTS = [
  'protocol/',
  'adversary/',
  'party/backups/',
  'party/holder-changes',
  'party/operations',
  'daemon/keys/recovery',
  'daemon/keys/reshare',
  'cli/backup',
  'storage/released-formats',
];

function filesOf(top: string, beginning: string, ending: string): string[] {
  const folder = dirname(`${beginning}*`);
  const files = readdirSync(join(REPOSITORY, top, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => path.startsWith(beginning) && path.endsWith(ending));
  if (files.length === 0) throw new Error(`no file begins with ${top}/${beginning}`);
  return files.map((path) => path.slice(0, -ending.length)).sort();
}

export const compiled = (file: string): string =>
  readFileSync(join(REPOSITORY, 'dist', `${file}.js`), 'utf8');

export const allGenerated = (): Generated[] =>
  SOURCES.flatMap((each) => filesOf('src', each, '.ts')).flatMap((file) => generate(file, compiled(file)));

export const allTests = (): string[] => TESTS.flatMap((each) => filesOf('test', each, '.test.ts'));
