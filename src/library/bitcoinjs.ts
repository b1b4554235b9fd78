/** Signs a PSBT of bitcoinjs-lib. Approvers read the whole payment. */
import type { Psbt } from 'bitcoinjs-lib';
import { signedInputs } from '../content/bitcoin/signed.js';
import { concatBytes, equalBytes } from '../core/bytes.js';
import { checkOptions } from './arguments.js';
import type { Key, OrderOptions } from './connect.js';

/**
 * Adds the signatures of `key`, and of keys derived from it, to all inputs. An input of a derived key names it by `bip32Derivation`,
 * or in Taproot by `tapBip32Derivation`. docs/integrations/bitcoin.md says which inputs can be signed.
 */
export async function signPsbt(psbt: Psbt, key: Key, options: OrderOptions = {}): Promise<void> {
  checkOptions(options, ['note', 'idempotencyKey']);
  const message = psbt.toBuffer();
  const signatures = await key.signAll([{ kind: 'bitcoin', message }], options);
  const { point } = key;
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
    // bitcoinjs-lib refuses a field that it has already.
    if (redeemScript !== undefined && input.redeemScript === undefined)
      psbt.updateInput(index, { redeemScript });
    if (!input.partialSig?.some((other) => equalBytes(other.pubkey, pubkey)))
      psbt.updateInput(index, { partialSig: [{ pubkey, signature }] });
  }
}
