/**
 * Private keys in the files of other programs: PKCS #8 and SEC 1 as OpenSSL writes them, in PEM or DER; 64 hex digits; an Ethereum
 * keystore of version 3; an extended private key of BIP-32.
 */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { fromHex, Secret, toHex } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';
import { printable } from '../core/untrusted.js';
import type { CurveName } from '../crypto/curve/curve.js';
import { jsonIn, readBytes } from '../storage/files/files.js';
import type { Prompt } from './prompt.js';

export interface PrivateKeyFile extends Disposable {
  /** 32 bytes. Wiped when the whole is disposed. */
  readonly privateKey: Secret;
  /** Missing where the file does not say it. */
  readonly curve?: CurveName;
  /** 32 bytes, hex: of a key from which others are derived. */
  readonly chainCode?: string;
}

const FORMS =
  'give a private key in PEM or DER, 64 hex digits, an Ethereum keystore of version 3, or an xprv';

/**
 * Reads the private key in the file at `path`, which the caller disposes. Asks for its passphrase if it is encrypted; there is no
 * `prompt` without a terminal. Throws `FILE` for anything but one key on P-256 or secp256k1, and for a wrong passphrase.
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
    const text = bufferOf(bytes).toString('latin1').trim();
    const digits = /^(?:0x)?([0-9a-f]{64})$/i.exec(text)?.[1];
    if (digits !== undefined) return found(Secret.own(fromHex(digits)!));
    if (text.startsWith('xprv')) return await extendedKey(text);
    if (text.startsWith('{')) return await ethereumKey(jsonIn(text, path), ask);
    return await opensslKey(bytes, text.includes('-----BEGIN '), ask);
  } finally {
    bytes.fill(0);
  }
}

const found = (
  privateKey: Secret,
  more: Pick<PrivateKeyFile, 'curve' | 'chainCode'> = {},
): PrivateKeyFile => ({
  privateKey,
  ...more,
  [Symbol.dispose]: () => privateKey.dispose(),
});

// Errors have no cause: those of libraries could quote the key.
const unreadable = (what: string, hint = FORMS): MpcError => new MpcError('FILE', what, { hint });
const wrongPassphrase = (): MpcError =>
  unreadable('the passphrase is wrong, or the file is damaged', 'try again');

/** The same bytes, not a copy. */
const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** OpenSSL's names of the curves. */
const CURVES: Readonly<Record<string, CurveName>> = { prime256v1: 'P-256', secp256k1: 'secp256k1' };

async function opensslKey(bytes: Uint8Array, isPem: boolean, ask: Prompt): Promise<PrivateKeyFile> {
  let key = openKey(bytes, isPem);
  if (key === 'encrypted') {
    using passphrase = await ask('passphrase of the private key');
    key = openKey(bytes, isPem, passphrase);
    if (typeof key !== 'object') throw wrongPassphrase();
  }
  if (key === undefined) throw unreadable('this is no private key');
  const { asymmetricKeyType: type = 'unknown', asymmetricKeyDetails } = key;
  if (type !== 'ec') throw unreadable(`this is a key for ${type.toUpperCase()}, not for ECDSA`);
  const { namedCurve = 'a curve without a name' } = asymmetricKeyDetails ?? {};
  const curve = CURVES[namedCurve];
  if (curve === undefined)
    throw unreadable(
      `the key is on ${printable(namedCurve)}`,
      'only keys on P-256 and secp256k1 can be imported',
    );
  const { d = '' } = key.export({ format: 'jwk' });
  return found(Secret.own(Buffer.from(d, 'base64url')), { curve });
}

/** Codes of the errors for encrypted keys, PKCS #8 and SEC 1. */
const NO_PASSPHRASE = ['ERR_MISSING_PASSPHRASE', 'ERR_OSSL_CRYPTO_INTERRUPTED_OR_CANCELLED'];

/** The key, if it can be read so. */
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
      return createPrivateKey({ key, ...form, ...secret });
    } catch (error) {
      isEncrypted ||= NO_PASSPHRASE.includes((error as NodeJS.ErrnoException).code ?? '');
    }
  return isEncrypted ? 'encrypted' : undefined;
}

async function extendedKey(text: string): Promise<PrivateKeyFile> {
  const { HDKey } = await import('@scure/bip32');
  try {
    const key = HDKey.fromExtendedKey(text);
    const privateKey = Secret.own(Uint8Array.from(key.privateKey!));
    key.wipePrivateData();
    return found(privateKey, { curve: 'secp256k1', chainCode: toHex(key.chainCode!) });
  } catch {
    throw unreadable('this is no sound extended private key', 'copy the whole text that begins with xprv');
  }
}

async function ethereumKey(json: unknown, ask: Prompt): Promise<PrivateKeyFile> {
  const store = json as { readonly version?: unknown } | undefined;
  if (store?.version !== 3) throw unreadable('this is no Ethereum keystore of version 3');
  const { privFromLegacyKeystore } = await import('micro-eth-signer/keystore.js');
  using passphrase = await ask('passphrase of the Ethereum keystore');
  try {
    // Old programs write some names with capitals.
    const privateKey = await privFromLegacyKeystore(
      store as never,
      new TextDecoder().decode(passphrase.bytes),
      true,
    );
    return found(Secret.own(privateKey), { curve: 'secp256k1' });
  } catch {
    throw wrongPassphrase();
  }
}
