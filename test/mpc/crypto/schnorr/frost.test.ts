// The arithmetic of FROST against RFC 9591, noble's FROST, and the vectors of BIP-340, -341 and -86.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ed25519_FROST } from '@noble/curves/ed25519.js';
import { schnorr_FROST } from '@noble/curves/secp256k1.js';
import { bytesToBigint, fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { coefficients } from '#src/mpc/crypto/access/sharing.js';
import { type Curve, curveByName, type Point } from '#src/mpc/crypto/curve/curve.js';
import { MASK_BYTES, summandsOf } from '#src/mpc/crypto/curve/summands.js';
import {
  bindingFactors,
  challengeOf,
  frostPartial,
  isFrostPartial,
  nonceOf,
  noncePoint,
  signatureBytes,
} from '#src/mpc/crypto/schnorr/frost.js';
import { short, suiteOf } from '#src/mpc/crypto/schnorr/suites.js';
import { plainTarget, targetOf } from '#src/mpc/crypto/schnorr/target.js';

const PARTIES = ['p1', 'p2', 'p3', 'p4', 'p5'];

interface Signer {
  readonly id: number;
  /** sc(x). */
  readonly share: Uint8Array;
  /** The random bytes of its two nonces. */
  readonly fresh: readonly [Uint8Array, Uint8Array];
}

const numberOf = (curve: Curve, bytes: Uint8Array): bigint => bytesToBigint(suiteOf(curve).scalar(bytes));
const hexOf = (curve: Curve, k: bigint): string => toHex(suiteOf(curve).scalar(curve.scalarBytes(k)));

/** All signers' steps, one after the other, for the key X itself. */
function signed(X: Point, M: Uint8Array, signers: readonly Signer[]) {
  const { curve } = X;
  const { K, g } = plainTarget(X, 0n);
  const policy = parsePolicy({ threshold: signers.length, of: PARTIES }, PARTIES);
  const lambdas = coefficients(
    curve,
    policy,
    signers.map(({ id }) => `p${id}`),
  );
  const drawn = signers.map(({ id, share, fresh }) => {
    const x = numberOf(curve, share);
    using secret = Secret.fromBigint(x, 32);
    const [d, e] = fresh.map((bytes) => nonceOf(curve, bytes, secret)) as [bigint, bigint];
    return { id, x, d, e, D: curve.multiplyBase(d), E: curve.multiplyBase(e) };
  });
  const rhos = bindingFactors(K, M, drawn);
  const R = noncePoint(curve, drawn, rhos);
  const c = challengeOf(R, K, M);
  const zs = drawn.map(({ id, x, d, e, D, E }, j) => {
    const statement = {
      D,
      E,
      X: curve.multiplyBase(x),
      rho: rhos[j]!,
      weight: curve.mod(c * g * lambdas.get(`p${id}`)!),
    };
    const z = frostPartial(R, statement, [d, e], [7n, x - 7n]);
    assert.ok(isFrostPartial(z, R, statement));
    assert.ok(!isFrostPartial(z + 1n, R, statement));
    return z;
  });
  const signature = signatureBytes(
    R,
    zs.reduce((sum, z) => sum + z),
  );
  return { drawn, rhos, shares: zs.map((z) => hexOf(curve, z)), signature: toHex(signature) };
}

const bytesOf = (hex: string): Uint8Array => fromHex(hex)!;

test('RFC 9591, E.1: FROST(Ed25519, SHA-512)', () => {
  const curve = curveByName('Ed25519');
  const X = curve.point(bytesOf('ed15d21ccd7ee42959562fc8aa63224c8851fb3ec85a3faf66040d380fb9738673'))!;
  const { drawn, rhos, shares, signature } = signed(X, bytesOf('74657374'), [
    {
      id: 1,
      share: bytesOf('929dcc590407aae7d388761cddb0c0db6f5627aea8e217f4a033f2ec83d93509'),
      fresh: [
        bytesOf('0fd2e39e111cdc266f6c0f4d0fd45c947761f1f5d3cb583dfcb9bbaf8d4c9fec'),
        bytesOf('69cd85f631d5f7f2721ed5e40519b1366f340a87c2f6856363dbdcda348a7501'),
      ],
    },
    {
      id: 3,
      share: bytesOf('d3cb090a075eb154e82fdb4b3cb507f110040905468bb9c46da8bdea643a9a02'),
      fresh: [
        bytesOf('86d64a260059e495d0fb4fcc17ea3da7452391baa494d4b00321098ed2a0062f'),
        bytesOf('13e6b25afb2eba51716a9a7d44130c0dbae0004a9ef8d7b5550c8a0e07c61775'),
      ],
    },
  ]);
  assert.equal(hexOf(curve, drawn[0]!.d), '812d6104142944d5a55924de6d49940956206909f2acaeedecda2b726e630407');
  assert.equal(toHex(short(drawn[1]!.E)), '7487bc41a6e712eea2f2af24681b58b1cf1da278ea11fe4e8b78398965f13552');
  assert.deepEqual(
    rhos.map((rho) => hexOf(curve, rho)),
    [
      'f2cb9d7dd9beff688da6fcc83fa89046b3479417f47f55600b106760eb3b5603',
      'b087686bf35a13f3dc78e780a34b0fe8a77fef1b9938c563f5573d71d8d7890f',
    ],
  );
  assert.deepEqual(shares, [
    '001719ab5a53ee1a12095cd088fd149702c0720ce5fd2f29dbecf24b7281b603',
    'bd86125de990acc5e1f13781d8e32c03a9bbd4c53539bbc106058bfd14326007',
  ]);
  assert.equal(
    signature,
    '36282629c383bb820a88b71cae937d41f2f2adfcc3d02e55507e2fb9e2dd3cbebd9d2b0844e49ae0f3fa935161e1419aab7b47d21a37ebeae1f17d4987b3160b',
  );
});

for (const [name, noble] of [
  ['Ed25519', ed25519_FROST],
  ['BIP-340', schnorr_FROST],
] as const)
  test(`${name}: shares and signatures are those of noble's FROST, byte for byte`, () => {
    const curve = curveByName(name);
    const suite = suiteOf(curve);
    // BIP-340 has four cases of signs, for the key and R. Go on until each has occurred.
    const cases = new Set<string>();
    for (let round = 0; round < 8 || cases.size < (name === 'BIP-340' ? 4 : 1); round += 1) {
      const ids = [
        [1, 2],
        [2, 4, 5],
        [1, 3, 4, 5],
      ][round % 3]!;
      const x = curve.randomScalar(randomBytes);
      const dealt = noble.trustedDealer(
        { min: ids.length, max: 5 },
        undefined,
        suite.scalar(curve.scalarBytes(x)),
      );
      const M = randomBytes(name === 'BIP-340' ? 32 : 11 * round);
      const signers = ids.map((id) => {
        const secret = dealt.secretShares[noble.Identifier.fromNumber(id)]!;
        const fresh = [randomBytes(32), randomBytes(32)] as const;
        const left = fresh.map((bytes) => bytes.slice());
        return {
          id,
          share: secret.signingShare,
          fresh,
          secret,
          ...noble.commit(secret, () => left.shift()!),
        };
      });
      const list = signers.map(({ commitments }) => commitments);
      const shares = signers.map(
        ({ secret, nonces }) =>
          [secret.identifier, noble.signShare(secret, dealt.public, nonces, list, M)] as const,
      );
      const key = dealt.public.commitments[0]!;
      const X = curve.point(key.length === 32 ? Uint8Array.of(0xed, ...key) : key)!;
      const own = signed(X, M, signers);
      assert.deepEqual(
        own.shares,
        shares.map(([, share]) => toHex(share)),
      );
      assert.equal(own.signature, toHex(noble.aggregate(dealt.public, list, M, Object.fromEntries(shares))));
      assert.ok(suite.verify(bytesOf(own.signature), M, X));
      cases.add(`${suite.sign(X)} ${suite.sign(noncePoint(curve, own.drawn, own.rhos))}`);
    }
  });

const TAPROOT = curveByName('BIP-340');
const lifted = (x: string): Point => TAPROOT.point(bytesOf(`02${x}`))!;

test('BIP-340, vector 1: the challenge is the one that the signature answers', () => {
  const K = lifted('dff1d77f2a671c5f36183726db2341be58feae1da2deced843240f7b502ba659');
  const M = bytesOf('243f6a8885a308d313198a2e03707344a4093822299f31d0082efa98ec4e6c89');
  const R = lifted('6896bd60eeae296db48a229ff71dfe071bde413e6d43f917dc8dcf8c78de3341');
  const z = 0x8906d11ac976abccb20b091292bff4ea897efcb639ea871cfa95f6de339e4b0an;
  assert.ok(TAPROOT.multiplyBase(z).equals(R.add(K.multiplyPublic(challengeOf(R, K, M)))));
  const { verify } = suiteOf(TAPROOT);
  assert.deepEqual(
    [z, z + 1n].map((each) => verify(signatureBytes(R, each), M, K)),
    [true, false],
  );
});

test('BIP-341 and BIP-86: the output key of an internal key without scripts, whatever its y', () => {
  for (const [internal, output] of [
    [
      'd6889cb081036e0faefa3a35157ad71086b123b2b144b649798b494c300a961d',
      '53a1f6e454df1aa2776a2814a721372d6258050de330b3c6d10ee8f4e0dda343',
    ],
    [
      'cc8a4bc64d897bddc5fbc2f670f7a8ba0b386779106cf1223c6fc5d7cd6fc115',
      'a60869f0dbcf1dc659c9cecbaf8050135ea9e8cdc487053f1dc6880949dc684c',
    ],
    [
      '83dfe85a3151d2517290da461fe2815591ef69f2b18a2ce63f01697a8b313145',
      'a82f29944d65b86ae6b5e5cc75e294ead6c59391a1edc5e016e3498c67fc7bbb',
    ],
  ] as const)
    for (const X of [lifted(internal), lifted(internal).negate()]) {
      const { K, g, t } = targetOf(X);
      assert.equal(toHex(K.toBytes()), `02${output}`);
      assert.ok(K.equals(X.multiplyPublic(g).add(TAPROOT.multiplyBase(t))));
    }
});

test('the summands of a share add up to it, whatever the mask carries, and the mask is wiped', () => {
  for (const curve of [curveByName('Ed25519'), TAPROOT])
    for (const x of [1n, curve.q - 1n, curve.randomScalar(randomBytes)])
      for (const byte of [0, 0xff, undefined]) {
        const mask = byte === undefined ? randomBytes(MASK_BYTES) : new Uint8Array(MASK_BYTES).fill(byte);
        const masked = curve.mod(x + bytesToBigint(mask));
        using share = Secret.own(curve.scalarBytes(x));
        assert.deepEqual(summandsOf(curve, share, mask), [masked, curve.mod(x - masked)]);
        assert.deepEqual(Uint8Array.from(mask), new Uint8Array(MASK_BYTES));
      }
});
