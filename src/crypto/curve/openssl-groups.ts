/** The groups of the arithmetic `openssl`. Only Node.js loads this file, as `#openssl-groups`. */
import { createECDH } from 'node:crypto';
import { bigintToBytes } from '../../core/bytes.js';
import { affineOf } from './decoder.js';
import { ed25519Group } from './ed25519.js';
import { isInSubgroup, publicMultiple } from './ed25519-ladder.js';
import type { Group } from './group.js';
import type { CurveName } from './names.js';
import { P256 } from './p256.js';
import type { CurveParameters, NoblePoint } from './parameters.js';
import { sec1Group } from './sec1.js';
import { SECP256K1 } from './secp256k1.js';

function multiplyBaseInOpenSsl({ group, openSslName }: CurveParameters, k: bigint): NoblePoint {
  const scalar = bigintToBytes(k, 32);
  // Create a new object each time, because the object keeps the scalar.
  const ecdh = createECDH(openSslName);
  try {
    ecdh.setPrivateKey(scalar);
    return group.fromAffine(affineOf(ecdh.getPublicKey()));
  } finally {
    scalar.fill(0);
  }
}

/** On both Weierstrass curves, OpenSSL multiplies G by long-lived secrets. */
const groupOf = (parameters: CurveParameters): Group => ({
  ...sec1Group(parameters),
  multiplyBase: (k) => multiplyBaseInOpenSsl(parameters, k),
});

export const GROUPS: Readonly<Record<CurveName, Group>> = {
  'P-256': groupOf(P256),
  secp256k1: groupOf(SECP256K1),
  Ed25519: ed25519Group(isInSubgroup, publicMultiple),
  'BIP-340': groupOf({ ...SECP256K1, name: 'BIP-340' }),
};
