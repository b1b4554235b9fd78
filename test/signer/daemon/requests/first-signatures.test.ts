/** Tests that a Solana message keeps one signature, and counts once, however often it is signed. */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { toHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { policyWith } from '../../../support/approvals/people.js';
import { COINS } from '../../../support/daemons/coins.js';
import { DaemonsWithKey, nobody, signContent } from '../../../support/daemons/daemons.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2, curveByName('Ed25519'));
after(() => shared[Symbol.dispose]());

const { rule, payment, isSigned } = COINS.Ed25519;

test('a Solana message gets one signature from all callers, also after a restart', async () => {
  const { daemons, sharing } = await shared.make();
  const policy = policyWith({ name: 'pay', operation: 'sign', ...rule, perDay: '3', approvals: 0 });
  await daemons.startAll({ policy });
  for (const self of ['alice', 'bob']) {
    const { keystore } = daemons.at(self);
    keystore.changeAttributes(sharing.keyId, { ...keystore.key(sharing.keyId)!.terms, kinds: ['solana'] });
  }
  const key = sharing.publicKey.toUncompressed();
  const [one, other] = [payment(key, '1'), payment(key, '2')];
  const sign = async (client: string | null, ...messages: Uint8Array[]): Promise<string[]> => {
    const items = messages.map((message) => ({ kind: 'solana' as const, path: [], message }));
    const { signatures } = await daemons
      .at('alice')
      .daemon.ask(signContent(sharing, { client, items }), nobody());
    for (const [at, { bytes }] of signatures!.entries()) assert.ok(isSigned(key, messages[at]!, bytes));
    return signatures!.map(({ bytes }) => toHex(bytes));
  };
  const [[first], [second]] = await Promise.all([sign(null, one), sign('shop', one)]);
  assert.equal(second, first);
  await daemons.at('alice').context.synced();
  await daemons.restart('alice', { policy });
  const again = await sign('other', other, one);
  assert.equal(again[1], first);
  // The limit is used up, and has counted each message once.
  assert.deepEqual(await sign(null, one), [first]);
  await assert.rejects(sign(null, payment(key, '0.1')), /Over today's limit/);
});
