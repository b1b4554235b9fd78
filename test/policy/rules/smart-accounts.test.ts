// Tests attempts to bypass a rule through nested calls, using the real decoders and rule evaluation.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { zeroAddress, zeroHash } from 'viem';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import type { DecodedMessage } from '#src/policy/content/message-type.js';
import { RISK_FLAG_NAMES } from '#src/policy/content/risk-flags.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { policyFile } from '../../support/approvals/approvals.js';
import {
  ACCOUNT,
  addOwner,
  BOB,
  CONTEXT,
  call,
  DELEGATE,
  ETHER,
  ether,
  exec,
  execute,
  executeBatch,
  FACTORY,
  KEY,
  LIBRARY,
  multicall,
  multiSend,
  OTHER_SAFE,
  ROUTER,
  readSent,
  readTyped,
  SAFE,
  type Sent,
  STRANGER,
  safeTx,
  swap,
  TAKEOVER,
  typedOperation,
  UNKNOWN,
  USDC,
  usdc,
  WALLET,
  without,
} from '../../support/input/wrapped-calls.js';

async function isAllowed(read: Promise<DecodedMessage>, ...fields: readonly object[]): Promise<boolean> {
  const decoded = await read;
  const rules = fields.map((rule, at) => ({ name: `rule ${at}`, operation: 'sign', approvals: 0, ...rule }));
  const policy = readApprovalPolicy(
    JSON.stringify({ ...policyFile(), tokens: CONTEXT.tokens, rules }),
    'approvals.json',
  );
  const messages = [
    { ...decoded, kind: decoded.facts.type === undefined ? 'ethereum' : 'ethereum-typed-data' },
  ];
  const circumstances = { now: new Date(), spent: () => '0' };
  return (
    evaluatePolicy(policy, { from: 'alice', operation: 'sign', messages }, [], circumstances).decision ===
    'approved'
  );
}

const allows = async (read: Promise<DecodedMessage>, ...rules: readonly object[]) =>
  assert.ok(await isAllowed(read, ...rules), (await read).summary);
const refuses = async (read: Promise<DecodedMessage>, ...rules: readonly object[]) =>
  assert.ok(!(await isAllowed(read, ...rules)), (await read).summary);

const signed = (sent: Sent): Promise<DecodedMessage> => readTyped(safeTx(sent));
const OWN = { chain: 1, asset: 'USDC', function: 'transfer', to: [BOB], amount: '100' };
const PAYMENTS = { ...OWN, account: SAFE, allow: [] };
const BATCHES = { ...PAYMENTS, allow: ['calls', 'delegatecalls'] };

test('a payment from a Safe matches only a rule that has allow and names the Safe', async () => {
  await allows(signed(usdc(100n)), PAYMENTS);
  await refuses(signed(usdc(101n)), PAYMENTS);
  await refuses(signed(usdc(1n, STRANGER)), PAYMENTS);
  await refuses(signed(usdc(1n)), OWN);
  await refuses(signed(usdc(1n)), { ...OWN, allow: [] });
  await refuses(readTyped(safeTx(usdc(1n), { chainId: 1, verifyingContract: OTHER_SAFE })), PAYMENTS);
  await refuses(readTyped(safeTx(usdc(1n), { verifyingContract: SAFE })), PAYMENTS);
  await refuses(readSent(usdc(1n)), PAYMENTS);
  await refuses(readSent(exec(usdc(1n))), PAYMENTS);
  await allows(readSent(exec(usdc(1n))), BATCHES);
});

test('the amounts in a batch of calls add up, and each call needs a rule', async () => {
  await allows(signed(multiSend(usdc(50n), usdc(50n))), BATCHES);
  await refuses(signed(multiSend(usdc(50n), usdc(50n))), PAYMENTS);
  await refuses(signed(multiSend(usdc(50n), multiSend(usdc(51n)))), BATCHES);
  await refuses(signed(multiSend(usdc(50n), ether(1n))), BATCHES);
  await allows(signed(multiSend(usdc(50n), ether(1n))), BATCHES, { ...BATCHES, asset: 'ETH' });
});

test('a SafeTx that cannot be decoded matches no payment rule, whatever risk flags the rule allows', async () => {
  const unread = [
    TAKEOVER,
    UNKNOWN,
    { ...usdc(1n), gasPrice: 1n },
    multiSend(usdc(1n), TAKEOVER),
    multiSend(usdc(1n), UNKNOWN),
  ];
  for (const sent of unread) {
    await refuses(signed(sent), { ...PAYMENTS, allow: RISK_FLAG_NAMES });
    await refuses(signed(sent), { account: SAFE, allow: RISK_FLAG_NAMES });
    await refuses(signed(sent), { type: 'SafeTx', contract: SAFE });
    await refuses(readTyped(safeTx(sent), without(SAFE)), { type: 'SafeTx', contract: SAFE });
    await allows(signed(sent), { type: 'SafeTx', contract: SAFE, allow: RISK_FLAG_NAMES });
  }
});

test('a self-call or delegatecall needs its risk flag in allow, however it is wrapped', async () => {
  const selfCalls = [
    addOwner(),
    { ...addOwner(), gasPrice: 1n },
    multiSend(addOwner(zeroAddress)),
    multiSend(UNKNOWN, addOwner()),
    exec(addOwner(OTHER_SAFE), OTHER_SAFE),
    call(OTHER_SAFE, 'approveHash(bytes32)', zeroHash),
  ];
  const migrate = { ...call(LIBRARY, 'migrate(address)', BOB), operation: 1 };
  const delegatecalls = [migrate, { ...migrate, gasPrice: 1n }, TAKEOVER, exec(migrate, OTHER_SAFE)];
  const rulesWith = (allow: readonly string[]) => [{ allow }, { allow, account: [SAFE, OTHER_SAFE] }];
  for (const [name, detours] of [
    ['self-calls', selfCalls],
    ['delegatecalls', delegatecalls],
  ] as const)
    for (const sent of detours) {
      await allows(signed(sent), ...rulesWith(RISK_FLAG_NAMES));
      await refuses(signed(sent), ...rulesWith(RISK_FLAG_NAMES.filter((other) => other !== name)));
    }
});

