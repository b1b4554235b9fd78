/** Tests the verification of audit logs, singly and across parties. Errors are reported by file and line. */

import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { HashChainChecker } from '#src/signer/storage/audit/chain.js';
import { AUDIT_FILE, AuditLog, auditFiles } from '#src/signer/storage/audit/log.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { MAX_PROBLEMS, verifyLogs } from '#src/signer/storage/audit/verify.js';
import { savedForms, wrapped } from '../../../support/input/saved-forms.js';
import {
  approved,
  asksToSign,
  everything,
  forgedLines,
  KEY,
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
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);

let count = 0;
const newPath = (): string => join(root, `log-${count++}`);

/** Returns the errors in logs with these lines, each formatted as `index of the log:line message`. */
async function faultsOf(logs: readonly (readonly string[])[], heads: readonly string[] = []) {
  const paths = logs.map((lines) => putLog(root, lines, `log-${count++}`));
  const { faults } = await verifyLogs(paths, { heads });
  return faults.map(({ file, line, fault }) => `${paths.indexOf(file!)}:${line ?? ''} ${fault}`);
}

/** Returns the errors in one log with these events and a valid hash chain. */
const faultsIn = (...events: readonly AuditEvent[]) =>
  faultsOf([forgedLines('alice', [opened('alice'), ...events])]);

async function isFaulty(events: readonly AuditEvent[], ...expected: readonly RegExp[]): Promise<void> {
  const faults = await faultsIn(...events);
  assert.equal(faults.length, expected.length, faults.join('\n'));
  for (const [at, pattern] of expected.entries()) assert.match(faults[at]!, pattern);
}

test('reports the counts of a valid log', async () => {
  const folder = join(root, 'sound');
  mkdirSync(folder, { mode: 0o700 });
  const lines = writeLog(folder, 'alice', everything('alice'));
  const path = join(folder, AUDIT_FILE);
  const { hash } = JSON.parse(lines.at(-1)!);
  const report = {
    file: path,
    party: 'alice',
    records: lines.length,
    requests: 5,
    signatures: 1,
    undecided: 0,
    approved: [{ by: 'rule', rule: undefined, count: 1 }],
    installed: [],
    olderRequests: 5,
    head: { n: lines.length, hash },
    unfinishedBytes: 0,
  };
  const sound = { faults: [], missing: [], policyDifferences: undefined, signatures: undefined };
  assert.deepEqual(await verifyLogs([path]), { logs: [report], ...sound });
  using log = AuditLog.open(folder, 'alice');
  assert.deepEqual(report.head, log.head);
  // Simulate a daemon that is in the middle of appending.
  appendFileSync(path, '{"n":');
  assert.deepEqual(await verifyLogs([path]), { logs: [{ ...report, unfinishedBytes: 5 }], ...sound });
});

test('a copy of a log gives the same result in any encoding, and wrapped lines are reported', async () => {
  const path = newPath();
  // Make the log longer than one chunk of the reader.
  const text = textOf(
    forgedLines(
      'alice',
      Array.from({ length: 700 }, () => opened('alice')),
    ),
  );
  const verdictOf = (saved: string | Uint8Array) => {
    writeFileSync(path, saved);
    return verifyLogs([path]);
  };
  const expected = await verdictOf(text);
  assert.deepEqual([expected.faults, expected.logs[0]?.records], [[], 700]);
  for (const [name, saved] of savedForms(text)) assert.deepEqual(await verdictOf(saved), expected, name);
  const changed = Buffer.from(
    `\ufeff${text.replace('"n":700', '"n":701').replaceAll('\n', '\r\n')}`,
    'utf16le',
  );
  assert.deepEqual(
    (await verdictOf(changed)).faults.map(({ line }) => line),
    [700],
  );
  assert.match((await verdictOf(wrapped(text, 76))).faults[1]!.fault, /the rest of a wrapped line/);
});

