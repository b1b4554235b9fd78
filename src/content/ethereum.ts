/**
 * `ethereum`: an unsigned transaction as its digest covers it: type 2 (EIP-1559), type 1 (EIP-2930), or legacy with a
 * chain id (EIP-155). It pays the chain's coin, or calls one function of a listed token; whatever else a contract may do
 * with a call, nobody can read it here.
 */
import { bytesToBigint, equalBytes, fromHex, toHex } from '../core/bytes.js';
import { decimal } from './amount.js';
import { chainName, chainText, coinAmount, coinOf, coins, tokenAt, tokens } from './ethereum-assets.js';
import { HEX } from './forms.js';
import {
  type Context,
  countOf,
  type Facts,
  type Field,
  type Kind,
  one,
  publicKeyOf,
  refusal,
  type Token,
} from './kind.js';

export const ethereum: Kind = {
  about: 'an unsigned Ethereum transaction: type 2, type 1, or legacy with chain id',
  hash: 'Keccak-256',
  curves: ['secp256k1'],
  forms: { fits: isEnvelope, texts: [HEX] },
  signed: {
    write: async (message, { next }) => {
      const { Transaction } = await import('micro-eth-signer');
      const { type, raw } = Transaction.fromBytes(message);
      const { r, s, recovery } = next();
      return new Transaction(type, { ...raw, r, s, yParity: recovery }, { strict: false }).toHex();
    },
  },
  read: async (message, context) => {
    const [library, { keccak_256 }] = await Promise.all([
      import('micro-eth-signer'),
      import('@noble/hashes/sha3.js'),
    ]);
    const transaction = readTransaction(message, library);
    const { chain, fee, nonce, accessList } = transaction;
    const { what, fields, facts } = actionOf(transaction, context, library);
    return {
      summary: `${what} on ${chainName(chain)}`,
      fields: [
        { name: 'from', value: library.addr.fromPublicKey(publicKeyOf(context)) },
        ...fields,
        { name: 'chain', value: chainText(chain) },
        { name: 'gas', value: `at most ${coins(chain, fee)}` },
        { name: 'nonce', value: String(nonce) },
        ...accessFields(accessList),
      ],
      facts: { chain, fee: coinAmount(fee), ...facts },
      digests: one(keccak_256(message), context),
    };
  },
};

/** Whether `message` is one list of RLP, with or without a type before it (EIP-2718). */
function isEnvelope(message: Uint8Array): boolean {
  const list = message.subarray(message[0]! < 0x20 ? 1 : 0);
  const [first = 0] = list;
  if (first <= 0xf7) return first > 0xc0 && list.length === 1 + first - 0xc0;
  const start = 1 + first - 0xf7;
  return list.length > start && BigInt(list.length - start) === bytesToBigint(list.subarray(1, start));
}

type Library = typeof import('micro-eth-signer');

interface Transaction {
  readonly chain: number;
  readonly nonce: bigint;
  /** Contract or receiver, with checksum. */
  readonly to: string;
  /** In wei. */
  readonly value: bigint;
  readonly data: Uint8Array;
  /** The most that gas costs, in wei. */
  readonly fee: bigint;
  readonly accessList: readonly { readonly storageKeys: readonly string[] }[];
}

const MAX_BYTES = 128 * 1024;

/** Throws `CONTENT` unless `message` is the one encoding of an unsigned transaction of a type that is known here. */
function readTransaction(message: Uint8Array, { Transaction }: Library): Transaction {
  if (message.length > MAX_BYTES)
    throw refusal(
      `the transaction has more than ${MAX_BYTES} bytes`,
      'make the transaction shorter: nodes refuse it, too',
    );
  let transaction: ReturnType<typeof Transaction.fromBytes>;
  try {
    transaction = Transaction.fromBytes(message);
  } catch (error) {
    throw refusal(
      'the message is not an Ethereum transaction',
      'give the serialized transaction without signature, as bytes or in hex; neither its fields nor its hash',
      error,
    );
  }
  const { type, isSigned, raw, fee } = transaction;
  if (isSigned) throw refusal('the transaction is signed already', 'give the transaction without v, r and s');
  if (type !== 'eip1559' && type !== 'eip2930' && type !== 'legacy')
    throw refusal(`the transaction is of type ${type}`, 'use type 2 (EIP-1559)');
  if (!equalBytes(transaction.toBytes(), message))
    throw refusal(
      'the transaction is not in its canonical encoding',
      'serialize the transaction with an Ethereum library',
    );
  const { chainId = 0n, to, value, data, nonce } = raw;
  if (chainId === 0n || chainId > Number.MAX_SAFE_INTEGER)
    throw refusal('the transaction is not for one chain: it has no chain id', 'add the chain id (EIP-155)');
  if (to === '0x')
    throw refusal(
      'the transaction creates a contract, which nobody can read here',
      'create the contract with another key',
    );
  const accessList = 'accessList' in raw ? raw.accessList : [];
  return { chain: Number(chainId), nonce, to, value, data: fromHex(data.slice(2))!, fee, accessList };
}

