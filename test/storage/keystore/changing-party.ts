/** A child process that changes the keys in a folder, one refresh after another, until it is killed. */
import { openKeystore, testKey, testSetup } from '../../support/storage/stored-keys.js';

const [folder = ''] = process.argv.slice(2);
const keystore = await openKeystore(folder);
const key = testKey();
for (let epoch = 0; ; epoch++) {
  using share = key.share(epoch);
  using setup = testSetup();
  using further = testSetup(['alice', 'bob']);
  const { keyId, shid } = share.sharing;
  keystore.addSharing(share, 'refresh', setup);
  keystore.confirmSharing(keyId, shid);
  keystore.addSetup(keyId, shid, further);
  keystore.eraseSetup(keyId, shid, setup.info.id);
  // The parent kills this process soon after this message.
  if (epoch === 2) process.send!('changing');
}
