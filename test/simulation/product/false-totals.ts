/**
 * A dishonest party that lies about limits. It applies no rules, but claims to do so with a state folder that
 * it has invented, and signs reports for that folder.
 */
import { monthOf } from '#src/policy/spending/limits.js';
import type { LimitsMessage } from '#src/signer/daemon/limits/limit-messages.js';
import { labelOf } from '#src/signer/daemon/limits/quorum-labels.js';
import { digestOf } from '#src/signer/daemon/limits/report.js';
import type { Cluster } from './cluster.js';
import { sha256 } from './fixtures.js';
import { EPOCH, quorumsOf, sharingOf } from './model/state.js';
import type { ApprovalPolicy } from './model/trace.js';
import type { Step } from './plan.js';

const inventedFolderOf = (party: string): string => sha256(party).toString('hex', 0, 8);

/**
 * Returns a function that turns each `limits` message of the step's party into the messages to send instead.
 */
export function falseTotals(
  cluster: Cluster,
  { party, how }: Step<'misreport'>,
): (truth: LimitsMessage) => LimitsMessage[] {
  const { trace, world, plan } = cluster;
  const now = EPOCH + world.time;
  const folder = inventedFolderOf(party);
  const signers = quorumsOf(sharingOf(trace, 'treasury')!.policy).find((each) => each.includes(party));
  const quorum = labelOf(signers ?? [party], (member) =>
    trace.isHonest(member)
      ? cluster.at(member).running?.context.limits.spending.stored.identity.id
      : inventedFolderOf(member),
  );
  const { budgets = [] }: ApprovalPolicy = JSON.parse(cluster.agreedPolicy);
  const accounts = [
    { rule: 'small', amount: '4' },
    ...budgets.map(({ name, totals = name }) => ({ rule: totals, asset: '1 ETH (budget)', amount: '8' })),
  ];
  /** The entries for amounts that the quorum has never signed. They are more than any limit. */
  const invented = [
    { until: now },
    { until: monthOf(now, plan.limits?.monthZone).end, period: 'month' },
  ].flatMap((slot) => accounts.map((account) => JSON.stringify({ ...account, quorum, ...slot })));
  const head = { since: now, number: trace.facts.length, run: folder };
  const lines = signers && how === 'too much' ? invented : [];
  const sessions: LimitsMessage['sessions'] =
    how === 'reserves' ? [{ id: 'invented', quorum, state: 'allowed', reserved: invented }] : [];
  return (truth) => {
    const identity = cluster.at(party).running?.context.identity;
    if (how === 'nothing' || identity === undefined) return [];
    const signature = identity.sign(digestOf({ ...head, folder, lines }));
    return [
      { ...truth, folder, sessions, report: { ...head, signature, base: null, add: lines, remove: [] } },
    ];
  };
}
