import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { isShareOf } from '#src/mpc/protocol/share-check.js';

test('a wrong share is refused before and after the right one has been read', () => {
  const curve = curveByName('Ed25519');
  const X = curve.multiplyBase(7n);
  const shares = [8n, 8n, 7n, 8n, 7n].map((x) => Secret.fromBigint(x, 32));
  assert.deepEqual(
    shares.map((x) => isShareOf(X, x)),
    [false, false, true, false, true],
  );
  assert.equal(isShareOf(X, Secret.fromBigint(7n, 31)), false);
  assert.equal(isShareOf(curve.multiplyBase(8n), shares[2]!), false);
});
