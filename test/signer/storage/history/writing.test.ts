/**
 * The history has exactly one entry for each request that has ended in the audit log, even if its files are
 * damaged or lost.
 */
import assert from 'node:assert/strict';
import {
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { AUDIT_FILE, AuditLog, auditFiles } from '#src/signer/storage/audit/log.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { historyFolder, monthFile } from '#src/signer/storage/history/months.js';
import { REPOSITORY } from '../../../support/repository.js';
import {
  approved,
  everything,
  KEY,
  requestId,
  sessionId,
  signing,
  writeLog,
} from '../../../support/storage/audit-logs.js';
import {
  asksToPay,
  decisionOf,
  factsOfPayment,
  found,
  logAt,
  numbersWritten,
  OTHER_PAYEE,
  PAYEE,
  payment,
  STARTED,
  signs,
  stateFolders,
  writerIn,
} from '../../../support/storage/history.js';

const newFolder = stateFolders();
const MAY = '2026-05-01T10:00:00.000Z';
const LATER = '2026-05-02T10:00:00.000Z';

const upTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);
const failed = (number: number, more: object = {}): AuditEvent => ({
  ...{ event: 'failed', id: requestId(number), code: 'PEER_LEFT', reason: 'bob has left' },
  ...more,
});

function paid(count: number) {
  const folder = newFolder();
  const log = logAt(folder);
  log(MAY, ...STARTED, ...upTo(count).flatMap((number) => payment(number)));
  return { folder, log, file: monthFile(folder, '2026-05') };
}

test('an entry records the requester, the request, the decisions and the result', async () => {
  const folder = newFolder();
  const log = logAt(folder);
  log(MAY, ...STARTED, asksToPay(1, { client: 'shop', receiver: 'alice' }), factsOfPayment(1, PAYEE, 'März'));
  log(MAY, decisionOf('ann', 1), decisionOf('ann', 1), decisionOf('bea', 1));
  const [, , done] = signs(1);
  log(LATER, { event: 'decided', id: requestId(1), decision: 'approved', by: 'policy', rule: 'payments' });
  log(LATER, { ...signing(1), quorum: ['alice', 'charlie'] }, done!);
  await writerIn(folder).write();
  rmSync(join(folder, AUDIT_FILE));
  const facts = { asset: 'ETH', function: 'transfer', to: [PAYEE], amount: '1.25' };
  assert.deepEqual((await found(folder)).entries, [
    {
      ...{ time: LATER, since: MAY, id: requestId(1), from: 'alice', client: 'shop', operation: 'sign' },
      ...{ key: KEY, keyName: 'treasury', state: 'done', quorum: ['alice', 'charlie'], receivers: ['alice'] },
      ...{ by: 'policy', rule: 'payments', note: 'März', signatures: ['3006020101000001'] },
      people: ['ann', 'bea'].map((person) => ({ person, decision: 'approved', time: MAY })),
      messages: [{ kind: 'bytes', hash: sessionId(1), bytes: 11, facts }],
    },
  ]);
  assert.equal(statSync(historyFolder(folder)).mode & 0o777, 0o700);
  assert.equal(statSync(monthFile(folder, '2026-05')).mode & 0o777, 0o600);
});

test('maps each kind of result to its state, and omits open requests', async () => {
  const folder = newFolder();
  const ends: AuditEvent[][] = [
    [{ event: 'decided', id: requestId(1), decision: 'rejected', by: 'user', reason: 'no' }],
    [failed(2, { code: 'INTERRUPTED', state: 'cancelled' })],
    [failed(3, { code: 'TIMEOUT', state: 'expired' })],
    [failed(4)],
    [approved(5), signing(5), { event: 'undecided', id: requestId(5), reason: 'bob has left' }],
    [{ event: 'done', id: requestId(6), unneeded: true }],
    [decisionOf('ann', 7, { decision: 'rejected' }), failed(7, { code: 'DISAGREEMENT' })],
    [approved(8)],
  ];
  logAt(folder)(MAY, ...STARTED, ...ends.flatMap((end, at) => [asksToPay(at + 1), ...end]));
  const { entries } = await found(folder);
  for (const { quorum, unneeded } of entries) assert.equal(quorum === undefined, unneeded === true);
  assert.deepEqual(
    entries.reverse().map(({ state, code, unneeded }) => [state, code ?? unneeded]),
    [
      ['rejected', 'REJECTED'],
      ['cancelled', 'INTERRUPTED'],
      ['expired', 'TIMEOUT'],
      ['failed', 'PEER_LEFT'],
      ['undecided', 'UNDECIDED'],
      ['done', true],
      ['rejected', 'DISAGREEMENT'],
    ],
  );
});

