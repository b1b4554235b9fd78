/**
 * The message type `ethereum-typed-data`: the JSON that wallets receive for `eth_signTypedData_v4` (EIP-712).
 * Approvers see every signed value. For the types in {@link KNOWN_TYPES}, approvers and approval rules also
 * learn what the signature does, for example that it permits a payment.
 */

import { quoted, visible } from '../../../core/untrusted.js';
import { matches, TEXT } from '../forms.js';
import { stringIn } from '../json.js';
import {
  type Arguments,
  type DecoderContext,
  type DisplayField,
  excerpt,
  type MessageType,
  singleDigest,
  type TextFormat,
} from '../message-type.js';
import { shownName } from '../names.js';
import { loadSha3 } from '../packages.js';
import { ACCOUNT_TYPES } from './account-types.js';
import type { EthereumLibrary } from './action.js';
import { chainName, contractAt } from './assets.js';
import { loadLibrary, signerOf } from './library.js';
import { walletSignature } from './message.js';
import { ORDER_TYPES } from './orders.js';
import { PERMIT2_TYPES } from './permit2.js';
import { TOKEN_TYPES } from './permits.js';
import { encodeType, parseTypedData } from './typed-json.js';
import { addressShown, type KnownType, type TypedDataContext } from './typed-meaning.js';
import { type HashedTypedData, hashTypedData, type TypedLeaf } from './typed-values.js';

/**
 * The types whose meaning is decoded. A type is recognised by its full definition and never by its name
 * alone, because anybody can name a type `Permit`.
 */
const KNOWN_TYPES: readonly KnownType[] = [
  ...TOKEN_TYPES,
  ...PERMIT2_TYPES,
  ...ORDER_TYPES,
  ...ACCOUNT_TYPES,
];

/**
 * The input format for JSON that is wrapped in a JSON string, as it appears in the parameters of
 * `eth_signTypedData_v4`.
 */
const JSON_STRING: TextFormat = {
  name: 'a string of JSON',
  decode: (text) => {
    const inner = stringIn(text);
    return inner === undefined ? undefined : TEXT.decode(inner);
  },
};

export const ethereumTypedData: MessageType = {
  hash: 'Keccak-256',
  curves: ['secp256k1'],
  forms: { fits: looksTyped, texts: [TEXT, JSON_STRING] },
  signed: walletSignature,
  read: async (bytes, context) => {
    const [library, { keccak_256: keccak }] = await Promise.all([loadLibrary(), loadSha3()]);
    const data = parseTypedData(bytes);
    const hashed = hashTypedData(data, {
      keccak,
      withChecksum: library.addr.addChecksum,
    });
    const { digest, message, leaves, unsigned } = hashed;
    const type = data.primaryType;
    const scene = typedDataContextOf(type, hashed, context, library);
    const { chain, signer, facts: plain } = scene;
    const meaning = await knownType(encodeType(data.types, type))?.read(message, scene);
    return {
      summary: meaning?.summary ?? scene.plainSummary,
      gist: meaning?.gist,
      fields: [
        { name: 'type', value: type },
        ...(meaning?.fields ?? []),
        ...leaves.map((leaf) => ({ name: leaf.name, value: shown(leaf, scene) })),
        ...unsignedFields(unsigned),
      ],
      facts: { ...plain, ...meaning?.facts },
      basicFacts: meaning && { ...plain, ...meaning.basicFacts },
      riskFlags: meaning?.riskFlags,
      calls: meaning?.calls?.map((call) => ({ ...call, facts: { ...call.facts, chain, type } })),
      signer,
      digests: singleDigest(digest, context),
    };
  },
};

/** Whether `message` looks like a UTF-8 JSON object that has `types`, `primaryType` or `domain`. */
function looksTyped(message: Uint8Array): boolean {
  return matches(message, /^[ \t\r\n]*\{.*?"(?:types|primaryType|domain)"/s);
}

const knownType = (whole: string): KnownType | undefined =>
  KNOWN_TYPES.find(({ type }) => (typeof type === 'string' ? type === whole : type.test(whole)));

function typedDataContextOf(
  type: string,
  { domain, leaves }: HashedTypedData,
  context: DecoderContext,
  library: EthereumLibrary,
): TypedDataContext {
  // The parser has checked that these members have the types that EIP-712 prescribes.
  const {
    name,
    chainId,
    verifyingContract: contract,
  } = domain as { name?: string; chainId?: bigint; verifyingContract?: string };
  const chain = Number.isSafeInteger(Number(chainId)) ? Number(chainId) : undefined;
  const where =
    chainId === undefined
      ? 'any chain'
      : chain === undefined
        ? `chain ${chainId}`
        : chainName(chain, context);
  // Prefer the name that the configuration gives to the contract, because the requester can put any name into
  // the typed data.
  const title =
    shownName(contractAt(context.contracts, chain ?? 0, contract ?? '')?.name) ??
    (name === undefined ? undefined : excerpt(name));
  const whose = title === undefined ? '' : ` for ${title}`;
  const at = contract === undefined ? '' : ` ${title === undefined ? 'for' : 'at'} ${contract}`;
  const plainSummary = `typed data (${type})${whose}${at} on ${where}`;
  const signer = signerOf(context, library);
  const facts = { chain, contract, type, arguments: argumentsOf(leaves) };
  return { chain, contract, domain, signer, where, plainSummary, facts, context, library };
}

function shown({ type, text }: TypedLeaf, scene: TypedDataContext): string {
  if (text === undefined) return type.endsWith(']') ? 'an empty list' : 'an empty structure';
  return type === 'address' ? addressShown(text, scene) : visible(text);
}

const MAX_UNSIGNED_SHOWN = 10;

/**
 * Shows approvers the names of the JSON members that no type declares. The values of these members are not
 * shown, because they are not signed and could mislead an approver.
 */
function unsignedFields(names: readonly string[]): readonly DisplayField[] {
  if (names.length === 0) return [];
  const first = names.slice(0, MAX_UNSIGNED_SHOWN).map((name) => quoted(name, 80));
  const more = names.length > first.length ? ` and ${names.length - first.length} more` : '';
  return [{ name: 'not signed', value: `${first.join(', ')}${more}` }];
}

function argumentsOf(leaves: readonly TypedLeaf[]): Arguments {
  const values = new Map<string, string[]>();
  for (const { name, text } of leaves) {
    if (text === undefined || !name.startsWith('message.')) continue;
    const key = name.slice('message.'.length).replace(/\[\d+\]/g, '');
    if (!values.has(key)) values.set(key, []);
    values.get(key)!.push(text);
  }
  return Object.fromEntries(values);
}
