/**
 * Checks the inputs that a BIP-340 (Taproot) key signs. In general, a Taproot output can be spent with a
 * signature by its key (a key-path spend), or through one of its scripts. Only key-path spends are allowed
 * here, and only of outputs that have no scripts.
 */
import { refusal } from '../message-type.js';
import { type OwnKeys, type OwnScript, otherKeyError } from './own-keys.js';
import { isTaproot } from './scripts.js';
import { lockOfInternalKey, namesOtherKey, scriptsIn, taprootDerivations } from './taproot.js';
import type { PsbtInput } from './transaction.js';

/**
 * The first byte of an annex (BIP-341). An annex is optional extra data in an input's witness. It is the last
 * item of a witness that has at least two items.
 */
const ANNEX = 0x50;

/**
 * Finds the key that owns the Taproot output `script`: the signing key, or a key derived from it. Throws
 * `CONTENT` if the output belongs to another key, or if `input` is not a plain key-path spend. `which` names
 * the input in error messages.
 */
export function taprootOwner(input: PsbtInput, script: Uint8Array, which: string, keys: OwnKeys): OwnScript {
  if (!isTaproot(script))
    throw refusal(
      `${which} spends no Taproot output, and a key on BIP-340 signs only those`,
      'spend other coins with the key on secp256k1 that holds them, in a transaction of their own',
    );
  const more = scriptsIn(input) ?? moreInWitness(input);
  if (more !== undefined)
    throw refusal(
      `${which} has ${more}: only the key path of Taproot without scripts is signed`,
      'spend coins of the descriptor tr(KEY) that `keys` prints (BIP-86), without scripts and without an annex',
    );
  const derivations = taprootDerivations(input);
  const own = keys.ownerOf(script, derivations);
  if (own === undefined)
    throw otherKeyError(
      which,
      derivations.find(([named]) => lockOfInternalKey(named, script)),
      'spend Taproot outputs of this key without scripts; for derived keys, add their BIP-32 paths (PSBT_IN_TAP_BIP32_DERIVATION)',
    );
  if (namesOtherKey(input, own.lock))
    throw refusal(
      `${which} names an internal key other than that of its coin`,
      'give the x-only key before the tweak (PSBT_IN_TAP_INTERNAL_KEY), which `keys` prints as the internal key',
    );
  return own;
}

/**
 * Describes what the input's final witness holds besides a signature, for an error message. Returns undefined
 * if it holds nothing else. The final witness is the only field of a partially signed transaction (PSBT) that
 * can reveal an annex.
 */
function moreInWitness({ finalScriptWitness = [] }: PsbtInput): string | undefined {
  if (finalScriptWitness.length < 2) return undefined;
  return finalScriptWitness.at(-1)![0] === ANNEX ? 'an annex' : 'the witness of a leaf script';
}
