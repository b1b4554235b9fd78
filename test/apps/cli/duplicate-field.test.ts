// Tests that every parser of JSON files and options refuses a duplicate field, and names the file and the
// field.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseJson } from '#src/apps/cli/options.js';
import { readPrivateKey } from '#src/apps/cli/private-key-file.js';
import { Enrolments } from '#src/signer/approvals/people/enrolments.js';
import { Spending } from '#src/signer/approvals/spending/spending.js';
import { installBundle } from '#src/signer/certificates/bundle.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import { loadSettings } from '#src/signer/config/settings.js';
import { readRecipientText } from '#src/signer/party/backups/recipient-text.js';
import { readRecord, recordLine, startOf } from '#src/signer/storage/audit/record.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { parseHeader } from '#src/signer/storage/keystore/header.js';

const folder = mkdtempSync(join(tmpdir(), 'mpc-twice-'));
after(() => rmSync(folder, { recursive: true }));

const TEXT = '{"outer":[{"field":1,"\\u0066ield":2}]}';

/** For each file name, the expected error code and the function that reads the file. */
const READERS: Readonly<Record<string, readonly [code: string, read: (path: string) => unknown]>> = {
  'settings.json': ['CONFIG', () => loadSettings({ stateFolder: folder })],
  'cluster.json': ['CONFIG', loadCluster],
  'alice.bundle': ['CONFIG', (path) => installBundle(join(folder, 'cluster.json'), path)],
  'trustees.json': ['FILE', readRecipientText],
  'wallet.json': ['FILE', (path) => readPrivateKey(path, undefined)],
  'people.json': ['FILE', () => new Enrolments({ self: 'alice' }, folderOnDisk(folder))],
  'spending.json': ['FILE', () => new Spending(folderOnDisk(folder), { id: '', since: 0 })],
  'keystore.json': ['FILE', (path) => parseHeader(Buffer.from(TEXT), path)],
};

for (const [name, [code, read]] of Object.entries(READERS))
  test(`rejects ${name} with a duplicate field`, async () => {
    const path = join(folder, name);
    writeFileSync(path, TEXT, { mode: 0o600 });
    await assert.rejects(async () => read(path), {
      code,
      message: `${path}: the field outer[0].field appears twice`,
    });
  });

test('rejects --policy with a duplicate field', () => {
  assert.throws(() => parseJson('{"threshold":2,"of":["a","b"],"threshold":1}'), {
    code: 'USAGE',
    message: '--policy: the field threshold appears twice',
  });
});

test('rejects an audit log record with a duplicate field', () => {
  const { line } = recordLine({ event: 'closed' }, startOf('alice'), new Date());
  const changed = Buffer.from(String(line).replace('{', '{"n":7,'));
  assert.match(String(readRecord(changed)), /the field n occurs twice$/);
});
