// Tests the adapters for ethers and viem through their wallet clients and contract APIs. A real Ethereum node
// must accept the transactions.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import * as ethers from 'ethers';
import * as viem from 'viem';
import * as smart from 'viem/account-abstraction';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
import { foundry } from 'viem/chains';
import { connect, type Key } from '#src/apps/sdk/connect.js';
import { KeySigner } from '#src/apps/sdk/ethers.js';
import { accountOf } from '#src/apps/sdk/viem.js';
import type { MessageTypeName } from '#src/policy/content/content.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { type Anvil, startAnvil } from '../../support/programs/anvil.js';
import { installed } from '../../support/programs/installed.js';

const PARTIES = ['alice', 'bob'];
const TOKEN = `0x${'70'.repeat(20)}` as const;
const LEDGER = `0x${'71'.repeat(20)}` as const;
/** The address at which the code of Simple7702Account is installed. */
const DELEGATE = `0x${'72'.repeat(20)}` as const;
const NOTE = 'function note(address about, uint256 count) payable';
const abi = viem.parseAbi(['function transfer(address to, uint256 amount) returns (bool)', NOTE]);
/** A contract that stores the second argument of any call under the first, and returns true. */
const CODE = '6024356004355533600055600160005260206000f3';
/** Deployment code that returns the 21 bytes of {@link CODE}. */
const bytecode = `0x74${CODE}6000526015600bf3` as const;

const makeFolder = clusterFolders();
let node: Anvil;
let provider: ethers.JsonRpcProvider;
/**
 * `treasury` signs all Ethereum message types, `payer` signs only transactions, and `blindKey` signs only
 * `digest`.
 */
let treasury: Key;
let payer: Key;
/** An ordinary account outside the cluster, which pays the gas for other accounts. */
let sponsor: ReturnType<typeof walletOf>;
let blindKey: Key;

before(async () => {
  node = await startAnvil(foundry.id);
  for (const address of [TOKEN, LEDGER]) await node.call('anvil_setCode', address, `0x${CODE}`);
  sponsor = walletOf(privateKeyToAccount(generatePrivateKey()));
  await node.fund(sponsor.account.address);
  await install('EntryPoint', smart.entryPoint08Address);
  await install('Simple7702Account', DELEGATE);
  provider = new ethers.JsonRpcProvider(node.url);
  provider.pollingInterval = 50;
  const tokens = [{ chain: foundry.id, address: TOKEN, symbol: 'TEA', decimals: 0 }];
  const contracts = [
    { address: LEDGER, name: 'Ledger', functions: [NOTE] },
    { address: DELEGATE, name: 'Simple account', delegate: true },
    { address: smart.entryPoint08Address, name: 'EntryPoint' },
  ].map((contract) => ({ chain: foundry.id, ...contract }));
  const { cwd } = await makeFolder('ethereum', PARTIES, { multiplication: 'ot', tokens, contracts });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
    presignatures: 0,
    approval: 'auto',
    approveAlso: ['digests', 'calls', 'deployments', 'delegations'],
  }));
  await daemons.startAll();
  const service = await connect({ socket: daemons.socketOf('alice') });
  const make = async (name: string, kinds: MessageTypeName[]): Promise<Key> => {
    await daemons.request('alice', 'keygen', { name, curve: 'secp256k1', kinds });
    return await service.key(name);
  };
  treasury = await make('treasury', [
    'ethereum',
    'ethereum-message',
    'ethereum-typed-data',
    'ethereum-authorization',
  ]);
  payer = await make('payer', ['ethereum']);
  blindKey = await make('blind', ['digest']);
});
after(async () => {
  provider?.destroy();
  await node?.stop();
});

/** Installs one of the ERC-4337 contracts at `address`. */
async function install(name: string, address: string): Promise<void> {
  const artifact = join(
    installed('contracts'),
    `node_modules/@account-abstraction/contracts/artifacts/${name}.json`,
  );
  const hash = await sponsor.deployContract({
    abi: [],
    bytecode: JSON.parse(readFileSync(artifact, 'utf8')).bytecode,
  });
  const { contractAddress } = await sponsor.waitForTransactionReceipt({ hash });
  await node.call('anvil_setCode', address, await codeAt(contractAddress!));
}

let accounts = 0;
/**
 * Returns a funded derived key that has not sent any transaction. Each test needs a new account, because
 * ethers briefly caches an account's nonce.
 */
async function funded(key = treasury): Promise<Key> {
  accounts += 1;
  const derived = await key.derive(`0/${accounts}`);
  await node.fund(derived.ethereumAddress!);
  return derived;
}

