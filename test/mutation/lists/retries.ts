/** That a retry pays once and counts once, and that an old copy of a state folder fails closed. */
import type { Edit, Mutant } from '../mutant.js';

const killedBy =
  (test: string, named: string) =>
  (name: string, file: string, ...edits: Edit[]): Mutant => ({ name, file, edits, test, named });

const EQUAL_CALLERS = 'treasury/ethereum/equal-callers';
const FIRST = 'signer/daemon/requests/first-signatures';
const OLD_COPIES = 'treasury/payments/old-copies';
const MESSAGES = 'signer/party/signing/messages';

const solana = killedBy('signer/daemon/requests/first-signatures', 'gets one signature');
const oldCopy = killedBy(OLD_COPIES, 'an exposed old copy');
const ownName = killedBy('signer/service/limits', 'replaces only itself');

export const mutants: readonly Mutant[] = [
  oldCopy('an old copy takes the calls of clients', 'signer/service/operations/handle-request', [
    'context.limits.checkServesClients();',
    ';',
  ]),
  oldCopy('an old copy signs the open requests of clients', 'signer/daemon/requests/gate', [
    'limits.holdsClients',
    'false',
  ]),
  killedBy('apps/endpoints/http', 'answers no client')(
    'an old copy answers over HTTPS',
    'apps/endpoints/http/server',
    ['session.checkServed();', ''],
  ),
  killedBy(OLD_COPIES, 'all machines come back')(
    'an unexplained nonce stops no payment',
    'treasury/payments/unexplained-nonces',
    ['claims.copies.noteLoss(account.key);', ''],
  ),
  killedBy(OLD_COPIES, "from before a party's records")(
    'a transaction from before the upgrade counts as lost ids',
    'treasury/payments/unexplained-nonces',
    ['.since >= since', ''],
  ),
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
