/** The steps that press on limits, and the part of a run's final phase that concerns limits. */
import { ask, newMessage } from './callers.js';
import type { Cluster } from './cluster.js';
import { PAYMENT_FEE, withoutLongLimits } from './fixtures.js';
import { allLimitsOf, limitsOf, mostCounted } from './model/limit-state.js';
import { gwei, holdersOf, quorumsOf, satisfies, sharingOf } from './model/state.js';
import { SECOND, type Step } from './plan.js';
import type { Site } from './site.js';

/**
 * Returns a requester and a quorum for each payment of a burst. The quorums take turns, and so do their
 * members.
 */
export function turnsOf(
  { trace }: Cluster,
  { amounts, first }: Step<'burst'>,
): { readonly party: string; readonly quorum: string[] }[] {
  const quorums = quorumsOf(sharingOf(trace, 'treasury')!.policy);
  const requesters: string[] = [];
  return amounts.map((_, i) => {
    const quorum = quorums[(first + i) % quorums.length]!;
    const party = quorum.find((each) => !requesters.includes(each)) ?? quorum.at(-1)!;
    requesters.push(party);
    return { party, quorum };
  });
}

const problemsAt = async (site: Site): Promise<readonly string[]> =>
  (await site.command('status', {})).limitProblems ?? [];

/** Runs `approvals ignore-totals` for each dishonest party. */
export async function ignoreLiars(cluster: Cluster, site: Site): Promise<void> {
  for (const peer of cluster.plan.dishonest.filter((name) => name !== site.name)) {
    await site.command('ignore-totals', { peer, on: true }).catch((error) => {
      // A party that has left without a report is unknown, and there is nothing to ignore.
      if (error.code !== 'USAGE') throw error;
    });
    cluster.note({ type: 'ignores', party: site.name, peer });
  }
}

/** Lets the operators deal with false reports, which count for their whole period unless they are ignored. */
export async function overruleFalseTotals(cluster: Cluster): Promise<void> {
  const { sites, trace } = cluster;
  if (!trace.actions().includes('misreport')) return;
  for (const site of sites) {
    await ignoreLiars(cluster, site);
    // A former liar must not believe its own false report, which its peers relay to it.
    const { stored } = site.running!.context.limits.keeper;
    if (!trace.isHonest(site.name)) stored.setIgnored([...stored.ignored, site.name]);
  }
}

/**
 * Restarts the party that has just signed the last probe from a copy of its state folder that lacks that
 * payment. The manual forbids this, so the party only has to notice it, and to refuse its clients.
 */
export async function restoreOldCopy(cluster: Cluster): Promise<void> {
  const { trace, plan, world } = cluster;
  const probe = trace.last('probed');
  const isWanted = plan.limits !== undefined && plan.approval === 'policy' && plan.seed % 2 === 0;
  if (!isWanted || probe?.key !== 'treasury' || probe.purpose !== 'sign' || probe.failure) return;
  // A copy that lacks only payments without a limit is noticed only if it is over a minute old.
  const { rule } = trace.last('signing', { party: probe.party })!;
  const rules = trace.last('policy', { party: probe.party })?.file.rules ?? [];
  if (!rules.some((each) => each.name === rule && limitsOf(each).length > 0)) return;
  const site = cluster.at(probe.party);
  site.machine.restore({ back: 'signing', part: 'disk' });
  site.start();
  await world.sleep(10 * SECOND);
  const items = [{ kind: 'ethereum', message: 'AA==' }];
  const call = site.running!.client()?.ask('sign', { key: cluster.idOf('treasury'), items });
  const servesClients = await call?.then(
    () => true,
    ({ code }) => code !== 'UNREACHABLE',
  );
  cluster.note({ type: 'restored', party: site.name, problems: await problemsAt(site), servesClients });
  await site.command('resume-clients', {});
}