test('a request that is sent again, or rejected after its end, is found once with its latest state', async () => {
  const { folder, log } = paid(0);
  const late = (number: number): AuditEvent => ({
    ...asksToPay(number),
    ...decisionOf('ann', number, { decision: 'rejected', reason: 'wrong payee' }),
    event: 'rejection',
  });
  log(MAY, asksToPay(1), failed(1), asksToPay(2), factsOfPayment(2, OTHER_PAYEE), failed(2), ...payment(3));
  await writerIn(folder).write();
  log('2026-06-01T00:00:00.000Z', ...payment(1), late(2), late(3), late(4), late(4));
  for (const _ of ['from the log', 'from the files']) {
    const { entries, numbers } = await found(folder);
    assert.deepEqual(numbers, [4, 2, 1, 3]);
    assert.deepEqual(
      entries.map(({ state }) => state),
      ['rejected', 'rejected', 'done', 'done'],
    );
    assert.deepEqual((await found(folder, { state: 'failed' })).numbers, []);
    assert.deepEqual((await found(folder, { payee: OTHER_PAYEE, person: 'ann' })).numbers, [2]);
    await writerIn(folder).write();
  }
});

test('completes a file that was truncated at any point, without duplicates', async () => {
  const { folder, file } = paid(3);
  await writerIn(folder).write();
  const whole = readFileSync(file);
  const ends = [...whole.entries()].flatMap(([at, byte]) =>
    byte === 10 ? [at - 1, at, at + 1, at + 2] : [],
  );
  for (const length of [0, 1, 100, ...ends]) {
    writeFileSync(file, whole);
    truncateSync(file, length);
    assert.deepEqual((await found(folder)).numbers, [3, 2, 1], `before, ${length}`);
    await writerIn(folder).write();
    assert.deepEqual((await found(folder)).numbers, [3, 2, 1], `after, ${length}`);
  }
});

test('writes no line before its audit record is on the disk', async () => {
  const { folder } = paid(2);
  let last = STARTED.length + 2 * payment(1).length - 1;
  const writer = writerIn(folder, { durable: async () => last });
  await writer.write();
  assert.deepEqual(numbersWritten(folder), [1]);
  last += 1;
  await writer.write();
  assert.deepEqual(numbersWritten(folder), [1, 2]);
});

test('follows the audit log across rotations, with a running writer, a restarted one, or none', async () => {
  const folder = newFolder();
  using log = AuditLog.open(folder, 'alice', 3000);
  const record = (...events: readonly AuditEvent[]): void => {
    for (const event of events) log.append(event);
    log.sync();
  };
  record(...STARTED, asksToPay(21), factsOfPayment(21, OTHER_PAYEE), decisionOf('ann', 21));
  let writer = writerIn(folder);
  for (const number of upTo(20)) {
    record(...payment(number));
    if (number % 7 === 0) writer = writerIn(folder);
    if (number % 5 < 2) await writer.write();
    assert.deepEqual((await found(folder)).numbers, upTo(number).reverse());
  }
  assert.ok(auditFiles(folder).length > 8);
  for (const path of auditFiles(folder).slice(0, -1)) rmSync(path);
  record(...signs(21));
  await writerIn(folder).write();
  assert.deepEqual(numbersWritten(folder), upTo(21));
  assert.deepEqual((await found(folder, { payee: OTHER_PAYEE, person: 'ann' })).numbers, [21]);
});

test('creates no duplicates if the clock goes back to an earlier month', async () => {
  const { folder, log } = paid(1);
  log('2026-04-30T23:00:00.000Z', ...payment(2));
  await writerIn(folder).write();
  await writerIn(folder).write();
  log(LATER, ...payment(3));
  await writerIn(folder).write();
  assert.deepEqual(numbersWritten(folder), [2, 1, 3]);
});

