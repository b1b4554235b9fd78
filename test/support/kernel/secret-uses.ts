/** Each kind of call that brings a secret into the kernel. */
import { createHash } from 'node:crypto';
import { bytesToBigint, concatBytes } from '#src/core/bytes.js';
import { hash, hashEach } from '#src/core/transcript.js';
import { type CurveName, curveByName, groupOf, type Point } from '#src/mpc/crypto/curve/curve.js';
import { ENCODINGS } from '#src/mpc/crypto/curve/encodings.js';
import { ECDSA_CURVES, KERNEL_CURVES } from './modules.js';

/** Computes with a secret of 96 bytes, in one module. */
type Use = (secret: Uint8Array) => unknown;

const arbitrary = (seed: string): Uint8Array =>
  createHash('shake256', { outputLength: 96 }).update(seed).digest();

export const SECRETS: readonly Uint8Array[] = [
  arbitrary('first'),
  arbitrary('second'),
  new Uint8Array(96),
  new Uint8Array(96).fill(1, 95),
  new Uint8Array(96).fill(255),
];

function pointUses(name: CurveName): [string, Use][] {
  const curve = curveByName(name);
  const P = curve.G.add(curve.G);
  // noble computes this point, outside the kernel.
  const pointOf = (secret: Uint8Array): Point => P.multiplyPublic(BigInt(secret.at(-1)!));
  return [
    [`${name}, multiple of G`, (secret) => curve.multiplyBaseAll([bytesToBigint(secret)])],
    [`${name}, multiple of a point`, (secret) => curve.sums([{ multiples: [[P, bytesToBigint(secret)]] }])],
    [
      `${name}, multiples with one table`,
      (secret) => curve.multiplesOf(pointOf(secret), [bytesToBigint(secret)]),
    ],
    [
      `${name}, Diffie–Hellman values`,
      (secret) =>
        groupOf(name).agreements(ENCODINGS[name].points.BASE, [
          secret.with(-32, secret.at(-32)! & 7).subarray(-32),
        ]),
    ],
    [`${name}, sum of secret points`, (secret) => curve.sums([{ points: [P, pointOf(secret)] }, {}])],
    [`${name}, decoding`, (secret) => curve.point(P.add(pointOf(secret)).toBytes())],
  ];
}

function transferUses(name: CurveName): [string, Use][] {
  const curve = curveByName(name);
  const vectors: Use = (secret) =>
    curve.withVectors((v) => {
      const [s, t] = v.read(secret, 2, 48);
      const a = v.masked(secret.subarray(-1), s!);
      const b = v.subtract(v.add(a, t!), v.read(secret, 3, 32)[2]!);
      return v.write([v.combination(s!, a, t!, b), v.dot(a, b)]);
    });
  return [
    [`${name}, hash to the curve`, (secret) => curve.pointsOfHashes([secret])],
    [`${name}, vectors`, vectors],
  ];
}

export const SECRET_USES: Readonly<Record<string, Use>> = Object.fromEntries<Use>([
  ...KERNEL_CURVES.flatMap(pointUses),
  ...ECDSA_CURVES.flatMap(transferUses),
  ['short hash', (secret) => hash('any', [secret])],
  ['long hash', (secret) => hash('any', [concatBytes(...new Array<Uint8Array>(200).fill(secret))], 300)],
  ['hash of each item', (secret) => hashEach('any', [], [secret, secret], 32)],
]);
