/** Audit logs of format 1 must always remain readable, and it must be possible to append to them. */
import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { AUDIT_FILE, AuditLog } from '#src/signer/storage/audit/log.js';
import { readRecord, recordLine, startOf } from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { opened, requestId } from '../../../support/storage/audit-logs.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

// Compiled tests run from dist/test, but the fixtures are in test/.
const fixture = (name: string): string =>
  fileURLToPath(new URL(`../../../../../test/fixtures/audit-1/${name}.log`, import.meta.url));
const { folder, remove } = temporaryFolder();
after(remove);

const HEADS = {
  alice: { n: 19, hash: 'a8f11989354052ee4ffabc6f11b519b60a1dc1375717bf26cbdf5e8a579133e8' },
  bob: { n: 19, hash: '8b80490410f17a24af7deb6cd9acf1a775c99409fa75fd5cd2732a762d3b37b2' },
};

test('logs of format 1 are valid, and their heads are unchanged', async () => {
  const { logs, faults } = await verifyLogs([fixture('alice'), fixture('bob')]);
  assert.deepEqual(faults, []);
  assert.deepEqual(
    logs.map(({ party, head, requests, signatures }) => [party, head, requests, signatures]),
    Object.entries(HEADS).map(([party, head]) => [party, head, 5, 1]),
  );
});

test('records of format 1 serialize to the same bytes, and their log can be continued', () => {
  let head = startOf('alice');
  for (const line of readFileSync(fixture('alice'), 'utf8').split('\n').slice(0, -1)) {
    const record = readRecord(Buffer.from(line));
    assert.ok(typeof record !== 'string');
    const { n: _n, time, previous: _previous, hash: _hash, ...event } = record;
    const made = recordLine(event, head, new Date(time));
    assert.equal(Buffer.from(made.line).toString(), line);
    head = made.head;
  }
  // Set the mode, because Git does not preserve it.
  copyFileSync(fixture('alice'), join(folder, AUDIT_FILE));
  chmodSync(join(folder, AUDIT_FILE), 0o600);
  using log = AuditLog.open(folder, 'alice');
  assert.deepEqual(
    [log.head, log.begun('alice').has(requestId(1)), log.unfinished().size],
    [HEADS.alice, true, 0],
  );
  log.append(opened('alice'));
});
