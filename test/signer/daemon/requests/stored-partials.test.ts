/**
 * Tests what happens to the stored partial signatures of a durable request when its attempt cannot simply be
 * finished.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { copyFileSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { isEcdsa } from '#src/mpc/crypto/curve/names.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { ControlBody } from '#src/signer/daemon/control-messages.js';
import { ABSENT_MILLIS } from '#src/signer/daemon/requests/chooser.js';
import { cancelled } from '#src/signer/daemon/requests/request-errors.js';
import { decisionAt } from '../../../support/approvals/people.js';
import { COIN_CURVES, type CoinCurve } from '../../../support/daemons/coins.js';
import { assertAgreement, nobody, refreshContent } from '../../../support/daemons/daemons.js';
import { atCounting, NOTHING_COUNTED } from '../../../support/daemons/gate.js';
import {
  nameOf,
  type Payment,
  type Payments,
  PaymentsWithKey,
  REQUEST_MILLIS,
  SHARE,
  sends,
} from '../../../support/daemons/stored-partials.js';
import { garbled } from '../../../support/protocol/memory-network.js';
import { copyFolder } from '../../../support/storage/copy-folder.js';
import { either } from '../../../support/torture.js';
import { until } from '../../../support/until.js';

const keys = COIN_CURVES.map((curve) => new PaymentsWithKey(['alice', 'bob', 'charlie'], 2, curve));
after(() => {
  for (const key of keys) key[Symbol.dispose]();
});

/** Registers a test for each curve. A short test run covers only secp256k1 and the curves in `also`. */
function onKeys(
  name: string,
  body: (payments: Payments) => Promise<void>,
  ...also: readonly CoinCurve[]
): void {
  for (const key of keys)
    if (either(key.curve === 'secp256k1' || also.includes(key.curve), true))
      test(`${name}, on ${key.curve}`, async () => {
        using payments = await key.make();
        await body(payments);
      });
}

const isOfEcdsa = ({ sharing }: Payments): boolean => isEcdsa(sharing.curve.name);

/**
 * Starts a payment, and kills `victim` just as `from` is about to send its partial signature. At that point,
 * `from` has already written its `signing` record.
 */
async function cutOff(payments: Payments, victim: PartyName, from: PartyName, receiver?: string) {
  const killed = payments.killAt(victim, sends(from, SHARE));
  const payment = await payments.pay(receiver);
  await killed;
  return payment;
}

/** Waits until alice has seen the attempt fail. */
const waitsToFinish = ({ daemons }: Payments, { id }: Payment) =>
  until(() => daemons.at('alice').daemon.initiator.find(id)?.cutOff, 'alice waits to finish the attempt');

async function assertFails(payments: Payments, payment: Payment, state: string, message: RegExp) {
  const end = await payments.end(payment);
  assert.equal(end.state, state);
  assert.ok('error' in end);
  assert.match(end.error.message, message);
  assert.equal(end.error.code === 'UNDECIDED', state === 'undecided');
}

/**
 * Copies the state folder of `self`. Returns a function that restores the files whose names begin with
 * `prefix`.
 */
function imageOf({ daemons: { homes } }: Payments, self: PartyName): (prefix?: string) => void {
  const [folder, image] = [homes.folderOf(self), homes.folderOf(`image of ${self}`)];
  copyFolder(folder, image);
  return (prefix = '') => {
    const names = (path: string): string[] =>
      readdirSync(path, { withFileTypes: true }).flatMap((entry) =>
        entry.isFile() && entry.name.startsWith(prefix) && !entry.name.includes('lock') ? [entry.name] : [],
      );
    for (const name of names(folder)) rmSync(join(folder, name));
    for (const name of names(image)) copyFileSync(join(image, name), join(folder, name));
  };
}

