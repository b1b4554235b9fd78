/** A search finds exactly the requests that match its filter, the newest first. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { filterOf, type RawHistoryFilter } from '#src/signer/storage/history/filter.js';
import { monthFile } from '#src/signer/storage/history/months.js';
import { approved, asksToSign, KEY, opened, requestId } from '../../../support/storage/audit-logs.js';
import {
  asksToPay,
  decisionOf,
  factsOfPayment,
  found,
  logAt,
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
const OTHER_KEY = 'ab'.repeat(16);

test('filters and their combinations find the same requests as a full scan', async () => {
  const folder = newFolder();
  const log = logAt(folder);
  log(MAY, ...STARTED);
  const numbers = Array.from({ length: 900 }, (_, at) => at + 1);
  // There are ten requests a day. The notes contain the strings that searches look for, and are long enough
  // to give each file several blocks.
  const timeOf = (n: number): string => new Date(Date.UTC(2026, 0, 1) + n * 8_640_000).toISOString();
  const note = `"person":"ann" "state":"rejected" "${OTHER_PAYEE.toLowerCase()}" ${'ä'.repeat(400)}`;
  for (const n of numbers)
    log(
      timeOf(n),
      asksToPay(n, n % 2 === 0 ? {} : { key: OTHER_KEY, keyName: 'treasury-2' }),
      factsOfPayment(n, n % 3 === 0 ? OTHER_PAYEE : PAYEE, note),
      decisionOf(n % 5 === 0 ? 'ann' : 'anne', n),
      n % 7 === 0
        ? { event: 'failed', id: requestId(n), code: 'REJECTED', reason: 'no', state: 'rejected' }
        : { event: 'done', id: requestId(n) },
    );
  await writerIn(folder).write();
  const cases: readonly (readonly [RawHistoryFilter, (n: number) => boolean])[] = [
    [{}, () => true],
    [{ key: 'treasury' }, (n) => n % 2 === 0],
    [{ key: 'ABAB' }, (n) => n % 2 === 1],
    [{ payee: OTHER_PAYEE.toUpperCase() }, (n) => n % 3 === 0],
    [{ payee: PAYEE.toLowerCase(), person: 'ann' }, (n) => n % 3 !== 0 && n % 5 === 0],
    [{ state: 'rejected' }, (n) => n % 7 === 0],
    [{ key: KEY, payee: OTHER_PAYEE, person: 'ann', state: 'rejected' }, (n) => n % 210 === 0],
    [{ since: '2026', until: '2026' }, (n) => timeOf(n).startsWith('2026')],
    [{ since: '2026-02', until: '2026-02' }, (n) => timeOf(n).startsWith('2026-02')],
    [{ since: timeOf(305), until: '2026-02-01', state: 'done' }, (n) => n >= 305 && n < 320 && n % 7 !== 0],
    [{ id: requestId(0x100).slice(0, -1) }, (n) => n >> 4 === 0x10],
    [{ person: 'an' }, () => false],
  ];
  for (const [filter, matches] of cases) {
    const { numbers: got, warnings } = await found(folder, filter);
    assert.deepEqual([got, warnings], [numbers.filter(matches).reverse(), []], JSON.stringify(filter));
  }
});

test('a key name finds the requests under that name, and those of its latest key under other names', async () => {
  const folder = newFolder();
  const done = (n: number) => [approved(n), { event: 'done', id: requestId(n) } as const];
  logAt(folder)(
    MAY,
    ...[
      ...STARTED,
      asksToPay(1, { key: OTHER_KEY }),
      ...done(1),
      asksToPay(2, { keyName: 'spare' }),
      ...done(2),
    ],
    ...[asksToPay(3, { key: OTHER_KEY, keyName: 'retired' }), ...done(3)],
    ...[asksToPay(4, { operation: 'terms', keyName: 'spare', newName: 'treasury' }), ...done(4)],
    { event: 'requested', id: requestId(5), from: 'bob', operation: 'keygen' },
    {
      event: 'holders',
      key: 'cd'.repeat(16),
      origin: 'keygen',
      name: 'fresh',
      kinds: ['bytes'],
      epoch: 0,
      holders: ['bob'],
      policy: 'bob',
    },
    { event: 'done', id: requestId(5), key: 'cd'.repeat(16) },
  );
  assert.deepEqual((await found(folder, { key: 'treasury' })).numbers, [4, 2, 1]);
  assert.deepEqual((await found(folder, { key: 'fresh' })).numbers, [5]);
  const { numbers, warnings } = await found(folder, { key: 'tresury' });
  assert.deepEqual(numbers, []);
  assert.match(warnings.join(), /^no request in the history names a key tresury/);
});

test('a search by recipient warns if decoded fields are missing or incomplete', async () => {
  const [without, cut] = [newFolder(), newFolder()];
  logAt(without)(MAY, ...STARTED, ...payment(1), opened('alice'), asksToSign(2), ...signs(2));
  logAt(cut)(
    MAY,
    ...STARTED,
    ...payment(1),
    asksToPay(2),
    { ...factsOfPayment(2, OTHER_PAYEE), omitted: 9 },
    ...signs(2),
  );
  for (const folder of [without, cut]) {
    const { numbers, warnings } = await found(folder, { payee: PAYEE });
    assert.deepEqual(numbers, [1]);
    assert.match(warnings.join(), /^some requests were not searched by payee.*"facts": true/);
    assert.deepEqual((await found(folder)).warnings, []);
  }
});

test('skips damaged lines, and warns once', async () => {
  const folder = newFolder();
  logAt(folder)(MAY, ...STARTED, ...[1, 2, 3].flatMap((n) => payment(n)));
  await writerIn(folder).write();
  const file = monthFile(folder, '2026-05');
  const [one, two, three] = readFileSync(file, 'utf8').split('\n');
  const damaged = [two!.replace('"done"', '7'), 'null', 'x'.repeat(5 * 2 ** 20)];
  writeFileSync(file, `${[one, ...damaged, three].join('\n')}\n`);
  const { numbers, warnings } = await found(folder);
  assert.deepEqual([numbers, warnings], [[3, 1], [`${file} has damaged lines, which were passed over`]]);
});

test('time limits are inclusive, and in UTC unless a zone is given', () => {
  const now = new Date(MAY);
  for (const [text, since, until] of [
    ['2024-02', '2024-02-01T00:00:00.000Z', '2024-02-29T23:59:59.999Z'],
    ['2026-12-31', '2026-12-31T00:00:00.000Z', '2026-12-31T23:59:59.999Z'],
    ['2026-11-22 10:02', '2026-11-22T10:02:00.000Z', '2026-11-22T10:02:59.999Z'],
    ['2026-11-22T10:02:03+01:00', '2026-11-22T09:02:03.000Z', '2026-11-22T09:02:03.999Z'],
    ['2026-11-22T10:02:03.456789Z', '2026-11-22T10:02:03.456Z', '2026-11-22T10:02:03.456Z'],
    ['2d', '2026-04-29T10:00:00.000Z', '2026-04-29T10:00:00.000Z'],
  ]) {
    const filter = filterOf({ since: text, until: text }, now);
    assert.deepEqual([filter.since, filter.until], [since, until]);
  }
});

test('the error for an invalid filter names the filter', () => {
  const bad: readonly RawHistoryFilter[] = [
    ...['', 'soon', '2026-02-30', '2026-13', '22.11.2026', '2026-11-22T25:00', '7'].map((since) => ({
      since,
    })),
    ...[{ until: '2026-11-22T10:00+99:00' }, { since: '2026-12', until: '2026-11' }, { state: 'waiting' }],
    ...[{ key: '' }, { key: 'my key' }, { person: 'ann,bea' }, { id: 'abc' }, { id: 'xyzw' }],
    ...[{ payee: PAYEE.slice(0, -1) }, { payee: 'bob' }],
  ];
  for (const filter of bad)
    assert.throws(() => filterOf(filter, new Date()), {
      code: 'USAGE',
      message: new RegExp(`^the filter ${Object.keys(filter)[0]} `),
    });
});
