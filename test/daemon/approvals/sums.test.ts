/** A daemon counts each request whose share has left it, and no others. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { encodeFunctionData, erc20Abi, hexToBytes, parseEther, serializeTransaction } from 'viem';
import { Spending } from '#src/approvals/spending.js';
import { readContent } from '#src/content/content.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { folderOnDisk } from '#src/storage/files/folder.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';
import { policyWith } from '../../support/approvals/people.js';
import { Daemons, failure, nobody, recordsOf, signContent } from '../../support/daemons/daemons.js';
import { keyOn } from '../../support/input/content.js';
import { valuesOf } from '../../support/protocol/memory-network.js';
import { Homes } from '../../support/storage/stores.js';
import { until } from '../../support/until.js';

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

async function start() {
  const sharing = await generated;
  const daemons = new Daemons(homes.copy());
  made.push(daemons);
  await daemons.startAll({ policy: policyWith(SMALL) });
  for (const self of PARTIES) {
    const { keystore } = daemons.at(self);
    keystore.changeTerms(sharing.keyId, { ...keystore.key(sharing.keyId)!.terms, kinds: ['ethereum'] });
  }
  const pay = (eth: string, receivers = ['alice']) => {
    const message = hexToBytes(serializeTransaction({ ...TRANSACTION, value: parseEther(eth) }));
    const content = signContent(sharing, { items: [{ kind: 'ethereum', path: [], message }], receivers });
    return daemons.at('alice').daemon.ask(content, nobody());
  };
  /** As the disk has it, once nothing is open. */
  const spent = async (): Promise<string[]> => {
    await until(() => daemons.at('bob').daemon.participant.list().length === 0, 'nothing is open at bob');
    return PARTIES.map((self) =>
      new Spending(folderOnDisk(daemons.homes.folderOf(self))).spent(
        daemons.at(self).context.policyApprovals.file.policy!,
        'small',
        new Date(),
      ),
    );
  };
  /** `self` refuses at the last moment, when its share would leave. */
  const refuseLate = (self: PartyName): void => {
    const { policyApprovals } = daemons.at(self).context;
    const confirm = policyApprovals.confirm.bind(policyApprovals);
    policyApprovals.confirm = (requests, isSigning) => {
      if (isSigning) throw new MpcError('DISAGREEMENT', 'not now');
      return confirm(requests);
    };
  };
  return { daemons, pay, spent, refuseLate };
}

test('the only receiver counts a signature that was made, and none that has failed', async () => {
  const { pay, spent, refuseLate } = await start();
  await pay('0.25');
  assert.deepEqual(await spent(), ['0.25', '0.25']);
  refuseLate('bob');
  assert.notEqual((await failure(pay('0.5'))).code, 'UNDECIDED');
  assert.deepEqual(await spent(), ['0.25', '0.25']);
});

test('a request stays counted where its share has left, though no signature came of it', async () => {
  const { daemons, pay, spent } = await start();
  // bob, who is the only receiver, fails once the share of alice has left.
  const { context } = daemons.at('bob');
  const { synced, policyApprovals } = context;
  const confirm = policyApprovals.confirm.bind(policyApprovals);
  policyApprovals.confirm = (requests, isSigning) => {
    if (isSigning)
      Object.assign(context, {
        synced: async () => {
          Object.assign(context, { synced });
          await until(() => recordsOf(daemons, 'alice', 'signing').length > 0, 'alice gives out her share');
          await daemons.at('alice').context.synced();
          throw new MpcError('FILE', 'the disk is full');
        },
      });
    return confirm(requests, isSigning);
  };
  assert.equal((await failure(pay('0.5', ['bob']))).code, 'UNDECIDED');
  assert.deepEqual(await spent(), ['0.5', '0']);
});

test('of requests that together pass a limit, those that fit are signed and counted', async () => {
  const { pay, spent } = await start();
  const ends = await Promise.allSettled(Array.from({ length: 4 }, () => pay('0.3')));
  const signed = ends.filter(({ status }) => status === 'fulfilled').length;
  assert.ok(signed >= 1 && signed <= 3, `${signed} were signed`);
  assert.equal((await spent())[0], ['0.3', '0.6', '0.9'][signed - 1]);
});

test('requests of one session are judged by their sum before the session begins', async () => {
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
    messages: [message],
  }));
  using _first = policyApprovals.open(requests[0]!.id);
  using _second = policyApprovals.open(requests[1]!.id);
  for (const isSigning of [false, true])
    assert.throws(() => policyApprovals.confirm(requests, isSigning), /would exceed a limit per day/);
  policyApprovals.confirm(requests.slice(1), true);
});

test('no coin gets past the sums by being attached to a call', async () => {
  const { tokens } = policyFile();
  const read = (fields: object) =>
    readContent(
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
