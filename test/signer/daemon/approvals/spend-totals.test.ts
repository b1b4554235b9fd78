/**
 * Tests the spend totals. A daemon counts exactly the requests for which it has sent its partial signature or
 * completed the signature.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { encodeFunctionData, erc20Abi, hexToBytes, parseEther, serializeTransaction } from 'viem';
import { systemClock } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { unitsOf } from '#src/policy/content/amount.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';
import { AwaitedApprovers } from '#src/signer/service/approvers/awaited.js';
import { awaitsApprovers, findRequest } from '#src/signer/service/open-requests.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { PAYEE, policyFile } from '../../../support/approvals/approvals.js';
import { approveAt, decisionAt, policyWith, waitingAt } from '../../../support/approvals/people.js';
import { OwnTotals } from '../../../support/approvals/spending.js';
import {
  assertAgreement,
  Daemons,
  failure,
  nobody,
  recordsOf,
  signContent,
} from '../../../support/daemons/daemons.js';
import { atCounting, newSession } from '../../../support/daemons/gate.js';
import { keyOn } from '../../../support/input/content.js';
import { valuesOf } from '../../../support/protocol/memory-network.js';
import { Homes } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob'];
const homes = new Homes(PARTIES, {
  curve: curveByName('secp256k1'),
  policy: parsePolicy({ and: PARTIES }, PARTIES),
  by: 'ot',
});
const generated = homes
  .command(({ keys, work }) => keys.generate(work, 'keygen'))
  .then((outcomes) => valuesOf(outcomes)[0]!);
const made: Daemons[] = [];
after(() => {
  for (const each of [...made, homes]) each.dispose();
});

const SMALL = { name: 'small', operation: 'sign', chain: 1, asset: 'ETH', perDay: '1', approvals: 0 };
const TRANSACTION = { type: 'eip1559', chainId: 1, to: PAYEE, gas: 21_000n, maxFeePerGas: 1n } as const;

const LARGE = { name: 'large', operation: 'sign', chain: 1, asset: 'ETH', approvals: 2, consoles: 2 };

async function start(...rules: Record<string, unknown>[]) {
  const sharing = await generated;
  const daemons = new Daemons(homes.copy());
  made.push(daemons);
  await daemons.startAll({ policy: policyWith(SMALL, ...rules) });
  for (const self of PARTIES) {
    const { keystore } = daemons.at(self);
    keystore.changeAttributes(sharing.keyId, { ...keystore.key(sharing.keyId)!.terms, kinds: ['ethereum'] });
  }
  let next = 0;
  const pay = (eth: string, receivers = ['alice'], initiator = 'alice', nonce = next++) => {
    const message = hexToBytes(serializeTransaction({ ...TRANSACTION, nonce, value: parseEther(eth) }));
    const content = signContent(sharing, { items: [{ kind: 'ethereum', path: [], message }], receivers });
    return daemons.at(initiator).daemon.ask(content, nobody());
  };
  /** Waits until no request is open, and returns each party's spend total as stored on disk. */
  const spent = async (): Promise<string[]> => {
    await until(() => daemons.at('bob').daemon.participant.list().length === 0, 'nothing is open at bob');
    return PARTIES.map((self) =>
      new OwnTotals(folderOnDisk(daemons.homes.folderOf(self)), undefined, undefined, self).spent(
        daemons.at(self).context.policyApprovals.file.policy!,
        'small',
        new Date(),
      ),
    );
  };
  /** Makes `self` refuse at the last moment, just before it would send its partial signature. */
  const refuseLate = (self: PartyName): void =>
    atCounting(daemons.at(self), () => {
      throw new MpcError('DISAGREEMENT', 'not now');
    });
  return { daemons, pay, spent, refuseLate };
}

