/**
 * Tests permits and payments in typed data: what approvers see, and what rules with and without `allow` see.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { computeAddress, toBeHex } from 'ethers';
import { decodeMessage } from '#src/policy/content/content.js';
import type { DecodedFields, DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import { keyOn } from '../../support/input/content.js';
import { digestOf, digestsOfLibraries, json, membersOf } from '../../support/input/typed-data.js';

const OWN = computeAddress(toBeHex(7, 32));
const USDC = '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48';
const DAI = '0x6B175474E89094C44Da98b954EedeAC495271d0F';
const PERMIT2 = '0x000000000022D473030F116dDEE9F6B43aC78BA3';
const [BOB, OTHER] = [`0x${'35'.repeat(20)}`, `0x${'46'.repeat(20)}`];
const [SOON, SOON_TEXT] = [1_800_000_000, '2027-01-15 08:00:00 UTC'];
const MAX = 2n ** 256n - 1n;

const context: DecoderContext = {
  key: keyOn('secp256k1'),
  tokens: [
    { chain: 1, address: USDC, symbol: 'USDC', decimals: 6 },
    { chain: 1, address: DAI, symbol: 'DAI', decimals: 18 },
  ],
};

/** Decodes a message whose full type definition is `whole`, and checks its digest against the libraries. */
async function read(
  whole: string,
  domain: object,
  message: object,
  more?: Partial<DecoderContext>,
): Promise<DecodedMessage> {
  const types = [...whole.matchAll(/(\w+)\((.*?)\)/g)].map(
    ([, name, list]) => [name!, membersOf(list!)] as const,
  );
  const data = json({ types: Object.fromEntries(types), primaryType: types[0]![0], domain, message });
  const decoded = await decodeMessage('ethereum-typed-data', data, { ...context, ...more });
  assert.deepEqual(digestsOfLibraries(data), [digestOf(decoded)]);
  assert.deepEqual([decoded.signer, decoded.riskFlags ?? []], [OWN, []]);
  return decoded;
}

/** Returns the decoded fields without those that all typed data has. */
function added({ chain: _a, contract: _b, type: _c, arguments: _d, ...facts }: DecodedFields): DecodedFields {
  return JSON.parse(JSON.stringify(facts));
}

const basic = ({ basicFacts, facts }: DecodedMessage): DecodedFields => added(basicFacts ?? facts);

/** Returns the display fields that explain the message, without its raw values. */
const lines = ({ fields }: DecodedMessage): readonly string[] =>
  fields
    .filter(({ name }) => !/^(type$|domain\.|message\.)/.test(name))
    .map(({ name, value }) => `${name}: ${value}`);

function assertUnknown(decoded: DecodedMessage): void {
  assert.match(decoded.summary, /^typed data /);
  assert.deepEqual([added(decoded.facts), basic(decoded), decoded.calls], [{}, {}, undefined]);
}

const at = (verifyingContract: string, name = 'Token') => ({ name, chainId: 1, verifyingContract });

const PERMIT = 'Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)';
const permit = { owner: OWN, spender: BOB, value: 2_500_000, nonce: 0, deadline: SOON };
const permitted = { asset: 'USDC', function: 'permit', to: [BOB], amount: '2.5' };

test('decodes an EIP-2612 permit in the units of its token, for rules with and without allow', async () => {
  const decoded = await read(PERMIT, at(USDC.toLowerCase()), permit);
  assert.equal(decoded.summary, `a permission for ${BOB} to take 2.5 USDC on Ethereum`);
  assert.deepEqual(lines(decoded), [
    `who may take: ${BOB}`,
    'amount: 2.5 USDC',
    `usable until: ${SOON_TEXT}`,
  ]);
  assert.deepEqual([added(decoded.facts), basic(decoded)], [permitted, permitted]);
  assert.deepEqual([decoded.facts.chain, decoded.facts.contract, decoded.facts.type], [1, USDC, 'Permit']);
  const all = await read(PERMIT, at(USDC), { ...permit, value: MAX, deadline: MAX });
  assert.deepEqual(lines(all).slice(1), ['amount: all USDC', 'usable until: no end']);
});

