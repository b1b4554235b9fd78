/**
 * `bitcoin`: a PSBT (BIP-174, BIP-370) that spends coins of this key and of keys derived from it, on P2WPKH outputs, plain
 * or in P2SH. Each input gets a digest (BIP-143) that covers the whole transaction (SIGHASH_ALL).
 */
import type { Transaction } from '@scure/btc-signer';
import { concatBytes, equalBytes, toHex } from '../../core/bytes.js';
import type { Path } from '../../crypto/curve/derivation.js';
import { decimal } from '../amount.js';
import { BASE64, HEX } from '../forms.js';
import {
  countOf,
  type Digest,
  type Field,
  type Kind,
  refusal,
  type Signer,
  type SigningKey,
  sha256,
  timeText,
} from '../kind.js';
import { PSBT_MAGIC, type SignedInput, withSignatures } from './signed.js';
import { checkSize } from './size.js';

export const bitcoin: Kind = {
  about: 'a Bitcoin transaction as a PSBT with all previous transactions',
  hash: 'double SHA-256',
  curves: ['secp256k1'],
  forms: {
    fits: (message) => equalBytes(message.subarray(0, PSBT_MAGIC.length), PSBT_MAGIC),
    texts: [HEX, BASE64],
  },
  signed: { write: signedPsbt },
  read: async (message, context) => {
    if (context.path !== undefined && context.path.length > 0)
      throw refusal('a PSBT names the derived keys itself', 'leave out the path');
    const [library, { ripemd160 }] = await load();
    const transaction = parse(message, library);
    const wallet = new Wallet(context.key, library, ripemd160);
    const inputs = inputsOf(transaction, wallet);
    const outputs = outputsOf(transaction, wallet, inputs);
    const payments = outputs.filter(({ path }) => path === undefined);
    const amount = sum(payments);
    const fee = sum(inputs) - sum(outputs);
    if (fee < 0n) throw refusal('the transaction pays more than it spends', 'correct its amounts');
    const to = payments.map(({ address }) => address);
    const what = `a payment of ${coins(amount)} to ${to[0]}${to.length > 1 ? ` and ${to.length - 1} more` : ''}`;
    return {
      summary: `${to.length === 0 ? 'a payment from the key to itself' : what}, fee ${coins(fee)}`,
      fields: [
        ...payments.map(({ address, amount }) => ({ name: 'to', value: `${address}: ${coins(amount)}` })),
        { name: 'fee', value: coins(fee) },
        ...outputs.flatMap(({ address, amount, path }) =>
          path === undefined
            ? []
            : [{ name: 'back', value: `${address}: ${coins(amount)}, ${keyText(path)}` }],
        ),
        ...inputs.map(({ name, amount, path }) => ({
          name: 'from',
          value: `${name}: ${coins(amount)}, ${keyText(path)}`,
        })),
        ...lockField(transaction),
      ],
      facts: { asset: 'BTC', function: 'transfer', to, amount: decimal(amount, 8), fee: decimal(fee, 8) },
      digests: inputs.map(({ digest, path }) => ({ digest, path })),
    };
  },
};

type Library = typeof import('@scure/btc-signer');

type Ripemd160 = (message: Uint8Array) => Uint8Array;

const load = () => Promise.all([import('@scure/btc-signer'), import('@noble/hashes/legacy.js')]);

/** The PSBT in base64 with its signatures. The signers have derived each key that the PSBT names, and compared it. */
async function signedPsbt(message: Uint8Array, { next, publicKey: own }: Signer): Promise<string> {
  const [library, { ripemd160 }] = await load();
  const transaction = parse(message, library);
  const inputs = Array.from({ length: transaction.inputsLength }, (_, at): SignedInput => {
    const { nonWitnessUtxo, index = 0, bip32Derivation = [] } = transaction.getInput(at);
    const isSpent = (script: Uint8Array) => equalBytes(script, nonWitnessUtxo!.outputs[index]!.script);
    const keys = [own, ...bip32Derivation.map(([key]) => key)];
    const publicKey = keys.find((key) => scriptsOf(key, ripemd160).some(isSpent))!;
    const plain = scriptsOf(publicKey, ripemd160)[0]!;
    const signature = concatBytes(next().der, Uint8Array.of(SIGHASH_ALL));
    return { publicKey, signature, redeemScript: isSpent(plain) ? undefined : plain };
  });
  return Buffer.from(withSignatures(message, inputs)).toString('base64');
}

