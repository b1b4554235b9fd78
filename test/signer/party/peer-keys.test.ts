/** Tests which key a lock names, and the records of locks and of changed pins. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterParty } from '#src/signer/config/cluster.js';
import { locksIn, PEER_KEYS_FILE, PeerKeys } from '#src/signer/party/peer-keys.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import { folderInMemory } from '#src/signer/storage/files/folder.js';

const [ONE, TWO, CERT] = ['11', '22', 'cc'].map((byte) => byte.repeat(32)) as [string, string, string];
const NOW = new Date(0);
type Pin = Pick<ClusterParty, 'publicKey' | 'fingerprint'>;

const partyOf = (name: string, pin: Pin = {}): ClusterParty => ({
  ...{ name, host: name, port: 1, address: `${name}:1`, certPath: '', keyPath: '' },
  ...pin,
});
const clusterOf = (pin: Pin, ...more: ClusterParty[]) => ({
  parties: [partyOf('alice'), partyOf('bob', pin), ...more],
});

/** `open` stands for a start of the daemon. Only synced records count. */
function machine() {
  const folder = folderInMemory();
  const [records, pending]: [AuditEvent[], AuditEvent[]] = [[], []];
  const log = {
    record: (event: AuditEvent): void => void pending.push(event),
    sync: (): void => void records.push(...pending.splice(0)),
  };
  return { folder, records, log, open: (): PeerKeys => new PeerKeys({ self: 'alice', folder, ...log }) };
}

test('a lock names the pinned key, or else the last one seen, or else every key', () => {
  for (const [pin, isSeen, locked] of [
    [{ publicKey: TWO }, true, TWO],
    [{}, true, ONE],
    [{ fingerprint: CERT }, true, ONE],
    [{ fingerprint: TWO }, true, undefined],
    [{}, false, undefined],
  ] as const) {
    const { open, folder, records } = machine();
    if (isSeen) open().connected(partyOf('bob'), { publicKey: ONE, fingerprint: CERT, expires: NOW });
    open().lock(clusterOf(pin), 'bob', NOW);
    assert.deepEqual(
      locksIn(folder).map(({ publicKey }) => publicKey),
      [locked],
    );
    assert.deepEqual(records, [{ event: 'key-locked', peer: 'bob', publicKey: locked }]);
  }
});

test('a lock stays when the pin changes or its party leaves, until it is lifted', () => {
  const { open, records } = machine();
  for (const publicKey of [ONE, ONE, TWO]) open().lock(clusterOf({ publicKey }), 'bob', NOW);
  const presence = (publicKey: string): boolean[] =>
    open()
      .describeLocks(clusterOf({ publicKey }))
      .map(({ isPresent }) => isPresent);
  assert.deepEqual([presence(TWO), presence(ONE)].flat(), [false, true, true, false]);
  assert.equal(open().unlock({ parties: [partyOf('alice')] }, 'bob').length, 2);
  assert.deepEqual(open().locks, []);
  assert.equal(records.filter(({ event }) => event === 'key-unlocked').length, 2);
});

test('only a peer can be locked or unlocked', () => {
  const keys = machine().open();
  assert.throws(() => keys.lock(clusterOf({}), 'alice', NOW), { code: 'USAGE', message: /its own key/ });
  assert.throws(() => keys.lock(clusterOf({}), 'bbo', NOW), { code: 'USAGE', hint: /did you mean bob/ });
  assert.throws(() => keys.unlock(clusterOf({}), 'bbo'), { code: 'USAGE' });
});

test('while the disk fails, a lock takes effect, and is not lifted', () => {
  const { folder, log, open } = machine();
  open().lock(clusterOf({ publicKey: ONE }), 'bob', NOW);
  const enforced: number[] = [];
  const keys = new PeerKeys({
    ...{ self: 'alice', ...log, folder: { ...folder, replace: () => assert.fail('full') } },
    enforce: ({ length }) => void enforced.push(length),
  });
  assert.throws(() => keys.lock(clusterOf({ publicKey: TWO }), 'bob', NOW), /full/);
  assert.throws(() => keys.unlock(clusterOf({}), 'bob'), /full/);
  assert.deepEqual(enforced, [1, 2]);
});

test('a damaged or newer file is refused, and not taken for one without locks', () => {
  for (const [text, message] of [
    ['{"version":1,"locks":[{}],"seen":[]}', /is damaged/],
    ['{"version":2}', /newer version/],
    ['{"version":1,', /peer-keys\.json/],
  ] as const) {
    const { folder, open } = machine();
    folder.replace(PEER_KEYS_FILE, Buffer.from(text));
    assert.throws(open, { message });
  }
});

test('each changed, added or removed pin is recorded once, but not those of the first start', () => {
  const { open, records } = machine();
  const carol = partyOf('carol', { fingerprint: CERT });
  for (const cluster of [
    clusterOf({ publicKey: ONE }),
    clusterOf({ publicKey: TWO }, carol),
    clusterOf({}, carol),
  ])
    for (const _ of [1, 2]) open().usePins(cluster);
  assert.deepEqual(records, [
    { event: 'pin-changed', peer: 'bob', formerPin: ONE, pin: TWO },
    { event: 'pin-changed', peer: 'carol', formerPin: undefined, pin: CERT },
    { event: 'pin-changed', peer: 'bob', formerPin: TWO, pin: undefined },
  ]);
});
