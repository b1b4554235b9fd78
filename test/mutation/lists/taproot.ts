/** Taproot in the decoder of PSBTs, and the import of one private key on two curves. */
import type { Mutant } from '../mutant.js';

const inReader = (name: string, file: string, from: string, to: string, named: string): Mutant => ({
  name,
  file: `content/bitcoin/${file}`,
  edits: [[from, to]],
  test: 'content/bitcoin-taproot',
  named,
});

const [CHANGE, SCRIPTS, OTHERS] = [
  'counts an output as change only if it pays to the key or a derived key, without scripts',
  'rejects an input with scripts or an annex',
  'inputs of other keys',
];

export const mutants: readonly Mutant[] = [
  inReader(
    'the key that an output names is not verified',
    'taproot',
    '&& equalBytes(lock.script, script)',
    '',
    CHANGE,
  ),
  inReader('change may name scripts', 'outputs', 'scriptsIn(output) !== undefined', 'false', CHANGE),
  inReader('change may name another key', 'outputs', 'namesOtherKey(output, own.lock)', 'false', CHANGE),
  inReader('a SegWit output of the key counts as change', 'own-keys', '|| this.isTaproot ?', '?', CHANGE),
  inReader('an input may have scripts', 'taproot-inputs', 'scriptsIn(input) ??', '', SCRIPTS),
  inReader('an input may have an annex', 'taproot-inputs', 'finalScriptWitness.length < 2', 'true', SCRIPTS),
  inReader(
    'an input may name another key',
    'taproot-inputs',
    'namesOtherKey(input, own.lock)',
    'false',
    OTHERS,
  ),
  inReader(
    'any sighash type is accepted',
    'inputs',
    'sighashType !== SIGHASH_DEFAULT',
    'false',
    'rejects sighash types other than the default',
  ),
  inReader(
    'a key on secp256k1 treats a Taproot output as change',
    'own-keys',
    '&& this.isTaproot ?',
    '?',
    'rejects a mix of Taproot and other inputs, with a key on either curve',
  ),
  {
    name: 'a negated private key is imported on the other curve',
    file: 'party/operations/import',
    edits: [['[X, X.negate()]', '[X]']],
    test: 'cli/taproot',
    named: 'refuses to import the same private key on both curves, even if it is negated',
  },
];
