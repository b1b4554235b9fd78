/**
 * Tests writing and reopening the audit log: appended records are kept in order, and a modified log is
 * refused.
 */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { fromHex, toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import { BegunRequests, MAX_BEGUN } from '#src/signer/storage/audit/begun-requests.js';
import { AUDIT_FILE, AuditLog, auditFiles } from '#src/signer/storage/audit/log.js';
import {
  type AuditEvent,
  FORMAT_VERSION,
  MAX_RECORD_BYTES,
  MAX_REJECTIONS,
  readRecord,
  recordLine,
  startOf,
} from '#src/signer/storage/audit/record.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import {
  approved,
  asksToSign,
  everything,
  forgedLines,
  linesIn,
  opened,
  putLog,
  requestId,
  sessionId,
  signature,
  signed,
  signing,
  textOf,
  writeLog,
} from '../../../support/storage/audit-logs.js';
import { onFaultyDisk } from '../../../support/storage/faulty-disk.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);

let count = 0;
function newFolder(): string {
  const folder = join(root, `state-${count++}`);
  mkdirSync(folder, { mode: 0o700 });
  return folder;
}

const recordsIn = (folder: string) =>
  linesIn(folder).map((line) => {
    const record = readRecord(Buffer.from(line));
    assert.ok(typeof record !== 'string', `${record}: ${line}`);
    return record;
  });

const eventsIn = (folder: string): AuditEvent[] =>
  recordsIn(folder).map(({ n: _n, time: _time, previous: _previous, hash: _hash, ...event }) => event);

/** The calls that create and open the file `last-write`. */
const FIRST_MARK = ['openSync', 'writeFileSync', 'fsyncSync', 'renameSync', 'fsyncSync', 'openSync'];

const BEGUN = [1, 2, 3].map(requestId);

/** Opens the log, returns its state, and closes it again. */
function stateOf(folder: string) {
  using log = AuditLog.open(folder, 'alice');
  return {
    head: log.head,
    begun: BEGUN.filter((id) => log.begun('alice').has(id)),
    unfinished: [...log.unfinished().keys()],
  };
}

function refused(folder: string, message: RegExp, party = 'alice'): void {
  const before = readFileSync(join(folder, AUDIT_FILE));
  assert.throws(
    () => AuditLog.open(folder, party)[Symbol.dispose](),
    (error) => error instanceof MpcError && error.code === 'FILE' && message.test(error.message),
  );
  assert.deepEqual(readFileSync(join(folder, AUDIT_FILE)), before);
}

test('reads back the appended records, which form a hash chain', () => {
  const folder = newFolder();
  const events = everything('alice');
  const start = Date.now();
  writeLog(folder, 'alice', events);
  assert.equal(statSync(join(folder, AUDIT_FILE)).mode & 0o777, 0o600);
  assert.deepEqual(eventsIn(folder), events);
  const records = recordsIn(folder);
  let head = startOf('alice');
  for (const { n, previous, hash, time } of records) {
    assert.deepEqual([n, previous], [head.n + 1, head.hash]);
    assert.ok(Date.parse(time) >= start && Date.parse(time) <= Date.now());
    head = { n, hash };
  }
  using again = AuditLog.open(folder, 'alice');
  assert.deepEqual(again.head, head);
});

test('keeps only the newest 30 records in memory, also after a restart', () => {
  const folder = newFolder();
  writeLog(folder, 'alice', everything('alice'));
  using log = AuditLog.open(folder, 'alice');
  const records = recordsIn(folder).filter(({ event }) => !['continued', 'carried', 'begun'].includes(event));
  assert.deepEqual(log.newest, records.slice(-30));
  for (let count = 0; count < 40; count += 1) log.append({ event: 'repaired', bytes: 1 + count });
  log.sync();
  assert.deepEqual(log.newest, recordsIn(folder).slice(-30));
});

