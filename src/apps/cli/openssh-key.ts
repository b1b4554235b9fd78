/** Reads private keys in the format of ssh-keygen (OpenSSH's PROTOCOL.key), with or without a passphrase. */

import { createDecipheriv, type DecipherGCM } from 'node:crypto';
import { equalBytes, exactText, Secret, viewOf } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { savedBase64 } from '../../core/saved-text.js';
import { printable } from '../../core/untrusted.js';
import { type CurveName, curveByName } from '../../mpc/crypto/curve/curve.js';
import { scalarOfSeed } from '../../mpc/crypto/schnorr/seed.js';

const MAGIC = 'openssh-key-v1\0';
const CURVES: ReadonlyMap<string, CurveName> = new Map([
  ['ecdsa-sha2-nistp256', 'P-256'],
  ['ssh-ed25519', 'Ed25519'],
]);
/**
 * The maximum number of bcrypt rounds that an encrypted key file may ask for. ssh-keygen uses 16 or 24 by
 * default, and 100 rounds take about a second.
 */
const MAX_ROUNDS = 2000;

const OTHER_TYPES: Readonly<Record<string, string>> = {
  'ssh-rsa': 'for RSA, not for ECDSA or Ed25519',
  'ssh-dss': 'for DSA, not for ECDSA or Ed25519',
  'ecdsa-sha2-nistp384': 'on P-384',
  'ecdsa-sha2-nistp521': 'on P-521',
};

const damaged = (): MpcError =>
  new MpcError('FILE', 'the OpenSSH key is damaged or not whole', {
    hint: 'copy the whole file, from its line BEGIN to its line END',
  });

/** Reads the data types of RFC 4251 §5 from a buffer. Byte fields are views into the buffer, not copies. */
class SshFieldReader {
  constructor(private rest: Uint8Array) {}

  bytes(length: number): Uint8Array {
    if (length > this.rest.length) throw damaged();
    const taken = this.rest.subarray(0, length);
    this.rest = this.rest.subarray(length);
    return taken;
  }

  number(): number {
    return viewOf(this.bytes(4)).getUint32(0);
  }

  string(): Uint8Array {
    return this.bytes(this.number());
  }

  text(): string {
    return exactText(this.string());
  }
}

/**
 * Gets the passphrase from the user, calls `attempt` with it, and returns the resulting key. `attempt`
 * returns undefined for a wrong passphrase. It may then be called again with a variant of the passphrase, for
 * example without surrounding spaces.
 */
export type Unlock = (attempt: (passphrase: Secret) => Secret | undefined) => Promise<Secret>;

interface SshPublicKey {
  readonly curve: CurveName;
  readonly point: Uint8Array;
}

/**
 * Returns the curve and the 32-byte scalar of the key in `pem`. The caller must dispose the scalar. Throws
 * `FILE` unless the key is on P-256 or Ed25519.
 */
export async function opensshKey(pem: string, unlock: Unlock): Promise<{ key: Secret; curve: CurveName }> {
  const bytes = savedBase64(/-----BEGIN OPENSSH PRIVATE KEY-----([^-]*)-----END/.exec(pem)?.[1] ?? '');
  if (bytes === undefined) throw damaged();
  using file = Secret.own(bytes);
  const fields = new SshFieldReader(file.bytes);
  if (exactText(fields.bytes(MAGIC.length)) !== MAGIC) throw damaged();
  const cipher = fields.text();
  const kdf = fields.text();
  const options = fields.string();
  const count = fields.number();
  if (count !== 1) throw damaged();
  const publicKey = publicKeyOf(fields.string());
  const { curve } = publicKey;
  const sealed = fields.string();
  if (cipher !== 'none') {
    const decrypt = await decryptorOf(cipher, kdf, new SshFieldReader(options), sealed, fields);
    const key = await unlock((passphrase) => {
      using plain = decrypt(passphrase);
      return plain && extractPrivateKey(plain.bytes, publicKey);
    });
    return { key, curve };
  }
  const key = extractPrivateKey(sealed, publicKey);
  if (key === undefined) throw damaged();
  return { key, curve };
}

/**
 * Parses the public key, and throws `FILE` for an unsupported key type. The public key is not encrypted in
 * the file, so this check can run before the user is asked for a passphrase.
 */
