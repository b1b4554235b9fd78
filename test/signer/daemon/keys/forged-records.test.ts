// Tests forged sharing records and confirmations. A record from a peer changes nothing unless this party has
// recomputed its id, or has stored the same record.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { concatBytes, randomBytes } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { proofContext } from '#src/mpc/crypto/zk/context.js';
import * as dlog from '#src/mpc/crypto/zk/dlog.js';
import { makeSharing, type Sharing } from '#src/mpc/protocol/key-share.js';
import { verifyConfirmation } from '#src/mpc/protocol/share-proof.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { type OperationRequest, operationOf } from '#src/signer/party/operations/table.js';
import type { ConfirmedSharing } from '#src/signer/storage/keystore/keystore.js';
import { manifestFile, shareFile } from '#src/signer/storage/keystore/manifest.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { failure, settled } from '../../../support/daemons/daemons.js';
import {
  HOLDERS,
  HONEST,
  type Holders,
  HoldersOfKey,
  WITHOUT_BOB,
} from '../../../support/daemons/holders.js';
import { until } from '../../../support/until.js';

const key = new HoldersOfKey();
after(() => key[Symbol.dispose]());

/** Delivers a confirmation from bob to the party `to`. */
const show = (holders: Holders, to: PartyName, { sharing, confirmation }: ConfirmedSharing): Promise<void> =>
  holders
    .at(to)
    .daemon.receive(
      'bob',
      'certificate',
      encodeControl('certificate', { sharing, certificate: confirmation }),
    );

/** Like `show`, but `to` first asks bob for a confirmation. */
async function answer(holders: Holders, to: PartyName, proved: ConfirmedSharing): Promise<void> {
  holders.keepConfirmations();
  holders.at(to).daemon.confirmations.linkUp('bob');
  await show(holders, to, proved);
}

/**
 * Creates the confirmation that the parties of `sharing` would give. `sharing` must use the shares of the
 * key's first sharing.
 */
function prove(holders: Holders, sharing: Sharing): ConfirmedSharing {
  const { curve, keyId, shid, parties, publicShares } = sharing;
  const sid = randomBytes(32);
  const proofs = parties.map((party) => {
    using share = holders.at(party).keystore.loadShare(keyId, holders.sharing.shid);
    const context = proofContext({ sid }, { step: 'holding', curve }, party, '*', shid);
    const { A, z } = dlog.prove(
      context,
      { X: publicShares.get(party)! },
      { x: share.x.toBigint() },
      randomBytes,
    );
    return concatBytes(A.toBytes(), curve.scalarBytes(z));
  });
  return { sharing, confirmation: { sid, proofs } };
}

/**
 * Forges a record that leaves out charlie. It has no history and reuses the id of a real sharing, so the real
 * proofs of alice and bob verify.
 */
function withoutCharlie({ sharing, confirmation }: ConfirmedSharing): ConfirmedSharing {
  const parties = ['alice', 'bob'];
  const policy = parsePolicy({ and: parties }, parties);
  const forged = { ...sharing, history: undefined, epoch: 50, parties, policy };
  const proofs = confirmation.proofs.slice(0, 2);
  assert.ok(verifyConfirmation(forged, { ...confirmation, proofs }));
  return { sharing: forged, confirmation: { ...confirmation, proofs } };
}

/** Creates a valid record of a sharing that has only the original shares of alice and bob. */
function ofAliceAndBob({ sharing }: Holders, epoch: number): Sharing {
  const parties = ['alice', 'bob'];
  const policy: Policy = parsePolicy({ and: parties }, parties);
  return makeSharing({ ...sharing, policy, epoch }, { ...sharing.history!, sid: randomBytes(32) });
}

