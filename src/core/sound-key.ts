/** The check for keys that others have written. */
import type { KeyObject } from 'node:crypto';

/**
 * Returns `key`, or throws if OpenSSL cannot write it again. Node.js reads the point at infinity, and a private number that is too
 * long for its curve. Asked for the details or the JWK of such a key, it ends the process.
 */
export function soundKey(key: KeyObject): KeyObject {
  key.export({ type: key.type === 'private' ? 'pkcs8' : 'spki', format: 'der' }).fill(0);
  return key;
}
