/** Taproot without scripts (BIP-86, BIP-341), and its fields in a PSBT (BIP-371). */
import type { Transaction } from '@scure/btc-signer';
import { equalBytes } from '../../core/bytes.js';
import { curveByName } from '../../crypto/curve/curve.js';
import { targetOf } from '../../crypto/schnorr/target.js';
import { type Derivations, isTaproot, type Lock } from './scripts.js';
import type { Coin, PsbtInput } from './transaction.js';

/** The x coordinate of a compressed key. */
export const xOnly = (publicKey: Uint8Array): Uint8Array => publicKey.subarray(-32);

/** The key in the address of `internalKey`, under which its signatures verify. Both are x-only. */
export const outputKeyOf = (internalKey: Uint8Array): Uint8Array =>
  xOnly(targetOf(curveByName('BIP-340').point(Uint8Array.of(2, ...internalKey))!).K.toBytes());

export function taprootLock(internalKey: Uint8Array): Lock {
  const script = Uint8Array.of(0x51, 32, ...outputKeyOf(internalKey));
  return { script, scriptCode: script, isLegacy: false, internalKey };
}

/** The lock of `internalKey`, if it has `script`. */
export function lockOfInternalKey(internalKey: Uint8Array, script: Uint8Array): Lock | undefined {
  const lock = isTaproot(script) ? taprootLock(internalKey) : undefined;
  return lock !== undefined && equalBytes(lock.script, script) ? lock : undefined;
}

/** What a wallet writes beside an input or an output. */
type Fields = PsbtInput & Pick<ReturnType<Transaction['getOutput']>, 'tapTree'>;

/** The x-only keys that an input or output names. Some programs name them in the field of SegWit. */
export const taprootDerivations = ({
  tapBip32Derivation = [],
  bip32Derivation = [],
}: Pick<Fields, 'tapBip32Derivation' | 'bip32Derivation'>): Derivations => [
  ...tapBip32Derivation.map(([publicKey, { der }]) => [publicKey, der] as const),
  ...bip32Derivation.flatMap(([publicKey, origin]) =>
    publicKey.length === 33 ? [[xOnly(publicKey), origin] as const] : [],
  ),
];

/** The first sign that an input or output has scripts, in words. */
export function scriptsIn(fields: Omit<Fields, 'unknown' | 'proprietary'>): string | undefined {
  const { tapMerkleRoot, tapTree, tapLeafScript, tapScriptSig, tapBip32Derivation = [] } = fields;
  if (tapMerkleRoot !== undefined) return 'a merkle root';
  if (tapTree !== undefined) return 'a script tree';
  if (tapLeafScript !== undefined) return 'a leaf script';
  if (tapScriptSig !== undefined) return 'a signature for a leaf script';
  return tapBip32Derivation.some(([, { hashes }]) => hashes.length > 0)
    ? 'a key of a leaf script'
    : undefined;
}

/** Whether an input or output names another internal key than that of its lock. */
export const namesOtherKey = (
  { tapInternalKey }: Pick<Fields, 'tapInternalKey'>,
  { internalKey }: Lock,
): boolean => tapInternalKey !== undefined && !equalBytes(tapInternalKey, internalKey!);

export const SIGHASH_DEFAULT = 0;

/** What is signed for an input: the whole transaction, with the amounts and scripts of all `coins` that it spends, and no annex. */
export const taprootDigestOf = (
  transaction: Transaction,
  index: number,
  coins: readonly Coin[],
): Uint8Array =>
  transaction.preimageWitnessV1(
    index,
    coins.map(({ script }) => script),
    SIGHASH_DEFAULT,
    coins.map(({ amount }) => amount),
  );
