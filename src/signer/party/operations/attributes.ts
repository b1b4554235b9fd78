/**
 * The operation that changes the attributes (`terms`) of a key: its name, the message types that it signs,
 * and whether it is enabled. Each change has a higher revision number than the previous one, so that an old
 * request cannot undo a newer change.
 */

import { z } from 'zod';
import { equalBytes } from '../../../core/bytes.js';
import { asMpcError, invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { broadcastRound, confirmRound, type Run } from '../../../mpc/protocol/session/run.js';
import { checkKinds } from '../../../policy/content/content.js';
import {
  effectiveRevisionOf,
  type KeyAttributes,
  maxRevisionAt,
  nameOf,
} from '../../../policy/key-attributes.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { recoveryStateOf } from '../backups/losses.js';
import { checkParties, chooseKey } from '../choose-key.js';
import { gated } from '../gate.js';
import type { CallableOperation, KeyContext, KeyHolder, KeyOutcome, Participants } from '../operation.js';
import {
  commonFieldsFor,
  commonRequestFields,
  keyField,
  keyIdField,
  keyNameField,
  kindsField,
  NotHolderError,
  nameTaken,
  refused,
} from '../request-fields.js';
import { openSession } from '../session.js';
import { newestOf } from '../sharings.js';
import { attributesText } from './keygen.js';
import { keyResult } from './results.js';

/**
 * The states that this operation can set. Deletion is a separate operation, so that permission to change
 * attributes does not include permission to delete a key.
 */
export const stateField = z.enum(['enabled', 'disabled', 'archived']);

const params = z.strictObject({
  key: keyField,
  /** Each of the next three attributes stays unchanged if it is omitted. */
  name: keyNameField.optional(),
  kinds: kindsField.optional(),
  state: stateField.optional(),
});

/** The fields of every request that changes a key's attributes. */
export const changeFields = {
  ...commonRequestFields,
  key: keyIdField,
  /** The revision number of the current attributes, plus one. */
  number: z.int().min(1).max(0xffffffff),
};
type AttributeChange = z.output<z.ZodObject<typeof changeFields>>;

const request = z.strictObject({
  operation: z.literal('terms'),
  ...changeFields,
  name: keyNameField.nullable(),
  kinds: kindsField,
  state: stateField,
});
type AttributesRequest = z.output<typeof request>;

/**
 * The protocol round in which each party proposes a revision number. Without daemons, each party proposes its
 * own stored number plus one. These numbers can differ, for example after an interrupted change.
 *
 * The round is a broadcast, so all parties receive the same proposal from each sender. Otherwise a dishonest
 * peer could make the parties store different numbers.
 */
export const numberRound = broadcastRound({
  step: 'terms',
  name: 'number',
  broadcast: z.strictObject({ number: changeFields.number }),
  maxBytes: 16,
});

/** The round in which each party confirms that it has stored the new attributes. */
export const storedRound = confirmRound('terms', 'stored');

/**
 * Returns the highest revision number that any participant proposes. Throws if a proposal is above `limit`.
 */
export async function agreeOnNumber(run: Run, proposed: number, limit: number): Promise<number> {
  // Check this party's own value `proposed` against the limit too. In a daemon, that value comes from the
  // initiator's request, so a peer may have chosen it.
  if (proposed > limit)
    throw new MpcError(
      'DISAGREEMENT',
      `change ${proposed} of the key attributes is too early by the clock of ${run.self}`,
      {
        hint: 'check the clocks of all parties, and try again',
      },
    );
  const answers = await run.broadcast(numberRound, { number: proposed });
  await run.check('number', (peer) => answers.get(peer)!.number <= limit);
  return Math.max(proposed, ...Array.from(answers.values(), (answer) => answer.number));
}

export const textOf = (attributes: Pick<KeyAttributes, 'name' | 'kinds' | 'state'>): string =>
  `${attributesText(attributes)}, ${attributes.state}`;

export const BEFORE_STORING =
  'before this party agrees on the number of the change, with which all parties store it';

export const attributes: CallableOperation<z.output<typeof params>, AttributesRequest, typeof keyResult> = {
  name: 'terms',
  words: 'change what a key may be used for',
  autoMayApprove: true,
  makesShares: false,
  params,
  request,
  result: keyResult,
  exclusive: true,

  requestOf({ key, name, kinds, state }, { cluster, store, clock, random, client, note, fingerprintOf }) {
    const stored = chooseKey(store, key);
    // An omitted attribute keeps its stored value. In a daemon (only there is `fingerprintOf` set), all
    // parties adopt the initiator's stored value, so that value must be correct. Without daemons, the parties
    // compare their values instead, but they may all have the same placeholder for the message types.
    if (kinds === undefined || (fingerprintOf !== undefined && name === undefined))
      checkAttributesKnown(store, stored);
    const current = { ...stored, terms: newestKnown(store, stored) };
    const { sharing } = newestOf(stored);
    checkParties(cluster, sharing);
    const wanted = kinds ?? kindsField.parse(stored.terms.kinds);
    checkKinds(wanted, sharing.curve.name);
    return {
      operation: 'terms',
      ...commonFieldsFor({ clock, random, client, note }),
      key: stored.keyId,
      number: effectiveRevisionOf(current.terms, clock) + 1,
      name: name ?? stored.terms.name,
      kinds: wanted,
      state: state ?? keptState(current),
    };
  },

  participants({ kinds, name, state, ...change }, party) {
    const { store } = party;
    const participants = holdersOf(change, party, (own) => textOf(own) === textOf({ name, kinds, state }));
    checkKinds(kinds, participants.curve.name);
    const namesake = name === null ? undefined : store.find(name).find((each) => each.terms.name === name);
    if (namesake !== undefined && !equalBytes(namesake.keyId, change.key))
      throw nameTaken(`${store.party} has another key named ${name}`);
    return { ...participants, parties: attributeChangeParties(store, participants.sharing!) };
  },

  nameAfter: ({ name }) => name,

  facts({ key: keyId, ...wanted }) {
    const key = printId(keyId);
    return { summary: `change the terms of the key ${key}: ${textOf(wanted)}`, key };
  },

  run: gated(BEFORE_STORING, (context, { name, kinds, state, ...change }) =>
    changeAttributes(context, change, textOf({ name, kinds, state }), {
      name,
      kinds,
      state,
      deletedAt: null,
    }),
  ),
};

/**
 * Throws `USAGE` if the key was recovered from a backup and is still waiting for its real attributes.
 * Otherwise the placeholder values that this party has stored would replace the real attributes at all
 * holders.
 */
function checkAttributesKnown(store: KeyHolder['store'], { keyId }: StoredKey): void {
  if (!recoveryStateOf(store).lacksAttributes(printId(keyId))) return;
  throw new MpcError(
    'USAGE',
    `${store.party} has recovered the key ${printId(keyId)}, and does not know its name and message types yet`,
    {
      hint: 'run `ecdsa-mpc keys confirm` first, or give both to `ecdsa-mpc keys terms`: --name and --kinds',
    },
  );
}

/**
 * Returns the attributes that a change must follow. For a key that lacks its own, these are the newest that a
 * holder reports: the holders refuse a lower revision number, and a key that they have disabled must stay so.
 */
function newestKnown(store: KeyHolder['store'], { keyId, terms }: StoredKey): KeyAttributes {
  const losses = recoveryStateOf(store);
  const reported = losses.lacksAttributes(printId(keyId)) ? losses.reported(printId(keyId)) : [];
  return reported.reduce((newest, each) => (each.number > newest.number ? each : newest), terms);
}

/**
 * Returns the parties that take part in setting the attributes. Normally these are all holders.
 *
 * After a recovery from backups, a smaller group (`quorum`) may be enough. It consists of this party and the
 * peers that this party's operator has named with `--trust`. The group must be a quorum, and one of these
 * conditions must hold:
 *
 * - This party lacks the attributes of the key.
 * - All holders outside the group report that they have no share.
 */
function attributeChangeParties(
  store: KeyHolder['store'],
  { keyId, parties, policy }: Sharing,
): readonly PartyName[] {
  const losses = recoveryStateOf(store);
  const quorum = parties.filter((name) => name === store.party || losses.trusted.includes(name));
  const id = printId(keyId);
  const isAlone =
    newestOf(store.key(keyId)!).origin === 'backup' &&
    parties.every((name) => quorum.includes(name) || losses.lacksShare(name, id));
  return (losses.lacksAttributes(id) || isAlone) && isSatisfied(policy, new Set(quorum)) ? quorum : parties;
}

/**
 * Returns the key's current state, for a change that leaves the state as it is. Throws `USAGE` if the key is
 * pending deletion.
 */
export function keptState(key: StoredKey): AttributesRequest['state'] {
  const { state } = key.terms;
  if (state !== 'pending-deletion') return state;
  const name = nameOf(key);
  throw new MpcError('USAGE', `the key ${name} is to be deleted`, {
    hint: `cancel the deletion first: ecdsa-mpc keys enable ${name}`,
  });
}

/**
 * Returns the participants of an attribute change: all holders of the key. Throws `DISAGREEMENT` unless the
 * change has a higher revision number than this party's stored attributes.
 *
 * There is one exception. After an interrupted attempt, this party may already have applied the change. The
 * numbers are then equal, and `isAlreadyApplied` returns true. The party takes part again, so that the others
 * can finish.
 */
export function holdersOf(
  { key, number }: Pick<AttributeChange, 'key' | 'number'>,
  { cluster, store, clock }: KeyHolder,
  isAlreadyApplied: (attributes: KeyAttributes) => boolean,
): Participants {
  const stored = store.key(key);
  if (stored === undefined) throw new NotHolderError(`${store.party} has no key ${printId(key)}`);
  const { sharing } = newestOf(stored);
  checkParties(cluster, sharing);
  const own = effectiveRevisionOf(stored.terms, clock);
  if (number < own || (number === own && !isAlreadyApplied(stored.terms)))
    throw refused(`${store.party} has newer attributes for the key ${printId(key)}: ask at ${store.party}`);
  const { parties, curve, policy } = sharing;
  return { parties, curve, policy, sharing, hasSetup: true };
}

/**
 * Agrees with all participants on the change that `text` describes, and then stores the attributes in
 * `changed`. Succeeds only once all participants have stored them.
 */
export async function changeAttributes(
  { keys, session, name: id, clock, gate, isUnattended }: KeyContext,
  { key, number }: Pick<AttributeChange, 'key' | 'number'>,
  text: string,
  changed: Partial<KeyAttributes>,
): Promise<KeyOutcome> {
  const stored = keys.stored(key);
  const sharings = stored.sharings.map(({ sharing }) => sharing);
  const plan = {
    id,
    operation: 'terms',
    parties:
      changed.kinds === undefined
        ? newestOf(stored).sharing.parties
        : attributeChangeParties(keys.store, newestOf(stored).sharing),
    keyId: key,
    // List all sharings, so that the participants can find one that they all hold. After an interrupted
    // refresh, some participants may not hold the newest one.
    sharings,
    rounds: [numberRound, storedRound],
    terms: { terms: text },
  };
  let isStored = false;
  try {
    return await openSession(session, plan, async (run) => {
      const sharing = sharings.find(
        ({ shid }) => run.sharing !== undefined && equalBytes(shid, run.sharing.shid),
      );
      invariant(sharing, 'the session chose a sharing that this party does not hold');
      await gate();
      const highest = await agreeOnNumber(run, number, maxRevisionAt(clock.now()));
      if (changed.kinds === undefined) keys.changeState(key, { ...changed, number: highest });
      else keys.changeAttributes(key, { ...stored.terms, ...changed, number: highest }, isUnattended);
      isStored = true;
      await run.confirm(storedRound, run.sid);
      return { sharing };
    });
  } catch (cause) {
    if (!isStored) throw cause;
    const { code, message, culprits } = asMpcError(cause);
    const hint = `${keys.self} has stored the change, and other parties may not have: repeat the command`;
    throw new MpcError(code, message, { culprits, hint, cause });
  }
}
