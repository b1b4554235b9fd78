/**
 * Inserts signatures into a partially signed Bitcoin transaction (PSBT). BIP-174 and BIP-370 call this the
 * Signer role.
 */
import { Script, type Transaction } from '@scure/btc-signer';
import { RawOutput } from '@scure/btc-signer/script.js';
import { concatBytes, equalBytes } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { isSignature } from '../../../mpc/crypto/curve/ecdsa.js';
import { entry, type PsbtEntry, withEntries } from './entries.js';
import { encodingsOf, isTaproot, type LockingScript, lockOfKey, locksOfScript } from './scripts.js';
import { lockOfInternalKey, taprootDerivations, xOnly } from './taproot.js';
import { type Coin, coinOf, digestOf, SIGHASH_ALL, transactionOf } from './transaction.js';

const GLOBAL_TX_MODIFIABLE = 0x06;
const IN_PARTIAL_SIG = 0x02;
const IN_REDEEM_SCRIPT = 0x04;
const IN_WITNESS_UTXO = 0x01;
const IN_TAP_KEY_SIG = 0x13;
const IN_TAP_INTERNAL_KEY = 0x17;
/**
 * The bits of the entry `GLOBAL_TX_MODIFIABLE` that allow inputs and outputs to be added. Signing clears
 * these bits, because any addition would invalidate the signatures.
 */
const MODIFIABLE = 0b11;

export type SignedInput = EcdsaInput | TaprootInput;

/**
 * The data to add to a Taproot input. Besides the signature, it has the public key (`internalKey`) and the
 * output that the input spends (`coin`). Some wallets need these two values to complete the input.
 */
interface TaprootInput {
  readonly tapKeySig: Uint8Array;
  readonly internalKey: Uint8Array;
  readonly coin: Coin;
}

interface EcdsaInput {
  readonly publicKey: Uint8Array;
  /** The DER signature, followed by the sighash type byte. */
  readonly signature: Uint8Array;
  /** The redeem script of a P2SH output. A wallet needs it to complete the input. */
  readonly redeemScript: Uint8Array | undefined;
}

/**
 * The source of the signatures for a PSBT. Each call of `next` returns the signature for the next input.
 * `publicKey` is the signing key's compressed public key.
 */
interface PsbtSignatures {
  readonly next: () => { readonly der: Uint8Array; readonly compact: Uint8Array };
  readonly publicKey: Uint8Array;
}

/** Returns the data to add to each input of `psbt`. `decodePsbt` must already have accepted `psbt`. */
export function signedInputs(psbt: Uint8Array, signatures: PsbtSignatures): readonly SignedInput[] {
  const transaction = transactionOf(psbt);
  const own = encodingsOf(signatures.publicKey);
  return Array.from({ length: transaction.inputsLength }, (_, index): SignedInput => {
    const input = transaction.getInput(index);
    const coin = coinOf(input)!;
    if (isTaproot(coin.script)) {
      const named = [xOnly(signatures.publicKey), ...taprootDerivations(input).map(([each]) => each)];
      const internalKey = named.find((each) => lockOfInternalKey(each, coin.script));
      invariant(internalKey !== undefined, 'a signature belongs to no key of its input');
      return { tapKeySig: signatures.next().compact, internalKey, coin };
    }
    const { der } = signatures.next();
    const signer = singleSigner(transaction, index, own) ?? findCosigner(transaction, index, der);
    invariant(signer !== undefined, 'a signature belongs to no key of its input');
    const signature = concatBytes(der, Uint8Array.of(SIGHASH_ALL));
    return { publicKey: signer.publicKey, signature, redeemScript: signer.lock.redeemScript };
  });
}

interface InputSigner {
  readonly publicKey: Uint8Array;
  readonly lock: LockingScript;
}

/**
 * Finds the public key that can spend an input alone. Returns undefined for a multisig input. The candidates
 * are the signer's public key in each of its encodings (`own`), and the public keys that the input lists. The
 * input may list unrelated keys, so each candidate is checked against the script of the spent output.
 */
function singleSigner(
  transaction: Transaction,
  index: number,
  own: readonly Uint8Array[],
): InputSigner | undefined {
  const input = transaction.getInput(index);
  for (const publicKey of [...own, ...(input.bip32Derivation ?? []).map(([named]) => named)]) {
    const lock = lockOfKey(publicKey, coinOf(input)!.script);
    if (lock !== undefined) return { publicKey, lock };
  }
  return undefined;
}

/**
 * Finds the cosigner of a multisig input that made the signature `der`. It tries to verify `der` with each
 * public key in the input's multisig script.
 */
function findCosigner(transaction: Transaction, index: number, der: Uint8Array): InputSigner | undefined {
  const input = transaction.getInput(index);
  const { script, amount } = coinOf(input)!;
  const lock = locksOfScript(input.witnessScript!).find((each) => equalBytes(each.script, script))!;
  const digest = digestOf(transaction, index, lock, amount);
  const curve = curveByName('secp256k1');
  const publicKey = Script.decode(lock.scriptCode)
    .filter((item) => item instanceof Uint8Array)
    .find((item) => item.length === 33 && isSignature(curve, curve.point(item)!, digest, der));
  return publicKey && { publicKey, lock };
}

function entriesOf(input: SignedInput): readonly PsbtEntry[] {
  if ('tapKeySig' in input)
    return [
      entry(Uint8Array.of(IN_WITNESS_UTXO), RawOutput.encode(input.coin)),
      entry(Uint8Array.of(IN_TAP_KEY_SIG), input.tapKeySig),
      entry(Uint8Array.of(IN_TAP_INTERNAL_KEY), input.internalKey),
    ];
  const { publicKey, signature, redeemScript } = input;
  const added = [entry(Uint8Array.of(IN_PARTIAL_SIG, ...publicKey), signature)];
  if (redeemScript !== undefined) added.push(entry(Uint8Array.of(IN_REDEEM_SCRIPT), redeemScript));
  return added;
}

/**
 * Adds one signature to each input of `psbt`, and returns the result in base64. An existing signature by the
 * same key is replaced. All unrelated entries are kept.
 */
export function signedPsbt(psbt: Uint8Array, signatures: PsbtSignatures): string {
  const inputs = signedInputs(psbt, signatures);
  const signed = withEntries(psbt, 1 + inputs.length, (entries, map) => {
    if (map === 0)
      return entries.map((each) =>
        equalBytes(each.key, Uint8Array.of(GLOBAL_TX_MODIFIABLE))
          ? entry(each.key, Uint8Array.of(each.value[0]! & ~MODIFIABLE))
          : each,
      );
    const added = entriesOf(inputs[map - 1]!);
    return [...entries.filter(({ key }) => !added.some((each) => equalBytes(each.key, key))), ...added];
  });
  return Buffer.from(signed).toString('base64');
}
