/** The reader of PSBTs. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
 name: 'a lying witnessUtxo is believed beside other inputs', file: 'content/bitcoin/inputs', edits: [['if (count > 1)', 'if (false)']], test: 'content/bitcoin-single', named: 'witnessUtxo is not believed' },
  {
 name: 'P2PKH needs no previous transaction', file: 'content/bitcoin/inputs', edits: [['if (lock.isLegacy)', 'if (false)']], test: 'content/bitcoin-single', named: 'P2PKH needs its previous transaction' },
  {
 name: 'an input may have the value 0', file: 'content/bitcoin/inputs', edits: [['amount <= 0n', 'false']], test: 'content/bitcoin-single', named: 'an input of value 0' },
  {
 name: 'any signature hash is taken', file: 'content/bitcoin/inputs', edits: [['sighashType !== SIGHASH_ALL', 'false']], test: 'content/bitcoin-single', named: 'digest of SIGHASH_SINGLE' },
  {
 name: 'a delay is taken', file: 'content/bitcoin/inputs', edits: [['(sequence & DELAY) !== 0', 'false']], test: 'content/bitcoin-single', named: 'refused only where it delays' },
  {
 name: 'a version with the highest bit has no delay', file: 'content/bitcoin/inputs', edits: [['version >>> 0', 'version']], test: 'content/bitcoin-single', named: 'refused only where it delays' },
  {
 name: 'inputs of several wallets are taken', file: 'content/bitcoin/inputs', edits: [['holder.wallet !== first', 'false']], test: 'content/bitcoin-multisig', named: 'all inputs are of one listed wallet' },
  {
 name: 'the key of a path is not compared', file: 'content/bitcoin/own-keys', edits: [['&& equalBytes(derived, publicKey)', '']], test: 'content/bitcoin-single', named: 'any path whose end fits' },
  {
 name: 'P2PKH is change of a SegWit wallet', file: 'content/bitcoin/outputs', edits: [['own.lock.isLegacy &&', 'false &&']], test: 'content/bitcoin-single', named: 'is a payment unless an input' },
  {
 name: 'change may be at any path', file: 'content/bitcoin/outputs', edits: [['isFindable(path, inputs))', 'true)']], test: 'content/bitcoin-single', named: 'a sub-account is found' },
  {
 name: 'multisig change may be at any index', file: 'content/bitcoin/outputs', edits: [['found.index > MAX_INDEX', 'false']], test: 'content/bitcoin-multisig', named: 'only an address of the same wallet' },
  {
 name: 'change may have other cosigners', file: 'content/bitcoin/multisig', edits: [['if (equalBytes(lock.script, script))', 'if (branch === derivations[0][1].path[0])']], test: 'content/bitcoin-multisig', named: 'only an address of the same wallet' },
  {
 name: 'data may destroy coins', file: 'content/bitcoin/outputs', edits: [['amount !== 0n', 'false']], test: 'content/bitcoin', named: 'what could cost more than it shows' },
  {
 name: 'data is not grave', file: 'content/bitcoin/reading', edits: [['data.length === 0 &&', '']], test: 'content/bitcoin-single', named: 'data is grave' },
  {
 name: 'P2PKH is not grave', file: 'content/bitcoin/reading', edits: [['!lock.isLegacy &&', '']], test: 'content/bitcoin-single', named: 'P2PKH is grave' },
  {
 name: 'multisig is not grave', file: 'content/bitcoin/reading', edits: [['&& wallet === undefined', '']], test: 'content/bitcoin-multisig', named: 'listed wallet is grave' },
  {
 name: 'the checksum of a descriptor is not compared', file: 'content/bitcoin/descriptor', edits: [['each !== checksum', 'false']], test: 'content/bitcoin-multisig', named: 'a faulty descriptor' },
];
