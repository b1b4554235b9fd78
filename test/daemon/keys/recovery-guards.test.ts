// Tests, one message at a time, what a recovering party accepts from its peers and what it sends them. The
// peers are simulated.
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import type { Clock } from '#src/core/clock.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import type { CurveName } from '#src/crypto/curve/names.js';
import type { DaemonContext } from '#src/daemon/context.js';
import { lostSpendTotalsOf, SPEND_TOTALS_MILLIS } from '#src/daemon/keys/lost-spend-totals.js';
import { Recovery } from '#src/daemon/keys/recovery.js';
import { reportFor } from '#src/daemon/keys/recovery-report.js';
import type { RecoveryReport } from '#src/daemon/keys/recovery-step.js';
import { RecoveryState, recoveryStateOf } from '#src/party/backups/losses.js';
import { checkNoSolanaPayment } from '#src/party/backups/recovered-attributes.js';
import { NO_LOG } from '#src/party/key-log.js';
import { KeyRing } from '#src/party/key-ring.js';
import { printId } from '#src/protocol/key-share.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '#src/storage/keystore/attributes.js';
import { Keystore } from '#src/storage/keystore/keystore.js';
import { testKey } from '../../support/storage/stored-keys.js';

const THREE = ['alice', 'bob', 'charlie'];
const POLICY = parsePolicy({ threshold: 2, of: THREE }, THREE);
const LOST_AT = new Date('2030-01-01');

type Held = RecoveryReport['held'];

const heldWith = (attributes: Partial<KeyAttributes>): Held => ({
  terms: { ...DEFAULT_ATTRIBUTES, ...attributes },
  shid: new Uint8Array(32),
  since: LOST_AT.toISOString(),
});

/** Creates alice's state at `millis` milliseconds after she recovered one key into an empty state folder. */
function recovered(curve: CurveName = 'P-256', millis = 0, bounds?: Clock['bounds']) {
  const store = Keystore.inMemory('alice');
  using share = testKey(curve, POLICY).share(1);
  const { sharing } = share;
  const { keyId } = sharing;
  recoveryStateOf(store).noteIfEmpty(LOST_AT);
  recoveryStateOf(store).setStage(printId(keyId), 'unknown');
  store.addSharing(share, 'backup');
  const posted: unknown[] = [];
  const keys = new KeyRing(store, NO_LOG, (changed) => recovery.changed(changed));
  const spending = { inherit: mock.fn(), recent: () => ['a total'] };
  const unchecked = new Set<string>();
  const recovery: Recovery = new Recovery({
    self: 'alice',
    store,
    keys,
    policyApprovals: { spending },
    statements: { hasUncheckedFreeze: (peer: string) => unchecked.has(peer) },
    isUp: () => true,
    post: (_peer: string, _subject: string, body: unknown) => posted.push(body),
    clock: { now: () => new Date(LOST_AT.getTime() + millis), bounds },
  } as unknown as DaemonContext);
  const bothTell = (held: Held, { keyId: key, shid } = sharing, greet = true): void => {
    for (const peer of ['bob', 'charlie']) {
      if (greet) recovery.reconciled(peer);
      recovery.reportsReceived(peer, { keys: [{ key, held, sharings: [shid] }] });
    }
  };
  return { store, sharing, keyId, recovery, posted, keys, spending, bothTell, unchecked };
}

test('skips a damaged key, but does not hide other errors', (t) => {
  const { store, bothTell } = recovered();
  let error: Error = new MpcError('FILE', 'damaged');
  t.mock.method(store, 'key', () => assert.fail(error));
  bothTell('none');
  for (error of [new MpcError('BUG', 'a bug'), Object.assign(new Error('a bug'), { code: 'FILE' })])
    assert.throws(() => bothTell('none'), /a bug/);
});

test('sends spend totals only to a peer that shares a key', () => {
  const { recovery, posted } = recovered();
  recovery.asked('bob', { keys: [], folder: true });
  assert.deepEqual(posted, [{ sums: ['a total'] }]);
  recovery.asked('dave', { keys: [], folder: true });
  assert.deepEqual(posted[1], { sums: [] }, 'a new party has spent nothing');
});

test("accepts a peer's spend totals once, only on request, and for at most a day", () => {
  const { store, recovery } = recovered();
  const entry = { rule: 'pay', amount: '1', until: LOST_AT.getTime() };
  const tell = (...spendTotals: (typeof entry)[]): void =>
    recovery.spendTotalsReceived('bob', { sums: spendTotals });
  tell();
  recovery.linkUp('bob');
  tell(entry, { ...entry, until: entry.until + SPEND_TOTALS_MILLIS + 1 });
  tell();
  assert.deepEqual(recoveryStateOf(store).folder?.sums, {
    bob: [entry, { ...entry, until: entry.until + 600_000 }],
  });
});

