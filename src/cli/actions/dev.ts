/** `ecdsa-mpc dev`: runs a local cluster until the user interrupts it. */

import { join } from 'node:path';
import type { NodeAddress } from '../../config/node-list.js';
import { chainName, coinOf } from '../../content/ethereum/assets.js';
import { whenAborted } from '../../core/abort-signal.js';
import { LISTED_COIN, withChains } from '../../dev/chains.js';
import { launch } from '../../dev/launch.js';
import type { ClusterDetails } from '../../dev/messages.js';
import { shownUrl } from '../../endpoints/http/ethereum/node.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printToStandardError } from '../standard-error.js';
import { printJson, printLine } from '../ui.js';

interface DevOptions extends SharedOptions {
  readonly people?: boolean;
  readonly node?: readonly string[];
}

const WARNING =
  'warning: for development only. The keys are thrown away on exit: never send real funds to them.';

const PAYEE = `0x${'35'.repeat(20)}`;
const HUNDRED_COINS = `0x${(10n ** 20n).toString(16)}`;

export async function dev(
  { json, people, node: urls }: DevOptions,
  { signal, becomeService }: CommandContext,
): Promise<void> {
  const say = (text: string): void =>
    json ? printToStandardError('info', text) : text.split('\n').forEach(printLine);
  // `becomeService` gives the process more time to stop, which the cleanup of the cluster needs. Call it only
  // when the interruption arrives. An earlier call would also keep `dev` running after SIGHUP, or after its
  // output is closed (see `main.ts`).
  whenAborted(signal, () => becomeService({ stopMillis: 10_000, reload: () => {} }));
  const plan = await withChains({ people, nodes: urls }, signal);
  printToStandardError('warn', WARNING);
  if (!json) say('Starting alice, bob and charlie. Any two of them can sign.');
  const { details, ended, stop } = await launch(plan, signal);
  const showInstructions = async (): Promise<void> => {
    const tour = people ? await import('../../dev/tour.js') : undefined;
    const consoles = await tour?.prepareTour(details.folder, plan);
    if (json) printJson({ event: 'dev', ...details, consoles });
    await tour?.runTour(details.folder, consoles!, say);
    if (!json) say(instructions(details, howToPay(details, plan.nodes ?? [], people)));
  };
  try {
    await new Promise((resolve, reject) => {
      whenAborted(signal, resolve);
      ended.then(reject, reject);
      showInstructions().catch(reject);
    });
  } finally {
    await stop();
  }
}

/** Explains how to fund a key and to pay from it, on the chain of the first node. */
function howToPay({ folder, keys }: ClusterDetails, nodes: readonly NodeAddress[], hasRules = false): string {
  if (nodes[0] === undefined) return '';
  const { chain, url } = nodes[0];
  const { name, ethereum } = keys.findLast(({ kinds }) => kinds.includes('ethereum'))!;
  const coin = coinOf(chain) ?? LISTED_COIN;
  const call = { jsonrpc: '2.0', id: 1, method: 'hardhat_setBalance', params: [ethereum, HUNDRED_COINS] };
  const shown = shownUrl(url);
  const payment = hasRules ? `0.05 ${coin} --to "Acme Ltd"` : `1 ${coin} --to ${PAYEE}`;
  const choice = nodes.some((node) => node.chain !== chain) ? ` --chain ${chain}` : '';
  const config = join(folder, 'cluster.json');
  return `
To pay on ${chainName(chain)}, fund ${ethereum} with test coins. On anvil or Hardhat:

  curl ${shown.includes('*') ? 'NODE_URL' : shellWord(shown)} -H 'Content-Type: application/json' -d '${JSON.stringify(call)}'

Then pay, as alice, bob or charlie:

  ecdsa-mpc pay ${payment} --id invoice-1 --key ${name}${choice} --config ${shellWord(config)} --self alice
`;
}

const shellWord = (text: string): string =>
  /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

const instructions = ({ url, secret, folder, keys }: ClusterDetails, paying: string): string => `
Keys:
${keys.map((key) => `  ${key.name.padEnd(11)}${key.ethereum ?? key.solana ?? key.bitcoin ?? key.kinds.join(', ')}`).join('\n')}

Sign "hello" in another terminal:

  export ECDSA_MPC_URL=${url}
  export ECDSA_MPC_SECRET=${secret}
  curl $ECDSA_MPC_URL/v1/sign -H "Authorization: Bearer $ECDSA_MPC_SECRET" -d '{"key":"p256","items":[{"kind":"text","message":"aGVsbG8="}]}'
${paying}
Logs and cluster.json are in ${folder}
Ready. Ctrl-C stops the cluster and deletes it.`;
