/**
 * Tests high-risk requests with in-memory daemons: the lists in the approval policy, the spend totals of
 * several rules, and restarts.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { HDKey } from '@scure/bip32';
import { startWebhooks } from '#src/apps/endpoints/webhooks/start-webhooks.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { ApproveAlsoValue } from '#src/policy/operations.js';
import { approvalOf } from '#src/signer/daemon/approvals/approval.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { policyFile } from '../../../support/approvals/approvals.js';
import {
  batchOf,
  CATALOG,
  callOf,
  ETHEREUM,
  PAYEE,
  SAFE,
  safeTx,
  TOKENS,
  transaction,
  USDC,
} from '../../../support/corpus/ethereum.js';
import type { Message } from '../../../support/corpus/message.js';
import { assertAgreement, DaemonsWithKey, nobody } from '../../../support/daemons/daemons.js';
import { DurablePair } from '../../../support/daemons/durable.js';
import { PAYEE as ADDRESS, ann, ben, descriptorOf, psbtOf, shared } from '../../../support/input/psbts.js';
import { until } from '../../../support/until.js';

const made = new DaemonsWithKey(['alice', 'bob'], 2, curveByName('secp256k1'));
after(() => made[Symbol.dispose]());

async function start(): Promise<DurablePair> {
  const pair = await DurablePair.of(made, { facts: true });
  for (const { keystore } of [pair.alice, pair.bob]) {
    const [{ keyId, terms: attributes }] = keystore.list() as [ReturnType<typeof keystore.list>[number]];
    keystore.changeAttributes(keyId, {
      ...attributes,
      kinds: ['ethereum', 'ethereum-typed-data', 'bitcoin'],
    });
  }
  return pair;
}

/** Restarts both daemons. If `fields` is given, they start with an approval policy that has these fields. */
async function restart(pair: DurablePair, fields?: object): Promise<void> {
  const policy = fields && { policy: JSON.stringify({ ...policyFile(), ...fields }) };
  await until(() => pair.bob.daemon.participant.list().length === 0, 'nothing is open at bob');
  await pair.bob.context.synced();
  pair.daemons.kill('bob');
  await pair.daemons.start('bob', { ...policy, facts: true });
  await pair.restart(undefined, policy);
}

const paramsOf = ({ kind, message }: Message) => ({
  items: [{ kind, message: Buffer.from(message).toString('base64') }],
});
const sign = async (pair: DurablePair, message: Message) => (await pair.ask(paramsOf(message))).outcome;

