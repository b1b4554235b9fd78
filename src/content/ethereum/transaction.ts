/**
 * `ethereum`: an unsigned transaction as its digest covers it: type 2 (EIP-1559), type 1 (EIP-2930), or legacy with a
 * chain id (EIP-155). It pays the chain's coin, or calls one function of a listed token; whatever else a contract may do
 * with a call, nobody can read it here.
 */
import { bytesToBigint, equalBytes, fromHex } from '../../core/bytes.js';
import { HEX } from '../forms.js';
import { countOf, type Field, type Kind, one, publicKeyOf, refusal } from '../kind.js';
import type { Library } from './action.js';
import { chainName, chainText, coinAmount, coins } from './assets.js';
import { AUTHORIZATION } from './authorization.js';
import { readCall } from './call.js';
import { loadLibrary } from './library.js';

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
    const [library, { keccak_256 }] = await Promise.all([loadLibrary(), import('@noble/hashes/sha3.js')]);
    const transaction = readTransaction(message, library);
    const { chain, fee, nonce, accessList } = transaction;
    const signer = library.addr.fromPublicKey(publicKeyOf(context));
    const scene = { chain, signer, account: signer, context, library };
    const { what, fields, facts, grave } = readCall(transaction, scene);
    return {
      summary: `${what} on ${chainName(chain, context)}`,
      fields: [
        { name: 'from', value: signer },
        ...fields,
        { name: 'chain', value: chainText(chain, context) },
        { name: 'gas', value: `at most ${coins(chain, fee, context)}` },
        { name: 'nonce', value: String(nonce) },
        ...accessFields(accessList),
      ],
      facts: { chain, fee: coinAmount(fee), ...facts },
      grave,
      signer,
      digests: one(keccak_256(message), context),
    };
  },
};

/** Whether `message` is one list of RLP, with or without a type before it (EIP-2718). */
function isEnvelope(message: Uint8Array): boolean {
  if (message[0] === AUTHORIZATION) return false;
  const list = message.subarray(message[0]! < 0x20 ? 1 : 0);
  const [first = 0] = list;
  if (first <= 0xf7) return first > 0xc0 && list.length === 1 + first - 0xc0;
  const start = 1 + first - 0xf7;
  return list.length > start && BigInt(list.length - start) === bytesToBigint(list.subarray(1, start));
}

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
