/**
 * A key pair and a Web Crypto for `@peculiar/x509`, which makes certificates, requests and revocation lists. Approvers read
 * each of them whole.
 */
import { createPublicKey, webcrypto } from 'node:crypto';
import { type Subject, subjectOf } from '../content/x509/forms.js';
import { MpcError } from '../core/errors.js';
import { checkArgument } from './arguments.js';
import type { Key } from './connect.js';

export interface CertificateKeys {
  /** For the field `keys`, or as `signingKey` (`privateKey`). Only `crypto` can use the private one. */
  readonly keys: webcrypto.CryptoKeyPair;
  /** The last argument of the generators: signs with `key`, and does all else as Node.js does. Its type is also that of the DOM. */
  readonly crypto: webcrypto.Crypto & typeof globalThis.crypto;
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256' } as const;

/** The keys of daemons, by the objects that stand for their private keys. */
const signers = new WeakMap<object, Key>();

/** Throws `USAGE` for a key that is not on P-256. */
export async function certificateKeysOf(key: Key): Promise<CertificateKeys> {
  checkArgument(key.curve === 'P-256', `this adapter takes no key on ${key.curve}`, 'use a key on P-256');
  const { subtle } = webcrypto;
  const spki = createPublicKey(key.publicKey).export({ type: 'spki', format: 'der' });
  const publicKey = await subtle.importKey('spki', spki, ALGORITHM, true, ['verify']);
  const privateKey = { type: 'private', extractable: false, algorithm: ALGORITHM, usages: ['sign'] } as const;
  signers.set(privateKey, key);
  return {
    keys: { publicKey, privateKey: privateKey as unknown as webcrypto.CryptoKey },
    crypto: delegate(webcrypto, { subtle: delegate(subtle, { sign }) }),
  };
}

const sign: webcrypto.SubtleCrypto['sign'] = async (algorithm, signingKey, data) => {
  const key = signers.get(signingKey);
  if (key === undefined) return await webcrypto.subtle.sign(algorithm, signingKey, data);
  // A request does not name its hash in the signed part, so no reader would notice another one.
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
} as const satisfies Record<Subject, string>;

function kindOf(der: Uint8Array): string {
  const subject = subjectOf(der);
  if (subject !== undefined) return KINDS[subject];
  throw new MpcError('CONTENT', 'the message is not a certificate, CSR, revocation list or OCSP response', {
    hint: 'sign other messages with key.sign, and specify their message type',
  });
}

/** `target` with some of its members replaced. */
const delegate = <T extends object>(target: T, replaced: Partial<T>): T =>
  new Proxy(target, {
    get: (_, name) => {
      if (name in replaced) return replaced[name as keyof T];
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