test('decodes payments of the multisig wallets in the approval policy, and requires other-scripts for them', async () => {
  const pair = await start();
  const { xpub } = await pair.run('public-key', {}, nobody());
  const shape = { roots: [HDKey.fromExtendedKey(xpub!), ann, ben] };
  const outputs = [
    { address: ADDRESS, value: 30_000_000n },
    { ...shared('m/1/6', shape), value: 69_990_000n },
  ];
  const payment = { kind: 'bitcoin', message: psbtOf([shared('m/0/5', shape)], outputs).toBuffer() } as const;
  const rule = { name: 'coins', operation: 'sign', asset: 'BTC', to: ADDRESS, perDay: '0.5', approvals: 0 };
  const wallets = [descriptorOf(shape)];
  await restart(pair, { rules: [{ ...rule, allow: ['other-scripts'] }] });
  await assert.rejects(sign(pair, payment), /no wallet in the list `wallets`/);
  await restart(pair, { wallets, rules: [rule] });
  await assert.rejects(sign(pair, payment), /does not allow other-scripts/);
  await restart(pair, { wallets, rules: [{ ...rule, allow: ['other-scripts'] }] });
  assert.equal((await sign(pair, payment)).signatures?.length, 1);
  // A second transaction with the same input does not count again.
  await sign(pair, payment);
  const message = psbtOf([shared('m/0/4', shape)], outputs).toBuffer();
  await assert.rejects(sign(pair, { ...payment, message }), /Over today's limit: 0.2 BTC left/);
  await assertAgreement(pair.daemons);
});

test('a party evaluates its own request by the lists that are in force when decoding finishes', async (t) => {
  const pair = await start();
  const rules = [{ name: 'dollars', operation: 'sign', chain: 1, asset: 'USDC', amount: '8', approvals: 0 }];
  await restart(pair, { tokens: TOKENS, rules });
  const { daemon, context } = pair.alice;
  const read = daemon.initiator.validate.bind(daemon.initiator);
  const tokens = [{ ...TOKENS[0], decimals: 2 }];
  t.mock.method(daemon.initiator, 'validate').mock.mockImplementationOnce((content) => {
    const decoded = read(content);
    context.policyApprovals.install(JSON.stringify({ ...policyFile(), tokens, rules }));
    return decoded;
  });
  const payment = transaction({ to: USDC, data: callOf('transfer', PAYEE, 5_000_000n) });
  await assert.rejects(
    sign(pair, payment),
    /MpcError: the amount 50000 USDC exceeds the limit of 8 USDC, .* denied by the approval policy/,
  );
});

test('each daemon keeps the spend totals for fees and for several rules across a restart', async () => {
  const pair = await start();
  const any = { operation: 'sign', chain: 1, approvals: 0 };
  const ofSafe = { ...any, account: SAFE, allow: ['calls', 'delegatecalls'] };
  const rules = [
    { ...any, name: 'own', kind: 'ethereum', asset: 'ETH', feesPerDay: '0.0015' },
    { ...ofSafe, name: 'ether', asset: 'ETH', perDay: '3' },
    { ...ofSafe, name: 'dollars', asset: 'USDC', perDay: '8' },
  ];
  await restart(pair, { ...CATALOG, tokens: TOKENS, rules });
  const batch = (ether: bigint, dollars: bigint) =>
    safeTx(
      batchOf([PAYEE, ether * 10n ** 18n, '0x'], [USDC, 0n, callOf('transfer', PAYEE, dollars * 10n ** 6n)]),
    );
  const payment = transaction({ to: PAYEE, value: 1n });
  await sign(pair, payment);
  await sign(pair, batch(1n, 5n));
  await restart(pair);
  for (const self of ['alice', 'bob']) {
    const refused = (message: Message, why: string) =>
      assert.rejects(
        sign(pair, message),
        new RegExp(`MpcError: ${self === 'bob' ? 'bob refused the request' : 'Over'}.*${why}`),
      );
    await refused(transaction({ to: PAYEE, value: 1n, nonce: 99 }), 'limit for fees: 0.0005 ETH left');
    await refused(batch(3n, 1n), 'limit: 2 ETH left');
    await refused(batch(1n, 4n), 'limit: 3 USDC left');
    // Remove alice's limits, so that the next iteration tests only bob's spend totals.
    const wide = rules.map((rule) => ({ ...rule, perDay: undefined, feesPerDay: undefined }));
    pair.alice.context.policyApprovals.install(
      JSON.stringify({ ...policyFile(), ...CATALOG, tokens: TOKENS, rules: wide }),
    );
  }
  assert.equal((await sign(pair, batch(2n, 3n))).signatures?.length, 1);
  await assertAgreement(pair.daemons);
});

test('a durable high-risk request is decided again after a restart, and its webhook lists the risk flags', async (t) => {
  const pair = await start();
  const bodies: { state: string; grave: string[] }[] = [];
  const receiver = createServer(async (request, response) => {
    bodies.push(JSON.parse((await request.toArray()).join('')));
    response.end();
  }).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  t.after(() => receiver.close().closeAllConnections());
  const webhook = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
  const client = pair.alice.clients.add({ name: 'tools', keys: [pair.key], may: ['sign'], webhook });
  startWebhooks(pair.context.service, {
    debug() {},
    info() {},
    warn: () => assert.fail(),
    error: () => assert.fail(),
  });
  for (const also of [[], ['deployments']] as ApproveAlsoValue[][]) {
    const { id } = await pair.sessionOf(client).ask('sign', {
      ...paramsOf(ETHEREUM['a deployment']!),
      idempotencyKey: `with ${also.length}`,
    });
    await until(() => pair.bob.daemon.participant.list().length === 1, 'bob has the request');
    await pair.bob.context.synced();
    pair.daemons.kill('bob');
    const approval = approvalOf({ by: 'auto' }, { manualApprovals: new ManualApprovals(), also });
    await pair.daemons.start('bob', { approval });
    await pair.endOf(id);
    await until(() => pair.bob.daemon.participant.list().length === 0, 'nothing is open at bob');
    await pair.bob.context.synced();
    pair.daemons.kill('bob');
    await pair.startBob();
  }
  await until(() => bodies.length === 2, 'both ends are posted');
  assert.deepEqual(
    bodies.map(({ state, grave: riskFlags }) => `${state} ${riskFlags}`),
    ['rejected deployments', 'done deployments'],
  );
});
