/**
 * Decodes the inputs of a partially signed Bitcoin transaction (PSBT). Each input spends a coin, which is an
 * output of a previous transaction. This file finds the owner and the amount of each coin, and computes the
 * digest to sign for each input.
 */
import type { Transaction } from '@scure/btc-signer';
import { equalBytes, toHex } from '../../../core/bytes.js';
import type { Path } from '../../../mpc/crypto/curve/derivation.js';
import type { Wallet } from '../catalog.js';
import { type DecoderContext, type DigestToSign, refusal } from '../message-type.js';
import { catalogFile } from '../names.js';
import { MultisigWallet } from './multisig.js';
import { type OwnKeys, otherKeyError } from './own-keys.js';
import { isP2wsh, isTaproot, type LockingScript, lockOfKey } from './scripts.js';
import { SIGHASH_DEFAULT, taprootDigestOf } from './taproot.js';
import { taprootOwner } from './taproot-inputs.js';
import { type Coin, coinOf, digestOf, type PsbtInput, SIGHASH_ALL } from './transaction.js';

/**
 * The owner of a coin: the signing key, a key derived from it, or a multisig wallet in which such a key is a
 * cosigner.
 */
interface CoinOwner {
  readonly lock: LockingScript;
  /** The derivation path of the key that signs the input. */
  readonly path: Path;
  /** The index of the coin's address among the addresses of its wallet. */
  readonly index: number;
  /** The multisig wallet that owns the coin. Undefined if the key can spend the coin alone. */
  readonly wallet?: MultisigWallet | undefined;
}

export interface DecodedInput extends CoinOwner, DigestToSign {
  /** Identifies the coin that the input spends, as `txid:index`. */
  readonly name: string;
  readonly amount: bigint;
  /**
   * The number of confirmations that the coin needs before nodes accept the transaction (BIP-68), or 0 if the
   * input has no relative timelock.
   */
  readonly confirmations: number;
}

export const FINAL_SEQUENCE = 2 ** 32 - 1;

/**
 * Decodes all inputs. Throws a `CONTENT` error unless one of the following is true:
 *
 * - All coins belong to the signing key, or to keys derived from it.
 * - All coins belong to the same multisig wallet, and the configuration lists that wallet.
 */
export function inputsOf(
  transaction: Transaction,
  keys: OwnKeys,
  context: DecoderContext,
): readonly DecodedInput[] {
  const { wallets = [] } = context;
  const inputs: Omit<DecodedInput, 'digest'>[] = [];
  for (let index = 0; index < transaction.inputsLength; index += 1) {
    const input = transaction.getInput(index);
    const which = `input ${index + 1} of the transaction`;
    const coin = coinOf(input);
    if (coin === undefined) throw lacksCoin(which, keys);
    if (isTaproot(coin.script) && !keys.isTaproot)
      throw refusal(
        `${which} spends a Taproot output, which needs the Schnorr signature of a key on BIP-340`,
        'use the key on BIP-340 that holds the coin, in a transaction of its own: a key on secp256k1 only pays to Taproot',
      );
    const first = inputs[0]?.wallet;
    const owner =
      singleKeyOwner(input, coin, which, keys) ??
      (first && multisigOwner(input, coin, which, [first])) ??
      multisigOwner(input, coin, which, multisigWalletsOf(wallets, keys));
    // Reject the transaction if an input seems to belong to somebody else. The PSBT may be hiding that the
    // coin belongs to the signing key. An attacker could submit the same transaction twice, and each time
    // disguise a different half of the key's coins as somebody else's. All inputs would get signed, but
    // approvers would never see the full amount.
    if (owner === undefined) throw foreignInputError(input, coin, which, catalogFile(context));
    if (index > 0 && owner.wallet !== first)
      throw refusal(
        `${which} spends from a different wallet than input 1`,
        'spend the coins of each wallet, and those of the key alone, in a transaction of their own',
      );
    checkAmount(input, coin, owner.lock, transaction.inputsLength, which);
    checkSighash(input, keys, which);
    const confirmations = confirmationsOf(input, transaction.version, keys, which);
    const name = `${toHex(input.txid!)}:${input.index}`;
    if (inputs.some((other) => other.name === name))
      throw refusal('the transaction spends an output twice', 'remove one of the two inputs');
    inputs.push({ ...owner, name, amount: coin.amount, confirmations });
  }
  const coins = inputs.map(({ lock, amount }) => ({ script: lock.script, amount }));
  return inputs.map((input, index) => ({
    ...input,
    digest: keys.isTaproot
      ? taprootDigestOf(transaction, index, coins)
      : digestOf(transaction, index, input.lock, input.amount),
  }));
}

