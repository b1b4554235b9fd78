/** The checks of derived keys, settling, resharing, import and export in `ecdsa-mpc/protocol`. */
import type { Mutant } from '../mutant.js';

const derived = { test: 'library/protocol/derived' };
const reshare = { test: 'library/protocol/reshare' };
const cuts = { test: 'library/protocol/cuts' };

export const mutants: readonly Mutant[] = [
  {
    name: 'signers do not compare their paths',
    file: 'library/protocol/operations',
    edits: [['path.length > 0 &&', 'false &&']],
    ...derived,
    named: 'signers must agree on the path',
  },
  {
    name: 'the xpub of a pending key is shown',
    file: 'library/protocol/offline',
    edits: [['checkComplete(held);', '']],
    ...cuts,
    named: 'an import shows no key that a party lacks',
  },
  {
    name: 'a settling refresh does not wait for the peers',
    file: 'library/protocol/operations',
    edits: [['await run.confirm(settledRound, share.sharing.shid);', '']],
    ...cuts,
    named: 'a device is told if the server has not dropped',
  },
  {
    name: 'a settling refresh reports before it has saved',
    file: 'library/protocol/operations',
    edits: [['await saving.settle(share);', 'saving.settle(share).catch(() => {});']],
    ...cuts,
    named: 'a settling refresh of',
  },
  {
    name: 'a resharing reports before it has saved',
    file: 'protocol/reshare',
    edits: [
      [
        'if (isHolder) await steps.confirm(sharing, confirmation);',
        'if (isHolder) steps.confirm(sharing, confirmation).catch(() => {});',
      ],
    ],
    ...cuts,
    named: 'a resharing loses no key',
  },
  {
    name: 'a resharing drops the old shares before all have confirmed',
    file: 'library/protocol/replacement',
    edits: [['[made, ...keptOf(shares, oldShare)]', '[made]']],
    ...cuts,
    named: 'a resharing loses no key',
  },
  {
    name: 'a full share loses the sharing that the survivors have in common',
    file: 'library/protocol/replacement',
    edits: [['share === common ||', '']],
    ...reshare,
    named: 'resharings that fail again and again',
  },
  {
    name: 'the first share of a new device is not pending',
    file: 'library/protocol/replacement',
    edits: [['held?.pending ?? true', 'false']],
    ...reshare,
    named: 'a second device is replaced',
  },
  {
    name: 'a new device takes any key',
    file: 'library/protocol/replacement',
    edits: [['checkReplaceable(old, replacement);', '']],
    ...reshare,
    named: 'a new device takes no share of another key',
  },
  {
    name: 'a new device takes a record that is not bound to its shid',
    file: 'library/protocol/replacement',
    edits: [['isProven(sharing) &&', '']],
    ...reshare,
    named: 'a new device takes no share of another key',
  },
  {
    name: 'a new device takes the record of another sharing',
    file: 'library/protocol/replacement',
    edits: [['&& isChosen(sharing)', '']],
    ...reshare,
    named: 'a new device takes no share of another key',
  },
  {
    name: 'a resharing overwrites the share of another key',
    file: 'library/protocol/operations',
    edits: [['checkReplaceable(held.sharing, options);', '']],
    ...reshare,
    named: 'a bad argument is named at once',
  },
  {
    name: 'a key is refreshed while a survivor reshares it',
    file: 'library/protocol/operations',
    edits: [['options); saving.lock(this.#self, held.sharing);', 'options);']],
    ...reshare,
    named: 'a share that is out of date is refused',
  },
  {
    name: 'a key is refreshed while its new device saves',
    file: 'library/protocol/operations',
    edits: [['saving.lock(this.#self, old);', ';']],
    ...reshare,
    named: 'a new device refreshes nothing',
  },
  {
    name: 'a resharing does not note its epoch',
    file: 'library/protocol/operations',
    edits: [['this.#noteSaved(sharing);', '']],
    ...reshare,
    named: 'a share that is out of date is refused',
  },
  {
    name: 'an importer shares a key that is not the public one',
    file: 'library/protocol/operations',
    edits: [['isShareOf(publicKey, privateKey)', 'true']],
    ...derived,
    named: 'an import with a bad argument',
  },
  {
    name: 'an importer need not know the private key',
    file: 'library/protocol/import-proof',
    edits: [['dlog.verify(context, { X }, proof)', 'true']],
    ...derived,
    named: 'an importer that does not prove its key',
  },
  {
    name: 'the users of one imported key share its lock and its epochs',
    file: 'library/protocol/saving',
    edits: [['({ keyId, parties }) =>', "({ keyId }, parties = '') =>"]],
    ...derived,
    named: 'two users who have imported one key',
  },
  {
    name: 'importers do not compare their chain codes',
    file: 'library/protocol/operations',
    edits: [["chainCode ? toHex(chainCode) : 'new'", "'new'"]],
    ...derived,
    named: 'an import with a bad argument',
  },
  {
    name: 'an export mixes the shares of two sharings',
    file: 'library/protocol/offline',
    edits: [['equalBytes(share.sharing.shid, sharing.shid)', 'true']],
    ...derived,
    named: 'an export says what is wrong',
  },
];
