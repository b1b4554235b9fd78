/** The outputs of a PSBT: payments, change, and data. */
import { Address, OutScript, type Transaction } from '@scure/btc-signer';
import { equalBytes, toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import type { Path } from '../../crypto/curve/derivation.js';
import { type Context, refusal } from '../kind.js';
import { type Network, networkOf } from '../networks.js';
import type { Input } from './inputs.js';
import { Multisig } from './multisig.js';
import { OwnKeys, type OwnScript, SUB_ACCOUNTS } from './own-keys.js';
import type { Derivations } from './scripts.js';
import { namesOtherKey, scriptsIn, taprootDerivations } from './taproot.js';

export interface Payment {
  readonly address: string;
  readonly amount: bigint;
  /** The listed wallet that has the address, if the PSBT proves it. */
  readonly home?: Home | undefined;
}

export interface Home {
  readonly wallet: Multisig;
  readonly index: number;
}

/** Where change returns. */
interface Place {
  /** Of the key that can spend it; in a multisig wallet, of each signer that is derived from the key. */
  readonly paths: readonly Path[];
  /** The index of the address in its wallet. */
  readonly index: number;
  /** Of change outside the standard branches: see {@link branchOf}. */
  readonly branch?: string | undefined;
}

export interface Change extends Payment, Place {}

export interface Outputs {
  readonly payments: readonly Payment[];
  /** The largest first, since the audit log may not have room for all paths. */
  readonly change: readonly Change[];
  /** The scripts of outputs that begin with OP_RETURN. They have no value. */
  readonly data: readonly Uint8Array[];
}

const OP_RETURN = 0x6a;

export function outputsOf(
  transaction: Transaction,
  inputs: readonly Input[],
  keys: OwnKeys,
  context: Context,
): Outputs {
  const network = networkOf(context.key);
  const homeOf = homesIn(context);
  const [payments, change, data]: [Payment[], Change[], Uint8Array[]] = [[], [], []];
  const outputs: (readonly [Payment, Place | undefined])[] = [];
  /** What the inputs of each branch are worth beyond its outputs. */
  const surplus = new Map<string, bigint>();
  const add = (branch: string, amount: bigint): unknown =>
    surplus.set(branch, (surplus.get(branch) ?? 0n) + amount);
  for (const input of inputs) add(branchOf(input), input.amount);
  for (let index = 0; index < transaction.outputsLength; index += 1) {
    const output = transaction.getOutput(index);
    const { script = new Uint8Array(), amount = 0n, bip32Derivation = [] } = output;
    const which = `output ${index + 1} of the transaction`;
    if (script[0] === OP_RETURN) {
      if (amount !== 0n)
        throw refusal(`${which} destroys coins: it has data (OP_RETURN) and a value`, 'set its value to 0');
      data.push(script);
      continue;
    }
    const address = addressOn(network, script);
    if (address === undefined)
      throw refusal(`${which} has no address`, 'pay to an address: raw scripts cannot be decoded');
    const place = placeOf(script, output, inputs, keys);
    if (place?.branch !== undefined) add(place.branch, -amount);
    outputs.push([{ address, amount, home: place ? undefined : homeOf(script, bip32Derivation) }, place]);
  }
  // Anybody can send a tiny coin to a secret path and spend it here. So such a branch may keep coins, and never gain any.
  for (const [output, place] of outputs)
    if (place === undefined || (place.branch !== undefined && surplus.get(place.branch)! < 0n))
      payments.push(output);
    else change.push({ ...output, ...place });
  return { payments, change: change.sort((a, b) => Number(b.amount - a.amount)), data };
}

/** Whether the descriptors that `keys` prints, for the stored key or one of its first sub-accounts, cover the script. */
function isStandard({ lock, path }: OwnScript): boolean {
  const [, branch = 0, account = 0] = path.toReversed();
  const isNative = !lock.isLegacy && lock.redeemScript === undefined;
  return isNative && [0, 2, 3].includes(path.length) && branch <= 1 && account < SUB_ACCOUNTS;
}

/** Names the script type, account and branch. Branches 0 and 1 count as one. Each script of the stored key is a branch of its own. */
function branchOf({ lock: { script }, path }: OwnScript): string {
  if (path.length === 0) return toHex(script);
  // The script types differ in length.
  return `${script.length} ${path.slice(0, -2)} ${path.slice(-2, -1).map((branch) => Math.max(branch, 1))}`;
}

/** The address that stands for just this script. */
function addressOn({ prefixes }: Network, script: Uint8Array): string | undefined {
  try {
    const coder = Address(prefixes);
    const address = coder.encode(OutScript.decode(script));
    return equalBytes(OutScript.encode(coder.decode(address)), script) ? address : undefined;
  } catch {
    return undefined;
  }
}

/** Highest index at which a wallet that has lost its notes would still look. */
const MAX_INDEX = 1_000_000;

/** Finds the listed wallet of a payee. The search counts its steps apart, and gives up past their limit: a name is no reason to refuse. */
function homesIn({
  key,
  wallets = [],
}: Context): (script: Uint8Array, derivations: Derivations) => Home | undefined {
  const keys = new OwnKeys(key);
  const listed = wallets.map((wallet) => new Multisig(wallet, keys));
  return (script, derivations) => {
    try {
      for (const wallet of listed) {
        const index = wallet.find(script, derivations)?.index;
        if (index !== undefined && index <= MAX_INDEX) return { wallet, index };
      }
    } catch (error) {
      if (!(error instanceof MpcError && error.code === 'CONTENT')) throw error;
    }
    return undefined;
  };
}

/** Where an output returns to the wallet of the inputs; `undefined` for a payment. */
function placeOf(
  script: Uint8Array,
  output: ReturnType<Transaction['getOutput']>,
  inputs: readonly Input[],
  keys: OwnKeys,
): Place | undefined {
  const derivations = keys.isTaproot ? taprootDerivations(output) : (output.bip32Derivation ?? []);
  const { wallet } = inputs[0]!;
  if (wallet !== undefined) {
    // An output of the key alone is a payment here: its coins leave the cosigners.
    const found = wallet.find(script, derivations);
    if (found === undefined || found.index > MAX_INDEX || found.own.length === 0) return undefined;
    return { paths: found.own.map(({ path }) => path), index: found.index };
  }
  const own = keys.ownerOf(script, derivations, (path) => isFindable(path, inputs));
  // A wallet of SegWit addresses does not look for P2PKH.
  if (own === undefined || (own.lock.isLegacy && !inputs.some(({ lock }) => lock.isLegacy))) return undefined;
  if (keys.isTaproot && (scriptsIn(output) !== undefined || namesOtherKey(output, own.lock)))
    return undefined;
  return {
    paths: [own.path],
    index: own.path.at(-1) ?? 0,
    branch: isStandard(own) ? undefined : branchOf(own),
  };
}

/**
 * Whether somebody who has the key but not this transaction would find the coins at `path`: beside those of an input, as
 * `1/7` is beside `0/5`. Otherwise whoever made the PSBT could hide them, and ask for a ransom.
 */
export function isFindable(path: Path, inputs: readonly Input[]): boolean {
  const [last = 0, chain = 0] = path.toReversed();
  const account = (of: Path) => of.slice(0, -2).join('/');
  const isBeside = ({ path: other }: Input) =>
    other.length === path.length &&
    account(other) === account(path) &&
    (chain <= 1 || chain === other.at(-2));
  return path.length === 0 || (last <= MAX_INDEX && inputs.some(isBeside));
}
