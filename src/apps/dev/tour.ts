/**
 * The guided tour of `dev --people`. It installs an approval policy in a local cluster, and leads the user
 * through creating a passkey and approving a payment. With test coins, the payments are made on their chain.
 * Without them, the tour only signs transactions, and sends none.
 */
import { setTimeout } from 'node:timers/promises';
import { toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { signatureOf } from '../../mpc/crypto/signatures/described.js';
import { firstApprovers } from '../../policy/authoring/adoption.js';
import { nextDraft } from '../../policy/authoring/draft.js';
import { addApprover } from '../../policy/authoring/edits.js';
import { decimal } from '../../policy/content/amount.js';
import { coinOf } from '../../policy/content/ethereum/assets.js';
import { parseAcceptedPolicy } from '../../policy/parse.js';
import { hasEnded, type Payment } from '../../signer/public-types/payment.js';
import { runCommand } from '../endpoints/control/client.js';
import { requestOperation } from '../endpoints/control/operations.js';
import { startBackups, untilBackedUp } from './backups.js';
import { LISTED_COIN } from './chains.js';
import { COLLEAGUE, playColleague } from './colleague.js';
import { PARTIES, socketIn } from './folder.js';
import type { PlanWithChains } from './messages.js';
import { SoftwarePasskey } from './passkey.js';
import { enforce, install } from './rules.js';

type SignInLinks = Record<string, string>;

export interface Tour {
  readonly folder: string;
  readonly plan: PlanWithChains;
  /** The chain on which the key `treasury` has test coins, if any. */
  readonly chain: number | undefined;
}

const APPROVER = 'ann';
const ACME = '35'.repeat(20);
const HOSTING = '42'.repeat(20);
const UNLISTED = '66'.repeat(20);

interface Invoice {
  readonly id: string;
  readonly note: string;
  /** The party that submits it. */
  readonly at: string;
  readonly to: string;
  /** The amount, in thousandths of the chain's coin. No two are equal, or they would look like duplicates. */
  readonly milli: bigint;
}

const HISTORY: readonly Invoice[] = [
  { id: 'invoice-1041', note: 'Office chairs', at: 'charlie', to: ACME, milli: 80n },
  { id: 'hosting-1', note: 'Servers, last month', at: 'bob', to: HOSTING, milli: 95n },
  { id: 'invoice-1042', note: 'Desk lamps', at: 'charlie', to: ACME, milli: 75n },
  { id: 'hosting-2', note: 'Servers, this month', at: 'bob', to: HOSTING, milli: 100n },
];
const DENIED: Invoice = {
  id: 'urgent',
  note: 'Urgent: new bank details',
  at: 'bob',
  to: UNLISTED,
  milli: 90n,
};
const LARGE: Invoice = { id: 'invoice-1043', note: 'Meeting table', at: 'charlie', to: ACME, milli: 250n };

/** A node of the user may mine slowly or not at all, which must not hold up the tour. */
const MINING_MILLIS = 10_000;

const suffixOf = (chain: number, index: number): string => (index === 0 ? '' : ` on chain ${chain}`);
const chainsOf = (chain: number, nodes: readonly { readonly chain: number }[]): number[] => [
  ...new Set([chain, ...nodes.map((node) => node.chain)]),
];

const budgetOf = (chain: number, index: number): object => ({
  name: `all payments${suffixOf(chain, index)}`,
  assets: [{ chain, asset: coinOf(chain) ?? LISTED_COIN }],
  perDay: '2.5',
});

function paymentRules(chain: number, index: number): object[] {
  const asset = coinOf(chain) ?? LISTED_COIN;
  const suffix = suffixOf(chain, index);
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
    {
      name: `large payments${suffix}`,
      ...payment,
      perDay: '2',
      fee: '0.005',
      feesPerFile: '0.05',
      approvals: 2,
    },
  ];
}

export const policyFor = (
  links: SignInLinks,
  { plan: { nodes = [], chains }, chain = 1 }: Omit<Tour, 'folder'>,
): object => ({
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
  budgets: chainsOf(chain, nodes).map(budgetOf),
  rules: [
    ...chainsOf(chain, nodes).flatMap(paymentRules),
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 2 },
    { name: 'new keys', operation: 'keygen', approvals: 2 },
    { name: 'policy changes', operation: 'approvals', approvals: 2 },
  ],
});

/**
 * Has a transaction signed, and returns one line that describes the outcome. `milli` must be between 73 and
 * 18,000, because the hard-coded transaction needs an amount of exactly 8 bytes.
 */
