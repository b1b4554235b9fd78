import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { PARTIES, testKey, testSetup } from '../../../support/storage/stored-keys.js';

test('an in-memory store behaves like one on disk, and leaves no secret behind', () => {
  const before = Secret.live;
  const keystore = Keystore.inMemory('alice');
  const key = testKey();
  {
    using old = key.share(0);
    using setup = testSetup(PARTIES);
    using refreshed = key.share(1);
    const { keyId, shid } = old.sharing;
    keystore.addSharing(old, 'keygen', setup);
    keystore.confirmSharing(keyId, shid);
    {
      using read = keystore.loadShare(keyId, shid);
      assert.deepEqual(read.x.bytes, old.x.bytes);
      using state = keystore.loadSetup(keyId, shid, setup.info.id);
      assert.deepEqual(state.state.bytes, setup.state.bytes);
    }
    keystore.addSharing(refreshed, 'refresh');
    keystore.confirmSharing(keyId, refreshed.sharing.shid);
    assert.throws(() => keystore.loadShare(keyId, shid), { code: 'FILE' });
    assert.deepEqual(
      keystore.keys().map(({ sharings }) => sharings.map(({ sharing }) => sharing.epoch)),
      [[1]],
    );
  }
  keystore[Symbol.dispose]();
  assert.equal(Secret.live, before);
});
