/**
 * The file formats in which `backup export` writes a private key. `src/apps/cli/private-key-file.ts` can read
 * each of them.
 */

import { fromHex, Secret, toHex } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import type { Backup } from '../../mpc/backup/backup-file.js';
import type { Point } from '../../mpc/crypto/curve/curve.js';
import { privateKeyPem } from '../../mpc/crypto/curve/pem.js';
import { reducedScalar } from '../../mpc/crypto/schnorr/seed.js';
import { networkOf } from '../../policy/content/networks.js';
import { wifLine } from './wif-key.js';

export type KeyFormat = 'pem' | 'hex' | 'wif' | 'xprv';

export interface KeyFileForm {
  /** Returns the file content for the private key `x`. The caller must dispose the result. */
  readonly write: (x: Secret) => Secret;
  /** A note about the file that must be shown to the user. */
  readonly note: string | undefined;
}

const SCALAR_NOTE =
  'The file has the scalar of the key in hex, little-endian. It is not a seed: a tool that treats it as ' +
  'one derives a different key. Import it with --curve Ed25519 --scalar';
const TAPROOT_NOTE =
  'The file has the internal key of Taproot, as a key on secp256k1. Import it with --curve BIP-340';
const NO_CHAIN_CODE_NOTE =
  'The file does not cover derived keys, such as the addresses of a wallet: use --xprv for that';

/**
 * Chooses the file format for a key. The default is PEM, or hex for Ed25519. Throws `USAGE` if the key cannot
 * be written in that form.
 */
export async function formOf(
  { curve, publicKey, history }: Backup['subject'],
  format: KeyFormat | undefined,
): Promise<KeyFileForm> {
  const isForWallets = curve.name === 'secp256k1' || curve.name === 'BIP-340';
  const notes = curve.name === 'BIP-340' ? [TAPROOT_NOTE] : [];
  const hint = format === 'xprv' ? 'leave out --xprv' : 'leave out --format';
  if (curve.name === 'Ed25519' && format === 'pem')
    throw new MpcError('USAGE', 'a key on Ed25519 has no seed, which PEM needs', { hint });
  if (format === 'wif' && !isForWallets)
    throw new MpcError('USAGE', `WIF is for Bitcoin, which has no keys on ${curve.name}`, { hint });
  if (format !== 'xprv') {
    if (curve.name === 'Ed25519') return { write: (x) => scalarFile(x, publicKey), note: SCALAR_NOTE };
    if (isForWallets && history !== undefined) notes.push(NO_CHAIN_CODE_NOTE);
    const write = {
      pem: (x: Secret) => privateKeyPem(curve, x),
      hex: hexLine,
      wif: (x: Secret) => wifLine(x, networkOf(history ?? {}).prefixes.wif),
    }[format ?? 'pem'];
    return { write, note: notes.join('. ') || undefined };
  }
  if (!isForWallets)
    throw new MpcError('USAGE', `a key on ${curve.name} has no extended private key`, { hint });
  if (history === undefined)
    throw new MpcError('USAGE', 'these backups have no chain code, and so their key has no derived keys', {
      hint,
    });
  const { HDKey } = await import('@scure/bip32');
  const versions = networkOf(history).xpub;
  const write = (x: Secret): Secret => {
    const key = new HDKey({ versions, privateKey: Uint8Array.from(x.bytes), chainCode: history.chainCode });
    const file = lineOf(key.privateExtendedKey);
    key.wipePrivateData();
    return file;
  };
  return { write, note: notes[0] };
}

/** Encodes a secret as hex followed by a newline. It uses no string, because a string cannot be wiped. */
export function hexLine({ bytes }: Secret): Secret {
  // 0x30 is "0" in ASCII, and 0x57 + 10 is "a".
  const digit = (value: number): number => value + (value < 10 ? 0x30 : 0x57);
  const text = new Uint8Array(2 * bytes.length + 1).fill(0x0a);
  bytes.forEach((byte, index) => {
    text[2 * index] = digit(byte >> 4);
    text[2 * index + 1] = digit(byte & 15);
  });
  return Secret.own(text);
}

const lineOf = (text: string): Secret => Secret.own(new TextEncoder().encode(`${text}\n`));

/**
 * Writes the Ed25519 private key `x` as a scalar in hex. PEM cannot be used, because a PEM file stores the
 * seed from which the scalar is derived. A key that the parties have generated has no such seed.
 *
 * As a check, this function reads the hex back in the same way as the command `import`. The result must match
 * the public key `X`.
 */
function scalarFile(x: Secret, X: Point): Secret {
  using littleEndian = Secret.own(Uint8Array.from(x.bytes).reverse());
  const text = toHex(littleEndian.bytes);
  using written = Secret.own(fromHex(text)!);
  using read = reducedScalar(written.bytes);
  invariant(X.curve.multiplyBase(read.toBigint()).equals(X), 'the exported scalar is that of another key');
  return lineOf(text);
}
