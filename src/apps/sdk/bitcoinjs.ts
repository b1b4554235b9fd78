/**
 * Signs a partially signed Bitcoin transaction (PSBT) from bitcoinjs-lib. The whole PSBT is sent to the
 * daemon, so approvers can review the payment.
 */
import type { Psbt } from 'bitcoinjs-lib';
import { checkOptions } from '../../core/arguments.js';
import { concatBytes, equalBytes } from '../../core/bytes.js';
import { signedInputs } from '../../policy/content/bitcoin/signed.js';
import type { Key, OrderOptions } from './connect.js';

/**
 * Signs all inputs of `psbt` with `key` or with keys derived from it, and adds the signatures to `psbt`. If
 * an input belongs to a derived key, it must name that key in `bip32Derivation`, or in `tapBip32Derivation`
 * for Taproot. See docs/integrations/bitcoin.md.
 */
export async function signPsbt(psbt: Psbt, key: Key, options: OrderOptions = {}): Promise<void> {
  checkOptions(options, ['note', 'idempotencyKey']);
  const message = psbt.toBuffer();
  const signatures = await key.signAll([{ kind: 'bitcoin', message }], options);
  const { point } = key;
  // Compress the public key: 2 or 3 for the parity of y, followed by x.
  const own = concatBytes(Uint8Array.of(2 + (point[64]! & 1)), point.subarray(1, 33));
  const inputs = signedInputs(message, { next: () => signatures.shift()!, publicKey: own });
  for (const [index, signed] of inputs.entries()) {
    const input = psbt.data.inputs[index]!;
    if ('tapKeySig' in signed) {
      input.witnessUtxo ??= { script: signed.coin.script, value: signed.coin.amount };
      input.tapInternalKey ??= signed.internalKey;
      input.tapKeySig = signed.tapKeySig;
      continue;
    }
    const { publicKey: pubkey, signature, redeemScript } = signed;
    // Set only the missing fields, because bitcoinjs-lib throws if a field is already set.
    if (redeemScript !== undefined && input.redeemScript === undefined)
      psbt.updateInput(index, { redeemScript });
    if (!input.partialSig?.some((other) => equalBytes(other.pubkey, pubkey)))
      psbt.updateInput(index, { partialSig: [{ pubkey, signature }] });
  }
}