test('a reopened log continues at its end, and remembers begun and unfinished requests', () => {
  const folder = newFolder();
  writeLog(folder, 'alice', [
    opened('alice'),
    ...signature(1, 'alice'),
    asksToSign(2),
    approved(2),
    signing(2),
  ]);
  assert.deepEqual(stateOf(folder).begun, [requestId(1), requestId(2)]);
  {
    using log = AuditLog.open(folder, 'alice');
    const [[id, request] = []] = [...log.unfinished()];
    assert.deepEqual(
      [id, request?.isApproved, request?.commitState],
      [requestId(2), true, 'partial-released'],
    );
    assert.deepEqual(request?.request, { ...log.unfinished().get(requestId(2))?.request });
    log.append(opened('alice'));
    log.append(asksToSign(3));
    log.append({ event: 'failed', id: requestId(2), code: 'PEER_LEFT', reason: 'the daemon was restarted' });
    log.sync();
    assert.deepEqual([...log.unfinished().keys()], [requestId(3)]);
    assert.ok(
      log.begun('alice').has(requestId(1)) &&
        log.begun('alice').has(requestId(2)) &&
        !log.begun('alice').has(requestId(3)),
    );
    assert.equal(log.unfinished().get(requestId(3))?.commitState, 'uncommitted');
    assert.equal(log.unfinished().get(requestId(3))?.request.from, 'alice');
  }
  const { head, ...rest } = stateOf(folder);
  assert.deepEqual(rest, { begun: [requestId(1), requestId(2)], unfinished: [requestId(3)] });
  assert.equal(head.n, 11);
});

test('refuses to write a record that `audit verify` would report as an error', () => {
  const folder = newFolder();
  using log = AuditLog.open(folder, 'alice');
  const isRefused = (event: AuditEvent, message: RegExp): void => {
    const { head } = log;
    assert.throws(() => log.append(event), { code: 'BUG', message });
    assert.deepEqual(log.head, head);
  };
  isRefused(asksToSign(1), /while no daemon runs/);
  isRefused(opened('bob'), /of another party/);
  log.append(opened('alice'));
  isRefused(approved(1), /nobody has asked/);
  isRefused(signing(1), /nobody has asked/);
  log.append(asksToSign(1));
  isRefused(asksToSign(1), /a second time/);
  isRefused(signing(1), /is not approved/);
  log.append(approved(1));
  isRefused(approved(1), /decides on .* a second time/);
  isRefused(signed(1, 'alice'), /has not begun/);
  isRefused({ event: 'undecided', id: requestId(1), reason: 'x' }, /has not begun/);
  isRefused({ event: 'refreshed', id: requestId(1), key: signing(1).key, epoch: 2 }, /asks for sign/);
  isRefused({ ...signing(1), quorum: ['alice', 'charlie'] }, /quorum alice,charlie, and not alice,bob/);
  log.append(signing(1));
  isRefused(signing(1), /a second time/);
  log.append(signed(1, 'alice'));
  isRefused({ event: 'failed', id: requestId(1), code: 'TIMEOUT', reason: '' }, /has ended/);
  isRefused(signing(1), /has ended/);
  isRefused(asksToSign(1), /a second time/);
  log.append(asksToSign(2));
  log.append(approved(2));
  isRefused(
    { ...signing(2), presignatures: signing(1).presignatures },
    /uses the presignature .* a second time/,
  );
  for (const wrong of [
    { ...asksToSign(3), id: 'x' },
    { ...asksToSign(3), quorum: ['alice', 'alice'] },
    { ...asksToSign(3), from: 'Alice' },
    { ...asksToSign(3), more: 1 },
    { event: 'presigned' } as unknown as AuditEvent,
  ])
    isRefused(wrong as AuditEvent, /not an event of the audit log/);
  log.append({ event: 'closed' });
  isRefused(asksToSign(4), /while no daemon runs/);
  log.sync();
  assert.equal(linesIn(folder).length, log.head.n);
});

