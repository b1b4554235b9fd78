/** The corpus, with messages on both sides of the defaults and risk flags that version 0.8 has added. */
import { p256 } from '@noble/curves/nist.js';
import * as viem from 'viem';
import { addressOf } from '#src/policy/content/solana/address.js';
import { policyFile } from '../approvals/approvals.js';
import { crlOf, utcTime } from '../input/revocation.js';
import * as solana from '../programs/solana.js';
import { BEGINS, certificateContent, keyBlob, options, principals, uint64 } from '../programs/ssh.js';
import { BITCOIN_PAYEE, coinAt, psbt, WALLETS } from './bitcoin.js';
import {
  batchOf,
  CATALOG,
  callOf,
  ETHEREUM,
  NFT,
  OWN,
  PAYEE,
  PAYROLL,
  STRANGER,
  safeTx,
  signedPayment,
  TOKENS,
  transaction,
  typedData,
  USDC,
  userOperation,
  VAULT,
  WETH,
} from './ethereum.js';
import { keyFor, type Message } from './message.js';
import { inDays, jwt } from './others.js';
import { CORPUS } from './verdicts.js';

type Messages = Readonly<Record<string, Message>>;

/** Returns a policy with the corpus's catalog. Its rules are automatic, unless they say otherwise. */
export const policyTextOf = (rules: readonly object[]): string =>
  JSON.stringify({
    ...policyFile(),
    ...CATALOG,
    lists: { payees: [PAYEE, BITCOIN_PAYEE, solana.PAYEE] },
    tokens: TOKENS,
    wallets: WALLETS,
    rules: rules.map((rule, at) => ({ name: `rule ${at}`, operation: 'sign', approvals: 0, ...rule })),
  });

const DEAD = '0x000000000000000000000000000000000000dEaD';
const DAY = 86_400;

const paying = (fee: string, more: bigint, chainId = 1): Message =>
  transaction({ to: PAYEE, value: 1n, chainId, maxFeePerGas: viem.parseEther(fee) / 100_000n + more });

const wallet = solana.builderFor(addressOf(keyFor('solana').publicKey([])!.subarray(1)));
const onSolana = (...instructions: solana.Instruction[]): Message => ({
  kind: 'solana',
  message: wallet.message(instructions),
});

const sshCertificate = (days: number, more: object = {}): Message => ({
  kind: 'ssh-certificate',
  message: certificateContent(keyBlob(p256.Point.BASE.multiply(7n).toBytes(false)), {
    principals: principals('deploy'),
    ends: uint64(BEGINS + days * DAY),
    ...more,
  }),
});
const forced = (...extensions: readonly string[]): Message =>
  sshCertificate(1, { criticalOptions: options('force-command=backup'), extensions: options(...extensions) });

const token = (days: number, claims: object): Message =>
  jwt({ iss: 'shop', exp: inDays(days).getTime() / 1000, ...claims });