test('real proofs for a forged record without history erase nothing', async () => {
  const holders = await key.start();
  const real = holders.at('bob').keystore.lastConfirmed(holders.sharing.keyId)!;
  holders.attempt(1);
  await answer(holders, 'charlie', withoutCharlie(real));
  await answer(holders, 'charlie', withoutCharlie(prove(holders, holders.key('bob')!.sharings[0]!.sharing)));
  assert.equal(holders.epochs('charlie'), '1? 0');
  assert.deepEqual(holders.key('charlie')!.successors, []);
  await holders.assertSigns();
});

test('accepts a confirmation only if it was requested and all its proofs are valid', async () => {
  const warnings: string[] = [];
  const holders = await key.start({ warned: (reason) => warnings.push(reason) });
  await settled();
  const proved = prove(holders, holders.attempt(1));
  await show(holders, 'alice', proved);
  assert.equal(holders.epochs('alice'), '1? 0');
  const { sid, proofs } = proved.confirmation;
  await answer(holders, 'alice', { ...proved, confirmation: { sid, proofs: proofs.with(2, proofs[1]!) } });
  assert.equal(holders.epochs('alice'), '1? 0');
  assert.deepEqual(warnings, ['not all parties have proved their shares']);
  await answer(holders, 'alice', proved);
  assert.equal(holders.epochs('alice'), '1');
});

test('a party erases its share only for the exact sharing that it approved, and not for a later one', async () => {
  const holders = await key.start();
  const approved = ofAliceAndBob(holders, 1);
  holders.at('charlie').keystore.addSuccessor(approved);
  await answer(holders, 'charlie', prove(holders, ofAliceAndBob(holders, 2)));
  assert.equal(holders.epochs('charlie'), '0');
  await answer(holders, 'charlie', prove(holders, approved));
  assert.equal(holders.epochs('charlie'), '');
  assert.deepEqual(
    holders.erasures('charlie').map(({ event, why, by, parties }) => ({ event, why, by, parties })),
    [{ event: 'erased', why: 'left', by: 'parties', parties: ['alice', 'bob'] }],
  );
});

test('`keys forget` accepts only a verifiable record of a later epoch that excludes this party', async () => {
  const holders = await key.start({ clock: new TestClock() });
  const { daemon } = holders.at('charlie');
  const forget = (signal: AbortSignal) => daemon.confirmations.forget(holders.key('charlie')!, signal);
  holders.keepConfirmations();
  for (const forged of [
    withoutCharlie(holders.at('bob').keystore.lastConfirmed(holders.sharing.keyId)!),
    prove(holders, ofAliceAndBob(holders, 0)),
    prove(holders, holders.attempt(1, [])),
  ]) {
    const stop = new AbortController();
    const forgetting = failure(forget(stop.signal));
    await show(holders, 'charlie', forged);
    assert.deepEqual([holders.epochs('charlie'), holders.key('charlie')?.successors], ['0', []]);
    stop.abort(new Error('given up'));
    await forgetting;
  }
  const forgetting = forget(new AbortController().signal);
  await show(holders, 'charlie', prove(holders, ofAliceAndBob(holders, 1)));
  await forgetting;
  assert.deepEqual(
    holders.erasures('charlie').map(({ event, why, by }) => [event, why, by]),
    [['erased', 'left', 'operator']],
  );
});

test('a party asks for a confirmation when signing fails because only a peer has it', async () => {
  const holders = await key.start();
  await settled();
  // Simulate bob making alice store so many attempts that her hello message cannot list the sharing that
  // charlie has confirmed.
  const proved = prove(holders, holders.attempt(1));
  for (let epoch = 2; epoch < 66; epoch += 1) holders.attempt(epoch, ['alice']);
  await answer(holders, 'charlie', proved);
  assert.match((await failure(holders.assertSigns())).message, /no sharing is held by every party/);
  await until(() => holders.epochs('alice').endsWith(' 1'), 'the confirmation at alice');
  await holders.assertSigns();
});

