/**
 * A party's partial signature, in either scheme, and the form in which it is stored
 * (docs/security/protocol.md §8, Stored partial signatures).
 */
import { z } from 'zod';
import { bytesToBigint } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { type Curve, POINT_BYTES, type Point, SCALAR_BYTES } from '../crypto/curve/curve.js';
import type { EcdsaPartial } from './sign.js';
import type { SchnorrPartial } from './sign-schnorr.js';

export type PartialSignature = EcdsaPartial | SchnorrPartial;

const point = bytesField(POINT_BYTES);
const scalar = bytesField(SCALAR_BYTES);

const ecdsaPartial = z.strictObject({ R: point, w: scalar, u: scalar });
const schnorrPartial = z.strictObject({
  R: point,
  z: scalar,
  peers: z.array(
    z.strictObject({ party: z.string(), D: point, E: point, X: point, rho: scalar, weight: scalar }),
  ),
});
type StoredPartial = z.output<typeof ecdsaPartial | typeof schnorrPartial>;

export const storedPartialField = <Fields extends z.ZodRawShape>(fields: Fields) =>
  z.union([ecdsaPartial.extend(fields), schnorrPartial.extend(fields)]);

export function toStoredPartial(partial: PartialSignature): StoredPartial {
  const { curve } = partial.R;
  const R = partial.R.toBytes();
  if ('w' in partial) return { R, w: curve.scalarBytes(partial.w), u: curve.scalarBytes(partial.u) };
  const peers = Array.from(partial.peers, ([party, { D, E, X, rho, weight }]) => ({
    party,
    D: D.toBytes(),
    E: E.toBytes(),
    X: X.toBytes(),
    rho: curve.scalarBytes(rho),
    weight: curve.scalarBytes(weight),
  }));
  return { R, z: curve.scalarBytes(partial.z), peers };
}

/**
 * Decodes a stored partial signature. This party has sealed `stored` itself, so its points are known to be
 * valid.
 */
export function fromStoredPartial(curve: Curve, stored: StoredPartial): PartialSignature {
  const pointOf = (bytes: Uint8Array): Point => curve.point(bytes)!;
  const R = pointOf(stored.R);
  if ('w' in stored) return { R, w: bytesToBigint(stored.w), u: bytesToBigint(stored.u) };
  const peers = stored.peers.map(({ party, D, E, X, rho, weight }) => {
    const factors = { rho: bytesToBigint(rho), weight: bytesToBigint(weight) };
    return [party, { D: pointOf(D), E: pointOf(E), X: pointOf(X), ...factors }] as const;
  });
  return { R, z: bytesToBigint(stored.z), peers: new Map(peers) };
}
