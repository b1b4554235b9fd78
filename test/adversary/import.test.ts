// Cheats in the import of a private key (docs/security/protocol.md §5): the importer shares another key than
// it has named, or another party shares something of its own. Both are named.
import { test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { share } from '#src/mpc/crypto/access/sharing.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { importKey, importRounds } from '#src/mpc/protocol/import.js';
import { assertNamed, assertNobodyNamed, CHEAT, cheatingAs, withRun } from '../support/cheats/cheating.js';
import { dealingAs } from '../support/cheats/dealing.js';
import { runParties, type TestParty } from '../support/protocol/memory-network.js';

const curve = curveByName('secp256k1');
const parties = ['alice', 'bob', CHEAT];
const policy = parsePolicy({ threshold: 2, of: parties }, parties);
const x = curve.randomScalar(randomBytes);

/** An import by `importer` in which mallory shares `dealt`. */
function importWith(importer: PartyName, dealt: bigint) {
  const params = { curve, policy, importer, publicKey: curve.multiplyBase(x), chainCode: null };
  const rounds = importRounds(params);
  const act = (party: TestParty) =>
    party.session({ operation: 'import', rounds }, async (run) => {
      using privateKey = party.self === importer ? Secret.fromBigint(x, 32) : undefined;
      using made = await importKey(run, params, { privateKey, epoch: 0 });
      return made.sharing;
    });
  const dealing = () => {
    const { shares, commitments } = share(curve, policy, dealt, randomBytes);
    const blinded = { proof: [], rid: randomBytes(32), blind: randomBytes(32) };
    return { F: commitments.slice(1), ...blinded, shareOf: (peer: PartyName) => shares.get(peer)! };
  };
  return runParties(
    parties,
    cheatingAs(act, (party) => withRun(party, dealingAs({ dealing }))),
  );
}

test('the cheat of these tests is able: what it should share passes all checks', async () => {
  // mallory's own code still uses its honest dealing afterwards.
  assertNobodyNamed(await importWith(CHEAT, x), /view of the sharing differs from mallory's/);
  assertNobodyNamed(await importWith('alice', 0n), /view of the sharing differs from mallory's/);
});

test('the importer is named: it shares another key than the request names', async () => {
  const outcomes = await importWith(CHEAT, curve.randomScalar(randomBytes));
  assertNamed(outcomes, /the check of share against its commitments fails/);
});

test('another party is named: it shares something else than 0, which would change the key', async () => {
  assertNamed(await importWith('alice', 1n), /the check of share against its commitments fails/);
});
