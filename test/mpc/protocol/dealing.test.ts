// The echoes of a dealing ride on later messages. These tests show what is sent and stored before they are
// compared (docs/security/protocol.md §5).
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { dkg, dkgRounds } from '#src/mpc/protocol/dkg.js';
import { decodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { flipBit, tamper } from '../../support/cheats/tamper.js';
import { twoFaced } from '../../support/cheats/two-faced.js';
import { errorAt, type Intercept, runParties, valuesOf } from '../../support/protocol/memory-network.js';

const PARTIES = ['alice', 'bob', 'mallory'];
const params = {
  curve: curveByName('secp256k1'),
  policy: parsePolicy({ threshold: 2, of: PARTIES }, PARTIES),
};

/** Generates a key, and notes which honest parties have stored a share. */
async function generate(intercept: Intercept) {
  const stored: PartyName[] = [];
  const store = async ({ self }: { readonly self: PartyName }): Promise<void> => {
    if (self !== 'mallory') stored.push(self);
  };
  const outcomes = await runParties(
    PARTIES,
    (party) => party.session({ rounds: dkgRounds(params) }, (run) => dkg(run, params, store)),
    { intercept },
  );
  return { outcomes, stored: stored.sort() };
}

/** Mallory sends alice another last byte of the broadcast in `round`, and everybody the echo that they expect. */
function lyingIn(round: string): Intercept {
  const lie = ({ round: name, broadcast, direct }: RoundFrame) =>
    name === round ? { broadcast: broadcast!.with(-1, broadcast!.at(-1)! ^ 1), direct } : undefined;
  const intercept = twoFaced(PARTIES, { cheat: 'mallory', victim: 'alice', lie });
  return (from, to, bytes) =>
    from === 'mallory' && decodeFrame(bytes).kind === 'abort' ? [] : intercept(from, to, bytes);
}

test('a key generation takes four flights', async () => {
  const sent: string[] = [];
  const { outcomes } = await generate((from, to, bytes) => {
    const frame = decodeFrame(bytes);
    if (from === 'alice' && to === 'bob') sent.push(frame.kind === 'round' ? frame.round : frame.kind);
    return undefined;
  });
  valuesOf(outcomes);
  assert.deepEqual(sent, ['hello', 'commit', 'open', 'confirm']);
});

test('if a dealer shows two commitments, nobody stores a share', async () => {
  const { outcomes, stored } = await generate(lyingIn('commit'));
  assert.deepEqual(stored, []);
  for (const self of ['alice', 'bob'])
    assert.match(errorAt(outcomes, self).message, /view of keygen round commit differs/);
});

test('if a dealer shows two openings, the party with the wrong one names it, and stores nothing', async () => {
  const { outcomes, stored } = await generate(lyingIn('open'));
  const { code, culprits } = errorAt(outcomes, 'alice');
  assert.deepEqual([code, culprits], ['PROTOCOL', ['mallory']]);
  assert.equal(errorAt(outcomes, 'bob').code, 'PEER_ABORTED');
  assert.ok(!stored.includes('alice'));
});

test('a key is not confirmed unless the echoes of the openings agree', async () => {
  const { outcomes } = await generate(
    tamper({ from: 'mallory', to: 'alice', round: 'confirm' }, flipBit('echo')).intercept,
  );
  assert.match(errorAt(outcomes, 'alice').message, /view of keygen round open differs from mallory's/);
});
