/** A test CA that issues certificates with any names, validity dates and key usages. */
import 'reflect-metadata';
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type JsonGeneralNames,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const DAY = 24 * 60 * 60 * 1000;

/** A certificate and its key, PEM. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
}

export interface LeafOptions {
  /** The common name. The default is the first DNS name. */
  readonly commonName?: string;
  readonly ips?: readonly string[];
  readonly notBefore?: Date;
  readonly notAfter?: Date;
  readonly usages?: readonly ('client' | 'server')[];
  /** If set, the key is an RSA key of this size instead of a P-256 key. */
  readonly rsaBits?: number;
  /** An existing public key to certify. The caller has its private key. */
  readonly publicKey?: KeyObject;
}

export const daysFromNow = (days: number): Date => new Date(Date.now() + days * DAY);

const newKeys = (rsaBits?: number) =>
  webcrypto.subtle.generateKey(
    rsaBits === undefined
      ? ALGORITHM
      : {
          name: 'RSASSA-PKCS1-v1_5',
          hash: 'SHA-256',
          modulusLength: rsaBits,
          publicExponent: Uint8Array.of(1, 0, 1),
        },
    true,
    ['sign', 'verify'],
  );

const keyPem = (keys: webcrypto.CryptoKeyPair): string =>
  KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }) as string;

/** A certificate authority that signs whatever it is asked to. */
export class TestAuthority {
  readonly #privateKey: webcrypto.CryptoKey;
  readonly #certificate: X509Certificate;

  private constructor(privateKey: webcrypto.CryptoKey, certificate: X509Certificate) {
    this.#privateKey = privateKey;
    this.#certificate = certificate;
  }

  /**
   * Creates a root CA. `pathLength` is the maximum number of intermediate CAs between it and a leaf
   * certificate.
   */
  static async create(
    name = 'test authority',
    pathLength = 0,
    validity = { notBefore: daysFromNow(-30), notAfter: daysFromNow(30) },
  ): Promise<TestAuthority> {
    const keys = await newKeys();
    const certificate = await X509CertificateGenerator.createSelfSigned({
      name: `CN=${name}`,
      keys,
      signingAlgorithm: ALGORITHM,
      ...validity,
      extensions: [
        new BasicConstraintsExtension(true, pathLength, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      ],
    });
    return new TestAuthority(keys.privateKey, certificate);
  }

  /** Creates an intermediate CA under this one, as a company would for a department. */
  async subAuthority(name: string): Promise<TestAuthority> {
    const keys = await newKeys();
    const certificate = await X509CertificateGenerator.create({
      subject: `CN=${name}`,
      issuer: this.#certificate.subject,
      publicKey: keys.publicKey,
      signingKey: this.#privateKey,
      signingAlgorithm: ALGORITHM,
      notBefore: daysFromNow(-30),
      notAfter: daysFromNow(30),
      extensions: [
        new BasicConstraintsExtension(true, 0, true),
        new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
      ],
    });
    return new TestAuthority(keys.privateKey, certificate);
  }

  /**
   * Loads a CA from its certificate and key in PEM. Use it for a cluster whose certificates ecdsa-mpc has
   * created.
   */
  static async load({ cert, key }: Credentials): Promise<TestAuthority> {
    const certificate = new X509Certificate(cert);
    const pkcs8 = createPrivateKey(key).export({ type: 'pkcs8', format: 'der' });
    const privateKey = await webcrypto.subtle.importKey('pkcs8', pkcs8, ALGORITHM, false, ['sign']);
    return new TestAuthority(privateKey, certificate);
  }

  /** The CA's own certificate, in PEM. */
  get cert(): string {
    return this.#certificate.toString('pem');
  }

  /** Issues a certificate for the given DNS names. */
  async issue(names: readonly string[], options: LeafOptions = {}): Promise<Credentials> {
    const keys = await newKeys(options.rsaBits);
    const alternatives: JsonGeneralNames = [
      ...names.map((value) => ({ type: 'dns' as const, value })),
      ...(options.ips ?? []).map((value) => ({ type: 'ip' as const, value })),
    ];
    const usages = (options.usages ?? ['client', 'server']).map((usage) =>
      usage === 'client' ? ExtendedKeyUsage.clientAuth : ExtendedKeyUsage.serverAuth,
    );
    const certificate = await X509CertificateGenerator.create({
      subject: [{ CN: [options.commonName ?? names[0] ?? 'nobody'] }],
      issuer: this.#certificate.subject,
      publicKey: options.publicKey?.export({ type: 'spki', format: 'der' }) ?? keys.publicKey,
      signingKey: this.#privateKey,
      signingAlgorithm: ALGORITHM,
      notBefore: options.notBefore ?? daysFromNow(-1),
      notAfter: options.notAfter ?? daysFromNow(7),
      extensions: [
        new BasicConstraintsExtension(false),
        new ExtendedKeyUsageExtension(usages),
        ...(alternatives.length === 0 ? [] : [new SubjectAlternativeNameExtension(alternatives)]),
      ],
    });
    return { cert: certificate.toString('pem'), key: keyPem(keys) };
  }
}
