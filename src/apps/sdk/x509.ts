/**
 * A key pair and a Web Crypto provider for `@peculiar/x509`, which creates certificates, CSRs and revocation
 * lists. The whole object to sign is sent to the daemon, so approvers can review it.
 */
import { createPublicKey, webcrypto } from 'node:crypto';
import { checkArgument } from '../../core/arguments.js';
import { MpcError } from '../../core/errors.js';
import { contentTypeOf, type X509ContentType } from '../../policy/content/x509/forms.js';
import type { Key } from './connect.js';

/** Node.js knows usages that the DOM does not. With only these two, a key has the type of either. */
type SignatureKey = Omit<webcrypto.CryptoKey, 'usages'> & { readonly usages: ('sign' | 'verify')[] };

export interface CertificateKeys {
  /**
   * The key pair. Pass it to a generator of `@peculiar/x509` as the option `keys`, or pass its `privateKey`
   * as the option `signingKey`. The private key is only a placeholder. It works only together with the
   * provider {@link CertificateKeys.crypto}.
   */
  readonly keys: { readonly publicKey: SignatureKey; readonly privateKey: SignatureKey };
  /**
   * The Web Crypto provider. Pass it as the last argument to the generators of `@peculiar/x509`, such as
   * `X509CertificateGenerator.create`. It signs through the daemon, and leaves all other operations to
   * Node.js. Its type is also compatible with the DOM's `Crypto`.
   */
  readonly crypto: webcrypto.Crypto & typeof globalThis.crypto;
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256' } as const;

/** Maps each placeholder private key object to the daemon's key that it represents. */
const signers = new WeakMap<object, Key>();

/**
 * Returns a key pair and a Web Crypto provider, which let `@peculiar/x509` sign with `key`. Throws `USAGE` if
 * the key is not on P-256.
 */
export async function certificateKeysOf(key: Key): Promise<CertificateKeys> {
  checkArgument(key.curve === 'P-256', `this adapter takes no key on ${key.curve}`, 'use a key on P-256');
  const { subtle } = webcrypto;
  const spki = createPublicKey(key.publicKey).export({ type: 'spki', format: 'der' });
  const publicKey = await subtle.importKey('spki', spki, ALGORITHM, true, ['verify']);
  const privateKey = { type: 'private', extractable: false, algorithm: ALGORITHM, usages: ['sign'] } as const;
  signers.set(privateKey, key);
  return {
    keys: { publicKey: publicKey as SignatureKey, privateKey: privateKey as unknown as SignatureKey },
    crypto: delegate(webcrypto, { subtle: delegate(subtle, { sign }) }),
  };
}

const sign: webcrypto.SubtleCrypto['sign'] = async (algorithm, signingKey, data) => {
  const key = signers.get(signingKey);
  if (key === undefined) return await webcrypto.subtle.sign(algorithm, signingKey, data);
  // The daemon signs these objects with SHA-256, so refuse any other hash algorithm. This check must be here:
  // the signed part of a CSR does not name the algorithm, so the daemon could not detect a mismatch.
  const { hash = 'SHA-256' } = algorithm as Partial<webcrypto.EcdsaParams>;
  const name = typeof hash === 'string' ? hash : hash.name;
  if (name.toUpperCase() !== 'SHA-256')
    throw new MpcError('CONTENT', `the key signs with SHA-256, not with ${name}`, {
      hint: "set signingAlgorithm to { name: 'ECDSA', hash: 'SHA-256' }",
    });
  const message = new Uint8Array(
    ArrayBuffer.isView(data) ? data.buffer.slice(data.byteOffset, data.byteOffset + data.byteLength) : data,
  );
  return Uint8Array.from((await key.sign({ kind: kindOf(message), message })).compact).buffer;
};

const KINDS = {
  certificate: 'certificate',
  request: 'certificate-request',
  'revocation list': 'crl',
  'OCSP response': 'ocsp',
} as const satisfies Record<X509ContentType, string>;

function kindOf(der: Uint8Array): string {
  const contentType = contentTypeOf(der);
  if (contentType !== undefined) return KINDS[contentType];
  throw new MpcError('CONTENT', 'the message is not a certificate, CSR, revocation list or OCSP response', {
    hint: 'sign other messages with key.sign, and specify their message type',
  });
}

/** Returns a proxy of `target` in which the members of `replaced` take precedence. */
const delegate = <T extends object>(target: T, replaced: Partial<T>): T =>
  new Proxy(target, {
    get: (_, name) => {
      if (name in replaced) return replaced[name as keyof T];
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