test('the only receiver counts a completed signature, but not a failed one', async () => {
  const { pay, spent, refuseLate } = await start();
  await pay('0.25');
  assert.deepEqual(await spent(), ['0.25', '0.25']);
  refuseLate('bob');
  assert.notEqual((await failure(pay('0.5'))).code, 'UNDECIDED');
  assert.deepEqual(await spent(), ['0.25', '0.25']);
});

test('a party that has sent its partial signature counts the amount, even if no signature results', async () => {
  const { daemons, pay, spent } = await start();
  // Make bob, the only receiver, fail after alice has sent her partial signature.
  const { context } = daemons.at('bob');
  const { synced } = context;
  atCounting(daemons.at('bob'), (count) => {
    Object.assign(context, {
      synced: async () => {
        Object.assign(context, { synced });
        await until(() => recordsOf(daemons, 'alice', 'signing').length > 0, 'alice gives out her share');
        await daemons.at('alice').context.synced();
        throw new MpcError('FILE', 'the disk is full');
      },
    });
    return count();
  });
  assert.equal((await failure(pay('0.5', ['bob']))).code, 'UNDECIDED');
  assert.deepEqual(await spent(), ['0.5', '0']);
});

test('if concurrent requests together exceed a limit, only those that fit are signed and counted', async () => {
  const { pay, spent } = await start();
  const ends = await Promise.allSettled(Array.from({ length: 4 }, () => pay('0.3')));
  const signed = ends.filter(({ status }) => status === 'fulfilled').length;
  assert.deepEqual([signed, await spent()], [3, ['0.9', '0.9']]);
});

