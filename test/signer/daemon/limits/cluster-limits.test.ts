// Tests that limits hold for a whole cluster of in-memory daemons, of which any two can sign.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { type Hex, hexToBytes, parseEther, parseGwei, serializeTransaction } from 'viem';
import { toHex } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { ethereum } from '#src/policy/content/ethereum/transaction.js';
import { DELAY_MILLIS, SILENT_MILLIS } from '#src/signer/daemon/limits/limit-exchange.js';
import { labelOf } from '#src/signer/daemon/limits/quorum-labels.js';
import type { RequestItem, SignRequest } from '#src/signer/party/operations/sign.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { PAYEE, policyFile } from '../../../support/approvals/approvals.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  assertAgreement,
  type DaemonSettings,
  DaemonsWithKey,
  nobody,
  recordsOf,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { replaceMachine } from '../../../support/daemons/recovering.js';
import { nameOf, type Sent, SHARE, sends } from '../../../support/daemons/stored-partials.js';
import { CONTRACTS, ether, json, multiSend, SAFE, safeTx } from '../../../support/input/wrapped-calls.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const [AB, AC, BC] = [
  ['alice', 'bob'],
  ['alice', 'charlie'],
  ['bob', 'charlie'],
];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const ETH = { name: 'pay', operation: 'sign', chain: 1, asset: 'ETH', approvals: 0 };
const FROM_SAFE = { perDay: '1', account: SAFE, allow: ['calls', 'delegatecalls'] };

/**
 * Timeouts, such as the one for a silent party, wait for the test. Delays that batch messages are shortened,
 * so that `settled` waits for them.
 */
class PausingClock extends TestClock {
  /** Whether the pauses between attempts wait for the test, too. */
  holdsPauses = false;
  readonly #start = Date.now();

