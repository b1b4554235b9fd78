/** A state folder of format 1 must always remain readable. */
import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { fromHex, Secret } from '#src/core/bytes.js';
import { changePassphrase } from '#src/party/change-passphrase.js';
import { Keystore } from '#src/storage/keystore/keystore.js';
import { COST, contents, secretOf, temporaryFolder } from '../../support/storage/stored-keys.js';

// Compiled tests run from dist/test, but the fixtures are in test/.
const fixture = fileURLToPath(new URL('../../../../test/fixtures/keystore-1', import.meta.url));
const { folder: root, remove } = temporaryFolder();
after(remove);
const live = Secret.live;
after(() => assert.equal(Secret.live, live, 'secrets are left'));

/** Copies the fixture and sets the file modes, which Git does not preserve. */
function copyOfFixture(copy = 'alice'): string {
  const folder = join(root, copy);
  mkdirSync(folder, { mode: 0o700 });
  for (const name of readdirSync(fixture)) {
    if (name === 'README.md' || name === 'contents.json') continue;
    copyFileSync(join(fixture, name), join(folder, name));
    chmodSync(join(folder, name), 0o600);
  }
  return folder;
}

test('a state folder of format 1 can be read and changed', async () => {
  const folder = copyOfFixture();
  const expected = JSON.parse(readFileSync(join(fixture, 'contents.json'), 'utf8'));
  using passphrase = secretOf('correct horse battery staple');
  {
    using keystore = await Keystore.open({ folder, party: 'alice', passphrase, create: false });
    assert.deepEqual(JSON.parse(JSON.stringify(contents(keystore))), expected);
    for (const { terms: attributes } of keystore.keys())
      assert.deepEqual([attributes.name, attributes.kinds, attributes.state], [null, ['bytes'], 'enabled']);
    const [{ keyId, sharings }] = expected;
    keystore.confirmSharing(fromHex(keyId)!, fromHex(sharings[0].shid)!);
  }
  using keystore = await Keystore.open({ folder, party: 'alice', passphrase, create: false });
  const [first, ...others] = expected;
  const confirmed = { ...first, sharings: [{ ...first.sharings[0], confirmed: true }] };
  assert.deepEqual(JSON.parse(JSON.stringify(contents(keystore))), [confirmed, ...others]);
});

test('the passphrase of a state folder of format 1 can be changed', async () => {
  using passphrase = secretOf('correct horse battery staple');
  using next = secretOf('the next passphrase');
  const options = {
    folder: copyOfFixture('changed'),
    party: 'alice',
    passphrase,
    create: false,
    scrypt: COST,
  };
  await changePassphrase(options, next);
  using keystore = await Keystore.open({ ...options, passphrase: next });
  assert.deepEqual(
    JSON.parse(JSON.stringify(contents(keystore))),
    JSON.parse(readFileSync(join(fixture, 'contents.json'), 'utf8')),
  );
});