test('accepts operations of any valid name, but signatures only for `sign`', () => {
  const folder = newFolder();
  const asks = (number: number, operation: string): AuditEvent[] => [
    { event: 'requested', id: requestId(number), from: 'bob', operation },
    approved(number),
  ];
  writeLog(folder, 'alice', [
    opened('alice'),
    ...asks(1, 'change-terms'),
    { event: 'done', id: requestId(1), key: signing(1).key },
    ...asks(2, 'export'),
    { event: 'done', id: requestId(2) },
    ...asks(3, 'export'),
  ]);
  using log = AuditLog.open(folder, 'alice');
  const { signatures } = signed(1, 'alice');
  assert.throws(() => log.append({ event: 'done', id: requestId(3), signatures }), {
    message: /has a signature, and 0+3 asks for export/,
  });
  assert.throws(() => log.append({ ...signing(3), id: requestId(3) }), { message: /asks for export/ });
  assert.throws(() => log.append({ event: 'requested', id: requestId(4), from: 'bob', operation: 'a b' }), {
    message: /not the name of an operation/,
  });
});

test('refuses a log that a newer version has continued, and leaves it unchanged', async () => {
  const folder = newFolder();
  const lines = writeLog(folder, 'alice', everything('alice'));
  const last = JSON.parse(lines.at(-1)!);
  /** Returns a record of a newer format, with either a correct or a wrong hash. */
  const newer = (isSound: boolean): string => {
    const text = JSON.stringify({
      n: last.n + 1,
      time: last.time,
      event: 'opened',
      format: FORMAT_VERSION + 1,
      more: ['anything'],
      previous: last.hash,
    });
    const own = isSound ? toHex(hash('audit', [fromHex(last.hash)!, text])) : last.hash;
    return `${text.slice(0, -1)},"hash":"${own}"}`;
  };
  const path = putLog(folder, [...lines, newer(true), '{"later":"records"}']);
  const isNewer = { code: 'FILE', message: /was written by a newer version of ecdsa-mpc/ };
  const before = readFileSync(path);
  assert.throws(() => AuditLog.open(folder, 'alice'), isNewer);
  await assert.rejects(verifyLogs([path]), isNewer);
  assert.deepEqual(readFileSync(path), before);
  putLog(folder, [...lines, newer(false)]);
  refused(folder, /line 18 is no record/);
});

test('replaces unprintable characters in a reason, and limits its length', () => {
  const folder = newFolder();
  const reason = `a\nb\u202e\ud800“c” 😀 ${'x'.repeat(1000)}`;
  writeLog(folder, 'alice', [
    opened('alice'),
    asksToSign(1),
    { event: 'failed', id: requestId(1), code: 'BUG', reason },
  ]);
  const last = eventsIn(folder).at(-1);
  assert.ok(last?.event === 'failed');
  assert.match(last.reason, /^a\?b\?\?“c” 😀 x+$/u);
  assert.equal(last.reason.length, 500);
  stateOf(folder);
});

test('keeps the latest rejections by approvers with their proofs, also across files', () => {
  const folder = newFolder();
  const longest = (bytes: number): string => Buffer.alloc(bytes).toString('base64url');
  const rejection = {
    ...({ person: 'ann', decision: 'rejected', until: 1, policy: sessionId(1) } as const),
    ...{ credential: longest(1023), authenticatorData: longest(512) },
    ...{ clientData: longest(1024), signature: longest(512) },
  };
  const numbers = Array.from({ length: MAX_REJECTIONS + 1 }, (_, n) => n + 1);
  const events = numbers.flatMap((n): AuditEvent[] => [
    asksToSign(n),
    { event: 'approval', id: requestId(n), ...rejection },
    { event: 'decided', id: requestId(n), decision: 'rejected', by: 'policy' },
  ]);
  writeLog(folder, 'alice', [opened('alice'), ...events]);
  for (const fullBytes of [undefined, 1]) {
    writeLog(folder, 'alice', [opened('alice')], fullBytes);
    using log = AuditLog.open(folder, 'alice');
    assert.deepEqual(
      [...log.begun('alice').rejections],
      numbers.slice(1).map((n) => [requestId(n), rejection]),
    );
  }
  assert.equal(auditFiles(folder).length, 2);
});

