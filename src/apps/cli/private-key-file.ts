/**
 * Reads private keys from the files of other tools. The supported formats are:
 *
 * - PKCS #8 and SEC 1 as OpenSSL writes them, in PEM or DER
 * - an OpenSSH key
 * - 64 hex digits
 * - an Ethereum keystore of version 3
 * - a Solana key pair
 * - a Bitcoin WIF key
 * - a BIP-32 extended private key
 */

import { createPrivateKey, type KeyObject } from 'node:crypto';
import { equalBytes, Secret, toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { describeJsonMistake } from '../../core/json-mistakes.js';
import { passphraseForms } from '../../core/saved-passphrase.js';
import { savedPem } from '../../core/saved-pem.js';
import {
  BYTE_ORDER_MARK_HINT,
  forgetLastMatch,
  lacksByteOrderMark,
  savedHex,
  savedText,
  unwrapped,
} from '../../core/saved-text.js';
import { printable } from '../../core/untrusted.js';
import { validatedKey } from '../../core/validated-key.js';
import { type CurveName, curveByName } from '../../mpc/crypto/curve/curve.js';
import { scalarOfSeed } from '../../mpc/crypto/schnorr/seed.js';
import type { MessageTypeName } from '../../policy/content/content.js';
import { NETWORKS } from '../../policy/content/networks.js';
import { bytesOf } from '../../policy/content/solana/address.js';
import { jsonIn, readBytes } from '../../signer/storage/files/files.js';
import { opensshKey } from './openssh-key.js';
import type { Prompt } from './prompt.js';
import { looksLikeWif, WRITTEN_NETWORKS, type WrittenNetwork, wifKey } from './wif-key.js';

export interface PrivateKeyFile extends Disposable {
  /**
   * The 32 bytes of the key, which are wiped when this object is disposed. If `curve` is set, they are a
   * big-endian scalar. Otherwise they have the byte order of the file.
   */
  readonly privateKey: Secret;
  /** The curve, if the file names one. */
  readonly curve?: CurveName;
  /**
   * The 32-byte chain code in hex, which is needed to derive child keys (BIP-32). Set only for an extended
   * private key.
   */
  readonly chainCode?: string;
  /** The Bitcoin network, if the file names one. `testnet` means any test network. */
  readonly network?: WrittenNetwork;
  /** The default message types for the key, if the file format shows what the key is used for. */
  readonly kinds?: readonly MessageTypeName[];
  /** Set if the file may control coins that the parties could not spend or find. Says why, and what to do. */
  readonly strandsCoins?: string | undefined;
  /** Set if the file holds an Ed25519 seed, of which the parties get only the scalar. */
  readonly isSeed?: boolean;
  /** Set if the file's format shows that its addresses need ECDSA. */
  readonly isForEcdsa?: boolean;
}

const SUPPORTED_FORMATS_HINT =
  'give a private key in PEM or DER, a key of OpenSSH, 64 hex digits, an Ethereum keystore of version 3, a WIF key, or an xprv';

/**
 * Reads the private key in the file at `path`. The caller must dispose the result. If the file is encrypted,
 * `prompt` asks for its passphrase. `prompt` is undefined if there is no terminal.
 *
 * Throws `FILE` if the passphrase is wrong, or if the file does not hold exactly one key on a supported
 * curve.
 */
export async function readPrivateKey(path: string, prompt: Prompt | undefined): Promise<PrivateKeyFile> {
  const ask: Prompt = (question) => {
    if (prompt !== undefined) return prompt(question);
    throw new MpcError(
      'USAGE',
      'the private key is encrypted, and there is no terminal to ask for its passphrase',
      {
        hint: 'run this command on a terminal',
      },
    );
  };
  const bytes = readBytes(path);
  try {
    const text = savedPem(savedText(bytes));
    const count = text.match(/-----BEGIN [A-Z ]*PRIVATE KEY-----/g)?.length ?? 0;
    if (count > 1)
      throw unreadable(`the file has ${count} private keys`, 'give a file with only the key that you mean');
    const word = unwrapped(text);
    if (/^(?:0x)?[0-9a-f]{64}$/i.test(word)) return found(Secret.own(savedHex(word)!));
    if (/^\[\d/.test(word)) return solanaKey(listedPair(word));
    if (isBase58Pair(word)) return solanaKey(bytesOf(word));
    if (/^[xztv]prv/.test(word)) return await extendedKey(word);
    if (looksLikeWif(word)) return bitcoinKey(word);
    if (word.startsWith('{')) return await ethereumKey(parseKeystoreJson(text, path), ask);
    if (text.includes('-----BEGIN OPENSSH PRIVATE KEY-----')) {
      const { key, curve } = await opensshKey(text, (attempt) =>
        decryptWithPassphrase(ask, 'the OpenSSH key', attempt),
      );
      return found(key, { curve, isSeed: curve === 'Ed25519' });
    }
    if (!text.includes('-----BEGIN '))
      return await opensslKey(
        bytes,
        false,
        ask,
        lacksByteOrderMark(bytes) ? BYTE_ORDER_MARK_HINT : hintFor(word),
      );
    using pem = Secret.own(new TextEncoder().encode(text));
    const [, extended] = /PRIVATEKEY-----([xt]prv.*)$/.exec(word) ?? [];
    if (extended === undefined) return await opensslKey(pem.bytes, true, ask, hintFor(word));
    using key = await opensslKey(pem.bytes, true, ask, hintFor(word));
    return await withChainCode(key, extended);
  } finally {
    bytes.fill(0);
    forgetLastMatch();
  }
}

/** Returns a hint for a text that is not a private key. `word` is the text without white space. */
function hintFor(word: string): string {
  const digits = /^(?:0x)?([0-9a-f]+)$/i.exec(word)?.[1];
  if (digits !== undefined) return `the file has ${digits.length} hex digits, and a private key has 64`;
  if (/^(?:ssh-|ecdsa-sha2-|[xyztuv]pub|-----BEGINPUBLICKEY)/.test(word))
    return 'the file has a public key: give the private key';
  if (/^[yuYZUV]prv/.test(word))
    return 'an extended private key must be an xprv, zprv, tprv or vprv: export the key in that form';
  if (/^6P\w{56}$/.test(word)) return 'the key is encrypted by BIP-38: have its wallet export it as WIF';
  return SUPPORTED_FORMATS_HINT;
}

/**
 * Asks for a passphrase, and returns what `attempt` decrypts with it. `what` names the encrypted item in the
 * question to the user. If `attempt` returns undefined, variants of the passphrase are tried, for example
 * without surrounding spaces. Throws `FILE` if no variant works.
 */
async function decryptWithPassphrase<T>(
  ask: Prompt,
  what: string,
  attempt: (passphrase: Secret) => T | undefined | Promise<T | undefined>,
): Promise<T> {
  using typed = await ask(`passphrase of ${what}`);
  for (const passphrase of passphraseForms(typed)) {
    const opened = await attempt(passphrase);
    if (opened !== undefined) return opened;
  }
  throw unreadable('the passphrase is wrong, or the file is damaged', 'try again');
}

const found = (
  privateKey: Secret,
  more: Omit<PrivateKeyFile, 'privateKey' | typeof Symbol.dispose> = {},
): PrivateKeyFile => ({
  privateKey,
  ...more,
  [Symbol.dispose]: () => privateKey.dispose(),
});

// These errors deliberately have no `cause`, because a library's error message could quote the key.
const unreadable = (what: string, hint = SUPPORTED_FORMATS_HINT): MpcError =>
  new MpcError('FILE', what, { hint });

/** Returns a Buffer that shares memory with `bytes`, so that no copy of the secret is made. */
const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** OpenSSL's names of the curves. */
const CURVES: Readonly<Record<string, CurveName>> = { prime256v1: 'P-256', secp256k1: 'secp256k1' };

async function opensslKey(
  bytes: Uint8Array,
  isPem: boolean,
  ask: Prompt,
  hint: string,
): Promise<PrivateKeyFile> {
  let key = openKey(bytes, isPem);
  if (key === 'encrypted')
    key = await decryptWithPassphrase(ask, 'the private key', (passphrase) => {
      const opened = openKey(bytes, isPem, passphrase);
      return opened === 'encrypted' ? undefined : opened;
    });
  if (key === undefined) throw unreadable('the file holds no private key', hint);
  const { asymmetricKeyType: type = 'unknown', asymmetricKeyDetails } = key;
  if (type === 'ed25519') {
    using seed = Secret.own(Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url'));
    return found(scalarOfSeed(seed.bytes), { curve: 'Ed25519', isSeed: true });
  }
  if (type !== 'ec') throw unreadable(`the key is for ${type.toUpperCase()}, not for ECDSA or Ed25519`);
  const { namedCurve = 'a curve without a name' } = asymmetricKeyDetails ?? {};
  const curve = CURVES[namedCurve];
  if (curve === undefined)
    throw unreadable(
      `the key is on ${printable(namedCurve)}`,
      'only keys on P-256, secp256k1 and Ed25519 can be imported',
    );
  const { d = '' } = key.export({ format: 'jwk' });
  return found(Secret.own(Buffer.from(d, 'base64url')), { curve });
}

/** The error codes with which `createPrivateKey` reports that a key is encrypted and needs a passphrase. */
const NO_PASSPHRASE = ['ERR_MISSING_PASSPHRASE', 'ERR_OSSL_CRYPTO_INTERRUPTED_OR_CANCELLED'];

/**
 * Parses the key in `bytes`. Returns `encrypted` if a passphrase is missing, and undefined if the key is
 * unreadable.
 */
function openKey(
  bytes: Uint8Array,
  isPem: boolean,
  passphrase?: Secret,
): KeyObject | 'encrypted' | undefined {
  const key = bufferOf(bytes);
  const secret = passphrase && { passphrase: bufferOf(passphrase.bytes) };
  const forms = isPem
    ? [{ format: 'pem' } as const]
    : (['pkcs8', 'sec1'] as const).map((type) => ({ format: 'der', type }) as const);
  let isEncrypted = false;
  for (const form of forms)
    try {
      return validatedKey(createPrivateKey({ key, ...form, ...secret }));
    } catch (error) {
      isEncrypted ||= NO_PASSPHRASE.includes((error as NodeJS.ErrnoException).code ?? '');
    }
  return isEncrypted ? 'encrypted' : undefined;
}

const COPY_PAIR_HINT = 'copy the whole key as solana-keygen or the wallet has written it';

/** Parses the format of solana-keygen: the seed and the public key, as a JSON list of 64 bytes. */
function listedPair(word: string): Uint8Array {
  const numbers = /^\[\d{1,3}(?:,\d{1,3}){63}\]$/.test(word) ? word.slice(1, -1).split(',').map(Number) : [];
  if (numbers.length === 0 || numbers.some((byte) => byte > 255))
    throw unreadable('the file is not a key pair of Solana, which is a list of 64 bytes', COPY_PAIR_HINT);
  const pair = Uint8Array.from(numbers);
  numbers.fill(0);
  return pair;
}

/**
 * Whether the text looks like the format that Solana wallets export: the seed and the public key (64 bytes),
 * in base58.
 */
const isBase58Pair = (word: string): boolean =>
  /^[1-9A-HJ-NP-Za-km-z]{86,88}$/.test(word) && /[^0-9a-f]/i.test(word);

/**
 * Reads a Solana key pair, and wipes `bytes`. The result limits the key to the message type `solana`.
 * Otherwise the key would get the default message type, and the parties would sign Solana payments without
 * decoding them.
 */
function solanaKey(bytes: Uint8Array): PrivateKeyFile {
  using pair = Secret.own(bytes);
  const x = scalarOfSeed(pair.bytes.subarray(0, 32));
  const publicKey = curveByName('Ed25519').multiplyBase(x.toBigint()).toUncompressed();
  if (equalBytes(publicKey, pair.bytes.subarray(32)))
    return found(x, { curve: 'Ed25519', kinds: ['solana'], isSeed: true });
  x.dispose();
  throw unreadable('the key pair is damaged: its public key is not that of its seed', COPY_PAIR_HINT);
}

/** The depth of an account in BIP-44, BIP-49, BIP-84 and BIP-86. The steps down to it are hardened. */
const ACCOUNT_DEPTH = 3;

const aboveAccount = (depth: number): string =>
  `this is ${depth === 0 ? 'a master key' : `a key at depth ${depth}`}, and not the key of an account. Most ` +
  "wallets keep their coins below hardened steps, such as m/84'/0'/0', for which the parties cannot sign. " +
  'Import the extended private key of the account instead, unless this file is from `backup export`';

async function extendedKey(text: string): Promise<PrivateKeyFile> {
  const { HDKey } = await import('@scure/bip32');
  const network = WRITTEN_NETWORKS[/^[xz]/.test(text) ? 0 : 1];
  try {
    const key = HDKey.fromExtendedKey(text, NETWORKS[network][/^[xt]/.test(text) ? 'xpub' : 'zpub']);
    const privateKey = Secret.own(Uint8Array.from(key.privateKey!));
    key.wipePrivateData();
    return found(privateKey, {
      curve: 'secp256k1',
      chainCode: toHex(key.chainCode!),
      network,
      strandsCoins: key.depth < ACCOUNT_DEPTH ? aboveAccount(key.depth) : undefined,
      isForEcdsa: /^[zv]/.test(text),
    });
  } catch {
    throw unreadable(
      'the extended private key is damaged',
      `copy the whole text that begins with ${text.slice(0, 4)}`,
    );
  }
}

/**
 * Reads the default file of `backup export`, in which an extended private key follows the PEM. Its addresses
 * have no hardened steps, so it strands no coins.
 */
async function withChainCode({ privateKey }: PrivateKeyFile, extended: string): Promise<PrivateKeyFile> {
  using other = await extendedKey(extended);
  const { curve, chainCode, network } = other;
  if (equalBytes(privateKey.bytes, other.privateKey.bytes))
    return found(privateKey.clone(), { curve: curve!, chainCode: chainCode!, network: network! });
  throw unreadable('the file has 2 private keys', 'give a file with only the key that you mean');
}

const UNCOMPRESSED =
  'this WIF key is uncompressed: its old wallet has a different Bitcoin address than ecdsa-mpc, which uses ' +
  'the compressed public key. To spend from the old address, have a wallet watch it and write the PSBT; ' +
  'that payment needs other-scripts';

function bitcoinKey(word: string): PrivateKeyFile {
  const { privateKey, isCompressed, network } = wifKey(word);
  return found(privateKey, {
    curve: 'secp256k1',
    network,
    strandsCoins: isCompressed ? undefined : UNCOMPRESSED,
  });
}

/**
 * Parses the JSON of an Ethereum keystore. Long hex values are converted to lower case without `0x`. All
 * white space is removed first, to join lines that were wrapped in copying. That is safe, because no field
 * that decryption needs contains white space.
 */
function parseKeystoreJson(text: string, path: string): unknown {
  const joined = unwrapped(text).replace(
    /"(?:0x)?([0-9a-f]{32,})"/gi,
    (_, hex: string) => `"${hex.toLowerCase()}"`,
  );
  const json = jsonIn(joined, path);
  if (json !== undefined) return json;
  throw unreadable(
    `the file is not an Ethereum keystore of version 3: ${describeJsonMistake(text) ?? 'its JSON is damaged or not whole'}`,
    'copy the whole file as the wallet has written it',
  );
}

async function ethereumKey(json: unknown, ask: Prompt): Promise<PrivateKeyFile> {
  const store = json as { readonly version?: unknown };
  if (store.version !== 3) throw unreadable('the file is not an Ethereum keystore of version 3');
  const { privFromLegacyKeystore } = await import('micro-eth-signer/keystore.js');
  const privateKey = await decryptWithPassphrase(ask, 'the Ethereum keystore', async ({ bytes }) => {
    try {
      // The last argument turns on lenient parsing, because old wallets capitalise some field names.
      return await privFromLegacyKeystore(store as never, new TextDecoder().decode(bytes), true);
    } catch {
      return undefined;
    }
  });
  return found(Secret.own(privateKey), { curve: 'secp256k1', isForEcdsa: true });
}
