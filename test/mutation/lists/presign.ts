/** Presigning. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'inputs of the multiplication are not checked against R and pk',
    file: 'protocol/presign',
    edits: [['=> curve.areMultiples(', '=> true || curve.areMultiples(']],
    test: 'protocol/presign',
    named: 'a fault in one presignature names its maker',
  },
];
