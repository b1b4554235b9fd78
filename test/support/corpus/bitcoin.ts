/** PSBTs in the forms that wallets produce. They are deterministic. */
import { HDKey } from '@scure/bip32';
import { p2ms, p2pkh, p2sh, p2wpkh, p2wsh, RawTx, Script, Transaction } from '@scure/btc-signer';
import type { SigningKey } from '#src/policy/content/message-type.js';
import { CHAIN_CODE, keyFor, type Message } from './message.js';

const KEY = keyFor('bitcoin');
const rootOf = (seed: number): HDKey => HDKey.fromMasterSeed(new Uint8Array(32).fill(seed));
const [payee, stranger] = [1, 2].map((seed) => p2wpkh(rootOf(seed).publicKey!));
export const BITCOIN_PAYEE = payee!.address;

const COSIGNERS = [new HDKey({ publicKey: KEY.publicKey([])!, chainCode: CHAIN_CODE }), rootOf(3)];
export const WALLETS = [
  {
    name: 'Vault',
    descriptor: `wsh(multi(2,${COSIGNERS.map(({ publicExtendedKey }) => `${publicExtendedKey}/<0;1>/*`).join(',')}))`,
  },
];

type Path = readonly number[];
/** The fields of an input or output that identify its owner. */
type Coin = { readonly script: Uint8Array } & Readonly<Record<string, unknown>>;

const derivation = (publicKey: Uint8Array, path: Path, fingerprint = COSIGNERS[0]!.fingerprint) =>
  [publicKey, { fingerprint, path }] as const;

/**
 * Returns a coin of the derived key at `path`. The derivation path in the PSBT is `above`, followed by
 * `path`.
 */
export function coinAt(path: Path, key: SigningKey = KEY, above: Path = []): Coin {
  const publicKey = key.publicKey(path)!;
  return { script: p2wpkh(publicKey).script, bip32Derivation: [derivation(publicKey, [...above, ...path])] };
}

function sharedCoin(path: Path): Coin {
  const keys = COSIGNERS.map((root) => path.reduce((key, index) => key.deriveChild(index), root).publicKey!);
  const { script, witnessScript } = p2wsh(p2ms(2, keys));
  const bip32Derivation = keys.map((key, at) => derivation(key, path, COSIGNERS[at]!.fingerprint));
  return { script, witnessScript, bip32Derivation };
}

interface Spending {
  readonly inputs?: readonly Coin[];
  readonly change?: Coin;
  /** Further outputs. */
  readonly outputs?: readonly (readonly [script: Uint8Array, amount: bigint])[];
  readonly fee?: bigint;
  readonly sequence?: number;
  readonly isWitnessAlone?: boolean;
}

/** A payment of 0.001 BTC to the payee, by default with a fee of 0.00001 BTC. */
export function psbt(spending: Spending = {}): Message {
  const {
    inputs = [coinAt([0, 0])],
    change = coinAt([1, 0]),
    outputs = [],
    fee = 1_000n,
    sequence = 0xfffffffd,
  } = spending;
  const transaction = new Transaction({ allowUnknownOutputs: true });
  const amount = 1_000_000n;
  for (const [at, { script, ...fields }] of inputs.entries()) {
    const nonWitnessUtxo = RawTx.encode({
      ...{ version: 2, lockTime: 0, segwitFlag: false, outputs: [{ script, amount }] },
      inputs: [
        { txid: new Uint8Array(32).fill(1), index: at, finalScriptSig: Uint8Array.of(0x51), sequence },
      ],
    });
    const txid = Transaction.fromRaw(nonWitnessUtxo).id;
    const previous = spending.isWitnessAlone ? { witnessUtxo: { script, amount } } : { nonWitnessUtxo };
    transaction.addInput({ txid, index: 0, sequence, ...previous, ...fields });
  }
  const paid = [[payee!.script, 100_000n] as const, ...outputs];
  for (const [script, amount] of paid) transaction.addOutput({ script, amount });
  const left = paid.reduce((sum, [, each]) => sum - each, BigInt(inputs.length) * amount - fee);
  transaction.addOutput({ ...change, amount: left });
  return { kind: 'bitcoin', message: transaction.toPSBT() };
}

const ACCOUNT = [84, 0, 0].map((index) => index + 2 ** 31);
const first = KEY.publicKey([0, 0])!;
const nested = p2sh(p2wpkh(first));

export const BITCOIN: Readonly<Record<string, Message>> = {
  'a PSBT': psbt(),
  'a PSBT with two inputs': psbt({ inputs: [coinAt([0, 0]), coinAt([0, 1])] }),
  'a PSBT with two payees': psbt({ outputs: [[stranger!.script, 546n]] }),
  'a PSBT with change at a far index': psbt({ change: coinAt([1, 2_000_000_000]) }),
  'a PSBT with change in another branch': psbt({ change: coinAt([5, 0]) }),
  'a PSBT with change that names no key': psbt({ change: { script: coinAt([1, 0]).script } }),
  'a PSBT with a nested input': psbt({
    inputs: [{ ...coinAt([0, 0]), script: nested.script, redeemScript: nested.redeemScript }],
  }),
  'a PSBT with the paths of an account': psbt({
    inputs: [coinAt([0, 0], KEY, ACCOUNT)],
    change: coinAt([1, 0], KEY, ACCOUNT),
  }),
  'a PSBT whose change has the path of an account': psbt({ change: coinAt([1, 0], KEY, ACCOUNT) }),
  'a PSBT with witnessUtxo alone': psbt({ isWitnessAlone: true }),
  'a PSBT with witnessUtxo alone for two inputs': psbt({
    inputs: [coinAt([0, 0]), coinAt([0, 1])],
    isWitnessAlone: true,
  }),
  'a PSBT with the sequence 0': psbt({ sequence: 0 }),
  'a PSBT with a delay': psbt({ sequence: 1000 }),
  'a PSBT with OP_RETURN': psbt({ outputs: [[Script.encode(['RETURN', Buffer.from('invoice 17')]), 0n]] }),
  'a PSBT with a P2PKH input': psbt({ inputs: [{ ...coinAt([0, 0]), script: p2pkh(first).script }] }),
  'a PSBT with change to P2PKH': psbt({
    change: { ...coinAt([1, 0]), script: p2pkh(KEY.publicKey([1, 0])!).script },
  }),
  'a PSBT with change to a wallet of two keys': psbt({ change: sharedCoin([1, 0]) }),
  'a PSBT of a wallet of two keys': psbt({ inputs: [sharedCoin([0, 0])], change: sharedCoin([1, 0]) }),
  'a message for Bitcoin': { kind: 'bitcoin-message', message: Buffer.from('hello') },
};
