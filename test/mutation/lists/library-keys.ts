/** The checks of derived keys, settling, resharing, import and export in `ecdsa-mpc/protocol`. */
import type { Mutant } from '../mutant.js';

const derived = { test: 'mpc/library/derived' };
const reshare = { test: 'mpc/library/reshare' };
const cuts = { test: 'mpc/library/cuts' };

export const mutants: readonly Mutant[] = [
  {
    name: 'signers do not compare their paths',
    file: 'mpc/library/operations',
    edits: [['path.length > 0 &&', 'false &&']],
    ...derived,
    named: 'signers must agree on the path',
  },
  {
    name: 'the xpub of a pending key is shown',
    file: 'mpc/library/offline',
    edits: [['checkComplete(held);', '']],
    ...cuts,
    named: 'an import shows no key that a party lacks',
  },
  {
    name: 'a settling refresh does not wait for the peers',
    file: 'mpc/library/operations',
    edits: [['await run.confirm(settledRound, share.sharing.shid);', '']],
    ...cuts,
    named: 'a device is told if the server has not dropped',
  },
  {
    name: 'a settling refresh reports before it has saved',
    file: 'mpc/library/operations',
    edits: [['await saving.settle(share);', 'saving.settle(share).catch(() => {});']],
    ...cuts,
    named: 'a settling refresh of',
  },
  {
    name: 'a resharing reports before it has saved',
    file: 'mpc/protocol/reshare',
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
    file: 'mpc/library/replacement',
    edits: [['[made, ...keptOf(shares, oldShare)]', '[made]']],
    ...cuts,
    named: 'a resharing loses no key',
  },
  {
    name: 'a full share loses the sharing that the survivors have in common',
    file: 'mpc/library/replacement',
    edits: [['share === common ||', '']],
    ...reshare,
    named: 'resharings that fail again and again',
  },
  {
    name: 'the first share of a new device is not pending',
    file: 'mpc/library/replacement',
    edits: [['held?.pending ?? true', 'false']],
    ...reshare,
    named: 'a second device is replaced',
  },
  {
    name: 'a new device takes any key',
    file: 'mpc/library/replacement',
    edits: [['checkReplaceable(old, replacement);', '']],
    ...reshare,
    named: 'a new device takes no share of another key',
  },
  {
    name: 'a new device takes a record that is not bound to its shid',
    file: 'mpc/library/replacement',
    edits: [['isProven(sharing) &&', '']],
    ...reshare,
    named: 'a new device takes no share of another key',
  },
  {
    name: 'a new device takes the record of another sharing',
    file: 'mpc/library/replacement',
    edits: [['&& isChosen(sharing)', '']],
    ...reshare,
    named: 'a new device takes no share of another key',
  },
  {
    name: 'a resharing overwrites the share of another key',
    file: 'mpc/library/operations',
    edits: [['checkReplaceable(held.sharing, options);', '']],
    ...reshare,
    named: 'a bad argument is named at once',
  },
  {
    name: 'a key is refreshed while a survivor reshares it',
    file: 'mpc/library/operations',
    edits: [['options); saving.lock(this.#self, held.sharing);', 'options);']],
    ...reshare,
    named: 'a share that is out of date is refused',
  },
  {
    name: 'a key is refreshed while its new device saves',
    file: 'mpc/library/operations',
    edits: [['saving.lock(this.#self, old);', ';']],
    ...reshare,
    named: 'a new device refreshes nothing',
  },
  {
    name: 'a resharing does not note its epoch',
    file: 'mpc/library/operations',
    edits: [['this.#noteSaved(sharing);', '']],
    ...reshare,
    named: 'a share that is out of date is refused',
  },
  {
    name: 'an importer shares a key that is not the public one',
    file: 'mpc/library/operations',
    edits: [['isShareOf(publicKey, privateKey)', 'true']],
    ...derived,
    named: 'an import with a bad argument',
  },
  {
    name: 'an importer need not know the private key',
    file: 'mpc/library/import-proof',
    edits: [['dlog.verify(context, { X }, proof)', 'true']],
    ...derived,
    named: 'an importer that does not prove its key',
  },
  {
    name: 'the users of one imported key share its lock and its epochs',
    file: 'mpc/library/saving',
    edits: [['({ keyId, parties }) =>', "({ keyId }, parties = '') =>"]],
    ...derived,
    named: 'two users who have imported one key',
  },
  {
    name: 'importers do not compare their chain codes',
    file: 'mpc/library/operations',
    edits: [["chainCode ? toHex(chainCode) : 'new'", "'new'"]],
    ...derived,
    named: 'an import with a bad argument',
  },
  {
    name: 'an export mixes the shares of two sharings',
    file: 'mpc/library/offline',
    edits: [['equalBytes(share.sharing.shid, sharing.shid)', 'true']],
    ...derived,
    named: 'an export says what is wrong',
  },
];
