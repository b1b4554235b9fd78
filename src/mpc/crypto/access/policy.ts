/**
 * Access policies (docs/security/protocol.md §4): which parties together may use a key. The manual calls them
 * signing policies. A policy is a tree. Its leaves are parties, each exactly once. Its gates are thresholds
 * over their children: AND needs all of them, OR needs one.
 *
 * A policy has three forms:
 * - JSON in cluster.json: `{"threshold": 2, "of": ["alice", {"and": ["bob", "carol"]}]}`
 * - plain data in messages and files, nested less deeply: `["threshold", 2, "alice", ["and", "bob",
 *   "carol"]]`
 * - text for users: `Threshold(2, Leaf(alice), And(Leaf(bob), Leaf(carol)))`
 *
 * This folder defines these policies and shares secrets according to them.
 */

import { encode, type PlainData, UndecodableError } from '../../../core/codec.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { didYouMean } from '../../../core/similar.js';

export interface Leaf {
  readonly kind: 'leaf';
  readonly name: PartyName;
}

/**
 * A gate is satisfied when `threshold` of its children are. For AND the threshold is the number of children,
 * for OR it is 1.
 */
export interface Gate {
  readonly kind: 'threshold' | 'and' | 'or';
  readonly threshold: number;
  readonly children: readonly PolicyNode[];
}

export type PolicyNode = Leaf | Gate;

/** A policy that has passed every check of this file. Other code does not check it again. */
export type Policy = Gate;

/**
 * Maximal number of gates on a path from the root. It is two less than the codec's nesting limit, so that a
 * policy fits into a message.
 */
export const MAX_GATES_DEEP = 6;
/** Maximal number of parties in a policy, and so in a cluster. */
export const MAX_PARTIES = 64;

/** Whether `name` can be the name of a party. It is used as a DNS name in certificates and in file names. */
export const isPartyName = (name: string): boolean =>
  /^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/.test(name) && name !== 'localhost';

/**
 * Parses a policy in the JSON form of cluster.json. The policy must name each of `parties` once. With
 * `ofSome`, it may leave parties out. Throws `CONFIG`.
 */
export function parsePolicy(json: unknown, parties: readonly PartyName[], ofSome = false): Policy {
  const { policy, places } = parse(json);
  for (const [name, path] of places)
    if (!parties.includes(name))
      throw refusal(
        path,
        `names "${name}", which is not a party of the cluster`,
        `${didYouMean(name, parties)}correct the name`,
      );
  const missing = parties.find((name) => !places.has(name));
  if (missing !== undefined && !ofSome)
    throw refusal('policy', `leaves out "${missing}"`, 'name every party of the cluster once');
  return policy;
}

/**
 * Parses a policy of trustees (docs/security/protocol.md §10). The rules are the same as for a signing
 * policy, except that a single trustee may satisfy the policy.
 */
export const parseTrusteePolicy = (json: unknown): Policy => parse(json, true).policy;

/** The policy that needs all parties. Throws `CONFIG` for fewer than two. */
export const allOf = (parties: readonly PartyName[]): Policy => parsePolicy({ and: parties }, parties);

/**
 * Parses the plain form of a signing policy, or of a policy of trustees. Throws {@link UndecodableError} if
 * `plain` is not a valid policy.
 */
export function policyFromPlain(plain: PlainData, ofTrustees = false): Policy {
  try {
    return parse(jsonOfPlain(plain), ofTrustees).policy;
  } catch (error) {
    if (error instanceof MpcError) throw new UndecodableError(error.message);
    throw error;
  }
}

/**
 * The plain form: a name for a leaf; for a gate a list of its kind, its threshold (only if the kind is that),
 * its children.
 */
export function policyToPlain(policy: Policy): PlainData {
  const plainOf = (node: PolicyNode): PlainData => {
    if (node.kind === 'leaf') return node.name;
    const children = node.children.map(plainOf);
    return node.kind === 'threshold' ? [node.kind, node.threshold, ...children] : [node.kind, ...children];
  };
  return plainOf(policy);
}

/** The canonical encoding, as it is hashed. */
export const policyBytes = (policy: Policy): Uint8Array => encode(policyToPlain(policy));

/** `Threshold(2, Leaf(alice), And(Leaf(bob), Leaf(carol)))` */
export function formatPolicy(node: PolicyNode): string {
  if (node.kind === 'leaf') return `Leaf(${node.name})`;
  const children = node.children.map(formatPolicy).join(', ');
  if (node.kind === 'threshold') return `Threshold(${node.threshold}, ${children})`;
  return node.kind === 'and' ? `And(${children})` : `Or(${children})`;
}

/** The parties, in the policy's order. */
export const leaves = (node: PolicyNode): PartyName[] =>
  node.kind === 'leaf' ? [node.name] : node.children.flatMap(leaves);

export const isSatisfied = (node: PolicyNode, present: ReadonlySet<PartyName>): boolean =>
  node.kind === 'leaf'
    ? present.has(node.name)
    : node.children.filter((child) => isSatisfied(child, present)).length >= node.threshold;

/** The parties without which the others are no quorum. */
export const indispensable = (policy: Policy): PartyName[] =>
  leaves(policy).filter(
    (party, _, all) => !isSatisfied(policy, new Set(all.filter((each) => each !== party))),
  );

/** The largest number of parties in a quorum from which no party can be left out. */
export function largestQuorum(node: PolicyNode): number {
  if (node.kind === 'leaf') return 1;
  const sizes = node.children.map(largestQuorum).toSorted((a, b) => b - a);
  return sizes.slice(0, node.threshold).reduce((sum, size) => sum + size, 0);
}

