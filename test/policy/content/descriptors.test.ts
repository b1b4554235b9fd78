/**
 * Tests the descriptors and addresses of each network against the examples of the BIPs, and against
 * @scure/bip32.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HDKey } from '@scure/bip32';
import { networks, payments } from 'bitcoinjs-lib';
import { toHex } from '#src/core/bytes.js';
import { NETWORK_NAMES, networkNamed } from '#src/mpc/crypto/curve/bitcoin-networks.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { addressesOf, extendedPublicKeysOf } from '#src/policy/content/addresses.js';
import { descriptorChecksum, watchedKeyOf } from '#src/policy/content/descriptors.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';

const curve = curveByName('secp256k1');
const master = HDKey.fromMasterSeed(Buffer.from('000102030405060708090a0b0c0d0e0f', 'hex'));
const root = { publicKey: curve.point(master.publicKey!)!, chainCode: master.chainCode! };
/** The fingerprint of the master key in BIP-32 test vector 1. */
const FINGERPRINT = '3442193e';

const checked = (text: string): string => `${text}#${descriptorChecksum(text)}`;

test('computes the descriptor checksums of the examples from BIP-380 and Bitcoin Core', () => {
  assert.equal(descriptorChecksum('raw(deadbeef)'), '89f8spxm');
  const xpub =
    'xpub6DJ2dNUysrn5Vt36jH2KLBT2i1auw1tTSSomg8PhqNiUtx8QX2SvC9nrHu81fT41fvDUnhMjEzQgXnQjKEu3oaqMSzhSrHMxyyoEAmUHQbY';
  assert.equal(descriptorChecksum(`wpkh([d34db33f/84h/0h/0h]${xpub}/0/*)`), 'cjjspncu');
  assert.equal(descriptorChecksum('raw(Ü)'), undefined);
});

test('descriptors contain the fingerprint of the stored key, and the path of a derived key', async () => {
  for (const path of [[], [7, 3]]) {
    const own = path.reduce((key, index) => key.deriveChild(index), master);
    const origin = `[${[FINGERPRINT, ...path].join('/')}]`;
    const key = `${origin}${own.publicExtendedKey}`;
    const { xpub } = (await extendedPublicKeysOf(root, path))!;
    assert.deepEqual(await watchedKeyOf(signingKeyOf(root.publicKey, root.chainCode), path, xpub), {
      fingerprint: FINGERPRINT,
      descriptors: {
        receive: checked(`wpkh(${key}/0/*)`),
        change: checked(`wpkh(${key}/1/*)`),
        wallet: checked(`wpkh(${key}/<0;1>/*)`),
        address: checked(`wpkh(${origin}${toHex(own.publicKey!)})`),
      },
      keyExpression: key,
    });
  }
});

test('a key without a chain code has only the descriptor of its own address', async () => {
  const watched = await watchedKeyOf(signingKeyOf(root.publicKey, undefined), [], undefined);
  const address = checked(`wpkh([${FINGERPRINT}]${toHex(master.publicKey!)})`);
  assert.equal(
    JSON.stringify(watched),
    JSON.stringify({ fingerprint: FINGERPRINT, descriptors: { address } }),
  );
});

test("addresses and extended keys use the prefixes of the key's network", async () => {
  const { bitcoin, testnet, regtest } = networks;
  const theirs = { mainnet: bitcoin, testnet, testnet4: testnet, signet: testnet, regtest };
  for (const name of NETWORK_NAMES) {
    const network = theirs[name];
    const { address } = payments.p2wpkh({ pubkey: master.publicKey!, network });
    assert.equal((await addressesOf(root.publicKey, name))?.bitcoin, address);
    const { xpub, zpub } = (await extendedPublicKeysOf(root, [], name))!;
    assert.deepEqual(HDKey.fromExtendedKey(xpub, network.bip32).publicKey, master.publicKey);
    assert.equal(zpub!.slice(0, 4), name === 'mainnet' ? 'zpub' : 'vpub');
  }
});

test('recognises the common names of the Bitcoin networks', () => {
  const names = ['main', 'Bitcoin', 'MAINNET', 'test', 'testnet3', 'testnet4', 'sig', 'constructor', ''];
  assert.deepEqual(names.map(networkNamed), [
    ...['mainnet', 'mainnet', 'mainnet', 'testnet', 'testnet', 'testnet4'],
    ...[undefined, undefined, undefined],
  ]);
});
