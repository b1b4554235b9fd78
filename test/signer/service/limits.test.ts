/** Tests what operators and approvers see of the cluster's limits, and the command `ignore-totals`. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { hexToBytes, parseEther, serializeTransaction } from 'viem';
import { limitLines } from '#src/apps/cli/limit-lines.js';
import { viewOf } from '#src/apps/endpoints/console/sections/policy-view.js';
import { ConsoleSnapshot, type ConsoleState } from '#src/apps/endpoints/console/state.js';
import { randomBytes } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { COMMANDS, type CommandName, type CommandResult } from '#src/signer/api/schemas.js';
import { RECENT_MILLIS } from '#src/signer/approvals/spending/spending.js';
import { DELAY_MILLIS } from '#src/signer/daemon/limits/limit-exchange.js';
import { labelOf } from '#src/signer/daemon/limits/quorum-labels.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { decodeItem } from '#src/signer/party/signing/messages.js';
import { AwaitedApprovers } from '#src/signer/service/approvers/awaited.js';
import type { Client } from '#src/signer/service/clients/clients.js';
import { dryRun } from '#src/signer/service/clients/dry-run.js';
import { describeStatus } from '#src/signer/service/describe/describe.js';
import type { Service } from '#src/signer/service/service.js';
import { PAYEE } from '../../support/approvals/approvals.js';
import { policyWith } from '../../support/approvals/people.js';
import { TestClock } from '../../support/daemons/clock.js';
import { DaemonsWithKey, nobody, recordsOf, signContent } from '../../support/daemons/daemons.js';
import { assembledAt } from '../../support/daemons/params.js';
import { settled } from '../../support/settled.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const LIMITS = { perDay: '1000', feesPerDay: '0.5', perMonth: '5000' };
const SHOP = { name: 'shop', operation: 'sign', chain: 1, asset: 'ETH', ...LIMITS, approvals: 0 };
const TRANSACTION = {
  type: 'eip1559',
  chainId: 1,
  to: PAYEE,
  gas: 21_000n,
  maxFeePerGas: 10n ** 12n,
} as const;
const HOUR = 3_600_000;

async function start() {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  await daemons.startAll({ policy: policyWith(SHOP), clock });
  for (const self of PARTIES) {
    const { keystore } = daemons.at(self);
    keystore.changeAttributes(sharing.keyId, { ...keystore.key(sharing.keyId)!.terms, kinds: ['ethereum'] });
  }
  const serviceOf = (self: string): Service => {
    const parts = daemons.at(self);
    const party = { certificateExpires: new Date(), peerFacts: () => ({ up: true }) } as never;
    const status = async () => ({
      ...describeStatus({ ...parts, party, version: '0', since: new Date(), approval: 'policy' }),
      address: '',
    });
    return assembledAt(parts, status).service;
  };
  /** Returns the result as a caller receives it. */
  const run = async <N extends CommandName>(self: string, name: N, params: object = {}) =>
    COMMANDS[name].result.parse(
      JSON.parse(JSON.stringify(await serviceOf(self).run(name, params, nobody()))),
    ) as CommandResult<N>;
  let nonce = 0;
  const payment = (eth: string): Uint8Array =>
    hexToBytes(serializeTransaction({ ...TRANSACTION, nonce: nonce++, value: parseEther(eth) }));
  const pay = (eth: string, quorum: string[], message = payment(eth)) => {
    const items = [{ kind: 'ethereum' as const, path: [], message }];
    const content = signContent(sharing, {
      nonce: newNonce({ clock, random: randomBytes }),
      items,
      quorum,
      receivers: [quorum[0]!],
    });
    return daemons.at(quorum[0]!).daemon.ask(content, nobody());
  };
  const isUsed = (amount: string) =>
    until(
      () =>
        PARTIES.every((self) => daemons.at(self).context.policyApprovals.spent('shop', 'amount') === amount),
      `${amount} is used at all parties`,
    );
  /** Makes charlie count an amount for its quorum with alice, who knows nothing of it. */
  const invent = (amount: string, time = clock.now().getTime()): void => {
    const { limits, policyApprovals } = daemons.at('charlie').context;
    const label = labelOf(
      ['alice', 'charlie'],
      (each) => daemons.at(each).context.limits.spending.stored.identity.id,
    );
    const counts = [{ rule: 'shop', amount, id: String(time), digest: String(time) }];
    limits.spending.count(limits.spending.plan(policyApprovals.file.policy!, counts, label, time), time);
    limits.exchange.announce();
  };
  const stateOf = async (self: string): Promise<ConsoleState> => {
    const service = serviceOf(self);
    const snapshot = await ConsoleSnapshot.of(service, new AwaitedApprovers(service.context));
    return JSON.parse((await snapshot.stateFor({ person: 'ann', page: 1, find: '' })).json());
  };
  return { daemons, sharing, clock, serviceOf, run, payment, pay, isUsed, invent, stateOf };
}

