// ethers and viem use keys of a cluster through their wallet clients and contracts, and a real node takes what they send.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import * as ethers from 'ethers';
import * as viem from 'viem';
import { foundry } from 'viem/chains';
import type { KindName } from '#src/content/content.js';
import { connect, type Key } from '#src/library/connect.js';
import { KeySigner } from '#src/library/ethers.js';
import { accountOf } from '#src/library/viem.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { type Anvil, startAnvil } from '../support/programs/anvil.js';

const PARTIES = ['alice', 'bob'];
const TOKEN = `0x${'70'.repeat(20)}` as const;
const abi = viem.parseAbi(['function transfer(address to, uint256 amount) returns (bool)']);
/** A contract that stores the second argument of any call under the first, and returns true. */
const CODE = '6024356004355533600055600160005260206000f3';
/** Returns the 21 bytes of {@link CODE}. */
const bytecode = `0x74${CODE}6000526015600bf3` as const;

const makeFolder = clusterFolders();
let node: Anvil;
let provider: ethers.JsonRpcProvider;
/** A key that signs the three kinds of Ethereum, and one that signs `digest`. */
let treasury: Key;
let blindKey: Key;

before(async () => {
  node = await startAnvil(foundry.id);
  await node.call('anvil_setCode', TOKEN, `0x${CODE}`);
  provider = new ethers.JsonRpcProvider(node.url);
  provider.pollingInterval = 50;
  const tokens = [{ chain: foundry.id, address: TOKEN, symbol: 'TEA', decimals: 0 }];
  const { cwd } = await makeFolder('ethereum', PARTIES, { multiplication: 'ot', tokens });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
    presignatures: 0,
    approval: 'auto',
    approveAlso: ['digests'],
  }));
  await daemons.startAll();
  const service = await connect({ socket: daemons.socketOf('alice') });
  const make = async (name: string, kinds: KindName[]): Promise<Key> => {
    await daemons.request('alice', 'keygen', { name, curve: 'secp256k1', kinds });
    return await service.key(name);
  };
  treasury = await make('treasury', ['ethereum', 'ethereum-message', 'ethereum-typed-data']);
  blindKey = await make('blind', ['digest']);
});
after(async () => {
  provider?.destroy();
  await node?.stop();
});

let accounts = 0;
/** A derived key with coins that has sent nothing. ethers caches the nonce of an account for a moment. */
async function funded(key = treasury): Promise<Key> {
  accounts += 1;
  const derived = await key.derive(`0/${accounts}`);
  await node.fund(derived.ethereumAddress!);
  return derived;
}

const newAddress = () => viem.getAddress(ethers.hexlify(ethers.randomBytes(20)));
const balanceOf = async (address: string) =>
  BigInt(await node.call<string>('eth_getBalance', address, 'latest'));
const storedIn = async (contract: string, address: string) =>
  BigInt(await node.call<string>('eth_getStorageAt', contract, ethers.zeroPadValue(address, 32), 'latest'));

