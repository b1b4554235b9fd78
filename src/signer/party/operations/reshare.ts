/**
 * The operation that reshares a key: it moves the key to other parties, to another signing policy, or to a
 * new machine that replaces a lost one. The public key stays the same (docs/security/protocol.md §9). The
 * operation needs daemons, because parties that do not yet hold the key learn about it from the request.
 *
 * Terms in this file:
 *
 * - A sharing is *confirmed* once all its holders have proved that they have stored their shares. It is then
 *   *in force*, and replaces the earlier sharings.
 * - A party *notes* a new sharing: it stores the sharing's public data in `successors`, without a share.
 * - A party *brings* its share: it contributes its current share to the resharing.
 * - A *newcomer* is a party that brings no share but gets a new one.
 */

import { z } from 'zod';
import { equalBytes, toHex } from '../../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { formatPolicy, isSatisfied, leaves, type Policy } from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import {
  acceptUnproven,
  type ClaimedSharing,
  printId,
  type Sharing,
} from '../../../mpc/protocol/key-share.js';
import { reshareRounds, reshare as reshareSession } from '../../../mpc/protocol/reshare.js';
import {
  isSameSharing,
  policyField,
  recordField,
  recordOf,
  sharingOfRecord,
} from '../../../mpc/protocol/stored-sharing.js';
import type { KnownSharing } from '../../../mpc/protocol/succession.js';
import type { DisplayField } from '../../../policy/content/message-type.js';
import {
  attributesSchema,
  type KeyAttributes,
  maxRevisionAt,
  nameOf,
} from '../../../policy/key-attributes.js';
import { partiesOf } from '../../config/cluster.js';
import type { Keystore, ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { backupField } from '../backups/backup-field.js';
import { newShareBackups, storeWithBackups } from '../backups/new-share.js';
import { newTarget, type WrittenBackup } from '../backups/stored-backup.js';
import { checkComplete, chooseKey } from '../choose-key.js';
import { carryFreezes } from '../freezes/carry.js';
import { checkResharing } from '../freezes/check.js';
import { gated } from '../gate.js';
import { networkOfSharing, otherNetwork } from '../key-network.js';
import type { BackupOutcome, CallableOperation, KeyContext, KeyHolder, ReshareInputs } from '../operation.js';
import {
  anyPartiesField,
  commonFieldsFor,
  commonRequestFields,
  keyField,
  needsDaemon,
  partiesField,
  refused,
} from '../request-fields.js';
import { listOf, openSession } from '../session.js';
import { describeSharing } from '../sharing-facts.js';
import { inForce } from '../sharings.js';
import { keptState, stateField, textOf } from './attributes.js';
import { checkChanges, checkHeld, holderFields, lostBy, policyAfter } from './holder-changes.js';
import { finishKey } from './keygen.js';
import { madeBackupField, resultOf, sharingFields } from './results.js';

const params = z.strictObject({
  key: keyField,
  ...holderFields,
  /**
   * The destination of a backup of the new share: a public recovery key (PEM), and the absolute path of a new
   * file.
   */
  backup: backupField.optional(),
});

const request = z.strictObject({
  operation: z.literal('reshare'),
  ...commonRequestFields,
  /** The sharing in force. */
  sharing: recordField,
  /**
   * The key attributes for the newcomers. The current holders keep their own attributes. The state
   * `pending-deletion` is not allowed. Otherwise an initiator could make a newcomer erase its share without
   * an approved deletion.
   */
  terms: attributesSchema.extend({ state: stateField, deletedAt: z.null() }),
  policy: policyField,
  /** The parties that bring their current shares. */
  holders: partiesField,
  lost: anyPartiesField,
  /** All participants. */
  parties: partiesField,
  /**
   * The newcomers, in the order of the signing policy. `fingerprint` is the SHA-256 of the party's
   * certificate.
   */
  newcomers: z.array(z.strictObject({ party: z.string(), fingerprint: z.string().regex(/^[0-9a-f]{64}$/) })),
});
type ReshareRequest = z.output<typeof request>;

/** The request fields that a batch operation lists for each key that it reshares. */
export const resharingFields = request.pick({ terms: true, policy: true, lost: true, newcomers: true }).shape;

const result = resultOf(
  { ...sharingFields, backup: madeBackupField.optional() },
  ({ sharing, backup }: BackupOutcome) => ({ ...describeSharing(sharing), backup }),
);

export const reshare: CallableOperation<
  z.output<typeof params>,
  ReshareRequest,
  typeof result,
  ReshareInputs
> = {
  name: 'reshare',
  words: 'give a key other holders',
  autoMayApprove: false,
  makesShares: { event: 'reshared' },
  params,
  request,
  result,
  exclusive: true,

  requestOf({ key, ...changes }, party) {
    const { cluster, store, clock, random, client, note, fingerprintOf, isUp = () => true } = party;
    if (fingerprintOf === undefined) throw needsDaemon(store.party, 'give a key other holders');
    const stored = chooseKey(store, key);
    checkComplete(stored);
    const { sharing } = inForce(stored);
    checkChanges(changes, cluster);
    const possible = possibleHolders(stored);
    checkHeld(changes, sharing.parties, possible);
    const policy = policyAfter(sharing.policy, changes, cluster);
    const lost = lostBy(changes);
    const isHere = (name: PartyName): boolean => name === store.party || isUp(name);
    const brings = (name: PartyName): boolean => isHere(name) && !lost.includes(name);
    const holders = sharing.parties.filter(brings);
    if (!isSatisfied(sharing.policy, new Set(holders)))
      throw new MpcError(
        'UNREACHABLE',
        `only ${holders.join(', ')} can bring their shares, and ${policyWords(formatPolicy(sharing.policy))} are needed`,
        { hint: 'see who is missing: ecdsa-mpc status' },
      );
    const added = leaves(policy).filter((name) => !holders.includes(name));
    const newcomers = added.map((name) => ({ party: name, fingerprint: fingerprintOf(name) ?? '' }));
    const missing = newcomers.filter(({ fingerprint }) => fingerprint === '').map((each) => each.party);
    if (missing.length > 0)
      throw new MpcError('UNREACHABLE', `${missing.join(', ')} cannot be reached, and would get a share`, {
        hint: 'see why: ecdsa-mpc status',
      });
    // `keptState` would advise cancelling the deletion, which is impossible while a holder has no share.
    if (lost.length > 0 && added.length > 0 && stored.terms.state === 'pending-deletion')
      throw new MpcError('USAGE', `the key ${nameOf(stored)} is to be deleted, and so gets no new holder`, {
        hint: `if ${lost.join(', ')} still has this share, leave the key out with --except; otherwise make the share useless: ecdsa-mpc reshare --key ${nameOf(stored)} --lost ${lost.join()} --remove ${lost.join()}`,
      });
    // `keptState` throws for a key that is pending deletion. Skip it if the resharing only removes a party.
    // Otherwise one holder could block the cancellation of the deletion, which needs all holders, and nobody
    // could remove that holder.
    const isRemoval = added.length === 0 && possible.some((name) => !leaves(policy).includes(name));
    const state = isRemoval && stored.terms.state === 'pending-deletion' ? 'disabled' : keptState(stored);
    // Also include the parties of earlier interrupted resharings, because they may have shares.
    const interruptedParties = knownSharingsOf(stored).flatMap((each) => each.sharing.parties.filter(brings));
    return {
      operation: 'reshare',
      ...commonFieldsFor({ clock, random, client, note }),
      sharing,
      terms: { ...stored.terms, state, deletedAt: null },
      policy,
      holders,
      lost,
      parties: [...new Set([...holders, ...added, ...interruptedParties])].toSorted(),
      newcomers,
    };
  },

  backupTarget: ({ backup }) => backup && newTarget(backup),

  participants(asked, { cluster, store, fingerprintOf }) {
    const { sharing, terms: attributes, policy, holders, lost, parties, newcomers } = asked;
    const { keyId, curve } = sharing;
    const unknownParties = parties.filter((name) => !partiesOf(cluster).includes(name));
    if (unknownParties.length > 0)
      throw refused(`${unknownParties.join(', ')} are not in ${store.party}'s cluster file`);
    const added = leaves(policy).filter((name) => !holders.includes(name));
    const isConsistent =
      isSatisfied(sharing.policy, new Set(holders)) &&
      holders.every((name) => sharing.parties.includes(name) && !lost.includes(name)) &&
      [...holders, ...added].every((name) => parties.includes(name)) &&
      added.join() === newcomers.map(({ party }) => party).join();
    if (!isConsistent) throw refused('the parties that the request names do not fit together');
    for (const { party, fingerprint } of newcomers)
      if (fingerprintOf?.(party) !== fingerprint)
        throw refused(`${party} shows ${store.party} a certificate other than the one named`);
    const stored = store.key(keyId);
    if (holders.includes(store.party)) {
      if (!stored?.sharings.some((info) => isSameSharing(info.sharing, sharing)))
        throw refused(`${store.party} has no share of epoch ${sharing.epoch} of ${printId(keyId)}`);
      if (added.length > 0 && !allowsNoMoreThan(attributes, stored.terms))
        throw refused(
          `${store.party} has different attributes for the key: ${textOf(stored.terms)}; reshare the key to its current holders only, then change its attributes`,
        );
    }
    const other = otherNetwork(stored, sharing);
    if (other !== undefined)
      throw refused(
        `${store.party} has the key ${printId(keyId)} for Bitcoin's ${other}, not ${networkOfSharing(sharing)}`,
      );
    checkResharing(store, asked);
    const name = added.includes(store.party) ? attributes.name : null;
    const namesake = name === null ? undefined : store.find(name).find((each) => each.terms.name === name);
    if (namesake !== undefined && !equalBytes(namesake.keyId, keyId))
      throw refused(`${store.party} has another key named ${name}`);
    return { parties, curve, policy, hasSetup: false };
  },

  nameAfter: (asked) => (asked.newcomers.length > 0 ? asked.terms.name : undefined),

  facts: ({ sharing, policy }) => ({
    summary: `give the key ${printId(sharing.keyId)} other holders: ${formatPolicy(policy)}`,
    key: printId(sharing.keyId),
  }),

  async decode(asked, party?: KeyHolder) {
    const fields = explain(asked, party?.store.key(asked.sharing.keyId));
    const summary = `other holders: ${formatPolicy(asked.policy)}`;
    return [
      {
        kind: 'reshare',
        path: [],
        message: recordOf(asked.sharing),
        summary,
        fields,
        facts: {},
        digests: [],
      },
    ];
  },

  run: gated('before this party deals out its share, or takes part in the dealing', (context, asked) =>
    context.keys.confirming(asked.sharing.keyId, () => reshareKey(context, asked)),
  ),
};

/**
 * Whether the attributes for the newcomers allow no more than this holder's `own` attributes. The two need
 * not be equal, because holders can have different attributes after an interrupted change.
 */
const allowsNoMoreThan = ({ name, kinds, state }: KeyAttributes, own: KeyAttributes): boolean =>
  name === own.name &&
  kinds.every((kind) => own.kinds.includes(kind)) &&
  own.state !== 'pending-deletion' &&
  (state !== 'enabled' || own.state === 'enabled');

/** Describes the resharing for approvers. */
function explain(asked: ReshareRequest, stored: StoredKey | undefined): readonly DisplayField[] {
  const { sharing, terms: attributes, newcomers } = asked;
  const { publicKey, epoch, history } = sharing;
  return [
    ...fieldsOf([
      ['key', [`${printId(sharing.keyId)}, public key ${toHex(publicKey.toBytes())}`]],
      ['Bitcoin network', history?.network === undefined ? [] : [history.network]],
    ]),
    ...holderRows(sharing.policy, asked, outsidersOf(stored, [])),
    ...fieldsOf([
      ['terms of those who get a share', newcomers.length > 0 ? [textOf(attributes)] : []],
      [
        'to be destroyed afterwards',
        [
          `all backups of epoch ${epoch}, but only once the new backups are verified and off the machines: together they still rebuild the key`,
        ],
      ],
    ]),
  ];
}

/**
 * Describes for approvers who holds a key before and after a resharing. `interruptedParties` lists the
 * parties that may have got a share in an earlier, interrupted resharing.
 */
export function holderRows(
  before: Policy,
  {
    policy,
    parties: present,
    lost,
    newcomers,
  }: Pick<ReshareRequest, 'policy' | 'parties' | 'lost' | 'newcomers'>,
  interruptedParties: readonly PartyName[],
  format: (policy: Policy) => string = formatPolicy,
): readonly DisplayField[] {
  const parties = leaves(before);
  const then = leaves(policy);
  const leaving = parties.filter((name) => !then.includes(name));
  const isAbsent = (name: PartyName): boolean => !present.includes(name) && !lost.includes(name);
  return fieldsOf([
    ['held now by', [format(before)]],
    ['held then by', [format(policy)]],
    ['leaves, and erases its share', leaving.filter((name) => present.includes(name))],
    ['not here, and keeps an old share', parties.filter(isAbsent)],
    [
      'not here, and may have a share of an attempt that was cut off',
      interruptedParties.filter((name) => !parties.includes(name) && isAbsent(name)),
    ],
    ['said to have lost its share: whoever has it can use it with others', lost],
    [
      'gets a share, known by its certificate only: compare with what `setup` or `certs check` shows there',
      newcomers.map(({ party, fingerprint }) => `${party} SHA256:${fingerprint}`),
    ],
  ]);
}

const fieldsOf = (rows: readonly (readonly [string, readonly string[]])[]): readonly DisplayField[] =>
  rows.flatMap(([name, values]) => values.map((value) => ({ name, value })));

/** Returns all sharings of a key that this party has stored or noted. */
export const knownSharingsOf = ({ sharings, successors }: StoredKey): readonly KnownSharing[] => [
  // A sharing that was restored from a backup counts as confirmed, unless another sharing of the key is
  // confirmed.
  ...sharings.map(({ sharing, confirmed, origin }) => ({
    sharing,
    confirmed: confirmed || (origin === 'backup' && !inForce({ sharings }).confirmed),
  })),
  ...successors.map((record) => ({ sharing: sharingOfRecord(record), confirmed: false })),
];

/**
 * Returns the parties of all stored and noted sharings of a key. Any of these sharings may still be confirmed
 * and come into force.
 */
export const possibleHolders = ({ sharings, successors }: ListedKey): readonly PartyName[] => [
  ...new Set(
    [...sharings.map(({ sharing }) => sharing), ...successors.map(sharingOfRecord)].flatMap(
      ({ parties }) => parties,
    ),
  ),
];

/**
 * Returns the parties outside `parties` that may have received a share of the key in an interrupted
 * resharing.
 */
export function outsidersOf(key: StoredKey | undefined, parties: readonly PartyName[]): readonly PartyName[] {
  const attempts = key === undefined ? [] : knownSharingsOf(key).filter(({ confirmed }) => !confirmed);
  return [...new Set(attempts.flatMap(({ sharing }) => sharing.parties))].filter(
    (name) => !parties.includes(name),
  );
}

/**
 * Returns the sharings of a key that this party reports to the other participants. If an earlier resharing
 * has removed this party from the key, the list includes the sharing from that resharing.
 */
export function sharingsToReport(
  store: Pick<Keystore, 'key' | 'lastConfirmed'>,
  keyId: Uint8Array,
): readonly KnownSharing[] {
  const key = store.key(keyId);
  const known = key === undefined ? [] : knownSharingsOf(key);
  const left = known.some(({ confirmed }) => confirmed) ? undefined : store.lastConfirmed(keyId);
  return left === undefined ? known : [{ sharing: left.sharing, confirmed: true }, ...known];
}

/**
 * Returns this party's own copy of the sharing that a peer has reported, or undefined if the report must be
 * ignored. A copy allows this party to erase its earlier shares without a further approval. There is a copy
 * in two cases:
 *
 * - This party holds a share of the reported sharing.
 * - This party is not a holder in that sharing, but noted it during a resharing that this party approved.
 */
export const ownRecordOf = (
  { sharings, successors }: StoredKey,
  reported: ClaimedSharing,
  self: PartyName,
): Sharing | undefined =>
  [
    ...sharings.map(({ sharing }) => sharing),
    // This party has noted these records itself.
    ...successors
      .map(sharingOfRecord)
      .map(acceptUnproven)
      .filter(({ parties }) => !parties.includes(self)),
  ].find((own) => isSameSharing(own, reported));

async function reshareKey(
  context: KeyContext & ReshareInputs,
  asked: ReshareRequest,
): Promise<BackupOutcome> {
  const { keys, session, name, emit, clock } = context;
  const { store, self } = keys;
  const { terms: attributes, policy, holders, lost, parties, newcomers } = asked;
  // The session needs all of `holders`, and each has compared this record with its own in `participants`. A
  // newcomer has the same record, because the session's name has the request's id, which hashes it.
  const old = acceptUnproven(asked.sharing);
  const { keyId, shid } = old;
  const succession = { old, policy, holders, lost };
  const stored = store.key(keyId);
  const backups = newShareBackups(context, stored && keyId);
  let backup: WrittenBackup | undefined;
  const plan = {
    id: name,
    operation: 'reshare',
    parties,
    keyId,
    rounds: reshareRounds(succession, backups),
    terms: {
      from: printId(shid),
      holders: listOf(holders),
      lost: listOf(lost),
      newcomers: newcomers.map((each) => `${each.party} ${each.fingerprint}`).join(', '),
    },
  };
  await carryFreezes(context, { sharing: old, holders, newcomers: newcomers.map(({ party }) => party) });
  // The holders' proofs of their old shares are a confirmation of `old`, which may be pending here.
  const brought = stored?.sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
  using held = holders.includes(self) ? await keys.loadToProve(context, brought!) : undefined;
  const sharing = await openSession(session, plan, (run) =>
    reshareSession(
      run,
      succession,
      held,
      sharingsToReport(store, keyId),
      {
        beforeDealing: () => context.gate(),
        note: async (successor) => {
          await context.handOver?.(old, successor);
          if (stored !== undefined) store.addSuccessor(successor);
        },
        store: async (share, made) => {
          backup = await storeWithBackups(backups, share, made, () => {
            const number = Math.min(attributes.number, maxRevisionAt(clock.now()));
            // This party is rejoining the key: it brings no share, but still has the key stored. It may have
            // missed changes of the attributes, so use the attributes from the request.
            if (stored !== undefined && held === undefined)
              keys.changeAttributes(keyId, { ...attributes, number });
            store.addSharing(share, 'reshare', undefined, { ...attributes, number });
          });
        },
        confirm: (successor, confirmation) => {
          if (store.key(keyId) !== undefined) keys.confirm(successor, confirmation);
        },
      },
      backups,
    ),
  );
  const { epoch, publicKey } = describeSharing(sharing);
  const isHolder = sharing.parties.includes(self);
  emit({
    event: 'reshared',
    party: self,
    keyId: printId(keyId),
    epoch,
    publicKey,
    parties: sharing.parties,
    holds: isHolder,
    backedUp: backup !== undefined,
  });
  if (isHolder) await finishUnlessLeft(context, sharing);
  return { sharing, backup };
}

/**
 * Runs {@link finishKey}. It is not an error if a peer disconnects first, because the next use of the key
 * does what is left.
 */
async function finishUnlessLeft(context: KeyContext, sharing: Sharing): Promise<void> {
  try {
    await finishKey(context, sharing);
  } catch (error) {
    if (asMpcError(error).code !== 'PEER_LEFT') throw error;
  }
}