function publicKeyOf(blob: Uint8Array): SshPublicKey {
  const fields = new SshFieldReader(blob);
  const type = fields.text();
  const curve = CURVES.get(type);
  if (curve === undefined) {
    const what = Object.hasOwn(OTHER_TYPES, type) ? OTHER_TYPES[type] : `of the type ${printable(type, 40)}`;
    throw new MpcError('FILE', `the file holds an OpenSSH key ${what}`, {
      hint: `of OpenSSH's keys only ${[...CURVES.keys()].join(' and ')} can be imported; create a new key with \`ecdsa-mpc keygen --curve P-256\``,
    });
  }
  if (curve === 'P-256') fields.string();
  return { curve, point: fields.string() };
}

/**
 * Returns a function that decrypts `sealed` with a passphrase. That function returns undefined if decryption
 * fails. `after` reads the bytes that follow `sealed` in the file. With GCM, those bytes are the
 * authentication tag.
 */
async function decryptorOf(
  cipher: string,
  kdf: string,
  options: SshFieldReader,
  sealed: Uint8Array,
  after: SshFieldReader,
): Promise<(passphrase: Secret) => Secret | undefined> {
  const [, bits, mode] = /^aes(128|192|256)-(ctr|cbc|gcm)(?:@openssh\.com)?$/.exec(cipher) ?? [];
  const hint = 're-encrypt a copy of the file: ssh-keygen -p -Z aes256-ctr -a 24 -f COPY';
  if (mode === undefined || kdf !== 'bcrypt')
    throw new MpcError('FILE', `the OpenSSH key is encrypted with ${printable(cipher, 40)}, not with AES`, {
      hint,
    });
  const salt = options.string();
  const rounds = options.number();
  if (rounds > MAX_ROUNDS)
    throw new MpcError('FILE', `the OpenSSH key needs ${rounds} rounds, more than ${MAX_ROUNDS}`, { hint });
  const keyBytes = Number(bits) / 8;
  const tag = mode === 'gcm' ? after.bytes(16) : undefined;
  const length = keyBytes + (tag ? 12 : 16);
  const { pbkdf } = await import('bcrypt-pbkdf');
  return ({ bytes: passphrase }) => {
    using derived = Secret.own(new Uint8Array(length));
    if (pbkdf(passphrase, passphrase.length, salt, salt.length, derived.bytes, length, rounds) !== 0)
      return undefined;
    const key = derived.bytes.subarray(0, keyBytes);
    const iv = derived.bytes.subarray(keyBytes);
    const decipher = createDecipheriv(`aes-${bits}-${mode}`, key, iv).setAutoPadding(false);
    if (tag) (decipher as DecipherGCM).setAuthTag(tag);
    const plain = Secret.own(decipher.update(sealed));
    try {
      decipher.final();
      return plain;
    } catch {
      plain.dispose();
      return undefined;
    }
  };
}

/**
 * Extracts the private key from the decrypted private section of the file. Returns undefined unless that key
 * matches the public key `point`.
 */
function extractPrivateKey(plain: Uint8Array, { curve, point }: SshPublicKey): Secret | undefined {
  let key: Secret | undefined;
  try {
    key = readScalar(new SshFieldReader(plain), curve);
    const group = curveByName(curve);
    const x = key.toBigint();
    if (x > 0n && x < group.q && equalBytes(group.multiplyBase(x).toUncompressed(), point)) return key;
  } catch {
    // The fields are malformed, for example because the passphrase was wrong.
  }
  key?.dispose();
  return undefined;
}

function readScalar(fields: SshFieldReader, curve: CurveName): Secret {
  // The private section begins with two check numbers, which are meant to reveal a wrong passphrase. Skip
  // them, because the caller makes a stronger check: it compares the private key with the public key. Then
  // skip the key type, the curve name (only for P-256) and the public key.
  fields.bytes(8);
  for (let left = curve === 'P-256' ? 3 : 2; left > 0; left -= 1) fields.string();
  const secret = fields.string();
  if (curve === 'Ed25519') return scalarOfSeed(secret.subarray(0, 32));
  const key = Secret.own(new Uint8Array(32));
  const scalar = secret.subarray(-32);
  key.bytes.set(scalar, 32 - scalar.length);
  return key;
}
