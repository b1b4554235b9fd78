/**
 * Fuzzes audit logs. A line is accepted only if it is the canonical text of its record. Everything else must
 * be refused, or reported as a problem.
 */
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { fromHex, toHex } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { AUDIT_FILE, AuditLog } from '#src/signer/storage/audit/log.js';
import { type AuditRecord, readRecord, recordLine } from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import {
  anythingFor,
  cases,
  refusalWith,
  spoiledData,
  spoiledText,
  unlessRefused,
} from '../support/input/fuzz.js';
import { everything, forgedLines, textOf } from '../support/storage/audit-logs.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

const lines = forgedLines('alice', everything('alice'));
const records = lines.map((line) => JSON.parse(line) as Record<string, unknown>);

/** Returns a record's line with a correct hash, however invalid its other fields are. */
function lineOf(record: unknown): string {
  if (typeof record !== 'object' || record === null || Array.isArray(record)) return JSON.stringify(record);
  const { hash: _hash, ...rest } = record as Record<string, unknown>;
  const text = JSON.stringify(rest);
  const previous = typeof rest.previous === 'string' ? fromHex(rest.previous) : undefined;
  const own = toHex(hash('audit', [previous ?? new Uint8Array(), text]));
  return JSON.stringify({ ...rest, hash: own });
}

/** Throws unless `line` is the canonical text of `record`. */
function isItsText(record: AuditRecord, line: Uint8Array): void {
  const { n, time, previous, hash: own, ...event } = record;
  const made = recordLine(event, { n: n - 1, hash: previous }, new Date(time));
  assert.deepEqual([Buffer.from(made.line), made.head], [Buffer.from(line), { n, hash: own }]);
}

test('a mutated line is a record in canonical form, or gives a short, printable error', async () => {
  const value = fc.oneof(
    fc.jsonValue({ maxDepth: 3 }),
    fc.constantFrom<unknown>('alice', 'f'.repeat(64), 0, -0, 1e15),
  );
  const shapes = spoiledData<unknown>(fc.constantFrom(...records), value).map(lineOf);
  const texts = fc.oneof(shapes, spoiledText(fc.constantFrom(...lines)));
  const bytes = fc.oneof(
    texts.map((text) => Buffer.from(text)),
    anythingFor(fc.constantFrom(...lines).map((line) => Buffer.from(line))),
  );
  let read = 0;
  await fc.assert(
    fc.property(bytes, (line) => {
      const record = readRecord(line);
      if (typeof record === 'string')
        return assert.ok(record.length < 300 && !/\p{Cc}/u.test(record), record);
      isItsText(record, line);
      read += 1;
    }),
    cases(),
  );
  assert.ok(read > 0);
});

/**
 * Whether a log has formatting that `audit verify` tolerates in a copy, but that the daemon refuses: a CR, a
 * byte order mark, empty lines, or spaces around a line.
 */
const isResaved = (bytes: Uint8Array): boolean =>
  /\r|(^|\n)[\n\t \ufeff]|[\t ]\n/.test(Buffer.from(bytes).toString());

test('a mutated log is refused and left unchanged, or opens and then verifies', async () => {
  const path = join(folder, AUDIT_FILE);
  const honest = fc.nat(lines.length).map((length) => Buffer.from(textOf(lines.slice(0, length))));
  let opened = 0;
  await fc.assert(
    fc.property(anythingFor(honest), async (bytes) => {
      // Remove the marker that an earlier test case has left. Otherwise, this log would appear to have lost
      // records.
      rmSync(join(folder, 'last-write'), { force: true });
      writeFileSync(path, bytes, { mode: 0o600 });
      const { logs, faults } = await verifyLogs([path]);
      for (const { fault } of faults) assert.ok(fault.length < 300 && !/\p{Cc}/u.test(fault), fault);
      using log = unlessRefused(() => AuditLog.open(folder, 'alice'), refusalWith('FILE'));
      if (log === undefined) {
        assert.ok(faults.length > 0 || logs[0]?.party !== 'alice' || isResaved(bytes));
        return assert.deepEqual(readFileSync(path), Buffer.from(bytes));
      }
      opened += 1;
      // Opening the log may drop only the incomplete line after the last newline.
      const whole = bytes.subarray(0, bytes.lastIndexOf(10) + 1);
      assert.deepEqual(readFileSync(path).subarray(0, whole.length), Buffer.from(whole));
      assert.deepEqual((await verifyLogs([path])).faults, []);
    }),
    cases(150),
  );
  assert.ok(opened > 0);
});