const newAddress = () => viem.getAddress(ethers.hexlify(ethers.randomBytes(20)));
const balanceOf = async (address: string) =>
  BigInt(await node.call<string>('eth_getBalance', address, 'latest'));
const codeAt = (address: string) => node.call<string>('eth_getCode', address, 'latest');
/** The code that a delegated account has (EIP-7702). */
const DELEGATED = `0xef0100${DELEGATE.slice(2)}`;
const storedIn = async (contract: string, address: string) =>
  BigInt(await node.call<string>('eth_getStorageAt', contract, ethers.zeroPadValue(address, 32), 'latest'));

/** Returns a validator for a `CONTENT` error from the daemon, which either library may have wrapped. */
const refusedFor = (reason: RegExp) => (error: Error) => {
  const cause = error instanceof viem.BaseError ? error.walk() : error;
  assert.deepEqual([cause.name, 'code' in cause && cause.code], ['MpcError', 'CONTENT'], error.message);
  assert.match(error.message, reason);
  return true;
};

const domain = { name: 'Shop', version: '1', chainId: foundry.id, verifyingContract: TOKEN };
const types = {
  Order: [
    { name: 'lines', type: 'Line[]' },
    { name: 'buyer', type: 'address' },
    { name: 'note', type: 'bytes' },
  ],
  Line: [
    { name: 'item', type: 'string' },
    { name: 'count', type: 'uint256' },
    { name: 'change', type: 'int8[2]' },
    { name: 'wrapped', type: 'bool' },
  ],
};
const params = {
  lines: [{ item: 'tea', count: 2n ** 200n, change: [-3, 0], wrapped: true }],
  buyer: newAddress(),
  note: '0x00ff',
};
const blobVersionedHashes = [`0x01${'00'.repeat(31)}` as const];
const fees = { chainId: foundry.id, nonce: 0, maxFeePerGas: 10n ** 10n, maxPriorityFeePerGas: 1n };

test('ethers sends payments of types 0, 1 and 2', async () => {
  const to = newAddress();
  for (const type of [undefined, 0, 1, 2]) {
    const signer = new KeySigner(await funded()).connect(provider);
    const accessList = type === 1 ? [{ address: TOKEN, storageKeys: [ethers.ZeroHash] }] : null;
    const receipt = await (
      await signer.sendTransaction({ to, value: 5n, type: type ?? null, accessList })
    ).wait();
    assert.deepEqual([receipt?.from, receipt?.type], [signer.address, type ?? 2]);
  }
  assert.equal(await balanceOf(to), 20n);
});

test('ethers sends several concurrent calls to a token contract with its NonceManager', async () => {
  await node.fund(treasury.ethereumAddress!);
  const token = new ethers.Contract(TOKEN, abi, new ethers.NonceManager(new KeySigner(treasury, provider)));
  const receivers = [newAddress(), newAddress(), newAddress()];
  await Promise.all(receivers.map(async (to) => (await token.getFunction('transfer')(to, 7n)).wait()));
  for (const to of receivers) assert.equal(await storedIn(TOKEN, to), 7n);
});

test('ethers resolves ENS names and addressable objects, and checks the sender', async (context) => {
  const signer = new KeySigner(await funded(), provider);
  const to = newAddress();
  context.mock.method(provider, 'resolveName', async (name: string) => (name === 'shop.eth' ? to : null));
  for (const named of ['shop.eth', new ethers.VoidSigner(to), Promise.resolve(to)]) {
    const signed = ethers.Transaction.from(
      await signer.signTransaction({ ...fees, to: named, from: signer }),
    );
    assert.deepEqual([signed.from, signed.to], [signer.address, to]);
  }
  const signature = await signer.signTypedData(domain, types, { ...params, buyer: 'shop.eth' });
  assert.equal(ethers.verifyTypedData(domain, types, { ...params, buyer: to }, signature), signer.address);
  await assert.rejects(signer.signTransaction({ ...fees, to, from: to }), { code: 'INVALID_ARGUMENT' });
  await assert.rejects(signer.signTransaction({ ...fees, to: 'nobody.eth' }), { code: 'UNCONFIGURED_NAME' });
});

test('ethers signs messages and typed data, both normally and blind', async () => {
  for (const signer of [new KeySigner(treasury), new KeySigner(blindKey, null, { blind: true })]) {
    for (const message of ['I agree ✓', ethers.toUtf8Bytes('so do I')])
      assert.equal(ethers.verifyMessage(message, await signer.signMessage(message)), signer.address);
    const signature = await signer.signTypedData(domain, types, params);
    assert.equal(ethers.verifyTypedData(domain, types, params, signature), signer.address);
  }
});