/** Both libraries may wrap an error of the daemon. */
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
const order = {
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

test('ethers writes to the contract of a token, several times at once with its NonceManager', async () => {
  await node.fund(treasury.ethereumAddress!);
  const token = new ethers.Contract(TOKEN, abi, new ethers.NonceManager(new KeySigner(treasury, provider)));
  const receivers = [newAddress(), newAddress(), newAddress()];
  await Promise.all(receivers.map(async (to) => (await token.getFunction('transfer')(to, 7n)).wait()));
  for (const to of receivers) assert.equal(await storedIn(TOKEN, to), 7n);
});

test('ethers resolves names and objects with an address, and checks the sender', async (context) => {
  const signer = new KeySigner(await funded(), provider);
  const to = newAddress();
  context.mock.method(provider, 'resolveName', async (name: string) => (name === 'shop.eth' ? to : null));
  for (const named of ['shop.eth', new ethers.VoidSigner(to), Promise.resolve(to)]) {
    const signed = ethers.Transaction.from(
      await signer.signTransaction({ ...fees, to: named, from: signer }),
    );
    assert.deepEqual([signed.from, signed.to], [signer.address, to]);
  }
  const signature = await signer.signTypedData(domain, types, { ...order, buyer: 'shop.eth' });
  assert.equal(ethers.verifyTypedData(domain, types, { ...order, buyer: to }, signature), signer.address);
  await assert.rejects(signer.signTransaction({ ...fees, to, from: to }), { code: 'INVALID_ARGUMENT' });
  await assert.rejects(signer.signTransaction({ ...fees, to: 'nobody.eth' }), { code: 'UNCONFIGURED_NAME' });
});

test('ethers signs messages and typed data, whole or blind', async () => {
  for (const signer of [new KeySigner(treasury), new KeySigner(blindKey, null, { blind: true })]) {
    for (const message of ['I agree ✓', ethers.toUtf8Bytes('so do I')])
      assert.equal(ethers.verifyMessage(message, await signer.signMessage(message)), signer.address);
    const signature = await signer.signTypedData(domain, types, order);
    assert.equal(ethers.verifyTypedData(domain, types, order, signature), signer.address);
  }
});

test('ethers gets a clear refusal for what approvers cannot read', async () => {
  const signer = new KeySigner(await funded(), provider);
  const to = newAddress();
  await assert.rejects(
    new ethers.ContractFactory(abi, bytecode, signer).deploy(),
    refusedFor(/creates a contract/),
  );
  await assert.rejects(signer.sendTransaction({ to, data: '0x01' }), refusedFor(/not in the list of tokens/));
  const sent = { ...fees, to, gasLimit: 99_000n };
  await assert.rejects(
    signer.sendTransaction({ ...sent, type: 3, maxFeePerBlobGas: 1n, blobVersionedHashes }),
    refusedFor(/eip4844/),
  );
  const authorizationList = [await ethers.Wallet.createRandom(provider).authorize({ address: TOKEN })];
  await assert.rejects(
    signer.sendTransaction({ ...sent, type: 4, authorizationList }),
    refusedFor(/eip7702/),
  );
  await assert.rejects(signer.authorize({ address: TOKEN }), refusedFor(/EIP-7702/));
  assert.throws(() => new KeySigner(treasury, null, { blnd: true } as never), { code: 'USAGE' });
});

test('ethers deploys and calls any contract when it is told to sign blind', async () => {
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

test('viem writes to the contract of a token, several times at once with its nonceManager', async () => {
  const client = walletOf(accountOf(await funded(), { nonceManager: viem.nonceManager }));
  const token = viem.getContract({ address: TOKEN, abi, client });
  const receivers = [newAddress(), newAddress(), newAddress()];
  const hashes = await Promise.all(receivers.map((to) => token.write.transfer([to, 7n])));
  for (const hash of hashes) await client.waitForTransactionReceipt({ hash });
  for (const to of receivers) assert.equal(await storedIn(TOKEN, to), 7n);
});

test("viem uses a chain's own serializer, and signs a parsed transaction anew", async () => {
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

test('viem signs messages and typed data, also with types and values that it passes over', async () => {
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
      message: { ...order, id: 5n },
    });
    assert.equal(ethers.verifyTypedData(domain, types, order, signature), address);
  }
});

test('viem gets a clear refusal for what approvers cannot read', async () => {
  const wallet = walletOf(accountOf(await funded()));
  const [{ account }, to] = [wallet, newAddress()];
  await assert.rejects(wallet.deployContract({ abi, bytecode }), refusedFor(/creates a contract/));
  await assert.rejects(account.signTransaction({ to, gasPrice: 1n }), refusedFor(/no chain id/));
  await assert.rejects(
    account.signTransaction({ ...fees, to, maxFeePerBlobGas: 1n, blobVersionedHashes }),
    refusedFor(/eip4844/),
  );
  await assert.rejects(wallet.signAuthorization({ contractAddress: TOKEN }), refusedFor(/EIP-7702/));
  await assert.rejects(wallet.signMessage({ message: { raw: viem.zeroHash } }), refusedFor(/32 bytes/));
  assert.throws(() => accountOf(treasury, { blnd: true } as never), { code: 'USAGE' });
});

test('viem deploys and calls any contract, and signs blobs, when it is told to sign blind', async () => {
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