test('every party shows one figure for each limit, in `approvals show` and on its console', async () => {
  const { daemons, clock, run, pay, isUsed, stateOf, serviceOf } = await start();
  await pay('600', ['alice', 'bob']);
  await isUsed('600');
  assert.deepEqual((await stateOf('charlie')).spent, ['600', '600', '0.021']);
  await pay('100', ['bob', 'charlie']);
  await isUsed('700');
  // Bob's second report in a row is delayed. Until it arrives, the old figure contradicts the new one.
  clock.pass(DELAY_MILLIS);
  await settled();
  for (const self of PARTIES) {
    const found = await run(self, 'approval-policy');
    const [day, fees, month] = found.limits!.map(({ next }) => next!.at);
    assert.match(month!, /-01T00:00:00/);
    assert.deepEqual(
      limitLines(found).filter((line) => line.startsWith('limit')),
      [
        `limit "shop", 1,000 ETH per day: 700 ETH used, 300 ETH left; 1,000 ETH left from ${day}`,
        `limit "shop", 0.5 ETH of fees per day: 0.042 ETH used, 0.458 ETH left; 0.5 ETH left from ${fees}`,
        `limit "shop", 5,000 ETH per month: 700 ETH used, 4,300 ETH left; 5,000 ETH left from ${month}`,
      ],
    );
    assert.match(limitLines(found).join('\n'), /^ {2}100 ETH by bob \+ charlie, as (bob|charlie) reports$/m);
    const { context } = daemons.at(self);
    const { limits } = viewOf(context.policyApprovals.file.policy!, serviceOf(self)).rules.find(
      ({ name }) => name === 'shop',
    )!;
    assert.deepEqual(
      limits.map(({ sum, period, most, spent, left, share }) => [sum, period, most, spent, left, share]),
      [
        ['amount', 'day', '1,000', '700', '300', 0.3],
        ['fee', 'day', '0.5', '0.042', '0.458', 0.916],
        ['amount', 'month', '5,000', '700', '4,300', 0.86],
      ],
    );
  }
  daemons.kill('charlie');
  await until(() => !daemons.at('alice').context.isUp('charlie'), 'the loss of charlie');
  assert.match(limitLines(await run('alice', 'approval-policy')).at(-1)!, /not connected to charlie/);
});

test('an exceeded limit has nothing left, until enough of it has stopped counting', async () => {
  const { clock, run, isUsed, invent } = await start();
  const now = clock.now().getTime();
  invent('100', now - 5 * HOUR);
  invent('300', now - 3 * HOUR);
  invent('900', now);
  await isUsed('1300');
  const { left, next } = (await run('bob', 'approval-policy')).limits![0]!;
  assert.deepEqual([left, next!.left, Math.floor((Date.parse(next!.at) - now) / HOUR)], ['0', '100', 21]);
});

test('a denial names the party whose figure has used the limit up, and ends once that party is ignored', async () => {
  const { sharing, clock, serviceOf, run, payment, pay, isUsed, invent } = await start();
  invent('1000');
  await isUsed('1000');
  await assert.rejects(pay('1', ['alice', 'bob']), {
    code: 'REJECTED',
    message:
      /^Over today's limit: 0 ETH left \(of the total, charlie reports 1000\), so the request is denied by/,
  });
  assert.equal(
    limitLines(await run('alice', 'approval-policy'))[1],
    '  1,000 ETH by alice + charlie, as charlie reports, but alice reports 0 ETH',
  );
  const items = [{ kind: 'ethereum', message: Buffer.from(payment('1')).toString('base64') }];
  await assert.rejects(
    dryRun(serviceOf('alice'), { name: 'shop', path: null } as Client, {
      key: printId(sharing.keyId),
      items,
    }),
    { code: 'REJECTED', message: /charlie reports 1000/ },
  );

  for (const self of ['alice', 'bob']) await run(self, 'ignore-totals', { peer: 'charlie', on: true });
  const paid = pay('1', ['alice', 'bob']);
  await settled();
  clock.pass(DELAY_MILLIS);
  await paid;
  assert.equal(
    limitLines(await run('alice', 'approval-policy')).at(-1),
    'ignored: the spend totals of charlie',
  );
});

