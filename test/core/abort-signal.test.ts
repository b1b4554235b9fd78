import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { anyOf } from '#src/core/abort-signal.js';
import { MpcError } from '#src/core/errors.js';

const first = new MpcError('INTERRUPTED', 'first');
const second = new MpcError('TIMEOUT', 'second');

test('a combined signal is aborted as soon as one of its sources is, with the same reason', () => {
  const sources = [new AbortController(), new AbortController()] as const;
  using either = anyOf(sources[0].signal, undefined, sources[1].signal);
  assert.equal(either.signal.aborted, false);
  sources[1].abort(first);
  sources[0].abort(second);
  assert.equal(either.signal.reason, first);
  using late = anyOf(...sources.map(({ signal }) => signal));
  assert.equal(late.signal.reason, second);
});

test('disposing a combined signal removes its listeners from the sources', () => {
  const source = new AbortController();
  const either = anyOf(source.signal);
  either[Symbol.dispose]();
  assert.equal(getEventListeners(source.signal, 'abort').length, 0);
  source.abort(first);
  assert.equal(either.signal.aborted, false);
});

test('aborting a combined signal directly does not abort its sources', () => {
  const source = new AbortController();
  using ending = anyOf(source.signal);
  ending.abort(first);
  assert.deepEqual([ending.signal.reason, source.signal.aborted], [first, false]);
});
