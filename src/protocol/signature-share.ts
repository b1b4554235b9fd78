/** A party's share of one signature, in either scheme, and the form in which it is stored (docs/security/protocol.md §8, Stored shares). */
import { z } from 'zod';
import { bytesToBigint } from '../core/bytes.js';
import { bytesField } from '../core/codec.js';
import { type Curve, POINT_BYTES, type Point, SCALAR_BYTES } from '../crypto/curve/curve.js';
import type { EcdsaShare } from './sign.js';
import type { SchnorrShare } from './sign-schnorr.js';

export type SignatureShare = EcdsaShare | SchnorrShare;

const point = bytesField(POINT_BYTES);
const scalar = bytesField(SCALAR_BYTES);

const ecdsaShare = z.strictObject({ R: point, w: scalar, u: scalar });
const schnorrShare = z.strictObject({
  R: point,
  z: scalar,
  peers: z.array(
    z.strictObject({ party: z.string(), D: point, E: point, X: point, rho: scalar, weight: scalar }),
  ),
});
type StoredShare = z.output<typeof ecdsaShare | typeof schnorrShare>;

/** The schema of a stored share with further `fields`. */
export const storedShareField = <Fields extends z.ZodRawShape>(fields: Fields) =>
  z.union([ecdsaShare.extend(fields), schnorrShare.extend(fields)]);

export function toStoredShare(share: SignatureShare): StoredShare {
  const { curve } = share.R;
  const R = share.R.toBytes();
  if ('w' in share) return { R, w: curve.scalarBytes(share.w), u: curve.scalarBytes(share.u) };
  const peers = Array.from(share.peers, ([party, { D, E, X, rho, weight }]) => ({
    party,
    D: D.toBytes(),
    E: E.toBytes(),
    X: X.toBytes(),
    rho: curve.scalarBytes(rho),
    weight: curve.scalarBytes(weight),
  }));
  return { R, z: curve.scalarBytes(share.z), peers };
}

/** This party has sealed `stored` itself, so its points decode. */
export function fromStoredShare(curve: Curve, stored: StoredShare): SignatureShare {
  const pointOf = (bytes: Uint8Array): Point => curve.point(bytes)!;
  const R = pointOf(stored.R);
  if ('w' in stored) return { R, w: bytesToBigint(stored.w), u: bytesToBigint(stored.u) };
  const peers = stored.peers.map(({ party, D, E, X, rho, weight }) => {
    const factors = { rho: bytesToBigint(rho), weight: bytesToBigint(weight) };
    return [party, { D: pointOf(D), E: pointOf(E), X: pointOf(X), ...factors }] as const;
  });
  return { R, z: bytesToBigint(stored.z), peers: new Map(peers) };
}
