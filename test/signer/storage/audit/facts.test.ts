/**
 * Tests that decoded fields are recorded exactly and within the size limit, and that many open requests do
 * not cause constant rotation of the log.
 */
import assert from 'node:assert/strict';
import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { asciiJson } from '#src/core/untrusted.js';
import {
  boundedFacts,
  MAX_FACT_BYTES,
  type MessageFacts,
  packCalls,
  unpackCalls,
} from '#src/signer/storage/audit/facts.js';
import { AUDIT_FILE, AuditLog, auditFiles } from '#src/signer/storage/audit/log.js';
import { type AuditEventOf, readRecord } from '#src/signer/storage/audit/record.js';
import { hashOfContent } from '#src/signer/storage/audit/request-id.js';
import { asksToSign, opened, requestId, writeLog } from '../../../support/storage/audit-logs.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

function newFolder(name: string): string {
  mkdirSync(join(folder, name), { mode: 0o700 });
  return join(folder, name);
}

const countOf = (all: readonly MessageFacts[]): number =>
  all.flatMap((facts) => Object.values(facts).flat()).length;

test('records the amount and the first of many recipients, with a count and a hash for the rest', () => {
  const to = Array.from({ length: 1000 }, (_, n) => `bc1q${String(n).padStart(38, '0')}`);
  const all = [{ to, asset: 'BTC', amount: '21' }];
  const { facts, omitted, factsHash } = boundedFacts(all);
  assert.deepEqual(facts, [{ asset: 'BTC', amount: '21', to: to.slice(0, 90) }]);
  assert.deepEqual([omitted, factsHash], [910, hashOfContent(JSON.stringify(all))]);
});

test('decoded fields take at most 4 KiB, and omitted values are counted', async () => {
  const text = fc.string({ unit: 'binary', maxLength: 40, size: 'max' });
  const message = fc.record({ subject: text, days: fc.nat(), names: fc.array(text, { minLength: 1 }) });
  await fc.assert(
    fc.property(fc.array(message, { maxLength: 12 }), (all) => {
      const { facts, omitted = 0 } = boundedFacts(all);
      assert.ok(asciiJson(facts).length <= MAX_FACT_BYTES);
      assert.deepEqual([facts.length, countOf(facts) + omitted], [all.length, countOf(all)]);
      assert.equal(omitted === 0, asciiJson(all).length <= MAX_FACT_BYTES);
    }),
  );
});

test('a note and decoded fields are stored as printable ASCII, and read back exactly', () => {
  const odd = 'a\u202e\u0430\n\u001b[2J\u009b"\\u0041\u{1f600}';
  const read: AuditEventOf<'facts'> = {
    event: 'facts',
    id: requestId(1),
    note: odd,
    facts: [{ names: [odd], ca: true }],
  };
  const line = writeLog(newFolder('odd'), 'alice', [opened('alice'), asksToSign(1), read]).at(-1)!;
  assert.match(line, /^[ -~]+$/);
  const record = readRecord(Buffer.from(line));
  assert.deepEqual(record, { ...(record as object), ...read });
});

test('a file that carries over more than the size limit is not rotated again at once', () => {
  const OPEN = 18;
  const path = newFolder('many');
  const read = (n: number): AuditEventOf<'facts'> => ({
    event: 'facts',
    id: requestId(n),
    facts: [{ subject: 'x'.repeat(1_000_000) }],
  });
  const waiting = Array.from({ length: OPEN }, (_, n) => [asksToSign(n), read(n)]).flat();
  writeLog(path, 'alice', [opened('alice'), ...waiting], Number.POSITIVE_INFINITY);
  writeLog(path, 'alice', [opened('alice')]);
  const { size } = statSync(join(path, AUDIT_FILE));
  assert.ok(size > 16 * 1024 * 1024);
  using log = AuditLog.open(path, 'alice', 1);
  assert.deepEqual(
    [log.unfinished().size, log.unfinished().get(requestId(7))?.read?.facts],
    [OPEN, read(7).facts],
  );
  assert.ok(log.newest.length <= 2);
  for (let n = 0; n < 3; n++) log.append(read(n));
  assert.equal(auditFiles(path).length, 2);
});

const payments = (count: number): MessageFacts[] =>
  Array.from({ length: count }, (_, n) => {
    const to = [`0x${String(n).padStart(40, '0')}`];
    return { chain: 1, asset: 'USDC', to, amount: String(n), arguments: { to }, grave: ['delegatecalls'] };
  });

test('records the recipients and amounts of all inner calls before any call argument', () => {
  const calls = payments(50);
  const all = [{ type: 'SafeTx', arguments: { data: ['0x'.padEnd(3000, '0')] } }];
  const { facts, readings: decodings, onlyArguments } = boundedFacts(all, [packCalls(calls)]);
  assert.deepEqual([facts, onlyArguments], [[{ type: 'SafeTx' }], true]);
  assert.deepEqual(
    unpackCalls(decodings![0])!.map(({ facts: { chain, to, amount }, grave: riskFlags }) => [
      chain,
      to,
      amount,
      riskFlags,
    ]),
    calls.map(({ chain, to, amount, grave: riskFlags }) => [chain, to, amount, riskFlags]),
  );
});

test('facts and readings take at most 4 KiB together, and onlyArguments says what was omitted', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 80 }), { minLength: 1, maxLength: 3 }), (counts) => {
      const read = counts.map((count) => ({
        grave: ['calls'],
        paths: ['7/1'],
        ...packCalls(payments(count)),
      }));
      const {
        facts,
        readings: decodings = [],
        omitted,
        onlyArguments,
      } = boundedFacts(
        counts.map(() => ({ chain: 1 })),
        read,
      );
      assert.ok(asciiJson(facts).length + asciiJson(decodings).length <= MAX_FACT_BYTES);
      const hasAll = decodings.every(
        (each, at) =>
          each.paths &&
          unpackCalls(each)?.filter((call) => call.facts.to && call.facts.amount).length === counts[at],
      );
      assert.equal(omitted === undefined || onlyArguments === true, hasAll);
      assert.ok(decodings.every(({ grave: riskFlags }) => riskFlags?.length === 1));
    }),
  );
});

test('preserves call arguments with any name', () => {
  const names = ['constructor', 'toString', '0', 'a.b'];
  const facts = [{ arguments: Object.fromEntries(names.map((name) => [name, ['1']])) }];
  const read: AuditEventOf<'facts'> = { event: 'facts', id: requestId(1), facts };
  const line = writeLog(newFolder('names'), 'alice', [opened('alice'), asksToSign(1), read]).at(-1)!;
  assert.deepEqual((readRecord(Buffer.from(line)) as AuditEventOf<'facts'>).facts, facts);
});

test('records amounts first, then all change paths, and only then recipients and input paths', () => {
  const many = (prefix: string): string[] => Array.from({ length: 900 }, (_, at) => `${prefix}${at}`);
  const paid = { to: many('bc1q'), amount: '1' };
  const change = ['7/1/999999'];
  const few = boundedFacts([paid, paid], [{}, { paths: many('7/0/'), change }]);
  assert.deepEqual(few.readings, [{}, { change }]);
  const { facts, readings: decodings } = boundedFacts([paid], [{ change: many('7/1/') }]);
  assert.deepEqual([facts, decodings![0]!.change![0]], [[{ amount: '1' }], '7/1/0']);
});
