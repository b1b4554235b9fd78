/** Private keys as ssh-keygen writes them (OpenSSH's PROTOCOL.key), with or without a passphrase. */
import { createDecipheriv, createECDH, type DecipherGCM } from 'node:crypto';
import { equalBytes, Secret, viewOf } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';
import { savedBase64 } from '../core/saved-text.js';
import { printable } from '../core/untrusted.js';
import { bcryptPbkdf } from './bcrypt-pbkdf.js';

const MAGIC = 'openssh-key-v1\0';
const TYPE = 'ecdsa-sha2-nistp256';
/** ssh-keygen takes 16 or 24. A hundred take about a second. */
const MAX_ROUNDS = 2000;

const OTHER_TYPES: Readonly<Record<string, string>> = {
  'ssh-ed25519': 'for Ed25519, not for ECDSA',
  'ssh-rsa': 'for RSA, not for ECDSA',
  'ssh-dss': 'for DSA, not for ECDSA',
  'ecdsa-sha2-nistp384': 'on P-384',
  'ecdsa-sha2-nistp521': 'on P-521',
};

const damaged = (): MpcError =>
  new MpcError('FILE', 'the OpenSSH key is damaged or not whole', {
    hint: 'copy the whole file, from its line BEGIN to its line END',
  });

/** Reads the fields of RFC 4251 §5. Returns parts of its bytes, not copies. */
class Fields {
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
    return new TextDecoder().decode(this.string());
  }
}

/** Calls `attempt` with passphrases until it returns a key. */
export type Unlock = (attempt: (passphrase: Secret) => Secret | undefined) => Promise<Secret>;

/** The 32 bytes of the P-256 key in `pem`, which the caller disposes. Throws `FILE` for any other key. */
export async function opensshKey(pem: string, unlock: Unlock): Promise<Secret> {
  const bytes = savedBase64(/-----BEGIN OPENSSH PRIVATE KEY-----([^-]*)-----END/.exec(pem)?.[1] ?? '');
  if (bytes === undefined) throw damaged();
  using file = Secret.own(bytes);
  const fields = new Fields(file.bytes);
  if (new TextDecoder().decode(fields.bytes(MAGIC.length)) !== MAGIC) throw damaged();
  const [cipher, kdf, options, count] = [fields.text(), fields.text(), fields.string(), fields.number()];
  if (count !== 1) throw damaged();
  const point = pointOf(fields.string());
  const sealed = fields.string();
  if (cipher !== 'none') {
    const decrypt = decryptorOf(cipher, kdf, new Fields(options), sealed, fields);
    return await unlock((passphrase) => {
      using plain = decrypt(passphrase);
      return plain && keyIn(plain.bytes, point);
    });
  }
  const key = keyIn(sealed, point);
  if (key === undefined) throw damaged();
  return key;
}

/** The point of a public key. The file shows it without a passphrase, so nobody is asked for one in vain. */
function pointOf(publicKey: Uint8Array): Uint8Array {
  const fields = new Fields(publicKey);
  const type = fields.text();
  if (type !== TYPE) {
    const what = Object.hasOwn(OTHER_TYPES, type) ? OTHER_TYPES[type] : `of the type ${printable(type, 40)}`;
    throw new MpcError('FILE', `the file holds an OpenSSH key ${what}`, {
      hint: `of OpenSSH's keys only ${TYPE} can be imported; make a new key with \`ecdsa-mpc keygen --curve P-256\``,
    });
  }
  fields.string();
  return fields.string();
}

/** Decrypts `sealed`, or finds that the passphrase is wrong. In `after` follows the tag of GCM. */
function decryptorOf(
  cipher: string,
  kdf: string,
  options: Fields,
  sealed: Uint8Array,
  after: Fields,
): (passphrase: Secret) => Secret | undefined {
  const [, bits, mode] = /^aes(128|192|256)-(ctr|cbc|gcm)(?:@openssh\.com)?$/.exec(cipher) ?? [];
  const hint = 'encrypt a copy of the file anew: ssh-keygen -p -Z aes256-ctr -a 24 -f COPY';
  if (mode === undefined || kdf !== 'bcrypt')
    throw new MpcError('FILE', `the OpenSSH key is encrypted with ${printable(cipher, 40)}, not with AES`, {
      hint,
    });
  const [salt, rounds] = [options.string(), options.number()];
  if (rounds > MAX_ROUNDS)
    throw new MpcError('FILE', `the OpenSSH key needs ${rounds} rounds, more than ${MAX_ROUNDS}`, { hint });
  const keyBytes = Number(bits) / 8;
  const tag = mode === 'gcm' ? after.bytes(16) : undefined;
  return (passphrase) => {
    using derived = bcryptPbkdf(passphrase, salt, rounds, keyBytes + (tag ? 12 : 16));
    const [key, iv] = [derived.bytes.subarray(0, keyBytes), derived.bytes.subarray(keyBytes)];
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

/** The private key of `point` in the private part of a file. `undefined` when that part is anything else. */
function keyIn(plain: Uint8Array, point: Uint8Array): Secret | undefined {
  const key = Secret.own(new Uint8Array(32));
  try {
    const fields = new Fields(plain);
    // Two numbers that show a wrong passphrase; then type, curve and point. The comparison below finds more.
    fields.bytes(8);
    for (let skipped = 0; skipped < 3; skipped += 1) fields.string();
    const scalar = fields.string().subarray(-32);
    key.bytes.set(scalar, 32 - scalar.length);
    const pair = createECDH('prime256v1');
    pair.setPrivateKey(key.bytes);
    if (equalBytes(pair.getPublicKey(), point)) return key;
  } catch {
    // The fields are none, or the number is no private key.
  }
  key.dispose();
  return undefined;
}