test('sets the decoded field account if the owner is not the key', async () => {
  const decoded = await read(PERMIT, at(USDC), { ...permit, owner: OTHER });
  assert.match(decoded.summary, new RegExp(`2.5 USDC out of ${OTHER} on`));
  for (const facts of [added(decoded.facts), basic(decoded)])
    assert.deepEqual(facts, { ...permitted, account: OTHER });
});

test('recognises a permit only by its full type definition, and only for a listed token', async () => {
  assertUnknown(await read(PERMIT.replace('uint256 value', 'uint128 value'), at(USDC), permit));
  for (const domain of [
    at(OTHER),
    { ...at(USDC), chainId: 10 },
    { verifyingContract: USDC },
    { chainId: 1 },
  ]) {
    const decoded = await read(PERMIT, domain, permit);
    assertUnknown(decoded);
    assert.match(lines(decoded).join(), /^warning: .* no listed token$/);
    assert.match(decoded.summary, /; warning: it may give tokens away$/);
  }
});

test('addresses and contracts are shown with their names', async () => {
  const names = new Map([[BOB, { name: 'Acme Ltd', list: 'payees' }]]);
  const decoded = await read(PERMIT, at(USDC), { ...permit, owner: OTHER }, { names });
  assert.match(decoded.summary, /^a permission for 0x\w+ \(Acme Ltd\)/);
  assert.deepEqual(lines(decoded).slice(0, 2), [
    `out of: ${OTHER} (not in any list)`,
    `who may take: ${BOB} (Acme Ltd)`,
  ]);
  const contracts = [{ chain: 1, address: OTHER, name: 'Exchange', functions: [] }];
  const order = await read(
    'Order(address receiver)',
    at(OTHER, 'Bank'),
    { receiver: BOB },
    { names, contracts },
  );
  assert.match(order.summary, /^typed data \(Order\) for Exchange/);
  assert.match(order.fields.at(-2)!.value, /Exchange/);
  assert.equal(order.fields.at(-1)!.value, `${BOB} (Acme Ltd)`);
});

test('a DAI permit allows either an unlimited amount or nothing', async () => {
  const type = 'Permit(address holder,address spender,uint256 nonce,uint256 expiry,bool allowed)';
  const message = { holder: OWN, spender: BOB, nonce: 0, expiry: 0, allowed: true };
  const all = await read(type, at(DAI), message);
  assert.deepEqual(lines(all).slice(1), ['amount: all DAI', 'usable until: no end']);
  assert.equal(all.facts.amount?.replace('.', ''), String(MAX));
  const none = await read(type, at(DAI), { ...message, allowed: false, expiry: SOON });
  assert.deepEqual(lines(none).slice(1), ['amount: 0 DAI', `usable until: ${SOON_TEXT}`]);
  assert.deepEqual([added(none.facts), basic(none)], [{ ...permitted, asset: 'DAI', amount: '0' }, {}]);
});

test('an EIP-3009 payment is a transfer, visible only to rules with allow', async () => {
  const members =
    '(address from,address to,uint256 value,uint256 validAfter,uint256 validBefore,bytes32 nonce)';
  const nonce = toBeHex(1, 32);
  const message = { from: OWN, to: BOB, value: 2_500_000, validAfter: 60, validBefore: SOON, nonce };
  for (const type of ['TransferWithAuthorization', 'ReceiveWithAuthorization']) {
    const decoded = await read(type + members, at(USDC), message);
    assert.equal(decoded.summary, `a payment of 2.5 USDC to ${BOB} on Ethereum`);
    assert.deepEqual(lines(decoded).slice(2), [
      'usable after: 1970-01-01 00:01:00 UTC',
      `usable until: ${SOON_TEXT}`,
    ]);
    assert.deepEqual([added(decoded.facts), basic(decoded)], [{ ...permitted, function: 'transfer' }, {}]);
    assert.equal((await read(type + members, at(USDC), { ...message, from: OTHER })).facts.account, OTHER);
  }
  const cancel = await read('CancelAuthorization(address authorizer,bytes32 nonce)', at(USDC), {
    authorizer: OWN,
    nonce,
  });
  assert.equal(cancel.summary, 'the cancellation of a signed payment of USDC on Ethereum');
  assert.deepEqual(
    [added(cancel.facts), basic(cancel)],
    [{ asset: 'USDC', function: 'cancelAuthorization' }, {}],
  );
});

