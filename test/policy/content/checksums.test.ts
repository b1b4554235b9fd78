/** Tests address checksums against the examples in their specifications, and against wallet libraries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sha256 } from '@noble/hashes/sha2.js';
import { bech32, createBase58check } from '@scure/base';
import { Address } from '@scure/btc-signer';
import * as fc from 'fast-check';
import { bytesToHex, getAddress } from 'viem';
import { normalizedAddress } from '#src/policy/content/addresses.js';
import { hasWrongChecksum } from '#src/policy/content/checksums.js';
import { NETWORKS } from '#src/policy/content/networks.js';

const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const replaced = (text: string, at: number, by: string): string =>
  text.slice(0, at) + by + text.slice(at + 1);

test('detects a letter in the wrong case by EIP-55, and accepts an address that is all in one case', async () => {
  assert.equal(hasWrongChecksum('0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'), false);
  assert.equal(hasWrongChecksum('0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAeD'), true);
  assert.equal(hasWrongChecksum('0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAec'), true);
  await fc.assert(
    fc.property(bytes(20), (raw) => {
      const address = getAddress(bytesToHex(raw));
      for (const sound of [address, address.toLowerCase(), `0x${address.slice(2).toUpperCase()}`])
        assert.equal(hasWrongChecksum(sound), false, sound);
    }),
  );
});

test('requires a Bech32 checksum for witness version 0, and Bech32m for later versions', () => {
  for (const sound of [
    'BC1QW508D6QEJXTDG4Y5R3ZARVARY0C5XW7KV8F3T4',
    'bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqzk5jj0',
  ])
    assert.equal(hasWrongChecksum(sound), false, sound);
  for (const wrong of [
    'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t5',
    // Two addresses with the other version's checksum, one in mixed case, and one with a letter outside the
    // Bech32 alphabet.
    'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kemeawh',
    'bc1p0xlxvlhemja6c4dqv22uapctqupfhlxm9h8z3k2e72q4k9hcz7vqh2y7hd',
    'bc1qW508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4',
    'bc1qw5o8d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4',
  ])
    assert.equal(hasWrongChecksum(wrong), true, wrong);
});

test('refuses a Bech32 text whose prefix only begins like that of Bitcoin', () => {
  const words = [0, ...bech32.toWords(new Uint8Array(20))];
  assert.equal(hasWrongChecksum(bech32.encode('bc', words)), false);
  assert.equal(hasWrongChecksum(bech32.encode('bc1q', words)), true);
});

test('accepts valid addresses of each network, and detects a change of one character', async () => {
  const scripts = fc.oneof(
    fc.record({ type: fc.constantFrom('pkh', 'sh', 'wpkh'), hash: bytes(20) }),
    fc.record({ type: fc.constant('wsh'), hash: bytes(32) }),
  );
  await fc.assert(
    fc.property(
      scripts,
      fc.nat(),
      fc.constantFrom(...Object.values(NETWORKS)),
      (script, place, { prefixes }) => {
        const address = Address(prefixes).encode(
          script as Parameters<ReturnType<typeof Address>['encode']>[0],
        );
        assert.equal(hasWrongChecksum(address), false, address);
        assert.equal(normalizedAddress(address), address);
        const at = 5 + (place % (address.length - 5));
        assert.equal(hasWrongChecksum(replaced(address, at, address[at] === 'q' ? 'p' : 'q')), true, address);
      },
    ),
  );
});

test('takes leading zeros into account in Base58Check', () => {
  assert.equal(hasWrongChecksum('1111111111111111111114oLvT2'), false);
  assert.equal(hasWrongChecksum('11111111111111111111114oLvT2'), true);
  assert.equal(hasWrongChecksum('11A1zP1eP5QGefi2DMPTfTL5SLmv7DivfNa'), true);
});

test('refuses a Base58Check text whose payload is too short for an address', () => {
  const base58check = createBase58check(sha256);
  const ofLength = (length: number): string => base58check.encode(new Uint8Array(length).fill(7, 1));
  assert.equal(hasWrongChecksum(ofLength(21)), false);
  assert.equal(hasWrongChecksum(ofLength(20)), true);
});

test('does not report a wrong checksum for a text that is not an address', () => {
  for (const text of [
    '',
    'deploy',
    '0x1234',
    '*.example.com',
    '10.0.0.1',
    'bc1',
    'managementAccountForTheEastRegion',
  ])
    assert.equal(hasWrongChecksum(text), false, text);
});
