/** The inputs that a key on BIP-340 signs: key-path spends of Taproot without scripts. */
import { refusal } from '../kind.js';
import { notOfKey, type OwnKeys, type OwnScript } from './own-keys.js';
import { isTaproot } from './scripts.js';
import { lockOfInternalKey, namesOtherKey, scriptsIn, taprootDerivations } from './taproot.js';
import type { PsbtInput } from './transaction.js';

/** The first byte of an annex, which is the last of several items of a witness (BIP-341). */
const ANNEX = 0x50;

/** The key, or the derived key, that spends from `script`. Throws `CONTENT` for any other input. */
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
    throw notOfKey(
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

/** The witness of a key-path spend is one signature. A PSBT has no other place for an annex. */
function moreInWitness({ finalScriptWitness = [] }: PsbtInput): string | undefined {
  if (finalScriptWitness.length < 2) return undefined;
  return finalScriptWitness.at(-1)![0] === ANNEX ? 'an annex' : 'the witness of a leaf script';
}
