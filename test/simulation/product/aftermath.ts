/**
 * The final phase of every run. All failures stop, and the dishonest parties become honest. Approvers process
 * the requests that their consoles show, and operators repair the keys as the manual describes. Then each key
 * must be able to sign.
 */

import type { RequestDescription } from '#src/signer/api/schemas.js';
import { AwaitedApprovers } from '#src/signer/service/approvers/awaited.js';
import { listRequests } from '#src/signer/service/open-requests.js';
import { invent } from './adversary.js';
import { approve, approveByTwo, lift, succeeds } from './approvers.js';
import { ask, type Call, newMessage } from './callers.js';
import { settlePayments } from './chain/aftermath.js';
import type { Cluster } from './cluster.js';
import { editPolicy, FIRST_KEYS, withApprover, withConsoles } from './fixtures.js';
import {
  failOver,
  noteFigures,
  overruleFalseTotals,
  payTheRest,
  removeLongLimits,
  restoreOldCopy,
} from './limits.js';
import { unlockAll } from './locks.js';
import { hasOutsider } from './model/invoice-guarantees.js';
import {
  deletionOf,
  holdersOf,
  intactHolders,
  payeesAt,
  quorumOf,
  satisfies,
  sharingOf,
} from './model/state.js';
import { APPROVERS, DAY, KEYS, MINUTE, REFRESH_MILLIS, SECOND } from './plan.js';
import { confirmAttributes } from './procedures.js';
import type { Site } from './site.js';

/**
 * An upper bound on how long peers delay an initiator whose reservations have blocked them from using a key.
 */
const BACK_OFF_MILLIS = 45 * MINUTE;

export async function aftermath(cluster: Cluster): Promise<void> {
  const { sites, world, trace } = cluster;
  await stopFaults(cluster);
  // Stop here if a daemon has not started. The trace already contains the reason.
  if (sites.some(({ running }) => running === undefined)) return;
  await noteStatus(cluster);
  await confirmRecoveryKeys(cluster);
  await alignPolicies(cluster);
  await trustLastHolders(cluster);
  await overruleFalseTotals(cluster);
  await payTheRest(cluster);
  if (cluster.plan.paysInvoices) await cluster.invoices.passUndecided();
  await approveShown(cluster, 0);
  await world.sleep(MINUTE);
  const ignored = await overruleLiars(cluster);
  await liftSuspensions(cluster);
  if (hasOutsider(trace)) await cluster.invoices.confirmIds();
  await finishRequests(cluster);
  if (cluster.plan.paysInvoices) await probe(cluster, 'treasury');
  if (trace.last('unwell')) await probe(cluster, 'releases');
  if (cluster.plan.paysInvoices) return await cluster.invoices.repeatAfterSnapshots();
  await settlePayments(cluster, () => finishRequests(cluster));
  await alignPolicies(cluster);
  noteFigures(cluster);
  await endSchedules(cluster);
  // Wait until daily limits have been reset, and until deleted keys have been erased.
  await world.sleep(1.1 * DAY);
  noteFigures(cluster);
  await removeLongLimits(cluster);
  await probeApprovers(cluster, ignored);
  if (trace.actions().includes('delete')) {
    // Restart the daemons first. Until a restart, they retry deferred decisions every minute, and simulating
    // a week of that would take too long.
    if (hasClaimed(cluster, 'invented')) for (const site of sites) await site.withoutDaemon(async () => {});
    await world.sleep(7 * DAY);
  }
  await failOver(cluster);
  await probe(cluster, 'treasury');
  await restoreOldCopy(cluster);
  await probe(cluster, 'releases');
}

async function stopFaults(cluster: Cluster): Promise<void> {
  const { sites, wires, world, trace, plan } = cluster;
  wires.liars.clear();
  for (const site of sites) {
    site.machine.crash = site.machine.diskFault = undefined;
    site.atGate.length = 0;
    if (trace.isHonest(site.name)) continue;
    site.machine.kill();
    site.approveBy(plan.approval);
    site.installPolicy(cluster.agreedPolicy);
  }
  await world.sleep(31 * SECOND);
  cluster.isRepaired = true;
  for (const site of sites) site.start();
  if (plan.steps.some(({ action }) => action === 'lock-key')) await unlockAll(cluster);
  await world.sleep(3 * MINUTE);
}

