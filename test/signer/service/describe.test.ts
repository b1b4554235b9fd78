// Tests the descriptions of a daemon's status and of its open requests.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { printId } from '#src/mpc/protocol/key-share.js';
import { COMMANDS } from '#src/signer/api/schemas.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import type { PeerConnectionState } from '#src/signer/network/tls-transport.js';
import {
  describeKey,
  describeList,
  describeStatus,
  MAX_SUMMARY,
  SUMMARY_BUDGET,
} from '#src/signer/service/describe/describe.js';
import { type ListedRequest, listRequests } from '#src/signer/service/open-requests.js';
import {
  ask,
  DaemonsWithKey,
  failure,
  hasRequests,
  refreshContent,
  signContent,
  undecided,
} from '../../support/daemons/daemons.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const expires = new Date(1e12);
const FACTS: Readonly<Record<string, PeerConnectionState>> = {
  bob: {
    up: true,
    roundTripMillis: 5,
    connectedSince: new Date(0),
    certificate: { expires, fingerprint: 'ab'.repeat(32), publicKey: 'cd'.repeat(32) },
    problem: undefined,
  },
  charlie: {
    up: false,
    roundTripMillis: undefined,
    connectedSince: undefined,
    certificate: undefined,
    problem: 'no connection yet',
  },
};

test('the status reports peer connections, operations, requests, keys, presignatures and the audit log', async () => {
  const { daemons, sharing } = await shared.make();
  const { context, daemon, audit, keystore } = await daemons.start('alice', { approval: undecided });
  await daemons.start('bob', { approval: undecided });
  await until(() => daemon.exchange.greetingOf('bob')?.version, 'bob has told his version');
  context.pool.want({ keyId: sharing.keyId, quorum: ['alice', 'bob'] });
  const caller = new AbortController();
  const own = failure(daemon.ask(refreshContent(sharing), { emit: () => {}, signal: caller.signal }));
  const content = signContent(sharing, { quorum: ['alice', 'charlie'], receivers: ['charlie'] });
  void daemon.receive('charlie', 'request', encodeControl('request', { content }));
  await hasRequests(daemons.at('alice'), 1);
  await until(() => daemon.initiator.list().length === 1, 'the own request is open');
  using _running = context.running.enter({ id: 'x', operation: 'sign' });
  const never = new AbortController().signal;
  await context.locks.of(printId(sharing.keyId)).reserve('another', 'charlie', never);
  const parties = PARTIES.map((name) => ({ name, address: `${name}:1` }));
  const status = describeStatus({
    context: {
      ...context,
      settings: { ...context.settings, presignatures: 2 },
      cluster: { parties } as never,
    },
    daemon,
    party: { certificateExpires: expires, peerFacts: (peer) => FACTS[peer]! },
    version: '1.2.3',
    since: new Date(0),
    approval: 'auto',
  });
  const [operation] = status.operations;
  const { n, hash } = audit.head;
  const key = printId(sharing.keyId);
  assert.deepEqual(COMMANDS.status.result.parse(JSON.parse(JSON.stringify(status))), {
    event: 'status',
    party: 'alice',
    running: true,
    version: '1.2.3',
    since: new Date(0).toISOString(),
    address: 'alice:1',
    certificateExpires: expires.toISOString(),
    approval: 'auto',
    approvalPolicy: { otherAt: [], consolesElsewhere: [] },
    links: [
      {
        peer: 'bob',
        up: true,
        version: '0.0.0',
        roundTripMillis: 5,
        certificateExpires: expires.toISOString(),
      },
      { peer: 'charlie', up: false, problem: 'no connection yet' },
    ],
    operations: [
      { id: 'x', operation: 'sign', since: operation!.since, stage: 'beginning', done: 0, total: 1 },
    ],
    reservations: [{ key, request: 'another', from: 'charlie', since: status.reservations[0]!.since }],
    requests: 2,
    waitingHere: 1,
    keys: JSON.parse(
      JSON.stringify(
        keystore
          .keys()
          .map((each) => ({ ...describeKey(each), sharesSince: new Date(status.keys[0]!.sharesSince!) })),
      ),
    ),
    backups: {
      hints: [
        'no backup is wanted at alice, bob, so new shares get none: to change that, run `ecdsa-mpc backup setup PUBLIC-KEY` there',
        'no report on backups has come from charlie: run `ecdsa-mpc status` there',
      ],
      keys: 1,
      complete: 0,
      missing: [{ key, parties: PARTIES }],
      parties: PARTIES.map((party) => ({ party, state: party === 'charlie' ? 'unknown' : 'declined' })),
      needRefresh: 0,
    },
    presignatures: [{ key, quorum: ['alice', 'bob'], ready: 0, wanted: 2 }],
    audit: { n, hash },
  });
  caller.abort(new Error('enough'));
  await own;
});

test('a request that waits for its key names the request that has reserved the key', async () => {
  const { daemons, sharing } = await shared.make();
  const { context, daemon } = await daemons.start('alice');
  await daemons.start('bob');
  const never = new AbortController().signal;
  const lock = context.locks.of(printId(sharing.keyId));
  await lock.reserve('another', 'charlie', never);
  const asked = ask(daemons, 'alice', sharing);
  const first = () => describeList(listRequests(daemon, 'alice'))[0];
  await until(() => first()?.state === 'approved', 'the approval');
  assert.equal(first()!.keyTakenBy, 'another');
  lock.release('another');
  await asked;
});

test("keeps long summaries complete until the list's size budget is used up, and marks truncated ones", () => {
  const listed = (summary: string) =>
    ({
      request: { operation: { name: 'sign' }, facts: {} },
      valid: { messages: [{ summary }] },
      since: expires,
      waitingFor: [],
    }) as unknown as ListedRequest;
  const shown = (...summaries: readonly string[]) =>
    describeList(summaries.map(listed)).map(({ contents, cut }) => [contents[0], cut]);
  const long = 'a'.repeat(MAX_SUMMARY);
  assert.deepEqual(shown(long, `${long}a`), [
    [long, undefined],
    [`${long.slice(3)}...`, true],
  ]);
  const fitting = Array<string>(Math.floor(SUMMARY_BUDGET / MAX_SUMMARY)).fill(long);
  assert.deepEqual(shown(...fitting, long, 'short').slice(-3), [
    [long, undefined],
    [`${long.slice(0, 297)}...`, true],
    ['short', undefined],
  ]);
});
