/** A participant refuses requests of a time of which it cannot remember what has begun, and records nothing of them. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { newNonce } from '#src/party/operations/fields.js';
import { DaemonsWithKey, failure, nobody, signContent } from '../../support/daemons/daemons.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

test('a request that is so old that it may have been signed and forgotten is refused', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const { audit } = daemons.at('bob');
  const { n } = audit.head;
  const madeAt = (time: number) =>
    signContent(sharing, { nonce: newNonce({ clock: { now: () => new Date(time) }, random: randomBytes }) });
  const { code, message } = await failure(daemons.at('alice').daemon.ask(madeAt(0), nobody()));
  assert.equal(code, 'REJECTED');
  assert.match(message, /the request was made too long ago: see that your clock is right/);
  assert.equal(audit.head.n, n);
  const old = await daemons.at('alice').daemon.ask(madeAt(1), nobody());
  assert.equal(old.signatures?.length, 1);
});
