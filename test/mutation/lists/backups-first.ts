/** A sharing is confirmed only with its backups, and no backup protects a thief. */
import type { Mutant } from '../mutant.js';

const step = 'mpc/protocol/backup-step';
const newShare = 'signer/party/backups/new-share';
const daemons = 'signer/daemon/keys/backups-first';
const adversary = 'adversary/backups';
const seeds = 'simulation/product/backups';
const commands = { test: 'apps/cli/backup-undecided', named: 'refuses new shares before it waits' };

export const mutants: readonly Mutant[] = [
  // The model of the product finds these.
  {
    name: "the peers' backups are not stored",
    file: newShare,
    edits: [['await backups?.writeCopies(share.sharing, made);', '']],
    test: seeds,
    named: 'a key that needs one particular holder',
  },
  {
    name: 'backups travel only if all holders must sign',
    file: step,
    edits: [
      [
        'memoized(indispensable)',
        "(policy) => policy.children.every(({ kind }) => kind === 'leaf') ? indispensable(policy) : []",
      ],
    ],
    test: seeds,
    named: 'a key that needs one particular holder',
  },
  {
    name: 'a refresh or resharing only warns',
    file: step,
    edits: [["purpose !== 'revocation'", "purpose === 'new key'"]],
    test: seeds,
    named: 'a folder that goes away at any message',
  },
  {
    name: 'a pending share is proved without its backup',
    file: 'signer/party/key-ring',
    edits: [['backups?.backUpPending(share, context)', 'undefined']],
    test: daemons,
    named: 'is backed up before … proves it',
  },
  {
    name: 'a wrong backup is only a warning',
    file: step,
    edits: [['!failed.includes(peer)', 'true']],
    test: adversary,
    named: 'a holder that sends … is named',
  },
  {
    name: "the proof of a peer's backup is not verified",
    file: newShare,
    edits: [['await verifyBackup(compute, backup, { shareOf: holder }, { signal });', '']],
    test: adversary,
    named: 'a holder that sends … is named',
  },
  {
    name: "a peer's backup may be of another party",
    file: newShare,
    edits: [['{ shareOf: holder }', '{}']],
    test: adversary,
    named: "sends another party's backup",
  },
  {
    name: "a peer's backup may be of another sharing",
    file: newShare,
    edits: [['!isSameSharing(backup.subject, sharing) ||', '']],
    test: adversary,
    named: 'a holder that sends … is named',
  },
  {
    name: "a peer's backup need not fit its announcement",
    file: newShare,
    edits: [['|| !isAnnounced(backup.recipient, announced)', '']],
    test: adversary,
    named: 'hides who opens its backup',
  },
  {
    name: 'a party that leaves gets the backups',
    file: step,
    edits: [['holders.includes(peer) ? sent : null', 'sent']],
    test: daemons,
    named: 'a party that leaves gets no backup',
  },
  {
    name: 'one recovery key may open a new key',
    file: step,
    edits: [['throw sharedKeyError(shared);', ';']],
    test: daemons,
    named: 'a new key and an import are refused',
  },
  {
    name: 'a backup goes to the peers under a replaced recovery key',
    file: newShare,
    edits: [['&& replacedKeyError(context.store, auto.fingerprint) === undefined', '']],
    test: daemons,
    named: 'a recovery key that may have been replaced',
  },
  {
    name: "the folder for the peers' backups is checked too late",
    file: step,
    edits: [['scheme.checkStorage?.();', ';']],
    test: daemons,
    named: 'makes each operation fail before it can take effect',
  },
  {
    name: 'a pending share is proved as the old share of a resharing',
    file: 'signer/party/operations/reshare',
    edits: [['await keys.loadToProve(context, brought)', 'store.loadShare(keyId, shid)']],
    test: daemons,
    named: 'whose initiator claims that it is confirmed',
  },
  {
    name: 'a missing backup protects a thief',
    file: 'mpc/protocol/reshare',
    edits: [["? 'revocation' :", "? 'renewal' :"]],
    test: daemons,
    named: 'although one folder is missing',
  },
  {
    name: 'one peer can waive the backups of a resharing',
    file: 'mpc/protocol/reshare',
    edits: [['isSatisfied(old.policy, witnesses)', 'witnesses.size > 0']],
    test: daemons,
    named: 'does not waive the backups',
  },
  ...['keygen', 'import', 'refresh'].map(
    (operation): Mutant => ({
      name: `a holder without a recovery key is asked to approve a ${operation}`,
      file: `signer/party/operations/${operation}`,
      edits: [['backups?.checkDecided();', '']],
      test: daemons,
      named: 'refuses new shares, tells the initiator',
    }),
  ),
  {
    name: 'a holder without a recovery key takes a share in a resharing',
    file: newShare,
    edits: [['this.#settings.checkDecided(); this.#settings.auto', 'this.#settings.auto']],
    test: daemons,
    named: 'is not added to a key',
  },
  {
    name: 'a holder without a recovery key proves a pending share',
    file: 'signer/party/backups/party-backups',
    edits: [['this.checkDecided();', '']],
    test: daemons,
    named: 'has no recovery key any more',
  },
  {
    name: 'a command without a recovery key waits for its peers',
    file: 'signer/party/one-shot',
    edits: [['options.backups.checkDecided();', ';']],
    ...commands,
  },
  {
    name: 'a refresh of all keys without a recovery key waits for its peers',
    file: 'signer/party/batch-operations/one-shot',
    edits: [['backups.checkDecided();', ';']],
    ...commands,
  },
];