test('continues after the audit log was lost or restored from an old image', async () => {
  for (const kept of [0, 1]) {
    const { folder } = paid(3);
    await writerIn(folder).write();
    rmSync(join(folder, AUDIT_FILE));
    const log = logAt(folder);
    if (kept > 0) log(MAY, ...STARTED, ...payment(1));
    log(LATER, ...STARTED, ...payment(4));
    await writerIn(folder).write();
    await writerIn(folder).write();
    assert.deepEqual(numbersWritten(folder), upTo(4));
  }
});

const RESAVED: Readonly<Record<string, (text: string) => string | Buffer>> = {
  'CRLF with a byte order mark': (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
  CR: (text) => text.replaceAll('\n', '\r'),
  'UTF-16LE': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  'UTF-16BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  'blank lines, and no last newline': (text) => `\n${text.replaceAll('\n', ' \n\n').trimEnd()}`,
  'spaces in the JSON': (text) => text.replaceAll('":', '": '),
  'zeros after a power failure': (text) => text + '\0'.repeat(5000),
};

test('loses nothing if a file is re-encoded or removed while the writer runs', async () => {
  for (const [name, resave] of [...Object.entries(RESAVED), ['removed', undefined] as const]) {
    const { folder, log, file } = paid(2);
    const writer = writerIn(folder);
    await writer.write();
    if (resave === undefined) rmSync(historyFolder(folder), { recursive: true });
    else writeFileSync(file, resave(readFileSync(file, 'utf8')));
    log(LATER, ...payment(3));
    await writer.write();
    rmSync(join(folder, AUDIT_FILE));
    const { numbers, warnings } = await found(folder, { payee: PAYEE, state: 'done', since: '2026-05-01' });
    assert.deepEqual([numbers, warnings], [[3, 2, 1], []], name);
  }
});

test('reports a write failure once, and catches up when writing works again', async () => {
  const { folder, log, file } = paid(1);
  mkdirSync(file, { recursive: true });
  const failures: string[] = [];
  const writer = writerIn(folder, { failed: ({ message }) => void failures.push(message) });
  await writer.write();
  log(LATER, ...payment(2));
  await writer.write();
  assert.equal(failures.length, 1);
  const { numbers, warnings } = await found(folder);
  assert.deepEqual(numbers, [2, 1]);
  assert.match(warnings.join(), /2026-05.jsonl is not a plain file, and was passed over$/);
  rmSync(file, { recursive: true });
  await writer.close();
  assert.deepEqual(numbersWritten(folder), [1, 2]);
});

test('builds the history from logs of earlier versions, using the current key names', async () => {
  const [first, second] = [newFolder(), newFolder()];
  const old = join(REPOSITORY, 'test/fixtures/audit-1/alice.log');
  copyFileSync(old, join(first, AUDIT_FILE));
  writeLog(second, 'alice', everything('alice'), 500);
  for (const folder of [first, second]) await writerIn(folder, { nameOf: () => 'old-key' }).write();
  const { entries } = await found(first);
  assert.equal(entries.length, readFileSync(old, 'utf8').match(/"event":"requested"/g)?.length);
  const { state, keyName, messages, signatures } = entries.at(-1)!;
  assert.deepEqual([state, keyName, messages?.[0]?.bytes, signatures?.length], ['done', 'old-key', 11, 1]);
  assert.deepEqual(numbersWritten(second), upTo(5));
  assert.equal(readdirSync(historyFolder(second)).length, 1);
});

test('shows the newest transaction state, even if it is in a later month or only in the audit log', async () => {
  const { folder, log } = paid(2);
  const update = (state: 'queued' | 'sent' | 'mined'): AuditEvent => ({
    event: 'transaction',
    request: requestId(1),
    transaction: { hash: `0x${'ab'.repeat(32)}`, nonce: 0, state },
  });
  const states = async () =>
    (await found(folder, { until: '2026-05' })).entries.map(({ transaction }) => transaction?.state);
  // The clock is ahead for a moment.
  log('2026-09-01T10:00:00.000Z', update('queued'));
  log('2026-06-01T10:00:00.000Z', update('sent'));
  await writerIn(folder).write();
  assert.deepEqual(await states(), [undefined, 'sent']);
  log('2026-06-01T10:01:00.000Z', update('mined'));
  assert.deepEqual(await states(), [undefined, 'mined']);
});
