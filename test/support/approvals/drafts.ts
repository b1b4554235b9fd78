/** Unsigned messages, created with third-party tools and libraries. */
import { execFileSync } from 'node:child_process';
import type { KeyObject } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Psbt, payments, Transaction } from 'bitcoinjs-lib';

export interface Coin {
  readonly pubkey: Uint8Array;
  /**
   * The derivation path, such as `m/0/5`. If it is missing, the coin belongs to the root key, and the PSBT
   * has no derivation data for it.
   */
  readonly path?: string;
  readonly isWrapped?: boolean;
}

/** Uses bitcoinjs-lib to build a PSBT that spends `coins`. The PSBT has no redeem scripts. */
export function psbtSpending(coins: readonly Coin[]): Psbt {
  const psbt = new Psbt();
  for (const [index, { pubkey, path, isWrapped }] of coins.entries()) {
    const plain = payments.p2wpkh({ pubkey });
    const previous = new Transaction();
    previous.addInput(new Uint8Array(32).fill(index + 1), 0);
    previous.addOutput((isWrapped ? payments.p2sh({ redeem: plain }) : plain).output!, 50_000n);
    psbt.addInput({ hash: previous.getHash(), index: 0, nonWitnessUtxo: previous.toBuffer() });
    if (path !== undefined)
      psbt.updateInput(index, { bip32Derivation: [{ masterFingerprint: new Uint8Array(4), pubkey, path }] });
  }
  const value = BigInt(coins.length) * 49_000n;
  return psbt.addOutput({ address: 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4', value });
}

export const TYPED_DATA = {
  types: { Vote: [{ name: 'choice', type: 'string' }] },
  primaryType: 'Vote',
  domain: { name: 'Assembly' },
  message: { choice: 'Zürich 🗳' },
} as const;

export const signingInput = (claims: object): string =>
  [{ alg: 'ES256' }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');

/** Runs `program` in a new folder with these files, and returns what it prints. */
export function runWith(
  files: Readonly<Record<string, string | Uint8Array>>,
  [program, ...args]: readonly string[],
  input: string | Uint8Array = '',
): Buffer {
  const cwd = mkdtempSync(join(tmpdir(), 'drafts-'));
  try {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(cwd, name), content);
    return execFileSync(program!, args, { cwd, input, stdio: 'pipe' });
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/**
 * Uses OpenSSL to create a CSR for `key`, or a certificate if `args` has `-x509`. Returns the whole object in
 * PEM, and the bytes that its signature covers.
 */
export function opensslDraft(key: KeyObject, ...args: readonly string[]): { pem: string; content: Buffer } {
  const files = { key: key.export({ type: 'pkcs8', format: 'pem' }) };
  const names = ['-subj', '/CN=shop.example', '-addext', 'subjectAltName=DNS:shop.example'];
  const pem = runWith(files, ['openssl', 'req', '-new', '-key', 'key', ...names, ...args]).toString();
  const offset = /(\d+):d=1/.exec(runWith({ pem }, ['openssl', 'asn1parse', '-in', 'pem']).toString())![1];
  const extract = `openssl asn1parse -in pem -strparse ${offset} -noout -out content && cat content`;
  return { pem, content: runWith({ pem }, ['sh', '-c', extract]) };
}
