/** An OIDC issuer on loopback, which signs tokens like those of GitHub Actions. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { type CryptoKey, exportJWK, generateKeyPair, type JWK, type JWTPayload, SignJWT } from 'jose';
import { TestAuthority } from './certs.js';

export const AUDIENCE = 'ecdsa-mpc';
export const CLAIMS = ['repository_id=123', 'ref=refs/tags/*'];

export class MockIssuer implements Disposable {
  /** The paths of the requests so far. */
  readonly requests: string[] = [];
  /** The status of all answers. */
  status: number | 'silent' = 200;
  /** Replaces fields of the discovery document. */
  discovery: object = {};
  keys: JWK[] = [];
  readonly ca: string;
  readonly #server: Server;
  #signer!: { readonly alg: string; readonly kid: string; readonly key: CryptoKey };

  private constructor(ca: string, server: Server) {
    this.ca = ca;
    this.#server = server.on('request', ({ url: path = '' }, response) => {
      this.requests.push(path);
      if (this.status === 'silent') return;
      const discovery = { issuer: this.url, jwks_uri: `${this.url}/keys`, ...this.discovery };
      response.writeHead(this.status, { location: `${this.url}/moved` });
      response.end(path === '/keys' ? this.jwks : JSON.stringify(discovery));
    });
  }

  static async start(alg = 'ES256'): Promise<MockIssuer> {
    const authority = await TestAuthority.create();
    const issuer = new MockIssuer(authority.cert, createServer(await authority.issue(['localhost'])));
    await issuer.addKey(alg);
    await once(issuer.#server.listen(0, '127.0.0.1'), 'listening');
    return issuer;
  }

  get url(): string {
    return `https://localhost:${(this.#server.address() as AddressInfo).port}`;
  }

  get jwks(): string {
    return JSON.stringify({ keys: this.keys });
  }

  /** Later tokens are signed with the new key. */
  async addKey(alg = 'ES256'): Promise<void> {
    const { privateKey, publicKey } = await generateKeyPair(alg);
    const kid = crypto.randomUUID();
    this.keys.push({ ...(await exportJWK(publicKey)), kid });
    this.#signer = { alg, kid, key: privateKey };
  }

  /** A claim that is `undefined` in `changes` is left out. */
  token(changes: Readonly<Record<string, unknown>> = {}, now = new Date()): Promise<string> {
    const { key, ...header } = this.#signer;
    const iat = Math.floor(now.getTime() / 1000);
    const payload: JWTPayload = {
      iss: this.url,
      aud: AUDIENCE,
      sub: 'repo:acme/shop:ref:refs/tags/v1.4',
      repository_id: '123',
      ref: 'refs/tags/v1.4',
      iat,
      exp: iat + 3_000,
      ...changes,
    };
    return new SignJWT(payload).setProtectedHeader(header).sign(key);
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
