// Checks of a session that only a certain order of frames reaches. Each test hands alice the frames one by
// one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encode } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { abortReceived, notHeardFrom } from '#src/mpc/protocol/session/blame.js';
import {
  type AbortFrame,
  decodeFrame,
  encodeFrame,
  type HelloFrame,
  PROTOCOL_VERSION,
  type SentFrame,
} from '#src/mpc/protocol/session/frames.js';
import type { NetworkHandler } from '#src/mpc/protocol/session/network.js';
import { confirmRound } from '#src/mpc/protocol/session/run.js';
import { SessionRouter } from '#src/mpc/protocol/session/session-router.js';

const parties = ['alice', 'bob', 'charlie'];
const operation = 'test';
const hello: HelloFrame = {
  kind: 'hello',
  operation,
  version: PROTOCOL_VERSION,
  descriptor: {},
  sharings: [],
  nonce: new Uint8Array(32),
};
const abort = (code: string, culprits: string[] = []): AbortFrame => ({
  kind: 'abort',
  operation,
  code,
  culprits,
  reason: 'no',
});

function alice() {
  let handler: NetworkHandler;
  const notices: string[] = [];
  const sent: string[] = [];
  const subscribe = (given: NetworkHandler) => {
    handler = given;
    return () => {};
  };
  const router = new SessionRouter(
    {
      self: 'alice',
      parties,
      send: async (_to, bytes) => void sent.push(decodeFrame(bytes).kind),
      subscribe,
    },
    { notice: (_from, what) => notices.push(what) },
  );
  const channel = router.open({ parties, hello, rounds: [] });
  return {
    router,
    channel,
    sent,
    notices,
    receive: (from: string, ...frames: (SentFrame | Uint8Array)[]): void => {
      for (const frame of frames)
        handler.message(from, frame instanceof Uint8Array ? frame : encodeFrame(frame));
    },
    failure: (): string =>
      channel.signal.aborted ? `${channel.signal.reason.code}: ${channel.signal.reason.message}` : 'none',
  };
}

test('a wrong hello echo that arrives before the last hello ends the session', () => {
  const { receive, failure } = alice();
  receive('bob', hello, { kind: 'hello echo', operation, digest: new Uint8Array(32) });
  assert.equal(failure(), 'none');
  receive('charlie', hello);
  assert.match(failure(), /^EQUIVOCATION.*the hellos/);
});

test('an abort that is not about a disagreement waits for no further hello', () => {
  const { receive, failure } = alice();
  receive('bob', hello, abort('PROTOCOL'));
  assert.match(failure(), /bob aborted/);
});

for (const how of ['aborts', 'is lost'])
  test(`an abort for a disagreement waits for a hello only until that peer ${how}`, () => {
    const { receive, failure, channel } = alice();
    receive('bob', hello, abort('DISAGREEMENT'));
    assert.equal(failure(), 'none');
    if (how === 'aborts') receive('charlie', abort('PROTOCOL'));
    else channel.lost('charlie', new MpcError('PEER_LEFT', 'gone'));
    assert.match(failure(), /bob aborted/);
  });

test('a disagreement is reported even if the peer that has seen it first has left', () => {
  const { receive, failure, channel } = alice();
  receive('bob', hello, abort('DISAGREEMENT'));
  channel.lost('bob', new MpcError('PEER_LEFT', 'gone'));
  receive('charlie', { ...hello, descriptor: { message: 'another' } });
  assert.match(failure(), /^DISAGREEMENT: charlie and this party disagree/);
});

test('dropped early frames are logged, unless their sender has aborted the operation', () => {
  for (const [frame, logged] of [
    [hello, 1],
    [abort('TIMEOUT'), 0],
  ] as const) {
    const { receive, notices } = alice();
    for (let at = 0; at < 65; at++) receive('bob', { ...frame, operation: `early ${at}` });
    assert.equal(notices.length, logged);
  }
});

test('a peer that leaves and names itself does not count as silent', () => {
  const both = ['bob', 'charlie'];
  assert.deepEqual(abortReceived('bob', abort('TIMEOUT', both), parties, both).culprits, ['charlie']);
});

test('a time-out repeats only names of participants from the note of a peer', () => {
  const note = { kind: 'waiting' as const, operation, place: 'here', peers: ['charlie', 'zoe'] };
  const { message, hint } = notHeardFrom(
    new MpcError('TIMEOUT', 'late'),
    new Map([['bob', 'here']]),
    'here',
    new Map([['bob', note]]),
    parties,
  );
  assert.match(`${message} ${hint}`, /waits for charlie \(here\)/);
});

test('a failed session keeps its first error, and neither sends nor enters a round', () => {
  const { channel } = alice();
  const first = channel.fail(new MpcError('TIMEOUT', 'first'));
  assert.equal(channel.fail(new MpcError('BUG', 'second')), first);
  assert.throws(() => channel.send(['bob'], hello), first);
  assert.throws(() => channel.enter(confirmRound('test', 'confirm')), first);
});

test('after all hellos, a disagreement ends the session, and the loss of a peer that owes nothing does not', () => {
  const { receive, failure, channel } = alice();
  for (const peer of ['bob', 'charlie']) receive(peer, hello);
  channel.lost('bob', new MpcError('PEER_LEFT', 'gone'));
  assert.equal(failure(), 'none');
  const other = alice();
  other.receive('charlie', hello);
  other.receive('bob', hello, abort('DISAGREEMENT'));
  assert.match(other.failure(), /bob aborted/);
});

test('a session has at least two participants, and none twice', () => {
  for (const parties of [['alice'], ['alice', 'bob', 'bob']])
    assert.throws(
      () => alice().router.open({ parties, hello: { ...hello, operation: 'other' }, rounds: [] }),
      /participants/,
    );
});

test('a late hello is answered, whatever its protocol version', () => {
  for (const version of [PROTOCOL_VERSION, PROTOCOL_VERSION + 1]) {
    const { router, channel, receive, sent } = alice();
    router.end(channel);
    const bytes = Buffer.from(encodeFrame(hello));
    bytes.set(encode(version), bytes.indexOf('version') + 'version'.length);
    receive('bob', new Uint8Array(bytes));
    assert.deepEqual(sent, ['hello', 'abort']);
  }
});
