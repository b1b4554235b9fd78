/** Derived keys against the vectors of BIP-32 and SLIP-0010, and against @scure/bip32. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HDKey } from '@scure/bip32';
import * as fc from 'fast-check';
import { fromHex, randomBytes, toHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import {
  chainCodeOf,
  deriveKey,
  type ExtendedKey,
  isPath,
  MAX_PATH_LENGTH,
  parsePath,
} from '#src/mpc/crypto/curve/derivation.js';
import { type CurveName, ECDSA_CURVES } from '#src/mpc/crypto/curve/names.js';

const keyOf = (curve: CurveName, publicKey: string, chainCode: string): ExtendedKey => ({
  publicKey: curveByName(curve).point(fromHex(publicKey)!)!,
  chainCode: fromHex(chainCode)!,
});

const paths = fc.array(fc.oneof(fc.nat(9), fc.integer({ min: 0, max: 2 ** 31 - 1 })), {
  maxLength: MAX_PATH_LENGTH,
});

/** The steps of BIP-32's vectors that are not hardened, as extended public keys of parent and child. */
const BIP32_STEPS = [
  [
    'xpub68Gmy5EdvgibQVfPdqkBBCHxA5htiqg55crXYuXoQRKfDBFA1WEjWgP6LHhwBZeNK1VTsfTFUHCdrfp1bgwQ9xv5ski8PX9rL2dZXvgGDnw',
    1,
    'xpub6ASuArnXKPbfEwhqN6e3mwBcDTgzisQN1wXN9BJcM47sSikHjJf3UFHKkNAWbWMiGj7Wf5uMash7SyYq527Hqck2AxYysAA7xmALppuCkwQ',
  ],
  [
    'xpub6D4BDPcP2GT577Vvch3R8wDkScZWzQzMMUm3PWbmWvVJrZwQY4VUNgqFJPMM3No2dFDFGTsxxpG5uJh7n7epu4trkrX7x7DogT5Uv6fcLW5',
    2,
    'xpub6FHa3pjLCk84BayeJxFW2SP4XRrFd1JYnxeLeU8EqN3vDfZmbqBqaGJAyiLjTAwm6ZLRQUMv1ZACTj37sR62cfN7fe5JnJ7dh8zL4fiyLHV',
  ],
  [
    'xpub6FHa3pjLCk84BayeJxFW2SP4XRrFd1JYnxeLeU8EqN3vDfZmbqBqaGJAyiLjTAwm6ZLRQUMv1ZACTj37sR62cfN7fe5JnJ7dh8zL4fiyLHV',
    1_000_000_000,
    'xpub6H1LXWLaKsWFhvm6RVpEL9P4KfRZSW7abD2ttkWP3SSQvnyA8FSVqNTEcYFgJS2UaFcxupHiYkro49S8yGasTvXEYBVPamhGW6cFJodrTHy',
  ],
  [
    'xpub661MyMwAqRbcFW31YEwpkMuc5THy2PSt5bDMsktWQcFF8syAmRUapSCGu8ED9W6oDMSgv6Zz8idoc4a6mr8BDzTJY47LJhkJ8UB7WEGuduB',
    0,
    'xpub69H7F5d8KSRgmmdJg2KhpAK8SR3DjMwAdkxj3ZuxV27CprR9LgpeyGmXUbC6wb7ERfvrnKZjXoUmmDznezpbZb7ap6r1D3tgFxHmwMkQTPH',
  ],
] as const;

test('secp256k1: the vectors of BIP-32', () => {
  const read = (text: string): ExtendedKey => {
    const { publicKey, chainCode } = HDKey.fromExtendedKey(text);
    return keyOf('secp256k1', toHex(publicKey!), toHex(chainCode!));
  };
  for (const [parent, index, child] of BIP32_STEPS) {
    const derived = deriveKey(read(parent), [index]);
    assert.ok(derived.publicKey.equals(read(child).publicKey));
    assert.deepEqual(derived.chainCode, read(child).chainCode);
  }
});

