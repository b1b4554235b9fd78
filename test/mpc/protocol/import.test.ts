// What the record of an imported key says. Parties that cheat in an import are in test/adversary.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { allOf } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { importKey, importRounds } from '#src/mpc/protocol/import.js';
import { runParties, valuesOf } from '../../support/protocol/memory-network.js';

test('an imported key is marked as once whole, and has an epoch above every earlier attempt', async () => {
  const parties = ['alice', 'bob'];
  const curve = curveByName('P-256');
  using x = Secret.fromBigint(12345n, 32);
  const publicKey = curve.multiplyBase(x.toBigint());
  const params = { curve, policy: allOf(parties), importer: 'alice', publicKey, chainCode: null };
  const outcomes = await runParties(parties, ({ self, session }) =>
    session({ rounds: importRounds(params) }, (run) =>
      importKey(run, params, self === 'alice' ? { privateKey: x, epoch: 0 } : { epoch: 1 }),
    ),
  );
  for (const { sharing } of valuesOf(outcomes))
    assert.deepEqual([sharing.history?.onceWhole, sharing.epoch], [true, 2]);
});
