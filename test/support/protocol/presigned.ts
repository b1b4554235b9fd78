import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { Curve, Point } from '#src/mpc/crypto/curve/curve.js';
import { Presignature } from '#src/mpc/protocol/presign.js';

/** A key and each party's part of one presignature, computed directly instead of by presigning. */
export function presigned(
  curve: Curve,
  quorum: PartyName[],
): { publicKey: Point; presignatures: Presignature[] } {
  const scalar = (): bigint => curve.randomScalar(randomBytes);
  const [x, r, phi] = [scalar(), scalar(), scalar()];
  const binding = { keyId: randomBytes(16), shid: randomBytes(32), quorum, sid: randomBytes(32) };
  const [phi_a, u_a, v_a] = [scalar(), scalar(), scalar()];
  const values = [
    { phi: phi_a, u: u_a, v: v_a },
    { phi: curve.mod(phi - phi_a), u: curve.mod(r * phi - u_a), v: curve.mod(x * phi - v_a) },
  ];
  const R = curve.multiplyBase(r);
  return {
    publicKey: curve.multiplyBase(x),
    presignatures: values.map((parts) => new Presignature(curve, binding, R, parts)),
  };
}
