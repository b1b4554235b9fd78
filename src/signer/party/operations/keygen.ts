/**
 * The operation that generates a key among all parties of a signing policy, or completes a key whose
 * generation was interrupted (docs/security/protocol.md §5).
 *
 * A new key is confirmed once all parties have proved that they have stored their shares. Until then it is
 * pending. To complete a pending key, the parties exchange these proofs again.
 */

import { z } from 'zod';
import { equalBytes } from '../../../core/bytes.js';
import { asMpcError, type PartyName } from '../../../core/errors.js';
import {
  formatPolicy,
  leaves,
  type Policy,
  parsePolicy,
  policyBytes,
} from '../../../mpc/crypto/access/policy.js';
import {
  MAIN_NETWORK,
  type OnNetwork,
  type TestNetwork,
} from '../../../mpc/crypto/curve/bitcoin-networks.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { CURVE_NAMES } from '../../../mpc/crypto/curve/names.js';
import { dkg, dkgRounds } from '../../../mpc/protocol/dkg.js';
import type { Sharing } from '../../../mpc/protocol/key-share.js';
import { completePending, pendingRounds } from '../../../mpc/protocol/pending.js';
import { policyField } from '../../../mpc/protocol/stored-sharing.js';
import { checkKinds, defaultKindsOn } from '../../../policy/content/content.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '../../../policy/key-attributes.js';
import { partiesOf } from '../../config/cluster.js';
import type { ListedKey, ListedSharing, SharingInfo } from '../../storage/keystore/keystore.js';
import { newShareBackups, storeWithBackups } from '../backups/new-share.js';
import { gated } from '../gate.js';
import { checkNetwork, networkText } from '../key-network.js';
import { setsUpAhead } from '../key-ring.js';
import type { CallableOperation, KeyContext, KeygenInputs } from '../operation.js';
import {
  commonFieldsFor,
  commonRequestFields,
  keyNameField,
  kindsField,
  nameTaken,
  networkField,
  parseNetwork,
  refused,
  testNetworkField,
} from '../request-fields.js';
import { listOf, openSession, type SessionContext } from '../session.js';
import { describeSharing } from '../sharing-facts.js';
import { isPending, newestOf } from '../sharings.js';
import { keyResult } from './results.js';

const params = z.strictObject({
  /** The name of the key. If omitted, the key has only its id. */
  name: keyNameField.optional(),
  /** `curve` and `policy` default to those of the cluster file. */
  curve: z.enum(CURVE_NAMES).optional(),
  policy: z.unknown().optional(),
  /** The message types that the key signs. The default is `bytes`, or `bitcoin` for BIP-340. */
  kinds: kindsField.optional(),
  network: networkField,
});

const request = z.strictObject({
  operation: z.literal('keygen'),
  ...commonRequestFields,
  name: keyNameField.nullable(),
  curve: z.enum(CURVE_NAMES),
  policy: policyField,
  kinds: kindsField,
  network: testNetworkField,
});
export type KeygenRequest = z.output<typeof request>;

export const keygen: CallableOperation<
  z.output<typeof params>,
  KeygenRequest,
  typeof keyResult,
  KeygenInputs
