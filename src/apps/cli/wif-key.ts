/**
 * Reads and writes private keys in Bitcoin's wallet import format (WIF). A WIF key is the Base58Check
 * encoding of three parts: a byte for the network, the 32 bytes of the key, and an optional byte with the
 * value 1. That last byte means that the public key is compressed.
 */

import { concatBytes, Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { base58check } from '../../policy/content/checksums.js';
import { NETWORKS } from '../../policy/content/networks.js';

/**
 * The networks that a WIF key or an extended private key can name. All test networks share one format, so
 * `testnet` stands for any of them.
 */
export const WRITTEN_NETWORKS = ['mainnet', 'testnet'] as const;
export type WrittenNetwork = (typeof WRITTEN_NETWORKS)[number];

/**
 * This pattern deliberately matches some invalid keys too, so that a key with a typo is recognised as WIF and
 * gets a specific error. The optional prefix, such as `p2wpkh:`, is the address type that the Electrum wallet
 * adds.
 */
const WIF = /^(?:p2[a-z0-9-]+:)?([59KLc][0-9A-Za-z]{47,54})$/;

export const looksLikeWif = (word: string): boolean => WIF.test(word) && /[^0-9a-f]/i.test(word);

export interface WifKey {
  /** The 32 bytes of the key, which the caller must dispose. */
  readonly privateKey: Secret;
  readonly isCompressed: boolean;
  readonly network: WrittenNetwork;
}

function payloadOf(digits: string): Secret {
  if (/[0OIl]/.test(digits)) throw mistyped('has 0, O, I or l, which no such key has');
  try {
    return Secret.own(base58check.decode(digits));
  } catch {
    throw mistyped('has a wrong checksum');
  }
}

/** Decodes a word for which {@link looksLikeWif} is true. Throws `FILE` if it is not a valid WIF key. */
export function wifKey(word: string): WifKey {
  using decoded = payloadOf(WIF.exec(word)![1]!);
  const payload = decoded.bytes;
  const isCompressed = payload.length === 34 && payload[33] === 1;
  const network = WRITTEN_NETWORKS.find((name) => NETWORKS[name].prefixes.wif === payload[0]);
  if (network === undefined || !(isCompressed || payload.length === 33))
    throw new MpcError('FILE', 'the WIF key is not for Bitcoin or its test networks', {
      hint: 'give the key as 64 hex digits',
    });
  return { privateKey: Secret.own(payload.slice(1, 33)), isCompressed, network };
}

/** Encodes a key as a line of WIF. All addresses that ecdsa-mpc shows use the compressed public key. */
export function wifLine(privateKey: Secret, networkByte: number): Secret {
  using payload = Secret.own(concatBytes(Uint8Array.of(networkByte), privateKey.bytes, Uint8Array.of(1)));
  return Secret.own(new TextEncoder().encode(`${base58check.encode(payload.bytes)}\n`));
}

const mistyped = (what: string): MpcError =>
  new MpcError('FILE', `the WIF key ${what}`, {
    hint: 'a character is wrong or missing: copy the key again from its source',
  });
