/**
 * Supports Taproot outputs that have no scripts (BIP-86, BIP-341), and their fields in a partially signed
 * transaction (PSBT, BIP-371).
 *
 * Taproot writes a public key as just its x coordinate ("x-only"). The internal key is the owner's own public
 * key. The output key is computed from the internal key.
 */
import type { Transaction } from '@scure/btc-signer';
import { equalBytes } from '../../../core/bytes.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { targetOf } from '../../../mpc/crypto/schnorr/target.js';
import { type Derivations, isTaproot, type LockingScript } from './scripts.js';
import type { Coin, PsbtInput } from './transaction.js';

export const xOnly = (publicKey: Uint8Array): Uint8Array => publicKey.subarray(-32);

/**
 * Returns the output key for `internalKey`. The output key appears in the address, and signatures verify
 * under it. Both keys are x-only.
 */
export const outputKeyOf = (internalKey: Uint8Array): Uint8Array =>
  xOnly(targetOf(curveByName('BIP-340').point(Uint8Array.of(2, ...internalKey))!).K.toBytes());

export function taprootLock(internalKey: Uint8Array): LockingScript {
  const script = Uint8Array.of(0x51, 32, ...outputKeyOf(internalKey));
  return { script, scriptCode: script, isLegacy: false, internalKey };
}

/**
 * If `script` is the Taproot output script for `internalKey`, returns the data that is needed to spend it.
 * Otherwise returns undefined.
 */
export function lockOfInternalKey(internalKey: Uint8Array, script: Uint8Array): LockingScript | undefined {
  const lock = isTaproot(script) ? taprootLock(internalKey) : undefined;
  return lock !== undefined && equalBytes(lock.script, script) ? lock : undefined;
}

type PsbtFields = PsbtInput & Pick<ReturnType<Transaction['getOutput']>, 'tapTree'>;

/**
 * Returns the x-only public keys that a PSBT lists for an input or output, each with its derivation path.
 * Also reads the SegWit field `bip32Derivation`, because some wallets list Taproot keys there.
 */
export const taprootDerivations = ({
  tapBip32Derivation = [],
  bip32Derivation = [],
}: Pick<PsbtFields, 'tapBip32Derivation' | 'bip32Derivation'>): Derivations => [
  ...tapBip32Derivation.map(([publicKey, { der }]) => [publicKey, der] as const),
  ...bip32Derivation.flatMap(([publicKey, origin]) =>
    publicKey.length === 33 ? [[xOnly(publicKey), origin] as const] : [],
  ),
];

/**
 * Looks for a PSBT field that reveals Taproot scripts in an input or output. Returns a description of the
 * first such field, for an error message, or undefined if there is none.
 */
export function scriptsIn(fields: Omit<PsbtFields, 'unknown' | 'proprietary'>): string | undefined {
  const { tapMerkleRoot, tapTree, tapLeafScript, tapScriptSig, tapBip32Derivation = [] } = fields;
  if (tapMerkleRoot !== undefined) return 'a merkle root';
  if (tapTree !== undefined) return 'a script tree';
  if (tapLeafScript !== undefined) return 'a leaf script';
  if (tapScriptSig !== undefined) return 'a signature for a leaf script';
  return tapBip32Derivation.some(([, { hashes }]) => hashes.length > 0)
    ? 'a key of a leaf script'
    : undefined;
}

/**
 * Whether the PSBT field `tapInternalKey` is set, and differs from the real internal key of the output
 * script.
 */
export const namesOtherKey = (
  { tapInternalKey }: Pick<PsbtFields, 'tapInternalKey'>,
  { internalKey }: LockingScript,
): boolean => tapInternalKey !== undefined && !equalBytes(tapInternalKey, internalKey!);

export const SIGHASH_DEFAULT = 0;

/**
 * Returns the digest to sign for a Taproot input. The digest covers the whole transaction, and the amounts
 * and scripts of all `coins` that the transaction spends. The input must have no annex (optional extra data
 * in its witness, BIP-341).
 */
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