test('P-256: the vectors of SLIP-0010', () => {
  // Parent, index, child; of each key the public key and the chain code.
  const steps = [
    [
      '0384610f5ecffe8fda089363a41f56a5c7ffc1d81b59a612d0d649b2d22355590c',
      '3460cea53e6a6bb5fb391eeef3237ffd8724bf0a40e94943c98b83825342ee11',
      1,
      '03526c63f8d0b4bbbf9c80df553fe66742df4676b241dabefdef67733e070f6844',
      '4187afff1aafa8445010097fb99d23aee9f599450c7bd140b6826ac22ba21d0c',
    ],
    [
      '029f871f4cb9e1c97f9f4de9ccd0d4a2f2a171110c61178f84430062230833ff20',
      'ba96f776a5c3907d7fd48bde5620ee374d4acfd540378476019eab70790c63a0',
      1_000_000_000,
      '02216cd26d31147f72427a453c443ed2cde8a1e53c9cc44e5ddf739725413fe3f4',
      'b9b7b82d326bb9cb5b5b121066feea4eb93d5241103c9e7a18aad40f1dde8059',
    ],
    [
      '02c9e16154474b3ed5b38218bb0463e008f89ee03e62d22fdcc8014beab25b48fa',
      '96cd4465a9644e31528eda3592aa35eb39a9527769ce1855beafc1b81055e75d',
      0,
      '039b6df4bece7b6c81e2adfeea4bcf5c8c8a6e40ea7ffa3cf6e8494c61a1fc82cc',
      '84e9c258bb8557a40e0d041115b376dd55eda99c0042ce29e81ebe4efed9b86a',
    ],
    // "Test derivation retry": the first hash is not below q.
    [
      '02519b5554a4872e8c9c1c847115363051ec43e93400e030ba3c36b52a3e70a5b7',
      'e94c8ebe30c2250a14713212f6449b20f3329105ea15b652ca5bdfc68f6c65c2',
      33_941,
      '0235bfee614c0d5b2cae260000bb1d0d84b270099ad790022c1ae0b2e782efe120',
      '9e87fe95031f14736774cd82f25fd885065cb7c358c1edf813c72af535e83071',
    ],
  ] as const;
  for (const [parent, parentCode, index, child, childCode] of steps) {
    const derived = deriveKey(keyOf('P-256', parent, parentCode), [index]);
    assert.equal(toHex(derived.publicKey.toBytes()), child);
    assert.equal(toHex(derived.chainCode), childCode);
  }
});

test('secp256k1: random paths lead to the keys that @scure/bip32 derives', async () => {
  const curve = curveByName('secp256k1');
  await fc.assert(
    fc.property(fc.bigInt({ min: 1n, max: curve.q - 1n }), paths, (k, path) => {
      const root = { publicKey: curve.multiplyBase(k), chainCode: randomBytes(32) };
      const expected = path.reduce(
        (key, index) => key.deriveChild(index),
        new HDKey({ publicKey: root.publicKey.toBytes(), chainCode: root.chainCode }),
      );
      const derived = deriveKey(root, path);
      assert.deepEqual(derived.publicKey.toBytes(), expected.publicKey);
      assert.deepEqual(derived.chainCode, expected.chainCode);
    }),
    { numRuns: 50 },
  );
});

for (const name of ECDSA_CURVES) {
  const curve = curveByName(name);

  test(`${name}: a derived key is the root plus its offset times G`, async () => {
    const root = { publicKey: curve.multiplyBase(77n), chainCode: randomBytes(32) };
    await fc.assert(
      fc.property(paths, (path) => {
        const { publicKey, offset } = deriveKey(root, path);
        assert.ok(offset >= 0n && offset < curve.q);
        assert.ok(publicKey.equals(curve.multiplyBase(77n + offset)));
      }),
      { numRuns: 20 },
    );
    assert.deepEqual(deriveKey(root, []), { ...root, offset: 0n });
  });
}

test('paths: numbers with slashes, in one spelling only', () => {
  assert.deepEqual(parsePath('0/5'), [0, 5]);
  assert.deepEqual(parsePath('2147483647'), [2 ** 31 - 1]);
  assert.deepEqual(parsePath('1/2/3/4/5/6/7/8/9/10').length, 10);
  const refused = [
    '',
    '/',
    '0/',
    '/0',
    '0//1',
    '05',
    '+1',
    '-1',
    '1.5',
    '1e3',
    '0x1',
    ' 1',
    '1 ',
    'm/0',
    'NaN',
  ];
  for (const text of [...refused, '2147483648', '99999999999999999999', '1/2/3/4/5/6/7/8/9/10/11'])
    assert.throws(() => parsePath(text), { code: 'USAGE', message: /not the path/ }, text);
  for (const text of ["0'", '0h/5', "m/84'/0'/0'", '0/5H'])
    assert.throws(() => parsePath(text), { code: 'USAGE', message: /hardened.*private key/ }, text);
});

test('an index that cannot be derived, and too many of them, are bugs of the caller', () => {
  const root = { publicKey: curveByName('P-256').G, chainCode: new Uint8Array(32) };
  for (const path of [[2 ** 31], [-1], [0.5], [Number.NaN], new Array(MAX_PATH_LENGTH + 1).fill(0)]) {
    assert.ok(!isPath(path));
    assert.throws(() => deriveKey(root, path), { code: 'BUG' });
  }
});

test('the chain code depends on the key and on the joint random bytes', () => {
  const { G } = curveByName('P-256');
  const rid = new Uint8Array(32);
  const codes = [
    chainCodeOf(G, rid),
    chainCodeOf(G.negate(), rid),
    chainCodeOf(
      G,
      rid.map(() => 1),
    ),
  ];
  assert.equal(new Set(codes.map(toHex)).size, 3);
  for (const code of codes) assert.equal(code.length, 32);
});