test('an empty log is valid, and a missing file is an error', async () => {
  const path = newPath();
  writeFileSync(path, '');
  const { logs, faults } = await verifyLogs([path]);
  assert.deepEqual([logs[0]?.records, logs[0]?.head, faults], [0, undefined, []]);
  await assert.rejects(verifyLogs([newPath()]), { code: 'FILE', message: /does not exist/ });
  await assert.rejects(verifyLogs([root]), { code: 'FILE', message: /is a folder/ });
});

test('detects a flip of any bit in a log', () => {
  const bytes = Buffer.from(
    textOf(forgedLines('alice', [opened('alice'), ...signature(1, 'alice').slice(0, 2)])),
  );
  const faultsOfBytes = (changed: Uint8Array): string[] => {
    const chain = new HashChainChecker();
    const lines = Buffer.from(changed).toString('latin1').split('\n').slice(0, -1);
    return lines.flatMap((line) => chain.read({ bytes: Buffer.from(line, 'latin1') }).fault ?? []);
  };
  assert.deepEqual(faultsOfBytes(bytes), []);
  // Skip the last newline, because without it the line looks as if it were still being written.
  for (const [at, byte] of bytes.subarray(0, -1).entries())
    for (let bit = 1; bit < 256; bit *= 2)
      assert.ok(faultsOfBytes(bytes.with(at, byte ^ bit)).length > 0, `${bit} in byte ${at}`);
});

test('reports the position of lines that were dropped, repeated, swapped or forged', async () => {
  const lines = forgedLines('alice', everything('alice'));
  const forged = forgedLines(
    'alice',
    everything('alice').with(1, { ...everything('bob')[1]!, count: 5 } as AuditEvent),
  );
  for (const [at, line] of lines.entries()) {
    const next = lines[at + 1];
    const places = async (changed: readonly string[]) =>
      (await faultsOf([changed])).map((fault) => Number(/^0:(\d+) /.exec(fault)![1]));
    assert.equal((await places(lines.toSpliced(at, 0, line)))[0], at + 2);
    if (next === undefined) continue;
    assert.equal((await places(lines.toSpliced(at, 1)))[0], at + 1);
    assert.equal((await places(lines.toSpliced(at, 2, next, line)))[0], at + 1);
    // If a record is changed and its own hash is recomputed, the next record no longer follows it.
    if (at > 0)
      assert.deepEqual(await places(lines.toSpliced(at, 1, forged[at]!)), at === 1 ? [3] : [at + 1, at + 2]);
  }
});

test('detects a truncated or rewritten log by a head that was saved earlier', async () => {
  const lines = forgedLines('alice', everything('alice'));
  const heads = lines.map((line): string => JSON.parse(line).hash);
  assert.deepEqual(await faultsOf([lines], heads), []);
  for (let length = 1; length < lines.length; length++) {
    const cut = lines.slice(0, length);
    assert.deepEqual(await faultsOf([cut]), []);
    assert.deepEqual(await faultsOf([cut], [heads[length - 1]!]), []);
    const [fault, ...more] = await faultsOf([cut], [heads[length]!]);
    assert.match(fault!, new RegExp(`^0: there is no record with the hash ${heads[length]}`));
    assert.deepEqual(more, []);
  }
  // A log that was rewritten from some record on has a valid chain, but lacks the saved head.
  const anew = forgedLines('alice', [...everything('alice').slice(0, -1), opened('alice')]);
  assert.deepEqual(await faultsOf([anew]), []);
  assert.equal((await faultsOf([anew], [heads.at(-1)!])).length, 1);
  // With several logs, it is enough that one of them contains each head.
  assert.deepEqual(await faultsOf([lines, forgedLines('bob', everything('bob'))], heads), []);
});