test('spend totals are inherited only for a day after a loss', () => {
  const inherited = (millis: number): number => recovered('P-256', millis).spending.inherit.mock.callCount();
  assert.deepEqual([SPEND_TOTALS_MILLIS - 1, SPEND_TOTALS_MILLIS].map(inherited), [1, 0]);
  assert.deepEqual(lostSpendTotalsOf(Keystore.inMemory('alice'), []), { entries: [], awaited: [] });
});

test('a clock that was ahead neither drops the inherited spend totals nor blocks the limits for weeks', () => {
  const inDoubt = () => ({ agreed: 0, earliest: 0, latest: 0, settled: 0 });
  const early = recovered('P-256', 2 * SPEND_TOTALS_MILLIS, inDoubt);
  early.recovery.followClock();
  assert.equal(early.spending.inherit.mock.callCount(), 1);
  const { recovery, spending } = recovered('P-256', -30 * SPEND_TOTALS_MILLIS);
  recovery.followClock();
  assert.equal(
    spending.inherit.mock.calls.at(-1)!.arguments[1],
    LOST_AT.getTime() - 29 * SPEND_TOTALS_MILLIS,
  );
});

test('treats only a `bytes` message that contains the Ed25519 public key as a possible payment', () => {
  const check = (curve: CurveName, kind: string): void => {
    const { store, sharing } = recovered(curve);
    checkNoSolanaPayment(store, sharing, [{ kind, path: [], message: sharing.publicKey.toUncompressed() }]);
  };
  assert.throws(() => check('Ed25519', 'bytes'), /could be a payment/);
  check('Ed25519', 'ssh');
  check('P-256', 'bytes');
});

test('does not ask again a peer that has sent its spend totals', () => {
  const { store, recovery, posted } = recovered();
  recoveryStateOf(store).recordPeerSpendTotals('dave', []);
  recovery.linkUp('dave');
  assert.deepEqual(posted, []);
});

test('trusting a peer unblocks the daily limits only after that peer has sent its spend totals', () => {
  const { store } = recovered();
  recoveryStateOf(store).trust(['bob']);
  assert.deepEqual(lostSpendTotalsOf(store, store.keys()).awaited, ['bob', 'charlie']);
  recoveryStateOf(store).recordPeerSpendTotals('bob', []);
  assert.deepEqual(lostSpendTotalsOf(store, store.keys()).awaited, []);
});

test('answers a question about an unknown key with "no share"', () => {
  const { recovery, posted } = recovered();
  const key = new Uint8Array(16);
  recovery.asked('bob', { keys: [key], folder: false });
  assert.deepEqual(posted, [{ keys: [{ key, held: 'none' }] }]);
});

test('a report counts only after its sender has sent all statements, and only until the key is released', () => {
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

test('reveals nothing about a key to a peer that does not hold it', () => {
  const { recovery, keyId, posted } = recovered();
  recovery.linkUp('dave');
  recovery.asked('dave', { keys: [keyId], folder: false });
  assert.deepEqual(posted, [
    { keys: [], folder: true },
    { keys: [{ key: keyId, held: 'removed', sharings: [] }] },
  ]);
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

test('reads `losses` files of versions 1 and 2, refuses later versions, and never writes an unreadable file', () => {
  const store = Keystore.inMemory('alice');
  const open = (file: object): RecoveryState => {
    store.writeOwn('losses', Secret.own(new TextEncoder().encode(JSON.stringify(file))));
    return new RecoveryState(store);
  };
  assert.throws(() => open({ version: 4 }), /of a newer version/);
  const spendTotals = { bob: [{ rule: 'pay', amount: '1', until: 5 }] };
  const attributes = { a: 'held', b: 'usable', c: 'erased' };
  const losses = open({
    version: 1,
    terms: attributes,
    trusted: ['bob'],
    folder: { at: 7, isHeld: true, sums: spendTotals },
  });
  assert.deepEqual(
    losses.keys.map((key) => losses.stageOf(key)),
    ['unknown', 'usable', 'unknown'],
  );
  assert.throws(() =>
    losses.recordPeerSpendTotals('charlie', [{ rule: 'pay', amount: '1', until: Number.NaN }]),
  );
  losses.recordPeerSpendTotals('charlie', [{ rule: 'x'.repeat(2 ** 24), amount: '1', until: 5 }]);
  const again = new RecoveryState(store);
  assert.deepEqual([again.trusted, again.folder], [['bob'], { at: 7, isHeld: true, sums: spendTotals }]);
  const second = open({ version: 2, keys: { a: 'unverified' }, trusted: ['bob'], folder: again.folder });
  assert.deepEqual(
    [second.stageOf('a'), second.trusted, second.folder, second.recoveryKeys],
    ['unverified', ['bob'], again.folder, []],
  );
});

test("a change of the key's state does not make the other attributes from an old manifest look current", () => {
  const { store, keyId, keys } = recovered();
  keys.recoverAttributes(keyId, { ...DEFAULT_ATTRIBUTES, number: 1 });
  keys.changeState(keyId, { state: 'disabled', number: 5 });
  assert.deepEqual(store.key(keyId)!.terms, { ...DEFAULT_ATTRIBUTES, state: 'disabled', number: 1 });
});
