/** Treasury jobs with signatures that somebody else submits to the chain, or that stay off-chain. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as ethers from 'ethers';
import * as viem from 'viem';
import { createSiweMessage, verifySiweMessage } from 'viem/siwe';
import { standIn } from '../support/chain/artifacts.js';
import { call } from '../support/chain/chain.js';
import { PERMIT2, permit2WithAllowance, supply } from './trading.js';
import {
  ACME,
  account,
  allowDollars,
  approved,
  CHAIN,
  chain,
  dollars,
  ether,
  FAR_AHEAD,
  own,
  permit,
  refused,
  signer,
  THIEF,
  usdc,
  weth,
} from './week.js';

/** Parses the members of an EIP-712 type from a text such as `address to, uint256 value`. */
export const members = (text: string): { name: string; type: string }[] =>
  text.split(', ').map((member) => {
    const [type = '', name = ''] = member.split(' ');
    return { name, type };
  });

function split(signature: string): unknown[] {
  const { v, r, s } = ethers.Signature.from(signature);
  return [v, r, s];
}

test('job 27: grant an allowance with Permit2', async () => {
  const permit2 = await permit2WithAllowance();
  const spender = chain.stranger.address;
  await permit({ rules: [{ allow: [], contract: PERMIT2, asset: 'USDC', to: spender, amount: '1000' }] });
  const types = {
    PermitSingle: members('PermitDetails details, address spender, uint256 sigDeadline'),
    PermitDetails: members('address token, uint160 amount, uint48 expiration, uint48 nonce'),
  };
  const domain = { name: 'Permit2', chainId: CHAIN, verifyingContract: PERMIT2 } as const;
  const single = (amount: bigint) => ({
    details: { token: usdc.address, amount, expiration: Number(FAR_AHEAD), nonce: 0 },
    spender,
    sigDeadline: FAR_AHEAD,
  });
  const sign = (amount: bigint) => () =>
    account.signTypedData({ domain, types, primaryType: 'PermitSingle', message: single(amount) });
  await refused(sign(viem.maxUint160));
  const signature = await approved(sign(dollars('750')), 'Permit2', '750 USDC', spender);
  await chain.send(call(permit2, 'permit', [own, single(dollars('750')), signature]));
  const take = call(permit2, 'transferFrom', [own, spender, dollars('750'), usdc.address]);
  assert.equal(await chain.gain(spender, usdc, () => chain.send(take)), dollars('750'));
});

test('job 28: pay USDC without gas through EIP-3009, with ethers', async () => {
  const domain = { name: 'USD Coin', version: '2', chainId: CHAIN, verifyingContract: usdc.address };
  const types = {
    TransferWithAuthorization: members(
      'address from, address to, uint256 value, uint256 validAfter, uint256 validBefore, bytes32 nonce',
    ),
  };
  const payment = {
    from: own,
    to: ACME,
    value: dollars('99.95'),
    validAfter: 0,
    validBefore: FAR_AHEAD,
    nonce: ethers.id('invoice 18'),
  };
  const rule = { asset: 'USDC', to: '@suppliers', amount: '100' };
  // A rule without the `allow` field cannot match the asset, recipient or amount of this typed data, so the
  // request must be refused.
  await permit({ rules: [rule] });
  await refused(() => signer.signTypedData(domain, types, payment));
  await permit({ rules: [{ ...rule, allow: [], type: 'TransferWithAuthorization' }] });
  await refused(() => signer.signTypedData(domain, types, { ...payment, to: THIEF }));
  const signature = await approved(
    () => signer.signTypedData(domain, types, payment),
    '99.95 USDC',
    ACME,
    'Acme Ltd',
  );
  const relayed = call(usdc, 'transferWithAuthorization', [...Object.values(payment), ...split(signature)]);
  assert.equal(await chain.gain(ACME, usdc, () => chain.send(relayed)), dollars('99.95'));
});