> = {
  name: 'keygen',
  words: 'make a key',
  autoMayApprove: true,
  makesShares: { event: 'key' },
  params,
  request,
  result: keyResult,
  exclusive: true,

  requestOf({ name = null, curve, policy, kinds: named, network }, { cluster, clock, random, client, note }) {
    const wanted = curve ?? cluster.curve;
    const kinds = named ?? defaultKindsOn(wanted);
    checkKinds(kinds, wanted);
    const on = parseNetwork(network);
    checkNetwork(on, wanted);
    return {
      operation: 'keygen',
      ...commonFieldsFor({ clock, random, client, note }),
      name,
      curve: wanted,
      policy: policy === undefined ? cluster.policy : parsePolicy(policy, partiesOf(cluster), true),
      kinds,
      ...on,
    };
  },

  participants(asked, { cluster, store, backups }) {
    const { name, curve, policy, kinds } = asked;
    checkKinds(kinds, curve);
    checkNetwork(asked, curve);
    const unknownParties = leaves(policy).filter((party) => !partiesOf(cluster).includes(party));
    if (unknownParties.length > 0)
      throw refused(`the policy names ${unknownParties.join(', ')}, not a party here`);
    // A pending key with this name is no conflict, because this operation completes it.
    const isNameConflict = (key: ListedKey) => key.terms.name === name && !isPending(newestOf(key));
    if (name !== null && store.find(name).some(isNameConflict))
      throw nameTaken(`${store.party} has a key named ${name} already`);
    backups?.checkDecided();
    return { parties: partiesUnder(policy), curve: curveByName(curve), policy, hasSetup: false };
  },

  nameAfter: () => undefined,

  facts: ({ name, curve, policy, kinds, ...asked }) => ({
    summary: `make a key${name === null ? '' : ` named ${name}`} on ${curve}, policy ${formatPolicy(policy)}, which signs ${kinds.join(', ')}${networkText(asked)}`,
  }),

  run: gated(
    'before a new share is stored or its backup is sent, or a pending one is confirmed',
    async (context, asked) => {
      const sharing = await makeKey(
        context,
        { ...DEFAULT_ATTRIBUTES, name: asked.name, kinds: asked.kinds },
        asked,
      );
      try {
        await finishKey(context, sharing);
      } catch (error) {
        // Succeed even if a peer left during this step. The key already exists, and its next use does what
        // is left. If the operation failed here, a retry would generate a second key.
        if (asMpcError(error).code !== 'PEER_LEFT') throw error;
      }
      return { sharing };
    },
  ),
};

/** Returns the parties of a signing policy, sorted by name. */
export const partiesUnder = (policy: Policy): readonly PartyName[] => leaves(policy).toSorted();

/**
 * Generates, stores and confirms a new key under the session's signing policy. If all parties have stored a
 * matching pending key, completes that key instead.
 */
export async function makeKey(
  context: KeyContext & KeygenInputs,
  attributes: KeyAttributes = DEFAULT_ATTRIBUTES,
  { network }: OnNetwork = {},
): Promise<Sharing> {
  const completed = await completePendingKey(context, attributes, {
    operation: 'keygen',
    network,
    isWanted: ({ epoch }) => epoch === 0,
  });
  const sharing = completed ?? (await generate(context, attributes, network));
  context.maker?.completed(sharing.keyId);
  const { keyId, epoch, curve, publicKey } = describeSharing(sharing);
  const event = { event: 'key', party: context.keys.self, keyId, epoch, curve, publicKey } as const;
  context.emit(completed === undefined ? event : { ...event, completed: true });
  return sharing;
}

/**
 * Waits until all parties of a new sharing have stated that it is confirmed. Then creates its pairwise setup,
 * if it gets one at once ({@link setsUpAhead}) and has none yet.
 */
export async function finishKey(context: KeyContext, sharing: Sharing): Promise<void> {
  const { keys, session, name } = context;
  const { keyId, parties } = sharing;
  const use = { operation: 'keygen', parties };
  const { setup } = await keys.agree({ ...context, name: `${name} agree` }, keyId, use);
  if (setup !== undefined) return;
  if (setsUpAhead(context, sharing)) return (await keys.setUp(context, sharing, parties))[Symbol.dispose]();
  // Programs expect both events after every new key.
  session.progress('new shares', 1, 1);
  context.emit({ event: 'setup', party: keys.self, peers: parties.length - 1, skipped: true });
}

/** Says which stored key `completePendingKey` may complete. */
export interface CompletionCriteria {
  readonly operation: 'keygen' | 'import';
  /**
   * The id of the key, if it is known in advance, as in an import. With an id, the search also finds a key
   * that this party has already confirmed, because that key may still be pending at a peer.
   */
  readonly keyId?: Uint8Array;
  /** The key's Bitcoin test network. Omitted for mainnet. */
  readonly network?: TestNetwork | undefined;
  readonly isWanted: (sharing: Sharing) => boolean;
}

