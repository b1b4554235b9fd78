// The calls that refresh, reshare and import are cut off at each message, and before and after each write.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { exportKey, isSettled, type MpcError, xpub } from '#src/mpc/library/protocol.js';
import { errorOf, fitTogether, sharingsIn, Team } from '../../support/protocol/library.js';
import { cutAfter } from '../../support/protocol/library-cuts.js';
import { count, either } from '../../support/torture.js';

const ordersOf = (names: readonly string[]) => either([names], [names, names.toReversed()]);

function assertHoldKey(team: Team, names: readonly string[], publicKey: Uint8Array): void {
  const { privateKey } = exportKey(names.map((name) => team.saved(name)));
  assert.deepEqual(p256.getPublicKey(privateKey, false), publicKey);
}

for (const names of [['phone', 'server'], ...either([], [['backup', 'phone', 'server']])])
  test(`a refresh of ${names.length} parties loses no key, and has revoked once it resolves anywhere`, async (t) => {
    using team = new Team(names);
    const publicKey = await team.keygen();
    const first = new Map(team.disks);
    const outcomes = new Set<number>();
    for (const order of ordersOf(names))
      for (let limit = 0, isCut = true; isCut; limit += 1) {
        for (const [name, share] of first) team.disks.set(name, share);
        const cut = await cutAfter(team, limit, order, (name, options) => team.refreshAt(name, options));
        isCut = cut.isCut;
        outcomes.add(cut.resolved);
        assertHoldKey(team, names, publicKey);
        if (cut.resolved > 0)
          for (const name of names) assert.ok(isSettled(team.saved(name)), `${name}, ${limit}`);
        if (!isCut) count(t, 'refreshes cut off', limit);
      }
    assert.ok(outcomes.has(0) && outcomes.has(1) && outcomes.has(names.length));
  });

test('a device is told if the server has not dropped its old share', async () => {
  using team = new Team(['phone', 'server']);
  await team.keygen();
  let saves = 0;
  const save = (share: Uint8Array) => (saves++ === 0 ? team.disks.set('server', share) : assert.fail('full'));
  const errors = await Promise.all(
    team.each((name, call) => errorOf(team.refreshAt(name, { ...call, ...(name === 'server' && { save }) }))),
  );
  for (const { code, hint } of errors)
    assert.deepEqual([code, /repeat the refresh/.test(hint!)], ['UNDECIDED', true]);
  assert.equal(isSettled(team.saved('server')), false);
  await assert.rejects(
    team.refreshAt('phone', { session: 'bad', settle: 'yes' as never }),
    /settle is neither/,
  );
});

test('a resharing loses no key, can be repeated, and has revoked once it resolves anywhere', async (t) => {
  const names = ['backup', 'phone', 'server'];
  using team = new Team(names);
  const publicKey = await team.keygen('P-256', 2);
  const first = new Map(team.disks);
  const states = new Set<string>();
  for (const order of ordersOf(names))
    for (let limit = 0, isCut = true; isCut; limit += 1) {
      for (const [name, share] of first) team.disks.set(name, share);
      const stolen = team.lose('phone');
      const cut = await cutAfter(team, limit, order, (name, options) =>
        team.reshareAt(name, { ...options, lost: ['phone'], publicKey }),
      );
      isCut = cut.isCut;
      assertHoldKey(team, ['backup', 'server'], publicKey);
      const shares = names.map((name) => team.disks.get(name));
      const isRevoked = (): boolean => names.every((name) => !fitTogether([stolen, team.disks.get(name)]));
      if (cut.resolved > 0) assert.ok(isRevoked() && fitTogether(shares), `after ${limit} events`);
      if (shares[1] && isSettled(shares[1])) assert.ok(fitTogether(shares), `after ${limit} events`);
      if (!isCut) count(t, 'resharings cut off', limit);

      // The repeat depends only on what is stored, so the short form makes it once for each kind of state.
      const state = shares
        .map(
          (share) => share && [sharingsIn(share).map(({ epoch }) => epoch), share.length, isSettled(share)],
        )
        .join(';');
      if (either(states.has(state), false)) continue;
      states.add(state);
      await team.reshare(['phone'], publicKey);
      assert.ok(isRevoked());
      assertHoldKey(team, ['phone', 'server'], publicKey);
      for (const name of names) team.restart(name);
    }
  assert.ok(states.size >= 7);
});

test('an import shows no key that a party lacks, and a refresh completes it', async (t) => {
  const names = ['phone', 'server'];
  const privateKey = new Uint8Array(32).fill(1);
  const publicKey = secp256k1.getPublicKey(privateKey, false);
  const isShown = (share: Uint8Array): boolean => {
    try {
      return xpub(share).startsWith('xpub');
    } catch (error) {
      assert.equal((error as MpcError).code, 'UNDECIDED');
      return false;
    }
  };
  let completed = 0;
  for (const order of ordersOf(names))
    for (let limit = 0, isCut = true; isCut; limit += 1) {
      using team = new Team(names);
      ({ isCut } = await cutAfter(team, limit, order, (name, options) =>
        team.importAt(name, { ...options, curve: 'secp256k1', publicKey, privateKey }),
      ));
      const shown = [...team.disks.values()].filter(isShown).length;
      if (team.disks.size < 2) assert.equal(shown, 0);
      else assert.deepEqual(await team.refresh(), publicKey);
      completed += Number(team.disks.size === 2 && shown < 2);
      if (!isCut) count(t, 'imports cut off', limit);
    }
  assert.ok(completed >= 2);
});
