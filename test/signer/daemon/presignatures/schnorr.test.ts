// Tests that keys for Schnorr signatures never get presignatures, regardless of the settings and of what a
// peer asks for.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { decodeControl } from '#src/signer/daemon/control-messages.js';
import { recordsOf } from '../../../support/daemons/daemons.js';
import { nameOf, PaymentsWithKey, sends } from '../../../support/daemons/stored-partials.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob'];

for (const curve of ['Ed25519', 'BIP-340'] as const) {
  const key = new PaymentsWithKey(PARTIES, 2, curve);
  after(() => key[Symbol.dispose]());

  test(`${curve}: refuses a peer's request for presignatures before opening a session`, async () => {
    using payments = await key.make();
    const { daemons, sharing } = payments;
    const params = { id: randomBytes(32), key: sharing.keyId, quorum: PARTIES, count: 1 };
    daemons.at('alice').context.post('bob', 'presign', params);
    const isAnswer = (name: string) => name === 'failed' || name === 'hello';
    const { frame } = await until(() => payments.sent.find((sent) => isAnswer(nameOf(sent))), 'an answer');
    assert.ok(frame.kind === 'control', 'bob has opened a session');
    const { body } = decodeControl(frame.subject, frame.body);
    const reason = `keys on ${curve} have no presignatures`;
    assert.deepEqual(body, { id: params.id, attempt: 0, code: 'DISAGREEMENT', reason });
    assert.equal(daemons.at('bob').context.pool.heldFor('alice'), 0);
    assert.equal((await payments.end(await payments.pay())).state, 'done');
  });

  test(`${curve}: creates no presignatures even if the settings ask for a pool`, async () => {
    using payments = await key.make({ presignatures: 8 });
    const { daemons } = payments;
    for (let i = 0; i < 2; i += 1) assert.equal((await payments.end(await payments.pay())).state, 'done');
    await payments.rest();
    for (const self of PARTIES) {
      const { pool, settings } = daemons.at(self).context;
      assert.equal(settings.presignatures, 8);
      // Only existing pools are refilled, so it is enough to check that there are none.
      assert.deepEqual([pool.kinds, pool.levels()], [[], []]);
      assert.deepEqual(payments.sent.filter(sends(self, 'presign')), []);
      assert.deepEqual(recordsOf(daemons, self, 'presigned'), []);
    }
  });
}
