/** The constants of the maps to P-256 and secp256k1: RFC 9380 §8.2, §8.7 and appendix E.1. */
import { p256 } from '@noble/curves/nist.js';
import type { MapSuite } from '../kernel/map-to-curve.js';

export const P256_MAP: MapSuite = {
  A: -3n,
  B: p256.Point.CURVE().b,
  Z: -10n,
  rootOfMinusZ: 0xda538e3be1d89b99c978fc675180aab27b8d1ff84c55d5b62ccd3427e433c47fn,
};

export const SECP256K1_MAP: MapSuite = {
  A: 0x3f8731abdd661adca08a5558f0f5d272e953d363cb6f0e5d405447c01a444533n,
  B: 1771n,
  Z: -11n,
  rootOfMinusZ: 0x31fdf302724013e57ad13fb38f842afeec184f00a74789dd286729c8303c4a59n,
  isogeny: {
    xNum: [
      0x8e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38daaaaa8c7n,
      0x07d3d4c80bc321d5b9f315cea7fd44c5d595d2fc0bf63b92dfff1044f17c6581n,
      0x534c328d23f234e6e2a413deca25caece4506144037c40314ecbd0b53d9dd262n,
      0x8e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38e38daaaaa88cn,
    ],
    xDen: [
      0xd35771193d94918a9ca34ccbb7b640dd86cd409542f8487d9fe6b745781eb49bn,
      0xedadc6f64383dc1df7c4b2d51b54225406d36b641f5e41bbc52a56612a8c6d14n,
      1n,
    ],
    yNum: [
      0x4bda12f684bda12f684bda12f684bda12f684bda12f684bda12f684b8e38e23cn,
      0xc75e0c32d5cb7c0fa9d0a54b12a0a6d5647ab046d686da6fdffc90fc201d71a3n,
      0x29a6194691f91a73715209ef6512e576722830a201be2018a765e85a9ecee931n,
      0x2f684bda12f684bda12f684bda12f684bda12f684bda12f684bda12f38e38d84n,
    ],
    yDen: [
      0xfffffffffffffffffffffffffffffffffffffffffffffffffffffffefffff93bn,
      0x7a06534bb8bdb49fd5e9e6632722c2989467c1bfc8e8d978dfb425d2685c2573n,
      0x6484aa716545ca2cf3a70c3fa8fe337e0a3d21162f0d6299a7bf8192bfd2a76fn,
      1n,
    ],
  },
};
