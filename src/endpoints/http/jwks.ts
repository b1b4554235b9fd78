/**
 * Implements `GET /v1/keys/NAME/jwks`, which returns a public key as a JSON Web Key Set (RFC 7517 §5) for
 * applications that verify JWTs.
 */
import { type Jwk, jwkOf } from '../../content/jwk.js';
import { fromHex } from '../../core/bytes.js';
import type { CurveName } from '../../crypto/curve/curve.js';
import { inForce, isPending } from '../../party/sharings.js';
import { COMMANDS } from '../../service/schemas.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';

export interface Jwks {
  readonly keys: readonly Jwk[];
}

/** Converts the result of the `public-key` command to a key set. */
export function jwksOf(answer: object): Jwks {
  const { curve, publicKey } = COMMANDS['public-key'].result.parse(answer);
  return { keys: [jwkOf(curve as CurveName, fromHex(publicKey)!)] };
}

/**
 * Returns the key set of the key `name`, for a caller that is not authenticated. `published` is the setting
 * `api.publicJwks`, which names the keys that anybody may fetch. Returns undefined in these cases:
 *
 * - `name` is not in `published`.
 * - No key has this name.
 * - Not all holders have confirmed their shares of the key yet.
 */
export function publishedJwks(
  store: PublicStore,
  published: readonly string[],
  name: string,
): Jwks | undefined {
  const listed =
    published.includes(name) && store.find(name).find(({ terms: attributes }) => attributes.name === name);
  const used = listed ? inForce(store.key(listed.keyId)!) : undefined;
  if (used === undefined || isPending(used)) return undefined;
  return { keys: [jwkOf(used.sharing.curve.name, used.sharing.publicKey.toUncompressed())] };
}