test('the repair of a full file starts no new file, whose format a previous version would refuse', () => {
  const folder = newFolder();
  writeLog(folder, 'alice', [opened('alice')]);
  writeFileSync(join(folder, AUDIT_FILE), '{"n":', { flag: 'a' });
  using log = AuditLog.open(folder, 'alice', 1);
  assert.deepEqual([log.newest.at(-1)?.event, auditFiles(folder).length], ['repaired', 1]);
});

test('the longest record fits into a line', () => {
  const folder = newFolder();
  const names = Array.from({ length: 64 }, (_, index) => `n${index}-`.padEnd(32, 'x'));
  const all = { quorum: names, receivers: names };
  const item = `${'x'.repeat(32)} ${'f'.repeat(64)} 1048576 ${'2147483647/'.repeat(10).slice(0, -1)}`;
  const hashes = Array.from({ length: 64 }, (_, index) => sessionId(index));
  writeLog(folder, 'alice', [
    opened('alice'),
    { ...asksToSign(1), ...all, from: names[0]!, items: Array(64).fill(item) },
    approved(1),
    { ...signing(1), ...all, digests: hashes, presignatures: hashes },
    { ...signed(1, 'alice'), signatures: Array(64).fill('f'.repeat(144)) },
    { ...asksToSign(2), ...all, id: 'f'.repeat(64) },
    { event: 'failed', id: 'f'.repeat(64), code: 'X'.repeat(32), reason: '“'.repeat(1000) },
  ]);
  for (const line of linesIn(folder)) assert.ok(Buffer.byteLength(line) < MAX_RECORD_BYTES);
  assert.equal(stateOf(folder).head.n, 7);
});

test('refuses a log with a modified byte in any line, and leaves it unchanged', () => {
  const folder = newFolder();
  const lines = writeLog(folder, 'alice', everything('alice'));
  const bytes = Buffer.from(textOf(lines));
  // verify.test.ts changes every byte of a shorter log. The last newline is skipped, because without it the
  // line looks like an interrupted write.
  for (let at = 0; at < bytes.length - 1; at += 101) {
    writeFileSync(join(folder, AUDIT_FILE), bytes.with(at, bytes[at]! ^ 1));
    refused(folder, /: line \d+ /);
  }
});

test('refuses a log with other line endings, and does not truncate it as a torn write', () => {
  const folder = newFolder();
  const lines = writeLog(folder, 'alice', everything('alice'));
  for (const end of ['\r', '\r\n']) {
    writeFileSync(join(folder, AUDIT_FILE), lines.map((line) => line + end).join(''));
    refused(folder, /: line 1 /);
  }
});

test('refuses lines that were dropped, repeated, swapped, inserted or taken from another log', () => {
  const folder = newFolder();
  const lines = writeLog(folder, 'alice', everything('alice'));
  const others = forgedLines('alice', everything('alice'));
  const last = lines.length - 1;
  for (const [at, line] of lines.entries()) {
    const next = lines[at + 1];
    const changed = [
      ...[lines.toSpliced(at, 0, line), lines.toSpliced(at, 1, others[at]!), lines.toSpliced(at, 0, '')],
      // Do not drop the last line. A truncated log looks like an earlier state, which a hash chain cannot
      // detect.
      ...(at < last ? [lines.toSpliced(at, 1), lines.toSpliced(at, 2, next!, line)] : []),
    ];
    for (const each of changed) {
      putLog(folder, each);
      refused(folder, new RegExp(`: line (${at + 1}|${at + 2}) `));
    }
  }
});

test("refuses another party's log, and a file that is not a log", () => {
  const folder = newFolder();
  writeLog(folder, 'bob', [opened('bob')]);
  refused(folder, /line 1 is of the log of bob, not of alice/);
  for (const [lines, message] of [
    [['x'], /line 1 is no record: not JSON/],
    [['{}'], /line 1 is no record: event/],
    [['x'.repeat(MAX_RECORD_BYTES + 1)], /line 1 is longer than 6291456 bytes/],
    [forgedLines('alice', [asksToSign(1)]), /line 1 is not the start of a daemon/],
    [forgedLines('alice', [opened('bob')]), /line 1 is of the log of bob/],
    [forgedLines('bob', [opened('alice')]), /line 1 does not follow/],
  ] as const) {
    putLog(folder, lines);
    refused(folder, message);
  }
  writeFileSync(join(folder, AUDIT_FILE), 'x'.repeat(3 * MAX_RECORD_BYTES));
  refused(folder, /line 1 has no end/);
});

