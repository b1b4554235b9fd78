/**
 * The file formats in which `backup export` writes a private key. `src/apps/cli/private-key-file.ts` can read
 * each of them.
 */

import { concatBytes, fromHex, Secret, toHex } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import type { Backup } from '../../mpc/backup/backup-file.js';
import type { Point } from '../../mpc/crypto/curve/curve.js';
import { privateKeyPem } from '../../mpc/crypto/curve/pem.js';
import { reducedScalar } from '../../mpc/crypto/schnorr/seed.js';
import type { SharingHistory } from '../../mpc/protocol/key-share.js';
import { networkOf } from '../../policy/content/networks.js';
import { isForBitcoin } from '../../signer/party/key-network.js';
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
const BOTH_FORMS_NOTE =
  'The last line of the file is the extended private key. Give that to a wallet: only it covers the derived addresses';
const NO_CHAIN_CODE_NOTE = 'The file does not cover derived keys';

/**
 * Chooses the file format for a key. The default is PEM, or hex for Ed25519. Throws `USAGE` if the key cannot
 * be written in that form.
 *
 * Nothing in a backup says whether derived addresses are in use. So by default, the extended private key
 * follows the PEM, where the readers of PEM ignore it (RFC 7468 §2).
 */
export async function formOf(
  subject: Backup['subject'],
  format: KeyFormat | undefined,
): Promise<KeyFileForm> {
  const { curve, publicKey, history } = subject;
  const isForWallets = isForBitcoin(curve.name);
  const hint = format === 'xprv' ? 'leave out --xprv' : 'leave out --format';
  if (curve.name === 'Ed25519' && format === 'pem')
    throw new MpcError('USAGE', 'a key on Ed25519 has no seed, which PEM needs', { hint });
  if (format === 'wif' && !isForWallets)
    throw new MpcError('USAGE', `WIF is for Bitcoin, which has no keys on ${curve.name}`, { hint });
  if (format === 'xprv' && !isForWallets)
    throw new MpcError('USAGE', `a key on ${curve.name} has no extended private key`, { hint });
  if (format === 'xprv' && history === undefined)
    throw new MpcError('USAGE', 'these backups have no chain code, and so their key has no derived keys', {
      hint,
    });
  const notes = curve.name === 'BIP-340' ? [TAPROOT_NOTE] : [];
  if (history !== undefined && isForWallets && (format ?? 'xprv') === 'xprv') {
    const extended = await extendedKeyWriter(history);
    if (format === 'xprv') return { write: extended, note: notes[0] };
    const write = (x: Secret): Secret => {
      using pem = privateKeyPem(curve, x);
      using line = extended(x);
      return Secret.own(concatBytes(pem.bytes, line.bytes));
    };
    return { write, note: [...notes, BOTH_FORMS_NOTE].join('. ') };
  }
  if (curve.name === 'Ed25519') notes.push(SCALAR_NOTE);
  if (history !== undefined)
    notes.push(
      isForWallets
        ? `${NO_CHAIN_CODE_NOTE}, such as the addresses of a wallet: use --xprv for that`
        : `${NO_CHAIN_CODE_NOTE}: keep the backups, which have the chain code`,
    );
  const write = {
    pem: (x: Secret) => privateKeyPem(curve, x),
    hex: hexLine,
    wif: (x: Secret) => wifLine(x, networkOf(history ?? {}).prefixes.wif),
  }[format === 'hex' || format === 'wif' ? format : 'pem'];
  return {
    write: curve.name === 'Ed25519' ? (x) => scalarFile(x, publicKey) : write,
    note: notes.join('. ') || undefined,
  };
}

async function extendedKeyWriter(history: SharingHistory): Promise<KeyFileForm['write']> {
  const { HDKey } = await import('@scure/bip32');
  const versions = networkOf(history).xpub;
  return (x) => {
    const key = new HDKey({ versions, privateKey: Uint8Array.from(x.bytes), chainCode: history.chainCode });
    const file = lineOf(key.privateExtendedKey);
    key.wipePrivateData();
    return file;
  };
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
