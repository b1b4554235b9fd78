// Tests that alice and charlie can remove a dishonest bob, whatever he did before. Afterwards they keep no
// share that fits his, and can still use the key.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { makeSharing } from '#src/mpc/protocol/key-share.js';
import { maxRevisionAt } from '#src/policy/key-attributes.js';
import { MAX_INTERRUPTED_REFRESHES } from '#src/signer/party/operations/refresh.js';
import { type OperationRequest, operationOf } from '#src/signer/party/operations/table.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { assertAgreement, failure, refreshContent } from '../../../support/daemons/daemons.js';
import {
  HOLDERS,
  HONEST,
  type Holders,
  HoldersOfKey,
  WITHOUT_BOB,
} from '../../../support/daemons/holders.js';

const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

/** Removes bob by a resharing, and returns the epoch of the new sharing. */
async function removeBob(holders: Holders, self = 'alice'): Promise<number> {
  await holders.loseBob();
  const { epoch } = (await holders.runOperation(self, 'reshare', WITHOUT_BOB)).sharing!;
  for (const party of HONEST) {
    assert.equal(holders.epochs(party), String(epoch));
    assert.deepEqual(holders.key(party)!.successors, []);
  }
  return epoch;
}

const stateAt = (holders: Holders, self: string): string => holders.key(self)!.terms.state;

/** Runs an attribute change from bob, and interrupts it so that alice stores it and charlie does not. */
const changeHalf = (holders: Holders, content: OperationRequest): Promise<void> =>
  holders.cutOff(
    content,
    { round: 'terms/number echo', from: ['charlie'] },
    () => holders.key('alice')!.terms.number > 0,
  );

for (const self of HONEST)
  test(`after a half-completed attribute change, ${self} removes bob, and each party keeps its own attributes`, async () => {
    const holders = await key.start();
    await changeHalf(holders, holders.request('bob', 'terms', { state: 'disabled', name: 'renamed' }));
    await removeBob(holders, self);
    assert.deepEqual(
      HONEST.map((party) => stateAt(holders, party)),
      ['disabled', 'enabled'],
    );
    const { message } = await failure(holders.runOperation('charlie', 'terms', { state: 'enabled' }));
    assert.match(message, /alice has newer attributes for the key \w+: ask at alice/);
    await holders.runOperation('alice', 'terms', { state: 'enabled' });
    await holders.assertSigns();
    await assertAgreement(holders.daemons);
  });

test('a party that is gone cannot prevent the others from cancelling a deletion', async () => {
  const holders = await key.start({}, [...HOLDERS, 'dave']);
  await holders.runOperation('bob', 'delete', {});
  const toDave = { lost: ['bob'], policy: { and: [...HONEST, 'dave'] } };
  assert.throws(() => holders.request('alice', 'reshare', toDave), /is to be deleted/);
  await removeBob(holders);
  assert.equal(stateAt(holders, 'charlie'), 'pending-deletion');
  await holders.runOperation('alice', 'terms', { state: 'enabled' });
  await holders.assertSigns();
});

test('an attribute number that was pushed to its limit at one party blocks changes for at most a second', async () => {
  const clock = new TestClock();
  const holders = await key.start({ clock });
  const withNumber = (number: number) => ({
    ...holders.request('bob', 'terms', { state: 'disabled' }),
    number,
  });
  const { message } = await failure(holders.run('bob', withNumber(maxRevisionAt(clock.now()) + 1)));
  assert.match(message, /of the key attributes is too early by the clock of /);
  // After a failed request, bob's next request is delayed, so advance the clock.
  clock.pass(1000);
  await changeHalf(holders, withNumber(maxRevisionAt(clock.now())));
  await removeBob(holders);
  clock.pass(1000);
  await holders.runOperation('alice', 'terms', { state: 'enabled' });
  await holders.assertSigns();
});