/** A child and its x-coordinate in the gate's polynomial: 1, 2, … */
export interface Child {
  readonly u: number;
  readonly node: PolicyNode;
}

/** The first `threshold` children that `present` satisfies; `undefined` when there are fewer. */
export function chosenChildren(gate: Gate, present: ReadonlySet<PartyName>): Child[] | undefined {
  const satisfied = gate.children
    .map((node, index) => ({ u: index + 1, node }))
    .filter(({ node }) => isSatisfied(node, present));
  return satisfied.length < gate.threshold ? undefined : satisfied.slice(0, gate.threshold);
}

/**
 * The parties of `present` that are needed to satisfy the policy: at each gate the first `threshold`
 * satisfied children. In the policy's order. `undefined` when `present` does not satisfy it.
 */
export function reduceQuorum(policy: Policy, present: ReadonlySet<PartyName>): PartyName[] | undefined {
  const chosen = (node: PolicyNode): PartyName[] =>
    node.kind === 'leaf'
      ? [node.name]
      : (chosenChildren(node, present) ?? []).flatMap((child) => chosen(child.node));
  return isSatisfied(policy, present) ? chosen(policy) : undefined;
}

// Parsing

/**
 * The error for a policy that breaks a rule. `path` names the field as in cluster.json, `hint` says what to
 * do.
 */
const refusal = (path: string, problem: string, hint: string): MpcError =>
  new MpcError('CONFIG', `${path} ${problem}`, { hint });

/**
 * Converts the plain form of a policy to the JSON form. For any other input it returns undefined, which the
 * parser then rejects.
 */
function jsonOfPlain(plain: PlainData): unknown {
  if (typeof plain === 'string') return plain;
  const [kind, ...rest]: readonly PlainData[] = Array.isArray(plain) ? plain : [];
  if (kind === 'threshold') return { threshold: rest[0], of: rest.slice(1).map(jsonOfPlain) };
  return kind === 'and' || kind === 'or' ? { [kind]: rest.map(jsonOfPlain) } : undefined;
}

/** The path of each party's leaf. */
type Places = Map<PartyName, string>;

/**
 * Returns the policy in `json`, and the path at which it names each party. Throws `CONFIG` for the first rule
 * that the policy breaks.
 */
function parse(json: unknown, mayActAlone = false): { readonly policy: Policy; readonly places: Places } {
  const places: Places = new Map();
  const policy = parseNode(json, 'policy', 1, places);
  if (policy.kind === 'leaf')
    throw refusal('policy', 'is a single party', 'make its root a gate of at least two parties');
  if (places.size > MAX_PARTIES)
    throw refusal('policy', `has ${places.size} parties`, `use at most ${MAX_PARTIES}`);
  for (const [name, path] of places) {
    // A party that satisfies the policy alone would hold the whole key.
    if (!mayActAlone && isSatisfied(policy, new Set([name])))
      throw refusal(path, `lets "${name}" act alone`, 'make every quorum at least two parties');
  }
  return { policy, places };
}

function parseNode(json: unknown, path: string, depth: number, places: Places): PolicyNode {
  if (typeof json === 'string') return parseLeaf(json, path, places);
  if (depth > MAX_GATES_DEEP)
    throw refusal(path, `is nested more than ${MAX_GATES_DEEP} gates deep`, 'flatten the policy');
  return parseGate(json, path, depth, places);
}

function parseLeaf(name: string, path: string, places: Places): Leaf {
  if (!isPartyName(name))
    throw refusal(
      path,
      'is not a party name',
      'use lower-case letters, digits and inner hyphens, 32 at most',
    );
  const earlier = places.get(name);
  if (earlier !== undefined)
    throw refusal(path, `names "${name}", which ${earlier} already names`, 'name each party once');
  places.set(name, path);
  return { kind: 'leaf', name };
}

/** Each kind of gate, and the field that holds its children in JSON. */
const GATES = [
  ['threshold', 'of'],
  ['and', 'and'],
  ['or', 'or'],
] as const;

function parseGate(json: unknown, path: string, depth: number, places: Places): Gate {
  const fields: Record<string, unknown> =
    typeof json === 'object' && json !== null && !Array.isArray(json) ? { ...json } : {};
  const [kind, field] = GATES.find((names) => names.every((name) => name in fields)) ?? [];
  if (kind === undefined || Object.keys(fields).length !== new Set([kind, field]).size)
    throw refusal(
      path,
      'is neither a party name nor a gate',
      'write "NAME", {"threshold": K, "of": […]}, {"and": […]} or {"or": […]}, with no other fields',
    );
  const list = fields[field];
  if (!Array.isArray(list)) throw refusal(`${path}.${field}`, 'is not a list', 'write a list: […]');
  if (list.length === 0) throw refusal(`${path}.${field}`, 'is empty', 'list at least one party or gate');
  const threshold = { threshold: fields.threshold, and: list.length, or: 1 }[kind];
  if (
    typeof threshold !== 'number' ||
    !Number.isInteger(threshold) ||
    threshold < 1 ||
    threshold > list.length
  )
    throw refusal(
      `${path}.threshold`,
      'is out of range',
      `set the threshold to an integer from 1 to ${list.length}, the length of its list`,
    );
  const children = list.map((child, k) => parseNode(child, `${path}.${field}[${k}]`, depth + 1, places));
  return { kind, threshold, children };
}