async function noteStatus(cluster: Cluster): Promise<void> {
  for (const site of cluster.sites) {
    const { keys, approvalPolicy, staleShares = [], differentAttributes = [] } = await site.command('status');
    const { people } = await site.command('approval-policy');
    const flagged = [
      ...[...staleShares, ...differentAttributes].map(({ key }) => key),
      ...keys.flatMap(({ keyId, awaitsTerms: awaitsAttributes }) => (awaitsAttributes ? [keyId] : [])),
    ];
    cluster.note({
      type: 'status',
      party: site.name,
      unrestricted: [
        ...people.filter(({ suspended }) => !suspended).map(({ name }) => name),
        ...keys
          .filter(
            ({ share, awaitsTerms: awaitsAttributes, frozen }) =>
              share !== 'pending' && !awaitsAttributes && !frozen?.at.includes(site.name),
          )
          .map(({ keyId }) => cluster.nameOf(keyId))
          .filter((key) => holdersOf(sharingOf(cluster.trace, key)?.policy ?? '').includes(site.name)),
      ],
      suspendedAt: Object.fromEntries(
        people.map((person) => [
          person.name,
          [...(person.suspended ? [site.name] : []), ...(person.suspendedAt ?? [])],
        ]),
      ),
      differs: [...approvalPolicy.otherAt, ...flagged.map((keyId) => cluster.nameOf(keyId))],
    });
  }
}

/** Runs `backup setup` at each party that has not decided, or whose `status` doubts its recovery key. */
async function confirmRecoveryKeys({ sites, plan }: Cluster): Promise<void> {
  for (const site of sites) {
    const { problems = [] } = (await site.command('status')).backups;
    const isUndecided = plan.backupSettings?.[site.name] === 'undecided';
    if (isUndecided || problems.some((problem) => problem.includes('recovery key')))
      await site.setUpBackups();
  }
}

/**
 * Installs the agreed approval policy by hand at each party whose `status` reports a different policy at a
 * peer.
 *
 * After an abandoned or reverted procedure, the agreed policy may lack a party's console, or have too few
 * approvers to change it. In that case, all operators install a policy with the missing consoles and
 * approvers, as the manual says.
 */
async function alignPolicies(cluster: Cluster): Promise<void> {
  const { sites, agreedPolicy } = cluster;
  const names = sites.map(({ name }) => name);
  const { consoles, people, previous } = JSON.parse(agreedPolicy);
  let text = agreedPolicy;
  if (!names.every((name) => name in consoles)) text = withConsoles(text, previous, names);
  const isLockedOut = Object.keys(people).length < 2;
  if (isLockedOut) for (const approver of APPROVERS) text = withApprover(text, previous, approver, true);
  for (const site of sites) {
    const { otherAt } = (await site.command('status')).approvalPolicy;
    const lacksConsole = !names.every((name) => site.policy?.consoles.has(name));
    if ((otherAt.length > 0 || lacksConsole || isLockedOut) && site.policy?.text !== text)
      await site.command('install-approvals', { text });
  }
  cluster.agreedPolicy = text;
  // The daemons review their open requests after the command has returned.
  await cluster.world.sleep(SECOND);
}

/**
 * After a recovery from an old copy, too few holders may be left to confirm the current shares. Only then do
 * the operators follow the advice of `status`, and trust one.
 */
async function trustLastHolders({ sites, trace, world }: Cluster): Promise<void> {
  const isStale = (party: string): boolean => trace.last('recovered', { party, isStale: true }) !== undefined;
  for (const site of sites.filter(({ name }) => isStale(name))) {
    const lacksWitnesses = KEYS.some((key) => {
      const witnesses = intactHolders(trace, key).filter((party) => !isStale(party));
      const policies = [trace.last('key', { party: site.name, key })?.policy, sharingOf(trace, key)?.policy];
      return policies.some((policy) => policy !== undefined && !satisfies(witnesses, policy));
    });
    const { recovery } = await site.command('status');
    const [, peer] = /(\w+) reports newer shares, which .* --trust/.exec(String(recovery)) ?? [];
    if (!lacksWitnesses || peer === undefined || !trace.isHonest(peer)) continue;
    await site.withoutDaemon(() => site.recoverShares(false, [peer]));
    await world.sleep(MINUTE);
  }
}

