/**
 * The guided tour of `dev --people`. It installs an approval policy in a local cluster, and leads the user
 * through creating a passkey and approving a payment.
 */
import { setTimeout } from 'node:timers/promises';
import { firstApprovers } from '../approvals/adoption.js';
import { nextDraft } from '../approvals/draft.js';
import { parseAcceptedPolicy } from '../approvals/parse.js';
import { coinOf } from '../content/ethereum/assets.js';
import { toHex } from '../core/bytes.js';
import { MpcError } from '../core/errors.js';
import { signatureOf } from '../crypto/signatures/described.js';
import { runCommand } from '../endpoints/control/client.js';
import { requestOperation } from '../endpoints/control/operations.js';
import { LISTED_COIN, type PlanWithChains } from './chains.js';
import { PARTIES, socketIn } from './folder.js';
import { enforce, install } from './rules.js';

/** A sign-in link for the console of each party. */
type SignInLinks = Record<string, string>;

const [ACME, HOSTING, UNLISTED] = ['35'.repeat(20), '42'.repeat(20), '66'.repeat(20)];

/** Returns the rules for payments in the coin of a chain. */
function paymentRules(chain: number): object[] {
  const [asset, suffix] = [coinOf(chain) ?? LISTED_COIN, chain === 1 ? '' : ` on chain ${chain}`];
  const payment = {
    operation: 'sign',
    key: 'treasury',
    chain,
    asset,
    function: 'transfer',
    // A cancellation is a payment of 0 to the account itself.
    to: ['@suppliers', '@own'],
  };
  return [
    {
      name: `small payments${suffix}`,
      ...payment,
      amount: '0.1',
      perDay: '0.5',
      feesPerDay: '0.01',
      approvals: 0,
    },
    { name: `large payments${suffix}`, ...payment, perDay: '2', fee: '0.005', approvals: 1 },
  ];
}

export const policyFor = (links: SignInLinks, { nodes = [], chains }: PlanWithChains): object => ({
  version: 1,
  previous: null,
  rpId: 'localhost',
  consoles: Object.fromEntries(PARTIES.map((party) => [party, new URL(links[party]!).origin])),
  people: {},
  lists: {
    suppliers: [
      { address: `0x${ACME}`, name: 'Acme Ltd' },
      { address: `0x${HOSTING}`, name: 'Example Hosting' },
    ],
  },
  tokens: [{ chain: 1, address: '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48', symbol: 'USDC', decimals: 6 }],
  chains,
  rules: [
    ...[...new Set([1, ...nodes.map(({ chain }) => chain)])].flatMap(paymentRules),
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 1 },
    { name: 'new keys', operation: 'keygen', approvals: 0 },
    { name: 'policy changes', operation: 'approvals', approvals: 1 },
  ],
});

/**
 * Requests a payment, and returns one line that describes the outcome. `milliEther` must be between 73 and
 * 18,000, because the hard-coded transaction needs an amount of exactly 8 bytes.
 */
async function pay(
  socket: string,
  note: string,
  nonce: number,
  to: string,
  milliEther: bigint,
): Promise<string> {
  const wei = (milliEther * 10n ** 15n).toString(16).padStart(16, '0');
  const message = Buffer.from(`02f0010${nonce}843b9aca008506fc23ac0082520894${to}88${wei}80c0`, 'hex');
  // Include charlie in the quorum. At the end of the tour, the user looks at charlie's console. Its history
  // would not show a payment that was signed without charlie.
  const params = {
    key: 'treasury',
    quorum: ['bob', 'charlie'],
    items: [{ kind: 'ethereum' as const, message }],
  };
  try {
    const { signatures } = await requestOperation({ socket }, 'sign', params, { note });
    return `Signature: ${toHex(signatureOf(signatures![0]!).ethereum)}`;
  } catch (error) {
    if (error instanceof MpcError && error.code !== 'BUG') return `Not signed: ${error.message}`;
    throw error;
  }
}

/**
 * Installs the approval policy, and creates some history for the consoles: four payments that the rules
 * allow, and one that they deny.
 */
export async function prepareTour(folder: string, plan: PlanWithChains): Promise<SignInLinks> {
  const links: SignInLinks = {};
  for (const party of PARTIES)
    links[party] = (await runCommand({ socket: socketIn(folder, party) }, 'console', {})).link;
  await enforce(folder, JSON.stringify(policyFor(links, plan), null, 2));
  await pay(socketIn(folder, 'charlie'), 'Invoice 1041', 1, ACME, 80n);
  await pay(socketIn(folder, 'bob'), 'Servers, last month', 2, HOSTING, 95n);
  await pay(socketIn(folder, 'charlie'), 'Urgent: new bank details', 3, UNLISTED, 90n);
  await pay(socketIn(folder, 'charlie'), 'Invoice 1042', 3, ACME, 75n);
  await pay(socketIn(folder, 'bob'), 'Servers, this month', 4, HOSTING, 100n);
  return links;
}

/**
 * Waits until the user has created a passkey at one console and confirmed it at a second console. Returns the
 * text of an approval policy that names this user as an approver.
 */
async function policyWithApprover(socket: string): Promise<string> {
  for (;;) {
    const { text, people, enrolments } = await runCommand({ socket }, 'approval-policy', {});
    // The user may already have added an approver on the command line.
    if (people.length > 0) return text!;
    const first = firstApprovers(people, enrolments);
    if (first.length > 0) return nextDraft(parseAcceptedPolicy(text!, 'approvals.json'), first);
    await setTimeout(500);
  }
}

export async function runTour(
  folder: string,
  links: SignInLinks,
  say: (text: string) => void,
): Promise<void> {
  say(`
The approval policy allows small payments to two suppliers. Larger ones need an approver. Your turn:
1. Open the console of alice. Under "Approvers and rules", create a passkey for yourself:
     ${links.alice}
2. Confirm it at the console of bob:
     ${links.bob}`);
  await install(folder, await policyWithApprover(socketIn(folder, 'charlie')));
  say('3. You are an approver now. A payment waits for you at bob: review it, and approve it.');
  say(`     ${await pay(socketIn(folder, 'charlie'), 'Invoice 1043', 5, ACME, 250n)}
4. Sign in at ${new URL(links.charlie!).origin} with your name and passkey. Look at the history, the keys and the daily limits.
   Texts need your approval, too: try the call below.`);
}
