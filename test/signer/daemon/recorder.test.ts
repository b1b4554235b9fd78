/** Tests that a daemon sends nothing before the audit records that it depends on are on disk. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { MpcError } from '#src/core/errors.js';
import { Recorder } from '#src/signer/daemon/recorder.js';
import { AUDIT_FILE, AuditLog } from '#src/signer/storage/audit/log.js';
import { approved, asksToSign, opened } from '../../support/storage/audit-logs.js';
import { onFaultyDisk } from '../../support/storage/faulty-disk.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';
import { until } from '../../support/until.js';

/** Creates a recorder that pauses before and after each disk sync, until the test lets it continue. */
function newRecorder() {
  const { folder, remove } = temporaryFolder();
  const log = AuditLog.open(folder, 'alice');
  after(() => {
    log[Symbol.dispose]();
    remove();
  });
  const errors: MpcError[] = [];
  const waiting: (() => void)[] = [];
  const pause = (): Promise<void> => new Promise((resolve) => waiting.push(resolve));
  const recorder = new Recorder({
    log: {
      append: (event) => log.append(event),
      sync: () => log.sync(),
      syncInBackground: async () => {
        await log.syncInBackground();
        await pause();
      },
    },
    journal: { onChange: () => {}, sync: () => {}, syncInBackground: () => undefined },
    fatal: (error) => errors.push(error),
    pause,
  });
  const goOn = async (): Promise<void> => {
    await until(() => waiting.length > 0, 'a pause');
    waiting.shift()!();
  };
  const left: string[] = [];
  const tell = (what: string): Promise<unknown> => recorder.synced().then(() => left.push(what));
  const recorded = (): number => readFileSync(join(folder, AUDIT_FILE), 'utf8').split('\n').length - 1;
  return { recorder, errors, goOn, left, tell, recorded };
}

test('one sync covers all pending records, and messages are then sent in order', async () => {
  const { recorder, goOn, left, tell, recorded } = newRecorder();
  await tell('a greeting');
  recorder.record(opened('alice'));
  recorder.record(asksToSign(1));
  const request = tell('a request');
  recorder.record(approved(1));
  const answer = tell('an answer');
  assert.equal(recorded(), 0);
  await goOn();
  await until(() => recorded() === 3, 'three records');
  assert.deepEqual(left, ['a greeting']);
  await goOn();
  await Promise.all([request, answer]);
  assert.deepEqual(left, ['a greeting', 'a request', 'an answer']);
});

test('a record that is added during a sync waits for the next sync', async () => {
  const { recorder, goOn, left, tell, recorded } = newRecorder();
  recorder.record(opened('alice'));
  const early = tell('an early message');
  await goOn();
  await until(() => recorded() === 1, 'a record');
  const unrelated = tell('a message without a record');
  recorder.record(asksToSign(1));
  const late = tell('a late message');
  await goOn();
  await Promise.all([early, unrelated]);
  assert.deepEqual([recorded(), left], [1, ['an early message', 'a message without a record']]);
  await goOn();
  await goOn();
  await late;
  assert.deepEqual([recorded(), left.at(-1)], [2, 'a late message']);
});

for (const [at, call] of ['the write', 'the sync'].entries())
  test(`a disk failure at ${call} shuts the daemon down once, and waiting messages are never sent`, async () => {
    const { recorder, errors, goOn, left, tell } = newRecorder();
    recorder.record(opened('alice'));
    const answer = tell('an answer');
    const { error } = onFaultyDisk(() => recorder.sync(), { at, kind: 'fails' });
    assert.equal((error as MpcError).code, 'FILE');
    await goOn();
    await assert.rejects(answer, { code: 'FILE' });
    assert.throws(() => recorder.sync(), { code: 'FILE' });
    assert.throws(() => recorder.record(asksToSign(1)), { code: 'FILE' });
    await assert.rejects(recorder.synced(), { code: 'FILE' });
    assert.deepEqual([left, errors], [[], [error]]);
  });

test('a record from a running sync does not count as durable if another sync fails in the meantime', async () => {
  const { recorder, errors, goOn, left, tell, recorded } = newRecorder();
  recorder.record(opened('alice'));
  const answer = tell('an answer');
  await goOn();
  await until(() => recorded() === 1, 'a record');
  recorder.record(asksToSign(1));
  assert.ok(onFaultyDisk(() => recorder.sync(), { at: 1, kind: 'fails' }).error);
  await goOn();
  await assert.rejects(answer, { code: 'FILE' });
  assert.deepEqual([left, errors.length], [[], 1]);
});
