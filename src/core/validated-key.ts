/** Validates keys that come from untrusted sources. */
import type { KeyObject } from 'node:crypto';

/**
 * Returns `key`, or throws if it is invalid. The test is whether OpenSSL can export the key.
 *
 * Node.js parses some invalid keys without an error: a public key that is the point at infinity, and a
 * private key that is too long for its curve. Reading `asymmetricKeyDetails` of such a key, or exporting it
 * as JWK, would crash the process.
 */
export function validatedKey(key: KeyObject): KeyObject {
  key.export({ type: key.type === 'private' ? 'pkcs8' : 'spki', format: 'der' }).fill(0);
  return key;
}
