// Tests that a resharing cannot be used to bypass a freeze.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { encode } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { encodeFrame } from '#src/mpc/protocol/session/frames.js';
import { checkResharing } from '#src/signer/party/freezes/check.js';
import { freezesOf } from '#src/signer/party/freezes/freezes.js';
import { reshare } from '#src/signer/party/operations/reshare.js';
import { CONSOLES } from '../../../support/approvals/approvals.js';
import { isFrozen, signedFreeze } from '../../../support/approvals/freezes.js';
import { assertAgreement, failure } from '../../../support/daemons/daemons.js';
import { HOLDERS, HoldersOfKey } from '../../../support/daemons/holders.js';
import { until } from '../../../support/until.js';

const shared = new HoldersOfKey();
after(() => shared[Symbol.dispose]());

const ALL = [...HOLDERS, 'dave'];

test("a new holder stores the approvers' freezes before its share, and knows which were lifted", async () => {
  const holders = await shared.start({}, ALL);
  const key = printId(holders.sharing.keyId);
  const make = () => signedFreeze('ann', { key, policy: 'ab'.repeat(32) }, CONSOLES.alice);
  const [standing, lifted, disputed] = [make(), make(), make()];
  // No party can verify these freezes, so they can reach the new holder only through the resharing.
  holders.at('alice').context.keys.freezer.take(standing, new Date(), ['bob']);
  holders.at('alice').context.keys.freezer.take(disputed, new Date(), ['bob']);
  for (const self of ['alice', 'charlie']) freezesOf(holders.at(self).keystore).lift(lifted);
  freezesOf(holders.at('bob').keystore).lift(disputed);

  const { keystore } = holders.at('dave');
  const addSharing = keystore.addSharing.bind(keystore);
  keystore.addSharing = (...share) => {
    assert.ok(freezesOf(keystore).isActive(standing));
    addSharing(...share);
  };
  await holders.runOperation('alice', 'reshare', { policy: { and: ['charlie', 'dave'] } });
  const freezes = freezesOf((await holders.daemons.restart('dave')).keystore);
  assert.deepEqual(
    [standing, lifted, disputed].map((each) => [freezes.isActive(each), freezes.isLifted(each)]),
    [
      [true, false],
      [false, true],
      [true, false],
    ],
  );
  assert.match(
    (await failure(holders.assertSigns(['dave', 'charlie'].toSorted()))).message,
    /frozen at \w+ by ann/,
  );
  await assertAgreement(holders.daemons);
});

test('a new holder that fails just before it stores its share has the freezes already', async () => {
  const holders = await shared.start({}, ALL);
  const key = printId(holders.sharing.keyId);
  const freeze = signedFreeze('ann', { key, policy: 'ab'.repeat(32) }, CONSOLES.alice);
  holders.at('alice').context.keys.freezer.take(freeze, new Date(), ['bob']);
  holders.at('dave').keystore.addSharing = () => {
    throw new MpcError('FILE', 'the disk is full');
  };
  const reshareToDave = () =>
    holders.runOperation('alice', 'reshare', { policy: { and: ['charlie', 'dave'] } });
  await failure(reshareToDave());
  const dave = await holders.daemons.restart('dave');
  assert.deepEqual([holders.key('dave'), isFrozen(dave, key)], [undefined, true]);
  await reshareToDave();
  assert.deepEqual([holders.key('dave')?.sharings.length, isFrozen(dave, key)], [1, true]);
});

test('a new holder blames a holder that sends malformed freezes or those of another key, and stores no share', async () => {
  const holders = await shared.start({}, ALL);
  const other = signedFreeze('ann', { key: '00'.repeat(16), policy: 'ab'.repeat(32) }, CONSOLES.alice);
  for (const told of [{ standing: [other], lifted: [] }, { standing: [] }]) {
    holders.rule = (from, _to, frame) =>
      from === 'bob' && frame.kind === 'round' && frame.round === 'freezes'
        ? [encodeFrame({ ...frame, direct: encode(told as never) })]
        : undefined;
    const { message } = await failure(
      holders.runOperation('alice', 'reshare', { policy: { and: ['charlie', 'dave'] } }),
    );
    assert.match(message, /bob broke the protocol/);
    assert.equal(holders.key('dave'), undefined);
  }
});

test('a party that its operator has frozen refuses a resharing that would bypass the freeze', async () => {
  const holders = await shared.start({}, ALL);
  const key = printId(holders.sharing.keyId);
  const { context, keystore } = holders.at('bob');
  context.keys.freezer.freeze(key, new Date());
  const isAllowed = (params: object): boolean => {
    try {
      checkResharing(keystore, reshare.requestOf(params, holders.at('alice').context));
      return true;
    } catch (error) {
      assert.match(
        String(error),
        /is frozen at bob by its operator, and the new holders could sign without bob/,
      );
      return false;
    }
  };
  const away = { policy: { and: ['alice', 'dave'] } };
  await until(() => freezesOf(keystore).reconciled.size === 3, 'the word of all peers');
  assert.equal(isAllowed(away), true, 'alice and charlie could do it alone');
  assert.equal(isAllowed({ lost: ['charlie'] }), false, 'charlie would get a new share');

  holders.at('charlie').context.keys.freezer.freeze(key, new Date());
  await until(() => freezesOf(keystore).isFrozenAt('charlie', key), "charlie's freeze at bob");
  assert.equal(isAllowed({}), true, 'no holder changes');
  assert.match((await failure(holders.runOperation('alice', 'reshare', away))).message, /is frozen at/);
  freezesOf(keystore).setByPeer('charlie', key, false);
  freezesOf(keystore).reconciled.delete('charlie');
  assert.equal(isAllowed(away), false, 'charlie has not told');

  await holders.runOperation('alice', 'reshare', { lost: ['charlie'], policy: { and: ['bob', 'dave'] } });
  assert.equal(isFrozen(holders.at('bob'), key), true);
  await until(() => freezesOf(holders.at('dave').keystore).isFrozenAt('bob', key), "bob's freeze at dave");
});
