/** Treasury jobs: staking, vaults, NFTs, contract deployments, and an on-chain vote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as ethers from 'ethers';
import * as viem from 'viem';
import { published, standIn } from '../support/chain/artifacts.js';
import { call } from '../support/chain/chain.js';
import {
  ACME,
  allowDollars,
  approved,
  chain,
  DORA,
  dollars,
  EMIL,
  ether,
  FAR_AHEAD,
  own,
  permit,
  refused,
  send,
  shared,
  signer,
  THIEF,
  usdc,
} from './week.js';

test('job 14: stake ether within the daily limit', async () => {
  const pool = await chain.deploy(standIn('StakingPool'));
  await permit({
    contracts: [
      {
        address: pool.address,
        name: 'Lido',
        functions: [{ abi: 'function submit(address _referral) payable', asset: 'ETH' }],
      },
    ],
    rules: [
      {
        allow: ['calls'],
        contract: pool.address,
        function: 'submit',
        arguments: { referral: viem.zeroAddress },
        asset: 'ETH',
        value: '32',
        perDay: '50',
      },
    ],
  });
  const stake = () => send(call(pool, 'submit', [viem.zeroAddress], ether('32')));
  await approved(stake, 'submit', 'Lido', '32 ETH');
  assert.equal(await chain.balance(own, pool), ether('32'));
  await refused(stake);
});

const listedVault = shared(async () => {
  const vault = await chain.deploy(standIn('Vault'), usdc.address);
  const meaning = { amount: 'assets', asset: 'USDC', to: 'receiver' };
  const functions = [
    { abi: 'function deposit(uint256 assets, address receiver)', ...meaning },
    { abi: 'function withdraw(uint256 assets, address receiver, address owner)', ...meaning },
  ];
  await permit({ contracts: [{ address: vault.address, name: 'Savings vault', functions }] });
  return vault;
});

test('job 15: deposit in a vault', async () => {
  const vault = await listedVault();
  await allowDollars(vault.address, '100000');
  const rule = {
    allow: ['calls'],
    contract: vault.address,
    function: 'deposit',
    asset: 'USDC',
    amount: '50000',
  };
  await permit({ rules: [{ ...rule, arguments: { receiver: '@own' } }] });
  const deposit = (to: viem.Address) => () => send(call(vault, 'deposit', [dollars('40000'), to]));
  await refused(deposit(THIEF));
  await approved(deposit(own), 'deposit', 'Savings vault', '40000 USDC', own);
  assert.equal(await chain.read(vault, 'maxWithdraw', own), dollars('40000'));
});

test('job 16: withdraw from a vault', async () => {
  const vault = await listedVault();
  await chain.send(call(usdc, 'mint', [chain.stranger.address, dollars('9000')]));
  await chain.send(call(usdc, 'approve', [vault.address, dollars('9000')]));
  await chain.send(call(vault, 'deposit', [dollars('9000'), own]));
  await permit({
    rules: [
      { allow: ['calls'], contract: vault.address, function: 'withdraw', arguments: { receiver: '@own' } },
    ],
  });
  const withdraw = (to: viem.Address) => () => send(call(vault, 'withdraw', [dollars('7500'), to, own]));
  await refused(withdraw(THIEF));
  assert.equal(
    await chain.gain(own, usdc, () => approved(withdraw(own), 'withdraw', '7500 USDC', own)),
    dollars('7500'),
  );
});

test('job 17: transfer an NFT', async () => {
  const deeds = await chain.deploy(standIn('Deeds'));
  await chain.send(call(deeds, 'mint', [own, 4711n]));
  await permit({
    contracts: [{ address: deeds.address, name: 'Deeds' }],
    rules: [
      {
        allow: ['calls'],
        contract: deeds.address,
        function: 'safeTransferFrom',
        arguments: { to: '@suppliers' },
      },
    ],
  });
  const give = (to: viem.Address) => () => send(call(deeds, 'safeTransferFrom', [own, to, 4711n]));
  await refused(give(THIEF));
  await refused(
    () => send(call(deeds, 'setApprovalForAll', [ACME, true])),
    /denied by the approval policy|refused the request|setApprovalForAll|0xa22cb465/,
  );
  await approved(give(ACME), /transfer/i, 'Deeds', '4711', ACME, 'Acme Ltd');
  assert.equal(await chain.read(deeds, 'ownerOf', 4711n), ACME);
});

test('job 18: transfer ERC-1155 tokens', async () => {
  const tickets = await chain.deploy(standIn('Tickets'));
  await chain.send(call(tickets, 'mint', [own, 2026n, 500n]));
  await permit({
    contracts: [{ address: tickets.address, name: 'Tickets' }],
    rules: [{ allow: ['calls'], contract: tickets.address, function: 'safeTransferFrom', to: '@staff' }],
  });
  const give = (to: viem.Address) => () =>
    send(call(tickets, 'safeTransferFrom', [own, to, 2026n, 125n, '0x']));
  await refused(give(THIEF));
  await approved(give(DORA), /transfer/i, 'Tickets', /\b2026\b/, /\b125\b/, DORA);
  assert.equal(await chain.read(tickets, 'balanceOf', DORA, 2026n), 125n);
});

const vestingFor = (person: viem.Address): viem.Hex =>
  viem.encodeDeployData({ ...published('VestingWallet'), args: [person, FAR_AHEAD, 1000n] });

test('job 19: deploy a vesting wallet with ether in it, with ethers', async () => {
  const { abi, bytecode } = published('VestingWallet');
  const codeHash = viem.keccak256(vestingFor(DORA));
  await permit({ rules: [{ allow: ['deployments'], codeHash, value: '3' }] });
  const factory = new ethers.ContractFactory(JSON.stringify(abi), bytecode, signer);
  const deploy = (person: string) => async () =>
    (await factory.deploy(person, FAR_AHEAD, 1000n, { value: ether('2.5') })).waitForDeployment();
  await refused(deploy(THIEF));
  const address = viem.getContractAddress({ from: own, nonce: BigInt(await signer.getNonce()) });
  await approved(deploy(DORA), codeHash, '2.5 ETH', address);
  assert.equal(await chain.read({ abi, address }, 'owner'), DORA);
  assert.equal(await chain.balance(address), ether('2.5'));
});

test('job 20: deploy with CREATE2, as forge does', async () => {
  const from = '0x4e59b44847b379578588920cA78FbF26c0B4956C';
  const salt = viem.toHex(7, { size: 32 });
  const codeHash = viem.keccak256(vestingFor(EMIL));
  await permit({ rules: [{ allow: ['deployments', 'calls'], codeHash }] });
  const deploy = (person: viem.Address) => () =>
    send({ to: from, data: viem.concat([salt, vestingFor(person)]) });
  await refused(deploy(THIEF));
  const address = viem.getCreate2Address({ from, salt, bytecodeHash: codeHash });
  await approved(deploy(EMIL), codeHash, address);
  assert.equal(await chain.read({ ...published('VestingWallet'), address }, 'owner'), EMIL);
});

test('job 32: self-delegate the votes of a token, and vote on-chain', async () => {
  const shares = await chain.deploy(standIn('Shares'));
  const dao = await chain.deploy(standIn('Dao'), shares.address);
  await chain.send(call(shares, 'mint', [own, ether('800')]));
  await permit({
    tokens: [{ address: shares.address, symbol: 'GOV', decimals: 18 }],
    contracts: [
      { address: shares.address, name: 'Shares', functions: ['function delegate(address delegatee)'] },
      {
        address: dao.address,
        name: 'Governor',
        functions: ['function castVoteWithReason(uint256 proposalId, uint8 support, string reason)'],
      },
    ],
    rules: [
      { allow: ['calls'], contract: shares.address, function: 'delegate', arguments: { delegatee: '@own' } },
      { allow: ['calls'], contract: dao.address, function: 'castVoteWithReason' },
    ],
  });
  await refused(() => send(call(shares, 'delegate', [THIEF])));
  await approved(() => send(call(shares, 'delegate', [own])), 'delegate', own);
  const proposal = [[ACME], [0n], ['0x']];
  await chain.send(call(dao, 'propose', [...proposal, 'Grant']));
  await chain.node.call('anvil_mine', 1);
  const id = await chain.read(dao, 'hashProposal', ...proposal, viem.keccak256(viem.toHex('Grant')));
  const vote = call(dao, 'castVoteWithReason', [id, 1, 'The budget is sound']);
  await approved(() => send(vote), 'castVoteWithReason', 'Governor', `${id}`, 'The budget is sound');
  assert.deepEqual(await chain.read(dao, 'proposalVotes', id), [0n, ether('800'), 0n]);
});
