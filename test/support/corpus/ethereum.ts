/**
 * Ethereum messages of every form that the decoders support, and the catalog that lists their contracts. The
 * messages are deterministic.
 */
import * as viem from 'viem';
import { privateKeyToAddress } from 'viem/accounts';
import type { Message } from './message.js';

type Hex = viem.Hex;
const address = (byte: string): Hex => viem.getAddress(`0x${byte.repeat(20)}`);

/** The address of the private key 7. */
export const OWN = privateKeyToAddress(viem.pad('0x07'));
export const [PAYEE, STRANGER, USDC] = [address('a1'), address('b2'), address('11')];
export const [SAFE, MULTISEND, VAULT] = [address('5a'), address('5b'), address('5c')];
export const [ACCOUNT, DELEGATE, NFT, PAYROLL] = [address('5d'), address('5e'), address('5f'), address('60')];
export const WETH = '0xC02aaA39b223FE8D0A0e5C4F27eAD9083C756Cc2';
const PERMIT2 = '0x000000000022D473030F116dDEE9F6B43aC78BA3';
const ENTRY_POINT = '0x4337084D9E255Ff0702461CF8895CE9E3b5Ff108';
const ZERO = viem.zeroAddress;

const SAFE_TX =
  'address to, uint256 value, bytes data, uint8 operation, uint256 safeTxGas, uint256 baseGas, uint256 gasPrice, address gasToken, address refundReceiver';
const ABI = {
  transfer: 'function transfer(address to, uint256 amount)',
  transferFrom: 'function transferFrom(address from, address to, uint256 amount)',
  approve: 'function approve(address spender, uint256 amount)',
  wrap: 'function deposit()',
  unwrap: 'function withdraw(uint256 amount)',
  deposit: 'function deposit(uint256 assets, address receiver)',
  store: 'function store(bytes data)',
  multicall: 'function multicall(bytes[] data)',
  pay: 'function pay(address[] payees, uint256[] amounts)',
  item: 'function safeTransferFrom(address from, address to, uint256 tokenId)',
  exec: `function execTransaction(${SAFE_TX}, bytes signatures)`,
  addOwner: 'function addOwnerWithThreshold(address owner, uint256 threshold)',
  multiSend: 'function multiSend(bytes transactions)',
  execute: 'function execute(address target, uint256 value, bytes data)',
};

export const callOf = (name: keyof typeof ABI, ...args: readonly unknown[]): Hex =>
  viem.encodeFunctionData({ abi: viem.parseAbi([ABI[name]] as readonly string[]), args });

export const TOKENS = [
  { chain: 1, address: USDC, symbol: 'USDC', decimals: 6 },
  { chain: 1, address: WETH, symbol: 'WETH', decimals: 18 },
];

const listed = (name: string, at: Hex, ...functions: readonly unknown[]) => ({
  chain: 1,
  address: at,
  name,
  functions,
});

/** The catalog, in the form that it has in an approval policy file. */
export const CATALOG = {
  chains: [{ chain: 777_001, name: 'Our chain', coin: 'ETH' }],
  contracts: [
    listed('Safe', SAFE, ABI.exec, ABI.addOwner),
    { ...listed('MultiSend', MULTISEND, ABI.multiSend), delegate: true },
    listed(
      'Vault',
      VAULT,
      { abi: ABI.deposit, amount: 'assets', asset: 'USDC', to: 'receiver' },
      ABI.store,
      ABI.multicall,
    ),
    listed('Payroll', PAYROLL, { abi: ABI.pay, amount: 'amounts', asset: 'USDC', to: 'payees' }),
    listed('Account', ACCOUNT, ABI.execute),
    { ...listed('Delegate', DELEGATE, ABI.execute), delegate: true },
    listed('Collection', NFT, ABI.item),
    listed('EntryPoint', ENTRY_POINT),
  ],
};

