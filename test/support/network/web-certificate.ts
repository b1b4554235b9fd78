/** Certificates for consoles, which the browser of the tests trusts. */
import { execFileSync } from 'node:child_process';
import { createHash, generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

/** The browser resolves all names under this domain to loopback. */
export const WEB_DOMAIN = 'mpc.example.test';
export const WEB_KEY_HASH = createHash('sha256')
  .update(publicKey.export({ type: 'spki', format: 'der' }))
  .digest('base64');

/** Writes web.pem and web.key. */
export function writeWebCertificate(cwd: string, host: string): void {
  writeFileSync(join(cwd, 'web.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  const args = `req -x509 -key web.key -out web.pem -days 90 -subj /CN=console -addext subjectAltName=DNS:${host}`;
  execFileSync('openssl', args.split(' '), { cwd });
}