/** P2WPKH of the key, plain and in P2SH (BIP-141). */
function scriptsOf(publicKey: Uint8Array, ripemd160: Ripemd160): readonly Uint8Array[] {
  if (publicKey.length !== 33) return [];
  const plain = concatBytes(Uint8Array.of(0, 20), ripemd160(sha256(publicKey)));
  return [plain, concatBytes(Uint8Array.of(0xa9, 20), ripemd160(sha256(plain)), Uint8Array.of(0x87))];
}

const coins = (amount: bigint): string => `${decimal(amount, 8)} BTC`;
const sum = (items: readonly { readonly amount: bigint }[]): bigint =>
  items.reduce((total, { amount }) => total + amount, 0n);
const keyText = (path: Path): string => (path.length === 0 ? 'this key' : `derived key ${path.join('/')}`);

/** The most inputs that are signed at a time, and the most outputs that somebody reads. */
const MAX_INPUTS = 64;
const MAX_OUTPUTS = 1000;

function parse(message: Uint8Array, { Transaction }: Library): Transaction {
  checkSize(message);
  let transaction: Transaction;
  try {
    // This checks that each previous transaction is the one whose output is spent.
    transaction = Transaction.fromPSBT(message, { unknown: 'strict', proprietary: 'strict' });
  } catch (error) {
    throw refusal(
      'the message is not a PSBT that can be read',
      'give a PSBT, not a raw transaction, and without fields that BIP-174 and BIP-370 do not know',
      error,
    );
  }
  const { inputsLength, outputsLength } = transaction;
  if (inputsLength === 0 || inputsLength > MAX_INPUTS || outputsLength === 0 || outputsLength > MAX_OUTPUTS)
    throw refusal(
      `the transaction has ${countOf(inputsLength, 'input')} and ${countOf(outputsLength, 'output')}`,
      `spend 1 to ${MAX_INPUTS} coins for 1 to ${MAX_OUTPUTS} outputs`,
    );
  return transaction;
}

/** Keys by the public keys that a PSBT gives beside an input or output, with the paths at which they are derived. */
type Derivations = readonly (readonly [publicKey: Uint8Array, { readonly path: Path }])[];

/** Steps from this one on are hardened (BIP-32). No key is derived by them here. */
const HARDENED = 2 ** 31;

/** Finds out which scripts belong to the key: it derives each key itself and believes no PSBT. */
class Wallet {
  readonly #own: readonly Uint8Array[];

  constructor(
    private readonly key: SigningKey,
    private readonly library: Library,
    private readonly ripemd160: Ripemd160,
  ) {
    const own = key.publicKey([]);
    this.#own = own === undefined ? [] : scriptsOf(own, ripemd160);
  }