function singleKeyOwner(
  input: PsbtInput,
  { script }: Coin,
  which: string,
  keys: OwnKeys,
): CoinOwner | undefined {
  const own = keys.isTaproot
    ? taprootOwner(input, script, which, keys)
    : keys.ownerOf(script, input.bip32Derivation ?? []);
  return own && { ...own, index: own.path.at(-1) ?? 0 };
}

function* multisigWalletsOf(wallets: readonly Wallet[], keys: OwnKeys): Generator<MultisigWallet> {
  for (const wallet of wallets) yield new MultisigWallet(wallet, keys);
}

function multisigOwner(
  { bip32Derivation = [], partialSig = [], witnessScript }: PsbtInput,
  { script }: Coin,
  which: string,
  wallets: Iterable<MultisigWallet>,
): CoinOwner | undefined {
  for (const wallet of wallets) {
    const found = wallet.find(script, bip32Derivation);
    if (found === undefined) continue;
    // Several of the wallet's cosigners may be keys that are derived from the signing key. One signing
    // request adds only one signature to an input, so prefer a cosigner that has not signed yet.
    const isMissing = (publicKey: Uint8Array) => !partialSig.some(([other]) => equalBytes(other, publicKey));
    const signer = found.own.find(({ publicKey }) => isMissing(publicKey)) ?? found.own[0];
    if (signer === undefined)
      throw refusal(
        `${which} spends from a listed wallet of which this key is not a signer`,
        'sign with another key; for a derived key, give its origin in the descriptor, as `keys` prints it',
      );
    if (witnessScript === undefined || !equalBytes(witnessScript, found.lock.scriptCode))
      throw refusal(
        `${which} comes without its witness script`,
        'add the script (PSBT_IN_WITNESS_SCRIPT): without it nobody can finalise the input',
      );
    return { lock: found.lock, path: signer.path, index: found.index, wallet };
  }
  return undefined;
}

/** Returns the error for an input that belongs neither to the key nor to a configured multisig wallet. */
function foreignInputError(
  { bip32Derivation = [], witnessScript }: PsbtInput,
  { script }: Coin,
  which: string,
  file: string,
): Error {
  if (isP2wsh(script) || witnessScript !== undefined)
    return bip32Derivation.length === 0
      ? refusal(
          `${which} spends from a script, and names no paths of its keys`,
          `add the BIP-32 paths (PSBT_IN_BIP32_DERIVATION), and list the descriptor of the wallet in \`wallets\`, in ${file}`,
        )
      : refusal(
          `${which} spends from a script of no wallet in the list \`wallets\``,
          `list the descriptor of the multisig wallet in ${file}`,
        );
  return otherKeyError(
    which,
    bip32Derivation.find(([publicKey]) => lockOfKey(publicKey, script)),
    'spend P2WPKH or P2PKH outputs of this key; for derived keys, add their BIP-32 paths (PSBT_IN_BIP32_DERIVATION)',
  );
}

const lacksPrevious = (which: string, why: string): Error =>
  refusal(
    `${which} comes without the whole transaction that it spends from`,
    `add that transaction (PSBT_IN_NON_WITNESS_UTXO): without it ${why}`,
  );

const lacksCoin = (which: string, { isTaproot }: OwnKeys): Error =>
  isTaproot
    ? refusal(
        `${which} does not state the output that it spends`,
        'add that output (PSBT_IN_WITNESS_UTXO): a signature of Taproot covers the amounts and scripts of all inputs',
      )
    : lacksPrevious(which, 'nobody can tell the amount, and so the fee');

