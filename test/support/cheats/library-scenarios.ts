/** The calls of `ecdsa-mpc/protocol` as scenarios for the table of attacks. */
import assert from 'node:assert/strict';
import { whenAborted } from '#src/core/abort-signal.js';
import { toHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { settledRound } from '#src/mpc/library/dealings.js';
import { partyWith } from '#src/mpc/library/party.js';
import type { CallOptions, Key, Party, Signature } from '#src/mpc/library/protocol.js';
import { chooseSetupRounds } from '#src/mpc/library/setups.js';
import { readShare } from '#src/mpc/library/share.js';
import { signingRounds } from '#src/mpc/library/signing.js';
import { dkgRounds } from '#src/mpc/protocol/dkg.js';
import { refreshRounds } from '#src/mpc/protocol/refresh.js';
import { assertValid, DIGEST, sharingsIn, Team } from '../protocol/library.js';
import type { TestParty } from '../protocol/memory-network.js';
import { sealed, unsealed } from '../protocol/sealing.js';
import { CHEAT, type Kept, type Scenario } from './scenarios.js';

const parties = ['alice', CHEAT, 'bob'];
const curve = curveByName('P-256');

const NEW_KEY = { curve: 'P-256', parties, threshold: 3, confirm: null, recoveryPublicKey: null } as const;

/** All scenarios share one thread, so a call can take minutes. Only a stalled run may time out. */
const NEVER_MILLIS = 2 ** 31 - 1;

/**
 * Makes one call at a new party object, which has the network, the randomness and the time of `party`. An
 * attack sees each message before it is sealed, and its result is sealed with the sender's key.
 */
async function call<T>(party: TestParty, act: (own: Party, options: CallOptions) => Promise<T>): Promise<T> {
  const { network } = party.router;
  const own = partyWith(party, {
    self: party.self,
    transport: {
      send: (to, bytes) => network.send(to, unsealed(party.self, to, bytes)),
      subscribe: (receive) =>
        network.subscribe({
          message: (from, bytes) => receive(from, sealed(from, party.self, bytes)),
          lost() {},
        }),
    },
  });
  const stalled = new AbortController();
  whenAborted(party.timeOut, () => stalled.abort(new DOMException('stalled', 'TimeoutError')));
  // The party stays open: it answers peers that come late, as an application's would.
  return await act(own, { session: 'test', signal: stalled.signal, timeout: NEVER_MILLIS });
}

const saveTo = (kept: Kept, self: PartyName) => (share: Uint8Array, _previous?: Uint8Array) =>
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

/** The rounds of the handshake and of backups have their own tests in test/mpc/library. */
export async function libraryScenarios(): Promise<readonly Scenario[]> {
  using team = new Team(parties);
  const publicKey = await team.keygen('P-256');
  using held = readShare(team.saved('alice'), 'alice');
  const keygen: Scenario<Key> = {
    name: 'keygen of the library',
    parties,
    rounds: dkgRounds(held.sharing),
    act: (party, kept) =>
      call(party, (own, options) => own.keygen({ ...options, ...NEW_KEY, save: saveTo(kept, party.self) })),
    settle: assertNoKeyIsLost,
  };
  const refresh: Scenario<Key> = {
    name: 'refresh of the library',
    parties,
    rounds: [...refreshRounds(held.sharing), settledRound],
    act: (party, kept) =>
      call(party, (own, options) =>
        own.refresh({ ...options, share: team.saved(party.self), save: saveTo(kept, party.self) }),
      ),
    settle(ended, kept) {
      assertNoKeyIsLost(ended, kept);
      for (const key of ended.values()) assert.deepEqual(key.publicKey, publicKey);
    },
  };
  using signers = new Team(parties);
  const signingKey = await signers.keygen('P-256');
  const sign: Scenario<Signature> = {
    name: 'sign of the library',
    parties,
    // Wrong claims of setups, seeds and base transfers show only in later rounds, and have tests in
    // test/adversary/library.test.ts. Nobody sends an answer, because every signer gets the signature.
    rounds: [...chooseSetupRounds, ...signingRounds(curve, true, parties.length)].filter(
      ({ step, name }) =>
        !['handshake', 'setup', 'ot'].includes(step) && name !== 'held' && name !== 'answer',
    ),
    act: (party) =>
      call(party, (own, options) =>
        own.sign({ ...options, share: signers.saved(party.self), digest: DIGEST }),
      ),
    settle(ended) {
      for (const signature of ended.values()) assertValid('P-256', signingKey, signature);
    },
  };
  return [keygen, refresh, sign] as unknown as readonly Scenario[];
}