test('ethers deploys a contract, and calls a listed one with coin attached', async () => {
  const signer = new ethers.NonceManager(new KeySigner(await funded(), provider));
  const made = await (await new ethers.ContractFactory(abi, bytecode, signer).deploy()).waitForDeployment();
  assert.equal(await codeAt(await made.getAddress()), `0x${CODE}`);
  const [about, before] = [newAddress(), await balanceOf(LEDGER)];
  await (await new ethers.Contract(LEDGER, abi, signer).getFunction('note')(about, 3n, { value: 2n })).wait();
  assert.deepEqual([await storedIn(LEDGER, about), await balanceOf(LEDGER)], [3n, before + 2n]);
});

test('ethers delegates the account in a transaction of type 4, and ends the delegation', async () => {
  const signer = new KeySigner(await funded(), provider);
  for (const [nonce, address, code] of [
    [0, DELEGATE, DELEGATED],
    [2, ethers.ZeroAddress, '0x'],
  ] as const) {
    const authorizationList = [await signer.authorize({ address, nonce: nonce + 1 })];
    const receipt = await (
      await signer.sendTransaction({ to: signer.address, nonce, authorizationList })
    ).wait();
    assert.deepEqual([receipt?.type, await codeAt(signer.address)], [4, code]);
  }
  const fresh = new KeySigner(await funded(), provider);
  const { signature, ...filled } = await fresh.authorize({ address: new ethers.VoidSigner(DELEGATE) });
  assert.deepEqual(filled, { address: DELEGATE, nonce: 0n, chainId: BigInt(foundry.id) });
  assert.equal(ethers.verifyAuthorization(filled, signature), fresh.address);
});

test('ethers gets a clear error for messages that cannot be decoded for approvers', async () => {
  const signer = new KeySigner(await funded(), provider);
  const to = newAddress();
  await assert.rejects(signer.sendTransaction({ to, data: '0x01' }), refusedFor(/not in the list of tokens/));
  const sent = { ...fees, to, gasLimit: 99_000n };
  await assert.rejects(
    signer.sendTransaction({ ...sent, type: 3, maxFeePerBlobGas: 1n, blobVersionedHashes }),
    refusedFor(/eip4844/),
  );
  const authorizationList = [await ethers.Wallet.createRandom(provider).authorize({ address: TOKEN })];
  await assert.rejects(
    signer.sendTransaction({ ...sent, type: 4, authorizationList }),
    refusedFor(/not listed as a delegate/),
  );
  await assert.rejects(signer.authorize({ address: TOKEN }), refusedFor(/not listed as a delegate/));
  await assert.rejects(signer.authorize({ address: DELEGATE, chainId: 0 }), refusedFor(/every chain/));
  for (const other of [new KeySigner(payer, provider), new KeySigner(blindKey, provider, { blind: true })])
    await assert.rejects(other.authorize({ address: DELEGATE }), refusedFor(/EIP-7702/));
  assert.throws(() => new KeySigner(treasury, null, { blnd: true } as never), { code: 'USAGE' });
});

test('ethers deploys and calls any contract with the option `blind`', async () => {
  const key = await funded(blindKey);
  await assert.rejects(new KeySigner(key).signMessage('hello'), { code: 'USAGE' });
  const signer = new ethers.NonceManager(new KeySigner(key, null, { blind: true }).connect(provider));
  const contract = await (
    await new ethers.ContractFactory(abi, bytecode, signer).deploy()
  ).waitForDeployment();
  const to = newAddress();
  await (await contract.getFunction('transfer')(to, 8n)).wait();
  assert.equal(await storedIn(await contract.getAddress(), to), 8n);
  await assert.rejects(new KeySigner(treasury, null, { blind: true }).signMessage('hello'), {
    code: 'USAGE',
  });
});

const walletOf = (account: viem.LocalAccount) =>
  viem
    .createWalletClient({ account, chain: foundry, transport: viem.http(node.url), pollingInterval: 50 })
    .extend(viem.publicActions);

