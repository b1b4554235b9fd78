// What a recovering party takes from its peers, and what it tells them, one message at a time. Only key store and losses are real.
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import type { CurveName } from '#src/crypto/curve/names.js';
import type { DaemonContext } from '#src/daemon/context.js';
import { agreementOf, type Held } from '#src/daemon/keys/agreed-terms.js';
import { lostSumsOf, SUMS_MILLIS } from '#src/daemon/keys/lost-sums.js';
import { Recovery } from '#src/daemon/keys/recovery.js';
import { Losses, lossesOf } from '#src/party/backups/losses.js';
import { checkNoPayment } from '#src/party/backups/recovered-terms.js';
import { freezesOf } from '#src/party/freezes/freezes.js';
import { printId } from '#src/protocol/key-share.js';
import { Keystore } from '#src/storage/keystore/keystore.js';
import { DEFAULT_TERMS, type KeyTerms } from '#src/storage/keystore/terms.js';
import { testKey } from '../../support/storage/stored-keys.js';

const THREE = ['alice', 'bob', 'charlie'];
const POLICY = parsePolicy({ threshold: 2, of: THREE }, THREE);
const LOST_AT = new Date('2030-01-01');

const heldWith = (terms: Partial<KeyTerms>): Held => ({
  terms: { ...DEFAULT_TERMS, ...terms },
  shid: new Uint8Array(32),
  since: LOST_AT.toISOString(),
});

/** alice, `millis` after recovering one key into an empty state folder. */
function recovered(curve: CurveName = 'P-256', millis = 0) {
  const store = Keystore.inMemory('alice');
  using share = testKey(curve, POLICY).share(1);
  const { sharing } = share;
  const { keyId } = sharing;
  lossesOf(store).note(printId(keyId), true, LOST_AT);
  store.addSharing(share, 'backup');
  const posted: unknown[] = [];
  const keys = { changeTerms: mock.fn(), changeState: mock.fn(), freezer: { freeze: mock.fn() } };
  const spending = { inherit: mock.fn(), recent: () => [] };
  const people = {
    suspensions: [
      { by: 'bob', person: 'ann' },
      { by: 'charlie', person: 'ben' },
    ],
  };
  const recovery = new Recovery({
    self: 'alice',
    store,
    keys,
    policyApprovals: { spending, people, suspendAgain: () => {} },
    post: (_peer: string, _subject: string, body: unknown) => posted.push(body),
    clock: { now: () => new Date(LOST_AT.getTime() + millis) },
  } as unknown as DaemonContext);
  const bothTell = (held: Held): void => {
    for (const peer of ['bob', 'charlie']) recovery.told(peer, { keys: [{ key: keyId, held }] });
  };
  return { store, sharing, keyId, recovery, posted, keys, spending, bothTell };
}

test('peers cannot replace the attributes of a key that has them', () => {
  const { store, keyId, keys, bothTell } = recovered();
  bothTell(heldWith({ name: 'treasury' }));
  lossesOf(store).settle(printId(keyId));
  bothTell(heldWith({ name: 'other' }));
  assert.equal(keys.changeTerms.mock.callCount(), 1);
});

test('a key without a name gets its attributes', () => {
  const { keys, bothTell } = recovered();
  bothTell(heldWith({ state: 'disabled' }));
  assert.equal(keys.changeTerms.mock.calls[0]?.arguments[1].state, 'disabled');
});

test('a key does not get the name of another key', () => {
  const { store, recovery, keys, bothTell } = recovered();
  store.addSharing(testKey().share(0), 'keygen', undefined, { ...DEFAULT_TERMS, name: 'treasury' });
  bothTell(heldWith({ name: 'treasury' }));
  assert.equal(keys.changeTerms.mock.callCount(), 0);
  assert.match(recovery.problems()[0]!, /another key has the name treasury/);
});

test('peers that repeat that they have no share do not move the date of the deletion', () => {
  const { store, keyId, keys, bothTell } = recovered();
  bothTell('none');
  store.changeTerms(keyId, { ...DEFAULT_TERMS, ...keys.changeState.mock.calls[0]!.arguments[1] });
  bothTell('none');
  assert.equal(keys.changeState.mock.callCount(), 1);
});

test('a damaged key is skipped, and no other error is hidden', (t) => {
  const { store, bothTell } = recovered();
  let error: Error = new MpcError('FILE', 'damaged');
  t.mock.method(store, 'key', () => assert.fail(error));
  bothTell('none');
  for (error of [new MpcError('BUG', 'a bug'), Object.assign(new Error('a bug'), { code: 'FILE' })])
    assert.throws(() => bothTell('none'), /a bug/);
});