test('refuses a record that is not in its canonical serialization', () => {
  const folder = newFolder();
  const [first = ''] = writeLog(folder, 'alice', [opened('alice')]);
  const { n, ...rest } = JSON.parse(first);
  for (const text of [
    JSON.stringify({ ...rest, n }),
    JSON.stringify({ n, ...rest, more: 1 }),
    first.replace('"n":1', '"n":1.0'),
    first.replace('"n":1', '"n": 1'),
    first.replace('"n":1', '"n":1,"n":1'),
    first.replace('alice', '\\u0061lice'),
    `${first} `,
    `\ufeff${first}`,
  ]) {
    putLog(folder, [text]);
    refused(folder, /line 1 is no record/);
  }
});

test('refuses a record with invalid UTF-8, even if lenient decoding would give the original text', () => {
  const folder = newFolder();
  const failed: AuditEvent = { event: 'failed', id: requestId(1), code: 'BUG', reason: 'a\ufffdb' };
  const bytes = Buffer.from(textOf(writeLog(folder, 'alice', [opened('alice'), asksToSign(1), failed])));
  const at = bytes.indexOf('\ufffd');
  writeFileSync(
    join(folder, AUDIT_FILE),
    Buffer.concat([bytes.subarray(0, at), Buffer.of(0xff), bytes.subarray(at + 3)]),
  );
  refused(folder, /line 3 is no record/);
});

test('refuses a gap in the record numbers', () => {
  const folder = newFolder();
  const lines = writeLog(folder, 'alice', [opened('alice')]);
  const { hash } = JSON.parse(lines[0]!);
  const { line } = recordLine(asksToSign(1), { n: 2, hash }, new Date());
  putLog(folder, [...lines, Buffer.from(line).toString()]);
  refused(folder, /line 2 has number 3, and should have 2/);
});

test('refuses a log that other users can read, or that is a symbolic link or a folder', () => {
  const folder = newFolder();
  const path = join(folder, AUDIT_FILE);
  writeLog(folder, 'alice', [opened('alice')]);
  chmodSync(path, 0o640);
  refused(folder, /is open to other users/);
  chmodSync(path, 0o600);
  const other = newFolder();
  symlinkSync(path, join(other, AUDIT_FILE));
  refused(other, /is a symbolic link/);
  const third = newFolder();
  mkdirSync(join(third, AUDIT_FILE));
  assert.throws(() => AuditLog.open(third, 'alice'), { code: 'FILE', message: /is a folder/ });
  assert.throws(() => AuditLog.open(join(root, 'nowhere'), 'alice'), {
    code: 'FILE',
    message: /does not exist/,
  });
});

test('removes an incomplete last line after a crash, and records the repair', () => {
  const folder = newFolder();
  const lines = writeLog(folder, 'alice', [opened('alice'), asksToSign(1)]);
  const whole = textOf(lines);
  const next = Buffer.from(`${forgedLines('alice', [opened('alice'), approved(1)])[1]}`);
  for (const left of [next.subarray(0, 1), next.subarray(0, 50), next, Buffer.from([0xff, 0])]) {
    putLog(folder, lines);
    appendFileSync(join(folder, AUDIT_FILE), left);
    assert.equal(stateOf(folder).head.n, 3);
    assert.deepEqual(eventsIn(folder), [
      opened('alice'),
      asksToSign(1),
      { event: 'repaired', bytes: left.length },
    ]);
    assert.ok(readFileSync(join(folder, AUDIT_FILE), 'utf8').startsWith(whole));
    assert.deepEqual(stateOf(folder).unfinished, [requestId(1)]);
  }
  // If the first line is incomplete, the repair is not recorded, because a log must begin with `opened`.
  writeFileSync(join(folder, AUDIT_FILE), next.subarray(0, 50));
  assert.deepEqual(stateOf(folder), { head: startOf('alice'), begun: [], unfinished: [] });
  writeLog(folder, 'alice', [opened('alice')]);
  assert.deepEqual(eventsIn(folder), [opened('alice')]);
});

