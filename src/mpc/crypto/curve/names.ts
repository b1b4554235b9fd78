/**
 * The names of the curves, and the signature scheme of each. The help texts and schemas import these names,
 * and so need not load a curve.
 */

export type SchemeName = 'ecdsa' | 'schnorr';

/**
 * The name of its curve fixes the scheme of a key for life: no proof is known for two schemes with one key.
 */
const SCHEMES = {
  'P-256': 'ecdsa',
  secp256k1: 'ecdsa',
  Ed25519: 'schnorr',
  'BIP-340': 'schnorr',
} as const satisfies Record<string, SchemeName>;

export type CurveName = keyof typeof SCHEMES;

export type CurveOf<S extends SchemeName> = {
  [N in CurveName]: (typeof SCHEMES)[N] extends S ? N : never;
}[CurveName];

export const CURVE_NAMES = Object.keys(SCHEMES) as [CurveName, ...CurveName[]];

export const schemeOf = (curve: CurveName): SchemeName => SCHEMES[curve];

export const isEcdsa = (curve: string): curve is CurveOf<'ecdsa'> => SCHEMES[curve as CurveName] === 'ecdsa';

export const ECDSA_CURVES: readonly CurveOf<'ecdsa'>[] = CURVE_NAMES.filter(isEcdsa);
