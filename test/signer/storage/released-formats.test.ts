/** Stored structures may change only together with their versions. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FORMAT_VERSION as BACKUP_VERSION, backupSchema } from '#src/mpc/backup/backup-file.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { contentSchema, BACKUP_VERSION as LIBRARY_BACKUP_VERSION } from '#src/mpc/library/backup-format.js';
import { publicPart, SHARE_VERSION } from '#src/mpc/library/share.js';
import { approvalPolicySchema } from '#src/policy/policy.js';
import { peopleSchema } from '#src/signer/approvals/people/enrolments.js';
import { spendingSchema } from '#src/signer/approvals/spending/spending-file.js';
import { bundleSchema } from '#src/signer/certificates/bundle.js';
import { storedChange } from '#src/signer/daemon/approvals/stored-changes.js';
import { reportsSchema } from '#src/signer/daemon/limits/stored-reports.js';
import {
  CONFIGURATION_VERSION,
  encryptedConfigurationSchema,
} from '#src/signer/party/backups/configuration-cipher.js';
import { lossesSchema } from '#src/signer/party/backups/losses.js';
import { backupManifestSchema } from '#src/signer/party/backups/manifest-file.js';
import { noteSchema } from '#src/signer/party/batch-operations/unfinished.js';
import { freezesSchema } from '#src/signer/party/freezes/freezes.js';
import { requestSchema } from '#src/signer/party/operations/table.js';
import { peerKeysSchema } from '#src/signer/party/peer-keys.js';
import { configurationSchema } from '#src/signer/party/recovery/configuration-file.js';
import { clientsSchema } from '#src/signer/service/clients/clients.js';
import { FORMAT_VERSION as AUDIT_VERSION, recordSchema } from '#src/signer/storage/audit/record.js';
import { FOLDER_VERSION, folderVersionSchema } from '#src/signer/storage/files/folder-version.js';
import { anyLineSchema, HISTORY_VERSION } from '#src/signer/storage/history/entry.js';
import { JOURNAL_VERSION } from '#src/signer/storage/journal/format.js';
import { HEADER_VERSION, headerSchema } from '#src/signer/storage/keystore/header.js';
import { holderSchema, LOCK_VERSION } from '#src/signer/storage/keystore/lock.js';
import { manifestSchema } from '#src/signer/storage/keystore/manifest.js';
import { FILE_VERSION } from '#src/signer/storage/keystore/sealed.js';
import { JOURNAL_TABLES } from '../../support/released/journal-tables.js';
import { checkFormat } from '../../support/released/released-formats.js';
import { describeSchema } from '../../support/released/schema-description.js';
import { REPOSITORY } from '../../support/repository.js';

for (const [name, version, schema] of [
  ['keystore-header', HEADER_VERSION, headerSchema],
  ['keystore-manifest', FILE_VERSION, manifestSchema],
  ['audit-record', AUDIT_VERSION, recordSchema],
  ['backup', BACKUP_VERSION, backupSchema(curveByName('P-256'), 'hpke-p256')],
  [
    'backup-configuration',
    CONFIGURATION_VERSION,
    encryptedConfigurationSchema.extend({ decrypted: configurationSchema }),
  ],
  ['backup-manifest', backupManifestSchema.shape.version.value, backupManifestSchema],
  ['bundle', bundleSchema.shape.version.value, bundleSchema],
  ['clients', clientsSchema.shape.version.value, clientsSchema],
  // Approval policy files still say version 1, because the format has only gained optional fields.
  ['approval-policy', 8, approvalPolicySchema],
  ['approval-policy-change', storedChange.shape.version.value, storedChange],
  ['folder-version', FOLDER_VERSION, folderVersionSchema],
  ['freezes', freezesSchema.shape.version.value, freezesSchema],
  ['history', HISTORY_VERSION, anyLineSchema],
  ['library-backup', LIBRARY_BACKUP_VERSION, contentSchema()],
  ['library-share', SHARE_VERSION, publicPart],
  ['lock', LOCK_VERSION, holderSchema],
  ['losses', lossesSchema.shape.version.value, lossesSchema],
  ['unfinished-lot', noteSchema.shape.version.value, noteSchema],
  ['peer-keys', peerKeysSchema.shape.version.value, peerKeysSchema],
  ['people', peopleSchema.shape.version.value, peopleSchema],
  ['spend-reports', reportsSchema.shape.version.value, reportsSchema],
  ['spending', spendingSchema.shape.version.value, spendingSchema],
] as const)
  test(`${name} has changed since the last release only if its version has`, () =>
    checkFormat(name, version, describeSchema('fields', schema).join('\n')));

test('the values of the journal have changed since the last release only if its version has', () => {
  const values = [
    ...Object.entries(JOURNAL_TABLES),
    ['content of a lasting request', requestSchema] as const,
  ];
  const description = values.map(([name, schema]) => describeSchema(name, schema).join('\n'));
  checkFormat('journal', JOURNAL_VERSION, description.join('\n\n'));
});

test('the comparison covers every table of the journal', () => {
  const sources = join(REPOSITORY, 'src');
  const used = readdirSync(sources, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.includes('migrations/'))
    .flatMap((name) => [...readFileSync(join(sources, name), 'utf8').matchAll(/\.table\(\s*'?([^',]+)/g)])
    .map(([, table]) => table);
  assert.deepEqual(used.sort(), Object.keys(JOURNAL_TABLES).sort());
});