test('a rule for a wrapper does not cover its inner calls, and attached coin counts', async () => {
  const swaps = {
    allow: ['calls'],
    chain: 1,
    contract: ROUTER,
    function: 'swap',
    arguments: { receiver: '@own' },
  };
  await allows(readSent(multicall(swap())), swaps);
  await refuses(readSent(multicall(swap(), swap(STRANGER))), swaps, {
    ...swaps,
    function: 'multicall',
    arguments: undefined,
  });
  await refuses(readSent({ ...swap(), value: 1n }), { ...swaps, asset: 'ETH', amount: '1' });
  const inEther = { ...swaps, value: '1' };
  await allows(readSent({ ...multicall(swap(), swap()), value: ETHER }), inEther);
  await refuses(readSent({ ...multicall(swap()), value: 2n * ETHER }), inEther);
  await refuses(readSent({ ...exec(usdc(1n)), value: ETHER }), BATCHES);
  await allows(signed(swap(SAFE)), { ...swaps, account: SAFE });
  await refuses(signed(swap(KEY)), { ...swaps, account: SAFE });
});

test('the gas and the initCode of a user operation must also be allowed by rules', async () => {
  const rule = { ...BATCHES, account: ACCOUNT, fee: '0.006' };
  const read = (more: object) => readTyped(typedOperation(execute(ACCOUNT, usdc(1n)), more));
  await allows(read({}), rule);
  await refuses(read({ preVerificationGas: 300_001n }), rule);
  const init = {
    factory: FACTORY,
    factoryData: call(FACTORY, 'createAccount(address,uint256)', KEY, 0n).data,
  };
  const creation = { allow: ['calls', 'delegations'], account: ACCOUNT, function: 'createAccount' };
  await refuses(read(init), rule, creation);
  await allows(read(init), rule, { ...creation, contract: FACTORY });
});

test('a payment rule does not allow an attached delegation, nor a delegation rule an attached payment', async () => {
  const more = {
    authorizationList: [await WALLET.signAuthorization({ address: DELEGATE, chainId: 1, nonce: 4 })],
  };
  const delegations = { allow: ['delegations'], contract: DELEGATE };
  await allows(readSent({ to: KEY }, CONTEXT, more), delegations);
  await refuses(readSent(usdc(1n), CONTEXT, more), OWN);
  await refuses(readSent(usdc(1n), CONTEXT, more), { ...OWN, allow: ['delegations'] });
  await refuses(readSent(ether(1n, KEY), CONTEXT, more), delegations);
  await allows(readSent(executeBatch(KEY, usdc(1n)), CONTEXT, more), delegations, {
    ...OWN,
    allow: ['calls'],
  });
  await refuses(readSent(executeBatch(KEY, usdc(1n))), OWN);
});

test('a rule must name the account from which transferFrom pays', async () => {
  const outOf = (owner: string): Sent => call(USDC, 'transferFrom(address,address,uint256)', owner, BOB, 1n);
  for (const allow of [undefined, []]) {
    const rule = { ...OWN, function: 'transferFrom', allow };
    await allows(readSent(outOf(KEY)), rule);
    for (const account of [undefined, '@own', OTHER_SAFE])
      await refuses(readSent(outOf(SAFE)), { ...rule, account });
    for (const account of [SAFE, '*']) await allows(readSent(outOf(SAFE)), { ...rule, account });
  }
  const ofSafe = { ...PAYMENTS, function: 'transferFrom' };
  await allows(signed(outOf(SAFE)), ofSafe);
  for (const owner of [OTHER_SAFE, KEY]) await refuses(signed(outOf(owner)), ofSafe, { allow: [] });
});

test('a rule must name the owner of NFTs and of vault shares', async () => {
  const other = 'withdraw(uint256 amount, address token, address beneficiary)';
  const redeem = 'redeem(uint256 shares, address receiver, address owner)';
  const context = {
    ...CONTEXT,
    contracts: [{ chain: 1, address: ROUTER, name: 'Vault', functions: [{ abi: redeem }, { abi: other }] }],
  };
  await allows(readSent(call(ROUTER, other, 1n, USDC, BOB), context), { allow: ['calls'] });
  for (const outOf of [
    (owner: string) => call(ROUTER, 'safeTransferFrom(address,address,uint256)', owner, BOB, 1n),
    (owner: string) => call(ROUTER, redeem, 1n, BOB, owner),
  ]) {
    await allows(readSent(outOf(KEY), context), { allow: ['calls'] });
    await refuses(readSent(outOf(SAFE), context), { allow: ['calls'] });
    await allows(readSent(outOf(SAFE), context), { allow: ['calls'], account: SAFE });
    await assert.rejects(readSent({ ...outOf(SAFE), value: 1n }, context), /attaches coin of/);
  }
});

test('a Safe transaction never counts as a payment from the key itself, even for a rule without allow', async () => {
  for (const account of [undefined, '*']) await allows(signed(usdc(1n)), { account });
  for (const account of ['@own', [KEY, OTHER_SAFE]]) await refuses(signed(usdc(1n)), { account });
});