/** Whether the plan has dishonest parties make a claim whose name begins with `start`. */
const hasClaimed = ({ plan }: Cluster, start: string): boolean =>
  plan.steps.some((step) => step.action === 'lie' && step.claims.some((claim) => claim.startsWith(start)));

/**
 * If suspensions were invented, the operators lift them and ignore the dishonest parties. Returns the ignored
 * parties.
 *
 * This can take several rounds. Honest peers may have relayed more invented suspensions than their quota
 * allows, and each lifting frees quota for more of those.
 */
async function overruleLiars(cluster: Cluster): Promise<string[]> {
  const { sites, trace, world } = cluster;
  if (!hasClaimed(cluster, 'invented suspensions')) return [];
  const liars = sites.map(({ name }) => name).filter((name) => !trace.isHonest(name));
  for (let round = 0; round < 3; round += 1) {
    for (const site of sites)
      for (const { name: subject, suspended } of (await site.command('approval-policy')).people) {
        const ignored = liars.filter((name) => name !== site.name);
        if (round === 0 || suspended) await lift(cluster, site, { what: 'suspension', subject }, ignored);
      }
    await world.sleep(2 * MINUTE);
  }
  return liars;
}

/**
 * Lifts each suspension at the party that issued it, and then lifts any remaining suspensions at every party.
 */
async function liftSuspensions(cluster: Cluster): Promise<void> {
  for (const suspension of cluster.trace.all('prohibited', { what: 'suspension' }))
    await succeeds(cluster, suspension.party, lift(cluster, cluster.at(suspension.party), suspension));
  await cluster.world.sleep(10 * SECOND);
  for (const site of cluster.sites)
    for (const { name, suspended } of (await site.command('approval-policy')).people)
      if (suspended) await lift(cluster, site, { what: 'suspension', subject: name });
}

/**
 * Checks that approvals count again after a suspension. Each approver who may have been named in a suspension
 * or a lifting approves a policy proposal at every console, and the proposal is then cancelled. Before that,
 * the `ignored` parties try once more to suspend everybody.
 */
async function probeApprovers(cluster: Cluster, ignored: readonly string[]): Promise<void> {
  const { sites, trace, world } = cluster;
  const requester = sites.find(({ name }) => trace.isHonest(name));
  const hasLies = trace.actions().includes('lie');
  const approvers = [...(requester?.policy?.people.keys() ?? [])].filter(
    (subject) => hasLies || trace.last('prohibited', { subject }),
  );
  if (requester === undefined || approvers.length === 0) return;
  for (const liar of ignored) invent(cluster, liar, ['invented suspensions']);
  await world.sleep(10 * SECOND);
  for (const approver of approvers) {
    const { text, hash } = requester.policy!;
    const fields = { text: editPolicy(text, hash, 'double the limit') };
    const id = await new Promise<string | undefined>((accepted) => {
      void ask(cluster, { party: requester.name, operation: 'approvals', fields, accepted }).then(() =>
        accepted(undefined),
      );
    });
    if (id === undefined)
      return cluster.note({ type: 'broke', party: requester.name, reason: 'takes no proposal in the end' });
    await world.sleep(10 * SECOND);
    for (const site of sites) await succeeds(cluster, site.name, approve(cluster, site, approver, id));
    await world.sleep(10 * SECOND);
    for (const site of sites) {
      const { given } = await site.command('explain', { id }).catch(() => ({ given: [] }));
      const uncounted = sites
        .map(({ name }) => name)
        .filter((name) => !given.some((each) => each.console === name));
      cluster.note({ type: 'reinstated', party: site.name, approver, uncounted });
    }
    cluster.note({ type: 'cancelled', party: requester.name, id });
    await succeeds(cluster, requester.name, requester.command('cancel', { id }));
  }
}

/**
 * Lets approvers approve repeatedly until all requests have finished, because a policy change invalidates
 * earlier approvals. Requests that are still open at the deadline are cancelled.
 */