test('stops reading a file that has too many errors', async () => {
  const lines = Array.from({ length: 3 * MAX_PROBLEMS }, () => 'x');
  const faults = await faultsOf([lines]);
  assert.equal(faults.length, MAX_PROBLEMS + 1);
  assert.match(faults.at(-1)!, /too many errors/);
});

test('reports the records of a request that are in an invalid order', async () => {
  const sign = signature(1, 'alice');
  await isFaulty(sign);
  await isFaulty(sign.slice(1), /:2 is decided, and 0+1 has ended, or nobody/, /:3 .*nobody/, /:4 /);
  await isFaulty(
    [asksToSign(1), signing(1), signed(1, 'alice')],
    /:3 is signing, .* not approved/,
    /:4 .*not approved/,
  );
  await isFaulty(
    [asksToSign(1), approved(1), signed(1, 'alice')],
    /:4 is done, and the signing .* has not begun/,
  );
  await isFaulty(
    sign.toSpliced(3, 0, { ...signing(1), presignatures: [sessionId(7)] }),
    /:5 says of .*: presignatures/,
  );
  await isFaulty(sign.toSpliced(3, 0, signing(1)), /:5 begins the signing .* a second time/);
  await isFaulty([...sign, signed(1, 'alice')], /:6 is done, and 0+1 has ended/);
  await isFaulty([...sign, { event: 'failed', id: requestId(1), code: 'BUG', reason: '' }], /:6 .*has ended/);
  await isFaulty([...sign, asksToSign(1)], /:6 asks for .* a second time/);
  await isFaulty([asksToSign(1), asksToSign(1)], /:3 asks for .* a second time/);
  await isFaulty([asksToSign(1), approved(1), approved(1)], /:4 decides on .* a second time/);
  const rejected: AuditEvent = { event: 'decided', id: requestId(1), decision: 'rejected', by: 'user' };
  await isFaulty([asksToSign(1), rejected, signing(1)], /:4 is signing, and 0+1 has ended/);
  await isFaulty([asksToSign(1), approved(1), rejected], /:4 decides on .* a second time/);
  await isFaulty(
    [asksToSign(1), approved(1), { event: 'generated', id: requestId(1), key: KEY }],
    /:4 .*asks for sign/,
  );
  await isFaulty([{ event: 'closed' }, asksToSign(1)], /:3 is requested, while no daemon runs/);
  await isFaulty([{ event: 'closed' }, { event: 'closed' }], /:3 is closed, while no daemon runs/);
  await isFaulty([opened('bob')], /:2 is of the log of bob, not of alice/);
  const [, ask, approval, use, end] = [0, ...signature(2, 'alice')] as [0, ...AuditEvent[]];
  const again = { ...use, presignatures: signing(1).presignatures } as AuditEvent;
  await isFaulty([...sign, ask!, approval!, again, end!], /:8 uses the presignature .* a second time/);
});

test('reports a log that contradicts itself about a request', async () => {
  for (const [name, other] of Object.entries(OTHERS)) {
    if (name in signing(1) && name in asksToSign(1))
      await isFaulty(
        [asksToSign(1), approved(1), { ...signing(1), [name]: other } as AuditEvent],
        /:4 says of .* and not /,
      );
  }
});

/** A different value for each field that must be equal in all logs. */
const OTHERS = {
  from: 'bob',
  operation: 'refresh',
  key: 'f'.repeat(32),
  epoch: 2,
  quorum: ['alice', 'charlie'],
  receivers: ['alice', 'bob'],
  items: [`text ${sessionId(77)} 11`],
  digests: [sessionId(77)],
  presignatures: [sessionId(78)],
};

const logOf = (party: string, ...events: readonly AuditEvent[]) =>
  forgedLines(party, [opened(party), ...events]);