test('a party is never ignored without an audit record', async (t) => {
  const { daemons, run } = await start();
  const { context } = daemons.at('alice');
  const recorded = () =>
    recordsOf(daemons, 'alice', 'totals-ignored').map((line) => {
      const { peer, ignored } = JSON.parse(line);
      return `${peer} ${ignored}`;
    });
  for (const peer of ['alice', 'dave', 'no name'])
    await assert.rejects(run('alice', 'ignore-totals', { peer, on: true }), {
      code: 'USAGE',
      hint: 'name one of bob, charlie',
    });
  const failing = t.mock.method(context, 'record', () => assert.fail('the disk is full'));
  await assert.rejects(run('alice', 'ignore-totals', { peer: 'bob', on: true }), /the disk is full/);
  assert.deepEqual([context.limits.ignored, recorded()], [[], []]);
  failing.mock.restore();
  await run('alice', 'ignore-totals', { peer: 'bob', on: true });
  assert.deepEqual([context.limits.ignored, recorded()], [['bob'], ['bob true']]);
  await run('alice', 'ignore-totals', { peer: 'bob', on: false });
  assert.deepEqual([context.limits.ignored, recorded()], [[], ['bob true', 'bob false']]);
});

test('the documented parameters that ask for further fields are accepted, and change nothing', async () => {
  const { run } = await start();
  for (const params of [{}, { limits: true, viewers: true }, { limits: false }])
    assert.equal((await run('alice', 'approval-policy', params)).limits?.length, 3);
  const id = 'ab'.repeat(32);
  for (const [name, params] of [
    ['status', { limits: true }],
    ['requests', { limits: true }],
    ['request', { id, limits: true }],
    ['explain', { id, limits: true }],
    ['waits-for', { id, limits: true }],
    ['suspend', { person: 'ann', on: false, passkeys: true }],
    ['lasting-requests', { transactions: true }],
  ] as const)
    assert.ok(COMMANDS[name].params.safeParse(params).success, name);
});

test('a call that fails over counts once for good, and only such a call stays named', async () => {
  const { daemons, clock, payment, pay } = await start();
  const usedAfter = async (...call: Parameters<typeof pay>): Promise<string> => {
    await pay(...call);
    await settled();
    clock.pass(DELAY_MILLIS);
    await settled();
    return PARTIES.map((self) => daemons.at(self).context.policyApprovals.spent('shop', 'amount')).join();
  };
  const message = payment('900');
  await usedAfter('900', ['alice', 'bob'], message);
  await usedAfter('1', ['alice', 'bob']);
  assert.equal(await usedAfter('900', ['bob', 'charlie'], message), '901,901,901');
  clock.pass(RECENT_MILLIS);
  await usedAfter('2', ['alice', 'bob']);
  assert.equal(await usedAfter('3', ['bob', 'charlie']), '906,906,906');
  const { parts } = daemons.at('alice').context.limits.spending.stored;
  assert.equal(new Set(parts.map(({ digest }) => digest)).size, 2);
  await assert.rejects(pay('900', ['bob', 'charlie']), /Over today's limit/);
});

test('a message without a nonce replaces only itself, under the same key', async () => {
  const { daemons, sharing } = await start();
  const nameOf = async (text: string, path: number[] = [], keyId = sharing.keyId) => {
    const item = { kind: 'text' as const, path, message: Buffer.from(text) };
    return (await decodeItem(item, { ...sharing, keyId }, daemons.at('alice').context.cluster)).consumes![0];
  };
  const all = await Promise.all([
    nameOf('a'),
    nameOf('a'),
    nameOf('b'),
    nameOf('a', [1]),
    nameOf('a', [], new Uint8Array(16)),
  ]);
  assert.deepEqual(
    all.map((each) => all.indexOf(each)),
    [0, 0, 2, 3, 4],
  );
});