/** What a transaction does: the beginning of its summary, the fields and facts that only its kind of action has. */
interface Action {
  readonly what: string;
  readonly fields: readonly Field[];
  readonly facts: Facts;
}

function actionOf({ chain, to, value, data }: Transaction, context: Context, library: Library): Action {
  const token = tokenAt(context.tokens, chain, to);
  if (data.length === 0) {
    const receiver = token === undefined ? to : `${to}, the contract of ${token.symbol}`;
    return {
      what: `a payment of ${coins(chain, value)} to ${receiver}`,
      fields: [
        { name: 'to', value: receiver },
        { name: 'amount', value: coins(chain, value) },
      ],
      facts: { asset: coinOf(chain), function: 'transfer', to: [to], amount: coinAmount(value) },
    };
  }
  if (token === undefined)
    throw refusal(
      `the transaction calls the contract ${to} on ${chainText(chain)}, which is not in the list of tokens`,
      'if the contract is a token, add it to the list; calls of other contracts cannot be read',
    );
  if (value !== 0n)
    throw refusal(
      `the transaction attaches ${coins(chain, value)} to a call of ${token.symbol}, whose contract would keep it`,
      'set the value to 0',
    );
  return callOf(token, data, library);
}

/** The functions of a token (ERC-20) that can be called, by the first four bytes of the call in hex. */
const FUNCTIONS: Readonly<Record<string, 'transfer' | 'transferFrom' | 'approve'>> = {
  a9059cbb: 'transfer',
  '23b872dd': 'transferFrom',
  '095ea7b3': 'approve',
};

/** A call: the name of the function, then addresses and last the amount, each in 32 bytes with zeros before it. */
function callOf(token: Token, data: Uint8Array, { addr }: Library): Action {
  const name = FUNCTIONS[toHex(data.subarray(0, 4))];
  const starts = name === 'transferFrom' ? [4, 36] : [4];
  const end = 4 + 32 * starts.length;
  const isPadded = starts.every((start) => data.subarray(start, start + 12).every((byte) => byte === 0));
  if (name === undefined || data.length !== end + 32 || !isPadded)
    throw refusal(
      `the call of ${token.symbol} is none of ${Object.values(FUNCTIONS).join(', ')}`,
      'use one of these functions, as a library for Ethereum encodes it; other calls cannot be read',
    );
  const addresses = starts.map((start) => addr.addChecksum(toHex(data.subarray(start + 12, start + 32))));
  const amount = bytesToBigint(data.subarray(end));
  const [to = '', owner] = addresses.toReversed();
  if (to.toLowerCase() === token.address.toLowerCase())
    throw refusal(
      `the call gives ${token.symbol} to its own contract, which would keep it`,
      'name the receiver',
    );
  const sum = tokens(token, amount);
  const fields = [
    ...(owner === undefined ? [] : [{ name: 'out of', value: owner }]),
    { name: name === 'approve' ? 'who may take' : 'to', value: to },
    { name: 'amount', value: sum },
    { name: 'token', value: `${token.symbol} (${token.address})` },
  ];
  const what =
    name === 'approve'
      ? `a permission for ${to} to take ${sum}`
      : `a payment of ${sum} to ${to}${owner === undefined ? '' : ` out of ${owner}`}`;
  return {
    what,
    fields,
    facts: { asset: token.symbol, function: name, to: [to], amount: decimal(amount, token.decimals) },
  };
}

/** Accounts that the transaction names beforehand, which changes what gas it needs and nothing else. */
function accessFields(list: Transaction['accessList']): readonly Field[] {
  const keys = list.reduce((sum, { storageKeys }) => sum + storageKeys.length, 0);
  return list.length === 0
    ? []
    : [
        {
          name: 'access list',
          value: `${countOf(list.length, 'account')} and ${countOf(keys, 'storage key')}; it changes the gas only`,
        },
      ];
}
