/** Chooses which parties sign and which get the signature, within the key's signing policy. */

import { MpcError, type PartyName } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import {
  formatPolicy,
  isSatisfied,
  type Policy,
  type PolicyNode,
  reduceQuorum,
} from '../../mpc/crypto/access/policy.js';
import { policyWords } from '../../mpc/crypto/access/policy-words.js';
import type { Sharing } from '../../mpc/protocol/key-share.js';

export interface Quorum {
  /** Exactly the parties that sign, in the order of their names. */
  readonly quorum: readonly PartyName[];
  /** The signers that get the signature. */
  readonly receivers: readonly PartyName[];
}

/**
 * Reduces `wanted` (by default all parties) to a minimal quorum, and determines which signers receive the
 * signature. `receiver` is the name of a party, or `all` for the whole quorum. It defaults to the first
 * member of the quorum.
 *
 * Throws `USAGE` if a name is not a party, if the parties do not satisfy the signing policy, or if the
 * receiver is not in the quorum.
 */
export function resolveQuorum(
  parties: readonly PartyName[],
  policy: Policy,
  wanted: readonly PartyName[] = parties,
  receiver?: string,
): Quorum {
  const unknownParties = wanted.filter((name) => !parties.includes(name));
  if (unknownParties.length > 0) {
    throw new MpcError('USAGE', `--quorum names ${unknownParties.join(', ')}, not a party of the cluster`, {
      hint: `${didYouMean(unknownParties[0]!, parties)}choose among ${parties.join(', ')}`,
    });
  }
  const reduced = reduceQuorum(policy, new Set(wanted));
  if (reduced === undefined) {
    throw new MpcError(
      'USAGE',
      `${wanted.join(', ')} cannot sign under the policy ${policyWords(formatPolicy(policy))}`,
      {
        hint: 'name enough parties with --quorum, separated by commas',
      },
    );
  }
  const quorum = reduced.toSorted();
  const receivers = receiver === 'all' ? quorum : [receiver ?? quorum[0]!];
  if (!receivers.every((name) => quorum.includes(name))) {
    throw new MpcError('USAGE', `--receiver ${receiver} does not sign: the quorum is ${quorum.join(', ')}`, {
      hint: `${didYouMean(receivers[0]!, [...parties, 'all'])}name a member of the quorum, or "all"`,
    });
  }
  return { quorum, receivers };
}

interface WantedQuorum {
  readonly quorum?: readonly PartyName[] | undefined;
  readonly receiver?: string | undefined;
}

/**
 * `chooseQuorum` chooses the parties with the lowest ranks first. A party's rank is normally its number of
 * recent failures. The receiver and the preferred peer (`first`) get a negative rank, based on this constant.
 * It is so large that no number of failures can outweigh it.
 */
const PREFERRED_RANK_OFFSET = 2 ** 40;

/** The availability and recent failures of a daemon's peers. */
export interface PeerState {
  readonly isUp: (peer: PartyName) => boolean;
  /** How many requests in a row have failed because of `peer`. */
  readonly failuresOf?: ((peer: PartyName) => number) | undefined;
  /** A peer to prefer, if possible. */
  readonly first?: PartyName | undefined;
}

/**
 * Chooses the quorum for a request at a daemon. If the caller has named a quorum, that quorum is used.
 * Otherwise the quorum consists of reachable parties, and parties that have failed recently are chosen last.
 * The quorum must include `self` and the receiver, which defaults to `self`.
 *
 * Throws `USAGE` if the named quorum cannot sign, or if the quorum lacks `self` or the receiver. Throws
 * `UNREACHABLE` if too few parties are reachable.
 */