test('a party that bob has cut off gets the confirmation even though bob never ends his request', async () => {
  const holders = await key.start();
  await settled();
  holders.keepConfirmations();
  const cut = { round: 'reshare/confirm', from: ['charlie'] };
  await holders.cutOff(holders.request('bob', 'reshare', {}), cut, () => holders.epochs('alice') === '1');
  await until(() => holders.epochs('charlie') === '1', 'the confirmation at charlie', 10);
});

test('a party that asked too early gets the confirmation as soon as its peer has it', async () => {
  const holders = await key.start();
  await settled();
  const proved = prove(holders, holders.attempt(1));
  holders.at('charlie').daemon.confirmations.linkUp('alice');
  await settled();
  await answer(holders, 'alice', proved);
  await until(() => holders.epochs('charlie') === '1', 'the confirmation at charlie', 10);
});

test('a party keeps its old share if the new one is damaged, and keeps running', async () => {
  const warnings: string[] = [];
  const holders = await key.start({ warned: (reason) => warnings.push(reason) });
  const { keyId, shid } = holders.attempt(1);
  writeFileSync(join(holders.daemons.homes.folderOf('alice'), shareFile(keyId, shid)), 'damaged');
  await answer(holders, 'alice', prove(holders, holders.key('alice')!.sharings[0]!.sharing));
  assert.equal(holders.epochs('alice'), '1? 0');
  assert.match(warnings.join(), /\.share is damaged/);
  assert.deepEqual(holders.at('alice').faults, []);
});

test("a peer's question about a damaged key does not stop the daemon", async (context) => {
  const holders = await key.start();
  const { keyId } = holders.sharing;
  const { keystore, daemon, faults } = holders.at('alice');
  context.mock.method(keystore, 'lastConfirmed', () => {
    throw new MpcError('FILE', `${manifestFile(keyId)} is damaged`);
  });
  await daemon.receive('bob', 'unconfirmed', encodeControl('unconfirmed', { key: keyId, above: 0 }));
  assert.deepEqual(faults, []);
});

type Reshare = Extract<OperationRequest, { operation: 'reshare' }>;

/**
 * Applies `change` to an honest resharing request from bob, and returns alice's reason for refusing the
 * result.
 */
function refusalOf(holders: Holders, change: (honest: Reshare) => Partial<Reshare>, params = {}): string {
  const honest = holders.request('bob', 'reshare', params) as Reshare;
  try {
    operationOf('reshare').participants({ ...honest, ...change(honest) }, holders.at('alice').context);
    return 'none';
  } catch (error) {
    return (error as Error).message;
  }
}

test('refuses to reshare a record that differs from the stored one, even if the sharing id matches', async () => {
  const holders = await key.start();
  assert.equal(
    refusalOf(holders, () => ({})),
    'none',
  );
  for (const fields of [{}, { epoch: 0xfffffffe }]) {
    const forged = ({ sharing }: Reshare) => ({ sharing: { ...sharing, history: undefined, ...fields } });
    assert.match(refusalOf(holders, forged), /^alice has no share of epoch \d+ of /);
  }
});

test('refuses a resharing whose lists of parties are inconsistent', async () => {
  const holders = await key.start({}, [...HOLDERS, 'dave']);
  const params = { policy: { and: ['alice', 'dave'] } };
  for (const change of [
    { holders: ['alice'], newcomers: [{ party: 'dave', fingerprint: '' }] },
    { holders: [...HOLDERS, 'dave'], newcomers: [] },
    { lost: ['charlie'] },
    { parties: HOLDERS },
    { newcomers: [] },
  ])
    assert.match(
      refusalOf(holders, () => change, params),
      /do not fit together/,
      JSON.stringify(change),
    );
  assert.match(
    refusalOf(holders, ({ parties }) => ({ parties: [...parties, 'erin'] }), params),
    /erin are not in/,
  );
});