const ETH = 10n ** 18n;
const FEES = { chainId: 1, nonce: 0, gas: 100_000n, maxFeePerGas: 10n ** 10n, maxPriorityFeePerGas: 1n };

export const transaction = (fields: object): Message => ({
  kind: 'ethereum',
  message: viem.hexToBytes(viem.serializeTransaction({ ...FEES, ...fields })),
});

const membersOf = (list: string) =>
  list.split(', ').map((member) => ({ name: member.split(' ')[1], type: member.split(' ')[0] }));

/** Builds an EIP-712 message. The first entry of `types` is its primary type. */
export function typedData(domain: object, types: Readonly<Record<string, string>>, message: object): Message {
  const all = Object.fromEntries(Object.entries(types).map(([name, list]) => [name, membersOf(list)]));
  const json = { types: all, primaryType: Object.keys(types)[0], domain, message };
  return { kind: 'ethereum-typed-data', message: Buffer.from(viem.stringify(json)) };
}

const at = (verifyingContract: Hex, more: object = {}) => ({ ...more, chainId: 1, verifyingContract });
const OF_USDC = at(USDC, { name: 'USD Coin', version: '2' });
const OF_PERMIT2 = at(PERMIT2, { name: 'Permit2' });
const END = 2_000_000_000;

const permit = (more: object = {}, domain: object = OF_USDC): Message =>
  typedData(
    domain,
    { Permit: 'address owner, address spender, uint256 value, uint256 nonce, uint256 deadline' },
    { owner: OWN, spender: PAYEE, value: '5000000', nonce: 0, deadline: END, ...more },
  );

export const signedPayment = (type: string, to: Hex = PAYEE): Message =>
  typedData(
    OF_USDC,
    {
      [type]:
        'address from, address to, uint256 value, uint256 validAfter, uint256 validBefore, bytes32 nonce',
    },
    { from: OWN, to, value: 5_000_000, validAfter: 0, validBefore: END, nonce: viem.zeroHash },
  );

export const safeTx = (fields: object, safe = SAFE): Message =>
  typedData(
    at(safe),
    { SafeTx: `${SAFE_TX}, uint256 nonce` },
    {
      ...{ to: PAYEE, value: 0, data: '0x', operation: 0, safeTxGas: 0, baseGas: 0, gasPrice: 0 },
      ...{ gasToken: ZERO, refundReceiver: ZERO, nonce: 0 },
      ...fields,
    },
  );

/** Returns the fields of a Safe transaction that makes all these calls through MultiSend. */
export const batchOf = (...calls: readonly (readonly [to: Hex, value: bigint, data: Hex])[]) => ({
  to: MULTISEND,
  operation: 1,
  data: callOf(
    'multiSend',
    viem.concat(
      calls.map(([to, value, data]) =>
        viem.encodePacked(
          ['uint8', 'address', 'uint256', 'uint256', 'bytes'],
          [0, to, value, BigInt(viem.size(data)), data],
        ),
      ),
    ),
  ),
});

export const userOperation = (more: object = {}, entryPoint: Hex = ENTRY_POINT): Message =>
  typedData(
    at(entryPoint, { name: 'ERC4337', version: '1' }),
    {
      PackedUserOperation:
        'address sender, uint256 nonce, bytes initCode, bytes callData, bytes32 accountGasLimits, uint256 preVerificationGas, bytes32 gasFees, bytes paymasterAndData',
    },
    {
      ...{ sender: ACCOUNT, nonce: 0, initCode: '0x', callData: callOf('execute', PAYEE, ETH / 10n, '0x') },
      ...{
        accountGasLimits: viem.pad('0xffff'),
        preVerificationGas: 1,
        gasFees: viem.pad('0xff'),
        paymasterAndData: '0x',
      },
      ...more,
    },
  );

const mail = (type: string, id: unknown = 10): Message =>
  typedData(at(VAULT), { [type]: 'string text, uint256 id' }, { text: 'hello', id });

const personal = (text: string): Message => ({ kind: 'ethereum-message', message: Buffer.from(text) });

