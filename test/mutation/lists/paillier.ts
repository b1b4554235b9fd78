/** Multiplication by Paillier encryption (docs/security/protocol.md §7). */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a modulus is not checked against its commitment',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [['=> equalBytes(ofPeer(committed, peer).V,', '=> true || equalBytes(ofPeer(committed, peer).V,']],
    test: 'mpc/protocol/arrival',
    named: 'a modulus that was not committed to',
  },
  {
    name: 'two parties may have the same modulus',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [
      [
        "await run.check('Paillier modulus that nobody else has',",
        "void ('Paillier modulus that nobody else has',",
      ],
    ],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'two owners of one modulus',
  },
  {
    name: 'Π^prm is not checked',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [["await run.check('ring-Pedersen parameters (prm)',", "void ('ring-Pedersen parameters (prm)',"]],
    test: 'adversary/ring-pedersen',
    named: 'is named: …every bit of the challenge guessed',
  },
  {
    name: 'the result of checking Π^mod and Π^fac is ignored',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [
      [
        "await run.check('Paillier–Blum modulus (mod) without small factors (fac)',",
        "void ('Paillier–Blum modulus (mod) without small factors (fac)',",
      ],
    ],
    test: 'mpc/protocol/arrival',
    named: 'prove…: bob is named for what fails',
  },
  {
    name: 'proofs about a modulus are not bound to the coin',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [['{ step, curve }, prover, verifier, coin)', '{ step, curve }, prover, verifier)']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'bound to the coin of all parties',
  },
  {
    name: 'one good message is enough for a batch',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [['valid.length === results.length', 'valid.length > 0']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'one bad message of a batch',
  },
  {
    name: 'proofs are bound to sid, not sid_b',
    file: 'mpc/protocol/multiplication/paillier',
    edits: [['proofContext({ sid },', 'proofContext({ sid: run.sid ?? new Uint8Array() },']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'one bad message of a batch',
  },
  {
    name: 'Π^fac is not checked',
    file: 'mpc/protocol/multiplication/paillier-jobs',
    edits: [['fac.verify(input.facContext, { key, pedersen }, input.fac) &&', '']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'only with both Π^mod and Π^fac',
  },
  {
    name: 'Π^mod is not checked',
    file: 'mpc/protocol/multiplication/paillier-jobs',
    edits: [['&& mod.verify(input.modContext, { level, key }, input.mod)', '']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'only with both Π^mod and Π^fac',
  },
  {
    name: 'Π^enc is not checked',
    file: 'mpc/protocol/multiplication/paillier-jobs',
    edits: [['if (!enc.verify(', 'if (false && !enc.verify(']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'the sender refuses a first message',
  },
  {
    name: 'Π^aff is not checked',
    file: 'mpc/protocol/multiplication/paillier-jobs',
    edits: [['if (!aff.verify(', 'if (false && !aff.verify(']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'the receiver refuses a second message',
  },
  {
    name: 'the mask of a product is short',
    file: 'mpc/protocol/multiplication/paillier-jobs',
    edits: [['1n << BigInt(ELL_PRIME)', '1n << 256n']],
    test: 'mpc/protocol/multiplication/paillier',
    named: 'the sender hides each input by a new mask',
  },
  {
    name: 'both inputs have the same precomputed mask',
    file: 'mpc/protocol/multiplication/paillier-jobs',
    edits: [['unpack(PRODUCT, others, l,', 'unpack(PRODUCT, others, 0,']],
    test: 'mpc/protocol/multiplication/paillier-precomputed',
    named: 'nothing precomputed is used twice',
  },
  {
    name: 'a precomputed secret is used again',
    file: 'mpc/protocol/multiplication/precomputed',
    edits: [['this.#secrets.shift()', 'this.#secrets[0]?.clone()']],
    test: 'mpc/protocol/multiplication/precomputed',
    named: 'each secret is taken once',
  },
  {
    name: 's and t may be ±1',
    file: 'mpc/crypto/paillier/ring-pedersen',
    edits: [['x > 1n && x < N - 1n && jacobi', 'jacobi']],
    test: 'mpc/crypto/paillier/ring-pedersen',
    named: 'parameters are refused if they are non-units',
  },
];