test('refuses to give new holders key attributes that allow more than those of a current holder', async () => {
  const holders = await key.start({}, [...HOLDERS, 'dave']);
  const { keyId } = holders.sharing;
  const params = { policy: { and: ['alice', 'dave'] } };
  const withAttributes = (change: Partial<Reshare['terms']>): string =>
    refusalOf(holders, ({ terms: attributes }) => ({ terms: { ...attributes, ...change } }), params);
  const set = (change: object): void =>
    holders.at('alice').keystore.changeAttributes(keyId, { ...holders.key('alice')!.terms, ...change });
  const other = /^alice has different attributes for the key/;
  assert.match(withAttributes({ name: 'rehearsal' }), other);
  assert.match(withAttributes({ kinds: ['bytes', 'digest'] }), other);
  set({ state: 'disabled' });
  assert.match(withAttributes({}), other);
  assert.equal(withAttributes({ state: 'disabled' }), 'none');
  set({ state: 'pending-deletion', deletedAt: new Date().toISOString() });
  assert.match(withAttributes({ state: 'disabled' }), other);
});

test('refuses an attribute change or a resharing that gives a key the name of another key', async (context) => {
  const holders = await key.start();
  const alice = holders.at('alice');
  const asNewcomer = { lost: ['alice'] };
  const renamed = holders.request('bob', 'terms', { name: 'taken' });
  const { terms: attributes, ...stored } = holders.key('alice')!;
  const namesake = { ...stored, keyId: randomBytes(16), terms: { ...attributes, name: 'taken' } };
  context.mock.method(alice.keystore, 'find', () => [namesake]);
  assert.throws(() => operationOf('terms').participants(renamed, alice.context), /another key named taken/);
  assert.match(
    refusalOf(holders, (honest) => ({ terms: { ...honest.terms, name: 'taken' } }), asNewcomer),
    /another key named taken/,
  );
});

test('refuses an attribute change that is outdated, or that combines confusable message types', async () => {
  const holders = await key.start();
  const { keystore, context } = holders.at('alice');
  const honest = holders.request('bob', 'terms', { state: 'disabled' });
  assert.ok(honest.operation === 'terms');
  const check = (content: OperationRequest) => () => operationOf('terms').participants(content, context);
  assert.throws(check({ ...honest, kinds: ['bytes', 'text'] }), /must not sign/);
  for (const number of [1, 2]) {
    keystore.changeAttributes(honest.key, { ...holders.key('alice')!.terms, number });
    assert.throws(check(honest), /alice has newer attributes/);
  }
});

test('shows approvers that a leaving party erases its share, even if that party contributes none', async () => {
  const holders = await key.start();
  const honest = holders.request('bob', 'reshare', { policy: { and: ['alice', 'bob'] } }) as Reshare;
  const asked = { ...honest, holders: ['alice', 'bob'] };
  const [read] = await operationOf('reshare').decode!(asked, holders.at('charlie').context);
  const names = read!.fields.filter(({ value }) => value === 'charlie').map(({ name }) => name);
  assert.deepEqual(names, ['leaves, and erases its share']);
});

test('a key from version 0.1.0 has its confirmation relayed, and can be reshared', async () => {
  const holders = await key.start();
  const { keyId, shid } = holders.sharing;
  // Version 0.1.0 listed the parties in the order of the cluster file.
  const old = {
    ...holders.sharing,
    shid: randomBytes(32),
    epoch: 1,
    history: undefined,
    parties: HOLDERS.toReversed(),
  };
  const proved = prove(holders, old);
  for (const self of HOLDERS) {
    const { keystore } = holders.at(self);
    using share = keystore.loadShare(keyId, shid);
    keystore.addSharing({ ...share, sharing: old }, 'refresh');
  }
  for (const self of HONEST) await answer(holders, self, proved);
  assert.deepEqual(
    HONEST.map((self) => holders.epochs(self)),
    ['1', '1'],
  );
  await holders.loseBob();
  const { sharing } = await holders.runOperation('alice', 'reshare', WITHOUT_BOB);
  assert.ok(sharing?.history);
  await holders.assertSigns();
});
