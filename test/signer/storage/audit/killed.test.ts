/**
 * If a process is killed while it appends, all records that it had synced survive, and the log can be
 * continued.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { AUDIT_FILE, AuditLog } from '#src/signer/storage/audit/log.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { start } from '../../../support/processes/command.js';
import { KILLED_AT, type Moment } from '../../../support/processes/killed-at-call.js';
import { linesIn, opened } from '../../../support/storage/audit-logs.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);

const KILLED_AT_CALL = new URL('../../../support/processes/killed-at-call.js', import.meta.url).href;
const APPENDING = fileURLToPath(new URL('./appending-process.js', import.meta.url));

/**
 * The points at which the process is killed, by the index of a file system call. The process first opens the
 * log, syncs its folder, and creates `last-write`. It then writes and syncs each record.
 */
const KILLS: readonly (readonly [call: number, moment: Moment, records: number, repairs: number])[] = [
  [0, 'after', 0, 0],
  [3, 'writing', 0, 0],
  [8, 'writing', 0, 0],
  [8, 'after', 1, 0],
  [12, 'before', 2, 0],
  [12, 'writing', 2, 1],
  [13, 'before', 3, 0],
  [16, 'writing', 4, 1],
];

for (const [call, moment, records, repairs] of KILLS) {
  test(`the log survives a kill at call ${call}, ${moment}`, async () => {
    const cwd = join(root, `${call}-${moment}`);
    const folder = join(cwd, 'state', 'alice');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const env = { ...process.env, [KILLED_AT]: `${call} ${moment}` };
    const { child, ended } = start(process.execPath, ['--import', KILLED_AT_CALL, APPENDING], { cwd, env });
    const { stdout, stderr } = await ended;
    assert.equal(child.signalCode, 'SIGKILL', stderr);
    const path = join(folder, AUDIT_FILE);
    // Also verify a copy of the unrepaired log. An incomplete last line must not count as an error.
    cpSync(path, join(cwd, 'left.log'));
    const heads = stdout.split('\n').slice(0, -1);
    assert.deepEqual((await verifyLogs([join(cwd, 'left.log')], { heads })).faults, []);
    using log = AuditLog.open(folder, 'alice');
    assert.equal(log.head.n, records + repairs);
    assert.ok(records - heads.length === 0 || records - heads.length === 1, 'more or less than was said');
    log.append(opened('alice'));
    log.sync();
    assert.equal(linesIn(folder).length, log.head.n);
    assert.deepEqual((await verifyLogs([path], { heads })).faults, []);
  });
}