/**
 * Looks for a pending key that has these attributes and that all parties have already stored. Confirms that
 * key, and returns its sharing. Returns undefined if there is no such key.
 */
export async function completePendingKey(
  context: KeyContext,
  attributes: KeyAttributes,
  { operation, keyId, network, ...wanted }: CompletionCriteria,
): Promise<Sharing | undefined> {
  const { keys, session, name, gate } = context;
  // A peer can propose any sharing for confirmation. Accept only a sharing that was created by the same
  // operation (`keygen` or `import`) with the same parameters. In particular, never confirm a sharing that
  // comes from a refresh or has other parties.
  const isWanted = ({ sharing, origin }: SharingInfo) =>
    origin === operation &&
    sharing.history?.network === network &&
    wanted.isWanted(sharing) &&
    fits(session, sharing);
  /**
   * Returns the wanted sharings that also pass the filter `is`. Looks only at keys that have the requested
   * attributes.
   */
  const findSharings = (is: (info: ListedSharing) => boolean): SharingInfo[] =>
    keys.store
      .list(keyId && [keyId])
      .filter((key) => key.sharings.some(is) && attributesText(key.terms) === attributesText(attributes))
      .flatMap((key) => keys.stored(key.keyId).sharings.filter((info) => is(info) && isWanted(info)));
  const find = (wanted: Uint8Array) => findSharings(({ sharing }) => equalBytes(sharing.shid, wanted))[0];
  const plan = {
    id: name,
    operation,
    keyId,
    parties: partiesUnder(session.policy),
    rounds: pendingRounds(session.curve),
    terms: { terms: attributesText(attributes), network: network ?? MAIN_NETWORK },
  };
  const done = await openSession(session, plan, (run) =>
    completePending(run, session.curve, {
      pending: findSharings(keyId ? () => true : isPending).map(({ sharing }) => sharing.shid),
      holds: (wanted) => find(wanted) !== undefined,
      loadShare: async (wanted) => {
        await gate();
        return await keys.loadToProve(context, find(wanted)!);
      },
    }),
  );
  if (done === undefined) return undefined;
  const { sharing } = find(done.shid)!;
  keys.confirm(sharing, done.confirmation);
  return sharing;
}

async function generate(
  context: KeyContext & KeygenInputs,
  attributes: KeyAttributes,
  network: TestNetwork | undefined,
): Promise<Sharing> {
  const { keys, session, name, maker } = context;
  const parties = partiesUnder(session.policy);
  const backups = newShareBackups(context);
  const params = { curve: session.curve, policy: session.policy, network, backups };
  const plan = {
    id: `${name} keygen`,
    operation: 'keygen',
    parties,
    rounds: dkgRounds(params),
    terms: { terms: attributesText(attributes), network: network ?? MAIN_NETWORK },
  };
  using share = await openSession(session, plan, (run) =>
    dkg(run, params, async (pending, made) => {
      maker?.begins(pending.sharing.keyId);
      await context.gate();
      await storeWithBackups(backups, pending, made, () =>
        keys.store.addSharing(pending, 'keygen', undefined, attributes),
      );
    }),
  );
  keys.confirm(share.sharing, share.confirmation);
  return share.sharing;
}

/** Whether a stored sharing has the curve, signing policy and parties of this session. */
const fits = ({ curve, policy }: SessionContext, sharing: Sharing): boolean =>
  sharing.curve === curve &&
  equalBytes(policyBytes(sharing.policy), policyBytes(policy)) &&
  listOf(sharing.parties) === listOf(leaves(policy));

/** Formats the name and message types of a key, for comparison between participants. */
export const attributesText = ({ name, kinds }: Pick<KeyAttributes, 'name' | 'kinds'>): string =>
  `${name ?? 'no name'}, signs ${kinds.join(' ')}`;
