/** Tests the command `dry-run`: it answers as the real request would end, and leaves no trace. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { encodeFunctionData, erc20Abi, type Hex, serializeTransaction } from 'viem';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { Settings } from '#src/signer/config/settings.js';
import { decoderRefusals } from '#src/signer/party/signing/refusals.js';
import { answerCommand } from '#src/signer/service/clients/permissions.js';
import { ClientView } from '#src/signer/service/clients/view.js';
import type { DryRunAnswer } from '#src/signer/service/dry-run/dry-run-answer.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';
import { policyWith } from '../../support/approvals/people.js';
import { COINS } from '../../support/daemons/coins.js';
import { Daemons, nobody, settled } from '../../support/daemons/daemons.js';
import { assembledAt, handleLine } from '../../support/daemons/params.js';
import { Homes } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob'];
const ETHER = { operation: 'sign', key: 'treasury', chain: 1, asset: 'ETH', to: '@payees' };
const SMALL = { name: 'small', ...ETHER, amount: '1', perDay: '1.5', approvals: 0 };
const LARGE = { name: 'large', ...ETHER, amount: '10', approvals: 2, of: ['ann', 'bea'] };
const POLICY = policyWith(SMALL, LARGE, { name: 'new keys', operation: 'keygen', approvals: 0 });

const policy = parsePolicy({ and: PARTIES }, PARTIES);
const daemons = new Daemons(new Homes(PARTIES, { curve: curveByName('secp256k1'), policy, by: 'ot' }));
after(() => daemons.dispose());
const notified: string[] = [];

function send(line: object): Promise<object> {
  const alice = daemons.at('alice');
  return handleLine({ ...alice, approvals: alice.waiting, status: () => assert.fail() }, line, nobody());
}

const item = (kind: string, message: Uint8Array | string) => ({
  kind,
  message: Buffer.from(message).toString('base64'),
});
const ether = (amount: string) => item('ethereum', COINS.secp256k1.payment(new Uint8Array(), amount));

const tried = (items: readonly object[], more: object = {}) =>
  send({ do: 'dry-run', key: 'treasury', items, ...more }) as Promise<DryRunAnswer>;
const brief = ({ decision, rules }: DryRunAnswer): string =>
  `${decision}: ${rules.map(({ rule, state }) => `${rule} ${state}`).join(', ')}`;

before(async () => {
  await daemons.startAll({ policy: POLICY, waits: ({ id }) => void notified.push(id) });
  await settled();
  await send({ do: 'keygen', name: 'treasury', kinds: ['ethereum', 'text'] });
  await settled();
});

test('names the rule and its approvers, or the closest rules, and leaves no trace', async () => {
  const traces = () => PARTIES.map((party) => [daemons.linesOf(party), daemons.at(party).events.length]);
  const before = traces();
  // Together these two exceed the daily limit, so the second would fail if the first had reserved or counted.
  for (const amount of ['1', '1'])
    assert.equal(brief(await tried([ether(amount)])), 'approved: small allows');

  const waiting = await tried([ether('2')]);
  assert.equal(brief(waiting), 'waiting: large waits, small refuses');
  assert.deepEqual([waiting.people, waiting.rules[0]!.approvals], [['ann', 'bea'], 2]);
  assert.match(waiting.rules[0]!.description, /approval of ann and bea, at 2 different consoles/);
  assert.equal(brief(await tried([ether('0.6'), ether('0.6')])), brief(waiting));

  const denied = await tried([ether('11')]);
  assert.equal(brief(denied), 'rejected: large refuses, small refuses');
  assert.match(denied.rules[0]!.reasons[0]!, /11.*10/);
  assert.match(denied.hint!, /ask for a smaller amount/);
  await settled();
  assert.deepEqual([traces(), notified, daemons.at('alice').daemon.initiator.list()], [before, [], []]);
});

test('a message that cannot be decoded is an error, which the metrics do not count', async () => {
  const counted: unknown[] = [];
  const count = (kind: unknown): void => void counted.push(kind);
  decoderRefusals.subscribe(count);
  const items = [item('ethereum', 'no transaction')];
  for (const more of [{}, { draft: { text: POLICY } }])
    await assert.rejects(tried(items, more), { code: 'CONTENT' });
  assert.deepEqual(counted, []);
  await assert.rejects(send({ do: 'sign', key: 'treasury', items }), { code: 'CONTENT' });
  assert.deepEqual(counted, ['ethereum']);
  decoderRefusals.unsubscribe(count);
});

test('a used limit counts, for the active policy and for a draft', async () => {
  await send({ do: 'sign', key: 'treasury', items: [ether('1')] });
  await settled();
  const items = [ether('1')];
  const answer = await tried(items);
  assert.equal(brief(answer), 'waiting: large waits, small refuses');
  assert.deepEqual({ warnings: undefined, ...(await tried(items, { draft: { text: POLICY } })) }, answer);
  const under = async (perDay: string) =>
    (await tried(items, { draft: { text: policyWith({ ...SMALL, perDay }) } })).decision;
  assert.deepEqual([await under('1.9'), await under('2')], ['rejected', 'approved']);
});

test("a draft decodes with its own tokens, and judges the named party's client", async () => {
  const token: Hex = `0x${'22'.repeat(20)}`;
  const data = encodeFunctionData({ abi: erc20Abi, functionName: 'transfer', args: [PAYEE, 500n] });
  const payment = serializeTransaction({ chainId: 1, to: token, data, gas: 60_000n, maxFeePerGas: 1n });
  const items = [item('ethereum', payment)];
  await assert.rejects(tried(items), { code: 'CONTENT' });
  const text = JSON.stringify({
    ...policyFile(),
    tokens: [{ chain: 1, address: token, symbol: 'EURX', decimals: 2 }],
    rules: [{ ...SMALL, asset: 'EURX', amount: '5', perDay: '5', from: 'bob', client: 'shop' }],
  });
  const answer = await tried(items, { draft: { text, from: 'bob', client: 'shop' } });
  assert.deepEqual([answer.decision, answer.messages[0]!.facts.amount], ['approved', '5']);
  for (const other of [{ from: 'bob' }, { client: 'shop' }])
    assert.equal((await tried(items, { draft: { text, ...other } })).decision, 'rejected');
  await assert.rejects(tried(items, { draft: { text, from: 'bobb' } }), { code: 'USAGE', hint: /bob/ });
  await assert.rejects(tried(items, { draft: { text: '{}' } }), { code: 'CONFIG' });
});

test('names the approver whom a rule must include', async () => {
  const text = policyWith({ ...LARGE, of: '@treasury', including: 'cleo' });
  const { decision, rules } = await tried([ether('2')], { draft: { text } });
  assert.equal(decision, 'waiting');
  assert.match(rules[0]!.description, /including cleo/);
});

test('a client cannot make a dry run, which would show it the rules of other clients', async () => {
  const alice = daemons.at('alice');
  const client = alice.clients.add({ name: 'shop', keys: ['treasury'], may: ['sign'] });
  const { service } = assembledAt(alice);
  const asked = { key: 'treasury', items: [ether('1')] };
  const answer = answerCommand(new ClientView(service, client), 'dry-run', asked, (name, params) =>
    service.run(name, params, nobody()),
  );
  await assert.rejects(answer, { code: 'FORBIDDEN' });
});

test('says that a request would wait for a suspended approver', async () => {
  await send({ do: 'suspend', person: 'bea', on: true });
  const { decision, summary, rules } = await tried([ether('2')]);
  assert.deepEqual([decision, rules[0]!.reasons.at(-1)], ['waiting', 'bea is suspended']);
  assert.match(summary, /suspension/);
});

test('without rules, says what signers with the same settings would do', async () => {
  await send({ do: 'keygen', name: 'blind', kinds: ['digest'] });
  const { context } = daemons.at('alice');
  context.policyApprovals.isInForce = false;
  const decisions = async (settings: Partial<Settings>): Promise<string[]> => {
    Object.assign(context.settings, settings);
    const digest = item('digest', new Uint8Array(32).fill(1));
    const answers = [await tried([ether('11')]), await tried([digest], { key: 'blind' })];
    assert.match(answers[0]!.assumptions[0]!, /same approval settings as alice/);
    return answers.map(({ decision }) => decision);
  };
  const hook = {
    by: 'command',
    program: '/no/such/hook',
    args: [],
    folder: '/',
    timeoutMillis: 1000,
  } as const;
  assert.deepEqual(await decisions({ approval: { by: 'manual' } }), ['waiting', 'waiting']);
  assert.deepEqual(await decisions({ approval: hook }), ['waiting', 'rejected']);
  assert.deepEqual(await decisions({ approval: { by: 'auto' } }), ['approved', 'rejected']);
  assert.deepEqual(await decisions({ approveAlso: ['digests'] }), ['approved', 'approved']);
});
