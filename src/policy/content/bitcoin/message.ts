/**
 * The message type `bitcoin-message`: a human-readable text, signed in the format of Bitcoin wallets
 * (BIP-137).
 *
 * The signature of a text can never authorise a Bitcoin transaction, although both use the same hash
 * function. For a transaction, the signed data ends with the four-byte sighash type, which contains zero
 * bytes. For a text, the signed data ends with the text, which must not contain a zero byte.
 */

import { concatBytes } from '../../../core/bytes.js';
import { visible } from '../../../core/untrusted.js';
import {
  excerpt,
  type MessageType,
  publicKeyOf,
  type SignatureSource,
  sha256,
  singleDigest,
} from '../message-type.js';
import { MAIN_NETWORK, networkOf } from '../networks.js';
import { loadBtcSigner } from '../packages.js';
import { decodeText } from '../text.js';

const PREFIX = new TextEncoder().encode('\x18Bitcoin Signed Message:\n');

/** The first byte of a signature for a P2WPKH address is this number plus the signature's recovery id. */
const P2WPKH_HEADER = 39;

export const bitcoinMessage: MessageType = {
  hash: 'double SHA-256',
  curves: ['secp256k1'],
  forms: undefined,
  signed: { write: walletSignature },
  read: async (message, context) => {
    const text = decodeText(message);
    const { CompactSize, p2pkh, p2wpkh } = await loadBtcSigner();
    const { network = MAIN_NETWORK } = context.key;
    const { prefixes } = networkOf(context.key);
    const publicKey = publicKeyOf(context);
    const { address } = p2wpkh(publicKey, prefixes);
    const signed = concatBytes(PREFIX, CompactSize.encode(BigInt(message.length)), message);
    return {
      summary: `the message ${excerpt(text)} with the Bitcoin address ${address}`,
      fields: [
        { name: 'message', value: visible(text) },
        { name: 'address', value: address },
        // Bitcoin Core verifies a signed message only against the key's legacy (P2PKH) address.
        { name: 'legacy address', value: p2pkh(publicKey, prefixes).address },
        ...(network === MAIN_NETWORK ? [] : [{ name: 'network', value: network }]),
      ],
      facts: {},
      digests: singleDigest(sha256(sha256(signed)), context),
    };
  },
};

/** Encodes the signature as wallets expect it: the header byte, r and s, in base64. */
function walletSignature(_message: Uint8Array, { next }: SignatureSource): string {
  const { recovery, compact } = next();
  return Buffer.from(concatBytes(Uint8Array.of(P2WPKH_HEADER + recovery), compact)).toString('base64');
}
