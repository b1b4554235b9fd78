/**
 * The message type `ethereum-message`: a human-readable text, signed as wallets do for `personal_sign`
 * (EIP-191, version 0x45).
 */

import { concatBytes, toHex } from '../../../core/bytes.js';
import { visible } from '../../../core/untrusted.js';
import { excerpt, type MessageType, refusal, type SignedForm, singleDigest } from '../message-type.js';
import { loadEthSigner, loadSha3 } from '../packages.js';
import { decodeText } from '../text.js';
import { signerOf } from './library.js';
import { decodeLogin } from './login.js';

/** The signature format that wallets return: r, s and v in hex. */
export const walletSignature: SignedForm = { write: (_message, { next }) => `0x${toHex(next().ethereum)}` };

export const ethereumMessage: MessageType = {
  hash: 'Keccak-256',
  curves: ['secp256k1'],
  // The input is never converted from an encoding such as hex. The text `0x1234` is signed as these six
  // characters.
  forms: undefined,
  signed: walletSignature,
  read: async (message, context) => {
    // Refuse a message of exactly 32 bytes, even if it is readable text. A smart account (a contract wallet)
    // could take the message for the hash of an order, and execute that order. An attacker can try many
    // orders until one has a hash that is readable text.
    if (message.length === 32)
      throw refusal(
        'the message has 32 bytes: a Safe or another smart account could take it for the hash of an order',
        'sign a longer or shorter text; sign orders as type ethereum-typed-data',
      );
    const [{ addr }, { keccak_256 }] = await Promise.all([loadEthSigner(), loadSha3()]);
    const text = decodeText(message);
    const prefix = new TextEncoder().encode(`\x19Ethereum Signed Message:\n${message.length}`);
    const signer = signerOf(context, { addr });
    const login = decodeLogin(text, signer, context);
    return {
      summary: login?.summary ?? `the message ${excerpt(text)} with its Ethereum account`,
      fields: [...(login?.fields ?? []), { name: 'message', value: visible(text) }],
      facts: login?.facts ?? {},
      basicFacts: login?.basicFacts,
      signer,
      digests: singleDigest(keccak_256(concatBytes(prefix, message)), context),
    };
  },
};
