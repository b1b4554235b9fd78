// Tests how open requests are divided among the pages of the console's list.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGE_SIZE, pageOf } from '#src/apps/endpoints/console/paging.js';
import type { ListedRequest } from '#src/signer/service/open-requests.js';

interface RequestStub {
  readonly from?: string;
  readonly client?: string;
  readonly name?: string;
  readonly note?: string;
  readonly state?: string;
}

let made = 0;

/** A stub request with only the fields that paging needs. */
const listed = ({ from = 'alice', name = 'sign', state = 'waiting', ...facts }: RequestStub): ListedRequest =>
  ({ state, request: { id: `id${++made}.`, from, operation: { name }, facts } }) as ListedRequest;

const many = (count: number, asked: (i: number) => RequestStub): ListedRequest[] =>
  Array.from({ length: count }, (_, i) => listed(asked(i)));

test('a flood of requests from one client, operator or party does not hide the requests of another', () => {
  const floods = [
    ...many(500, () => ({ client: 'noisy' })),
    ...many(500, () => ({})),
    ...many(500, (i) => ({ from: 'bob', client: `invented${i}` })),
    ...many(500, () => ({ client: 'shop', state: 'approved' })),
  ];
  const few = [{ client: 'shop' }, { name: 'approvals' }, { from: 'charlie' }].map(listed);
  const { shown } = pageOf([...floods, ...few], { page: 1, find: '' });
  assert.equal(shown.length, PAGE_SIZE);
  assert.deepEqual(shown.slice(-3), few);
});

test('each request appears on exactly one page', () => {
  const all = many(205, (i) => ({
    from: i % 7 === 0 ? 'bob' : 'alice',
    client: `client${i % 50 === 0 ? i : i % 2}`,
    state: i % 9 === 0 ? 'running' : 'waiting',
  }));
  const pages = Array.from({ length: 11 }, (_, i) => pageOf(all, { page: i + 1, find: '' }));
  const shown = pages.flatMap((page) => page.shown);
  assert.deepEqual([shown.length, new Set(shown).size], [205, 205]);
  assert.deepEqual(pageOf(all, { page: 99, find: '' }), pages.at(-1));
  assert.deepEqual(pageOf([], { page: 2, find: '' }), { shown: [], page: 1, pages: 1 });
});

test('a request is found by its id or its note', () => {
  const all = many(100, (i) => ({ note: `Invoice ${i}.` }));
  for (const find of [all[77]!.request.id, 'INVOICE 77.'])
    assert.deepEqual(pageOf(all, { page: 1, find }).shown, [all[77]]);
});

test('requests that wait for the signed-in approver get onto the first page before all others', () => {
  const all = many(100, () => ({}));
  const { shown } = pageOf(all, { page: 1, find: '' }, (each) => each === all[99]);
  assert.deepEqual(shown, [...all.slice(0, PAGE_SIZE - 1), all[99]]);
});
