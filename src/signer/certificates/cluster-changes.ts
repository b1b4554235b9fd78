/** Describes what a bundle changes in a party's cluster file, so that no change goes unnoticed. */
import { isDeepStrictEqual } from 'node:util';
import { parseJson, show } from '../../core/json-file.js';
import { formatPolicy } from '../../mpc/crypto/access/policy.js';
import { policyWords } from '../../mpc/crypto/access/policy-words.js';
import type { ClusterConfig, ClusterParty } from '../config/cluster.js';
import { pinOf } from '../network/certificate.js';

/** A valid cluster file: its text, and what that text means. */
export interface ClusterFile {
  readonly text: string;
  readonly config: ClusterConfig;
}

/** The fields of a valid cluster file, as the user wrote them. */
export interface ClusterJson {
  readonly parties: readonly { readonly name: string }[];
  readonly [field: string]: unknown;
}

export const clusterJsonOf = (text: string): ClusterJson =>
  parseJson(text, 'the cluster file') as ClusterJson;

export function policyChange(before: ClusterConfig, after: ClusterConfig): string | undefined {
  const [from, to] = [before, after].map(({ policy }) => policyWords(formatPolicy(policy)));
  return from === to ? undefined : `the signing policy (threshold) of new keys, from "${from}" to "${to}"`;
}

/** Describes each change from `before` to `after`, except for the first pin of a party or the CA. */
export function clusterChanges(before: ClusterFile, after: ClusterFile): string[] {
  const partyIn = ({ config }: ClusterFile, name: string): ClusterParty | undefined =>
    config.parties.find((party) => party.name === name);
  const names = new Set([before, after].flatMap(({ config }) => config.parties.map(({ name }) => name)));
  // Compare all other fields without knowing them, so that a field of a later version is covered too.
  const from = otherFieldsOf(before);
  const to = otherFieldsOf(after);
  const fields = Object.keys({ ...from, ...to }).filter(
    (field) => field !== 'ca_fingerprint' || field in from,
  );
  return [
    policyChange(before.config, after.config),
    ...[...names].flatMap((name) => partyChanges(name, partyIn(before, name), partyIn(after, name))),
    ...fields.map((field) => change(field, from[field], to[field])),
  ].filter((text) => text !== undefined);
}

function otherFieldsOf({ text, config }: ClusterFile): Readonly<Record<string, unknown>> {
  const { parties: _parties, policy: _policy, ...fields } = clusterJsonOf(text);
  // These fields have defaults, which an operator may not know.
  const { curve, security, multiplication } = config;
  return { ...fields, curve, security, multiplication };
}

function partyChanges(name: string, from?: ClusterParty, to?: ClusterParty): (string | undefined)[] {
  if (to === undefined) return [`the parties, by removing ${name}`];
  if (from === undefined) return [`the parties, by adding ${name} at ${to.address}`];
  const isRepinned = pinOf(from) !== undefined && pinOf(from) !== pinOf(to);
  return [
    change(`the address of ${name}`, from.address, to.address),
    change(`the certificate file of ${name}`, from.certPath, to.certPath),
    change(`the key file of ${name}`, from.keyPath, to.keyPath),
    isRepinned ? `the pin of ${name}, from ${pinText(from)} to ${pinText(to)}` : undefined,
  ];
}

const pinText = (party: ClusterParty): string =>
  `the ${party.publicKey === undefined ? 'certificate' : 'public key'} ${pinOf(party)?.slice(0, 16)}…`;

function change(what: string, from: unknown, to: unknown): string | undefined {
  if (isDeepStrictEqual(from, to)) return undefined;
  if (from === undefined) return `${what}, which is set to ${show(to)}`;
  if (to === undefined) return `${what}, which is removed`;
  // Long lists are shortened for display, and may then look alike.
  return show(from) === show(to) ? `entries of ${what}` : `${what}, from ${show(from)} to ${show(to)}`;
}
