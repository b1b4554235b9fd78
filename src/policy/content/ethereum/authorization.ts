/**
 * The message type `ethereum-authorization`: an EIP-7702 authorization. It makes the Ethereum account of the
 * signing key run the code of a contract. The configuration must list that contract with `"delegate": true`.
 * An authorization for the zero address removes the code again, and needs no such entry.
 */

import {
  bigintToBytes,
  bytesToBigint,
  concatBytes,
  equalBytes,
  fromHex,
  toHex,
} from '../../../core/bytes.js';
import { HEX } from '../forms.js';
import { type Json, parseStrictObject } from '../json.js';
import { type MessageType, refusal, singleDigest, type TextFormat } from '../message-type.js';
import { loadSha3 } from '../packages.js';
import { chainName, chainText } from './assets.js';
import { decodeDelegation } from './delegation.js';
import { loadLibrary, signerOf } from './library.js';

/** The first byte of the signed data. No transaction type uses this byte. */
export const AUTHORIZATION = 0x05;

const MAX_JSON = 1000;
/** The largest valid nonce (EIP-2681). */
const MAX_NONCE = 2n ** 64n - 2n;

/** The JSON input format that viem and ethers use: `{"chainId": 1, "address": "0x…", "nonce": 0}`. */
const JSON_FORM: TextFormat = {
  name: 'JSON',
  decode: (text) => {
    if (text.length > MAX_JSON) return undefined;
    try {
      const { chainId, nonce, ...rest } = parseStrictObject(text, 'the authorization');
      const address = rest.address ?? rest.contractAddress;
      if (Object.keys(rest).length !== 1 || typeof address !== 'string' || !/^0x[\da-f]{40}$/i.test(address))
        return undefined;
      const [chain, nonceValue] = [chainId, nonce].map(integerOf);
      return chain === undefined || nonceValue === undefined
        ? undefined
        : encoded([integer(chain), fromHex(address.slice(2).toLowerCase())!, integer(nonceValue)]);
    } catch {
      return undefined;
    }
  },
};

export const ethereumAuthorization: MessageType = {
  hash: 'Keccak-256',
  curves: ['secp256k1'],
  forms: { fits: (message) => itemsOf(message) !== undefined, texts: [HEX, JSON_FORM] },
  signed: {
    write: (message, { next }) => {
      const { r, s, recovery } = next();
      return `0x${toHex(list([...itemsOf(message)!, ...[BigInt(recovery), r, s].map(integer)]))}`;
    },
  },
  read: async (message, context) => {
    const [library, { keccak_256 }] = await Promise.all([loadLibrary(), loadSha3()]);
    const { chain, address, nonce } = partsOf(message);
    const signer = signerOf(context, library);
    const scene = { chain, signer, account: signer, context, library };
    const delegate = library.addr.addChecksum(toHex(address));
    const { what, fields, facts, riskFlags } = decodeDelegation(
      { authority: signer, delegate, nonce },
      scene,
    );
    return {
      summary: `${what} on ${chainName(chain, context)}`,
      fields: [...fields, { name: 'chain', value: chainText(chain, context) }],
      facts: { chain, ...facts },
      riskFlags,
      signer,
      digests: singleDigest(keccak_256(message), context),
    };
  },
};

function partsOf(message: Uint8Array): { chain: number; address: Uint8Array; nonce: bigint } {
  const [id, address, nonceValue] = itemsOf(message) ?? [];
  if (
    id === undefined ||
    nonceValue === undefined ||
    address?.length !== 20 ||
    id[0] === 0 ||
    nonceValue[0] === 0
  )
    throw refusal(
      'the message is not an authorization of EIP-7702',
      'give 0x05 and the RLP of chain id, address and nonce, as bytes or in hex; or JSON with just chainId, address and nonce',
    );
  const chain = bytesToBigint(id);
  const nonce = bytesToBigint(nonceValue);
  if (chain === 0n)
    throw refusal('the authorization has the chain id 0, so it holds on every chain', 'name one chain');
  if (chain > Number.MAX_SAFE_INTEGER || nonce > MAX_NONCE)
    throw refusal('the chain id or the nonce of the authorization is too large', 'correct the number');
  return { chain: Number(chain), address, nonce };
}

/**
 * Returns the three items of an authorization: chain id, address and nonce. Returns undefined unless
 * `message` is the byte 0x05, followed by a list in canonical RLP encoding. The list must hold exactly three
 * byte strings, each of at most 32 bytes.
 */
function itemsOf(message: Uint8Array): readonly Uint8Array[] | undefined {
  const items: Uint8Array[] = [];
  // Skip the byte 0x05 and the list's RLP header. That header has two bytes if it starts with 0xf8, and
  // otherwise one.
  let at = message[1] === 0xf8 ? 3 : 2;
  while (items.length < 3) {
    const first = message[at];
    if (first === undefined || first > 0x80 + 32) return undefined;
    // In RLP, a byte below 0x80 stands for itself. The byte 0x80 + n is followed by a string of n bytes.
    const [start, end] = first < 0x80 ? [at, at + 1] : [at + 1, at + 1 + first - 0x80];
    items.push(message.subarray(start, end));
    at = end;
  }
  return equalBytes(encoded(items), message) ? items : undefined;
}

const encoded = (items: readonly Uint8Array[]): Uint8Array =>
  concatBytes(Uint8Array.of(AUTHORIZATION), list(items));

/**
 * Encodes a list in RLP. Supports at most six byte strings of at most 32 bytes each. The Ethereum library
 * cannot be used here: it loads asynchronously, but callers such as `JSON_FORM.decode` must be synchronous.
 */
function list(items: readonly Uint8Array[]): Uint8Array {
  const body = items.flatMap((item) =>
    item.length === 1 && item[0]! < 0x80 ? [...item] : [0x80 + item.length, ...item],
  );
  return Uint8Array.from(body.length < 56 ? [0xc0 + body.length, ...body] : [0xf8, body.length, ...body]);
}

const integer = (value: bigint): Uint8Array => (value === 0n ? new Uint8Array() : bigintToBytes(value));

function integerOf(value: Json | undefined): bigint | undefined {
  const text = typeof value === 'number' && Number.isSafeInteger(value) ? String(value) : value;
  return typeof text === 'string' && /^(?:\d{1,20}|0x[\da-fA-F]{1,16})$/.test(text)
    ? BigInt(text)
    : undefined;
}
