/** The groups of the arithmetic `typescript`. Outside Node.js they also stand in for those of `openssl`. */
import { ed25519Group } from './ed25519.js';
import type { Group } from './group.js';
import type { CurveName } from './names.js';
import { P256_IN_TYPESCRIPT } from './p256-typescript.js';
import { sec1Group } from './sec1.js';
import { SECP256K1 } from './secp256k1.js';

export const GROUPS: Readonly<Record<CurveName, Group>> = {
  'P-256': sec1Group(P256_IN_TYPESCRIPT),
  secp256k1: sec1Group(SECP256K1),
  Ed25519: ed25519Group(
    (P) => P.isTorsionFree(),
    (P, k) => P.multiplyUnsafe(k),
  ),
  'BIP-340': sec1Group({ ...SECP256K1, name: 'BIP-340' }),
};