/** Sends bob a hand-made `begin` message from alice. Returns the reason why bob refuses it. */
async function refusalOf(payments: Payments, { id }: Payment, more: Partial<ControlBody<'begin'>>) {
  payments.sent = [];
  const requests = [{ id: fromHex(id)!, attempt: Date.now() }];
  const begin = { requests, parties: ['alice', 'bob'], exclusive: false, presignatures: [], ...more };
  payments.daemons.at('alice').context.post('bob', 'begin', begin);
  const sent = await until(() => payments.sent.find(({ from }) => from === 'bob'), 'an answer of bob');
  assert.notEqual(nameOf(sent), 'hello');
  const { frame } = await until(() => payments.sent.find(sends('bob', 'failed')), 'the refusal of bob');
  return frame.kind === 'control' ? Buffer.from(frame.body).toString() : '';
}

onKeys(
  'a partial signature is on disk before `ready` is sent, but only for a durable request',
  async (payments) => {
    const stored: number[] = [];
    payments.trap = (sent) =>
      void (nameOf(sent) === 'ready' && stored.push(payments.tableAt(sent.from).keys().length));
    await payments.end(await payments.pay('alice', false));
    assert.deepEqual(stored, [0, 0]);
    for (const self of ['alice', 'bob']) {
      const killed = payments.killAt(self, sends(self, 'ready'));
      const payment = await payments.pay();
      await killed;
      await payments.start(self);
      assert.ok(payments.tableAt(self).has(payment.id), self);
      if (self === 'alice')
        payments.daemons
          .at(self)
          .daemon.initiator.answers.giveUp(payment.id, { error: cancelled(), state: 'cancelled' });
      await payments.rest();
    }
  },
  'Ed25519',
);

onKeys(
  'another quorum signs if a signer that has released its partial signature stays down',
  async (payments) => {
    const payment = await cutOff(payments, 'bob', 'bob');
    await waitsToFinish(payments, payment);
    payments.clock.pass(ABSENT_MILLIS);
    assert.equal((await payments.end(payment)).state, 'done');
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing done', 'signing undecided', 'signing done']);
    assert.deepEqual(payments.spendTotals(), [1, 1, 1]);
    payments.assertOneSignature(payment);
    await assertAgreement(payments.daemons);
  },
  'BIP-340',
);

onKeys(
  'a signer that returns before another attempt stores a partial signature finishes its attempt',
  async (payments) => {
    const payment = await cutOff(payments, 'bob', 'bob');
    await waitsToFinish(payments, payment);
    payments.trap = (sent) => (sends('charlie', 'answer')(sent) ? [] : undefined);
    payments.clock.pass(ABSENT_MILLIS);
    await until(() => payments.recordsAt('charlie', payment).length > 0, 'charlie is asked');
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing done', 'signing done', 'done']);
  },
);

onKeys('a restarted initiator remembers the attempt that it has abandoned', async (payments) => {
  const payment = await cutOff(payments, 'bob', 'bob');
  await waitsToFinish(payments, payment);
  const killed = payments.killAt('alice', sends('charlie', SHARE));
  payments.clock.pass(ABSENT_MILLIS);
  await killed;
  await payments.start('bob');
  await payments.start('alice', payment);
  await payments.rest();
  assert.deepEqual(payments.logs(payment), ['signing done', 'signing undecided', 'signing done']);
  assert.equal(payments.partialSignaturesOf('charlie').size, 1);
});

onKeys(
  'a request that expires after the initiator released its partial signature is undecided',
  async (payments) => {
    const payment = await cutOff(payments, 'bob', 'alice', 'bob');
    await waitsToFinish(payments, payment);
    payments.clock.pass(ABSENT_MILLIS);
    const { initiator } = payments.daemons.at('alice').daemon;
    assert.equal(initiator.find(payment.id)?.state, 'running');
    assert.throws(() => initiator.cancel(payment.id), /too late/);
    payments.clock.pass(REQUEST_MILLIS);
    await assertFails(payments, payment, 'undecided', /could not be finished: .* no connection to bob/);
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing undecided', 'failed', '']);
    assert.deepEqual(payments.spendTotals(), [1, 0, 0]);
  },
);

onKeys(
  'if all parties are receivers, an initiator that has released its partial signature keeps its quorum',
  async (payments) => {
    const killed = payments.killAt('bob', sends('bob', SHARE));
    const payment = await payments.pay('all');
    await killed;
    await until(() => payments.logs(payment)[0] === 'signing', 'alice has given her share');
    await waitsToFinish(payments, payment);
    payments.clock.pass(ABSENT_MILLIS);
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing done', 'signing done', '']);
  },
);