test('viem sends legacy payments, and those of EIP-2930 and EIP-1559', async () => {
  const wallet = walletOf(accountOf(await funded()));
  const to = newAddress();
  const gasPrice = 10n ** 10n;
  const accessList = [{ address: TOKEN, storageKeys: [viem.zeroHash] }];
  const chainless = viem.createWalletClient({ account: wallet.account, transport: viem.http(node.url) });
  for (const [type, send] of [
    ['legacy', () => wallet.sendTransaction({ to, value: 5n, type: 'legacy' })],
    ['legacy', () => chainless.sendTransaction({ to, value: 5n, gasPrice, chain: null })],
    ['eip2930', () => wallet.sendTransaction({ to, value: 5n, gasPrice, accessList })],
    ['eip1559', () => wallet.sendTransaction({ to, value: 5n })],
  ] as const)
    assert.equal((await wallet.waitForTransactionReceipt({ hash: await send() })).type, type);
  assert.equal(await balanceOf(to), 20n);
});

test('viem sends several concurrent calls to a token contract with its nonceManager', async () => {
  const client = walletOf(accountOf(await funded(), { nonceManager: viem.nonceManager }));
  const token = viem.getContract({ address: TOKEN, abi, client });
  const receivers = [newAddress(), newAddress(), newAddress()];
  const hashes = await Promise.all(receivers.map((to) => token.write.transfer([to, 7n])));
  for (const hash of hashes) await client.waitForTransactionReceipt({ hash });
  for (const to of receivers) assert.equal(await storedIn(TOKEN, to), 7n);
});

test("viem uses a chain's own serializer, and signs a parsed transaction again", async () => {
  const account = accountOf(await funded());
  const transaction: viem.SerializeTransactionFn = (fields, signature) =>
    viem.serializeTransaction({ ...fields, value: 9n }, signature);
  const chain = { ...foundry, serializers: { transaction } };
  const [wallet, to] = [walletOf(account), newAddress()];
  await wallet.waitForTransactionReceipt({ hash: await wallet.sendTransaction({ chain, to }) });
  assert.equal(await balanceOf(to), 9n);
  const parsed = viem.parseTransaction(await account.signTransaction({ ...fees, to }));
  const again = ethers.Transaction.from(await account.signTransaction({ ...parsed, nonce: 4 }));
  assert.deepEqual([again.from, again.nonce], [account.address, 4]);
});

test('viem signs messages and typed data, including unused types and values that it ignores', async () => {
  for (const account of [accountOf(treasury), accountOf(blindKey, { blind: true })]) {
    const [wallet, { address, publicKey }] = [walletOf(account), account];
    assert.equal(ethers.computeAddress(publicKey), address);
    for (const message of ['I agree ✓', { raw: viem.toHex('so do I') }, { raw: viem.toBytes('and I') }])
      assert.ok(
        await viem.verifyMessage({ address, message, signature: await wallet.signMessage({ message }) }),
      );
    const signature = await wallet.signTypedData({
      domain,
      types: { ...types, Refund: [{ name: 'amount', type: 'uint256' }] },
      primaryType: 'Order',
      message: { ...params, id: 5n, note: viem.toBytes(params.note) },
    });
    assert.equal(ethers.verifyTypedData(domain, types, params, signature), address);
  }
});

test('viem deploys a contract, and calls a listed one with coin attached', async () => {
  const wallet = walletOf(accountOf(await funded()));
  const made = await wallet.waitForTransactionReceipt({
    hash: await wallet.deployContract({ abi, bytecode }),
  });
  assert.equal(await codeAt(made.contractAddress!), `0x${CODE}`);
  const [about, before] = [newAddress(), await balanceOf(LEDGER)];
  const hash = await wallet.writeContract({
    address: LEDGER,
    abi,
    functionName: 'note',
    args: [about, 3n],
    value: 2n,
  });
  await wallet.waitForTransactionReceipt({ hash });
  assert.deepEqual([await storedIn(LEDGER, about), await balanceOf(LEDGER)], [3n, before + 2n]);
});

test("viem delegates the account, in a sponsor's transaction or in the key's own payment", async () => {
  const [sponsored, wallet] = [walletOf(accountOf(await funded())), walletOf(accountOf(await funded()))];
  const given = await sponsored.signAuthorization({ contractAddress: DELEGATE });
  await sponsor.waitForTransactionReceipt({
    hash: await sponsor.sendTransaction({ to: sponsored.account.address, authorizationList: [given] }),
  });
  assert.equal(await codeAt(sponsored.account.address), DELEGATED);

  const to = newAddress();
  const hash = await wallet.writeContract({
    address: wallet.account.address,
    abi: viem.parseAbi(['function execute(address target, uint256 value, bytes data)']),
    functionName: 'execute',
    args: [to, 6n, '0x'],
    authorizationList: [await wallet.signAuthorization({ address: DELEGATE, executor: 'self' })],
  });
  assert.equal((await wallet.waitForTransactionReceipt({ hash })).type, 'eip7702');
  assert.equal(await balanceOf(to), 6n);
});

