/** The sources that get generated mutants, and the tests that may kill them. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { REPOSITORY } from '../../support/processes/command.js';
import { type Generated, generate } from './generate.js';

/** Both lists hold beginnings of paths: below src, and below test. */
export interface Area {
  readonly sources: readonly string[];
  readonly tests: readonly string[];
}

/** A run covers one area, because its survey runs every test of the area. */
export const AREAS: Readonly<Record<string, Area>> = {
  keys: {
    sources: [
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
    ],
    tests: [
      'protocol/',
      'adversary/',
      'party/backups/',
      'party/holder-changes',
      'party/operations',
      'daemon/keys/recovery',
      'daemon/keys/reshare',
      'cli/backup',
      'storage/released-formats',
    ],
  },
  rules: {
    sources: [
      'approvals/rules/',
      'approvals/people/',
      'approvals/authoring/',
      'approvals/checks',
      'approvals/lists',
      'approvals/parse',
      'approvals/parts',
    ],
    tests: ['approvals/'],
  },
  decoders: {
    sources: ['content/'],
    tests: ['content/', 'approvals/certificate-rules', 'approvals/smart-accounts', 'approvals/ssh-'],
  },
  gate: {
    sources: [
      'party/gate',
      'party/command-gate',
      'party/freezes/',
      'approvals/gate-records',
      'daemon/validate-request',
      'daemon/approvals/',
      'daemon/requests/',
      'daemon/statements/',
    ],
    tests: [
      'party/command-gate',
      'daemon/approvals/',
      'daemon/batch-operations/',
      'daemon/freezes/',
      'daemon/requests/',
      'payments/dishonest',
      'payments/fees',
      'service/idempotency',
      'simulation/head-start',
    ],
  },
  limits: {
    sources: ['approvals/spending/', 'daemon/limits/'],
    tests: [
      'approvals/budgets',
      'approvals/replacements',
      'approvals/spending',
      'daemon/approvals/spend-totals',
      'daemon/limits/',
    ],
  },
  payments: {
    sources: ['payments/', 'daemon/claims/', 'service/ethereum/', 'service/ledger/', 'service/payment-file/'],
    tests: ['payments/', 'daemon/claims/', 'endpoints/ethereum/', 'cli/payment-file'],
  },
  endpoints: {
    sources: [
      'endpoints/console/server',
      'endpoints/console/sessions',
      'endpoints/console/sign-in',
      'endpoints/console/invitations',
      'endpoints/control/',
      'endpoints/http/',
      'endpoints/pkcs11/',
      'endpoints/ssh',
      'endpoints/webhooks/',
      'service/approvers/',
      'service/clients/',
    ],
    tests: ['endpoints/', 'service/client', 'service/created-keys', 'service/permissions'],
  },
  audit: {
    sources: ['storage/audit/', 'storage/journal/', 'approvals/audit/'],
    tests: [
      'storage/audit/',
      'storage/journal/',
      'approvals/recorded-',
      'approvals/rewritten-logs',
      'daemon/approvals/recorded-decisions',
    ],
  },
  network: {
    sources: ['network/', 'certificates/'],
    tests: ['network/', 'certificates/', 'cli/bundles', 'cli/certs'],
  },
};

function filesOf(top: string, beginning: string, ending: string): string[] {
  const folder = dirname(`${beginning}*`);
  const files = readdirSync(join(REPOSITORY, top, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => path.startsWith(beginning) && path.endsWith(ending));
  if (files.length === 0) throw new Error(`no file begins with ${top}/${beginning}`);
  return files.map((path) => path.slice(0, -ending.length)).sort();
}

export const sourcesOf = ({ sources }: Area): string[] =>
  sources.flatMap((each) => filesOf('src', each, '.ts'));

/** The files of test/long.txt are left out: they are costly, and repeat what other files check. */
export function testsOf({ tests }: Area): string[] {
  const long = readFileSync(join(REPOSITORY, 'test/long.txt'), 'utf8').split('\n');
  return tests.flatMap((each) => filesOf('test', each, '.test.ts')).filter((test) => !long.includes(test));
}

export const generatedFrom = (file: string): Generated[] =>
  generate(file, readFileSync(join(REPOSITORY, 'dist', `${file}.js`), 'utf8'));