onKeys(
  'the only receiver can cancel until the other partial signatures arrive, and then counts nothing',
  async (payments) => {
    const payment = await cutOff(payments, 'bob', 'bob');
    await waitsToFinish(payments, payment);
    payments.daemons.at('alice').daemon.initiator.cancel(payment.id);
    await assertFails(payments, payment, 'cancelled', /cancelled/);
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['failed', 'signing undecided', '']);
    assert.deepEqual(payments.spendTotals(), [0, 1, 0]);
  },
);

onKeys(
  'a signer never creates a second partial signature',
  async (payments) => {
    const payment = await cutOff(payments, 'alice', 'bob');
    await payments.start('alice');
    assert.match(await refusalOf(payments, payment, {}), /too late/);
    assert.deepEqual(payments.logs(payment).slice(1), ['signing', '']);
  },
  'Ed25519',
);

onKeys(
  'a stored partial signature is sent only for the quorum, receivers and digests of its attempt',
  async (payments) => {
    const payment = await cutOff(payments, 'alice', 'bob');
    await payments.start('alice');
    const table = payments.tableAt('bob');
    const entry = table.get(payment.id);
    const items = [{ ...entry.items[0], digest: new Uint8Array(32) }];
    for (const [changed, why] of [
      [{ quorum: ['bob', 'charlie'] }, /another quorum or other receivers/],
      [{ receivers: ['bob'] }, /another quorum or other receivers/],
      [{ items }, /other digests/],
      // This simulates a journal that is older than the audit log.
      [{ isGiven: false }, /no stored partial/],
    ] as const) {
      table.put(payment.id, { ...entry, ...changed });
      assert.match(await refusalOf(payments, payment, { again: true }), why);
    }
  },
);

onKeys(
  'signers send nothing if their stored partial signatures have different nonce points',
  async (payments) => {
    const payment = await cutOff(payments, 'alice', 'alice', 'bob');
    const table = payments.tableAt('bob');
    const entry = table.get(payment.id);
    const other = isOfEcdsa(payments)
      ? { R: payments.sharing.publicKey.toBytes() }
      : { presignature: new Uint8Array(32) };
    table.put(payment.id, { ...entry, items: [{ ...entry.items[0], ...other }] });
    await payments.start('alice', payment);
    await assertFails(payments, payment, 'undecided', isOfEcdsa(payments) ? /nonce point 1/ : /nonces 1/);
    assert.equal(payments.partialSignaturesOf('alice').size, 0);
  },
  'Ed25519',
);

for (const stop of ['rejection', 'rejection that only the gate sees', 'freeze'])
  onKeys(`a partial signature is not sent again after a ${stop}`, async (payments) => {
    const payment = await cutOff(payments, 'alice', 'bob');
    const bob = payments.daemons.at('bob');
    const act = (): void => {
      if (stop === 'freeze') bob.context.keys.freezer.freeze(printId(payments.sharing.keyId), new Date());
      else {
        const approval = decisionAt(bob, 'ann', payment.id, { decision: 'rejected' });
        if (stop === 'rejection') bob.context.decisions.decide(payment.id, approval);
        else Object.assign(bob.context.decisions.ofApprovers, { rejectionOf: () => ({ approval }) });
      }
    };
    payments.sent = [];
    // Act when alice sends `ready`, so that the session has already begun.
    payments.trap = (sent) => void (sends('alice', 'ready')(sent) && sent.to === 'bob' && act());
    await payments.start('alice', payment);
    await payments.rest();
    assert.equal(payments.partialSignaturesOf('bob').size, 0);
    assert.equal(payments.logs(payment)[1], 'signing undecided');
  });

onKeys(
  'stored partial signatures survive a refresh',
  async (payments) => {
    const payment = await cutOff(payments, 'alice', 'bob');
    await payments.start('alice');
    await payments.daemons.at('alice').daemon.ask(refreshContent(payments.sharing), nobody());
    payments.daemons.kill('alice');
    await payments.start('alice', payment);
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing done', 'signing done', '']);
    payments.assertOneSignature(payment);
    await assertAgreement(payments.daemons);
  },
  'Ed25519',
  'BIP-340',
);