test('repairs zero bytes in the last write, but treats earlier zero bytes as damage', async () => {
  const folder = newFolder();
  const [path, mark] = [join(folder, AUDIT_FILE), join(folder, 'last-write')];
  let durable = 0;
  {
    using log = AuditLog.open(folder, 'alice');
    for (const events of [[opened('alice')], signature(1, 'alice'), signature(2, 'alice')]) {
      durable = statSync(path).size;
      for (const event of events) log.append(event);
      await log.syncInBackground();
    }
  }
  const [whole, marked] = [readFileSync(path), readFileSync(mark, 'utf8')];
  assert.equal(marked, `ecdsa-mpc last-write 1\n${recordsIn(folder)[4]!.hash}\n`);
  const tear = (at: number, zeros: number): void => {
    writeFileSync(
      path,
      Buffer.concat([whole.subarray(0, at), Buffer.alloc(zeros), whole.subarray(at + zeros)]),
    );
    writeFileSync(mark, marked);
  };
  for (const zeros of [512, whole.length, 2 * MAX_RECORD_BYTES]) {
    for (const at of [durable, durable + 700]) {
      tear(at, zeros);
      assert.deepEqual(stateOf(folder).begun, [requestId(1)]);
      assert.equal(eventsIn(folder).at(-1)?.event, 'repaired');
      assert.deepEqual((await verifyLogs([path])).faults, []);
    }
    for (const at of [0, durable - 700, durable - 1]) {
      tear(at, zeros);
      refused(folder, /: line [1-5] /);
    }
  }
  tear(durable, 512);
  const kept = readdirSync(folder).find((name) => name.startsWith('torn-write-5-'))!;
  assert.deepEqual(readFileSync(join(folder, kept)), readFileSync(path).subarray(durable));
  writeFileSync(mark, `ecdsa-mpc last-write 1\n${sessionId(1)}\n`);
  refused(folder, /: line 6 /);
  rmSync(mark);
  refused(folder, /: line 6 /);
});

test('after a disk failure at any call, the log has exactly the records that were written', () => {
  const events = [opened('alice'), ...signature(1, 'alice')];
  const more = asksToSign(2);
  const appendAll = (folder: string, done: AuditEvent[]): void => {
    using log = AuditLog.open(folder, 'alice');
    for (const event of events) {
      log.append(event);
      log.sync();
      done.push(event);
    }
  };
  const sound = newFolder();
  const { calls } = onFaultyDisk(() => appendAll(sound, []));
  assert.deepEqual(
    calls.map(({ name }) => name),
    ['openSync', 'fsyncSync', ...FIRST_MARK, ...events.flatMap(() => ['writeFileSync', 'fdatasyncSync'])],
  );
  for (const [at, { name }] of calls.entries()) {
    for (const kind of ['dies', 'dies writing', 'fails', 'fails writing'] as const) {
      const folder = newFolder();
      const done: AuditEvent[] = [];
      const { error } = onFaultyDisk(() => appendAll(folder, done), { at, kind });
      assert.ok(error instanceof MpcError && error.code === 'FILE', `${kind} at ${at}, ${name}`);
      if (at === 0) continue;
      stateOf(folder);
      const left = eventsIn(folder).filter(({ event }) => event !== 'repaired');
      // A record whose sync failed may still be in the file.
      const pending = name === 'fdatasyncSync' ? events.slice(0, done.length + 1) : done;
      assert.deepEqual(left, pending, `${kind} at ${at}, ${name}`);
      const isHalf = kind.endsWith('writing') && name === 'writeFileSync';
      assert.equal(eventsIn(folder).length - left.length, isHalf && done.length > 0 ? 1 : 0);
      if (left.length > 0) writeLog(folder, 'alice', [opened('alice'), more]);
    }
  }
});