test("checks the total of a session's requests against the limit before the session begins", async () => {
  const { daemons } = await start();
  const { policyApprovals } = daemons.at('bob').context;
  const facts = { chain: 1, asset: 'ETH', amount: '0.6' };
  const message = {
    kind: 'ethereum',
    path: [],
    message: new Uint8Array(),
    summary: '',
    fields: [],
    facts,
    digests: [],
  };
  const requests = ['00', '01'].map((byte) => ({
    id: byte.repeat(32),
    from: 'alice',
    operation: 'sign' as const,
    summary: '',
    messages: [{ ...message, message: Buffer.from(byte) }],
  }));
  assert.throws(() => policyApprovals.admit(requests, newSession()), /would exceed a limit per day/);
  const [first, second] = [requests.slice(0, 1), requests.slice(1)];
  {
    using _reserved = policyApprovals.admit(first, newSession());
    assert.throws(() => policyApprovals.admit(second, newSession()), /at the moment/);
    assert.equal(
      policyApprovals.decisionOn(second[0]!)?.decision,
      'approved',
      'a reservation denies nothing',
    );
  }
  policyApprovals.admit(second, newSession()).confirm()!();
  assert.match(policyApprovals.decisionOn(first[0]!)!.reason!, /^Over today's limit: 0.4 ETH left/);
});

test('if payments at two parties together exceed the limit, exactly one is signed and counted', async () => {
  const { pay, spent } = await start();
  await pay('0.1');
  const ends = await Promise.allSettled(PARTIES.map((party) => pay('0.6', [party], party)));
  assert.deepEqual(ends.map((end) => (end.status === 'rejected' ? end.reason.code : 'signed')).sort(), [
    'REJECTED',
    'signed',
  ]);
  assert.deepEqual(await spent(), ['0.7', '0.7']);
});

test('in a burst, payments beyond the limit wait for approvers, and the audit log names the rule for each', async () => {
  const { daemons, pay } = await start(LARGE);
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const paid = Promise.all(Array.from({ length: 4 }, () => pay('0.3')));
  await waitingAt(alice);
  const id = alice.context.policyApprovals.waiting[0]!;
  await until(
    () => awaitsApprovers(bob.context, findRequest(bob.daemon, 'bob', id)!),
    'the console of bob asks',
  );
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  await paid;
  for (const party of PARTIES)
    assert.deepEqual(
      recordsOf(daemons, party, 'signing')
        .map((line) => JSON.parse(line))
        .map(({ rule, approvers }) => [rule, approvers?.sort()]),
      [...Array(3).fill(['small', undefined]), ['large', ['ann', 'bea']]],
    );
  await assertAgreement(daemons);
});

test('a payment that needs approvers only at a peer is shown at every console', async () => {
  const { daemons, pay } = await start(LARGE);
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  // Only bob believes that the limit is used up.
  bob.context.limits.totals.used = () => unitsOf('1');
  const paid = pay('0.1');
  const id = await waitingAt(bob);
  const listed = () => [findRequest(alice.daemon, 'alice', id)!];
  await until(
    async () => (await new AwaitedApprovers(alice.context).of(listed())).get(id)?.has('ann'),
    'the console of alice asks',
  );
  await approveAt(alice, bob);
  assert.equal((await paid).signatures?.length, 1);
});

test('coin that is attached to a token call cannot bypass the spend totals', async () => {
  const { tokens } = policyFile();
  const read = (fields: object) =>
    decodeMessage(
      'ethereum',
      hexToBytes(
        serializeTransaction({
          ...TRANSACTION,
          to: tokens[0]!.address as `0x${string}`,
          value: parseEther('5'),
          ...fields,
        }),
      ),
      { key: keyOn('secp256k1'), tokens },
    );
  const { asset, amount } = (await read({})).facts;
  assert.deepEqual([asset, amount], ['ETH', '5']);
  const data = encodeFunctionData({ abi: erc20Abi, functionName: 'transfer', args: [PAYEE, 1n] });
  await assert.rejects(read({ data }), /the call of USDC attaches 5 ETH/);
});

test('transactions with the same nonce count once at every signer, even after a restart', async () => {
  const { daemons, pay, spent } = await start();
  await pay('0.6');
  await pay('0.3');
  await spent();
  for (const self of PARTIES) await daemons.restart(self, { policy: policyWith(SMALL) });
  await pay('0.7', ['alice'], 'alice', 0);
  assert.deepEqual(await spent(), ['1', '1']);
  assert.match((await failure(pay('0.4', ['alice'], 'alice', 1))).message, /Over today's limit: 0 ETH left/);
});

test('Ethereum transactions replace each other only if chain, signer and nonce are the same', async () => {
  const consumed = async (fields: object, path: number[] = []) => {
    const message = hexToBytes(serializeTransaction({ ...TRANSACTION, ...fields }));
    return (await decodeMessage('ethereum', message, { key, path })).consumes?.join();
  };
  const { publicKey, history } = await generated;
  const key = signingKeyOf(publicKey, history?.chainCode, undefined);
  const all = await Promise.all([
    consumed({}),
    consumed({ value: 1n }),
    consumed({ nonce: 1 }),
    consumed({ chainId: 10 }),
    consumed({}, [1]),
  ]);
  assert.deepEqual(
    all.map((each) => all.indexOf(each)),
    [0, 0, 2, 3, 4],
  );
});

test('an amount that has expired only by an unconfirmed clock delays a payment, and does not deny it', async () => {
  const { daemons, pay, spent } = await start();
  await pay('0.6');
  await spent();
  const [earliest, latest] = [Date.now(), Date.now() + 2 * 86_400_000];
  const clock = {
    ...systemClock,
    now: () => new Date(latest),
    bounds: () => ({ agreed: earliest, earliest, latest, settled: 0 }),
  };
  const { context } = await daemons.restart('bob', { policy: policyWith(SMALL), clock });
  const message = hexToBytes(serializeTransaction({ ...TRANSACTION, value: parseEther('0.6') }));
  const read = await decodeMessage('ethereum', message, { key: keyOn('secp256k1') });
  const messages = [{ kind: 'ethereum' as const, path: [], message, ...read }];
  assert.equal(
    context.policyApprovals.verdictOn({ id: '00', from: 'alice', operation: 'sign', summary: '', messages })
      .is,
    'wait',
  );
});