onKeys(
  'an attempt that has stored no partial signature starts again after a refresh',
  async (payments) => {
    const killed = payments.killAt('alice', sends('alice', isOfEcdsa(payments) ? 'hello' : 'nonces'));
    const payment = await payments.pay();
    await killed;
    await payments.start('alice');
    await payments.daemons.at('alice').daemon.ask(refreshContent(payments.sharing), nobody());
    payments.daemons.kill('alice');
    await payments.start('alice', payment);
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing done', 'signing done', '']);
    const signing = payments.recordsAt('bob', payment).find((record) => record.event === 'signing');
    assert.equal(signing?.epoch, 1);
    payments.assertOneSignature(payment);
    await assertAgreement(payments.daemons);
  },
  'BIP-340',
);

onKeys(
  'an initiator restored from before its partial signature reports undecided, and asks nobody to sign',
  async (payments) => {
    let killed = payments.killAt('alice', sends('alice', 'request'));
    const payment = await payments.pay();
    await killed;
    const restore = imageOf(payments, 'alice');
    killed = payments.killAt('alice', sends('alice', 'end'));
    await payments.start('alice', payment);
    await killed;
    restore();
    payment.ends.length = 0;
    await payments.start('alice', payment);
    await assertFails(payments, payment, 'undecided', /bob says that the request may be signed already/);
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['undecided', 'signing undecided', '']);
  },
);

onKeys(
  'an initiator restored with its partial signature gets the same signature again',
  async (payments) => {
    const payment = await cutOff(payments, 'alice', 'bob');
    const restore = imageOf(payments, 'alice');
    const killed = payments.killAt('alice', sends('alice', 'end'));
    await payments.start('alice', payment);
    await killed;
    restore();
    await payments.start('alice', payment);
    await payments.rest();
    assert.equal(payment.ends.length, 2);
    payments.assertOneSignature(payment);
    assert.equal(payments.partialSignaturesOf('bob').size, 1);
  },
  'BIP-340',
);

onKeys(
  'a signer that has lost its journal creates no second partial signature, and another party signs',
  async (payments) => {
    const restore = imageOf(payments, 'bob');
    const payment = await cutOff(payments, 'bob', 'bob');
    restore('journal-');
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing done', 'signing undecided', 'signing done']);
  },
);

onKeys(
  'a receiver that is restored from an old copy leaves the request undecided at the initiator',
  async (payments) => {
    await payments.end(await payments.pay());
    await payments.rest();
    const restore = imageOf(payments, 'bob');
    const payment = await cutOff(payments, 'bob', 'alice', 'bob');
    restore();
    await payments.start('bob');
    await assertFails(payments, payment, 'undecided', /bob has no stored partial/);
    assert.equal(payments.partialSignaturesOf('alice').size, 1);
  },
);

onKeys(
  'a wrong partial signature fails the request, and the only receiver does not count its amount',
  async (payments) => {
    payments.trap = (sent) =>
      sends('bob', SHARE)(sent) && sent.frame.kind === 'round' ? [garbled(sent.frame)] : undefined;
    const payment = await payments.pay();
    await assertFails(
      payments,
      payment,
      'failed',
      isOfEcdsa(payments) ? /does not verify/ : /bob broke the protocol/,
    );
    await payments.rest();
    assert.deepEqual(payments.logs(payment), ['signing failed', 'signing undecided', '']);
    assert.deepEqual(payments.spendTotals(), [0, 1, 0]);
  },
  'Ed25519',
);