export function chooseQuorum(
  { parties, policy }: Pick<Sharing, 'parties' | 'policy'>,
  self: PartyName,
  { isUp, failuresOf, first }: PeerState,
  { quorum: wanted, receiver = self }: WantedQuorum,
): Quorum {
  if (wanted !== undefined) {
    const { quorum } = resolveQuorum(parties, policy, wanted);
    if (quorum.includes(self)) return resolveQuorum(parties, policy, wanted, receiver);
    throw new MpcError(
      'USAGE',
      `${self} is the requester, but is not among the signers: the quorum is ${quorum.join(', ')}`,
      {
        hint: `ask at a member of the quorum, or name a quorum with ${self} in --quorum`,
      },
    );
  }
  const all = parties.filter((name) => name === self || isUp(name));
  if (!isSatisfied(policy, new Set(all)))
    throw new MpcError('UNREACHABLE', `only ${all.join(', ')} can be reached: too few to sign`, {
      hint: 'see `ecdsa-mpc status`, start the missing daemons, or name the quorum to wait for with --quorum',
      culprits: parties.filter((name) => !all.includes(name)),
    });
  const rankOf = (name: PartyName): number =>
    name === receiver
      ? -2 * PREFERRED_RANK_OFFSET
      : name === first
        ? -PREFERRED_RANK_OFFSET
        : (failuresOf?.(name) ?? 0);
  const chosen = quorumAround(self, policy, new Set(all), rankOf) ?? [];
  if (chosen.includes(self)) return resolveQuorum(parties, policy, chosen, receiver);
  throw new MpcError('USAGE', `${self} is not needed by the parties that can be reached: ${all.join(', ')}`, {
    hint: `ask at another party, or name a quorum with ${self} in --quorum`,
  });
}

/**
 * Returns a subset of the `present` parties that satisfies `node`, or undefined if there is none. A signing
 * policy is a tree, in which each inner node needs `threshold` of its children. At each node, this function
 * prefers the child that contains `self`. Next come the children whose parties have the lowest sum of
 * `failuresOf`. `chooseQuorum` passes its ranks as `failuresOf`.
 */
function quorumAround(
  self: PartyName,
  node: PolicyNode,
  present: ReadonlySet<PartyName>,
  failuresOf: (peer: PartyName) => number = () => 0,
): PartyName[] | undefined {
  if (node.kind === 'leaf') return present.has(node.name) ? [node.name] : undefined;
  const chosen = node.children
    .map((child) => quorumAround(self, child, present, failuresOf))
    .filter((each) => each !== undefined);
  const failures = (parties: readonly PartyName[]): number =>
    parties.reduce((sum, name) => sum + failuresOf(name), 0);
  const first = chosen.toSorted(
    (a, b) => Number(b.includes(self)) - Number(a.includes(self)) || failures(a) - failures(b),
  );
  return first.length < node.threshold ? undefined : first.slice(0, node.threshold).flat();
}

/**
 * Adds a suggestion of another quorum to the hint of a signing error, if such a quorum exists. It is chosen
 * from the `present` parties, without those that caused the error (`culprits`).
 */
export function withOtherQuorum(
  error: MpcError,
  { policy }: Pick<Sharing, 'policy'>,
  self: PartyName,
  present: readonly PartyName[],
): MpcError {
  const { code, message, culprits, hint, cause } = error;
  const others = present.filter((name) => !culprits.includes(name));
  const quorum = quorumAround(self, policy, new Set(others));
  // Suggest nothing if the outcome is unknown. A receiver may already have the signature, and another quorum
  // could create a second one.
  if (code === 'UNDECIDED' || culprits.length === 0 || !quorum?.includes(self)) return error;
  const other = `sign without ${culprits.join(', ')}: --quorum ${quorum.toSorted().join(',')}`;
  return new MpcError(code, message, { culprits, cause, hint: hint ? `${hint}, or ${other}` : other });
}

/** One sentence that says who can sign under `policy`. */
export function explainPolicy(policy: Policy): string {
  return `${explainNode(policy)} must sign together`;
}

function explainNode(node: PolicyNode): string {
  if (node.kind === 'leaf') return node.name;
  const parts = node.children.map((child) =>
    child.kind === 'leaf' ? child.name : `(${explainNode(child)})`,
  );
  if (node.threshold === parts.length) {
    return node.children.every(({ kind }) => kind === 'leaf') && parts.length > 2
      ? `all ${parts.length} of ${parts.join(', ')}`
      : parts.join(' and ');
  }
  return node.threshold === 1 ? parts.join(' or ') : `any ${node.threshold} of ${parts.join(', ')}`;
}
