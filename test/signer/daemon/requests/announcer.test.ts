// Tests which requests fit into the quota at a peer.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Announcer } from '#src/signer/daemon/requests/announcer.js';
import type { OwnRequest } from '#src/signer/daemon/requests/own-request.js';
import { TestClock } from '../../../support/daemons/clock.js';

function setUp(client?: string) {
  const announcer = new Announcer({
    clock: new TestClock(),
    signal: new AbortController().signal,
    decisions: { sendApprovals: () => {} },
    isUp: () => true,
    post: () => {},
  } as never);
  let made = 0;
  const announce = (isToAll: boolean, name = 'sign', bytes = 2000): OwnRequest => {
    const request = { id: String(++made), bytes, facts: { client }, operation: { name } };
    const notified = new Set();
    const own = {
      sentTo: (peer: string) => notified.add(peer),
      approvalsWantedBy: [],
      request,
      quorumTracker: { isToAll, asked: new Map([['bob', request]]) },
      notified,
    };
    announcer.announce(own as never, 'bob');
    return own as never;
  };
  return { announcer, announce };
}

for (const client of [undefined, 'shop'])
  test(`requests of ${client ?? 'the operator'} that wait for approvers leave capacity for requests that need none`, () => {
    const { announcer, announce } = setUp(client);
    const waiting = Array.from({ length: 10_000 }, () => announce(true));
    const kept = waiting.find(({ notified }) => notified.size === 0);
    assert.ok(kept !== undefined && waiting.indexOf(kept) > 4000);
    assert.ok(announce(false).notified.has('bob'));
    for (const { request } of waiting.slice(0, 3)) announcer.ended('bob', request.id);
    assert.ok(kept.notified.has('bob'));
  });

test('large policy changes leave capacity for payments that wait for approvers', () => {
  const { announce } = setUp();
  const proposals = Array.from({ length: 20 }, () => announce(true, 'approvals', 1_000_000));
  assert.deepEqual([proposals[0]!.notified.size, proposals.at(-1)!.notified.size], [1, 0]);
  assert.ok(announce(true, 'sign', 1_000_000).notified.has('bob'));
});