for (const victim of ['alice', 'bob'])
  onKeys(
    `a request is counted once if ${victim} is killed between the spend totals and the audit record`,
    async (payments) => {
      const killed = new Promise<void>((resolve) =>
        atCounting(payments.daemons.at(victim), (count) => {
          count();
          payments.daemons.kill(victim);
          resolve();
          return NOTHING_COUNTED;
        }),
      );
      const payment = await payments.pay();
      await killed;
      if (victim === 'alice') {
        await payments.start(victim);
        assert.equal(payments.spendTotals()[0], 0, 'an unsigned amount is taken back');
        payments.daemons.kill(victim);
      }
      await payments.start(victim, payment);
      await payments.rest();
      assert.deepEqual(payments.logs(payment), ['signing done', 'signing done', '']);
      assert.deepEqual(payments.spendTotals(), [1, 1, 0]);
    },
  );

onKeys(
  'the amount of a request that is not durable stays counted after a kill before its record',
  async (payments) => {
    const alice = payments.daemons.at('alice');
    atCounting(alice, (count) => {
      count();
      alice.context.sync();
      payments.daemons.kill('alice');
      return NOTHING_COUNTED;
    });
    const payment = await payments.pay('alice', false);
    await until(() => alice.end.signal.aborted, 'the kill');
    await payments.start('alice');
    assert.deepEqual([payments.logs(payment)[0], payments.spendTotals()[0]], ['failed', 1]);
  },
);

onKeys('a partial signature with `isGiven` but no `signing` record is not released yet', async (payments) => {
  const { audit, journal, end } = payments.daemons.at('alice');
  const append = audit.append.bind(audit);
  audit.append = (event, beforeWriting) => {
    if (event.event !== 'signing') return append(event, beforeWriting);
    journal.sync();
    payments.daemons.kill('alice');
    throw new Error('killed');
  };
  const payment = await payments.pay();
  await until(() => end.signal.aborted, 'the kill');
  await payments.start('alice');
  const { partials } = payments.daemons.at('alice').context;
  assert.equal(payments.tableAt('alice').get(payment.id).isGiven, true);
  assert.equal(partials.attemptOf(payment.id)?.commitState, 'uncommitted');
  payments.daemons.kill('alice');
  await payments.start('alice', payment);
  await payments.rest();
  assert.deepEqual(payments.logs(payment), ['signing done', 'signing done', '']);
  assert.deepEqual(payments.spendTotals(), [1, 1, 0]);
});

onKeys(
  'a partial signature that a kill leaves after the final record is erased at the next start',
  async (payments) => {
    const { partials, sync } = payments.daemons.at('bob').context;
    const recorded = partials.recorded.bind(partials);
    let storedAtKill: string[] | undefined;
    partials.recorded = (event) => {
      recorded(event);
      if (event.event !== 'done') return;
      sync();
      storedAtKill = payments.tableAt('bob').keys();
      payments.daemons.kill('bob');
    };
    const payment = await payments.pay();
    assert.deepEqual(await until(() => storedAtKill, 'the kill'), [payment.id]);
    await payments.start('bob');
    assert.deepEqual([payments.logs(payment)[1], payments.tableAt('bob').keys()], ['signing done', []]);
  },
);

onKeys(
  'in a session with durable and other requests, the durable one is finished and stays counted',
  async (payments) => {
    await payments.end(await payments.pay());
    await payments.rest();
    const { daemon, context } = payments.daemons.at('alice');
    // Both requests wait in one queue while the key is reserved.
    const lock = context.locks.of(printId(payments.sharing.keyId));
    await lock.reserve('the test', 'alice', context.signal, () => {});
    const [other, kept] = [await payments.pay('alice', false), await payments.pay('alice', false)];
    await until(() => daemon.initiator.list().every(({ isApproved }) => isApproved), 'both are approved');
    daemon.initiator.makeDurable(kept.id);
    const killed = payments.killAt('bob', sends('bob', SHARE));
    lock.release('the test');
    await killed;
    await waitsToFinish(payments, kept);
    assert.equal(payments.logs(kept)[0], 'signing');
    await payments.start('bob');
    await payments.rest();
    assert.deepEqual(payments.logs(kept), ['signing done', 'signing done', '']);
    assert.deepEqual(payments.logs(other), ['signing failed', 'signing undecided', '']);
    assert.deepEqual(payments.spendTotals(), [2, 3, 0]);
    payments.assertOneSignature(kept);
  },
  'Ed25519',
);
