/** Signs a PSBT of bitcoinjs-lib. Approvers read the whole payment. */
import { type Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { concatBytes, equalBytes } from '../core/bytes.js';
import { invariant } from '../core/errors.js';
import { checkOptions } from './arguments.js';
import type { Key, OrderOptions } from './connect.js';

const SIGHASH_ALL = Uint8Array.of(1);

/**
 * Adds the signatures of `key`, and of keys derived from it, to all inputs. Each input spends an output of P2WPKH, plain or in
 * P2SH, and has its whole previous transaction; that of a derived key names it by `bip32Derivation`.
 */
export async function signPsbt(psbt: Psbt, key: Key, options: OrderOptions = {}): Promise<void> {
  checkOptions(options, ['note', 'idempotencyKey']);
  const signatures = await key.signAll([{ kind: 'bitcoin', message: psbt.toBuffer() }], options);
  const { point } = key;
  const own = concatBytes(Uint8Array.of(2 + (point[64]! & 1)), point.subarray(1, 33));
  for (const [index, { der }] of signatures.entries()) {
    const pubkey = signerOf(psbt, index, own);
    // bitcoinjs-lib refuses a second signature of one key.
    if (psbt.data.inputs[index]!.partialSig?.some((other) => equalBytes(other.pubkey, pubkey))) continue;
    psbt.updateInput(index, { partialSig: [{ pubkey, signature: concatBytes(der, SIGHASH_ALL) }] });
  }
}

/** The public key whose coin an input spends. An input may name other keys beside it. */
function signerOf(psbt: Psbt, index: number, own: Uint8Array): Uint8Array {
  const { nonWitnessUtxo, bip32Derivation = [] } = psbt.data.inputs[index]!;
  const { script } = Transaction.fromBuffer(nonWitnessUtxo!).outs[psbt.txInputs[index]!.index]!;
  const signer = [own, ...bip32Derivation.map(({ pubkey }) => pubkey)].find((pubkey) => {
    if (pubkey.length !== own.length) return false;
    const redeem = payments.p2wpkh({ pubkey });
    return [redeem, payments.p2sh({ redeem })].some(({ output }) => equalBytes(output!, script));
  });
  invariant(signer !== undefined, 'a signed input spends from the key');
  return signer;
}
