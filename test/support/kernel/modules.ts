/** The modules of the kernel, as the product builds them. */
import { generateAes } from '#src/core/aes.js';
import { hash } from '#src/core/transcript.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import { moduleOf, type Observed } from './observed.js';

/** BIP-340 shares the modules of secp256k1. */
export const KERNEL_CURVES = ['secp256k1', 'P-256', 'Ed25519'] as const;
export const ECDSA_CURVES = ['secp256k1', 'P-256'] as const;

export interface FieldModule {
  readonly name: string;
  readonly kind: 'points' | 'vectors';
  readonly modulus: bigint;
  readonly observe: () => Observed;
}

export const FIELD_MODULES: readonly FieldModule[] = [
  ...KERNEL_CURVES.map(
    (name): FieldModule => ({
      name: `points of ${name}`,
      kind: 'points',
      modulus: ENCODINGS[name].points.Fp.ORDER,
      observe: () => moduleOf(() => curveByName(name).multiplyBaseAll([1n])),
    }),
  ),
  ...ECDSA_CURVES.map(
    (name): FieldModule => ({
      name: `vectors of ${name}`,
      kind: 'vectors',
      modulus: curveByName(name).q,
      observe: () => moduleOf(() => curveByName(name).withVectors((v) => v.read(new Uint8Array(32), 1, 32))),
    }),
  ),
];

export const SHAKE_MODULE = { name: 'SHAKE256', observe: (): Observed => moduleOf(() => hash('any', [])) };

export const AES_MODULE = {
  name: 'AES',
  observe: () => moduleOf(() => generateAes()(new Uint32Array(44), new Uint8Array(16))),
};