const DETAILS = 'PermitDetails(address token,uint160 amount,uint48 expiration,uint48 nonce)';
const SINGLE = `PermitSingle(PermitDetails details,address spender,uint256 sigDeadline)${DETAILS}`;
const BATCH = `PermitBatch(PermitDetails[] details,address spender,uint256 sigDeadline)${DETAILS}`;
const permit2 = at(PERMIT2, 'Permit2');
const grant = (token: string, amount: bigint, expiration = SOON) => ({ token, amount, expiration, nonce: 0 });
const allowance = (details: object) => ({ details, spender: BOB, sigDeadline: SOON });
const single = allowance(grant(USDC, 2_500_000n));

test('a Permit2 allowance is a permit, visible only to rules with allow', async () => {
  const decoded = await read(SINGLE, permit2, single);
  assert.equal(decoded.summary, `a permission for ${BOB} to take 2.5 USDC on Ethereum`);
  assert.deepEqual(lines(decoded).slice(1), [
    `amount: 2.5 USDC, until ${SOON_TEXT}`,
    `usable until: ${SOON_TEXT}`,
  ]);
  assert.deepEqual([added(decoded.facts), basic(decoded), decoded.calls], [permitted, {}, undefined]);
  const all = await read(SINGLE, permit2, allowance(grant(USDC, 2n ** 160n - 1n, 2 ** 48 - 1)));
  assert.equal(lines(all)[1], 'amount: all USDC, for ever');
  const unlisted = await read(SINGLE, permit2, allowance(grant(OTHER, 5n, 0)));
  assert.match(lines(unlisted)[1]!, /5 units of the unlisted token 0x4646\w+, only in the block/);
  assert.deepEqual(added(unlisted.facts), { function: 'permit', to: [BOB] });
});

test('decodes Permit2 types only at the standard address and at listed contracts', async () => {
  const contracts = [{ chain: 1, address: OTHER, name: 'Copy', functions: [] }];
  assert.deepEqual(added((await read(SINGLE, at(OTHER, 'Permit2'), single, { contracts })).facts), permitted);
  assertUnknown(await read(SINGLE, at(OTHER, 'Permit2'), single));
  assertUnknown(await read(SINGLE, at(OTHER, 'Vault'), single, { contracts }));
  assertUnknown(await read(SINGLE, { ...at(OTHER, 'Permit2'), chainId: 10 }, single, { contracts }));
  assertUnknown(await read(SINGLE, { name: 'Permit2', verifyingContract: PERMIT2 }, single));
});

