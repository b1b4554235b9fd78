/** Tests addresses and extended public keys against the examples of the BIPs and against viem. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HDKey } from '@scure/bip32';
import { publicKeyToAddress } from 'viem/accounts';
import { randomBytes, toHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { deriveKey, type ExtendedKey } from '#src/mpc/crypto/curve/derivation.js';
import { addressesOf, extendedPublicKeysOf } from '#src/policy/content/addresses.js';

const curve = curveByName('secp256k1');

const ZPUB = { private: 0x04b2430c, public: 0x04b24746 };
const readKey = (text: string, versions?: typeof ZPUB): ExtendedKey => {
  const { publicKey, chainCode } = HDKey.fromExtendedKey(text, versions);
  return { publicKey: curve.point(publicKey!)!, chainCode: chainCode! };
};

test('computes the Bitcoin address of the P2WPKH example in BIP-173', async () => {
  const addresses = await addressesOf(curve.G);
  assert.equal(addresses?.bitcoin, 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4');
});

test('computes the first Bitcoin addresses of the account in BIP-84', async () => {
  const account = readKey(
    'zpub6rFR7y4Q2AijBEqTUquhVz398htDFrtymD9xYYfG1m4wAcvPhXNfE3EfH1r1ADqtfSdVCToUG868RvUUkgDKf31mGDtKsAYz2oz2AGutZYs',
    ZPUB,
  );
  const expected = [
    [[0, 0], 'bc1qcr8te4kr609gcawutmrza0j4xv80jy8z306fyu'],
    [[0, 1], 'bc1qnjg0jd8228aq7egyzacy8cys3knf9xvrerkf9g'],
    [[1, 0], 'bc1q8c6fshw2dlwun7ekn9qwf37cu2rn755upcp6el'],
  ] as const;
  for (const [path, address] of expected)
    assert.equal((await addressesOf(deriveKey(account, path).publicKey))?.bitcoin, address);
});

test('computes the Ethereum address of the example in EIP-155, and the same addresses as viem', async () => {
  const example = curve.multiplyBase(BigInt(`0x${'46'.repeat(32)}`));
  assert.equal((await addressesOf(example))?.ethereum, '0x9d8A62f656a8d1615C1294fd71e9CFb3E4855A4F');
  for (let i = 0; i < 20; i += 1) {
    const key = curve.multiplyBase(curve.randomScalar(randomBytes));
    const expected = publicKeyToAddress(`0x${toHex(key.toUncompressed())}`);
    assert.equal((await addressesOf(key))?.ethereum, expected);
  }
});

test('computes the extended public keys of BIP-32 test vector 2, whose root has depth 0', async () => {
  const xpub =
    'xpub661MyMwAqRbcFW31YEwpkMuc5THy2PSt5bDMsktWQcFF8syAmRUapSCGu8ED9W6oDMSgv6Zz8idoc4a6mr8BDzTJY47LJhkJ8UB7WEGuduB';
  const child =
    'xpub69H7F5d8KSRgmmdJg2KhpAK8SR3DjMwAdkxj3ZuxV27CprR9LgpeyGmXUbC6wb7ERfvrnKZjXoUmmDznezpbZb7ap6r1D3tgFxHmwMkQTPH';
  assert.equal((await extendedPublicKeysOf(readKey(xpub), []))?.xpub, xpub);
  assert.equal((await extendedPublicKeysOf(readKey(xpub), [0]))?.xpub, child);
});

test('computes the zpub of the root key in BIP-84', async () => {
  const zpub =
    'zpub6jftahH18ngZxLmXaKw3GSZzZsszmt9WqedkyZdezFtWRFBZqsQH5hyUmb4pCEeZGmVfQuP5bedXTB8is6fTv19U1GQRyQUKQGUTzyHACMF';
  assert.equal((await extendedPublicKeysOf(readKey(zpub, ZPUB), []))?.zpub, zpub);
});

test('a wallet that imports the xpub derives the same addresses', async () => {
  const root = { publicKey: curve.multiplyBase(5n), chainCode: randomBytes(32) };
  const wallet = HDKey.fromExtendedKey((await extendedPublicKeysOf(root, []))!.xpub);
  const { publicKey } = deriveKey(root, [0, 7]);
  assert.deepEqual(wallet.derive('m/0/7').publicKey, publicKey.toBytes());
});

test('a P-256 key has no addresses and no extended public keys', async () => {
  const { G } = curveByName('P-256');
  assert.equal(await addressesOf(G), undefined);
  assert.equal(await extendedPublicKeysOf({ publicKey: G, chainCode: new Uint8Array(32) }, []), undefined);
});