test('reports logs of different parties that differ in any field of a request', async () => {
  const alice = logOf('alice', ...signature(1, 'alice'), ...signature(2, 'alice'));
  const bob = logOf('bob', ...signature(2, 'bob'), ...signature(1, 'bob'));
  const charlie = logOf('charlie', asksToSign(1));
  assert.deepEqual(await faultsOf([alice, bob, charlie]), []);
  for (const [name, other] of Object.entries(OTHERS)) {
    // Each log is valid by itself.
    const changed = [asksToSign(1), approved(1), signing(1)].map((event) =>
      name in event ? ({ ...event, [name]: other } as AuditEvent) : event,
    );
    const events = name === 'operation' ? changed.slice(0, 1) : changed;
    const theirs = logOf('bob', ...signature(2, 'bob'), ...events);
    assert.deepEqual(await faultsOf([theirs]), [], name);
    const [fault = '', ...more] = await faultsOf([alice, theirs]);
    assert.match(fault, /^1:\d+ says of 0+1: .*, and not .*, as is told from line 2 of .*log-\d+ on$/, name);
    assert.ok(more.length <= 1, more.join('\n'));
    assert.notDeepEqual(await faultsOf([theirs, alice]), []);
  }
});

const asksFor = (operation: 'refresh' | 'keygen'): AuditEvent[] => [
  { event: 'requested', id: requestId(1), from: 'alice', operation },
  approved(1),
];

test('reports logs that record different results for one request', async () => {
  const generated = (party: string, key: string) =>
    logOf(party, ...asksFor('keygen'), { event: 'generated', id: requestId(1), key });
  assert.deepEqual(await faultsOf([generated('alice', KEY), generated('bob', KEY)]), []);
  const other = generated('bob', 'f'.repeat(32));
  assert.match((await faultsOf([generated('alice', KEY), other])).join(), /^1:4 .*key f+, and not/);
});

test('accepts different final epochs, since a party may finish a refresh after a later one', async () => {
  const refreshed = (party: string, epoch: number) =>
    logOf(party, ...asksFor('refresh'), { event: 'done', id: requestId(1), key: KEY, epoch });
  assert.deepEqual(await faultsOf([refreshed('alice', 1), refreshed('bob', 2)]), []);
});

/**
 * Verifies logs with these lines. Returns the result, with its missing records formatted as `party: what`.
 */
async function missingIn(logs: readonly (readonly string[])[], lost?: ReadonlyMap<string, string>) {
  const paths = logs.map((lines) => putLog(root, lines, `log-${count++}`));
  const verdict = await verifyLogs(paths, { lost });
  assert.deepEqual(verdict.faults, []);
  return { ...verdict, missing: verdict.missing.map(({ party, what }) => `${party}: ${what}`) };
}

test("reports a request that a participant's log lacks as missing, unless it is accepted as lost", async () => {
  const [alice, bob] = ['alice', 'bob'].map((party) => logOf(party, ...signature(1, party)));
  const { signatures } = await missingIn([alice!, bob!]);
  assert.deepEqual(signatures, { made: 1, confirmed: 1, undecided: [] });
  const time = new Date(0).toISOString();
  const what = `1 request that other logs mention, the first one ${requestId(1)} at ${time}`;
  // Truncate the log of a signer (bob), and then that of the receiver and initiator (alice).
  for (const length of [1, 2, 3]) {
    const cut = await missingIn([alice!, bob!.slice(0, length)]);
    assert.deepEqual([cut.missing, cut.signatures?.confirmed], [[`bob: ${what}`], 0]);
    assert.deepEqual((await missingIn([alice!.slice(0, length), bob!])).missing, [`alice: ${what}`]);
  }
  // A request that nobody has approved is missing only at its initiator.
  assert.deepEqual((await missingIn([logOf('alice'), logOf('bob', asksToSign(1))])).missing, [
    `alice: ${what}`,
  ]);
  assert.deepEqual((await missingIn([logOf('alice', asksToSign(1)), logOf('bob')])).missing, []);
  assert.deepEqual((await missingIn([logOf('charlie'), alice!])).missing, []);
  const lost = (party: string, until: string) => missingIn([alice!, logOf('bob')], new Map([[party, until]]));
  assert.deepEqual((await lost('bob', time)).missing, []);
  assert.deepEqual((await lost('alice', time)).missing, [`bob: ${what}`]);
  assert.deepEqual((await lost('bob', '1969-12-31T23:59:59.999Z')).missing, [`bob: ${what}`]);
});

