/** The signature schemes. */
import type { Curve } from '../../crypto/curve/curve.js';
import { type SchemeName, schemeOf } from '../../crypto/curve/names.js';
import { ecdsa } from './ecdsa.js';
import type { SignatureScheme } from './scheme.js';
import { schnorr } from './schnorr.js';

const SCHEMES: Readonly<Record<SchemeName, SignatureScheme>> = { ecdsa, schnorr };

export const schemeFor = ({ name }: Curve): SignatureScheme => SCHEMES[schemeOf(name)];
