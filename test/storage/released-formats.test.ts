/** Stored structures may change only together with their versions. */

import { test } from 'node:test';
import { peopleSchema } from '#src/approvals/people.js';
import { approvalPolicySchema } from '#src/approvals/policy.js';
import { spendingSchema } from '#src/approvals/spending.js';
import { bundleSchema } from '#src/certificates/bundle.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { storedChange } from '#src/daemon/approvals/policy-file.js';
import { freezesSchema } from '#src/party/freezes/freezes.js';
import { FORMAT_VERSION as BACKUP_VERSION, backupSchema } from '#src/protocol/backup/backup-file.js';
import { clientsSchema } from '#src/service/clients/clients.js';
import { FORMAT_VERSION as AUDIT_VERSION, recordSchema } from '#src/storage/audit/record.js';
import { HEADER_VERSION, headerSchema } from '#src/storage/keystore/header.js';
import { manifestSchema } from '#src/storage/keystore/manifest.js';
import { FILE_VERSION } from '#src/storage/keystore/sealed.js';
import { checkFormat } from '../support/released/released-formats.js';
import { describeSchema } from '../support/released/schema-description.js';

for (const [name, version, schema] of [
  ['keystore-header', HEADER_VERSION, headerSchema],
  ['keystore-manifest', FILE_VERSION, manifestSchema],
  ['audit-record', AUDIT_VERSION, recordSchema],
  ['backup', BACKUP_VERSION, backupSchema(curveByName('P-256'), 'hpke-p256')],
  ['bundle', bundleSchema.shape.version.value, bundleSchema],
  ['clients', clientsSchema.shape.version.value, clientsSchema],
  // Its files say version 1: it has only gained fields that can be left out.
  ['approval-policy', 3, approvalPolicySchema],
  ['approval-policy-change', storedChange.shape.version.value, storedChange],
  ['freezes', freezesSchema.shape.version.value, freezesSchema],
  ['people', peopleSchema.shape.version.value, peopleSchema],
  ['spending', spendingSchema.shape.version.value, spendingSchema],
] as const)
  test(`${name} has changed since the last release only if its version has`, () =>
    checkFormat(name, version, describeSchema('fields', schema).join('\n')));