async function sign(folder: string, { at, note, to, milli }: Invoice, nonce: number): Promise<string> {
  const socket = socketIn(folder, at);
  const wei = (milli * 10n ** 15n).toString(16).padStart(16, '0');
  const message = Buffer.from(`02f0010${nonce}843b9aca008506fc23ac0082520894${to}88${wei}80c0`, 'hex');
  // The user looks at bob's console, whose history would not show a payment that was signed without bob.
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

async function submit(folder: string, chain: number, { id, note, at, to, milli }: Invoice): Promise<void> {
  const order = {
    id,
    note,
    chain,
    to: `0x${to}`,
    amount: decimal(milli, 3),
    asset: coinOf(chain) ?? LISTED_COIN,
  };
  await runCommand({ socket: socketIn(folder, at) }, 'pay', { key: 'treasury', payments: [order] });
}

/** Returns the payment when it has ended at the party, or after `wait` milliseconds. */
const follow = async (folder: string, party: string, id: string, wait: number): Promise<Payment> =>
  (await runCommand({ socket: socketIn(folder, party) }, 'payment', { key: 'treasury', id, wait })).payment;

/**
 * Installs the approval policy, and creates some history for the consoles: four payments that the rules
 * allow. A tour that only signs adds one that they deny.
 */
export async function prepareTour(tour: Tour): Promise<SignInLinks> {
  const { folder, chain } = tour;
  const links: SignInLinks = {};
  for (const party of PARTIES)
    links[party] = (await runCommand({ socket: socketIn(folder, party) }, 'console', {})).link;
  await enforce(folder, JSON.stringify(policyFor(links, tour), null, 2));
  if (chain === undefined) {
    for (const [index, invoice] of [...HISTORY, DENIED].entries()) await sign(folder, invoice, index + 1);
    return links;
  }
  for (const invoice of HISTORY) {
    await submit(folder, chain, invoice);
    await follow(folder, invoice.at, invoice.id, MINING_MILLIS);
  }
  return links;
}

/**
 * Waits until the user has created a passkey at one console and confirmed it at a second console. Returns the
 * text of an approval policy that names this user and their colleague as approvers.
 */
async function policyWithApprovers(socket: string, { listed }: SoftwarePasskey): Promise<string> {
  const colleague = { name: COLLEAGUE, passkeys: [listed] };
  for (;;) {
    const { text, people, enrolments } = await runCommand({ socket }, 'approval-policy', {});
    // The user may already have added an approver on the command line.
    if (people.length > 0) return addApprover(text!, colleague);
    const first = firstApprovers(people, enrolments);
    if (first.length > 0)
      return addApprover(nextDraft(parseAcceptedPolicy(text!, 'approvals.json'), first), colleague, 'draft');
    await setTimeout(500);
  }
}

export async function runTour(
  { folder, chain }: Tour,
  links: SignInLinks,
  say: (text: string) => void,
): Promise<void> {
  const invite = async (party: string): Promise<string> =>
    (await runCommand({ socket: socketIn(folder, party) }, 'console', { person: APPROVER })).link;
  say(`
The approval policy allows small payments to two suppliers. Larger ones need two approvers.
The tour plays ${COLLEAGUE}, who approves whatever ${APPROVER} has approved. Your turn:
1. You are ${APPROVER}. Open your invitation from alice, and create a passkey:
     ${await invite('alice')}
2. Open your invitation from bob, and confirm the passkey:
     ${await invite('bob')}`);
  // The proofs of the backups cost as much as the whole start, so they are made while the user is busy.
  await startBackups(folder);
  const passkey = new SoftwarePasskey();
  await install(folder, await policyWithApprovers(socketIn(folder, 'charlie'), passkey));
  void playColleague(folder, passkey);
  await untilBackedUp(folder);
  say(
    `3. Sign in at ${new URL(links.bob!).origin} as ${APPROVER}. A payment waits for you: review it, and approve it.`,
  );
  if (chain === undefined) {
    say(`     ${await sign(folder, LARGE, HISTORY.length + 1)}
4. Look at the history, the keys and the daily limits in that console.`);
    return;
  }
  await submit(folder, chain, LARGE);
  const { state, hash, reason } = await outcomeOf(folder, LARGE);
  say(`     ${state === 'paid' ? `Paid, in the transaction ${hash}` : `Not paid: ${reason}`}
4. Open "Payments" in that console: ${LARGE.id} is ${state}. There you can send a payment of your own.`);
}

async function outcomeOf(folder: string, { at, id }: Invoice): Promise<Payment> {
  for (;;) {
    const payment = await follow(folder, at, id, MINING_MILLIS);
    if (!hasEnded(payment.state)) continue;
    // A party's list can lag behind its node. A question for the payment brings that list up to date.
    if (payment.state === 'paid') for (const party of PARTIES) await follow(folder, party, id, MINING_MILLIS);
    return payment;
  }
}