/** The total supply of 21 million bitcoins, in satoshis. No output can hold more. */
const MAX_SATOSHIS = 2_100_000_000_000_000n;

/**
 * Throws unless the amount of the input can be trusted. The amount is proven if the PSBT includes the
 * previous transaction, which created the coin. Otherwise the PSBT merely claims the amount, and a false
 * amount could hide a large fee. Whether the claim is enough depends on the type of the input:
 *
 * - A P2PKH signature covers no amount, so the previous transaction is always required.
 * - A SegWit signature covers only the amount of its own input, so a false amount invalidates only that
 *   signature. That is enough for a single input. With two inputs, an attacker could submit two PSBTs, each
 *   with a false amount for a different input. Each PSBT would yield one valid signature. The two signatures
 *   together would pay a fee that no approver has seen (CVE-2020-14199).
 * - A Taproot signature covers the amounts of all inputs, so one false amount invalidates all signatures.
 */
function checkAmount(
  input: PsbtInput,
  { amount }: Coin,
  lock: LockingScript,
  count: number,
  which: string,
): void {
  if (input.nonWitnessUtxo === undefined && lock.internalKey === undefined) {
    if (lock.isLegacy)
      throw lacksPrevious(which, 'the fee could be any, since a signature for P2PKH covers no amount');
    if (count > 1) throw lacksPrevious(which, 'the fee of a transaction with several inputs could be any');
  }
  if (amount > MAX_SATOSHIS)
    throw refusal(`${which} claims more than 21 million bitcoins`, 'have the wallet write the PSBT again');
  if (amount <= 0n)
    throw refusal(
      `${which} has the value 0: its signature could be the proof of any message (BIP-322)`,
      `leave out the input${lock.internalKey === undefined ? '; sign a message as type bitcoin-message' : ''}`,
    );
}

function checkSighash({ sighashType }: PsbtInput, { isTaproot }: OwnKeys, which: string): void {
  if (sighashType === undefined) return;
  if (isTaproot && sighashType !== SIGHASH_DEFAULT)
    throw refusal(
      `${which} asks for the sighash type ${sighashType}: Taproot is signed with the default type only`,
      'use SIGHASH_DEFAULT (0), which covers the whole transaction, or leave out PSBT_IN_SIGHASH_TYPE',
    );
  if (!isTaproot && sighashType !== SIGHASH_ALL)
    throw refusal(`${which} asks for a signature on a part of the transaction`, 'use SIGHASH_ALL');
}

/**
 * Two parts of an input's sequence number (BIP-68). The bit `LOCK_DISABLED_BIT` disables the relative
 * timelock. The bits in `LOCK_LENGTH_MASK` hold the length of the lock.
 */
const LOCK_DISABLED_BIT = 2 ** 31;
const LOCK_LENGTH_MASK = 0xffff;

/**
 * Returns the relative timelock of an input in blocks, or 0 if it has none. Nodes reject the transaction
 * until the coin has that many confirmations. Throws `CONTENT` for a lock that is given as a time, and for
 * any lock on an input that is not Taproot.
 *
 * Taproot wallets that follow BIP-326, such as Sparrow, set a harmless lock: the number of confirmations that
 * the coin already has. The parties do not see the blockchain, so they cannot tell whether a lock is
 * harmless. Approvers are therefore shown its length.
 */
function confirmationsOf(
  { sequence = FINAL_SEQUENCE }: PsbtInput,
  version: number,
  { isTaproot }: OwnKeys,
  which: string,
): number {
  // BIP-68 applies from transaction version 2 on. `>>> 0` reads the version as an unsigned number, as Bitcoin
  // nodes do.
  const isLocked = version >>> 0 >= 2 && sequence < LOCK_DISABLED_BIT && (sequence & LOCK_LENGTH_MASK) !== 0;
  if (!isLocked) return 0;
  if (isTaproot && sequence <= LOCK_LENGTH_MASK) return sequence;
  throw refusal(`${which} can be spent only after a delay`, 'set its sequence number to fffffffd');
}
