/** The calls of `ecdsa-mpc/protocol` as scenarios for the table of attacks. */
import assert from 'node:assert/strict';
import { whenAborted } from '#src/core/abort-signal.js';
import { toHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { oldShareRound, settledRound, signingRounds } from '#src/mpc/library/operations.js';
import { partyWith } from '#src/mpc/library/party.js';
import type { CallOptions, Key, Party, Signature } from '#src/mpc/library/protocol.js';
import { chooseSetupRounds } from '#src/mpc/library/setups.js';
import { readShare } from '#src/mpc/library/share.js';
import { dkgRounds } from '#src/mpc/protocol/dkg.js';
import { refreshRounds } from '#src/mpc/protocol/refresh.js';
import { assertValid, DIGEST, sharingsIn, Team } from '../protocol/library.js';
import type { TestParty } from '../protocol/memory-network.js';
import { CHEAT, type Kept, type Scenario } from './scenarios.js';

const parties = ['alice', CHEAT, 'bob'];
const curve = curveByName('P-256');

/** All scenarios share one thread, so a call can take minutes. Only a stalled run may time out. */
const NEVER_MILLIS = 2 ** 31 - 1;

/** Makes one call at a new party object, which has the network, the randomness and the time of `party`. */
async function call<T>(party: TestParty, act: (own: Party, options: CallOptions) => Promise<T>): Promise<T> {
  const { network } = party.router;
  const own = partyWith(party, {
    self: party.self,
    transport: { send: network.send, subscribe: (message) => network.subscribe({ message, lost() {} }) },
  });
  const stalled = new AbortController();
  whenAborted(party.timeOut, () => stalled.abort(new DOMException('stalled', 'TimeoutError')));
  // The party stays open: it answers peers that come late, as an application's would.
  return await act(own, { session: 'test', signal: stalled.signal, timeout: NEVER_MILLIS });
}

const saveTo = (kept: Kept, self: PartyName) => (share: Uint8Array) =>
  kept.set(self, sharingsIn(share, self));

/** Whoever has finished must have one sharing, which every party has saved. */
function assertNoKeyIsLost(ended: ReadonlyMap<PartyName, Key>, kept: Kept): void {
  for (const [name, { share }] of ended) {
    const [only, ...others] = sharingsIn(share, name);
    assert.deepEqual(others, []);
    for (const party of parties)
      assert.ok(
        kept.get(party)?.some(({ shid }) => toHex(shid) === toHex(only!.shid)),
        `${party} lacks the key of ${name}`,
      );
  }
}

export async function libraryScenarios(): Promise<readonly Scenario[]> {
  using team = new Team(parties);
  const publicKey = await team.keygen('P-256');
  using held = readShare(team.saved('alice'), 'alice');
  const keygen: Scenario<Key> = {
    name: 'keygen of the library',
    parties,
    rounds: dkgRounds(held.sharing),
    act: (party, kept) =>
      call(party, (own, options) =>
        own.keygen({ ...options, curve: 'P-256', parties, save: saveTo(kept, party.self) }),
      ),
    settle: assertNoKeyIsLost,
  };
  const refresh: Scenario<Key> = {
    name: 'refresh of the library',
    parties,
    rounds: [oldShareRound(curve), ...refreshRounds(held.sharing)],
    act: (party, kept) =>
      call(party, (own, options) =>
        own.refresh({ ...options, share: team.saved(party.self), save: saveTo(kept, party.self) }),
      ),
    settle(ended, kept) {
      assertNoKeyIsLost(ended, kept);
      for (const key of ended.values()) assert.deepEqual(key.publicKey, publicKey);
    },
  };
  // The scenarios are recorded at the same time, and a refresh runs alone on its key.
  using settlers = new Team(parties);
  await settlers.keygen('P-256');
  const settle: Scenario<Key> = {
    name: 'settling refresh of the library',
    parties,
    rounds: [settledRound],
    act: (party, kept) =>
      call(party, (own, options) =>
        own.refresh({
          ...options,
          share: settlers.saved(party.self),
          save: saveTo(kept, party.self),
          settle: true,
        }),
      ),
    settle: assertNoKeyIsLost,
  };
  using signers = new Team(parties);
  const signingKey = await signers.keygen('P-256');
  const sign: Scenario<Signature> = {
    name: 'sign of the library',
    parties,
    // Wrong claims of setups, seeds and base transfers show only in later rounds, and have tests in
    // test/adversary/library.test.ts. Nobody sends an answer, because every signer gets the signature.
    rounds: [...chooseSetupRounds, ...signingRounds(curve, true)].filter(
      ({ step, name }) => !['setup', 'ot'].includes(step) && name !== 'held' && name !== 'answer',
    ),
    act: (party) =>
      call(party, (own, options) =>
        own.sign({ ...options, share: signers.saved(party.self), digest: DIGEST }),
      ),
    settle(ended) {
      for (const signature of ended.values()) assertValid('P-256', signingKey, signature);
    },
  };
  return [keygen, refresh, settle, sign] as unknown as readonly Scenario[];
}