/** Adds the figure that each party shows for each limit to the trace. */
export function noteFigures(cluster: Cluster): void {
  for (const { name: party, running } of cluster.sites) {
    const approvals = running?.context.policyApprovals;
    if (!approvals?.isInForce) continue;
    const file = cluster.trace.last('policy', { party })?.file;
    for (const { rule, sum, period, isBudget } of file ? allLimitsOf(file) : []) {
      // Round to whole gwei, because payments through JSON-RPC are a few wei short of their amounts.
      const used = gwei(approvals.spent(rule, isBudget ? 'budget' : sum, period)) / (sum === 'fee' ? 1 : 1e8);
      cluster.note({ type: 'figure', party, rule, sum, period, used });
    }
  }
}

/** Returns the largest amount that certainly fits the limits of the agreed approval policy. */
function roomOf({ trace, world, agreedPolicy }: Cluster): number {
  const now = { n: Infinity, time: world.time };
  const rooms = allLimitsOf(JSON.parse(agreedPolicy)).map((limit) => {
    const room = limit.max - mostCounted(trace, limit, now.time, now);
    if (limit.sum === 'amount') return room;
    return room < PAYMENT_FEE ? 0 : Infinity;
  });
  return Math.min(...rooms);
}

/**
 * Requests a payment of all that is left of the limits, while one holder is down if the others are a quorum.
 * The model then expects it to be signed, like any payment that fits.
 */
export async function payTheRest(cluster: Cluster): Promise<void> {
  const { trace, world, plan } = cluster;
  const amount = roomOf(cluster);
  if (plan.limits === undefined || plan.approval !== 'policy' || amount <= 0) return;
  const { policy } = sharingOf(trace, 'treasury')!;
  const holders = holdersOf(policy).filter((name) => cluster.at(name).running);
  const down = world.dice.pick(holders);
  const others = holders.filter((name) => name !== down);
  const party = others.find((name) => trace.isHonest(name));
  if (party === undefined) return;
  if (satisfies(others, policy)) cluster.at(down).machine.kill();
  await world.sleep(SECOND);
  const payee = JSON.parse(cluster.agreedPolicy).lists.payees[0];
  const message = newMessage(cluster, { kind: 'ethereum', amount, payee });
  void ask(cluster, { party, operation: 'sign', key: 'treasury', message, isDurable: true });
  await world.sleep(70 * SECOND);
  cluster.at(down).start();
  await world.sleep(10 * SECOND);
}

/** Has one transaction signed at two holders in turn, as the SDK does if the first answer is lost. */
export async function failOver(cluster: Cluster): Promise<void> {
  const { trace, world, plan } = cluster;
  const isWanted = plan.limits !== undefined && plan.approval === 'policy' && plan.seed % 4 === 3;
  // The model may count the message twice, and the last probe needs room, too.
  if (!isWanted || plan.dishonest.length > 0 || roomOf(cluster) < 4) return;
  const holders = holdersOf(sharingOf(trace, 'treasury')!.policy);
  const file = JSON.parse(cluster.agreedPolicy);
  const message = newMessage(cluster, { kind: 'ethereum', amount: 1, payee: file.lists.payees[0] });
  const last = cluster.at(holders.at(-1)!);
  const usedAfter = async (party: string): Promise<number> => {
    void ask(cluster, { party, operation: 'sign', key: 'treasury', message });
    await world.sleep(10 * SECOND);
    const { policyApprovals } = last.running!.context;
    const used = allLimitsOf(file).map(({ rule, sum, period }) => policyApprovals.spent(rule, sum, period));
    return used.reduce((all, each) => all + gwei(each), 0);
  };
  const before = await usedAfter(holders[0]!);
  if (before > 0)
    cluster.note({ type: 'failed-over', party: last.name, rise: (await usedAfter(last.name)) - before });
}

/**
 * Lets the operators remove the monthly limit and the budget, because simulating the rest of their periods
 * would take too long.
 */
export async function removeLongLimits(cluster: Cluster): Promise<void> {
  const text = withoutLongLimits(cluster.agreedPolicy);
  if (text === cluster.agreedPolicy) return;
  for (const site of cluster.sites) await site.command('install-approvals', { text });
  await cluster.world.sleep(10 * SECOND);
}
