// Tests, one message at a time, what a recovering party accepts from its peers and what it sends them. The
// peers are simulated.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '#src/policy/key-attributes.js';
import type { DaemonContext } from '#src/signer/daemon/context.js';
import { Recovery } from '#src/signer/daemon/keys/recovery.js';
import { reportFor } from '#src/signer/daemon/keys/recovery-report.js';
import type { RecoveryReport } from '#src/signer/daemon/keys/recovery-step.js';
import { awaitedWitnesses } from '#src/signer/daemon/limits/lost-witnesses.js';
import { checkHasAttributes, recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { testKey } from '../../../support/storage/stored-keys.js';

const THREE = ['alice', 'bob', 'charlie'];
const POLICY = parsePolicy({ threshold: 2, of: THREE }, THREE);
const LOST_AT = new Date('2030-01-01');

type Held = RecoveryReport['held'];

const heldWith = (attributes: Partial<KeyAttributes>): Held => ({
  terms: { ...DEFAULT_ATTRIBUTES, ...attributes },
  shid: new Uint8Array(32),
  since: LOST_AT.toISOString(),
});

/** Creates alice's state just after she recovered one key into an empty state folder. */
function recovered() {
  const store = Keystore.inMemory('alice');
  using share = testKey('P-256', POLICY).share(1);
  const { sharing } = share;
  const { keyId } = sharing;
  recoveryStateOf(store).noteIfEmpty(LOST_AT);
  recoveryStateOf(store).setStage(printId(keyId), 'unknown');
  store.addSharing(share, 'backup');
  const posted: unknown[] = [];
  const keys = new KeyRing(store, NO_LOG, (changed) => recovery.changed(changed));
  const unchecked = new Set<string>();
  const recovery: Recovery = new Recovery({
    self: 'alice',
    store,
    keys,
    decisions: { hasUncheckedFreeze: (peer: string) => unchecked.has(peer) },
    policyApprovals: { file: {} },
    isUp: () => true,
    post: (_peer: string, _subject: string, body: unknown) => posted.push(body),
    clock: { now: () => LOST_AT },
  } as unknown as DaemonContext);
  const bothTell = (held: Held, { keyId: key, shid } = sharing, greet = true): void => {
    for (const peer of ['bob', 'charlie']) {
      if (greet) recovery.reconciled(peer);
      recovery.reportsReceived(peer, { keys: [{ key, held, sharings: [shid] }] });
    }
  };
  return { store, sharing, keyId, recovery, posted, keys, bothTell, unchecked };
}

test('skips a damaged key, but does not hide other errors', (t) => {
  const { store, bothTell } = recovered();
  let error: Error = new MpcError('FILE', 'damaged');
  t.mock.method(store, 'key', () => assert.fail(error));
  bothTell('none');
  for (error of [new MpcError('BUG', 'a bug'), Object.assign(new Error('a bug'), { code: 'FILE' })])
    assert.throws(() => bothTell('none'), /a bug/);
});

test('a key that an earlier release let sign without its manifest now lacks its attributes', () => {
  const store = Keystore.inMemory('alice');
  const file = {
    version: 3,
    keys: { a: 'single', b: 'usable' },
    trusted: [],
    folder: null,
    recoveryKeys: [],
  };
  store.writeOwn('losses', Secret.own(new TextEncoder().encode(JSON.stringify(file))));
  assert.deepEqual(recoveryStateOf(store).keys, ['a', 'b']);
  for (const key of ['a', 'b']) assert.throws(() => checkHasAttributes(store, key), { code: 'DISAGREEMENT' });
});

test('trusting a peer unblocks the daily limits only after that peer has sent its spend totals', () => {
  const { store } = recovered();
  recoveryStateOf(store).trust(['bob']);
  assert.deepEqual(awaitedWitnesses(store, []), ['bob', 'charlie']);
  recoveryStateOf(store).noteHeard('bob');
  assert.deepEqual(awaitedWitnesses(store, []), []);
});

test('answers a question about an unknown key with "no share"', () => {
  const { recovery, posted } = recovered();
  const key = new Uint8Array(16);
  recovery.asked('bob', { keys: [key] });
  assert.deepEqual(posted, [{ keys: [{ key, held: 'none' }] }]);
});

test('a report counts only after its sender has sent all decisions, and only until the key is released', () => {
  const { store, sharing, keyId, recovery, bothTell } = recovered();
  bothTell(heldWith({ name: 'treasury' }), sharing, false);
  recovery.reconciled('bob');
  assert.equal(store.key(keyId)!.terms.name, null);
  recovery.reconciled('charlie');
  bothTell(heldWith({ name: 'other', number: 9 }));
  assert.deepEqual([store.key(keyId)!.terms.name, recoveryStateOf(store).keys], ['treasury', []]);
});

test('a key stays blocked while a peer reports a freeze that cannot be verified', () => {
  const { store, keyId, bothTell, unchecked } = recovered();
  unchecked.add('bob');
  bothTell(heldWith({ name: 'treasury' }));
  assert.deepEqual(recoveryStateOf(store).keys, [printId(keyId)]);
});

test('a key waits for a name that another key has, and two keys can swap their names from old manifests', () => {
  const { store, keyId, keys, recovery, bothTell } = recovered();
  using other = testKey('P-256', POLICY).share(0);
  store.addSharing(other, 'backup');
  keys.recoverAttributes(keyId, { ...DEFAULT_ATTRIBUTES, name: 'one' });
  keys.recoverAttributes(other.sharing.keyId, { ...DEFAULT_ATTRIBUTES, name: 'two' });
  bothTell(heldWith({ name: 'two', number: 2 }));
  assert.match(recovery.problems().join(), /\(one\): another key has the name two/);
  bothTell(heldWith({ name: 'one', number: 2 }), other.sharing);
  assert.deepEqual(
    [keyId, other.sharing.keyId].map((id) => store.key(id)!.terms.name),
    ['two', 'one'],
  );
  assert.deepEqual(recoveryStateOf(store).keys, []);
});

test('a key without a name does not wait for another key without one', () => {
  const { store, keyId, bothTell } = recovered();
  using other = testKey('P-256', POLICY).share(0);
  store.addSharing(other, 'keygen');
  bothTell(heldWith({ number: 2 }));
  assert.deepEqual([store.key(keyId)!.terms.number, recoveryStateOf(store).keys], [2, []]);
});

test('reveals nothing about a key to a peer that does not hold it', () => {
  const { recovery, keyId, posted } = recovered();
  recovery.linkUp('dave');
  recovery.asked('dave', { keys: [keyId] });
  assert.deepEqual(posted, [{ keys: [{ key: keyId, held: 'removed', sharings: [] }] }]);
});

test('the share of an unfinished operation is offered only to a trusted peer, and only during a recovery', () => {
  const store = Keystore.inMemory('alice');
  using share = testKey('P-256', POLICY).share(0);
  const { keyId } = share.sharing;
  store.addSharing(share, 'keygen');
  const offered = () =>
    ['bob', 'charlie'].map((peer) => reportFor(peer, store, store.key(keyId)).sharings!.length);
  recoveryStateOf(store).trust(['bob']);
  assert.deepEqual(offered(), [0, 0]);
  recoveryStateOf(store).setStage(printId(keyId), 'unverified');
  assert.deepEqual(offered(), [1, 0]);
  assert.equal(reportFor('bob', store, store.key(keyId)).unverified, true);
});

test("a change of the key's state does not make the other attributes from an old manifest look current", () => {
  const { store, keyId, keys } = recovered();
  keys.recoverAttributes(keyId, { ...DEFAULT_ATTRIBUTES, number: 1 });
  keys.changeState(keyId, { state: 'disabled', number: 5 });
  assert.deepEqual(store.key(keyId)!.terms, { ...DEFAULT_ATTRIBUTES, state: 'disabled', number: 1 });
});
