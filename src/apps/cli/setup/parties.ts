/** Asks for parties and their addresses, and writes them into the text of a cluster file. */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { didYouMean } from '../../../core/similar.js';
import { quoted } from '../../../core/untrusted.js';
import { isPartyName, type PolicyNode } from '../../../mpc/crypto/access/policy.js';
import { clusterJsonOf } from '../../../signer/certificates/cluster-changes.js';
import { type ClusterConfig, parseAddress, parseCluster, partiesOf } from '../../../signer/config/cluster.js';
import { isResolvable } from '../../../signer/network/address-checks.js';
import { type HolderChanges, policyAfter } from '../../../signer/party/operations/holder-changes.js';
import { readText } from '../../../signer/storage/files/files.js';
import { partyEntry } from '../actions/init.js';
import { parseJson } from '../options.js';
import { type Dialog, wrongAnswer } from './dialog.js';

const USUAL_PORT = 8001;

/** Splits a list that is separated by spaces or commas. Throws if a word occurs twice. */
export function wordsIn(answer: string): string[] {
  const words = answer.split(/[\s,]+/).filter((word) => word !== '');
  const twice = words.find((word, at) => words.indexOf(word) !== at);
  if (twice !== undefined) throw wrongAnswer(`${quoted(twice)} is there twice`);
  return words;
}

export function checkedName(name: string): PartyName {
  if (isPartyName(name)) return name;
  throw wrongAnswer(
    `${quoted(name)} is not a valid party name`,
    'use 1 to 32 lower-case letters, digits and inner hyphens, such as alice',
  );
}

export function oneOf(name: string, parties: readonly PartyName[]): PartyName {
  if (parties.includes(name)) return name;
  throw wrongAnswer(
    `${quoted(name)} is not one of ${parties.join(', ')}`,
    didYouMean(name, parties) || undefined,
  );
}

/** Asks for the address at which the peers reach `name`. `taken` has the addresses of the other parties. */
export function askAddress(
  dialog: Dialog,
  name: PartyName,
  taken: readonly string[],
  usual = '',
): Promise<string> {
  return dialog.ask(
    `Address of ${name}, as HOST or HOST:PORT`,
    async (answer) => {
      const parsed = parseAddress(answer) ?? parseAddress(`${answer}:${USUAL_PORT}`);
      if (parsed === undefined)
        throw wrongAnswer(
          `${quoted(answer)} is not an address that peers can dial`,
          `write for example ${name}.mpc.example.org, or 192.0.2.7:${USUAL_PORT}`,
        );
      const { host, address } = parsed;
      if (taken.includes(address)) throw wrongAnswer(`another party has the address ${address}`);
      if (!(await isResolvable(host)) && !(await dialog.confirm(`${host} does not resolve here. Keep it?`)))
        throw wrongAnswer(`${host} is not kept`);
      return address;
    },
    usual,
  );
}

export const clusterText = (json: object): string => `${JSON.stringify(json, null, 2)}\n`;

/** Returns the text of a cluster file, with these addresses for their parties. */
export function withAddresses(text: string, addresses: ReadonlyMap<PartyName, string>): string {
  if (addresses.size === 0) return text;
  const file = clusterJsonOf(text);
  const parties = file.parties.map((party) =>
    addresses.has(party.name) ? { ...party, address: addresses.get(party.name) } : party,
  );
  return clusterText({ ...file, parties });
}

/** Returns a signing policy as it is written in a cluster file. */
function policyJson(node: PolicyNode): unknown {
  if (node.kind === 'leaf') return node.name;
  const of = node.children.map(policyJson);
  return node.kind === 'threshold' ? { threshold: node.threshold, of } : { [node.kind]: of };
}

export type PartyChange =
  { readonly add: PartyName; readonly address: string } | { readonly remove: PartyName };

/**
 * Returns the text of the cluster file after a party has joined or left. The threshold for new keys stays.
 * Only if that is impossible, or if there are groups to choose from, the operator is asked.
 */
export async function clusterAfter(
  dialog: Dialog,
  cluster: ClusterConfig,
  change: PartyChange,
): Promise<string> {
  const file = clusterJsonOf(readText(cluster.path));
  const parties =
    'add' in change
      ? [...file.parties, partyEntry(change.add, change.address)]
      : file.parties.filter(({ name }) => name !== change.remove);
  const withPolicy = (policy: unknown): string => {
    const text = clusterText({ ...file, parties, policy });
    parseCluster(text, cluster.path, { withoutHosts: true });
    return text;
  };
  const unanimous = withPolicy(undefined);
  if (file.policy === undefined) return unanimous;
  const after = parseCluster(unanimous, cluster.path, { withoutHosts: true });
  const changes: HolderChanges = 'add' in change ? { add: [change.add] } : { remove: [change.remove] };
  try {
    return withPolicy(policyJson(policyAfter(cluster.policy, changes, after)));
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    dialog.explain(`New keys need another signing policy, because ${error.message}.`);
  }
  return await dialog.ask('Number of parties that must sign, or a policy in JSON', (answer) =>
    withPolicy(
      /^\d+$/.test(answer) ? { threshold: Number(answer), of: partiesOf(after) } : parseJson(answer),
    ),
  );
}
