// Large logs are verified without keeping all requests in memory, and give the same result.
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { auditFiles } from '#src/signer/storage/audit/log.js';
import { LogComparison } from '#src/signer/storage/audit/log-comparison.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import {
  approved,
  asksToSign,
  opened,
  sessionId,
  signature,
  signed,
  signing,
  writeLog,
} from '../../../support/storage/audit-logs.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

let folders = 0;
function filesOf(party: string, events: readonly AuditEvent[]): string[] {
  const state = join(folder, String(folders++));
  mkdirSync(state);
  writeLog(state, party, [opened(party), ...events], 4000);
  return auditFiles(state);
}

const signatures = (party: string, length = 20): AuditEvent[] =>
  Array.from({ length }, (_, n) => signature(n + 1, party)).flat();

test('evaluates a request as soon as no later file mentions it', async ({ mock }) => {
  const judged: number[] = [];
  const { settle } = LogComparison.prototype;
  mock.method(
    LogComparison.prototype,
    'settle',
    function (this: LogComparison, ...given: Parameters<typeof settle>) {
      const before = this.signatures.made;
      settle.apply(this, given);
      judged.push(this.signatures.made - before);
    },
  );
  const verdict = await verifyLogs(filesOf('alice', signatures('alice')), { smallBytes: 0 });
  assert.deepEqual([verdict.faults, verdict.signatures?.made], [[], 20]);
  assert.ok(Math.max(...judged) <= 4, String(judged));
});

test('finds errors and gaps across distant files, in any order', async () => {
  const reuse = { ...signing(30), presignatures: [sessionId(7), ...signing(1).presignatures!] };
  const alice = filesOf('alice', [
    asksToSign(30),
    ...signatures('alice'),
    approved(30),
    reuse,
    signed(30, 'alice'),
  ]);
  const bob = filesOf('bob', [...signatures('bob', 15), { ...asksToSign(16), key: 'ab'.repeat(16) }]);
  appendFileSync(alice.at(-1)!, '{"n":');
  for (const [paths, faults] of [
    [alice, 1],
    [alice.toReversed(), 1],
    [alice.toSpliced(3, 1), 1],
    [[...alice, alice[2]!], 1],
    [[...alice, ...bob], 2],
  ] as const) {
    const verdict = await verifyLogs(paths, { smallBytes: 0 });
    assert.equal(verdict.faults.length, faults);
    assert.deepEqual(verdict, await verifyLogs(paths));
  }
});

test('ignores lines that are appended after the first pass', async () => {
  const paths = filesOf('alice', signatures('alice', 5));
  const approverChecker = () => {
    appendFileSync(paths.at(-1)!, 'later\n');
    return { problemOf: () => undefined };
  };
  assert.deepEqual((await verifyLogs(paths, { smallBytes: 0, peopleChecker: approverChecker })).faults, []);
});
