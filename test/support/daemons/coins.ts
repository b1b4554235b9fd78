/**
 * Builds a payment for each curve that a supported coin uses, and verifies its signature with third-party
 * code.
 */
import { createPublicKey, verify } from 'node:crypto';
import { schnorr, secp256k1 } from '@noble/curves/secp256k1.js';
import { Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { hexToBytes, keccak256, parseEther, parseUnits, serializeTransaction } from 'viem';
import type { MessageTypeName } from '#src/policy/content/content.js';
import { PAYEE } from '../approvals/approvals.js';
import { PAYEE as BITCOIN_PAYEE, psbtOf } from '../input/psbts.js';

export type CoinCurve = 'secp256k1' | 'Ed25519' | 'BIP-340';

/** The payments of one coin. In the methods, `key` is the public key in the encoding that users receive. */
export interface Coin {
  readonly kind: MessageTypeName;
  /** The fields with which a rule selects this coin. */
  readonly rule: { readonly asset: string; readonly chain?: number | string };
  /** Returns a message that pays `amount` coins. */
  payment(key: Uint8Array, amount: string): Uint8Array;
  /** Whether `signature`, encoded as in the audit log, is a valid signature of this payment. */
  isSigned(key: Uint8Array, payment: Uint8Array, signature: Uint8Array): boolean;
}

/** A counter that gives each payment its own nonce, input or blockhash, so that no payment replaces another. */
let serial = 0;

const ether: Coin = {
  kind: 'ethereum',
  rule: { chain: 1, asset: 'ETH' },
  payment: (_key, amount) =>
    hexToBytes(
      serializeTransaction({
        ...{ type: 'eip1559', chainId: 1, to: PAYEE, gas: 21_000n, maxFeePerGas: 1n },
        value: parseEther(amount),
        nonce: serial++,
      }),
    ),
  isSigned: (key, payment, signature) =>
    secp256k1.verify(signature, keccak256(payment, 'bytes'), key, { prehash: false, format: 'der' }),
};

const sol: Coin = {
  kind: 'solana',
  rule: { chain: 'solana', asset: 'SOL' },
  // Builds a legacy message with one System Program transfer by hand, because Solana's library takes too long
  // to load.
  payment(key, amount) {
    // The payee's bytes must be a point on the curve, or nobody could spend the payment.
    const [payee, program, blockHash] = [3, 0, 9].map((byte) => Buffer.alloc(32, byte));
    blockHash!.writeUInt32LE(serial++);
    const transfer = Buffer.alloc(12);
    transfer.writeUInt32LE(2);
    transfer.writeBigUInt64LE(parseUnits(amount, 9), 4);
    return Uint8Array.of(
      1,
      0,
      1,
      3,
      ...key,
      ...payee!,
      ...program!,
      ...blockHash!,
      1,
      2,
      2,
      0,
      1,
      12,
      ...transfer,
    );
  },
  isSigned(key, payment, signature) {
    const jwk = { kty: 'OKP', crv: 'Ed25519', x: Buffer.from(key).toString('base64url') };
    return verify(null, payment, createPublicKey({ key: jwk, format: 'jwk' }), signature);
  },
};

const scriptOf = (key: Uint8Array): Uint8Array =>
  payments.p2tr({ internalPubkey: key.subarray(1, 33) }).output!;

const bitcoin: Coin = {
  kind: 'bitcoin',
  rule: { asset: 'BTC' },
  payment(key, amount) {
    const value = parseUnits(amount, 8);
    const coin = { script: scriptOf(key), claimed: value + 200n, value: BigInt(serial++) };
    return psbtOf([coin], [{ address: BITCOIN_PAYEE, value }]).toBuffer();
  },
  isSigned(key, payment, signature) {
    const { data } = Psbt.fromBuffer(payment);
    const transaction = Transaction.fromBuffer(data.getTransaction());
    const [script, { value }] = [scriptOf(key), data.inputs[0]!.witnessUtxo!];
    const digest = transaction.hashForWitnessV1(0, [script], [value], Transaction.SIGHASH_DEFAULT);
    return schnorr.verify(signature, digest, script.subarray(2));
  },
};

export const COINS: Readonly<Record<CoinCurve, Coin>> = {
  secp256k1: ether,
  Ed25519: sol,
  'BIP-340': bitcoin,
};

export const COIN_CURVES = Object.keys(COINS) as readonly CoinCurve[];