test('a resharing cannot give a new holder an attribute number so high that no change can follow', async () => {
  const clock = new TestClock();
  const holders = await key.start({ clock }, [...HOLDERS, 'dave']);
  const honest = holders.request('bob', 'reshare', { policy: { and: ['alice', 'dave'] } });
  assert.ok(honest.operation === 'reshare');
  const number = maxRevisionAt(clock.now()) + 3_600;
  await holders.run('bob', { ...honest, terms: { ...honest.terms, number } });
  clock.pass(1000);
  await holders.runOperation('dave', 'terms', { state: 'disabled' });
  assert.equal(stateAt(holders, 'alice'), 'disabled');
});

test('a sharing whose epoch bob has pushed to the limit is erased with the other old sharings', async () => {
  const holders = await key.start();
  const { context, keystore } = holders.at('bob');
  const ahead = makeSharing({ ...holders.sharing, epoch: 1000 }, holders.sharing.history!);
  keystore.addSuccessor(ahead);
  holders.keepConfirmations();
  context.keys.confirm = () => {};
  await holders.cutOff(holders.request('bob', 'refresh', {}), { round: 'refresh/confirm' }, () =>
    HONEST.every((self) => holders.epochs(self) === '1000? 0'),
  );
  assert.equal(await removeBob(holders), 1000);
  assert.deepEqual(
    holders.erasures('alice').map(({ epoch }) => epoch),
    [1000, 0],
  );
  await holders.assertSigns();
});

test('a leaving party also erases a sharing that has the same epoch as the new one', async () => {
  const holders = await key.start();
  holders.attempt(1000);
  await holders.runOperation('alice', 'reshare', { policy: { and: ['alice', 'bob'] } });
  assert.deepEqual(
    HOLDERS.map((self) => holders.epochs(self)),
    ['1000', '1000', ''],
  );
});

test('a refresh uses a higher epoch than all unconfirmed resharings, so that none of them can take effect later', async () => {
  const holders = await key.start();
  const policy = parsePolicy({ and: ['alice', 'bob'] }, ['alice', 'bob']);
  const history = { ...holders.sharing.history!, sid: randomBytes(32) };
  holders
    .at('charlie')
    .keystore.addSuccessor(makeSharing({ ...holders.sharing, policy, epoch: 500 }, history));
  await holders.runOperation('alice', 'refresh', {});
  assert.deepEqual([holders.epochs('charlie'), holders.key('charlie')!.successors], ['501', []]);
});

test('the parties keep track of a new holder that may have a share from a resharing that bob interrupted', async () => {
  const holders = await key.start({}, [...HOLDERS, 'dave']);
  holders.keepConfirmations();
  const content = holders.request('bob', 'reshare', { policy: { threshold: 2, of: [...HOLDERS, 'dave'] } });
  const all = [...HONEST, 'dave'];
  await holders.cutOff(content, { round: 'reshare/confirm', from: all }, () =>
    all.every((self) => holders.epochs(self).startsWith('1?')),
  );
  const { context } = holders.at('alice');
  const refresh = refreshContent(holders.sharing);
  assert.throws(
    () => operationOf('refresh').participants(refresh, context),
    /dave may have a share from an interrupted resharing/,
  );
  const honest = holders.request('alice', 'reshare', WITHOUT_BOB);
  const [read] = await operationOf('reshare').decode!(
    { ...honest, parties: HONEST } as OperationRequest,
    context,
  );
  assert.match(read!.fields.find(({ value }) => value === 'dave')!.name, /may have a share of an attempt/);
  await removeBob(holders);
  assert.equal(holders.epochs('dave'), '');
});

test('a party that was offline and becomes a holder again takes the attributes of the current holders', async () => {
  const holders = await key.start({}, ['alice', 'bob']);
  await holders.runOperation('alice', 'reshare', { policy: { and: ['alice', 'bob'] } });
  await holders.runOperation('alice', 'terms', { name: 'treasury', kinds: ['text'], state: 'disabled' });
  await holders.daemons.start('charlie');
  await holders.runOperation('alice', 'reshare', { policy: { threshold: 2, of: HOLDERS } });
  assert.deepEqual(holders.key('charlie')!.terms, holders.key('alice')!.terms);
});