test("job 29: grant an allowance with DAI's permit", async () => {
  const dai = await chain.deploy(standIn('Dai'));
  await permit({
    tokens: [{ address: dai.address, symbol: 'DAI', decimals: 18 }],
    rules: [{ allow: [], asset: 'DAI', function: 'permit', to: '@suppliers' }],
  });
  const domain = { name: 'Dai Stablecoin', version: '1', chainId: CHAIN, verifyingContract: dai.address };
  const types = {
    Permit: members('address holder, address spender, uint256 nonce, uint256 expiry, bool allowed'),
  };
  const message = { holder: own, spender: ACME, nonce: 0n, expiry: FAR_AHEAD, allowed: true };
  const sign = (spender: viem.Address) => () =>
    account.signTypedData({ domain, types, primaryType: 'Permit', message: { ...message, spender } });
  await refused(sign(THIEF));
  const signature = await approved(sign(ACME), /(unlimited|any amount|all).*DAI/i, ACME, 'Acme Ltd');
  await chain.send(call(dai, 'permit', [...Object.values(message), ...split(signature)]));
  assert.equal(await chain.read(dai, 'allowance', own, ACME), viem.maxUint256);
});

test('job 30: log in with Ethereum', async () => {
  await permit({
    rules: [{ allow: [], chain: undefined, kind: 'ethereum-message', domain: 'app.example.com' }],
  });
  const login = (domain: string): string =>
    createSiweMessage({
      domain,
      address: own,
      chainId: CHAIN,
      nonce: 'k3J9x2mQ7p',
      uri: `https://${domain}/login`,
      version: '1',
    });
  await refused(() => account.signMessage({ message: login('app.example.com.example.net') }));
  const message = login('app.example.com');
  const signature = await approved(
    () => account.signMessage({ message }),
    /^.*(log|sign).?in.*app\.example\.com/i,
  );
  assert.ok(await verifySiweMessage(chain.client, { message, signature, domain: 'app.example.com' }));
});

test('job 31: place an order in the format of CoW Protocol', async () => {
  const settlement = await chain.deploy(standIn('Settlement'));
  await supply(settlement);
  await permit({
    contracts: [{ address: settlement.address, name: 'CoW Protocol' }],
    rules: [
      {
        allow: [],
        contract: settlement.address,
        type: 'Order',
        arguments: { receiver: '@own', buyAmount: { min: '1' } },
      },
    ],
  });
  await allowDollars(settlement.address, '6000');
  const domain = {
    name: 'Gnosis Protocol',
    version: 'v2',
    chainId: CHAIN,
    verifyingContract: settlement.address,
  };
  const types = {
    Order: members(
      'address sellToken, address buyToken, address receiver, uint256 sellAmount, uint256 buyAmount, uint32 validTo, bytes32 appData, ' +
        'uint256 feeAmount, string kind, bool partiallyFillable, string sellTokenBalance, string buyTokenBalance',
    ),
  };
  const order = {
    ...{
      sellToken: usdc.address,
      buyToken: weth.address,
      receiver: own,
      sellAmount: dollars('6000'),
      buyAmount: ether('2.95'),
    },
    ...{
      validTo: Number(FAR_AHEAD),
      appData: viem.zeroHash,
      feeAmount: 0n,
      kind: 'sell',
      partiallyFillable: false,
    },
    ...{ sellTokenBalance: 'erc20', buyTokenBalance: 'erc20' },
  };
  await refused(() => signer.signTypedData(domain, types, { ...order, receiver: THIEF }));
  const signature = await approved(
    () => signer.signTypedData(domain, types, order),
    'CoW Protocol',
    '6000 USDC',
    '2.95 WETH',
    own,
  );
  assert.equal(
    await chain.gain(own, weth, () => chain.send(call(settlement, 'fill', [order, signature]))),
    ether('2.95'),
  );
});

test('job 33: vote at Snapshot', async () => {
  await permit({
    rules: [{ allow: [], chain: undefined, type: 'Vote', arguments: { space: 'example.eth' } }],
  });
  const domain = { name: 'snapshot', version: '0.1.4' };
  const types = {
    Vote: members(
      'string from, string space, uint64 timestamp, string proposal, uint32 choice, string reason, string app, string metadata',
    ),
  };
  const proposal = ethers.id('proposal');
  const vote = {
    from: own,
    space: 'example.eth',
    timestamp: 1_798_000_000,
    proposal,
    choice: 2,
    reason: '',
    app: 'snapshot',
    metadata: '{}',
  };
  await refused(() => signer.signTypedData(domain, types, { ...vote, space: 'other.eth' }));
  const signature = await approved(
    () => signer.signTypedData(domain, types, vote),
    'Vote',
    'example.eth',
    proposal,
    /choice: 2/,
  );
  assert.equal(ethers.verifyTypedData(domain, types, vote, signature), own);
});