test("reports a signature if a signer's log says that it did not sign", async () => {
  const rejected: AuditEvent = { event: 'decided', id: requestId(1), decision: 'rejected', by: 'user' };
  const alice = logOf('alice', ...signature(1, 'alice'));
  for (const end of [rejected, { event: 'failed', id: requestId(1), code: 'TIMEOUT', reason: '' } as const])
    assert.match(
      (await faultsOf([alice, logOf('bob', asksToSign(1), end)])).join(),
      /^0:5 tells of a signature of 0+1, which ended before bob signed, as the log of bob says$/,
    );
});

test('counts partial signatures without a signature as unknown outcomes, unless all receivers failed', async () => {
  const shared = signature(1, 'bob').slice(0, 3);
  const failed: AuditEvent = { event: 'failed', id: requestId(1), code: 'PROTOCOL', reason: '' };
  const bob = logOf('bob', ...shared, { event: 'undecided', id: requestId(1), reason: 'alice may have it' });
  const { logs, signatures } = await missingIn([bob, logOf('alice', ...shared)]);
  assert.deepEqual([logs[0]?.undecided, signatures?.undecided], [1, [requestId(1)]]);
  const { signatures: none } = await missingIn([bob, logOf('alice', ...shared, failed)]);
  assert.deepEqual(none, { made: 0, confirmed: 0, undecided: [] });
  const { signatures: known } = await missingIn([bob, logOf('alice', ...signature(1, 'alice'))]);
  assert.deepEqual(known, { made: 1, confirmed: 1, undecided: [] });
});

test('links the files of a log, and reports an omitted file as missing', async () => {
  const folder = newPath();
  mkdirSync(folder, { mode: 0o700 });
  writeLog(folder, 'alice', [opened('alice'), ...signature(1, 'alice'), ...signature(2, 'alice')], 1500);
  const files = auditFiles(folder);
  assert.ok(files.length > 2);
  const heads = files.map((file) => JSON.parse(readFileSync(file, 'utf8').split('\n').at(-2)!).hash);
  const { faults, missing, signatures } = await verifyLogs(files, { heads });
  assert.deepEqual([faults, missing, signatures?.made], [[], [], 2]);
  const without = await verifyLogs(files.toSpliced(1, 1));
  assert.deepEqual(without.faults, []);
  assert.match(without.missing[0]!.what, /^the file that ends with record \d+, before .*audit/);
  const lost = new Map([['alice', without.missing[0]!.until]]);
  assert.deepEqual((await verifyLogs(files.toSpliced(1, 1), { lost })).missing, []);
  // The newest file is valid by itself, and contains the head of the previous file.
  const newest = await verifyLogs(files.slice(-1), {
    heads: heads.slice(-2),
    lost: new Map([['alice', '9']]),
  });
  assert.deepEqual([newest.faults, newest.missing], [[], []]);
  // Passing the same file twice causes no error.
  assert.deepEqual((await verifyLogs([...files, files[0]!])).faults, []);
});