test('a name conflict with another key at one holder does not prevent the removal of bob', async (context) => {
  const holders = await key.start();
  const { keyId, terms: attributes, ...stored } = holders.key('alice')!;
  holders.at('alice').keystore.changeAttributes(keyId, { ...attributes, name: 'taken' });
  const namesake = { ...stored, keyId: randomBytes(16), terms: { ...attributes, name: 'taken' } };
  context.mock.method(holders.at('charlie').keystore, 'find', () => [namesake]);
  await removeBob(holders);
});

test('an attribute number that was accepted under a wrong clock does not block later changes', async () => {
  const holders = await key.start();
  const { keyId, terms: attributes } = holders.key('alice')!;
  holders
    .at('alice')
    .keystore.changeAttributes(keyId, { ...attributes, state: 'disabled', number: 0xffffffff });
  await holders.runOperation('alice', 'terms', { state: 'enabled' });
  await holders.assertSigns();
});

test('refuses to reshare from an unconfirmed sharing at the epoch limit of the sharing in force', async () => {
  const holders = await key.start();
  const attempt = holders.attempt(1000);
  holders.keepConfirmations();
  holders.at('bob').keystore.confirmSharing(attempt.keyId, attempt.shid);
  const { message } = await failure(holders.runOperation('bob', 'reshare', {}));
  assert.match(message, /has not seen epoch 1000 confirmed/);
  await removeBob(holders);
});

test('many interrupted refreshes do not hide the confirmed sharing', async () => {
  const holders = await key.start({}, [...HOLDERS, 'dave']);
  for (let epoch = 1; epoch <= 20; epoch += 1) holders.attempt(epoch, HONEST);
  await holders.loseBob();
  await holders.runOperation('alice', 'reshare', { lost: ['bob'], policy: { and: [...HONEST, 'dave'] } });
  assert.deepEqual(
    [...HONEST, 'dave'].map((self) => holders.epochs(self)),
    ['21', '21', '21'],
  );
});

test('signing with a sharing does not confirm it, but the proofs of all parties do', async () => {
  const holders = await key.start();
  const { keyId } = holders.attempt(1);
  await holders.assertSigns();
  assert.equal(holders.epochs('alice'), '1? 0');
  await holders.run('alice', refreshContent(holders.sharing));
  assert.equal(holders.epochs('alice'), '1');
  assert.equal(holders.at('alice').keystore.lastConfirmed(keyId)?.confirmation.proofs.length, 3);
});

test('a party also checks the interrupted attempts that do not fit into its message', async () => {
  const holders = await key.start();
  const { keystore } = holders.at('charlie');
  const { publicShares, history } = holders.sharing;
  const ofOthers = new Map([
    ['dave', publicShares.get('alice')!],
    ['erin', publicShares.get('bob')!],
  ]);
  const policy = parsePolicy({ and: ['dave', 'erin'] }, ['dave', 'erin']);
  keystore.addSuccessor(
    makeSharing({ ...holders.sharing, policy, publicShares: ofOthers, epoch: 1 }, history!),
  );
  for (let epoch = 2; epoch <= 20; epoch += 1) holders.attempt(epoch, ['charlie']);
  const { message } = await failure(holders.runOperation('alice', 'reshare', {}));
  assert.match(message, /dave, erin are not here, and could use their shares of epoch 1/);
});

test('interrupted refreshes cannot fill the disk, and a resharing removes their shares', async () => {
  const holders = await key.start();
  for (let epoch = 1; epoch <= MAX_INTERRUPTED_REFRESHES; epoch += 1) holders.attempt(epoch, ['alice']);
  const { message } = await failure(holders.runOperation('bob', 'refresh', {}));
  assert.match(message, /alice keeps the shares of 200 interrupted refreshes: run reshare/);
  await removeBob(holders);
  await holders.runOperation('alice', 'refresh', {});
});
