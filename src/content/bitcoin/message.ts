/**
 * `bitcoin-message`: a text for people, signed as Bitcoin wallets sign messages (BIP-137).
 *
 * Transactions are hashed in the same way. But all that their signatures cover ends with the sighash type, which has three zero
 * bytes, and no text has a zero byte.
 */

import { concatBytes } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { excerpt, type Kind, one, publicKeyOf, type Signer, sha256 } from '../kind.js';
import { MAIN_NETWORK, networkOf } from '../networks.js';
import { loadBtcSigner } from '../packages.js';
import { readText } from '../text.js';

const PREFIX = new TextEncoder().encode('\x18Bitcoin Signed Message:\n');

/** The first byte of a signature for a P2WPKH address, without the recovery id. */
const P2WPKH_HEADER = 39;

export const bitcoinMessage: Kind = {
  about: 'a text, signed as Bitcoin wallets sign messages',
  hash: 'double SHA-256',
  curves: ['secp256k1'],
  forms: undefined,
  signed: { write: walletSignature },
  read: async (message, context) => {
    const text = readText(message);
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
        // Bitcoin Core verifies messages for this address only.
        { name: 'legacy address', value: p2pkh(publicKey, prefixes).address },
        ...(network === MAIN_NETWORK ? [] : [{ name: 'network', value: network }]),
      ],
      facts: {},
      digests: one(sha256(sha256(signed)), context),
    };
  },
};

/** The header, r and s in base64. */
function walletSignature(_message: Uint8Array, { next }: Signer): string {
  const { recovery, compact } = next();
  return Buffer.from(concatBytes(Uint8Array.of(P2WPKH_HEADER + recovery), compact)).toString('base64');
}