test('reports a presignature that was used for two signatures, even in different logs', async () => {
  const both = { quorum: ['alice', 'bob'], receivers: ['alice', 'bob'] };
  const withBoth = (party: string, number: number, der: string, fields = {}): string[] =>
    logOf(
      party,
      ...[{ ...asksToSign(number), ...both }, approved(number), { ...signing(number), ...both, ...fields }],
      { event: 'done', id: requestId(number), signatures: [der] },
    );
  const [one, two] = ['3006020101020101', '3006020101020102'];
  assert.deepEqual(await faultsOf([withBoth('alice', 1, one), withBoth('bob', 1, one)]), []);
  const differ = await faultsOf([withBoth('alice', 1, one), withBoth('bob', 1, two)]);
  assert.match(differ.join(), /^1:5 .*signatures 3006020101020102, and not 3006020101020101/);
  // The same presignature is used for another message, in another log.
  const { presignatures } = signing(1);
  const faults = await faultsOf([withBoth('alice', 1, one), withBoth('bob', 2, two, { presignatures })]);
  assert.match(faults[0]!, /^1:4 uses for 0+2 the presignature .*, which 0+1 has used/);
});

test('an abort signal stops the verification', async () => {
  const path = putLog(root, logOf('alice', asksToSign(1)), 'long');
  const interruption = new AbortController();
  const reason = new Error('interrupted');
  interruption.abort(reason);
  await assert.rejects(verifyLogs([path], { signal: interruption.signal }), { message: 'interrupted' });
});

test('the writer accepts exactly the sequences of events that verify, and their log reopens', async () => {
  const step = fc.tuple(
    fc.nat(3),
    fc.constantFrom('ask', 'approve', 'reject', 'sign', 'end', 'fail', 'restart'),
  );
  const eventOf = (kind: string, number: number): AuditEvent =>
    ({
      ask: asksToSign(number),
      approve: approved(number),
      reject: { event: 'decided', id: requestId(number), decision: 'rejected', by: 'rule' } as const,
      sign: signing(number),
      end: signed(number, 'alice'),
      fail: { event: 'failed', id: requestId(number), code: 'TIMEOUT', reason: 'x' } as const,
    })[kind] ?? opened('alice');
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), async (steps) => {
      const folder = newPath();
      mkdirSync(folder, { mode: 0o700 });
      const taken: AuditEvent[] = [opened('alice')];
      {
        using log = AuditLog.open(folder, 'alice');
        log.append(opened('alice'));
        for (const [number, kind] of steps) {
          const event = eventOf(kind, number);
          const before = log.head;
          const isSound = (await faultsIn(...taken.slice(1), event)).length === 0;
          try {
            log.append(event);
            assert.ok(isSound, JSON.stringify(event));
            taken.push(event);
          } catch (error) {
            assert.equal((error as { code?: string }).code, 'BUG');
            assert.ok(!isSound, JSON.stringify(event));
            assert.deepEqual(log.head, before);
          }
        }
        log.sync();
      }
      assert.deepEqual((await verifyLogs([join(folder, AUDIT_FILE)])).faults, []);
      using again = AuditLog.open(folder, 'alice');
      assert.equal(again.head.n, taken.length);
      const begun = taken
        .filter(({ event }) => event === 'signing')
        .map((event) => (event as { id: string }).id);
      assert.ok(begun.every((id) => again.begun('alice').has(id)));
    }),
    { numRuns: 25 },
  );
});

test('only a log of format 9 or later may name the batch of a payment', async () => {
  const batch = 'ab'.repeat(16);
  const outcome = { event: 'payment', payment: 'rent', key: KEY, state: 'failed' } as const;
  const faultsUnder = (format: number, event: AuditEvent) =>
    faultsOf([forgedLines('alice', [{ event: 'opened', party: 'alice', version: '0.7.0', format }, event])]);
  for (const [plain, named] of [
    [outcome, { ...outcome, batch }],
    [
      { ...asksToSign(1), payments: [{ id: 'rent' }] },
      { ...asksToSign(1), payments: [{ id: 'rent', batch }] },
    ],
  ] satisfies [AuditEvent, AuditEvent][]) {
    assert.deepEqual([await faultsUnder(8, plain), await faultsUnder(9, named)], [[], []]);
    assert.match(String(await faultsUnder(8, named)), /^0:2 names the batch of a payment[^,]*,[^,]*$/);
  }
});