test('a peer that does not hold a key hears nothing of it, and cannot freeze it', () => {
  const { recovery, keyId, posted, keys } = recovered();
  recovery.linkUp('dave', () => {});
  recovery.asked('dave', { keys: [keyId], folder: false });
  recovery.remembered('dave', { suspended: [], frozen: [keyId], sums: [] });
  assert.deepEqual(posted, [{ keys: [], folder: true }, { keys: [{ key: keyId, held: 'none' }] }]);
  assert.equal(keys.freezer.freeze.mock.callCount(), 0);
});

test('a peer gets back only its own suspensions, and the freezes of its operator', () => {
  const { store, recovery, posted } = recovered();
  freezesOf(store).told.set('bob', new Map().set('01', { operator: true }).set('02', { operator: false }));
  recovery.asked('bob', { keys: [], folder: true });
  assert.deepEqual(posted, [{ suspended: ['ann'], frozen: [Uint8Array.of(1)], sums: [] }]);
});

test('the spend totals of a peer are taken once, when asked for, and without entries of the far future', () => {
  const { store, recovery } = recovered();
  const entry = { rule: 'pay', amount: '1', until: LOST_AT.getTime() };
  const tell = (...sums: (typeof entry)[]): void =>
    recovery.remembered('bob', { suspended: [], frozen: [], sums });
  tell();
  recovery.linkUp('bob', () => {});
  tell(entry, { ...entry, until: entry.until + SUMS_MILLIS + 1 });
  tell();
  assert.deepEqual(lossesOf(store).folder?.sums, { bob: [entry] });
});

test('spend totals are inherited only for a day after a loss', () => {
  const inherited = (millis: number): number => recovered('P-256', millis).spending.inherit.mock.callCount();
  assert.deepEqual([SUMS_MILLIS - 1, SUMS_MILLIS].map(inherited), [1, 0]);
  assert.deepEqual(lostSumsOf(Keystore.inMemory('alice'), []), { entries: [], awaited: [] });
});

test('only `bytes` that name a key on Ed25519 could be a payment', () => {
  const check = (curve: CurveName, kind: string): void => {
    const { store, sharing } = recovered(curve);
    checkNoPayment(store, sharing, [{ kind, path: [], message: sharing.publicKey.toUncompressed() }]);
  };
  assert.throws(() => check('Ed25519', 'bytes'), /could be a payment/);
  check('Ed25519', 'ssh');
  check('P-256', 'bytes');
});

test('a file of losses of another version is refused', () => {
  const store = Keystore.inMemory('alice');
  store.writeOwn('losses', Secret.own(new TextEncoder().encode('{"version":2}')));
  assert.throws(() => new Losses(store), /of a newer version/);
});

test('the attributes count as lost only if a holder says so, and all others have none or the default ones', () => {
  const { sharing } = recovered();
  const [plain, named] = [heldWith({ number: 3 }), heldWith({ name: 'treasury' })];
  const agreed = (told: Record<string, Held>, trusted: string[] = [], parties = THREE) =>
    agreementOf({ ...sharing, parties }, 'alice', new Map(Object.entries(told)), trusted)?.told;
  assert.deepEqual(agreed({ bob: plain, charlie: plain }), [plain, plain]);
  assert.deepEqual(agreed({ bob: 'lost', charlie: plain }), ['lost']);
  assert.equal(agreed({ bob: 'lost', charlie: named }), undefined);
  assert.equal(agreed({ bob: 'lost' }, ['bob']), undefined);
  assert.equal(agreed({ bob: 'lost' }, [], ['alice', 'bob']), undefined);
  assert.deepEqual(agreed({ bob: 'lost' }, ['bob'], ['alice', 'bob']), ['lost']);
  assert.equal(agreed({ bob: named }, ['charlie']), undefined);
});

test('a peer that has told its spend totals is greeted at once, and not asked again', () => {
  const { store, recovery, posted } = recovered();
  lossesOf(store).heard('dave', []);
  const greet = mock.fn();
  recovery.linkUp('dave', greet);
  assert.deepEqual([greet.mock.callCount(), posted], [1, []]);
});

test('trust in a peer frees the limits only when that peer has told its spend totals', () => {
  const { store } = recovered();
  lossesOf(store).trust(['bob']);
  assert.deepEqual(lostSumsOf(store, store.keys()).awaited, ['bob', 'charlie']);
  lossesOf(store).heard('bob', []);
  assert.deepEqual(lostSumsOf(store, store.keys()).awaited, []);
});

test('a peer that asks about an unknown key hears that there is no share', () => {
  const { recovery, posted } = recovered();
  const key = new Uint8Array(16);
  recovery.asked('bob', { keys: [key], folder: false });
  assert.deepEqual(posted, [{ keys: [{ key, held: 'none' }] }]);
});
