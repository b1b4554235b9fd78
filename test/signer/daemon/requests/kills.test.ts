/**
 * Tests that a durable signing request produces exactly one signature, at whichever frame a signer is killed.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PartyName } from '#src/core/errors.js';
import { COIN_CURVES, type CoinCurve } from '../../../support/daemons/coins.js';
import { assertAgreement } from '../../../support/daemons/daemons.js';
import {
  nameOf,
  type Payments,
  PaymentsWithKey,
  type Sent,
  SHARE,
} from '../../../support/daemons/stored-partials.js';
import { count, either } from '../../../support/torture.js';

const PARTIES = ['alice', 'bob', 'charlie'];

/**
 * Whether to kill a signer at this frame. A short test run kills only in the phase in which partial
 * signatures are stored.
 */
const isStep = (sent: Sent): boolean =>
  sent.frame.kind === 'round'
    ? either(['sign', 'schnorr'].includes(sent.frame.step), true)
    : either(['end'], ['request', 'answer', 'begin', 'hello', 'end']).includes(nameOf(sent));

const killPointOf = (sent: Sent): string => `${nameOf(sent)} from ${sent.from} to ${sent.to}`;

/** Makes one payment, and kills `victim` at the frame that `killPoint` describes. */
async function payThroughKill(payments: Payments, receiver: string, victim: PartyName, killPoint: string) {
  const before = payments.spendTotals();
  payments.sent = [];
  const killed = payments.killAt(victim, (sent) => killPointOf(sent) === killPoint);
  const payment = await payments.pay(receiver);
  await killed;
  await payments.start(victim, payment);
  const end = await payments.end(payment);
  assert.equal(end.state, 'done', 'error' in end ? end.error.message : '');
  await payments.rest();
  const { quorum, receivers } = payment.content;
  const have = payments.assertOneSignature(payment);
  // An initiator that has the signature does not wait for the other receivers, so a killed receiver may lack
  // it.
  const mayLack = receiver === 'all' && victim !== 'alice';
  assert.deepEqual(mayLack ? have.slice(0, 1) : have, mayLack ? ['alice'] : receivers);
  for (const [i, self] of payments.daemons.homes.parties.entries()) {
    const isSigner = quorum.includes(self);
    assert.equal(payments.logs(payment)[i], isSigner ? 'signing done' : '');
    assert.equal(payments.spendTotals()[i]! - before[i]!, isSigner ? 1 : 0);
    assert.ok(payments.partialSignaturesOf(self).size <= 1);
  }
  for (const sent of payments.sent) if (nameOf(sent) === SHARE) assert.ok(receivers.includes(sent.to));
}

/** The curve, the number of signers, the number of parties, and the receiver. */
type Case = readonly [CoinCurve, number, number, string];

const CASES = either<readonly Case[]>(
  [
    ['secp256k1', 2, 3, 'alice'],
    ['secp256k1', 2, 2, 'all'],
    ['Ed25519', 2, 2, 'bob'],
  ],
  COIN_CURVES.flatMap((curve) =>
    ['alice', 'bob', 'all'].flatMap((receiver): Case[] => [
      [curve, 2, 2, receiver],
      [curve, 2, 3, receiver],
      [curve, 3, 3, receiver],
    ]),
  ),
);

for (const [curve, signers, parties, receiver] of CASES)
  test(`${curve}, ${signers} of ${parties}, for ${receiver}: signs and counts once, with one partial signature per signer`, async (context) => {
    using key = new PaymentsWithKey(PARTIES.slice(0, parties), signers, curve);
    using payments = await key.make();
    // The first payment creates the pairwise setup.
    await payments.end(await payments.pay(receiver));
    await payments.rest();
    payments.sent = [];
    const payment = await payments.pay(receiver);
    await payments.end(payment);
    await payments.rest();
    const killPoints = new Set(payments.sent.filter(isStep).map(killPointOf));
    assert.ok(killPoints.size >= 5);
    const { quorum } = payment.content;
    for (const victim of quorum)
      for (const killPoint of killPoints)
        await payThroughKill(payments, receiver, victim, killPoint).catch((cause: unknown) => {
          throw new Error(`${victim} was killed at ${killPoint}: ${cause}`, { cause });
        });
    await assertAgreement(payments.daemons);
    count(context, 'kills during lasting signings', quorum.length * killPoints.size);
  });
