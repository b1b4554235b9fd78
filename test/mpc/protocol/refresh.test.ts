// The real pairwise setup and refresh, with all their proofs or transfers, among three parties in memory.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { allOf, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import type { KeyShare } from '#src/mpc/protocol/key-share.js';
import type { Multiplication } from '#src/mpc/protocol/multiplication/multiplication.js';
import { refresh, refreshRounds, type SharingState, sharingState } from '#src/mpc/protocol/refresh.js';
import {
  MemoryCluster,
  outcomeOf,
  runParties,
  type TestParty,
  testParty,
  valuesOf,
} from '../../support/protocol/memory-network.js';
import {
  keygenAt,
  presignAt,
  setUpAt,
  signAt,
  testMultiplication,
  UNRECORDED,
} from '../../support/protocol/protocols.js';
import { verify } from '../../support/protocol/signatures.js';
import { either } from '../../support/torture.js';

const parties = ['alice', 'bob', 'charlie'];
const curve = curveByName('P-256');
const policy = parsePolicy({ threshold: 2, of: parties }, parties);
const message = new TextEncoder().encode('again');

const signsAt = async (
  party: TestParty,
  state: SharingState,
  multiplication: Multiplication,
  quorum: string[],
  operation: string,
) => {
  if (!quorum.includes(party.self)) return undefined;
  using presignature = await presignAt(party, quorum, state, multiplication, `presign ${operation}`);
  return await signAt(party, presignature, state.share, message, quorum, operation);
};

for (const name of ['paillier', ...either([], ['ot' as const])] as const) {
  test(`setup, signing, refresh and signing again by ${name}: new shares, the same key, nothing secret left`, async () => {
    const secretsBefore = Secret.live;
    const cluster = new MemoryCluster(parties);
    const results = await Promise.all(
      parties.map(async (self) => {
        const party = testParty(cluster, self);
        const multiplication = testMultiplication(curve, parties.indexOf(self), name);
        using share = await keygenAt(party, curve, policy);
        using state = sharingState(share, await setUpAt(party, multiplication));
        const first = await signsAt(party, state, multiplication, ['alice', 'bob'], 'first');
        const rounds = refreshRounds(share.sharing, multiplication);
        using refreshed = await party.session({ operation: 'refresh', rounds }, (run) =>
          refresh(run, share, multiplication, UNRECORDED),
        );
        const second = await signsAt(party, refreshed, multiplication, ['bob', 'charlie'], 'second');
        const mixed = await outcomeOf(
          signsAt(party, self === 'bob' ? state : refreshed, multiplication, ['bob', 'charlie'], 'mixed'),
        );
        return {
          first,
          second,
          mixed,
          before: share.sharing,
          after: refreshed.share.sharing,
          changed: share.x.toBigint() !== refreshed.share.x.toBigint(),
        };
      }),
    );

    const digest = messageDigest(message);
    for (const { before, after, changed } of results) {
      assert.ok(after.publicKey.equals(before.publicKey));
      assert.deepEqual(after.keyId, before.keyId);
      assert.equal(after.epoch, 1);
      assert.notDeepEqual(after.shid, before.shid);
      assert.deepEqual(after.shid, results[0]!.after.shid);
      assert.ok(changed);
    }
    const key = results[0]!.before.publicKey;
    for (const der of [results[0]!.first, results[1]!.first, results[1]!.second, results[2]!.second]) {
      assert.ok(verify(curve, key, digest, der!));
    }
    // An old share and a new one do not sign together.
    for (const self of ['bob', 'charlie']) {
      const { mixed } = results[parties.indexOf(self)]!;
      assert.ok('error' in mixed);
    }
    assert.equal(Secret.live, secretsBefore);
  });
}

test('the history: a chain code for the life of the key, and an epoch above all others', async () => {
  const two = ['alice', 'bob'];
  const candidate = { epoch: 1, shid: new Uint8Array(32).fill(7) };
  const results = await runParties(two, async (party) => {
    const multiplication = testMultiplication(curve, 0, 'ot');
    using share = await keygenAt(party, curve, allOf(two));
    const refreshed = async (old: KeyShare, operation: string) => {
      const rounds = refreshRounds(old.sharing, multiplication);
      // Alice has a candidate of a refresh that was cut off before bob had stored anything.
      const sharings = party.self === 'alice' ? [candidate, old.sharing] : [old.sharing];
      using state = await party.session({ operation, rounds, sharings }, (run) =>
        refresh(run, old, multiplication, UNRECORDED),
      );
      return { ...state.share.sharing.history!, epoch: state.share.sharing.epoch };
    };
    const old = { ...share, sharing: { ...share.sharing, history: undefined } };
    return {
      sharing: share.sharing,
      next: await refreshed(share, 'next'),
      first: await refreshed(old, 'of a key of version 0.1.0'),
    };
  });
  const [alice, bob] = valuesOf(results);
  const { sharing, next, first } = alice!;
  assert.deepEqual(next.chainCode, sharing.history!.chainCode);
  // Above that of every sharing that a participant knows.
  assert.equal(next.epoch, candidate.epoch + 1);
  assert.notDeepEqual(first.chainCode, sharing.history!.chainCode);
  assert.deepEqual([bob!.next, bob!.first], [next, first]);
});