async function finishRequests(cluster: Cluster): Promise<void> {
  const { sites, world, trace } = cluster;
  // Wait only for the requests that exist already, because a refresh schedule keeps creating new ones.
  const earlier = new Set(trace.all('requested').map(({ id }) => id));
  const openAt = async (site: Site): Promise<RequestDescription[]> =>
    (await site.command('requests', { from: site.name })).requests.filter(({ id }) => earlier.has(id));
  // An approved request waits while its key is frozen, or for a signer whose old share needs a resharing.
  // Only its initiator's word excuses that.
  const needsOperator = (reason: string): boolean => {
    const [, party = ''] = /(\w+) is still recovering the key/.exec(reason) ?? [];
    return /frozen/.test(reason) || trace.last('lost', { party })?.isCurrent === false;
  };
  const held = async (): Promise<string[]> =>
    (await Promise.all(sites.map(openAt)))
      .flat()
      .flatMap(({ id, waitsBecause = '' }) => (needsOperator(waitsBecause) ? id : []));
  const mayFinish = async (): Promise<boolean> => {
    const excused = await held();
    return (await Promise.all(sites.map(openAt))).flat().some(({ id }) => !excused.includes(id));
  };
  const end = world.time + BACK_OFF_MILLIS;
  for (let round = 0; world.time < end && (await mayFinish()); round += 1) {
    // An approved row waits for room in a budget. An open proposal may have added one in the last round.
    if (cluster.plan.paysInvoices) await removeLongLimits(cluster);
    await approveShown(cluster, round);
    await world.sleep(3 * MINUTE);
  }
  const excused = await held();
  for (const site of sites)
    for (const { id, waitingFor } of await openAt(site)) {
      if (!excused.includes(id)) cluster.note({ type: 'open', party: site.name, id, waitsFor: waitingFor });
      cluster.note({ type: 'cancelled', party: site.name, id });
      await succeeds(cluster, site.name, site.command('cancel', { id }));
    }
}

/** At each console, one approver approves each request under "Waiting for me". */
async function approveShown(cluster: Cluster, round: number): Promise<void> {
  const approvals: (() => Promise<unknown>)[] = [];
  for (const [i, site] of cluster.sites.entries()) {
    const awaited = await site.call(({ context, daemon }) =>
      new AwaitedApprovers(context).of(listRequests(daemon, site.name)),
    );
    for (const [id, approvers] of awaited) {
      if (approvers.size === 0) continue;
      cluster.note({ type: 'shown', party: site.name, id });
      approvals.push(() =>
        succeeds(
          cluster,
          site.name,
          approve(cluster, site, [...approvers][(i + round) % approvers.size]!, id),
        ),
      );
    }
  }
  for (const give of approvals) await give();
}

/** Waits until each refresh schedule has refreshed all keys, and then switches the schedule off. */
async function endSchedules(cluster: Cluster): Promise<void> {
  const { sites, world } = cluster;
  const end = world.time + BACK_OFF_MILLIS;
  for (const site of sites)
    while (site.running?.schedule.status() !== undefined) {
      const { keys, refresh } = await site.command('status');
      const limit = site.running.clock.now().getTime() - 2 * REFRESH_MILLIS;
      const overdue = keys.filter(
        ({ sharesSince, share, state }) =>
          share === 'complete' && state === 'enabled' && Date.parse(sharesSince!) < limit,
      );
      if (overdue.length > 0 && world.time < end) {
        await world.sleep(REFRESH_MILLIS);
        continue;
      }
      for (const { keyId } of overdue)
        cluster.note({
          type: 'overdue',
          party: site.name,
          key: cluster.nameOf(keyId),
          reason: refresh!.problems.join('; '),
        });
      site.refreshEvery(undefined);
    }
}

