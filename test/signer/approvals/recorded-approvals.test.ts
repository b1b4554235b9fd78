// Tests the offline verification of the approvals in an audit log.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { auditFiles } from '#src/signer/storage/audit/log.js';
import type { AuditEvent, AuditEventOf, AuditRecord } from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { approveAt, policyWith, TWO_PEOPLE } from '../../support/approvals/people.js';
import { DaemonsWithKey, nobody, recordsOf, signContent } from '../../support/daemons/daemons.js';
import { forgedLines, putLog, writeLog } from '../../support/storage/audit-logs.js';
import { until } from '../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

const CHANGES = { name: 'changes of this file', operation: 'approvals', approvals: 2, consoles: 2 };

test('verifies the approvals in a log again, and checks that they suffice for each approved request', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE, CHANGES) });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const signed = alice.daemon.ask(signContent(sharing), nobody());
  await approveAt(alice, bob);
  await signed;
  const { file } = bob.context.policyApprovals;
  const text = JSON.stringify({ ...policyFile(), rules: [TWO_PEOPLE], previous: file.policy!.hash });
  const changed = alice.daemon.ask(approvals.requestOf({ text }, alice.context), nobody());
  await approveAt(alice, bob);
  await changed;
  await until(() => recordsOf(daemons, 'bob', 'done').length === 2, 'both requests are done at bob');

  const events = recordsOf(daemons, 'bob').map((line) => {
    const { n: _n, time: _time, previous: _previous, hash: _hash, ...event } = JSON.parse(line);
    return event as AuditEvent;
  });
  const folder = join(daemons.homes.folderOf('bob'), 'forged');
  mkdirSync(folder);
  /**
   * Writes these records as a log with a valid hash chain, and returns the problems that verification finds.
   */
  const faultsIn = async (records: readonly AuditEvent[]): Promise<string[]> => {
    const path = putLog(folder, forgedLines('bob', records));
    const { faults } = await verifyLogs([path], { peopleChecker: () => new RecordedApprovals() });
    return faults.map(({ fault }) => fault);
  };
  const change = <E extends AuditEvent['event']>(
    event: E,
    changed: (event: AuditEventOf<E>) => AuditEvent[],
  ): AuditEvent[] => {
    const at = events.findLastIndex((each) => each.event === event);
    return events.toSpliced(at, 1, ...changed(events[at] as AuditEventOf<E>));
  };
  assert.deepEqual(await faultsIn(events), []);
  const first = events.findIndex(({ event }) => event === 'approval');
  const [missing] = await faultsIn(events.toSpliced(first, 1));
  assert.match(
    missing ?? '',
    /^approves [0-9a-f]{64} without the approvals that its rule needs; "two people": waits for 1 more/,
  );
  for (const [records, fault] of [
    [
      change('approval', (event) => [{ ...event, until: event.until + 1 }]),
      /has signed another request, decision or time$/,
    ],
    [
      change('approval', (event) => [{ ...event, person: 'eve' }]),
      /eve is not named in the approval policy$/,
    ],
    [
      change('approval-policy', (event) => [{ ...event, approvals: [] }]),
      /^changes the approval policy without enough approvals$/,
    ],
    [
      change('approval-policy', (event) => [{ ...event, text: policyWith(TWO_PEOPLE), nonce: undefined }]),
      /^has an approval policy whose hash is not/,
    ],
    [
      change('approval-policy', (event) => [{ ...event, text: policyWith(TWO_PEOPLE) }]),
      /^has an approval policy that the request \w+ did not ask for$/,
    ],
  ] as const)
    assert.match((await faultsIn(records))[0] ?? '', fault);

  // Each file of a log begins with the state that is needed to verify it, so any subset of the files must
  // verify.
  const parts = join(folder, 'parts');
  mkdirSync(parts, { mode: 0o700 });
  writeLog(parts, 'bob', events, 2_000);
  const files = auditFiles(parts);
  assert.ok(files.length > 2);
  for (const some of [files, files.slice(-1), files.slice(1, 2)]) {
    const { faults } = await verifyLogs(some, { peopleChecker: () => new RecordedApprovals() });
    assert.deepEqual(faults, []);
  }
});

test('each log file states the approval policy in force, regardless of which file was read before it', () => {
  const checker = new RecordedApprovals();
  const install = (previous: string | null, request?: string): AuditRecord => {
    const text = JSON.stringify({ ...policyFile(), previous });
    const { hash: policy } = parseApprovalPolicy(text, 'it');
    return { ...record, event: 'approval-policy', policy, text, request, from: 'alice', approvals: [] };
  };
  const record = { n: 1, time: '2026-03-02T09:30:00.000Z', previous: '', hash: '' };
  assert.equal(checker.problemOf(install(null)), undefined);
  const later = install('ab'.repeat(32), 'cd'.repeat(32));
  assert.match(checker.problemOf(later) ?? '', /does not follow the one before it$/);
  assert.equal(checker.problemOf({ ...record, event: 'continued', party: 'alice', format: 2 }), undefined);
  assert.equal(checker.problemOf(later), undefined);
});
