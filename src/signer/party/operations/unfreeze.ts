/**
 * The operation that lifts an approver's freeze of a key (docs/operate/incidents.md). It is treated like a
 * change of the approval policy: the same rules apply, and approvers must decide, even at a party that
 * normally approves in another way.
 *
 * A majority of the parties takes part. Each participant signs a "gate record", which says that it has
 * committed to the request (see majority.ts). The approvals and the gate records later prove to the absent
 * parties that the freeze was lifted.
 */

import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { allOf } from '../../../mpc/crypto/access/policy.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import {
  type FreezeName,
  freezeNameSchema,
  textOfName,
  unfreezeItem,
} from '../../approvals/people/freeze.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';
import { chooseKey } from '../choose-key.js';
import { freezesOf } from '../freezes/freezes.js';
import { gated } from '../gate.js';
import type { CallableOperation, PolicyInputs } from '../operation.js';
import {
  commonFieldsFor,
  commonRequestFields,
  keyField,
  keyIdField,
  needsDaemon,
  partiesField,
} from '../request-fields.js';
import {
  anyMajority,
  BEFORE_GATE_RECORD,
  checkMajority,
  commitByMajority,
  reachableMajority,
} from './majority.js';
import { resultOf } from './results.js';

const params = z.strictObject({
  key: keyField,
  /**
   * The id of the freeze, or its first digits. May be omitted if the key has only one active freeze by an
   * approver.
   */
  id: z.string().min(1).max(32).optional(),
});

const request = z.strictObject({
  operation: z.literal('unfreeze'),
  ...commonRequestFields,
  /** The participants, which must be more than half of all parties. */
  parties: partiesField,
  key: keyIdField,
  person: freezeNameSchema.shape.person,
  id: freezeNameSchema.shape.id,
});
export type UnfreezeRequest = z.output<typeof request>;

const result = resultOf({}, () => ({}));

export const freezeOf = ({ key, person, id }: UnfreezeRequest): FreezeName => ({
  key: printId(key),
  person,
  id,
});

export const unfreeze: CallableOperation<
  z.output<typeof params>,
  UnfreezeRequest,
  typeof result,
  PolicyInputs
> = {
  name: 'unfreeze',
  words: 'lift the freeze of a key',
  autoMayApprove: false,
  makesShares: false,
  params,
  request,
  result,
  exclusive: true,

  requestOf({ key, id: digits }, party) {
    const { store, policyApprovals } = party;
    const stored = chooseKey(store, key);
    const { person, id } = chooseFreeze(store, stored, digits);
    if (policyApprovals === undefined) throw needsDaemon(store.party, "lift an approver's freeze");
    const parties = reachableMajority(party, party.isUp ?? (() => true));
    return { operation: 'unfreeze', ...commonFieldsFor(party), parties, key: stored.keyId, person, id };
  },

  participants({ parties }, party) {
    checkMajority(parties, party);
    // Every protocol session needs a curve and a signing policy. Use fixed values instead of those of the
    // key, because some participants may not hold the key. The values do not matter, since this operation
    // uses no share.
    return { parties, curve: curveByName('P-256'), policy: allOf(parties), hasSetup: false };
  },

  nameAfter: () => undefined,

  isToldByFacts: true,
  choice: anyMajority(),

  facts(asked) {
    const freeze = freezeOf(asked);
    const summary = `lift the freeze of the key ${freeze.key} by ${freeze.person}`;
    return { summary, key: freeze.key, items: [unfreezeItem(freeze)] };
  },

  async decode(asked, { store }) {
    const freeze = freezeOf(asked);
    const [listed] = store.list([asked.key]);
    const standing = freezesOf(store).byApprovers(freeze.key);
    const own = standing.find((each) => textOfName(each.freeze) === textOfName(freeze));
    const staying = standing.filter((each) => each !== own).map((each) => each.freeze.person);
    const fields = [
      { name: 'frozen by', value: freeze.person },
      {
        name: 'frozen since',
        value: own?.since ?? `not known: this freeze is not in force at ${store.party}`,
      },
      { name: 'id of the freeze', value: freeze.id },
      ...(staying.length === 0 ? [] : [{ name: 'stays frozen by', value: [...new Set(staying)].join(', ') }]),
    ];
    const summary = `the lifting of ${freeze.person}'s freeze of the key ${listed ? nameOf(listed) : freeze.key}`;
    const message = new TextEncoder().encode(textOfName(freeze));
    return [{ kind: 'unfreeze', path: [], message, summary, fields, facts: {}, digests: [] }];
  },

  run: gated(BEFORE_GATE_RECORD, async (context, asked) => {
    const attributes = { freeze: textOfName(freezeOf(asked)) };
    await commitByMajority(context, { operation: 'unfreeze', parties: asked.parties, terms: attributes });
    return {};
  }),
};

/**
 * Among the active freezes that approvers have put on the key, returns the one whose id begins with `digits`.
 * Throws `USAGE` if no id matches, or if several different ids match.
 */
function chooseFreeze(store: Keystore, stored: StoredKey, digits = ''): FreezeName {
  const name = nameOf(stored);
  const all = freezesOf(store)
    .byApprovers(printId(stored.keyId))
    .map(({ freeze }) => freeze);
  if (all.length === 0)
    throw new MpcError('USAGE', `no approver has frozen the key ${name} at ${store.party}`, {
      hint: 'see who has frozen the key, and ask at a party where the freeze is active: ecdsa-mpc keys',
    });
  const [first, ...more] = all.filter(({ id }) => id.startsWith(digits.toLowerCase()));
  // Two freezes have the same id only if one approver copied the id from another approver's freeze. No `--id`
  // could tell them apart, so return the first. Such freezes are lifted one at a time.
  if (first !== undefined && more.every(({ id }) => id === first.id)) return first;
  const what =
    first === undefined ? 'no freeze with that id is active' : 'several freezes by approvers are active';
  throw new MpcError('USAGE', `${what} on the key ${name}`, {
    hint: `name one with --id: ${all.map(({ id, person }) => `${id} (${person})`).join(', ')}`,
  });
}
