// Tests that an export keeps the derived keys of a wallet unless the user names a format without them.
import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { join } from 'node:path';
import { test } from 'node:test';
import { HDKey } from '@scure/bip32';
import { formOf, type KeyFormat } from '#src/apps/cli/exported-key.js';
import { readPrivateKey } from '#src/apps/cli/private-key-file.js';
import { Secret, toHex } from '#src/core/bytes.js';
import type { BackupSubject } from '#src/mpc/backup/backup-file.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { NETWORKS } from '#src/policy/content/networks.js';
import { backupFolders } from '../../support/backups/folders.js';

const folderOf = backupFolders();
const chainCode = new Uint8Array(32).fill(9);
const { bytes: privateKey } = Secret.fromBigint(7n, 32);

async function exported(
  curve: CurveName,
  history: object | undefined,
  format?: KeyFormat,
  x = 7n,
): Promise<string> {
  const form = await formOf({ curve: curveByName(curve), history } as BackupSubject, format);
  return Buffer.from(form.write(Secret.fromBigint(x, 32)).bytes).toString();
}

const imported = (text: string) => readPrivateKey(join(folderOf({ key: text }), 'key'), undefined);

for (const [curve, network] of [
  ['secp256k1', undefined],
  ['secp256k1', 'signet'],
  ['BIP-340', undefined],
] as const)
  test(`the default file opens as PEM, as a wallet, and in an import (${curve}, ${network ?? 'mainnet'})`, async () => {
    const text = await exported(curve, { chainCode, network });
    assert.equal(
      createPrivateKey(text).export({ format: 'jwk' }).d,
      Buffer.from(privateKey).toString('base64url'),
    );
    const wallet = HDKey.fromExtendedKey(
      text.trim().split('\n').at(-1)!,
      NETWORKS[network ?? 'mainnet'].xpub,
    );
    assert.deepEqual([wallet.privateKey!, wallet.chainCode!].map(toHex), [privateKey, chainCode].map(toHex));
    using read = await imported(text);
    assert.deepEqual(
      [toHex(read.privateKey.bytes), read.chainCode, read.network, read.strandsCoins],
      [toHex(privateKey), toHex(chainCode), network ? 'testnet' : 'mainnet', undefined],
    );
  });

test('the file is only PEM if that is asked for, or if the key has no extended private key', async () => {
  for (const text of [
    await exported('secp256k1', { chainCode }, 'pem'),
    await exported('secp256k1', undefined),
    await exported('P-256', { chainCode }),
  ])
    assert.match(text, /-----\n$/);
});

test('an import refuses a file whose extended private key is another key', async () => {
  const [pem, other] = [
    await exported('secp256k1', { chainCode }, 'pem'),
    await exported('secp256k1', { chainCode }, 'xprv', 8n),
  ];
  await assert.rejects(imported(pem + other), { code: 'FILE' });
});