test('a repair that is interrupted at any call is completed when the log is next opened', () => {
  const lines = writeLog(newFolder(), 'alice', [opened('alice'), asksToSign(1)]);
  const torn = (): string => {
    const folder = newFolder();
    putLog(folder, lines);
    appendFileSync(join(folder, AUDIT_FILE), '{"n":3,');
    return folder;
  };
  const sound = torn();
  const { calls } = onFaultyDisk(() => stateOf(sound));
  assert.deepEqual(
    calls.map(({ name }) => name),
    [
      'openSync',
      'fsyncSync',
      'ftruncateSync',
      'fdatasyncSync',
      ...FIRST_MARK,
      'writeFileSync',
      'fdatasyncSync',
    ],
  );
  for (const at of calls.keys()) {
    for (const kind of ['dies', 'dies writing', 'fails', 'fails writing'] as const) {
      const folder = torn();
      assert.ok(onFaultyDisk(() => stateOf(folder), { at, kind }).error instanceof MpcError);
      assert.deepEqual(stateOf(folder).unfinished, [requestId(1)]);
      assert.deepEqual(eventsIn(folder).slice(0, 2), [opened('alice'), asksToSign(1)]);
      assert.ok(eventsIn(folder).length <= 3);
    }
  }
});

test('after a failure nothing more is appended until the log is opened again', () => {
  const folder = newFolder();
  using log = AuditLog.open(folder, 'alice');
  log.append(opened('alice'));
  log.sync();
  log.append(asksToSign(1));
  const { error } = onFaultyDisk(() => log.sync(), { at: 0, kind: 'fails writing' });
  assert.ok(error instanceof MpcError && error.code === 'FILE');
  const { head } = log;
  for (const act of [() => log.append(asksToSign(2)), () => log.sync()])
    assert.throws(act, { code: 'FILE', message: /could not be written before/ });
  assert.deepEqual(log.head, head);
  assert.equal(stateOf(folder).head.n, 2);
});

test('refuses to append to a log that was removed or changed while it was open', () => {
  const changes: [RegExp, (path: string) => void][] = [
    [/was removed or renamed/, (path) => rmSync(path)],
    [/was removed or renamed/, (path) => renameSync(path, `${path}.1`)],
    [/was replaced/, (path) => cpSync(path, `${path}.1`) ?? renameSync(`${path}.1`, path)],
    [/was changed by another process/, (path) => truncateSync(path)],
    [/was changed by another process/, (path) => writeLog(dirname(path), 'alice', [opened('alice')])],
  ];
  for (const [message, change] of changes) {
    const folder = newFolder();
    using log = AuditLog.open(folder, 'alice');
    log.append(opened('alice'));
    log.sync();
    change(join(folder, AUDIT_FILE));
    log.append(asksToSign(1));
    assert.throws(() => log.sync(), { code: 'FILE', message });
    assert.throws(() => log.append(asksToSign(2)), { code: 'FILE', message: /could not be written before/ });
    for (const name of readdirSync(folder))
      assert.ok(!readFileSync(join(folder, name), 'utf8').includes('requested'), name);
  }
});

/**
 * The events of five signatures and one approved request. Two signatures overlap, and the fifth has not
 * ended.
 */
const MANY = [
  opened('alice'),
  ...signature(1, 'alice'),
  ...[asksToSign(2), approved(2), ...signature(3, 'alice'), signing(2), signed(2, 'alice')],
  ...[...signature(4, 'alice'), asksToSign(5), approved(5), signing(5), asksToSign(6), approved(6)],
];