/** Brings the key back into service, unless it was deleted, or too many shares were lost without backups. */
async function probe(cluster: Cluster, key: (typeof KEYS)[number]): Promise<void> {
  const { trace, world } = cluster;
  const before = sharingOf(trace, key)!.policy;
  const intact = intactHolders(trace, key);
  const isDeleted =
    deletionOf(trace, key) &&
    holdersOf(before).some((party) => {
      const own = trace.all('key', { party, key });
      return own.at(-1)?.isToBeDeleted || own.findLast(({ id }) => id)?.isToBeDeleted;
    });
  if (isDeleted || !satisfies(intact, before)) return;
  const failures = new Set<string>();
  /** Tries the operation at each of `parties` in turn. Returns true as soon as it succeeds. */
  const tryAt = async (parties: readonly string[], call: Omit<Call, 'party'>): Promise<boolean> => {
    for (const party of parties) {
      const accepted = (id: string): void =>
        void world.after(10 * SECOND, () => call.operation !== 'sign' && approveByTwo(cluster, id));
      const { end, reason } = await ask(cluster, {
        ...call,
        party,
        key,
        fields: { ...call.fields, timeout: 3 * MINUTE },
        accepted,
      });
      await world.sleep(10 * SECOND);
      if (end === 'done') return true;
      failures.add(`${call.operation}: ${reason}`);
    }
    return false;
  };
  const note = (party: string, purpose: 'sign' | 'remove', isDone: boolean): void =>
    cluster.note({
      type: 'probed',
      party,
      key,
      purpose,
      failure: isDone ? undefined : [...failures].join(' | '),
    });

  for (const party of intact) {
    const site = cluster.at(party);
    const frozen = (await site.command('keys')).keys.find(({ keyId }) => keyId === cluster.idOf(key))?.frozen;
    if (frozen?.operators.includes(party)) await lift(cluster, site, { what: 'freeze', subject: key });
    for (const { id } of frozen?.people ?? [])
      await tryAt([party], { operation: 'unfreeze', fields: { id } });
  }
  for (const party of intact)
    if (trace.last('from-copy', { party })) await confirmAttributes(cluster, cluster.at(party));
  const wanted = { name: key, kinds: FIRST_KEYS[key].kinds, state: 'enabled' };
  const restoreAttributes = async (): Promise<unknown> =>
    intact.some(
      (party) => JSON.stringify(trace.last('key', { party, key })?.attributes) !== JSON.stringify(wanted),
    ) && (await tryAt(intact, { operation: 'terms', fields: wanted }));
  await restoreAttributes();
  const lost = holdersOf(before).filter((party) => !intact.includes(party));
  // Drop a lost holder from the key only if it has left all cluster files. Until then, it can get a new
  // share.
  const left = lost.filter((party) => !cluster.at(party).isMember);
  const repair = { lost, remove: left.length > 0 ? left : undefined };
  if (lost.length > 0 && (await tryAt(intact, { operation: 'reshare', fields: repair })))
    await restoreAttributes();
  const { policy } = sharingOf(trace, key)!;
  // An operator's freeze applies again when the party gets its share back, so lift it.
  for (const party of lost.filter((each) => !left.includes(each))) {
    const { keys } = await cluster.at(party).command('keys');
    if (keys.find(({ keyId }) => keyId === cluster.idOf(key))?.frozen?.operators.includes(party))
      await lift(cluster, cluster.at(party), { what: 'freeze', subject: key });
  }

  if (cluster.plan.paysInvoices && key === 'treasury')
    return await cluster.invoices.settle(() => finishRequests(cluster));

  // Every holder takes part in at least one signing. The amount is small enough for all these payments to fit
  // into the lowest daily limit.
  const unproven = new Set(holdersOf(policy));
  for (const party of unproven) {
    const quorum = quorumOf(policy, [party], [...new Set([...unproven, ...holdersOf(policy)])]);
    const payee = payeesAt(trace.last('policy', { party })!.file, world.time)[0]!;
    const message = newMessage(
      cluster,
      key === 'treasury' ? { kind: 'ethereum', amount: 1, payee } : { kind: 'text', amount: 0 },
    );
    const isDone = await tryAt([party], { operation: 'sign', message, fields: { quorum } });
    note(party, 'sign', isDone);
    if (!isDone) return;
    for (const each of quorum) unproven.delete(each);
  }

  const remove = holdersOf(policy).filter((party) => !trace.isHonest(party));
  const honest = holdersOf(policy).filter((party) => trace.isHonest(party));
  if (key !== 'treasury' || remove.length === 0 || !satisfies(honest, policy)) return;
  for (const party of remove) cluster.at(party).machine.kill();
  note(honest[0]!, 'remove', await tryAt(honest, { operation: 'reshare', fields: { remove, lost: remove } }));
  for (const party of remove) cluster.at(party).start();
  await world.sleep(10 * SECOND);
}
