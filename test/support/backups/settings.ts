/** A party takes new shares only if it has a recovery key of its own, or has declined backups. */
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PartyName } from '#src/core/errors.js';

/** The settings of a party that wants no backup. Releases before 0.8.0 refuse them. */
export const NO_BACKUP = { backup: { to: null } } as const;

/** Writes a settings file that only declines backups. */
export function declineBackups(file: string): void {
  writeFileSync(file, JSON.stringify(NO_BACKUP), { mode: 0o600 });
}

/** Writes `SELF.key.pem` and `SELF.pub.pem` into `folder`, and returns the path of the public key. */
export function writeRecoveryKey(folder: string, self: PartyName): string {
  const { privateKey, publicKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
  const path = join(folder, `${self}.pub.pem`);
  writeFileSync(join(folder, `${self}.key.pem`), privateKey, { mode: 0o600 });
  writeFileSync(path, publicKey, { mode: 0o644 });
  return path;
}