test('a Permit2 batch has one total for each token', async () => {
  const twice = [grant(USDC, 2_000_000n), grant(USDC, 500_000n)];
  const one = await read(BATCH, permit2, allowance(twice));
  assert.deepEqual([added(one.facts), one.calls], [permitted, undefined]);
  const two = await read(BATCH, permit2, allowance([...twice, grant(DAI, 10n ** 18n)]));
  assert.equal(two.summary, `a permission for ${BOB} to take 2.5 USDC and 1 DAI on Ethereum`);
  assert.deepEqual([added(two.facts), basic(two)], [{}, {}]);
  assert.deepEqual(
    two.calls,
    [permitted, { ...permitted, asset: 'DAI', amount: '1' }].map((facts) => ({
      facts: { ...two.facts, ...facts },
      riskFlags: [],
    })),
  );
  const three = await read(
    BATCH,
    permit2,
    allowance([...twice, grant(OTHER, 1n), grant(DAI, 2n ** 160n - 1n)]),
  );
  assert.match(three.summary, /to take all DAI and 2.5 USDC and 1 other token on/);
  assert.deepEqual(
    three.calls?.map(({ facts }) => facts.asset),
    ['USDC', undefined, 'DAI'],
  );
  const decoys = allowance([grant(OTHER, 1n), grant(DAI, 10n ** 17n), grant(USDC, 5_000_000n)]);
  assert.match(
    (await read(BATCH, permit2, decoys)).summary,
    /to take 5 USDC and 0.1 DAI and 1 other token on/,
  );
  assertUnknown(await read(BATCH, permit2, allowance([])));
});

test('a Permit2 transfer is a single-use permit, whatever its witness', async () => {
  const [terms, permissions] = [
    'address spender,uint256 nonce,uint256 deadline',
    'TokenPermissions(address token,uint256 amount)',
  ];
  const entry = { token: USDC, amount: 2_500_000 };
  const rest = { spender: BOB, nonce: 1, deadline: SOON, witness: { receiver: OWN } };
  for (const [batch, list, value] of [
    ['', '', entry],
    ['Batch', '[]', [entry]],
  ] as const) {
    const members = `TokenPermissions${list} permitted,${terms}`;
    const witnessed = (type: string) =>
      `Permit${batch}WitnessTransferFrom(${members},${type} witness)${type}(address receiver)`;
    const message = { permitted: value, ...rest };
    for (const type of [`Permit${batch}TransferFrom(${members})`, witnessed('Order'), witnessed('V2Order')]) {
      const decoded = await read(type + permissions, permit2, message);
      assert.deepEqual([added(decoded.facts), basic(decoded)], [permitted, {}], type);
      assert.equal(lines(decoded)[1], 'amount: 2.5 USDC, once');
    }
    assertUnknown(
      await read(witnessed('Order') + permissions.replace('uint256', 'uint128'), permit2, message),
    );
  }
});

test('a CoW Protocol order shows the amount sold with its fee, the minimum bought, and the recipient', async () => {
  const type =
    'Order(address sellToken,address buyToken,address receiver,uint256 sellAmount,uint256 buyAmount,uint32 validTo,' +
    'bytes32 appData,uint256 feeAmount,string kind,bool partiallyFillable,string sellTokenBalance,string buyTokenBalance)';
  const domain = { name: 'Gnosis Protocol', version: 'v2', chainId: 1, verifyingContract: OTHER };
  const order = {
    ...{ sellToken: USDC, buyToken: `0x${'ee'.repeat(20)}`, receiver: `0x${'00'.repeat(20)}`, validTo: SOON },
    ...{
      sellAmount: '6000000000',
      buyAmount: '2950000000000000000',
      feeAmount: '500000',
      appData: toBeHex(0, 32),
    },
    ...{ kind: 'sell', partiallyFillable: false, sellTokenBalance: 'erc20', buyTokenBalance: 'erc20' },
  };
  const own = await read(type, domain, order);
  assert.equal(own.summary, 'an order to sell up to 6000.5 USDC for at least 2.95 ETH on Ethereum');
  assert.deepEqual(
    [lines(own).slice(2), added(own.facts)],
    [['to: the account that sells', `usable until: ${SOON_TEXT}`], {}],
  );
  const other = await read(type, domain, { ...order, receiver: BOB, buyToken: OTHER });
  assert.match(other.summary, new RegExp(`0 units of the unlisted token ${OTHER} to ${BOB} on Ethereum$`));
  assertUnknown(await read(type, { ...domain, name: 'Other' }, order));
});
