/** The inputs of a PSBT: whose coins they spend, how much, and what is signed for each. */
import type { Transaction } from '@scure/btc-signer';
import { equalBytes, toHex } from '../../core/bytes.js';
import type { Path } from '../../crypto/curve/derivation.js';
import type { Wallet } from '../catalog.js';
import { type Context, type Digest, refusal } from '../kind.js';
import { catalogFile } from '../names.js';
import { Multisig } from './multisig.js';
import { notOfKey, type OwnKeys } from './own-keys.js';
import { isP2wsh, isTaproot, type Lock, lockOfKey } from './scripts.js';
import { SIGHASH_DEFAULT, taprootDigestOf } from './taproot.js';
import { taprootOwner } from './taproot-inputs.js';
import { type Coin, coinOf, digestOf, type PsbtInput, SIGHASH_ALL } from './transaction.js';

/** Who spends a coin. */
interface Holder {
  readonly lock: Lock;
  /** Of the key that signs. */
  readonly path: Path;
  /** The index of the address in its wallet. */
  readonly index: number;
  /** `undefined`: the key holds the coin alone. */
  readonly wallet?: Multisig | undefined;
}

export interface Input extends Holder, Digest {
  /** The output that is spent, as block explorers name it. */
  readonly name: string;
  readonly amount: bigint;
  /** How many confirmations the coin must have before nodes take the transaction (BIP-68); 0 for none. */
  readonly confirmations: number;
}

export const FINAL = 2 ** 32 - 1;

/** All inputs. They spend coins of the key alone, or all of them coins of one of `wallets`. */
export function inputsOf(transaction: Transaction, keys: OwnKeys, context: Context): readonly Input[] {
  const { wallets = [] } = context;
  const inputs: Omit<Input, 'digest'>[] = [];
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
    const holder =
      singleHolder(input, coin, which, keys) ??
      (first && sharedHolder(input, coin, which, [first])) ??
      sharedHolder(input, coin, which, listed(wallets, keys));
    // Nobody can tell who owns a foreign input: the next PSBT might have it signed here.
    if (holder === undefined) throw foreign(input, coin, which, catalogFile(context));
    if (index > 0 && holder.wallet !== first)
      throw refusal(
        `${which} spends from a different wallet than input 1`,
        'spend the coins of each wallet, and those of the key alone, in a transaction of their own',
      );
    checkAmount(input, coin, holder.lock, transaction.inputsLength, which);
    checkSighash(input, keys, which);
    const confirmations = confirmationsOf(input, transaction.version, keys, which);
    const name = `${toHex(input.txid!)}:${input.index}`;
    if (inputs.some((other) => other.name === name))
      throw refusal('the transaction spends an output twice', 'remove one of the two inputs');
    inputs.push({ ...holder, name, amount: coin.amount, confirmations });
  }
  const coins = inputs.map(({ lock, amount }) => ({ script: lock.script, amount }));
  return inputs.map((input, index) => ({
    ...input,
    digest: keys.isTaproot
      ? taprootDigestOf(transaction, index, coins)
      : digestOf(transaction, index, input.lock, input.amount),
  }));
}

function singleHolder(input: PsbtInput, { script }: Coin, which: string, keys: OwnKeys): Holder | undefined {
  const own = keys.isTaproot
    ? taprootOwner(input, script, which, keys)
    : keys.ownerOf(script, input.bip32Derivation ?? []);
  return own && { ...own, index: own.path.at(-1) ?? 0 };
}

function* listed(wallets: readonly Wallet[], keys: OwnKeys): Generator<Multisig> {
  for (const wallet of wallets) yield new Multisig(wallet, keys);
}

function sharedHolder(
  { bip32Derivation = [], partialSig = [], witnessScript }: PsbtInput,
  { script }: Coin,
  which: string,
  wallets: Iterable<Multisig>,
): Holder | undefined {
  for (const wallet of wallets) {
    const found = wallet.find(script, bip32Derivation);
    if (found === undefined) continue;
    // Where the key stands for two signers, each request adds the signature of one.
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

/** Why an input that nobody here holds is refused. */
function foreign(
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
  return notOfKey(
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

/** No output holds more satoshis. */
const ALL_COINS = 2_100_000_000_000_000n;

/**
 * A SegWit signature covers the amount of its own input only, so a lie makes just that signature void. With two inputs, two PSBTs
 * could each lie about the other one, and the two good signatures would pay a fee that nobody has seen (CVE-2020-14199).
 * A signature of Taproot covers the amounts of all inputs, so a lie makes all signatures void.
 */
function checkAmount(input: PsbtInput, { amount }: Coin, lock: Lock, count: number, which: string): void {
  if (input.nonWitnessUtxo === undefined && lock.internalKey === undefined) {
    if (lock.isLegacy)
      throw lacksPrevious(which, 'the fee could be any, since a signature for P2PKH covers no amount');
    if (count > 1) throw lacksPrevious(which, 'the fee of a transaction with several inputs could be any');
  }
  if (amount > ALL_COINS)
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

/** The flag that turns off the delay of an input, and the bits that say how long it is (BIP-68). */
const [NO_DELAY, DELAY] = [2 ** 31, 0xffff];

/**
 * Wallets that follow BIP-326, such as Sparrow, lock a Taproot input for as many blocks as its coin has confirmations, which delays
 * nothing. No party sees the chain, so approvers are shown that number. Every other relative lock is refused.
 */
function confirmationsOf(
  { sequence = FINAL }: PsbtInput,
  version: number,
  { isTaproot }: OwnKeys,
  which: string,
): number {
  // Nodes read the version without a sign.
  const isLocked = version >>> 0 >= 2 && sequence < NO_DELAY && (sequence & DELAY) !== 0;
  if (!isLocked) return 0;
  if (isTaproot && sequence <= DELAY) return sequence;
  throw refusal(`${which} can be spent only after a delay`, 'set its sequence number to fffffffd');
}
