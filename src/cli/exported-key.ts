/**
 * The file formats in which `backup export` writes a private key. `src/cli/private-key-file.ts` can read each
 * of them.
 */
import { networkOf } from '../content/networks.js';
import { fromHex, Secret, toHex } from '../core/bytes.js';
import { invariant, MpcError } from '../core/errors.js';
import type { Point } from '../crypto/curve/curve.js';
import { privateKeyPem } from '../crypto/curve/pem.js';
import { reducedScalar } from '../crypto/schnorr/seed.js';
import type { Backup } from '../protocol/backup/backup-file.js';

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
 * Chooses the file format for a key. `isExtended` asks for a BIP-32 extended private key (`--xprv`). Throws
 * `USAGE` if the key cannot be written in that form.
 */
export async function formOf(
  { curve, publicKey, history }: Backup['subject'],
  isExtended: boolean,
): Promise<KeyFileForm> {
  const isForWallets = curve.name === 'secp256k1' || curve.name === 'BIP-340';
  const notes = curve.name === 'BIP-340' ? [TAPROOT_NOTE] : [];
  if (!isExtended) {
    if (curve.name === 'Ed25519') return { write: (x) => scalarFile(x, publicKey), note: SCALAR_NOTE };
    if (isForWallets && history !== undefined) notes.push(NO_CHAIN_CODE_NOTE);
    return { write: (x) => privateKeyPem(curve, x), note: notes.join('. ') || undefined };
  }
  const hint = 'leave out --xprv';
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