test('archives a full file, and carries the open and begun requests over to the next one', () => {
  const folder = newFolder();
  writeLog(folder, 'alice', MANY, 1000);
  const files = auditFiles(folder);
  assert.ok(files.length > 5);
  for (const file of files) assert.equal(statSync(file).mode & 0o777, 0o600);
  const single = newFolder();
  writeLog(single, 'alice', MANY);
  // The next daemon needs only the newest file.
  for (const file of files.slice(0, -1)) rmSync(file);
  using log = AuditLog.open(folder, 'alice', 1000);
  using other = AuditLog.open(single, 'alice');
  for (const number of [1, 2, 3, 4, 5, 6])
    assert.equal(
      log.begun('alice').has(requestId(number)),
      other.begun('alice').has(requestId(number)),
      `${number}`,
    );
  assert.deepEqual(
    [...log.unfinished()].map(([id, { isApproved, commitState }]) => [
      id,
      isApproved,
      commitState === 'partial-released',
    ]),
    [
      [requestId(5), true, true],
      [requestId(6), true, false],
    ],
  );
  log.append(signed(5, 'alice'));
  assert.throws(() => log.append(asksToSign(1)), { code: 'BUG', message: /a second time/ });
});

test('a log of version 0.1.0 can be continued in a new file', async () => {
  const folder = newFolder();
  const fixture = new URL('../../../../../test/fixtures/audit-1/alice.log', import.meta.url);
  writeFileSync(join(folder, AUDIT_FILE), readFileSync(fixture), { mode: 0o600 });
  writeLog(folder, 'alice', [opened('alice'), ...signature(8, 'alice')], 4000);
  const files = auditFiles(folder);
  assert.equal(files.length, 2);
  const { faults, missing } = await verifyLogs(files);
  assert.deepEqual([faults, missing], [[], []]);
});

test('a rotation that is interrupted at any call loses nothing, and the next start continues the log', async () => {
  const begin = (): string => {
    const folder = newFolder();
    writeLog(folder, 'alice', [opened('alice'), ...signature(1, 'alice'), asksToSign(2)]);
    return folder;
  };
  const goOn = (folder: string, event: AuditEvent): void => {
    using log = AuditLog.open(folder, 'alice', 1000);
    log.append(event);
    log.sync();
  };
  const sound = begin();
  const { calls } = onFaultyDisk(() => goOn(sound, approved(2)));
  assert.equal(calls.filter(({ name }) => name === 'renameSync').length, 3);
  for (const at of calls.keys()) {
    for (const kind of ['dies', 'dies writing', 'fails', 'fails writing'] as const) {
      const folder = begin();
      const { error } = onFaultyDisk(() => goOn(folder, approved(2)), { at, kind });
      assert.ok(error instanceof MpcError && error.code === 'FILE', `${kind} at ${at}`);
      {
        using log = AuditLog.open(folder, 'alice', 1000);
        assert.deepEqual(
          [log.begun('alice').has(requestId(1)), log.unfinished().size],
          [true, 1],
          `${kind} at ${at}`,
        );
        log.append(opened('alice'));
        log.append({ event: 'failed', id: requestId(2), code: 'INTERRUPTED', reason: '' });
        log.sync();
      }
      const files = auditFiles(folder);
      const { faults, missing, logs } = await verifyLogs(files);
      assert.deepEqual([faults, missing], [[], []], `${kind} at ${at}`);
      assert.equal(
        logs.reduce((sum, { signatures }) => sum + signatures, 0),
        1,
      );
      assert.ok(readdirSync(folder).every((name) => /\.log$|\.tmp$|^last-write$/.test(name)));
    }
  }
});

test('drops the oldest ids of begun requests, and moves the cutoff time up to them', () => {
  const begun = new BegunRequests();
  const idOf = (number: number): string => `${requestId(number)}${'0'.repeat(32)}`;
  // A request whose initiator's clock was years ahead.
  begun.add(idOf(MAX_BEGUN), 5e12);
  for (let number = 0; number < MAX_BEGUN; number++) begun.add(idOf(number), 1000 + number);
  assert.deepEqual(
    [5000, 5001, MAX_BEGUN].map((number) => begun.has(idOf(number))),
    [false, true, true],
  );
  assert.equal(begun.forgotten, 6000);
  const again = new BegunRequests();
  for (const list of begun.lists()) again.addList(list, begun.forgotten);
  assert.deepEqual([again.lists(), again.forgotten], [begun.lists(), 6000]);
});
