/** The step of `setup` for the Ethereum nodes, which must work, and be on the chains that the cluster uses. */
import type { PartyName } from '../../../core/errors.js';
import { chainText } from '../../../policy/content/ethereum/assets.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { Rule } from '../../../policy/policy.js';
import type { Status } from '../../../signer/api/schemas.js';
import type { NodeHealth } from '../../../signer/api/setup-schemas.js';
import { nodesOf } from '../../../signer/config/node-list.js';
import { add as addNode } from '../actions/nodes.js';
import { printFolded } from '../ui.js';
import type { Dialog } from './dialog.js';
import { done, type Finding, NOT_YET, open } from './finding.js';
import type { Machine } from './machine.js';

export interface NodeFacts {
  readonly nodes: readonly Pick<NodeHealth, 'number' | 'chain' | 'problem'>[];
  readonly peers: readonly { readonly peer: PartyName; readonly chains: readonly number[] }[];
  /** The rules that decide at this party. */
  readonly rules: readonly Pick<Rule, 'operation' | 'chain' | 'asset' | 'kind'>[];
  readonly nameOf: (chain: number) => string;
}

/** Returns the chains on which the rules allow transactions, or undefined if they do not single any out. */
function chainsOf(rules: NodeFacts['rules']): number[] | undefined {
  const signing = rules.filter(
    ({ operation, kind }) => operation === 'sign' && (kind?.includes('ethereum') ?? true),
  );
  // A rule with an asset and no chain is for Bitcoin.
  if (signing.some(({ chain, asset }) => chain === undefined && asset === undefined)) return undefined;
  const chains = signing.flatMap(({ chain }) => (typeof chain === 'number' ? chain : []));
  return chains.length > 0 ? [...new Set(chains)] : undefined;
}

/** Says why a party with these nodes cannot take its part in payments. */
export function nodeProblem({ nodes, peers, rules, nameOf }: NodeFacts): string | undefined {
  const own = new Set(nodes.flatMap(({ chain, problem }) => (problem === undefined ? chain : [])));
  const failing = nodes.find(({ chain }) => !own.has(chain));
  if (failing !== undefined) return `node ${failing.number} ${failing.problem}`;
  const onlyOn = `the nodes are on ${[...own].map(nameOf).join(', ')}`;
  const allowed = chainsOf(rules);
  if (allowed?.every((chain) => !own.has(chain)))
    return `${onlyOn}, but the rules pay only on ${allowed.map(nameOf).join(', ')}`;
  // Without rules, nothing says that a further chain of a peer is needed here.
  if (allowed === undefined && peers.some(({ chains }) => chains.some((chain) => own.has(chain))))
    return undefined;
  for (const { peer, chains } of peers) {
    const lacking = chains.find((chain) => !own.has(chain) && (allowed?.includes(chain) ?? true));
    if (lacking !== undefined) return `${onlyOn}, but ${peer} has one on ${nameOf(lacking)}`;
  }
  return undefined;
}

export async function nodeFinding(machine: Machine, status: Status | undefined): Promise<Finding> {
  if (nodesOf(machine.settings()).length === 0) return open('none; payments need one', 'nodes add URL');
  if (status === undefined) return NOT_YET;
  const { nodes } = await machine.ask('nodes', {});
  if (nodes.length === 0) return open('the daemon does not use the nodes', 'reload');
  const policy = status.approval === 'policy' ? machine.policy() : undefined;
  const nameOf = (chain: number): string => chainText(chain, policy ?? machine.cluster());
  const { peers } = await machine.ask('peer-choices', {});
  const problem = nodeProblem({ nodes, peers, rules: policy?.rules ?? [], nameOf });
  if (problem !== undefined) return open(problem, 'nodes add URL');
  const chains = [...new Set(nodes.map(({ chain }) => nameOf(chain)))];
  return done(`${countOf(nodes.length, 'node')} on ${chains.join(', ')}`);
}

export async function chooseNode(machine: Machine, dialog: Dialog): Promise<void> {
  const { options, context } = machine;
  dialog.explain(
    "For payments, each party reads the chain through its own Ethereum node, yours or a provider's. A bare Enter skips this step.",
  );
  for (;;) {
    const isAdded = await dialog.askSecret('URL of the node', async (url) => {
      if (url !== '') await addNode(url, options, context);
      return url !== '';
    });
    if (!isAdded) return;
    const finding = await nodeFinding(machine, await machine.status());
    if (finding.done) return;
    printFolded(`This step stays open: ${finding.text}`);
    dialog.explain('Give another node, or press Enter. `ecdsa-mpc nodes remove` removes a wrong one.');
  }
}
