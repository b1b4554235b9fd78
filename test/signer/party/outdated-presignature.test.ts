import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { SessionContext } from '#src/signer/party/session.js';
import { signWith } from '#src/signer/party/signing/ecdsa.js';
import { presigned } from '../../support/protocol/presigned.js';
import { testKey } from '../../support/storage/stored-keys.js';
import { signRequestOf } from '../../support/storage/stores.js';

const quorum = ['alice', 'bob'];
const message = new TextEncoder().encode('once');

test('a presignature dies with the sharing that it was made from', async () => {
  const secretsBefore = Secret.live;
  const { presignatures } = presigned(curveByName('P-256'), quorum);
  for (const presignature of presignatures) {
    using share = testKey('P-256', parsePolicy({ and: quorum }, quorum)).share(1);
    const request = signRequestOf(share.sharing.keyId, { message, quorum, receivers: quorum });
    const signed = signWith(
      { gate: async () => {}, session: {} as SessionContext, name: 'sign' },
      share.sharing,
      [presignature],
      request,
    );
    await assert.rejects(signed, { code: 'BUG', message: 'a presignature was used with another sharing' });
  }
  assert.equal(Secret.live, secretsBefore);
});