const PAY = callOf('transfer', PAYEE, 5_000_000n);
const DEPOSIT = callOf('deposit', 5_000_000n, PAYEE);
const execute = (to: Hex, value: bigint, data: Hex): Hex =>
  callOf(
    'exec',
    to,
    value,
    data,
    0,
    0n,
    0n,
    0n,
    ZERO,
    ZERO,
    viem.concat([viem.pad(OWN), viem.zeroHash, '0x01']),
  );
const AUTHORIZATION = {
  address: DELEGATE,
  chainId: 1,
  nonce: 1,
  yParity: 0,
  r: viem.pad('0x01'),
  s: viem.pad('0x01'),
};

export const ETHEREUM: Readonly<Record<string, Message>> = {
  'a payment': transaction({ to: PAYEE, value: ETH / 10n }),
  'a large payment': transaction({ to: PAYEE, value: 100n * ETH }),
  'a payment to a stranger': transaction({ to: STRANGER, value: ETH / 10n }),
  'a payment to the key': transaction({ to: OWN, value: ETH / 10n }),
  'a payment with a high fee': transaction({ to: PAYEE, value: 1n, maxFeePerGas: 10n ** 15n }),
  'a payment by a derived key': { ...transaction({ to: PAYEE, value: ETH / 10n }), path: [7, 1] },
  'a payment of type 0': transaction({
    to: PAYEE,
    value: 1n,
    gasPrice: 1n,
    maxFeePerGas: undefined,
    maxPriorityFeePerGas: undefined,
  }),
  'a payment to a listed contract': transaction({ to: VAULT, value: ETH / 10n }),
  'a payment to WETH': transaction({ to: WETH, value: ETH / 10n }),
  'a payment on a listed chain': transaction({ to: PAYEE, value: 1n, chainId: 777_001 }),
  'a payment on Linea': transaction({ to: PAYEE, value: 1n, chainId: 59_144 }),
  'a payment with a reference': transaction({ to: PAYEE, value: 1n, data: viem.toHex('invoice 17') }),
  'a transfer': transaction({ to: USDC, data: PAY }),
  'a transfer to a stranger': transaction({ to: USDC, data: callOf('transfer', STRANGER, 5_000_000n) }),
  'a transfer with coin': transaction({ to: USDC, data: PAY, value: ETH }),
  'a transfer with trailing bytes': transaction({ to: USDC, data: `${PAY}beef` }),
  'a transfer of an unlisted token': transaction({ to: STRANGER, data: PAY }),
  'a transfer of WETH': transaction({ to: WETH, data: PAY }),
  'a transferFrom': transaction({ to: USDC, data: callOf('transferFrom', STRANGER, PAYEE, 5_000_000n) }),
  'an approval': transaction({ to: USDC, data: callOf('approve', PAYEE, 5_000_000n) }),
  'an unlimited approval': transaction({ to: USDC, data: callOf('approve', PAYEE, viem.maxUint256) }),
  'a wrapping': transaction({ to: WETH, data: callOf('wrap'), value: ETH / 10n }),
  'an unwrapping': transaction({ to: WETH, data: callOf('unwrap', 1n) }),
  'a deposit': transaction({ to: VAULT, data: DEPOSIT }),
  'a call with bytes': transaction({ to: VAULT, data: callOf('store', '0xbeef') }),
  'a multicall': transaction({ to: VAULT, data: callOf('multicall', [DEPOSIT, DEPOSIT]) }),
  'a payroll': transaction({ to: PAYROLL, data: callOf('pay', [PAYEE, PAYEE], [1n, 2n]) }),
  'an item of a collection': transaction({ to: NFT, data: callOf('item', OWN, PAYEE, 1n) }),
  'a deployment': transaction({ data: '0x60006000f3' }),
  'an execution by a Safe': transaction({ to: SAFE, data: execute(USDC, 0n, PAY) }),
  'an execution by an account': transaction({ to: ACCOUNT, data: callOf('execute', PAYEE, 1n, '0x') }),
  'a payment of type 4': transaction({ to: PAYEE, value: 1n, authorizationList: [AUTHORIZATION] }),
  'an authorization': {
    kind: 'ethereum-authorization',
    message: viem.hexToBytes(viem.concat(['0x05', viem.toRlp(['0x01', DELEGATE, '0x01'])])),
  },

  'a permit': permit(),
  'a permit for a stranger': permit({ spender: STRANGER }),
  'a permit of another owner': permit({ owner: STRANGER }),
  'a permit of an unlisted token': permit({}, at(STRANGER)),
  'a permit with hex numbers': permit({ value: '0x4c4b40', nonce: '0x0' }, { ...OF_USDC, chainId: '0x1' }),
  'a permit with a value that is not signed': permit({ remark: 'free' }),
  'a permit of DAI': typedData(
    OF_USDC,
    { Permit: 'address holder, address spender, uint256 nonce, uint256 expiry, bool allowed' },
    { holder: OWN, spender: PAYEE, nonce: 0, expiry: END, allowed: true },
  ),
  'an allowance of Permit2': typedData(
    OF_PERMIT2,
    {
      PermitSingle: 'PermitDetails details, address spender, uint256 sigDeadline',
      PermitDetails: 'address token, uint160 amount, uint48 expiration, uint48 nonce',
    },
    {
      details: { token: USDC, amount: 5_000_000, expiration: END, nonce: 0 },
      spender: PAYEE,
      sigDeadline: END,
    },
  ),
  'a transfer of Permit2': typedData(
    OF_PERMIT2,
    {
      PermitTransferFrom: 'TokenPermissions permitted, address spender, uint256 nonce, uint256 deadline',
      TokenPermissions: 'address token, uint256 amount',
    },
    { permitted: { token: USDC, amount: 5_000_000 }, spender: PAYEE, nonce: 0, deadline: END },
  ),
  'a transfer of EIP-3009': signedPayment('TransferWithAuthorization'),
  'a receipt of EIP-3009': signedPayment('ReceiveWithAuthorization'),
  'a payment by a Safe': safeTx({ value: ETH / 10n }),
  'a payment by a Safe with hex numbers': safeTx({ value: viem.toHex(ETH / 10n) }),
  'a payment by an unlisted Safe': safeTx({ value: ETH / 10n }, STRANGER),
  'a transfer by a Safe': safeTx({ to: USDC, data: PAY }),
  'a transfer with trailing bytes by a Safe': safeTx({ to: USDC, data: `${PAY}beef` }),
  'an unknown call by a Safe': safeTx({ to: STRANGER, data: '0xbeefbeef' }),
  'a deposit by a Safe': safeTx({ to: VAULT, data: DEPOSIT }),
  'a batch of a Safe': safeTx(batchOf([PAYEE, 1n, '0x'], [USDC, 0n, PAY])),
  'a new owner of a Safe': safeTx({ to: SAFE, data: callOf('addOwner', STRANGER, 1n) }),
  'a delegatecall of a Safe to a stranger': safeTx({ to: STRANGER, operation: 1, data: '0xbeef' }),
  'a refund by a Safe': safeTx({ value: 1, gasPrice: 1, refundReceiver: STRANGER }),
  'a user operation': userOperation(),
  'a user operation with initCode': userOperation({ initCode: `${STRANGER.toLowerCase()}beefbeef` }),
  'other typed data': mail('Mail'),
  'other typed data with a hex number': mail('Mail', '0xa'),
  'a type with a colon': mail('Post:Mail'),
  'a note': mail('Note'),

  'a personal message': personal('hello'),
  'a login': personal(
    `shop.example wants you to sign in with your Ethereum account:\n${OWN}\n\n\nURI: https://shop.example\nVersion: 1\nChain ID: 1\nNonce: 12345678\nIssued At: 2026-03-02T09:30:00Z`,
  ),
};
