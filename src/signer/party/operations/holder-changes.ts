/**
 * Computes a key's new signing policy from a list of changes: replacing, adding or removing a party. The same
 * list can be applied to keys that have different signing policies.
 */
import { z } from 'zod';
import { MpcError, type PartyName } from '../../../core/errors.js';
import {
  formatPolicy,
  leaves,
  MAX_PARTIES,
  type Policy,
  type PolicyNode,
  parsePolicy,
} from '../../../mpc/crypto/access/policy.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { type ClusterConfig, partiesOf } from '../../config/cluster.js';
import { anyPartiesField, partyField } from '../request-fields.js';

/** The fields of an API call that specify the new holders of a key. */
export const holderFields = {
  /**
   * The new signing policy, written as in the cluster file. The default is the key's current signing policy.
   */
  policy: z.unknown().optional(),
  /** The parties whose shares are permanently lost. They may get new ones. */
  lost: anyPartiesField.optional(),
  /**
   * Pairs of a holder and the party that replaces it. A pair with the same name twice means that the party
   * has lost its share, and gets a new one on a new machine.
   */
  replace: z
    .array(z.tuple([partyField, partyField]))
    .max(MAX_PARTIES)
    .optional(),
  add: anyPartiesField.optional(),
  remove: anyPartiesField.optional(),
};
export type HolderChanges = z.output<z.ZodObject<typeof holderFields>>;

export const lostBy = ({ lost = [], replace = [] }: HolderChanges): PartyName[] => [
  ...new Set([...lost, ...replace.flatMap(([old, next]) => (old === next ? [old] : []))]),
];

/**
 * Returns the parties that must hold no share after the changes. Throws the errors of {@link checkChanges}.
 */
export function removedBy(changes: HolderChanges, cluster: ClusterConfig): PartyName[] {
  checkChanges(changes, cluster);
  const { policy, replace = [], remove = [] } = changes;
  if (policy !== undefined) {
    const holders = leaves(parsePolicy(policy, partiesOf(cluster), true));
    return partiesOf(cluster).filter((name) => !holders.includes(name));
  }
  const removed = [...remove, ...replace.flatMap(([old, next]) => (old === next ? [] : [old]))];
  if (removed.length > MAX_PARTIES)
    throw new MpcError('USAGE', `the changes remove more than ${MAX_PARTIES} parties`, {
      hint: 'name fewer parties',
    });
  return removed;
}

/** Throws `USAGE` or `CONFIG` if the changes are invalid in themselves, whichever key they are applied to. */
export function checkChanges(changes: HolderChanges, cluster: ClusterConfig): void {
  const { policy, replace = [], add = [], remove = [] } = changes;
  const named = [...replace.flatMap((pair) => [...new Set(pair)]), ...add, ...remove];
  if (policy !== undefined && named.length > 0)
    throw new MpcError(
      'USAGE',
      'a new signing policy cannot be combined with parties to replace, add or remove',
      {
        hint: 'give either --policy, or --replace, --add and --remove',
      },
    );
  if (policy !== undefined) parsePolicy(policy, partiesOf(cluster), true);
  const twice = named.find((name, at) => named.indexOf(name) !== at);
  if (twice !== undefined)
    throw new MpcError('USAGE', `the changes name ${twice} twice`, { hint: 'name each party once' });
  const unknownParty = [...replace.map(([, next]) => next), ...add].find(
    (name) => !partiesOf(cluster).includes(name),
  );
  if (unknownParty !== undefined)
    throw new MpcError('USAGE', `${unknownParty} would get a share, and is not a party of the cluster`, {
      hint: 'correct the name, or add the party to every cluster.json first',
    });
}

/**
 * Returns the signing policy of a key after the changes. Adding or removing a party does not change any
 * threshold: 2 of 3 becomes 2 of 4. A group that needs all its members (`and`) still needs all of them,
 * including any new ones. Throws `USAGE` or `CONFIG` if the result is not a valid policy.
 */
export function policyAfter(before: Policy, changes: HolderChanges, cluster: ClusterConfig): Policy {
  const { policy, replace = [], add = [], remove = [] } = changes;
  if (policy !== undefined) return parsePolicy(policy, partiesOf(cluster), true);
  const holders = leaves(before);
  const cannotApplyError = (why: string): MpcError =>
    new MpcError('USAGE', `${why}: the policy is ${policyWords(formatPolicy(before))}`, {
      hint: 'give this key a policy of its own: ecdsa-mpc reshare --key KEY --policy JSON',
    });
  const successors = new Map(replace.filter(([old, next]) => old !== next && holders.includes(old)));
  const holding = [...successors.values()].find((name) => holders.includes(name));
  if (holding !== undefined) throw cannotApplyError(`${holding} holds the key already`);
  const added = add.filter((name) => !holders.includes(name));
  if (added.length > 0 && before.children.some(({ kind }) => kind !== 'leaf'))
    throw cannotApplyError(`it is not clear in which group ${added.join(', ')} would be`);
  if (successors.size + added.length === 0 && !remove.some((name) => holders.includes(name))) return before;

  const jsonOf = (node: PolicyNode): readonly unknown[] => {
    if (node.kind === 'leaf')
      return remove.includes(node.name) ? [] : [successors.get(node.name) ?? node.name];
    const of = [...node.children.flatMap(jsonOf), ...(node === before ? added : [])];
    if (of.length < (node.kind === 'and' ? 1 : node.threshold))
      throw cannotApplyError(`too few holders would be left without ${remove.join(', ')}`);
    return [node.kind === 'threshold' ? { threshold: node.threshold, of } : { [node.kind]: of }];
  };
  return parsePolicy(jsonOf(before)[0], partiesOf(cluster), true);
}

/**
 * Returns the changes that apply to a key with these `holders`. The removal or replacement of any other party
 * is dropped.
 */
export const changesAmong = (changes: HolderChanges, holders: readonly PartyName[]): HolderChanges => ({
  policy: changes.policy,
  replace: changes.replace?.filter(([old]) => holders.includes(old)),
  add: changes.add,
  remove: changes.remove?.filter((name) => holders.includes(name)),
});

/**
 * Throws `USAGE` if the changes remove or replace a party that does not hold the key.
 *
 * `possible` is `holders` plus any party that may have received a share in an interrupted resharing. Such a
 * party can be removed. It cannot be replaced, because it is not in the signing policy.
 */
export function checkHeld(
  { replace = [], remove = [] }: HolderChanges,
  holders: readonly PartyName[],
  possible: readonly PartyName[],
): void {
  const unknownParty =
    replace.find(([old]) => !holders.includes(old))?.[0] ?? remove.find((name) => !possible.includes(name));
  if (unknownParty !== undefined)
    throw new MpcError('USAGE', `${unknownParty} does not hold the key`, {
      hint: `name one of ${holders.join(', ')}; if a resharing to ${unknownParty} was interrupted: ecdsa-mpc reshare --all --remove ${unknownParty}`,
    });
}
