/** That a retry pays once and counts once, and that an old copy of a state folder fails closed. */
import type { Edit, Mutant } from '../mutant.js';

const killedBy =
  (test: string, named: string) =>
  (name: string, file: string, ...edits: Edit[]): Mutant => ({ name, file, edits, test, named });

const EQUAL_CALLERS = 'treasury/ethereum/equal-callers';
const FIRST = 'signer/daemon/requests/first-signatures';
const MESSAGES = 'signer/party/signing/messages';

const solana = killedBy('signer/daemon/requests/first-signatures', 'gets one signature');
const ownName = killedBy('signer/service/limits', 'replaces only itself');

export const mutants: readonly Mutant[] = [
  solana('a Solana message gets a new signature', FIRST, ['first !== undefined', 'false']),
  solana("a Solana message gets another message's signature", FIRST, ['.update(message)', '']),
  killedBy('treasury/json-rpc/payments', 'only one of the concurrent')(
    'equal calls all get the hash',
    EQUAL_CALLERS,
    ['this.#winner === call', 'true'],
  ),
  killedBy('treasury/json-rpc/payments', 'keeps the hash')(
    'a later call gets a hash that is promised',
    EQUAL_CALLERS,
    ['!isLive(this.#winner)', 'true'],
  ),
  ownName('a message counts once for all keys', MESSAGES, ['toHex(keyId)', "''"]),
  ownName('different messages count once', MESSAGES, ['toHex(read.digests[0].digest)', "''"]),
];