  /** The path of the key that can spend what stands under `script`: this one, or one that `derivations` name. */
  pathOf(script: Uint8Array, derivations: Derivations = []): Path | undefined {
    const isScript = (other: Uint8Array) => equalBytes(other, script);
    if (this.#own.some(isScript)) return [];
    const named = derivations.find(([publicKey]) => scriptsOf(publicKey, this.ripemd160).some(isScript));
    if (named === undefined) return undefined;
    const [publicKey, { path: origin }] = named;
    // The key may be an account of an older wallet, such as m/84'/0'/0', whose PSBTs name the whole way from its seed.
    const path = origin.slice(origin.findLastIndex((step) => step >= HARDENED) + 1);
    const derived = this.key.publicKey(path);
    return derived !== undefined && equalBytes(publicKey, derived) ? path : undefined;
  }

  /** What the key signs for an input (BIP-143). */
  digestOf(transaction: Transaction, index: number, path: Path, amount: bigint): Uint8Array {
    const publicKey = this.key.publicKey(path)!;
    return transaction.preimageWitnessV0(index, this.library.p2pkh(publicKey).script, SIGHASH_ALL, amount);
  }

  /** The address that stands for just this script, on the main network: coins that are shown are taken for real. */
  addressOf(script: Uint8Array): string | undefined {
    const { Address, OutScript } = this.library;
    try {
      const address = Address().encode(OutScript.decode(script));
      return equalBytes(OutScript.encode(Address().decode(address)), script) ? address : undefined;
    } catch {
      return undefined;
    }
  }
}

interface Input extends Digest {
  /** The output that is spent, as block explorers name it. */
  readonly name: string;
  readonly amount: bigint;
}

function inputsOf(transaction: Transaction, wallet: Wallet): readonly Input[] {
  const inputs = Array.from({ length: transaction.inputsLength }, (_, i) => inputOf(transaction, i, wallet));
  if (new Set(inputs.map(({ name }) => name)).size !== inputs.length)
    throw refusal('the transaction spends an output twice', 'remove one of the two inputs');
  return inputs;
}

const SIGHASH_ALL = 1;
/** Sequence numbers below this one delay the input (BIP-68). */
const NO_DELAY = 2 ** 31;
const FINAL = 2 ** 32 - 1;

function inputOf(transaction: Transaction, index: number, wallet: Wallet): Input {
  const input = transaction.getInput(index);
  const { txid, nonWitnessUtxo: previous, sighashType = SIGHASH_ALL, sequence = FINAL } = input;
  const which = `input ${index + 1} of the transaction`;
  const output = previous?.outputs[input.index ?? 0];
  if (txid === undefined || output === undefined)
    throw refusal(
      `${which} comes without the whole transaction that it spends from`,
      'add that transaction (PSBT_IN_NON_WITNESS_UTXO): without it nobody can tell the amount, and so the fee',
    );
  const path = wallet.pathOf(output.script, input.bip32Derivation);
  // Nobody can tell who owns a foreign input: the next PSBT might have it signed here.
  if (path === undefined)
    throw refusal(
      `${which} does not spend from this key`,
      'spend P2WPKH outputs of this key only; for derived keys, add their BIP-32 paths',
    );
  if (sighashType !== SIGHASH_ALL)
    throw refusal(`${which} asks for a signature on a part of the transaction`, 'use SIGHASH_ALL');
  if (sequence < NO_DELAY)
    throw refusal(`${which} can be spent only after a delay`, 'set its sequence number to fffffffd');
  const { amount } = output;
  return {
    name: `${toHex(txid)}:${input.index}`,
    amount,
    path,
    digest: wallet.digestOf(transaction, index, path, amount),
  };
}

interface Output {
  readonly address: string;
  readonly amount: bigint;
  /** The path of the key to which the output returns; `undefined` for a payment. */
  readonly path: Path | undefined;
}

function outputsOf(transaction: Transaction, wallet: Wallet, inputs: readonly Input[]): readonly Output[] {
  return Array.from({ length: transaction.outputsLength }, (_, index) => {
    const { script, amount, bip32Derivation } = transaction.getOutput(index);
    const address = script === undefined ? undefined : wallet.addressOf(script);
    if (script === undefined || address === undefined || amount === undefined)
      throw refusal(
        `output ${index + 1} of the transaction has no address`,
        'pay to addresses only; data and scripts cannot be read here',
      );
    const path = wallet.pathOf(script, bip32Derivation);
    return { address, amount, path: path !== undefined && isFindable(path, inputs) ? path : undefined };
  });
}

/** Highest index at which a wallet that has lost its notes would still look. */
const MAX_INDEX = 1_000_000;

/**
 * Whether somebody who has the key but not this transaction would find the coins at `path`: beside those of an input, as
 * `1/7` is beside `0/5`. Otherwise whoever made the PSBT could hide them, and ask for a ransom.
 */
function isFindable(path: Path, inputs: readonly Input[]): boolean {
  const [last = 0, chain = 0] = path.toReversed();
  const account = (of: Path) => of.slice(0, -2).join('/');
  const isBeside = ({ path: other }: Input) =>
    other.length === path.length &&
    account(other) === account(path) &&
    (chain <= 1 || chain === other.at(-2));
  return path.length === 0 || (last <= MAX_INDEX && inputs.some(isBeside));
}

/** Before when nodes refuse the transaction. The lock is void when all inputs are final. */
function lockField(transaction: Transaction): readonly Field[] {
  const { lockTime, inputsLength } = transaction;
  const isFinal = (_: unknown, index: number) => (transaction.getInput(index).sequence ?? FINAL) === FINAL;
  if (lockTime === 0 || Array.from({ length: inputsLength }, isFinal).every(Boolean)) return [];
  return [{ name: 'not before', value: lockTime < 500_000_000 ? `block ${lockTime}` : timeText(lockTime) }];
}
