/** `ecdsa-mpc dev`: runs a local cluster until the user interrupts it. */

import { fileURLToPath } from 'node:url';
import { whenAborted } from '../../../core/abort-signal.js';
import { chainName, coinOf } from '../../../policy/content/ethereum/assets.js';
import type { NodeAddress } from '../../../signer/config/node-list.js';
import { shownUrl } from '../../../treasury/nodes/node.js';
import { fund, LISTED_COIN, withChains } from '../../dev/chains.js';
import { configIn } from '../../dev/folder.js';
import { launch } from '../../dev/launch.js';
import type { ClusterDetails, ClusterKey } from '../../dev/messages.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printToStandardError } from '../standard-error.js';
import { printJson, printLine } from '../ui.js';

interface DevOptions extends SharedOptions {
  readonly people?: boolean;
  readonly node?: readonly string[];
}

const THROWN_AWAY = 'The keys are thrown away on exit: never send real funds to them.';
const NO_ANVIL = `This tour signs its payments, but cannot send them: no working anvil is on the path.
anvil is a local Ethereum node. To get it, install Foundry from https://getfoundry.sh, and start again.`;

const PAYEE = `0x${'35'.repeat(20)}`;

/** The name `ecdsa-mpc` is on the path only after a global installation, but this file works after any. */
const LAUNCHER = fileURLToPath(new URL('../../../../scripts/ecdsa-mpc.js', import.meta.url));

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
  const wanted = await withChains({ people, nodes: urls }, signal);
  // The tour by itself has no way to a real chain.
  if (people && urls === undefined) say(`This is a trial. ${THROWN_AWAY}`);
  else printToStandardError('warn', `warning: for development only. ${THROWN_AWAY}`);
  if (!json) say('Starting alice, bob and charlie. Any two of them can sign.');
  const { details, plan, ended, stop } = await launch(wanted, signal);
  const showInstructions = async (): Promise<void> => {
    const { nodes = [] } = plan;
    const [node] = nodes;
    // A program that gives its own node also decides what the accounts hold.
    const isFunded =
      node !== undefined && (people || !json) && (await fund(node, payerOf(details).ethereum!, signal));
    const anvil = urls === undefined ? node?.url : undefined;
    if (people && node === undefined) say(NO_ANVIL);
    const tour = { folder: details.folder, plan, chain: isFunded ? node.chain : undefined };
    const guide = people ? await import('../../dev/tour.js') : undefined;
    const consoles = await guide?.prepareTour(tour);
    if (json) printJson({ event: 'dev', ...details, consoles, anvil });
    await guide?.runTour(tour, consoles!, say);
    if (!json) say(instructions(details, howToPay(details, nodes, isFunded, people), people));
  };
  try {
    await new Promise((resolve, reject) => {
      whenAborted(signal, resolve);
      ended.then(reject, reject);
      // The end of the cluster also makes the tour's calls fail, and `ended` has the better explanation.
      showInstructions().catch((error: unknown) => setTimeout(reject, 1_000, error));
    });
  } finally {
    await stop();
  }
}

const payerOf = ({ keys }: ClusterDetails): ClusterKey =>
  keys.findLast(({ kinds }) => kinds.includes('ethereum'))!;

/** Explains how to pay on the chain of the first node. */
function howToPay(
  details: ClusterDetails,
  nodes: readonly NodeAddress[],
  isFunded: boolean,
  hasRules = false,
): string {
  if (nodes[0] === undefined) return '';
  const { chain, url } = nodes[0];
  const { name, ethereum } = payerOf(details);
  const coin = coinOf(chain) ?? LISTED_COIN;
  const payment = hasRules ? `0.05 ${coin} --to "Acme Ltd"` : `1 ${coin} --to ${PAYEE}`;
  const choice = nodes.some((node) => node.chain !== chain) ? ` --chain ${chain}` : '';
  const where = `on ${chainName(chain)}, at ${shownUrl(url)}`;
  return `
${isFunded ? `The key ${name} has test coins ${where}. Pay` : `Send test coins to ${ethereum} ${where}. Then pay`}, as alice, bob or charlie:

  node ${shellWord(LAUNCHER)} pay ${payment} --id invoice-1${hasRules ? '' : ` --key ${name}`}${choice} --config ${shellWord(configIn(details.folder))} --self alice
`;
}

const shellWord = (text: string): string =>
  /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

const instructions = (
  { url, secret, folder, keys }: ClusterDetails,
  paying: string,
  hasRules = false,
): string => `
Keys:
${keys.map((key) => `  ${key.name.padEnd(11)}${key.ethereum ?? key.solana ?? key.bitcoin ?? key.kinds.join(', ')}`).join('\n')}

Sign "hello" in another terminal, if you have curl${hasRules ? '. The call waits until you approve it in a console' : ''}:

  export ECDSA_MPC_URL=${url}
  export ECDSA_MPC_SECRET=${secret}
  curl $ECDSA_MPC_URL/v1/sign -H "Authorization: Bearer $ECDSA_MPC_SECRET" -d '{"key":"p256","items":[{"kind":"text","message":"aGVsbG8="}]}'
${paying}
Logs and cluster.json are in ${folder}
Ready. Ctrl-C stops the cluster and deletes it.`;
