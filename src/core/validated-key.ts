/** Validates keys that come from untrusted sources. */
import type { KeyObject } from 'node:crypto';

/**
 * Returns `key`, or throws if OpenSSL cannot export it again. Node.js accepts some invalid keys when it
 * parses them: the point at infinity, and a private scalar that is too long for its curve. Reading the
 * details or the JWK of such a key would crash the process.
 */
export function validatedKey(key: KeyObject): KeyObject {
  key.export({ type: key.type === 'private' ? 'pkcs8' : 'spki', format: 'der' }).fill(0);
  return key;
}