/** The messages that have each of the new risk flags. */
export const FLAGGED: Readonly<Record<string, Messages>> = {
  'unspendable-recipients': {
    'coin to the zero address': transaction({ to: viem.zeroAddress, value: 1n }),
    'tokens to a burn address': transaction({ to: USDC, data: callOf('transfer', DEAD, 1n) }),
    'tokens to another token': transaction({ to: USDC, data: callOf('transfer', WETH, 1n) }),
    'a payroll with a burn address': transaction({
      to: PAYROLL,
      data: callOf('pay', [PAYEE, DEAD], [9n, 1n]),
    }),
    'an item to a burn address': transaction({ to: NFT, data: callOf('item', OWN, DEAD, 1n) }),
    'a batch by a Safe with a burn address': safeTx(batchOf([PAYEE, 9n, '0x'], [DEAD, 1n, '0x'])),
    'EIP-3009 to a burn address': signedPayment('TransferWithAuthorization', DEAD),
    'an order for a burn address': typedData(
      { name: 'Gnosis Protocol', chainId: 1, verifyingContract: STRANGER },
      {
        Order:
          'address sellToken, address buyToken, address receiver, uint256 sellAmount, uint256 buyAmount, uint32 validTo, bytes32 appData, uint256 feeAmount, string kind, bool partiallyFillable, string sellTokenBalance, string buyTokenBalance',
      },
      {
        ...{ sellToken: USDC, buyToken: WETH, receiver: DEAD, sellAmount: 1, buyAmount: 1, validTo: 1 },
        ...{ appData: viem.zeroHash, feeAmount: 0, kind: 'sell', partiallyFillable: false },
        ...{ sellTokenBalance: 'erc20', buyTokenBalance: 'erc20' },
      },
    ),
    'bitcoin to a burn address': psbt({ outputs: [[Uint8Array.of(0, 20, ...new Uint8Array(20)), 546n]] }),
    'SOL to a burn address': onSolana(wallet.sol('1nc1nerator11111111111111111111111111111111', 1)),
  },
  'far-change': { 'change 1,001 addresses on': psbt({ change: coinAt([1, 1001]) }) },
  'unlisted-accounts': {
    'a payment by an unlisted Safe': ETHEREUM['a payment by an unlisted Safe']!,
    'a takeover of an unlisted Safe': safeTx({ to: STRANGER, operation: 1, data: '0xbeef' }, STRANGER),
    'a message of an unlisted Safe': typedData(
      { chainId: 1, verifyingContract: STRANGER },
      { SafeMessage: 'bytes message' },
      { message: viem.zeroHash },
    ),
    'an operation at an unlisted EntryPoint': userOperation({}, STRANGER),
  },
};

export const MESSAGES: Messages = {
  ...CORPUS,
  ...Object.assign({}, ...Object.values(FLAGGED)),
  'nothing to the zero address': transaction({ to: viem.zeroAddress }),
  'an allowance for a burn address': transaction({ to: USDC, data: callOf('approve', DEAD, 1n) }),
  'change 1,000 addresses on': psbt({ change: coinAt([1, 1000]) }),
  'a call with coin': transaction({
    to: VAULT,
    data: callOf('deposit', 1n, PAYEE),
    value: viem.parseEther('90'),
  }),
  'a deployment with coin': transaction({ data: '0x60006000f3', value: viem.parseEther('90') }),
  'a batch with an approval': safeTx(
    batchOf([USDC, 0n, callOf('transfer', PAYEE, 1n)], [USDC, 0n, callOf('approve', PAYEE, 1n)]),
  ),
  'a fee of 0.1 ETH': paying('0.1', 0n),
  'a fee above 0.1 ETH': paying('0.1', 1n),
  'a fee of 10 POL': paying('10', 0n, 137),
  'a fee above 10 POL': paying('10', 1n, 137),
  'a costly user operation': userOperation({ gasFees: viem.toHex(10n ** 13n, { size: 32 }) }),
  'a fee above 0.01 BTC': psbt({ inputs: [coinAt([0, 0]), coinAt([0, 1])], fee: 1_000_001n }),
  'a payment on Solana': onSolana(wallet.sol(solana.PAYEE, 1)),
  'a fee above 0.1 SOL': onSolana(
    solana.limit(100_000),
    solana.price(1_000_000_000),
    wallet.sol(solana.PAYEE, 1),
  ),
  'an SSH certificate for a day': sshCertificate(1),
  'an SSH certificate for two days': sshCertificate(2),
  'a forced command': forced(),
  'a forced command with forwarding': forced('permit-port-forwarding'),
  'a token without a subject': token(1, {}),
  'a token for two days': token(2, { sub: 'ann' }),
  'a CRL for a week': { kind: 'crl', message: crlOf() },
  'a CRL for eight days': { kind: 'crl', message: crlOf({ until: utcTime('260310090000Z') }) },
};