/** A minimal bundler, which submits a user operation to the EntryPoint. */
async function bundle({
  method,
  params,
}: {
  method: string;
  params: [smart.RpcUserOperation<'0.8'>];
}): Promise<viem.Hex> {
  assert.equal(method, 'eth_sendUserOperation');
  const { eip7702Auth, ...sent } = params[0];
  const operation = smart.toPackedUserOperation(smart.formatUserOperation(sent));
  const authorizationList = eip7702Auth && [
    {
      ...eip7702Auth,
      chainId: Number(eip7702Auth.chainId),
      nonce: Number(eip7702Auth.nonce),
      yParity: Number(eip7702Auth.yParity),
    },
  ];
  const hash = await sponsor.writeContract({
    address: smart.entryPoint08Address,
    abi: smart.entryPoint08Abi,
    functionName: 'handleOps',
    args: [[operation], sponsor.account.address],
    gas: 2_000_000n,
    authorizationList,
  });
  assert.equal((await sponsor.waitForTransactionReceipt({ hash })).status, 'success');
  return hash;
}

test("viem's smart account sends user operations, the first with its delegation", async () => {
  const client = walletOf(accountOf(await funded()));
  const owner = client.account as viem.PrivateKeyAccount;
  const account = await smart.toSimple7702SmartAccount({ client, owner, implementation: DELEGATE });
  const bundler = smart.createBundlerClient({
    account,
    client,
    transport: viem.custom({ request: bundle }, { retryCount: 0 }),
  });
  const gas = { callGasLimit: 300_000n, verificationGasLimit: 300_000n, preVerificationGas: 50_000n };
  const paid = { ...gas, maxFeePerGas: fees.maxFeePerGas, maxPriorityFeePerGas: 1n };
  const to = newAddress();
  const authorization = await client.signAuthorization({ address: DELEGATE });
  await bundler.sendUserOperation({ ...paid, authorization, calls: [{ to, value: 4n }] });
  const transfer = { to: TOKEN, abi, functionName: 'transfer', args: [to, 9n] } as const;
  await bundler.sendUserOperation({ ...paid, calls: [{ to, value: 1n }, transfer] });
  assert.deepEqual([await balanceOf(to), await storedIn(TOKEN, to)], [5n, 9n]);
});

test('viem gets a clear error for messages that cannot be decoded for approvers', async () => {
  const wallet = walletOf(accountOf(await funded()));
  const [{ account }, to] = [wallet, newAddress()];
  await assert.rejects(account.signTransaction({ to, gasPrice: 1n }), refusedFor(/no chain id/));
  await assert.rejects(
    account.signTransaction({ ...fees, to, maxFeePerBlobGas: 1n, blobVersionedHashes }),
    refusedFor(/eip4844/),
  );
  await assert.rejects(
    wallet.signAuthorization({ contractAddress: TOKEN }),
    refusedFor(/not listed as a delegate/),
  );
  for (const other of [accountOf(payer), accountOf(blindKey, { blind: true })])
    await assert.rejects(walletOf(other).signAuthorization({ address: DELEGATE }), refusedFor(/EIP-7702/));
  await assert.rejects(wallet.signMessage({ message: { raw: viem.zeroHash } }), refusedFor(/32 bytes/));
  assert.throws(() => accountOf(treasury, { blnd: true } as never), { code: 'USAGE' });
});

test('viem deploys and calls any contract, and signs blob transactions, with the option `blind`', async () => {
  const wallet = walletOf(accountOf(await funded(blindKey), { blind: true }));
  const deployed = await wallet.waitForTransactionReceipt({
    hash: await wallet.deployContract({ abi, bytecode }),
  });
  const [address, to] = [deployed.contractAddress!, newAddress()];
  const hash = await wallet.writeContract({ address, abi, functionName: 'transfer', args: [to, 8n] });
  await wallet.waitForTransactionReceipt({ hash });
  assert.equal(await storedIn(address, to), 8n);
  const sidecars = [{ blob: '0x01', commitment: '0x02', proof: '0x03' }] as const;
  const withBlobs = { ...fees, to, maxFeePerBlobGas: 1n, blobVersionedHashes, sidecars };
  const [signed] = ethers.decodeRlp(ethers.dataSlice(await wallet.account.signTransaction(withBlobs), 1));
  assert.equal(
    ethers.Transaction.from(ethers.concat(['0x03', ethers.encodeRlp(signed!)])).from,
    wallet.account.address,
  );
});