  override now(): Date {
    return new Date(this.#start + super.millis());
  }

  override millis(): number {
    return systemClock.millis() + super.millis();
  }

  override after(millis: number, act: () => void): Disposable {
    if (millis === DELAY_MILLIS) return systemClock.after(10, act);
    const isTimeout = millis === SILENT_MILLIS || millis >= 10_000 || (this.holdsPauses && millis > 100);
    return isTimeout
      ? super.after(millis, act)
      : systemClock.after(millis <= 100 ? millis / 10 : millis, act);
  }
}

interface Transaction {
  readonly nonce?: number;
  /** With the gas limit of these tests, the fee is `gwei` ten-thousandths of an ETH. */
  readonly gwei?: number;
  readonly original?: RequestItem['original'];
  readonly payment?: RequestItem['payment'];
}

/** Starts the daemons, with one rule for each of `limits`. The party `dishonest` applies no rules. */
async function start(limits: object | object[] = { perDay: '1' }, dishonest?: PartyName) {
  const network = { sent: [] as Sent[], drops: (_sent: Sent): boolean => false };
  const { daemons, sharing } = await shared.make((from, to, bytes) => {
    const sent = { from, to, frame: decodeFrame(bytes) };
    network.sent.push(sent);
    return network.drops(sent) ? [] : undefined;
  });
  const clock = new PausingClock();
  const rules = [limits].flat().map((each) => ({ ...ETH, ...each }));
  const policy = JSON.stringify({ ...policyFile(), contracts: CONTRACTS, rules });
  const up = async (self: PartyName, more: DaemonSettings = {}) => {
    const started = await daemons.start(self, {
      clock,
      requestTimeoutMillis: 86_400_000,
      ...(self !== dishonest && { policy }),
      ...more,
    });
    await settled();
    return started;
  };
  for (const self of PARTIES) {
    const { keystore } = await up(self);
    const { terms } = keystore.key(sharing.keyId)!;
    keystore.changeAttributes(sharing.keyId, { ...terms, kinds: ['ethereum', 'ethereum-typed-data'] });
  }
  let next = 100;
  const contentOf = (
    eth: string,
    quorum: string[],
    { nonce = next++, gwei = 1, original, payment }: Transaction = {},
  ) => {
    const fields = { type: 'eip1559', chainId: 1, to: PAYEE, gas: 100_000n, nonce } as const;
    const transaction = { ...fields, value: parseEther(eth), maxFeePerGas: parseGwei(String(gwei)) };
    const message = hexToBytes(serializeTransaction(transaction));
    return signContent(sharing, {
      nonce: newNonce({ clock, random: daemons.at(quorum[0]!).context.random }),
      items: [
        { kind: 'ethereum', path: [], message, ...(original && { original }), ...(payment && { payment }) },
      ],
      ...{ quorum: quorum.toSorted(), receivers: [quorum[0]!] },
    });
  };
  const ask = (content: SignRequest, isDurable = false) =>
    daemons.at(content.receivers[0]!).daemon.ask(content, { ...nobody(), isDurable });
  /** Resolves to `signed`, or to the code of the error. */
  const endOf = (content: SignRequest): Promise<string> =>
    ask(content).then(
      () => 'signed',
      ({ code }) => code,
    );
  /** Asks the first party of `quorum`. */
  const pay = (...given: Parameters<typeof contentOf>): Promise<string> => endOf(contentOf(...given));
  /** Asks for a SafeTx, which belongs to no group of replacements. Both signers receive the signature. */
  const payFromSafe = (call: Parameters<typeof safeTx>[0], quorum: string[]): Promise<string> =>
    endOf({
      ...contentOf('0', quorum),
      items: [{ kind: 'ethereum-typed-data', path: [], message: json(safeTx(call)) }],
      receivers: quorum,
    });
  const attempts = (): number => network.sent.filter(sends('alice', 'begin')).length;
  const used = async (parties = PARTIES, sum: 'amount' | 'fee' = 'amount'): Promise<string[]> => {
    await settled();
    return parties.map((self) => daemons.at(self).context.policyApprovals.spent('pay', sum));
  };
  const limitsAt = (self: PartyName) => daemons.at(self).context.limits;
  return { daemons, network, clock, up, contentOf, ask, pay, payFromSafe, attempts, used, limitsAt };
}

test('payments at all parties and with all quorums share one limit', async () => {
  const { pay, used } = await start();
  for (const quorum of [AB, BC, AC.toReversed()]) assert.equal(await pay('0.3', quorum), 'signed');
  assert.deepEqual(await used(), ['0.9', '0.9', '0.9']);
  for (const quorum of [AB, BC, AC.toReversed()]) assert.equal(await pay('0.2', quorum), 'REJECTED');
  assert.equal(await pay('0.1', AC), 'signed');
});

test('a burst at all parties signs exactly what fits', async () => {
  const { pay, used } = await start();
  const quorums = [AB, BC, AC.toReversed()];
  const ends = await Promise.all([...quorums, ...quorums, ...quorums].map((quorum) => pay('0.25', quorum)));
  assert.deepEqual(ends.sort(), [...Array(5).fill('REJECTED'), ...Array(4).fill('signed')]);
  assert.deepEqual(await used(), ['1', '1', '1']);
});

test('a party that ignores the policy cannot use the limit once with each cosigner', async () => {
  const { pay, used } = await start({ perDay: '1' }, 'alice');
  const ends = await Promise.all([AB, AC].map((quorum) => pay('0.6', quorum)));
  assert.deepEqual(ends.sort(), ['REJECTED', 'signed']);
  assert.deepEqual(await used(BC), ['0.6', '0.6']);
  assert.deepEqual([await pay('0.4', AC), await pay('0.1', AB)], ['signed', 'REJECTED']);
});

test('fees share one limit', async () => {
  const { pay, used } = await start({ feesPerDay: '0.001' });
  assert.equal(await pay('5', AB, { gwei: 4 }), 'signed');
  assert.equal(await pay('5', BC, { gwei: 4 }), 'signed');
  assert.deepEqual(await used(PARTIES, 'fee'), ['0.0008', '0.0008', '0.0008']);
  assert.equal(await pay('5', AC, { gwei: 4 }), 'REJECTED');
});

test('a monthly limit is shared, and starts again at midnight in its time zone', async () => {
  const { pay, clock } = await start({ perMonth: '1', monthZone: 'Asia/Tokyo' });
  // Go to an hour before February in Tokyo.
  const now = clock.now();
  clock.pass(Date.UTC(now.getUTCFullYear() + 2, 0, 31, 14) - now.getTime());
  assert.deepEqual([await pay('0.5', AB), await pay('0.5', BC)], ['signed', 'signed']);
  await settled();
  clock.pass(3_600_000 - 1);
  assert.equal(await pay('0.1', AC), 'REJECTED');
  clock.pass(1);
  assert.equal(await pay('1', AC), 'signed');
  await settled();
  clock.pass(27 * 86_400_000);
  assert.equal(await pay('0.1', AB), 'REJECTED');
});

test('two parties can use the whole limit while the third is down, and it learns of that', async () => {
  const { daemons, pay, up, used } = await start();
  daemons.kill('charlie');
  assert.equal(await pay('1', AB), 'signed');
  await settled();
  daemons.kill('bob');
  await up('charlie');
  assert.deepEqual(await used(AC), ['1', '1']);
  assert.equal(await pay('0.1', AC.toReversed()), 'REJECTED');
});

test('a party that is connected but silent delays one payment by 2 s', async () => {
  const { daemons, network, clock, pay, limitsAt } = await start();
  network.drops = sends('charlie', 'limits');
  const paid = pay('0.5', AB);
  await until(() => AB.every((self) => limitsAt(self).reserved), 'both reservations');
  await settled();
  assert.deepEqual(
    AB.flatMap((self) => recordsOf(daemons, self, 'signing')),
    [],
  );
  clock.pass(SILENT_MILLIS);
  assert.deepEqual([await paid, await pay('0.5', AB)], ['signed', 'signed']);
});

test('a retry with another quorum counts once, even at the very end of the limit', async () => {
  const { daemons, network, clock, contentOf, ask, up, used } = await start();
  // Bob counts the payment and reports that, but his partial signature never arrives.
  network.drops = sends('bob', SHARE);
  const paid = ask({ ...contentOf('1', AB), receiver: 'alice' }, true);
  await until(() => network.sent.some(network.drops), 'the partial signature');
  assert.deepEqual(await used(), ['1', '1', '1']);
  daemons.kill('bob');
  await until(() => {
    if (!network.sent.some(sends('charlie', 'answer'))) clock.pass(5_000);
    return network.sent.some(sends('charlie', SHARE));
  }, 'the retry');
  await paid;
  assert.equal(recordsOf(daemons, 'charlie', 'signing').length, 1);
  await up('bob');
  for (const self of AC) daemons.at(self).context.limits.spending.renumber();
  assert.deepEqual(await used(), ['1', '1', '1']);
});

test('an undecided message without a nonce counts once, with the same quorum and with another', async () => {
  const { daemons, network, up, payFromSafe, used } = await start(FROM_SAFE);
  network.drops = (sent) => nameOf(sent) === SHARE;
  const first = payFromSafe(ether(1n), AB);
  await until(() => network.sent.filter(network.drops).length === 2, 'both partial signatures');
  await settled();
  daemons.kill('bob');
  await up('bob');
  assert.equal(await first, 'UNDECIDED');
  network.drops = () => false;
  assert.deepEqual(await used(), ['1', '1', '1']);
  assert.equal(await payFromSafe(ether(1n), AB), 'signed');
  assert.equal(await payFromSafe(ether(1n), AC), 'signed');
  assert.deepEqual(await used(), ['1', '1', '1']);
});

test('a batch that needs the room of two limited rules passes the gate', async () => {
  const { daemons, payFromSafe, attempts, used } = await start([
    { ...FROM_SAFE, perDay: '2' },
    { ...FROM_SAFE, name: 'spare' },
  ]);
  // Both calls would fit into the first rule if it were unused.
  assert.equal(await payFromSafe(ether(1n), AB), 'signed');
  let end: string | undefined;
  void payFromSafe(multiSend(ether(1n), ether(1n)), AB).then((each) => {
    end = each;
  });
  await until(() => end !== undefined || attempts() > 3, 'the end of the request');
  assert.equal(end, 'signed');
  assert.deepEqual(await used(), ['2', '2', '2']);
  assert.equal(daemons.at('charlie').context.policyApprovals.spent('spare', 'amount'), '1');
});

for (const release of ['it ends', 'the peer is ignored'])
  test(`a peer's standing reservation uses up no attempts, and holds a request back until ${release}`, async () => {
    const { daemons, network, clock, pay, attempts, limitsAt } = await start();
    const policy = daemons.at('charlie').context.policyApprovals.file.policy!;
    const reservation = limitsAt('charlie').reserve(
      policy,
      [{ id: '', digest: '', rule: 'pay', amount: '1' }],
      {
        id: 'standing',
        initiator: 'charlie',
        signers: BC,
      },
    );
    const passUntil = async (isReached: () => boolean): Promise<void> => {
      await settled();
      for (let i = 0; !isReached(); i += 1) {
        assert.ok(i < 200, 'the request makes no progress');
        clock.pass(10_000);
        await settled();
      }
    };
    await settled();
    clock.holdsPauses = true;
    const paid = pay('0.5', AB);
    await passUntil(() => limitsAt('alice').problems().length > 0);
    const [before, since] = [attempts(), clock.millis()];
    await passUntil(() => clock.millis() > since + 60_000);
    assert.equal(attempts(), before);
    // The pauses of a request grow, and last for minutes after some hours.
    clock.pass(300_000);
    await settled();
    assert.equal(attempts(), before, 'after a long pause');
    assert.match(limitsAt('alice').problems().join(), /charlie keeps the rest of a limit reserved/);
    if (release === 'it ends') reservation[Symbol.dispose]();
    else for (const self of AB) limitsAt(self).ignore('charlie', true);
    await passUntil(() => network.sent.some(sends('bob', SHARE)));
    assert.deepEqual([await paid, limitsAt('alice').problems()], ['signed', []]);
  });

test('a higher fee with another quorum adds only its excess', async () => {
  const { pay, used } = await start({ perDay: '1', feesPerDay: '0.001' });
  assert.equal(await pay('1', AB, { nonce: 0, gwei: 6 }), 'signed');
  assert.equal(await pay('1', AC, { nonce: 0, gwei: 9 }), 'signed');
  assert.deepEqual(await used(), ['1', '1', '1']);
  assert.deepEqual(await used(PARTIES, 'fee'), ['0.0009', '0.0009', '0.0009']);
  assert.equal(await pay('1', AC, { nonce: 0, gwei: 11 }), 'REJECTED');
});

test("a payment's speed-up adds only its excess fee, also at a party that has not seen the original", async () => {
  const { daemons, contentOf, ask, pay, used } = await start({ perDay: '1', feesPerDay: '0.001' });
  const first = contentOf('1', AB, { nonce: 0, gwei: 6 });
  const { signatures } = await ask(first);
  const signer = { next: () => signatures![0]!, publicKey: new Uint8Array() };
  const replaces = hexToBytes((await ethereum.signed!.write(first.items[0]!.message, signer)) as Hex);
  const payment = { id: 'rent', by: 'ann', replaces };
  await settled();
  assert.equal(await pay('1', BC.toReversed(), { nonce: 1, gwei: 9, payment }), 'CONTENT');
  assert.equal(await pay('1', BC.toReversed(), { nonce: 0, gwei: 9, payment }), 'signed');
  assert.deepEqual(await used(), ['1', '1', '1']);
  assert.deepEqual(await used(PARTIES, 'fee'), ['0.0009', '0.0009', '0.0009']);
  for (const self of BC)
    assert.match(
      recordsOf(daemons, self, 'requested').at(-1)!,
      /"payments":\[{"id":"rent","by":"ann","replaces"/,
    );
  await assertAgreement(daemons);
});

test('a payment among other messages is refused', async () => {
  const { contentOf, ask } = await start();
  const [plain, tagged] = [contentOf('0.1', AB), contentOf('0.1', AB, { payment: { id: 'rent' } })];
  const mixed = [...plain.items, ...tagged.items];
  for (const items of [mixed, mixed.toReversed()])
    await assert.rejects(ask({ ...plain, items }), {
      message: /not the transaction of a payment/,
    });
});

test('a forged original, or that of another transaction, gives no discount', async () => {
  const { contentOf, ask, pay, used } = await start({ perDay: '10' }, 'alice');
  const { signatures } = await ask(contentOf('1', AB, { nonce: 0 }));
  const original = { fees: '100000 1000000000 0', signature: toHex(signatures![0]!.compact) };
  const usedAfter = async (eth: string, transaction: Transaction): Promise<string> => {
    assert.equal(await pay(eth, AC, { gwei: 2, ...transaction }), 'signed');
    return (await used(['bob']))[0]!;
  };
  assert.equal(await usedAfter('1', { nonce: 0, original }), '1');
  assert.equal(await usedAfter('1', { nonce: 1, original }), '2');
  assert.equal(await usedAfter('2', { nonce: 0, original }), '4');
  assert.equal(
    await usedAfter('1', { nonce: 2, original: { ...original, signature: '1'.repeat(128) } }),
    '5',
  );
});

test('a durable request is resumed if its transaction has been signed with other fees since', async () => {
  const { daemons, contentOf, pay, up } = await start();
  daemons.kill('charlie');
  const { daemon } = daemons.at('alice');
  const request = await daemon.validate(contentOf('0.5', AC, { nonce: 0, gwei: 2 }));
  void daemon.run(daemon.durable.open(request, nobody())).catch(() => {});
  assert.equal(await pay('0.5', AB, { nonce: 0 }), 'signed');
  await settled();
  daemons.kill('alice');
  await up('alice', { resumes: true });
  await up('charlie');
  await until(() => !daemons.at('alice').audit.unfinished().has(request.id), 'the end of the request');
  assert.equal(recordsOf(daemons, 'alice', 'done').length, 2);
});

test('a party that reports too much uses up a limit, until it is ignored', async () => {
  const { daemons, clock, pay, limitsAt } = await start();
  const { spending } = limitsAt('charlie');
  const quorum = labelOf(BC, (party) => limitsAt(party).spending.stored.identity.id);
  const policy = daemons.at('charlie').context.policyApprovals.file.policy!;
  const now = clock.now().getTime();
  spending.count(spending.plan(policy, [{ id: '', digest: '', rule: 'pay', amount: '1' }], quorum, now), now);
  await settled();
  assert.equal(await pay('0.5', AB), 'REJECTED');
  for (const self of AB) limitsAt(self).ignore('charlie', true);
  assert.equal(await pay('0.5', AB), 'signed');
});

test('a recovered party waits for the only witness, and then its folders add up', async () => {
  const { daemons, pay, up, used, limitsAt } = await start();
  daemons.kill('charlie');
  assert.equal(await pay('0.6', AB), 'signed');
  await settled();
  daemons.kill('bob');
  await replaceMachine(daemons, 'alice');
  for (const self of AC) await up(self);
  assert.deepEqual(await used(AC), ['1', '0']);
  assert.match(limitsAt('alice').problems().join(), /count as used up .* bob/);
  await up('bob');
  assert.deepEqual([await used(), limitsAt('alice').problems()], [['0.6', '0.6', '0.6'], []]);
  assert.equal(await pay('0.3', AB), 'signed');
  assert.deepEqual(await used(), ['0.9', '0.9', '0.9']);
  assert.equal(await pay('0.2', AC), 'REJECTED');
});

test('the report of a removed party counts until it expires', async () => {
  const { daemons, clock, pay, up, used } = await start({ perDay: '1' }, 'alice');
  assert.equal(await pay('0.6', AC), 'signed');
  await settled();
  for (const self of BC) daemons.kill(self);
  const { context } = await up('bob', { without: 'charlie' });
  context.limits.keeper.save();
  assert.deepEqual(await used(['bob']), ['0.6']);
  clock.pass(25 * 3_600_000);
  context.limits.keeper.save();
  assert.deepEqual([await used(['bob']), context.limits.keeper.stored.all], [['0'], []]);
});

test('a request under a rule without limits causes no message about limits', async () => {
  const { network, pay } = await start({});
  network.sent.length = 0;
  assert.equal(await pay('5', AB), 'signed');
  await settled();
  assert.ok(!network.sent.some((sent) => /^(limits|report)/.test(nameOf(sent))));
});
